//! Allowances for old values (rules 3).

use crate::oracle::entry::{Allowance, Settlement};
use crate::oracle::model::Refused;

/// The unused remainder of each allowance, and the time at which it was granted.
#[derive(Clone, Debug, Default)]
pub(in crate::oracle) struct Allowances(Vec<(Allowance, u64)>);

impl Allowances {
    /// The meter of each allowance that is neither used up nor expired.
    pub(super) fn meters(&self, now: u64) -> impl Iterator<Item = &String> {
        let open = self
            .0
            .iter()
            .filter(move |(allowance, granted)| allowance.count > 0 && now <= granted + 30 * 24 * 3_600_000);
        open.map(|(allowance, _)| &allowance.meter)
    }

    pub(in crate::oracle) fn grant(&mut self, all: &[Allowance], now: u64) -> Result<(), Refused> {
        if all.iter().any(|new| new.count == 0 || new.last < new.first) {
            return Err("out_of_range".into());
        }
        for new in all {
            self.0
                .retain(|(old, _)| old.meter != new.meter || old.last < new.first || new.last < old.first);
            self.0.push((new.clone(), now));
        }
        Ok(())
    }

    /// The allowances that remain after deducting these totals, or `None` if a total is not covered.
    pub(in crate::oracle) fn after(&self, totals: &[Settlement], now: u64) -> Option<Allowances> {
        let mut remaining = self.clone();
        remaining
            .0
            .retain(|(_, granted)| now <= granted + 30 * 24 * 3_600_000);
        for total in totals {
            let mut all = remaining.0.iter_mut().map(|(allowance, _)| allowance);
            let allowance = all.find(|allowance| {
                allowance.meter == total.meter
                    && (allowance.first..=allowance.last).contains(&total.epoch)
                    && total.co2eq == 0
            })?;
            allowance.count = allowance.count.checked_sub(1)?;
            let sum = &mut allowance.sums[usize::from(total.consumption < 0)];
            *sum = sum.checked_sub(total.consumption.unsigned_abs())?;
        }
        Some(remaining)
    }
}
