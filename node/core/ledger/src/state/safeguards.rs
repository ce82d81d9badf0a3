//! The state that rules 3 record to protect the parties from each other.

use crate::base::canonical::canonical_struct;
use crate::base::units::{Epoch, Timestamp};
use crate::crypto::digest::Digest;
use crate::model::allowance::Allowance;
use crate::model::asset::{AssetId, Handle, Links};
use crate::model::contract::ContractId;
use crate::model::reading::MeterDirection;
use crate::model::statement::MeterSide;
use crate::state::rules_version::Rules;
use std::collections::BTreeMap;

/// The remainder and expiry of each allowance, by meter and first epoch.
pub(crate) type Allowances = BTreeMap<(AssetId, Epoch), (Allowance, Timestamp)>;

/// The safeguards' state, which is empty before rules 3.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Safeguards {
    /// The last moment at which each proposal can be confirmed. One that is missing has lapsed.
    pub(crate) proposals: BTreeMap<ContractId, Timestamp>,
    /// The pending actions that were executed with a later date, and that date. An entry counts only while
    /// its action is pending.
    pub(crate) deferred: BTreeMap<Digest, Epoch>,
    /// The meters whose direction no longer follows their rule.
    pub(crate) directions: BTreeMap<Handle, MeterDirection>,
    /// The allowances. Expired ones are removed when the next one is added.
    pub(crate) allowances: Allowances,
}

canonical_struct!(Safeguards {
    proposals,
    deferred,
    directions,
    allowances
});

impl Safeguards {
    /// [`Rules::sides`], unless the meter's direction is fixed.
    #[inline]
    pub(crate) fn sides(
        &self,
        rules: Rules,
        links: Links,
        meter: Handle,
        consumption: i64,
    ) -> (MeterSide, Handle, Handle) {
        match self.directions.get(&meter) {
            None => rules.sides(links, meter, consumption),
            Some(direction) => rules.flow(links, meter, direction.feeds_in(consumption)),
        }
    }
}
