//! The report's data about lines: their loading, and who was cut when.

use std::cmp::Reverse;

use jiff::civil::DateTime;
use serde_json::{Value, json};

use super::report_periods::Periods;
use crate::trade::line_results::{CutMap, LineLimits, LineResults};

/// Lines with a chart of their own. Of more, those that are full most often have one.
const CHARTED_LINES: usize = 60;

/// Describes a variant's lines, with power in kW. `times` has the local start of each quarter-hour.
pub(super) fn data(results: &LineResults, times: &[DateTime], periods: &mut Periods) -> Value {
    let kw = |watt_hours: i64| watt_hours as f64 / 250.0;
    let full_quarters = |(index, line): (usize, &LineLimits)| {
        let flows = results.flows_of(index);
        flows
            .filter(|flow| Some(*flow) == line.import || Some(-flow) == line.export)
            .count()
    };
    let full = Vec::from_iter(results.lines.iter().enumerate().map(full_quarters));
    let mut charted = Vec::from_iter(0..full.len());
    charted.sort_by_key(|line| Reverse(full[*line]));
    charted.truncate(CHARTED_LINES);
    let lines = results.lines.iter().enumerate().map(|(index, line)| {
        let flows = || results.flows_of(index);
        let series = (charted.contains(&index))
            .then(|| periods.add(&Vec::from_iter(flows().map(|flow| Some(kw(flow))))));
        json!({
            "name": line.name, "import": line.import.map(kw), "export": line.export.map(kw), "series": series.flatten(),
            "peak_import": kw(flows().fold(0, i64::max)), "peak_export": kw(-flows().fold(0, i64::min)),
            "full_hours": full[index] as f64 / 4.0,
        })
    });
    let map = |map: &CutMap| {
        let starts = times
            .iter()
            .step_by(map.period)
            .filter(|_| !map.members.is_empty());
        let at = Vec::from_iter(starts.map(|time| time.strftime("%F %R").to_string()));
        json!({ "hours": map.period as f64 / 4.0, "at": at, "members": map.members, "wh": map.energy })
    };
    json!({
        "lines": Vec::from_iter(lines), "unserved": map(&results.maps[0]), "curtailed": map(&results.maps[1]),
    })
}
