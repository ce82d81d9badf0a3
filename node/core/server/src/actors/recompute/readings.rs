//! Recomputes the settlements that follow from two consecutive readings of a meter.

use ledger::model::reading::{MeterDirection, estimate_mark};
use ledger::{AssetId, Epoch, Event, Label, Timestamp, Wh};

use super::account::Subject;
use super::asset_numbers::AssetNum;
use super::rules_version::Rules;
use super::shadow_ledger::{EntryCursor, ShadowLedger};

impl ShadowLedger {
    fn direction(&self, meter: AssetNum, epoch: Epoch) -> MeterDirection {
        let links = self.terms.links_in(meter, epoch);
        let by_rule = MeterDirection::of_rule([links.from.is_some(), links.to.is_some()]);
        self.directions.get(&meter).copied().unwrap_or(by_rule)
    }

    /// Checks and records the meter directions that the ledger's next events derive from balancing rules.
    pub(super) fn fix_directions(&mut self, cursor: &mut EntryCursor<'_>) -> Result<(), String> {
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

    /// Derives the settlements of a reading. The ledger emits no event for a reading that changed nothing.
    pub(super) fn read(
        &mut self,
        cursor: &mut EntryCursor<'_>,
        meter: &AssetId,
        (time, shown): (Option<Timestamp>, Wh),
    ) -> Result<(), String> {
        let number = self.names.number(meter);
        let known = self.readings.get(&number).copied();
        // A reading that changes nothing emits no event, so consume the next event only if it belongs to this reading.
        let is_asked = |event: &&Event| match event {
            Event::Read {
                meter: of, reading, ..
            } => of == meter && reading.reading == shown && time.is_none_or(|time| time == reading.time),
            _ => false,
        };
        let claimed = cursor.claimed.next_if(is_asked);
        let Some(Event::Read {
            last,
            reading,
            epoch_ms,
            ..
        }) = claimed
        else {
            let follows = known
                .zip(time)
                .is_some_and(|(last, time)| last.precedes(time, shown));
            return match follows {
                true => Err(format!("the ledger skipped the reading {shown} of {meter}")),
                false => Ok(()),
            };
        };
        let follows = last.is_none_or(|last| last.precedes(reading.time, shown));
        if !follows || known.is_some_and(|known| Some(known) != *last) {
            return Err(format!(
                "{meter} read {shown} after {known:?}, but the ledger recorded {reading:?} after {last:?}"
            ));
        }
        self.readings.insert(number, *reading);
        let Some(last) = last else { return Ok(()) };
        let rule_in = |epoch| self.direction(number, epoch).as_rule();
        for settlement in last.settlements(meter, (reading.time, shown), *epoch_ms, rule_in) {
            self.settled(cursor, &settlement)?;
            if self.in_force >= Rules::Five && self.touch(settlement.epoch)? != Rules::One {
                let mark = estimate_mark(&settlement);
                if last.is_long_before(reading, *epoch_ms)
                    || (settlement.consumption != Wh::ZERO && self.has_label(number, mark.epoch, &mark.label))
                {
                    self.settled(cursor, &mark)?;
                }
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
        let mut lines = self.account(meter, epoch).lines.iter();
        lines.any(|(line, _)| line.subject == Subject::Metered(label))
    }
}
