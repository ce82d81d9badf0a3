//! Meter readings (docs/internals/rules.md, section 4): the difference between two readings is booked per
//! epoch and tariff, unless marked totals have that energy.

use std::collections::BTreeSet;

use super::allocation::round_div;
use super::entry::Settlement;
use super::model::{
    DAY_MS, Direction, HOUR_MS, Mark, Oracle, ROOT, Reading, Refused, Rule, Rules, refuse_if,
};

pub(super) const MAX_EPOCHS_BETWEEN_READINGS: u64 = 10_000;
const MAX_DIFFERENCE_WH: i128 = 1 << 40;
/// The parts of an interval that is longer than this many epochs are estimates.
const MAX_MEASURED_EPOCHS: u64 = 4;
const GRAMS_PER_KWH: i128 = 380;

#[derive(Clone, Copy)]
enum Tariff {
    /// From 06:00 to 22:00 UTC.
    Day,
    Night,
}

impl Tariff {
    const ALL: [Tariff; 2] = [Tariff::Day, Tariff::Night];

    fn label(self) -> &'static str {
        match self {
            Tariff::Day => "virtual_1",
            Tariff::Night => "virtual_2",
        }
    }
}

/// A duration or an energy, split by tariff.
#[derive(Clone, Copy)]
struct ByTariff {
    day: i128,
    night: i128,
}

impl ByTariff {
    fn of(self, tariff: Tariff) -> i128 {
        match tariff {
            Tariff::Day => self.day,
            Tariff::Night => self.night,
        }
    }
}

/// What was booked for the difference between two readings.
struct Booked {
    energy_wh: ByTariff,
    co2_g: i128,
}

/// The milliseconds of each tariff in an interval.
fn durations_ms(from_ms: u64, to_ms: u64) -> ByTariff {
    let daytime_ms = |day: u64| {
        let begins = day * DAY_MS + 6 * HOUR_MS;
        let ends = day * DAY_MS + 22 * HOUR_MS;
        ends.min(to_ms).saturating_sub(begins.max(from_ms))
    };
    let day_ms: u64 = (from_ms / DAY_MS..=to_ms / DAY_MS).map(daytime_ms).sum();
    ByTariff {
        day: day_ms.into(),
        night: (to_ms - from_ms - day_ms).into(),
    }
}

/// The directions that a total with this flow marks.
fn marked_directions(flow: Option<&str>) -> &'static [Direction] {
    match flow {
        Some("drawn") => &[Direction::Drawn],
        Some("fed_in") => &[Direction::FedIn],
        Some("net") => &[Direction::Drawn, Direction::FedIn],
        _ => &[],
    }
}

/// The direction of readings under a rule. Unlike settlements, they are drawn if it has both upstreams.
fn reading_direction(rule: &Rule) -> Direction {
    if rule.to.is_some() && rule.from.is_none() {
        Direction::FedIn
    } else {
        Direction::Drawn
    }
}

/// The marks that these totals set.
pub(super) fn marks(totals: &[Settlement], flows: &[Option<String>]) -> BTreeSet<Mark> {
    let all = totals.iter().zip(flows).flat_map(|(total, flow)| {
        marked_directions(flow.as_deref()).iter().map(|&direction| Mark {
            meter: total.meter.clone(),
            direction,
            epoch: total.epoch,
        })
    });
    all.collect()
}

impl Oracle {
    /// The amounts that a meter's statements with this label drew, negative for feed-in.
    fn drawn_amounts(&self, meter: &str, epoch: u64, label: &str) -> Vec<i128> {
        let own = self
            .of_epoch(epoch)
            .filter(|s| s.meter.as_deref() == Some(meter) && s.label == label);
        own.map(|s| if s.to == meter { s.energy } else { -s.energy })
            .collect()
    }

    /// Makes the checks of "Marked totals", which precede those of any totals.
    pub(super) fn check_marks(&self, totals: &[Settlement], flows: &[Option<String>]) -> Result<(), Refused> {
        let pairs = || totals.iter().zip(flows.iter().map(Option::as_deref));
        let has_wrong_sign = pairs().any(|(total, flow)| {
            matches!(
                (flow, total.consumption),
                (Some("drawn"), ..0) | (Some("fed_in"), 1..)
            )
        });
        refuse_if(has_wrong_sign || totals.len() != flows.len(), "out_of_range")?;

        let is_covered = pairs().any(|(total, flow)| {
            let mut directions = marked_directions(flow).iter();
            directions.any(|direction| self.is_covered_by_readings(total, *direction, totals))
        });
        refuse_if(is_covered, "covered_by_readings")
    }

    /// Whether readings cover a total of this batch in a direction.
    fn is_covered_by_readings(&self, total: &Settlement, direction: Direction, batch: &[Settlement]) -> bool {
        let meter = total.meter.as_str();
        let epoch = total.epoch;
        let Some(last) = self.readings.get(meter) else {
            return false;
        };
        let begins_ms = epoch.saturating_mul(self.epoch_ms());
        let ends_ms = (epoch + 1).saturating_mul(self.epoch_ms());

        // A stage is only part of a reading, whose rest will be booked after it.
        let is_open = reading_direction(&self.direction_rule(meter, epoch)) == direction
            && !self.marked.contains(&Mark {
                meter: meter.to_owned(),
                direction,
                epoch,
            });
        if is_open && last.stage && ends_ms > last.time {
            return true;
        }

        // A total with a tariff's label replaces what the readings booked, so nothing counts twice.
        let labels = Tariff::ALL.map(Tariff::label);
        let keeps_readings = |label: &str| {
            let amounts = self.drawn_amounts(meter, epoch, label);
            let is_replaced = batch
                .iter()
                .any(|other| other.meter == meter && other.epoch == epoch && other.label == label);
            if amounts.is_empty() || is_replaced {
                return false;
            }
            match amounts.iter().sum::<i128>() {
                0 => is_open,
                1.. => direction == Direction::Drawn,
                ..0 => direction == Direction::FedIn,
            }
        };
        begins_ms < last.time
            && !labels.contains(&total.label.as_str())
            && labels.into_iter().any(keeps_readings)
    }

