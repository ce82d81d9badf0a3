//! Books settlements. Each meter value becomes one statement between the meter and its upstream.

use crate::log::event::Event;
use crate::log::outcome::{Autoseal, Outcome};
use crate::log::refusal::Refusal;
use crate::model::asset::ROOT;
use crate::model::settlement::Settlement;
use crate::state::ledger::{ApplyContext, Ledger};
use crate::state::stored::{Stored, Tag};

impl Ledger {
    /// Books a batch atomically and in order, then creates the seals that it requests.
    pub(crate) fn settle(
        &mut self,
        work: &mut ApplyContext,
        batch: &[Settlement],
    ) -> Result<Outcome, Refusal> {
        let first = work.next_position();

        // Nothing is rolled back, so all values are checked before the first is booked.
        for settlement in batch {
            if settlement.meter == *ROOT {
                return Err(Refusal::RootIsNoMeter {});
            }
            if let Some(figure) = settlement.out_of_range() {
                return Err(Refusal::OutOfRange {
                    figure: figure.to_owned(),
                });
            }
        }

        self.fix_directions(work, batch.iter().map(|value| (&value.meter, value.epoch)));
        work.make_room(batch.len());
        for settlement in batch {
            self.book_settlement(work, settlement);
        }

        // Seals come after all bookings. Otherwise a later value of this batch could be late for one of them.
        let autoseals = self.autoseal(work, batch);

        let count = u32::try_from(batch.len()).unwrap_or(u32::MAX);
        Ok(Outcome::Settled {
            index: work.index,
            first,
            count,
            autoseals,
        })
    }

    /// Creates the seals that a batch requests. A refused seal is reported, and doesn't refuse the batch.
    fn autoseal(&mut self, work: &mut ApplyContext, batch: &[Settlement]) -> Vec<Autoseal> {
        let mut autoseals = Vec::new();
        for (settlement, place) in batch.iter().zip(0u32..) {
            let Some(epochs_back) = settlement.autoseal else {
                continue;
            };
            let result = match settlement.epoch.earlier(epochs_back) {
                Some(epoch) => self.seal(work, &settlement.meter, epoch),
                None => Err(Refusal::OutOfRange {
                    figure: "autoseal".to_owned(),
                }),
            };
            autoseals.push(Autoseal {
                settlement: place,
                result,
            });
        }
        autoseals
    }

    /// Books a checked meter value. An unknown meter becomes an asset.
    pub(crate) fn book_settlement(&mut self, work: &mut ApplyContext, settlement: &Settlement) {
        let meter = self.named(work, &settlement.meter);
        let links = self.links_in(meter, settlement.epoch);
        let rules = self.rules_of(settlement.epoch);
        let (side, from, to) = self
            .safeguards
            .sides(rules, links, meter, settlement.consumption.get());

        let label = self.book_mut(settlement.epoch).labels.number(&settlement.label);
        let stored = Stored {
            id: work.next_id(),
            from,
            to,
            energy: settlement.consumption.get().abs(),
            co2: settlement.co2eq.get(),
            tag: Tag::Metered { meter: side, label },
            back: false,
        };

        let statement = self
            .append(settlement.epoch, stored)
            .statement(settlement.epoch, &stored);
        work.event(Event::Booked { statement });
    }
}
