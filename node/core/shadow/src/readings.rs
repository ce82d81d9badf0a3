//! Recomputes the settlements that follow from two consecutive readings of a meter.

use ledger::model::reading::{MeterDirection, Reading, estimate_mark};
use ledger::{AssetId, Epoch, Event, Label, Timestamp, Wh};

use crate::account::Subject;
use crate::asset_numbers::AssetNum;
use crate::rules_version::Rules;
use crate::shadow_ledger::{EntryCursor, ShadowLedger};

impl ShadowLedger {
    /// A meter's own direction, or else the one that its rule implies in this epoch.
    fn direction(&self, meter: AssetNum, epoch: Epoch) -> MeterDirection {
        let links = self.terms.links_in(meter, epoch);
        let by_rule = MeterDirection::of_rule([links.from.is_some(), links.to.is_some()]);
        self.directions.get(&meter).copied().unwrap_or(by_rule)
    }

    /// Checks and records the meter directions that the ledger's next events derive from balancing rules.
    pub(crate) fn fix_directions(&mut self, cursor: &mut EntryCursor<'_>) -> Result<(), String> {
        while let Some(Event::DirectionSet {
            meter,
            direction,
            by_rule_of: Some(epoch),
        }) = cursor.claimed.peek()
        {
            let number = self.names.number(meter);
            if *direction != self.direction(number, *epoch) {
                return Err(format!(
                    "the ledger gave {meter} another direction than it has in epoch {epoch}"
                ));
            }

            self.directions.insert(number, *direction);
            cursor.claimed.next();
        }
        Ok(())
    }

    /// Checks the ledger's event for a reading, and books the energy since the previous one. Without `time`,
    /// the ledger chose it.
    pub(crate) fn book_reading(
        &mut self,
        cursor: &mut EntryCursor<'_>,
        meter: &AssetId,
        time: Option<Timestamp>,
        shown: Wh,
    ) -> Result<(), String> {
        let number = self.names.number(meter);
        let known = self.readings.get(&number).copied();

        // A reading that changes nothing emits no event, so consume the next event only if it belongs to this
        // reading.
        let is_this_reading = |event: &&Event| match event {
            Event::Read {
                meter: of, reading, ..
            } => of == meter && reading.reading == shown && time.is_none_or(|time| time == reading.time),
            _ => false,
        };
        let Some(Event::Read {
            last,
            reading,
            epoch_ms,
            ..
        }) = cursor.claimed.next_if(is_this_reading)
        else {
            if let Some(known) = known
                && let Some(time) = time
                && known.precedes(time, shown)
            {
                return Err(format!("the ledger skipped the reading {shown} of {meter}"));
            }
            return Ok(());
        };

        // The claimed previous reading can be compared only if this meter was read since the node started.
        let is_in_order = last.is_none_or(|last| last.precedes(reading.time, shown));
        if !is_in_order || known.is_some_and(|known| Some(known) != *last) {
            return Err(format!(
                "{meter} read {shown} after {known:?}, but the ledger recorded {reading:?} after {last:?}"
            ));
        }
        self.readings.insert(number, *reading);

        // A meter's first reading books nothing.
        let Some(last) = last else { return Ok(()) };
        self.book_between(cursor, meter, number, last, reading, *epoch_ms)
    }

    /// Books the energy between two consecutive readings, spread over the epochs between them.
    fn book_between(
        &mut self,
        cursor: &mut EntryCursor<'_>,
        meter: &AssetId,
        number: AssetNum,
        last: &Reading,
        reading: &Reading,
        epoch_ms: u64,
    ) -> Result<(), String> {
        let rule_in = |epoch| self.direction(number, epoch).as_rule();
        for settlement in last.settlements(meter, (reading.time, reading.reading), epoch_ms, rule_in) {
            self.book_settlement(cursor, &settlement)?;

            let marks_estimates =
                self.in_force >= Rules::Five && self.load_epoch(settlement.epoch)? != Rules::One;
            if !marks_estimates {
                continue;
            }

            // A value is an estimate if the readings are far apart, or if it adds energy to an epoch that is
            // marked already.
            let mark = estimate_mark(&settlement);
            let is_estimate = last.is_long_before(reading, epoch_ms)
                || (settlement.consumption != Wh::ZERO && self.has_label(number, mark.epoch, &mark.label));
            if is_estimate {
                self.book_settlement(cursor, &mark)?;
            }
        }
        Ok(())
    }

    /// Whether a meter has a statement with this label in an epoch.
    fn has_label(&mut self, meter: AssetNum, epoch: Epoch, label: &Label) -> bool {
        let Some(label) = self.book_of(epoch).known_label(label) else {
            return false;
        };

        self.open_accounts(epoch);
        let mut postings = self.account(meter, epoch).postings.iter();
        postings.any(|(posting, _)| posting.subject == Subject::Metered(label))
    }
}
