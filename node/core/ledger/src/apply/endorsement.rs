//! Keeps the signed statements that link sets of voters and admins to the genesis ([`crate::query::trust`]).

use crate::crypto::key::PublicKey;
use crate::log::envelope::Envelope;
use crate::log::refusal::Refusal;
use crate::log::voters::Voter;
use crate::query::trust::endorsed;
use crate::state::ledger::Ledger;
use std::collections::BTreeSet;

impl Ledger {
    /// Keeps the envelope if its signer hasn't endorsed both sets yet, so each key adds at most one envelope
    /// per set.
    pub(crate) fn endorse(
        &mut self,
        envelope: &Envelope,
        voters: &[Voter],
        admins: &BTreeSet<PublicKey>,
    ) -> Result<(), Refusal> {
        if !self.is_node(&envelope.signer) && !self.access.admins.contains(&envelope.signer) {
            return Err(Refusal::NotAdmin {});
        }
        if *admins != self.access.admins || !self.voter_sets().any(|set| set == voters) {
            return Err(Refusal::NotInForce {});
        }

        let kept = &mut self.access.endorsements;
        let own = || {
            kept.iter()
                .filter(|kept| kept.signer == envelope.signer)
                .filter_map(endorsed)
        };
        let has_endorsed_both = own().any(|(set, _)| set == voters) && own().any(|(_, set)| set == admins);
        if !has_endorsed_both {
            kept.push(envelope.clone());
        }
        Ok(())
    }
}
