//! Assigns meters to the columns that the user's layout lists by a pattern (manual, "Columns in a layout").

use std::collections::BTreeMap;

use super::candidate::Candidate;
use super::{Notes, Series};
use crate::base::advice::Advice;
use crate::base::decision::Assumption;
use crate::base::energy::Flow;
use crate::heading::Heading;

/// Whether a column is listed only by a pattern, which names no meter.
fn is_unassigned(table: &Candidate<'_>, column: usize) -> bool {
    table.listed(column).is_some_and(|listed| listed.meter.is_none())
        && !table.options.columns.contains_key(table.names[column].trim())
}

/// Under a pattern like `*_load_Wh`: what the `*` stands for, unless that is a tariff, and the rest, which
/// names a direction.
fn split<'a>(table: &Candidate<'_>, heading: &'a str) -> Option<(&'a str, Heading)> {
    let heading = heading.trim();
    let suffix = table
        .user
        .pattern(heading)?
        .strip_prefix("*_")
        .filter(|suffix| !suffix.contains('*'))?;
    let name = heading.rsplitn(suffix.split('_').count() + 1, '_').last()?;
    let own = Heading::read(name);
    let rest = Heading::read(suffix);
    let is_tariff = own.is_part() && own.subject().is_empty();
    (!name.is_empty() && !is_tariff && rest.flow().is_some()).then_some((name, rest))
}

/// If the `*` of such patterns stands for several names, each is a meter.
pub(super) fn name_meters(table: &Candidate<'_>, series: &mut [Series]) {
    let is_open = |one: &Series| one.meter.is_none() && is_unassigned(table, one.column);
    let mut names = table
        .names
        .iter()
        .filter_map(|heading| split(table, heading))
        .map(|(name, _)| name);
    if !series.iter().any(is_open) || names.next().is_none_or(|first| names.all(|name| name == first)) {
        return;
    }

    for one in series.iter_mut().filter(|one| is_open(one)) {
        if let Some((name, rest)) = split(table, &table.names[one.column]) {
            one.meter = Some(name.to_owned());
            // A name like `Solar` is no direction.
            one.quantity = rest.quantity();
            one.flow = table
                .listed(one.column)
                .and_then(|listed| listed.flow)
                .or(rest.flow());
        }
    }
}

/// Lists it as an assumption where a pattern adds up columns that are not tariffs or phases.
pub(super) fn note_sums(table: &Candidate<'_>, series: &[Series], notes: &mut Notes) {
    let mut sums = BTreeMap::<_, Vec<usize>>::new();
    for one in series {
        if is_unassigned(table, one.column)
            && !table.headings[one.column].is_part()
            && let Some(pattern) = table.user.pattern(table.names[one.column].trim())
        {
            let key = (pattern, &one.meter, one.flow == Some(Flow::FedIn));
            sums.entry(key).or_default().push(one.column);
        }
    }

    for columns in sums.values() {
        if let [first, second, ..] = columns[..] {
            notes.decide(Assumption::inferred(
                table.point(columns.iter().copied()),
                format!(
                    "columns like {} and {} add up to one meter",
                    table.name(first),
                    table.name(second)
                ),
                Advice::layout("a `meter` for each column"),
            ));
        }
    }
}