    /// Whether a reading over this interval would book into an epoch that is marked in its direction.
    fn spans_marks(&self, meter: &str, from_ms: u64, to_ms: u64) -> bool {
        let first = from_ms / self.epoch_ms();
        let last = (to_ms - 1) / self.epoch_ms();
        self.marked.iter().any(|mark| {
            // If the reading fixes the direction, it does so in its first epoch.
            let deciding_epoch = if self.fixes_directions { first } else { mark.epoch };
            mark.meter == meter
                && (first..=last).contains(&mark.epoch)
                && mark.direction == reading_direction(&self.direction_rule(meter, deciding_epoch))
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
        let epoch_ms = self.epoch_ms();
        let time = time.unwrap_or(self.now_ms());
        refuse_if(meter == ROOT, "root_is_no_meter")?;
        refuse_if(time > self.now_ms() + DAY_MS || value < 0, "out_of_range")?;

        let mut next = Reading {
            time,
            value,
            stage,
            ..Reading::default()
        };
        // The first reading only sets the baseline.
        if let Some(mut last) = self.readings.get(meter).copied() {
            let difference_wh = value - last.value;
            if time <= last.time || difference_wh < 0 {
                last.energy = 0;
                last.co2 = 0;
                return Ok((last, false));
            }

            refuse_if(self.spans_marks(meter, last.time, time), "covered_by_totals")?;
            let epochs_between = time / epoch_ms - last.time / epoch_ms;
            let is_too_far =
                epochs_between > MAX_EPOCHS_BETWEEN_READINGS || difference_wh > MAX_DIFFERENCE_WH;
            refuse_if(is_too_far, "out_of_range")?;

            let booked = self.book_difference(meter, &last, &next);
            let [day_wh, night_wh] = last.totals;
            next.totals = [day_wh + booked.energy_wh.day, night_wh + booked.energy_wh.night];
            next.energy = difference_wh;
            next.co2 = booked.co2_g;
            if last.stage {
                next.energy += last.energy;
                next.co2 += last.co2;
            }
        }

        self.name(meter);
        self.fix_direction(meter, time / epoch_ms);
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
        let now_ms = self.now_ms();
        let time = time.unwrap_or(now_ms);
        let last = self.readings.get_mut(meter).ok_or("no_reading")?;
        refuse_if(
            time < last.time || time > now_ms + DAY_MS || value < 0,
            "out_of_range",
        )?;

        *last = Reading {
            time,
            value,
            totals: last.totals,
            ..Reading::default()
        };
        Ok(*last)
    }

    /// Spreads the difference between two readings evenly over their interval.
    ///
    /// Each part is the difference of two rounded running totals, so the parts add up exactly.
    fn book_difference(&mut self, meter: &str, last: &Reading, next: &Reading) -> Booked {
        let epoch_ms = self.epoch_ms();
        let difference_wh = next.value - last.value;
        let is_long = next.time - last.time > MAX_MEASURED_EPOCHS * epoch_ms;
        let is_estimate = difference_wh > 0 && (next.stage || last.stage || is_long);

        let total_ms = durations_ms(last.time, next.time);
        let day_wh = round_div(difference_wh * total_ms.day, total_ms.day + total_ms.night);
        let energy_wh = ByTariff {
            day: day_wh,
            night: difference_wh - day_wh,
        };

        let co2_of = |drawn_wh: i128| round_div(drawn_wh * GRAMS_PER_KWH, 1000);
        let mut drawn_wh = 0;
        for epoch in last.time / epoch_ms..next.time.div_ceil(epoch_ms) {
            let before_ms = durations_ms(last.time, last.time.max(epoch * epoch_ms));
            let after_ms = durations_ms(last.time, next.time.min((epoch + 1) * epoch_ms));
            let rule = self.fix_direction(meter, epoch);

            for tariff in Tariff::ALL {
                if after_ms.of(tariff) <= before_ms.of(tariff) {
                    continue;
                }
                let energy_after =
                    |elapsed_ms: ByTariff| energy_wh.of(tariff) * elapsed_ms.of(tariff) / total_ms.of(tariff);
                let part_wh = energy_after(after_ms) - energy_after(before_ms);

                if reading_direction(&rule) == Direction::FedIn {
                    self.settle(meter, epoch, part_wh, 0, tariff.label());
                } else {
                    // Under a rule with a `to`, it is the negative settlement that is drawn.
                    let consumption = if rule.to.is_some() { -part_wh } else { part_wh };
                    let co2 = co2_of(drawn_wh + part_wh) - co2_of(drawn_wh);
                    self.settle(meter, epoch, consumption, co2, tariff.label());
                    drawn_wh += part_wh;
                }

                // Rules 5 mark each estimate, and each later part that is added to one.
                let mark = format!("estimated#0 {}", tariff.label());
                if self.in_force >= Rules::Five
                    && self.rules_of(epoch) != Rules::One
                    && (is_estimate || (part_wh > 0 && !self.drawn_amounts(meter, epoch, &mark).is_empty()))
                {
                    self.settle(meter, epoch, 0, 0, &mark);
                }
            }
        }

        Booked {
            energy_wh,
            co2_g: co2_of(drawn_wh),
        }
    }
}
