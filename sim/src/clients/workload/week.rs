//! The bundled community week as a workload: quarter-hourly readings of 170 meters in one low-voltage grid,
//! and contracts between its PV plants and their neighbours.

use data::WEEK;
use serde_json::{Value, json};

/// The street that the meters belong to.
pub(super) const STREET: &str = "lv";
pub(super) const QUARTER_HOURS: u64 = 7 * 24 * 4;

/// The meters and their readings.
pub(super) struct Week {
    meters: Vec<Meter>,
    /// One row per quarter-hour, with one reading in Wh per meter.
    rows: Vec<Vec<i64>>,
}

struct Meter {
    id: String,
    produces: bool,
}

impl Week {
    /// Parses the same file that the product's demonstration uses.
    pub(super) fn bundled() -> Self {
        let mut lines = WEEK.lines();
        let columns = lines.next().unwrap_or_default().split(',').skip(1);
        let meters = columns
            .filter_map(|column| column.split_once(':'))
            .map(|(kind, id)| Meter {
                id: id.to_owned(),
                produces: kind == "pv",
            });

        let row = |line: &str| line.split(',').skip(1).filter_map(|wh| wh.parse().ok()).collect();
        Week {
            meters: meters.collect(),
            rows: lines.map(row).collect(),
        }
    }

    pub(super) fn meter_ids(&self) -> impl Iterator<Item = &str> {
        self.meters.iter().map(|meter| meter.id.as_str())
    }

    /// Parameters of `contract.add`: each plant sells to a household, and the delivery modes alternate.
    pub(super) fn contracts(&self) -> Vec<Value> {
        let meters_where =
            |produces: bool| self.meters.iter().filter(move |meter| meter.produces == produces);
        let deliveries = ["as_available", "matched", "firm"];
        let pairs = meters_where(true).zip(meters_where(false)).enumerate();
        pairs
            .map(|(n, (plant, home))| {
                json!({
                    "contractId": format!("week-{n}"),
                    "assetId": plant.id,
                    "partnerId": home.id,
                    "direction": "to",
                    "energy": 100,
                    "delivery": deliveries[n % deliveries.len()],
                    "valid_from": 0,
                })
            })
            .collect()
    }

    /// Each meter's id and reading in Wh for a quarter-hour, positive for production. `quarter` wraps around
    /// at the end of the week.
    pub(super) fn readings(&self, quarter: usize) -> impl Iterator<Item = (&str, i64)> {
        let row = &self.rows[quarter % self.rows.len()];
        self.meters.iter().zip(row).map(|(meter, wh)| {
            let signed = if meter.produces { *wh } else { -wh };
            (meter.id.as_str(), signed)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bundled_week_is_complete() {
        let week = Week::bundled();
        assert_eq!((week.meters.len(), week.rows.len()), (170, 672));
        assert!(week.rows.iter().all(|row| row.len() == 170));
        assert!(week.contracts().len() > 20);
        let noon = 12 * 4;
        assert!(
            week.readings(noon).any(|(_, wh)| wh > 0),
            "some plant produces at noon"
        );
        assert!(week.readings(noon).any(|(_, wh)| wh < 0));
    }
}
