//! Totals: a meter's amount under a label in an epoch. The ledger books only the difference from the previous
//! total, so a file sent twice counts once, and a new value corrects the old one.

use crate::base::units::{Epoch, GramsCo2, MAX_FIGURE, MAX_SETTLEMENT, OutOfRange, Wh};
use crate::log::event::Event;
use crate::log::outcome::Outcome;
use crate::log::refusal::Refusal;
use crate::model::asset::{Handle, ROOT};
use crate::model::roster::RosterBatch;
use crate::model::settlement::Settlement;
use crate::model::statement::{MeterSide, StatementId};
use crate::sealing::current::postings::{Draft, Posting, Subject};
use crate::state::ledger::{ApplyContext, Ledger};
use crate::state::rules_version::Rules;
use crate::state::stored::{Stored, Tag};
use allocation::flows::EnergyCo2;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The maximum number of statements whose sum can always be reversed by a single statement.
const MAX_UNCHECKED: u64 = MAX_FIGURE.unsigned_abs() / MAX_SETTLEMENT.unsigned_abs() - 1;

fn out_of_range(figure: &str) -> Refusal {
    Refusal::OutOfRange {
        figure: figure.to_owned(),
    }
}

impl Ledger {
    /// Books totals atomically and in order.
    pub(crate) fn set_totals(
        &mut self,
        work: &mut ApplyContext,
        totals: &[Settlement],
    ) -> Result<Outcome, Refusal> {
        // Nothing is rolled back, so all totals are checked before the first is booked.
        for total in totals {
            if total.meter == *ROOT {
                return Err(Refusal::RootIsNoMeter {});
            }
            self.check_totals(total.epoch)?;
            match total.out_of_range() {
                Some("consumption") => return Err(out_of_range("drawn")),
                Some(figure) => return Err(out_of_range(figure)),
                None => {}
            }
        }
        self.check_adjustments(totals)
            .map_err(|_| out_of_range("drawn"))?;

        work.make_room(totals.len());
        let first = work.next_position();
        let mut booked = 0;
        let mut late = 0;
        for total in totals {
            let before = work.next_position();
            let is_late = self.set_total(work, total).map_err(|_| out_of_range("drawn"))?;
            if work.next_position() != before {
                booked += 1;
                late += u32::from(is_late);
            }
        }

        Ok(Outcome::Totals {
            index: work.index,
            first,
            count: work.next_position() - first,
            booked,
            late,
        })
    }

    /// Books totals whose meters are given by roster index.
    pub(crate) fn set_roster_totals(
        &mut self,
        work: &mut ApplyContext,
        batch: &RosterBatch,
    ) -> Result<Outcome, Refusal> {
        let known = self.roster(&batch.roster);
        let meters = Arc::clone(known.ok_or(Refusal::UnknownRoster { roster: batch.roster })?);
        self.check_totals(batch.epoch)?;

        let totals = batch.rows.iter().map(|row| {
            let meter = meters
                .get(row.place as usize)
                .ok_or_else(|| out_of_range("place"))?;
            Ok(Settlement {
                meter: meter.clone(),
                epoch: batch.epoch,
                consumption: Wh::new(row.consumption).map_err(|_| out_of_range("drawn"))?,
                label: batch.label.clone(),
                co2eq: GramsCo2::new(row.co2eq).map_err(|_| out_of_range("co2eq"))?,
                autoseal: None,
            })
        });
        let totals: Vec<Settlement> = totals.collect::<Result<_, Refusal>>()?;
        self.set_totals(work, &totals)
    }

    /// Checks that each total's adjustments are within a statement's range. Only postings with thousands of
    /// statements can exceed it.
    fn check_adjustments(&self, totals: &[Settlement]) -> Result<(), OutOfRange> {
        let mut seen = BTreeSet::new();
        let is_large = |total: &&Settlement| {
            let book = self.book(total.epoch);
            book.is_some_and(|book| book.statements.len() as u64 > MAX_UNCHECKED)
        };

        for total in totals.iter().filter(is_large) {
            let Some(meter) = self.assets.handle(total.meter.as_str()) else {
                continue;
            };
            let journal = self.journal_of(meter, total.epoch);
            let Some((book, _)) =
                journal.filter(|(_, journal)| journal.entries().len() as u64 > MAX_UNCHECKED)
            else {
                continue;
            };

            // Check only a posting's first total in the batch: afterwards its amount is within a total's
            // limit.
            if let Some(label) = book.labels.known(&total.label)
                && seen.insert((meter, total.epoch, label))
            {
                self.adjustments_to(meter, label, total)?;
            }
        }
        Ok(())
    }

