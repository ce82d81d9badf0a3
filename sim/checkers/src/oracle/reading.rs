//! Meter readings (docs/reference/rules.md, section 4): the difference between two readings is booked per epoch and tariff,
//! unless marked totals have that energy.

use std::collections::BTreeSet;

use super::allocation::round_div;
use super::entry::Settlement;
use super::model::{Oracle, ROOT, Reading, Refused, Rules};

const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;
const MAX_EPOCHS_BETWEEN: u64 = 10_000;
const MAX_DIFFERENCE: i128 = 1 << 40;
const GRAMS_PER_KWH: i128 = 380;
/// The labels of the day tariff and the night tariff.
const LABELS: [&str; 2] = ["virtual_1", "virtual_2"];

/// Milliseconds of day tariff and of night tariff in `from..to`.
fn durations(from: u64, to: u64) -> [i128; 2] {
    let daytime = |day: u64| {
        let begins = day * DAY_MS + 6 * HOUR_MS;
        let ends = day * DAY_MS + 22 * HOUR_MS;
        ends.min(to).saturating_sub(begins.max(from))
    };
    let by_day: u64 = (from / DAY_MS..=to / DAY_MS).map(daytime).sum();
    [by_day, to - from - by_day].map(i128::from)
}

/// The directions that a total with this flow marks.
fn directions(flow: Option<&str>) -> impl Iterator<Item = &'static str> {
    ["drawn", "fed_in"]
        .into_iter()
        .filter(move |own| flow == Some(*own) || flow == Some("net"))
}

/// The direction of an amount drawn, unless it is 0.
fn direction_of(drawn: i128) -> Option<&'static str> {
    (drawn != 0).then_some(if drawn > 0 { "drawn" } else { "fed_in" })
}

/// The meters, directions and epochs that these totals mark.
pub(super) fn marks(
    totals: &[Settlement],
    flows: &[Option<String>],
) -> BTreeSet<(String, &'static str, u64)> {
    let all = totals.iter().zip(flows).flat_map(|(total, flow)| {
        directions(flow.as_deref()).map(|direction| (total.meter.clone(), direction, total.epoch))
    });
    all.collect()
}

