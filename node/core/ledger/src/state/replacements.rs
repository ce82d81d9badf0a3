//! What the ledger keeps of replacements besides the versions themselves.

use crate::log::envelope::Envelope;
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Clone, Debug, Default)]
pub(crate) struct Replacements {
    /// Whether one was ever admitted. Older builds can't even decode a pending one, or the stored refusal of
    /// one.
    pub(crate) in_use: bool,
    /// Both sides' envelopes, by the number of each version that two parties signed.
    pub(crate) signatures: BTreeMap<u32, Arc<(Envelope, Envelope)>>,
}