    /// The statements that bring a meter's postings under a label to this total.
    fn adjustments_to(
        &self,
        meter: Handle,
        label: u32,
        total: &Settlement,
    ) -> Result<Vec<Draft>, OutOfRange> {
        let epoch = total.epoch;
        let drawn = total.consumption.get();
        let subject = Subject::Metered { label };
        let (_, from, to) = Rules::Two.flow(self.links_in(meter, epoch), meter, drawn < 0);
        let posting = Posting { from, to, subject };

        let postings = self.account(meter, epoch).postings;
        let known = || {
            postings
                .iter()
                .map(|(known, _)| known)
                .filter(|known| known.subject == subject)
        };

        // A posting in the other direction, or with an earlier upstream, is reversed in full.
        let mut drafts = Vec::new();
        for other in known().filter(|known| **known != posting) {
            drafts.extend(postings.adjustment(meter, other, EnergyCo2::default(), None)?);
        }
        let target = EnergyCo2::new(drawn.abs(), total.co2eq.get());
        drafts.extend(postings.adjustment(meter, &posting, target, None)?);

        // A first total of zero changes no amount, but the journal must show that the meter has reported.
        if known().next().is_none() && target == EnergyCo2::default() {
            drafts.push(posting.zero_statement(meter));
        }
        Ok(drafts)
    }

    /// Books the difference to one total. Returns whether either side is already sealed.
    fn set_total(&mut self, work: &mut ApplyContext, total: &Settlement) -> Result<bool, OutOfRange> {
        let epoch = total.epoch;
        let meter = self.named(work, &total.meter);
        let book = self.book_mut(epoch);
        let label = book.labels.number(&total.label);
        let has_seals = book.sealed > 0;

        let drafts = self.adjustments_to(meter, label, total)?;
        for draft in &drafts {
            let statement = self.book_draft(work, epoch, draft);
            work.event(Event::Booked { statement });
        }

        let is_sealed = |side: Handle| {
            self.journal_of(side, epoch)
                .is_some_and(|(_, journal)| journal.is_sealed())
        };
        Ok(has_seals
            && drafts
                .iter()
                .any(|draft| is_sealed(draft.from) || is_sealed(draft.to)))
    }
}

impl Ledger {
    /// Counts the totals that replaced an earlier value, among those that booked the statements `index.first`
    /// up to `index.(first + count − 1)` of an epoch.
    pub fn corrected(&self, epoch: Epoch, index: u64, first: u32, count: u32) -> usize {
        let Some(book) = self.book(epoch) else { return 0 };
        let id = |position| StatementId { index, position };
        let end = id(first.saturating_add(count));
        let first = id(first);

        // The meter and the label of a metered statement.
        let subject = |stored: &Stored| match stored.tag {
            Tag::Metered {
                meter: MeterSide::From,
                label,
            } => Some((stored.from, label)),
            Tag::Metered {
                meter: MeterSide::To,
                label,
            } => Some((stored.to, label)),
            _ => None,
        };
        let had_earlier_value = |&(meter, label): &(Handle, u32)| {
            let journal = book.journals.get(meter);
            let numbers = journal.into_iter().flat_map(|journal| journal.entries().iter());
            let mut before = numbers
                .map(|number| book.statements.get(*number))
                .take_while(|stored| stored.id < first);
            before.any(|stored| subject(&stored) == Some((meter, label)))
        };

        let booked = book.statements.from(book.statements.before(first));
        let booked = booked.take_while(|stored| stored.id < end);
        let subjects: BTreeSet<(Handle, u32)> = booked.filter_map(|stored| subject(&stored)).collect();
        subjects
            .iter()
            .filter(|subject| had_earlier_value(subject))
            .count()
    }
}
