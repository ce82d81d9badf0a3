//! Registers rosters and books their batches.
//!
//! A *roster* is a registered list of meters. A batch names each meter by its place in that list, which keeps
//! log entries small.

use crate::base::canonical::Canonical;
use crate::log::event::Event;
use crate::log::outcome::Outcome;
use crate::log::refusal::Refusal;
use crate::model::asset::{AssetId, ROOT};
use crate::model::roster::{BatchChecksum, Roster, RosterBatch, UNNAMED, roster_id};
use crate::model::settlement::beyond;
use crate::state::ledger::{ApplyContext, Ledger};
use crate::state::rules_version::Rules;
use crate::state::stored::{Stored, Tag};
use std::collections::btree_map::Entry;
use std::sync::Arc;

/// Marks a batch's rows in an entry's transcript. The tags of events are in [`ApplyContext::event`].
const ROWS_TAG: u8 = 9;
/// A row in the transcript has two handles, the energy and the CO2.
const ROW_BYTES: usize = 24;

/// The summary of a batch's statements, for its events.
#[derive(Default)]
struct BookedRows {
    energy: i128,
    co2: i128,
    checksum: BatchChecksum,
}

/// Checks that every row has a place in a roster of this many meters, and amounts within the limits.
fn check_rows(batch: &RosterBatch, meters: usize) -> Result<(), Refusal> {
    let out_of_range = |figure: &str| Refusal::OutOfRange {
        figure: figure.to_owned(),
    };

    for row in batch.rows.iter() {
        if row.place as usize >= meters {
            return Err(out_of_range("place"));
        } else if beyond(row.consumption) {
            return Err(out_of_range("consumption"));
        } else if beyond(row.co2eq) {
            return Err(out_of_range("co2eq"));
        }
    }
    Ok(())
}

impl Ledger {
    /// Registers a list of meters. Idempotent.
    pub(crate) fn add_roster(
        &mut self,
        work: &mut ApplyContext,
        meters: &Arc<[AssetId]>,
    ) -> Result<Outcome, Refusal> {
        if meters.contains(&ROOT) {
            return Err(Refusal::RootIsNoMeter {});
        }

        let roster = roster_id(meters);
        if let Entry::Vacant(place) = self.rosters.entry(roster) {
            place.insert(Roster::new(Arc::clone(meters)));
            work.event(Event::RosterAdded {
                roster,
                meters: Arc::clone(meters),
            });
        }
        Ok(Outcome::Roster {
            index: work.index,
            roster,
        })
    }

    /// Books a batch atomically and in order. This is the bulk form of [`Ledger::settle`], and the hot path
    /// for a large operator's settlements.
    pub(crate) fn settle_roster(
        &mut self,
        work: &mut ApplyContext,
        batch: &RosterBatch,
    ) -> Result<Outcome, Refusal> {
        let Some(roster) = self.rosters.get(&batch.roster) else {
            return Err(Refusal::UnknownRoster { roster: batch.roster });
        };
        let meters = Arc::clone(&roster.meters);
        check_rows(batch, meters.len())?;

        let first = work.next_position();
        let count = u32::try_from(batch.rows.len()).unwrap_or(u32::MAX);
        if !batch.rows.is_empty() {
            self.name_meters(work, batch);
            self.fix_directions(
                work,
                batch
                    .rows
                    .iter()
                    .map(|row| (&meters[row.place as usize], batch.epoch)),
            );

            let booked = self.book_rows(work, batch);
            work.event(Event::RosterBooked {
                epoch: batch.epoch,
                index: work.index,
                first,
                count,
                sums: (booked.energy, booked.co2),
            });
            work.event(Event::RosterChecksum(booked.checksum));
        }

        Ok(Outcome::Settled {
            index: work.index,
            first,
            count,
            autoseals: Vec::new(),
        })
    }

    /// Creates an asset for each of the batch's meters that doesn't exist yet.
    fn name_meters(&mut self, work: &mut ApplyContext, batch: &RosterBatch) {
        let Some(roster) = self
            .rosters
            .get_mut(&batch.roster)
            .filter(|roster| roster.unnamed > 0)
        else {
            return;
        };

        // Creating an asset borrows the whole ledger, so the handles are taken out of the roster meanwhile.
        let meters = Arc::clone(&roster.meters);
        let mut handles = std::mem::take(&mut roster.handles);
        let mut named = 0;
        for row in batch.rows.iter() {
            let place = row.place as usize;
            if handles[place] == UNNAMED {
                handles[place] = self.named(work, &meters[place]);
                named += 1;
            }
        }

        if let Some(roster) = self.rosters.get_mut(&batch.roster) {
            roster.handles = handles;
            roster.unnamed -= named;
        }
    }

    /// Books a statement for each row. The rows must have been checked, and their meters must exist.
    fn book_rows(&mut self, work: &mut ApplyContext, batch: &RosterBatch) -> BookedRows {
        let mut booked = BookedRows::default();
        let Some(roster) = self.rosters.get(&batch.roster) else {
            return booked;
        };

        // What all rows share is looked up once.
        self.archive.assert_live(batch.epoch);
        let rules = self.rules_of(batch.epoch);
        let book = Arc::make_mut(self.epochs.entry(batch.epoch));
        let label = book.labels.number(&batch.label);
        let mut transcript = Vec::with_capacity(batch.rows.len() * ROW_BYTES);

        for row in batch.rows.iter() {
            let meter = roster.handles[row.place as usize];
            let (side, from, to) = self.safeguards.sides(
                rules,
                self.assets.links_in(meter, batch.epoch),
                meter,
                row.consumption,
            );
            let stored = Stored {
                id: work.next_id(),
                from,
                to,
                energy: row.consumption.abs(),
                co2: row.co2eq,
                tag: Tag::Metered { meter: side, label },
                back: false,
            };

            self.allocations.booked(batch.epoch, &stored);
            book.push(
                batch.epoch,
                stored,
                self.assets.records(),
                self.contracts.records(),
                &mut self.leaves,
            );
            if self.in_force.rules >= Rules::Five {
                self.first_values.record(meter, batch.epoch);
            }
            self.assets.booked(from, work.index);
            self.assets.booked(to, work.index);

            booked.energy += i128::from(stored.energy);
            booked.co2 += i128::from(stored.co2);
            booked.checksum.add(row.place, side, stored.energy, stored.co2);

            transcript.extend_from_slice(&from.to_be_bytes());
            transcript.extend_from_slice(&to.to_be_bytes());
            transcript.extend_from_slice(&stored.energy.to_be_bytes());
            transcript.extend_from_slice(&stored.co2.to_be_bytes());
        }

        work.record(ROWS_TAG, |out| {
            batch.epoch.encode(out);
            batch.label.encode(out);
            out.count(batch.rows.len());
            out.raw(&transcript);
        });
        booked
    }
}
