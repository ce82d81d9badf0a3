//! What the ledger has sealed for one quarter-hour.

use crate::terms::Terms;

/// A member's watt-hours. None is negative.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MemberQuantities {
    /// The need, after netting the member's meters.
    pub drawn: i64,
    /// The surplus, likewise.
    pub fed_in: i64,
    /// Received from sharing.
    pub shared: i64,
    /// Before netting. Only contracts for difference need it, of their sellers.
    pub produced: i64,
}

/// The quantities of one quarter-hour.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Quantities {
    /// In the order of the terms.
    pub members: Vec<MemberQuantities>,
    /// What each agreement of the terms delivered. It is ignored for a contract for difference.
    pub agreements: Vec<i64>,
    /// The meters without a value, as [`Terms::expected_meters`] numbers them.
    pub missing: Vec<(usize, usize)>,
    /// Those with an estimate.
    pub estimated: Vec<(usize, usize)>,
}

impl Quantities {
    /// Returns zeros for each member and agreement.
    pub fn new(terms: &Terms) -> Self {
        Self {
            members: vec![MemberQuantities::default(); terms.members.len()],
            agreements: vec![0; terms.agreements.len()],
            ..Self::default()
        }
    }
}
