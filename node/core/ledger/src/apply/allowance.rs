//! Records allowances for old values, and deducts the totals that use them.

use crate::base::units::{Epoch, GramsCo2};
use crate::log::refusal::Refusal;
use crate::model::allowance::Allowance;
use crate::model::settlement::Settlement;
use crate::state::access::PENDING_MS;
use crate::state::ledger::Ledger;
use crate::state::safeguards::Allowances;

impl Ledger {
    /// Records allowances. Each replaces the earlier ones of its meter that it overlaps.
    pub(crate) fn allow_values(&mut self, allowances: &[Allowance]) -> Result<(), Refusal> {
        if allowances
            .iter()
            .any(|new| new.count == 0 || new.first > new.last)
        {
            return Err(Refusal::OutOfRange {
                figure: "allowances".to_owned(),
            });
        }

        let now = self.now;
        let all = &mut self.safeguards.allowances;
        all.retain(|_, (_, expires)| *expires >= now);

        for new in allowances {
            // A meter's allowances never overlap, so each total has at most one.
            let earlier = (new.meter.clone(), Epoch::default())..=(new.meter.clone(), new.last);
            all.extract_if(earlier, |_, (old, _)| old.last >= new.first)
                .for_each(drop);
            all.insert(
                (new.meter.clone(), new.first),
                (new.clone(), now.plus(PENDING_MS)),
            );
        }
        Ok(())
    }

    /// The allowances that would remain after these totals; `None` unless all totals are covered.
    pub(crate) fn allowances_after(&self, totals: &[Settlement]) -> Option<Allowances> {
        let mut left = Allowances::new();
        for total in totals {
            // Only the last allowance that begins at or before the total can cover it.
            let mut earlier = self
                .safeguards
                .allowances
                .range(..=(total.meter.clone(), total.epoch));
            let (key, found @ (allowance, expires)) = earlier.next_back()?;
            let is_within = allowance.meter == total.meter && total.epoch <= allowance.last;
            if !is_within || *expires < self.now || total.co2eq != GramsCo2::ZERO {
                return None;
            }

            let (allowance, _) = left.entry(key.clone()).or_insert_with(|| found.clone());
            allowance.spend(total.consumption.get())?;
        }
        Some(left)
    }

    /// Deducts these totals from their allowances if all are covered, and drops the allowances that are used
    /// up.
    pub(crate) fn spend_allowances(&mut self, totals: &[Settlement]) {
        for (key, (left, expires)) in self.allowances_after(totals).into_iter().flatten() {
            if left.count == 0 {
                self.safeguards.allowances.remove(&key);
            } else {
                self.safeguards.allowances.insert(key, (left, expires));
            }
        }
    }
}
