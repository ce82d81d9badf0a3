//! Keeps register readings and marked totals from booking the same energy (docs/internals/rules.md, "Marked
//! totals").
//!
//! The marked epochs stay in memory. A reading can thus be checked as a whole before its first stage is
//! booked, without loading the archived epochs that it spans.

use crate::base::epoch_set::only;
use crate::base::units::{Epoch, Timestamp, Wh};
use crate::log::outcome::Outcome;
use crate::log::refusal::Refusal;
use crate::model::asset::AssetId;
use crate::model::flow::{Flow, marked};
use crate::model::settlement::Settlement;
use crate::model::statement::{LABELS_OF_READINGS, Label};
use crate::sealing::current::postings::Subject;
use crate::state::ledger::{ApplyContext, Ledger};
use std::collections::BTreeSet;

impl Ledger {
    /// Books totals atomically, and marks the epochs of those that have a flow.
    pub(crate) fn set_marked_totals(
        &mut self,
        work: &mut ApplyContext,
        totals: &[Settlement],
        flows: &[Option<Flow>],
    ) -> Result<Outcome, Refusal> {
        let mut pairs = totals.iter().zip(flows);
        let fits = pairs.all(|(total, flow)| flow.is_none_or(|flow| flow.allows(total.consumption)));
        if !fits || totals.len() != flows.len() {
            return Err(Refusal::OutOfRange {
                figure: "flow".to_owned(),
            });
        }

        self.check_against_readings(totals, flows)?;
        let outcome = self.set_totals(work, totals)?;
        for (total, fed_in) in marked(totals, flows) {
            let meter = self.named(work, &total.meter);
            self.marked
                .entry((meter, fed_in))
                .or_default()
                .insert(only(total.epoch));
        }
        Ok(outcome)
    }

    /// Whether a meter has had a marked total of this direction in an epoch.
    pub(crate) fn is_marked(&self, meter: &AssetId, fed_in: bool, epoch: Epoch) -> bool {
        let handle = self.assets.handle(meter.as_str());
        let epochs = handle.and_then(|meter| self.marked.get(&(meter, fed_in)));
        epochs.is_some_and(|epochs| epochs.contains(epoch))
    }

    /// Refuses the first marked total whose energy readings have booked, unless the batch replaces what they
    /// booked.
    fn check_against_readings(&self, totals: &[Settlement], flows: &[Option<Flow>]) -> Result<(), Refusal> {
        if self.readings.is_empty() {
            return Ok(());
        }

        let epoch_ms = self.epoch_ms().unwrap_or(1).max(1);
        let replaced: BTreeSet<_> = totals
            .iter()
            .filter(|total| LABELS_OF_READINGS.contains(&total.label))
            .map(|total| (&total.meter, total.epoch, &total.label))
            .collect();

        for (total, fed_in) in marked(totals, flows) {
            let meter = &total.meter;
            let epoch = total.epoch;
            let Some(last) = self.last_reading(meter) else {
                continue;
            };

            // A direction is open while readings may still book it in this epoch.
            let is_marked = self.is_marked(meter, fed_in, epoch);
            let is_open = !is_marked && self.meter_direction(meter, epoch).reads_feed_in() == fed_in;

            // After a stage, the rest of its reading is still to be booked.
            if last.stage && is_open && epoch.get() >= last.time.get() / epoch_ms {
                let meter = meter.clone();
                return Err(Refusal::ReadingUnfinished { meter, epoch });
            }

            // A total under one of the readings' labels corrects them, and adds nothing beside them.
            let is_after_readings = epoch.get() >= last.time.get().div_ceil(epoch_ms);
            if is_after_readings || LABELS_OF_READINGS.contains(&total.label) {
                continue;
            }

            let conflicts = |label: &&Label| match self.drawn_under(meter, epoch, label) {
                None => false,
                Some(_) if replaced.contains(&(meter, epoch, *label)) => false,
                // A part of 0 counts too, since the epoch's energy may have been spread to others.
                Some(0) => is_open,
                Some(drawn) => (drawn < 0) == fed_in,
            };
            if let Some(label) = LABELS_OF_READINGS.iter().find(conflicts) {
                return Err(Refusal::CoveredByReadings {
                    meter: meter.clone(),
                    epoch,
                    label: label.clone(),
                    flow: if fed_in { Flow::FedIn } else { Flow::Drawn },
                });
            }
        }
        Ok(())
    }

    /// Refuses a reading that would book into an epoch with marked totals of its direction. It needs no
    /// archived epoch.
    pub fn check_against_totals(&self, meter: &AssetId, time: Timestamp, reading: Wh) -> Result<(), Refusal> {
        let Some(previous) = self
            .last_reading(meter)
            .filter(|last| last.precedes(time, reading))
        else {
            return Ok(());
        };
        let Some(handle) = self.assets.handle(meter.as_str()) else {
            return Ok(());
        };

        let epoch_ms = self.epoch_ms().unwrap_or(1).max(1);
        let span = previous.time.get() / epoch_ms..time.get().div_ceil(epoch_ms);
        let mut covered: Option<(Epoch, Epoch)> = None;
        for ((_, fed_in), epochs) in self.marked.range((handle, false)..=(handle, true)) {
            // Where directions are fixed, the rule of the reading's first epoch decides for all its epochs.
            let fixed_by = if self.fixes_directions() {
                Epoch::new(span.start).ok()
            } else {
                None
            };
            for epoch in epochs.within(span.clone()) {
                let direction = self.meter_direction(meter, fixed_by.unwrap_or(epoch));
                if direction.reads_feed_in() == *fed_in {
                    let (first, last) = covered.unwrap_or((epoch, epoch));
                    covered = Some((first.min(epoch), last.max(epoch)));
                }
            }
        }

        let Some((first, last)) = covered else {
            return Ok(());
        };
        Err(Refusal::CoveredByTotals {
            meter: meter.clone(),
            first,
            last,
            time,
            reading,
        })
    }

    /// What a meter drew under a label, less what it fed in; `None` if it has no such statement in the epoch.
    pub(super) fn drawn_under(&self, meter: &AssetId, epoch: Epoch, label: &Label) -> Option<i128> {
        let label = self.book(epoch)?.labels.known(label)?;
        let meter = self.assets.handle(meter.as_str())?;
        let postings = self.account(meter, epoch).postings;
        postings
            .iter()
            .filter(|(posting, _)| posting.subject == Subject::Metered { label })
            .map(|(posting, amount)| {
                if posting.to == meter {
                    amount.energy
                } else {
                    -amount.energy
                }
            })
            .reduce(|sum, more| sum + more)
    }
}
