//! Allowances for old values (rules 3).

use crate::oracle::entry::{Allowance, Settlement};
use crate::oracle::model::Refused;

/// What is left of each, and when it was granted.
#[derive(Clone, Debug, Default)]
pub(in crate::oracle) struct Allowances(Vec<(Allowance, u64)>);

impl Allowances {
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

    /// What these totals leave, if all of them are covered.
    pub(in crate::oracle) fn after(&self, totals: &[Settlement], now: u64) -> Option<Allowances> {
        let mut left = self.clone();
        left.0.retain(|(_, granted)| now <= granted + 30 * 24 * 3_600_000);
        for total in totals {
            let mut all = left.0.iter_mut().map(|(own, _)| own);
            let own = all.find(|own| {
                own.meter == total.meter && (own.first..=own.last).contains(&total.epoch) && total.co2eq == 0
            })?;
            own.count = own.count.checked_sub(1)?;
            let sum = &mut own.sums[usize::from(total.consumption < 0)];
            *sum = sum.checked_sub(total.consumption.unsigned_abs())?;
        }
        Some(left)
    }
}
