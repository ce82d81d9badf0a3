//! Finds the meters that only the user has named. Nothing shows if the file is really another meter's.

use std::collections::BTreeSet;

use crate::base::text::stem;
use crate::input::csv::Row;
use crate::layout::Title;
use crate::options::{Column, Options};

/// The meters of the options that neither a table's headings nor its file's name mention.
pub(super) fn meters(options: &Options, header: &Row, title: &Title, file: &str) -> BTreeSet<String> {
    let mut meters = BTreeSet::from_iter(options.meter.clone());
    meters.retain(|meter| !header.cells.iter().any(|heading| mentions(heading, meter)));
    for (heading, column) in &options.columns {
        if let Column::Values(values) = column
            && let Some(meter) = &values.meter
            && !mentions(heading, meter)
        {
            meters.insert(meter.clone());
        }
    }

    let above = (0..header.cells.len()).filter_map(|column| title.meter_above(column));
    for named in above.chain(title.meter.clone()).chain([stem(file)]) {
        meters.remove(&named);
    }
    meters
}

/// Whether a heading has the id, and not just as a part of a word.
fn mentions(heading: &str, meter: &str) -> bool {
    heading.match_indices(meter).any(|(start, _)| {
        !heading[..start].ends_with(char::is_alphanumeric)
            && !heading[start + meter.len()..].starts_with(char::is_alphanumeric)
    })
}
