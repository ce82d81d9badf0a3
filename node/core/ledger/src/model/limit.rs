//! The limits on what one key with roles may cost the nodes.

use crate::base::canonical::string_enum;
use crate::base::units::MAX_FIGURE;
use std::ops::RangeInclusive;

const HORIZON_MS: u64 = 31 * 24 * 60 * 60 * 1000;

string_enum!(
    /// A limit that the admins can set for all keys or for one. Its encoding is its name, so variants are in
    /// the order of their names.
    Limit: "limit" {
        /// The sustained rate of encoded actions. Nodes enforce it before proposing.
        BytesPerSecond = "bytes_per_second",
        /// How many epochs after the current one a key may book.
        HorizonEpochs = "horizon_epochs",
        /// The budget for [`Usage::stored`] and [`Usage::unsealed`] together.
        MemoryBytes = "memory_bytes",
        /// The budget for [`Usage::outcomes`].
        OutcomeBytes = "outcome_bytes",
        /// The sustained rate of envelopes. Nodes enforce it before proposing.
        RequestsPerSecond = "requests_per_second",
    }
);

impl Limit {
    /// The value until the admins set another.
    pub(crate) fn initial(self, epoch_ms: u64) -> u64 {
        match self {
            Limit::BytesPerSecond => 4 << 20,
            Limit::HorizonEpochs => HORIZON_MS.div_ceil(epoch_ms.max(1)),
            Limit::MemoryBytes => 256 << 20,
            Limit::OutcomeBytes => 128 << 20,
            Limit::RequestsPerSecond => 500,
        }
    }

    /// The values that the admins may set.
    pub fn range(self) -> RangeInclusive<u64> {
        u64::from(self != Limit::HorizonEpochs)..=MAX_FIGURE.unsigned_abs()
    }
}

/// What a key holds in the nodes' memory, in bytes as the rules count them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// Assets, terms, rosters, grants and records.
    pub stored: u64,
    /// Its share of the epochs that aren't completely sealed.
    pub unsealed: u64,
    /// The outcomes that are kept for retries.
    pub outcomes: u64,
}