impl Oracle {
    /// The direction of a meter's readings in an epoch.
    fn reading_direction(&self, meter: &str, epoch: u64) -> &'static str {
        let rule = self
            .directions
            .get(meter)
            .cloned()
            .unwrap_or_else(|| self.rule(meter, epoch));
        if rule.to.is_some() && rule.from.is_none() {
            "fed_in"
        } else {
            "drawn"
        }
    }

    /// The amounts that a meter's statements with this label drew, negative for feed-in.
    fn amounts(&self, meter: &str, epoch: u64, label: &str) -> Vec<i128> {
        let own = self
            .of_epoch(epoch)
            .filter(|s| s.meter.as_deref() == Some(meter) && s.label == label);
        own.map(|s| if s.to == meter { s.energy } else { -s.energy })
            .collect()
    }

    /// Makes the checks of marked totals that precede those of any totals.
    pub(super) fn check_marks(&self, totals: &[Settlement], flows: &[Option<String>]) -> Result<(), Refused> {
        let pairs = || totals.iter().zip(flows.iter().map(Option::as_deref));
        let has_wrong_sign = pairs().any(|(total, flow)| {
            matches!(
                (flow, total.consumption),
                (Some("drawn"), ..0) | (Some("fed_in"), 1..)
            )
        });
        if has_wrong_sign || totals.len() != flows.len() {
            return Err("out_of_range".into());
        }
        if pairs()
            .any(|(total, flow)| directions(flow).any(|direction| self.is_read(total, direction, totals)))
        {
            Err("covered_by_readings".into())
        } else {
            Ok(())
        }
    }

    /// Whether readings cover a total of this batch in a direction.
    fn is_read(&self, total: &Settlement, direction: &'static str, batch: &[Settlement]) -> bool {
        let meter = total.meter.as_str();
        let epoch = total.epoch;
        let Some(last) = self.readings.get(meter) else {
            return false;
        };
        let [begins, ends] = [epoch, epoch + 1].map(|edge| edge.saturating_mul(self.clock.1));
        let is_open = self.reading_direction(meter, epoch) == direction
            && !self.marked.contains(&(meter.to_owned(), direction, epoch));
        let remains = |label: &str| {
            let amounts = self.amounts(meter, epoch, label);
            let is_set = batch
                .iter()
                .any(|other| other.meter == meter && other.epoch == epoch && other.label == label);
            !amounts.is_empty()
                && !is_set
                && direction_of(amounts.iter().sum()).map_or(is_open, |own| own == direction)
        };
        (last.stage && is_open && ends > last.time)
            || (begins < last.time
                && !LABELS.contains(&total.label.as_str())
                && LABELS.into_iter().any(remains))
    }

    /// Whether a reading over `from..to` would book into an epoch that is marked in its direction.
    fn spans_marks(&self, meter: &str, from: u64, to: u64) -> bool {
        let first = from / self.clock.1;
        let last = (to - 1) / self.clock.1;
        self.marked.iter().any(|(own, direction, epoch)| {
            let deciding = if self.fixes_directions { first } else { *epoch };
            own == meter
                && (first..=last).contains(epoch)
                && *direction == self.reading_direction(meter, deciding)
        })
    }

    /// Records a reading. Returns the meter's last reading afterwards, and whether this one was processed.
    pub(super) fn update_reading(
        &mut self,
        meter: &str,
        time: Option<u64>,
        value: i128,
        stage: bool,
    ) -> Result<(Reading, bool), Refused> {
        let (now, epoch_ms) = self.clock;
        let time = time.unwrap_or(now);
        if meter == ROOT {
            return Err("root_is_no_meter".into());
        }
        if time > now + DAY_MS || value < 0 {
            return Err("out_of_range".into());
        }
        let mut next = Reading {
            time,
            value,
            stage,
            ..Reading::default()
        };
        if let Some(mut last) = self.readings.get(meter).copied() {
            let difference = value - last.value;
            if time <= last.time || difference < 0 {
                last.energy = 0;
                last.co2 = 0;
                return Ok((last, false));
            }
            if self.spans_marks(meter, last.time, time) {
                return Err("covered_by_totals".into());
            }
            if time / epoch_ms - last.time / epoch_ms > MAX_EPOCHS_BETWEEN || difference > MAX_DIFFERENCE {
                return Err("out_of_range".into());
            }
            let is_estimate = difference > 0 && (stage || last.stage || time - last.time > 4 * epoch_ms);
            let ([by_day, by_night], co2) =
                self.book_difference(meter, last.time, time, difference, is_estimate);
            next.totals = [last.totals[0] + by_day, last.totals[1] + by_night];
            next.energy = difference + if last.stage { last.energy } else { 0 };
            next.co2 = co2 + if last.stage { last.co2 } else { 0 };
        }
        self.name(meter);
        self.direction(meter, time / epoch_ms);
        self.readings.insert(meter.to_owned(), next);
        Ok((next, true))
    }

    /// Handles a meter exchange: the new device's reading becomes the baseline.
    pub(super) fn exchange(
        &mut self,
        meter: &str,
        time: Option<u64>,
        value: i128,
    ) -> Result<Reading, Refused> {
        let last = self.readings.get_mut(meter).ok_or("no_reading")?;
        let now = self.clock.0;
        let time = time.unwrap_or(now);
        if time < last.time || time > now + DAY_MS || value < 0 {
            return Err("out_of_range".into());
        }
        *last = Reading {
            time,
            value,
            totals: last.totals,
            ..Reading::default()
        };
        Ok(*last)
    }

    /// Spreads `energy` over `from..to`. Returns the energy of each tariff, and the CO2 booked.
    fn book_difference(
        &mut self,
        meter: &str,
        from: u64,
        to: u64,
        energy: i128,
        is_estimate: bool,
    ) -> ([i128; 2], i128) {
        let epoch_ms = self.clock.1;
        let total_ms = durations(from, to);
        let by_day = round_div(energy * total_ms[0], total_ms[0] + total_ms[1]);
        let by_tariff = [by_day, energy - by_day];
        let co2_of = |drawn: i128| round_div(drawn * GRAMS_PER_KWH, 1000);
        let mut drawn = 0;
        for epoch in from / epoch_ms..to.div_ceil(epoch_ms) {
            let before = durations(from, from.max(epoch * epoch_ms));
            let after = durations(from, to.min((epoch + 1) * epoch_ms));
            let rule = self.direction(meter, epoch);
            for tariff in (0..2).filter(|tariff| after[*tariff] > before[*tariff]) {
                let until = |elapsed: [i128; 2]| by_tariff[tariff] * elapsed[tariff] / total_ms[tariff];
                let part = until(after) - until(before);
                if rule.to.is_some() && rule.from.is_none() {
                    self.settle(meter, epoch, part, 0, LABELS[tariff]);
                } else {
                    // Under a rule with a `to`, it is the negative settlement that is drawn.
                    let consumption = if rule.to.is_some() { -part } else { part };
                    let co2 = co2_of(drawn + part) - co2_of(drawn);
                    self.settle(meter, epoch, consumption, co2, LABELS[tariff]);
                    drawn += part;
                }
                let mark = format!("estimated#0 {}", LABELS[tariff]);
                if self.in_force >= Rules::Five
                    && self.rules_of(epoch) != Rules::One
                    && (is_estimate || (part > 0 && !self.amounts(meter, epoch, &mark).is_empty()))
                {
                    self.settle(meter, epoch, 0, 0, &mark);
                }
            }
        }
        (by_tariff, co2_of(drawn))
    }
}
