//! Writes the table `line_quarters` of a study with lines, with a row for each variant, line and
//! quarter-hour.

use std::ops::Range;

use crate::table::{Column, Columns, Sink};
use crate::trade::line_results::LineResults;
use crate::{Assessment, Error};

pub(super) const NAME: &str = "line_quarters";
/// Rows in memory at a time, unless one line has more.
const PART_ROWS: usize = 65_536;

/// Passes the table to `sink`, if any variant has lines.
pub(super) fn emit(assessment: &Assessment, sink: &mut Sink) -> Result<(), Error> {
    if !assessment.has_lines() {
        return Ok(());
    }
    let epochs = assessment.study.values.epochs();
    let length = (PART_ROWS / epochs.clone().count().max(1)).max(1);
    let variants = assessment.study.variants.iter();
    let results = variants.filter_map(|(variant, outcome)| Some((&variant.name, outcome.lines.as_ref()?)));
    let mut parts = results.flat_map(|(variant, results)| {
        let count = results.lines.len();
        let epochs = &epochs;
        let starts = (0..count).step_by(length);
        starts.map(move |first| part(variant, results, first..count.min(first + length), epochs))
    });
    sink(NAME, &mut parts)
}

fn part(variant: &str, results: &LineResults, lines: Range<usize>, epochs: &Range<u64>) -> Columns {
    let mut names = Vec::new();
    let mut times = Vec::new();
    let mut flows = Vec::new();
    for line in lines {
        times.extend(epochs.clone().map(u64::cast_signed));
        flows.extend(results.flows_of(line));
        names.resize(times.len(), results.lines[line].name.clone());
    }
    vec![
        ("variant", Column::Same(variant.to_owned(), times.len())),
        ("line", Column::Text(names)),
        ("epoch", Column::Whole(times)),
        ("flow_wh", Column::Whole(flows)),
    ]
}
