//! Allowances for old values (docs/internals/rules.md, "The past").

use crate::oracle::entry::{Allowance, Settlement};
use crate::oracle::model::{DAY_MS, Refused, refuse_if};

const LIFETIME_MS: u64 = 30 * DAY_MS;

#[derive(Clone, Debug, Default)]
pub(in crate::oracle) struct Allowances {
    granted: Vec<Granted>,
}

#[derive(Clone, Debug)]
struct Granted {
    /// The allowance, less what totals have used of it.
    unused: Allowance,
    granted_ms: u64,
}

impl Granted {
    fn has_expired(&self, now_ms: u64) -> bool {
        now_ms > self.granted_ms + LIFETIME_MS
    }
}

impl Allowance {
    fn overlaps(&self, other: &Allowance) -> bool {
        self.meter == other.meter && self.first <= other.last && other.first <= self.last
    }

    /// Whether a total is of the kind that it allows. That excludes any with CO2.
    fn applies_to(&self, total: &Settlement) -> bool {
        self.meter == total.meter && (self.first..=self.last).contains(&total.epoch) && total.co2eq == 0
    }
}

impl Allowances {
    /// The meter of each allowance that is neither used up nor expired.
    pub(super) fn meters(&self, now_ms: u64) -> impl Iterator<Item = &String> {
        let all = self.granted.iter();
        let open = all.filter(move |granted| granted.unused.count > 0 && !granted.has_expired(now_ms));
        open.map(|granted| &granted.unused.meter)
    }

    /// Adds allowances. Each replaces those that it overlaps.
    pub(in crate::oracle) fn grant(&mut self, all: &[Allowance], now_ms: u64) -> Result<(), Refused> {
        let is_empty = |new: &Allowance| new.count == 0 || new.last < new.first;
        refuse_if(all.iter().any(is_empty), "out_of_range")?;

        for new in all {
            self.granted.retain(|old| !old.unused.overlaps(new));
            self.granted.push(Granted {
                unused: new.clone(),
                granted_ms: now_ms,
            });
        }
        Ok(())
    }

    /// The allowances that remain after deducting these totals, or `None` if a total is not covered.
    pub(super) fn after(&self, totals: &[Settlement], now_ms: u64) -> Option<Allowances> {
        let mut remaining = self.clone();
        remaining.granted.retain(|granted| !granted.has_expired(now_ms));

        for total in totals {
            let mut all = remaining.granted.iter_mut().map(|granted| &mut granted.unused);
            let allowance = all.find(|allowance| allowance.applies_to(total))?;
            allowance.count = allowance.count.checked_sub(1)?;
            let [drawn_wh, fed_in_wh] = &mut allowance.sums;
            let sum_wh = if total.consumption < 0 {
                fed_in_wh
            } else {
                drawn_wh
            };
            *sum_wh = sum_wh.checked_sub(total.consumption.unsigned_abs())?;
        }
        Some(remaining)
    }

    /// Whether all these totals fit, so that they need nobody's consent.
    pub(super) fn cover(&self, totals: &[Settlement], now_ms: u64) -> bool {
        self.after(totals, now_ms).is_some()
    }
}
