//! Follows the secret from which the salts of blocks derive (docs/internals/rules.md, "Salts").

use ledger::Body;
use ledger::crypto::salt::{BlockKey, Secret};

use crate::rules_version::Rules;
use crate::shadow_ledger::ShadowLedger;

impl ShadowLedger {
    /// Continues from the secret of a snapshot.
    pub fn restore_secret(&mut self, secret: Secret) {
        self.secret = secret;
    }

    /// Adds the signatures of an entry whose actions have been recomputed, even those of refused envelopes.
    pub(crate) fn advance_secret(&mut self, body: &Body) {
        if let Body::Envelopes { envelopes } = body
            && self.in_force >= Rules::Six
        {
            self.secret = self
                .secret
                .after(envelopes.iter().map(|envelope| &envelope.signature));
        }
    }

    /// The key of the block of the entry that was recomputed last, which has this index.
    pub fn block_key(&self, index: u64) -> Option<BlockKey> {
        (self.in_force >= Rules::Six).then(|| self.secret.block_key(index))
    }
}
