//! Why a ledger can't compute a variant's agreements, and gets the study's quantities as firm deliveries
//! instead.

use std::fmt;

use crate::input::community::Community;

/// It is displayed as a clause that follows "because".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FirmReason {
    Share,
    /// In the ledger, a contract outside its dates doesn't count when sellers take turns.
    DatedTurns,
    OldRules,
    /// The turns depend on the ages that the cluster gave to the contracts.
    OtherTurns,
    /// A member of the cluster's market is one asset, which would pass on what it buys.
    Resale,
}

impl FirmReason {
    /// Returns the reason that follows from the terms and the rules, if any. `has_dates` says whether an
    /// agreement or a party has dates.
    pub(super) fn of(community: &Community, has_dates: bool, rules: u32) -> Option<Self> {
        if community.physical_agreements().any(|ppa| ppa.share.is_some()) {
            return Some(Self::Share);
        }
        if has_dates && community.has_tied_sellers() {
            return Some(Self::DatedTurns);
        }

        let ranks_sellers = community.breaks_ties_by_file() || community.has_priorities_across_sellers();
        (ranks_sellers && rules < 3).then_some(Self::OldRules)
    }
}

impl fmt::Display for FirmReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Share => "a PPA has a `share`",
            Self::DatedTurns => {
                "a buyer has several sellers of equal `priority`, and a PPA or one of its parties has dates"
            }
            Self::OldRules => "its rules 2 don't rank a buyer's sellers",
            Self::OtherTurns => {
                "sellers of equal `priority` would have taken other turns there than in the tables"
            }
            Self::Resale => "a member of the cluster's market both buys and sells under PPAs",
        })
    }
}
