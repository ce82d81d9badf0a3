//! The figures by which a user checks how files were read: their energy, and each series' total and average
//! day.

use std::collections::BTreeMap;
use std::sync::Arc;

use meters::{Clock, Value};
use proofs::table;
use upload::energy::Energy;

/// The number of series in the table of a dry run.
const MAX_SHOWN: usize = 20;

/// The columns of the average day.
const HOURS: [&str; 8] = ["0-3", "3-6", "6-9", "9-12", "12-15", "15-18", "18-21", "21-24"];

/// A series by the time of day.
#[derive(Default)]
struct Profile {
    quarters: [u64; HOURS.len()],
    /// Drawn, and fed in.
    watt_hours: [[f64; HOURS.len()]; 2],
}

/// A meter and a label.
type Series = (Arc<str>, Arc<str>);

/// The total and the average day of each series.
#[derive(Default)]
pub(super) struct Profiles(BTreeMap<Series, Profile>);

impl Profiles {
    /// Adds epochs with their watt-hours.
    pub(super) fn add(&mut self, series: Series, values: &[(u64, i64)], clock: &Clock) {
        let profile = self.0.entry(series).or_default();
        for &(epoch, drawn) in values {
            let part = usize::from(clock.at(epoch).hour().unsigned_abs()) * HOURS.len() / 24;
            profile.quarters[part] += 1;
            profile.watt_hours[usize::from(drawn < 0)][part] += drawn.unsigned_abs() as f64;
        }
    }

    pub(super) fn table(&self) -> String {
        let mut rows = Vec::new();
        for ((meter, label), profile) in &self.0 {
            let totals = profile.watt_hours.map(|day| day.iter().sum::<f64>());
            let is_idle = totals == [0.0; 2];
            for side in (0..2).filter(|side| totals[*side] > 0.0 || is_idle && *side == 0) {
                let flow = if is_idle { "–" } else { ["drawn", "fed in"][side] };
                let mut row = [&**meter, &**label, flow]
                    .map(|cell| formatting::printable(cell).into_owned())
                    .to_vec();
                row.push(format!("{:.3}", totals[side] / 1e3));
                row.extend(profile.watt_hours[side].iter().zip(profile.quarters).map(
                    |(energy, quarters)| match quarters {
                        0 => "–".to_owned(),
                        _ => format!("{:.2}", energy * 4.0 / 1e3 / quarters as f64),
                    },
                ));
                rows.push(row);
            }
        }

        let head = [&["meter", "series", "", "kWh"][..], &HOURS].concat();
        let right: Vec<bool> = (0..head.len()).map(|column| column >= 3).collect();
        table::render(&head, &right, &rows)
    }
}

/// A meter's epochs and watt-hours.
type ByLabel = BTreeMap<Arc<str>, Vec<(u64, i64)>>;

/// The figures of a dry run.
#[derive(Default)]
pub(super) struct Preview {
    pub(super) energy: Energy,
    /// The values of the first series, by meter. They are kept because a file's zone is known only once it
    /// has been read.
    shown: BTreeMap<Arc<str>, ByLabel>,
    series: usize,
    has_more: bool,
}

impl Preview {
    pub(super) fn add(&mut self, value: &Value) {
        self.energy.add(value.drawn);

        let labels = self.shown.get_mut(&value.meter);
        if let Some(values) = labels.and_then(|labels| labels.get_mut(&value.label)) {
            values.push((value.epoch, value.drawn));
        } else if self.series < MAX_SHOWN {
            let labels = self.shown.entry(Arc::clone(&value.meter)).or_default();
            labels.insert(Arc::clone(&value.label), vec![(value.epoch, value.drawn)]);
            self.series += 1;
        } else {
            self.has_more = true;
        }
    }

    /// The table with its caption.
    pub(super) fn table(&self, zone: &str) -> String {
        let clock = Clock::of(Some(zone));
        let mut profiles = Profiles::default();
        for (meter, labels) in &self.shown {
            for (label, values) in labels {
                profiles.add((Arc::clone(meter), Arc::clone(label)), values, &clock);
            }
        }

        let mut table = format!(
            "Totals, and the average day as mean kW by the hours of {zone}:\n{}",
            profiles.table()
        );
        if self.has_more {
            table += &format!("\nThese are the first {MAX_SHOWN} series; --save-layout shows all.");
        }
        table
    }
}
