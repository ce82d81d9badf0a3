//! The endorsements that go with the proof of a seal or a clearing.

use ledger::Ledger;
use ledger::log::voters::Voters;
use ledger::query::trust::{Links, Trust};
use protocol::response::books::proof::EncodedLinks;

/// What a verifier needs besides the genesis to trust these voters. The founders need nothing, so their
/// proofs stay as they are.
pub(crate) fn for_voters(ledger: &Ledger, voters: &Voters) -> Option<EncodedLinks> {
    let founders = Trust::of(ledger.genesis()?, &Links::default()).ok()?;
    let are_founders = voters.0.iter().any(|config| founders.has_voters(config));
    (!are_founders).then(|| EncodedLinks::new(&ledger.links()))
}
