//! Flexible loads: the `[[battery]]` blocks with `serves`, and the meters that drain their stores.

use std::collections::{BTreeMap, BTreeSet};

use super::Community;
use super::assignment::meters_of;
use super::battery::{BatteryBlock, Control};
use crate::CommunityError;

/// In `serves`, this stands for the owner's name.
const OWNER: &str = "{member}";

/// One member's flexible load.
pub(crate) struct FlexibleLoad<'a> {
    pub(crate) block: &'a BatteryBlock,
    pub(crate) member: usize,
    pub(crate) meter: String,
}

impl BatteryBlock {
    /// Returns the meter that drains an owner's store, if this is a flexible load.
    pub(crate) fn served_meter(&self, owner: &str) -> Option<String> {
        Some(self.serves.as_ref()?.replace(OWNER, owner))
    }

    /// Refuses the keys with which the baseline would not draw exactly the metered values.
    pub(super) fn check_flexible_load(&self) -> Result<(), CommunityError> {
        let keys = [
            ("efficiency", self.efficiency.is_some()),
            ("initial", self.initial.is_some()),
            ("feeds_back", self.feeds_back.is_some()),
            ("trips", self.trips.is_some()),
        ];
        match keys.into_iter().find(|(_, is_given)| *is_given) {
            Some((key, _)) => Err(self.error(format!(
                "`{key}` can't be combined with `serves`, whose store begins full, has no losses and never feeds back; remove it"
            ))),
            None => Ok(()),
        }
    }
}

impl Community {
    /// Returns each member's flexible loads.
    pub(crate) fn flexible_loads(&self) -> Vec<FlexibleLoad<'_>> {
        let mut loads = Vec::new();
        for block in self.batteries.iter().filter(|block| block.serves.is_some()) {
            for (member, owner) in self.member.iter().enumerate() {
                if block.belongs_to(&owner.name)
                    && let Some(meter) = block.served_meter(&owner.name)
                {
                    loads.push(FlexibleLoad { block, member, meter });
                }
            }
        }
        loads
    }

    /// Returns the owner of each meter that a flexible load serves.
    pub(crate) fn served_meters(&self) -> BTreeMap<String, usize> {
        let loads = self.flexible_loads().into_iter();
        loads.map(|load| (load.meter, load.member)).collect()
    }

    /// Returns the community with its flexible loads running as they were metered; `None` if they do so
    /// already.
    pub(crate) fn without_shifting(&self) -> Option<Self> {
        let shifts = |block: &BatteryBlock| block.serves.is_some() && block.control != Control::OnArrival;
        if !self.batteries.iter().any(shifts) {
            return None;
        }

        let mut community = self.clone();
        for block in community.batteries.iter_mut().filter(|block| shifts(block)) {
            block.control = Control::OnArrival;
        }
        Some(community)
    }

    /// Refuses a served meter whose values would count twice.
    pub(super) fn check_served_meters(&self) -> Result<(), CommunityError> {
        let loads = self.flexible_loads();
        if loads.is_empty() {
            return Ok(());
        }

        let of_members: BTreeSet<&str> = self.member.iter().flat_map(meters_of).collect();
        let mut served = BTreeSet::new();
        for FlexibleLoad { block, meter, .. } in &loads {
            if of_members.contains(meter.as_str()) {
                return Err(block.error(format!(
                    "the meter {meter} also belongs to a member, so its energy would count twice; `serves` needs a meter that is in no \
                     member's `meters`"
                )));
            }
            if !served.insert(meter) {
                return Err(block.error(format!(
                    "the meter {meter} is served twice; give each owner a meter of its own, as in serves = \"{OWNER} pump\""
                )));
            }
        }
        Ok(())
    }
}
