//! Which meter belongs to which member at which time.

use std::collections::BTreeMap;
use std::ops::Range;

use jiff::civil::DateTime;
use meters::Clock;

use super::Community;
use super::meter::Meter;
use super::period::{ALWAYS, epochs_of, overlap};
use super::terms::Member;
use crate::CommunityError;
use crate::input::{common_period, limits};

/// The members' meters within the period of a study.
#[derive(Default)]
pub(crate) struct Assignment {
    /// From the first value of these meters to the last.
    pub(crate) epochs: Range<u64>,
    /// By member: each meter that has values, and the epochs in which they are the member's.
    pub(crate) meters: Vec<Vec<(String, Range<u64>)>>,
    /// By member: the epochs from the first value of its meters to the last.
    pub(crate) extents: Vec<Range<u64>>,
    /// The meters that have values outside their dates.
    pub(crate) warnings: Vec<String>,
}

/// Returns a member's meter ids, which default to the member's name.
pub(crate) fn meters_of(member: &Member) -> impl Iterator<Item = &str> {
    let name = member.meters.is_empty().then_some(&member.name);
    member.meter_ids().chain(name).map(String::as_str)
}

fn hull(ranges: impl Iterator<Item = Range<u64>>) -> Range<u64> {
    let joined = ranges.reduce(|one, other| one.start.min(other.start)..one.end.max(other.end));
    joined.unwrap_or_default()
}

impl Community {
    /// Whether a member has `meters = []`. A study still takes the values under its name, if there are any.
    pub(crate) fn is_unmetered(&self, member: usize) -> bool {
        self.member[member].contact.is_unmetered
    }

    /// Returns each member's meters. One that is listed more than once belongs to a member only during the
    /// membership.
    pub(crate) fn meters(&self) -> Vec<Vec<Meter>> {
        let mut counts = BTreeMap::<&str, usize>::new();
        for id in self.member.iter().flat_map(meters_of) {
            *counts.entry(id).or_default() += 1;
        }
        let meters = |member: &Member| {
            let mut meters = member.meters.clone();
            if meters.is_empty() {
                meters.push(Meter::new(member.name.clone()));
            }
            for meter in meters.iter_mut().filter(|meter| counts[meter.id.as_str()] > 1) {
                meter.time = overlap(&meter.time, &member.terms.period.time());
            }
            meters
        };
        self.member.iter().map(meters).collect()
    }

    /// Refuses a meter whose values would count twice.
    pub(super) fn check_meters(&self) -> Result<(), CommunityError> {
        let all = self.meters();
        let mut seen = BTreeMap::<&str, Vec<(usize, &Meter)>>::new();
        for (member, meters) in all.iter().enumerate() {
            for (place, meter) in meters.iter().enumerate() {
                let earlier = seen.entry(&meter.id).or_default();
                let mut common = earlier
                    .iter()
                    .map(|(other, theirs)| (*other, overlap(&meter.time, &theirs.time)));
                if let Some((other, time)) = common.find(|(_, time)| !time.is_empty()) {
                    let error = self.overlap_error(&meter.id, [other, member], &time);
                    return Err(error.at(format!("member.{member}.meters.{place}")));
                }
                earlier.push((member, meter));
            }
        }
        Ok(())
    }

    fn overlap_error(&self, id: &str, members: [usize; 2], time: &Range<DateTime>) -> CommunityError {
        let [one, other] = members.map(|member| &self.member[member].name);
        let when = if time.start != ALWAYS.start {
            format!(" on {}", time.start.date())
        } else if time.end != ALWAYS.end {
            format!(" before {}", time.end.date())
        } else {
            String::new()
        };
        let message = if one == other {
            format!("{one} has the meter {id} twice{when}; remove one entry, or correct its dates")
        } else {
            format!(
                "the meter {id} belongs to two members{when}, {one} and {other}. For a move, give one of them `until`, its last day, \
                 and the other a later `from`"
            )
        };
        CommunityError::about(id, message)
    }

    /// Matches the members' meters with the values at hand. `extent` returns the epochs from a meter's first
    /// value to its last, and `unknown` the error for a meter that should have values but has none.
    pub(crate) fn assign_meters(
        &self,
        extent: impl Fn(&str) -> Option<Range<u64>>,
        unknown: impl Fn(&Member, &str) -> CommunityError,
    ) -> Result<Assignment, CommunityError> {
        self.check_meters()?;
        let clock = Clock::of(self.time_zone.as_deref());
        let ids = self.member.iter().flat_map(meters_of);
        let extents: BTreeMap<&str, Range<u64>> = ids.filter_map(|id| Some((id, extent(id)?))).collect();
        let mut all = Assignment {
            epochs: hull(extents.values().cloned()),
            ..Assignment::default()
        };
        let mut assigned = BTreeMap::<&str, u64>::new();
        for (index, (member, meters)) in self.member.iter().zip(self.meters()).enumerate() {
            let mut own = Vec::new();
            let membership = epochs_of(&member.terms.period.time(), &clock);
            for meter in meters {
                let epochs = overlap(&epochs_of(&meter.time, &clock), &all.epochs);
                if let Some((id, extent)) = extents.get_key_value(meter.id.as_str()) {
                    let used = overlap(&epochs, extent);
                    *assigned.entry(id).or_default() += used.end - used.start;
                    own.push((meter.id, epochs));
                } else if extents.is_empty()
                    || !(self.is_unmetered(index) || overlap(&epochs, &membership).is_empty())
                {
                    return Err(unknown(member, &meter.id));
                }
            }
            all.extents
                .push(hull(own.iter().map(|(id, _)| extents[id.as_str()].clone())));
            all.meters.push(own);
        }
        for (id, count) in assigned {
            if count < extents[id].end - extents[id].start {
                all.warnings.push(format!(
                    "the meter {id} has values outside its dates, which count for no member"
                ));
            }
        }
        let names = self.member.iter().map(|member| member.name.as_str());
        let times = names
            .zip(all.extents.iter().cloned())
            .filter(|(_, extent)| !extent.is_empty());
        common_period::check(&times.collect::<Vec<_>>(), &clock)?;
        limits::check_span(&all.epochs, self.member.len(), &clock)?;
        Ok(all)
    }
}
