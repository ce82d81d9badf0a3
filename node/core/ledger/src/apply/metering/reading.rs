//! Applies cumulative meter readings (docs/internals/rules.md, "Meter readings").

use crate::base::units::{Epoch, GramsCo2, Timestamp, Wh};
use crate::log::event::Event;
use crate::log::outcome::Outcome;
use crate::log::refusal::Refusal;
use crate::model::asset::{AssetId, ROOT};
use crate::model::reading::{AHEAD_MS, MOST_EPOCHS, Reading, estimate_mark};
use crate::model::settlement::{Settlement, beyond};
use crate::state::ledger::{ApplyContext, Ledger};
use crate::state::rules_version::Rules;

fn out_of_range(figure: &str) -> Refusal {
    Refusal::OutOfRange {
        figure: figure.to_owned(),
    }
}

/// Continues the last reading's sums in the next one, with the `parts` that are booked between the two.
fn continue_sums(last: &Reading, next: &mut Reading, parts: &[Settlement]) -> Result<(), Refusal> {
    let sum = |before: Wh, more: i128| Wh::new(before.wide() + more).map_err(|_| out_of_range("reading"));
    let [by_day, by_night] = last.flowed(next.time, next.reading);
    next.by_day = sum(last.by_day, by_day)?;
    next.by_night = sum(last.by_night, by_night)?;

    // A reading that is sent in stages reports the consumption and CO2 of all of them.
    let staged_energy = if last.stage { last.consumption } else { Wh::ZERO };
    let staged_co2_g = if last.stage { last.co2eq.wide() } else { 0 };
    let added_co2_g: i128 = parts.iter().map(|part| part.co2eq.wide()).sum();
    next.consumption = sum(staged_energy, by_day + by_night)?;
    next.co2eq = GramsCo2::new(staged_co2_g + added_co2_g).map_err(|_| out_of_range("reading"))?;
    Ok(())
}

impl Ledger {
    /// Records a reading and books the energy since the previous one. A reading that isn't newer, or is
    /// lower, changes nothing.
    pub(crate) fn update_reading(
        &mut self,
        work: &mut ApplyContext,
        meter: &AssetId,
        time: Option<Timestamp>,
        reading: Wh,
        stage: bool,
    ) -> Result<Outcome, Refusal> {
        let time = time.unwrap_or(self.now);
        let epoch_ms = self.epoch_ms().unwrap_or(1).max(1);
        if *meter == *ROOT {
            return Err(Refusal::RootIsNoMeter {});
        }
        if time > self.now.plus(AHEAD_MS) {
            return Err(out_of_range("time"));
        }
        if reading < Wh::ZERO {
            return Err(out_of_range("reading"));
        }

        let last = self.last_reading(meter).copied();
        let outcome = |reading, processed| Outcome::Reading {
            index: work.index,
            meter: meter.clone(),
            reading,
            processed,
        };
        if let Some(last) = last
            && !last.precedes(time, reading)
        {
            let unchanged = Reading {
                consumption: Wh::ZERO,
                co2eq: GramsCo2::ZERO,
                ..last
            };
            return Ok(outcome(unchanged, false));
        }

        // A meter's first reading only sets the baseline.
        let since = Epoch::new(last.map_or(time, |last| last.time).get() / epoch_ms).unwrap_or_default();
        let mut next = Reading::first(time, reading);
        let mut settlements = Vec::new();
        if let Some(last) = &last {
            self.check_against_totals(meter, time, reading)?;
            if time.get() / epoch_ms - last.time.get() / epoch_ms > MOST_EPOCHS {
                return Err(out_of_range("time"));
            }
            if beyond(reading.get() - last.reading.get()) {
                return Err(out_of_range("reading"));
            }

            let is_fixed = self.fixes_directions();
            settlements = last.settlements(meter, (time, reading), epoch_ms, |epoch| {
                self.meter_direction(meter, if is_fixed { since } else { epoch })
                    .as_rule()
            });
            continue_sums(last, &mut next, &settlements)?;
        }
        next.stage = stage;
        let processed = outcome(next, true);

        // Nothing is refused from here on, so the state may change.
        let handle = self.named(work, meter);
        self.fix_directions(work, [(meter, since)]);
        self.readings.insert(handle, next);
        work.event(Event::Read {
            meter: meter.clone(),
            last,
            reading: next,
            epoch_ms,
        });

        let is_estimate = last.is_some_and(|last| last.is_long_before(&next, epoch_ms));
        for settlement in &settlements {
            self.book_settlement(work, settlement);
            self.mark_estimate(work, settlement, is_estimate);
        }
        Ok(processed)
    }

    /// Under rules 5, marks a part of a reading that is an estimate. It also renews a mark, which any added
    /// energy would otherwise end.
    fn mark_estimate(&mut self, work: &mut ApplyContext, part: &Settlement, is_estimate: bool) {
        if self.in_force.rules < Rules::Five || self.rules_of(part.epoch) == Rules::One {
            return;
        }

        let mark = estimate_mark(part);
        let renews = || {
            part.consumption != Wh::ZERO && self.drawn_under(&mark.meter, mark.epoch, &mark.label).is_some()
        };
        if is_estimate || renews() {
            self.book_settlement(work, &mark);
        }
    }
}
