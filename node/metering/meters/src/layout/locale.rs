//! Detects a table's decimal mark, date order and time zone.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use jiff::civil::Date;

use super::candidate::Candidate;
use super::series::{NumericColumns, Series};
use super::time::stated_zone;
use super::{Notes, TimeColumns, Title, clean};
use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Key, Reason, Strict};
use crate::base::error::Error;
use crate::base::number::{DecimalMark, is_number};
use crate::base::timestamp::{DateOrder, LocalTime, ParsedTime};
use crate::base::zone;
use crate::heading::Heading;

/// A wide table proves its decimal mark in this many of its first columns, if at all.
const MAX_PROVING_COLUMNS: usize = 32;

/// Whether the headings are in a language of continental Europe.
pub(super) fn is_european(table: &Candidate<'_>) -> bool {
    table.headings.iter().any(|heading| heading.zone().is_some())
}

/// Gives each series its decimal mark.
pub(super) fn set_marks(
    numeric: NumericColumns<'_>,
    when: &TimeColumns,
    series: &mut [Series],
    notes: &mut Notes,
) -> Result<(), Error> {
    let table = numeric.table;
    let of_series: Vec<usize> = series.iter().map(|one| one.column).collect();
    // The only series of a table with a row for each day is in all its numeric columns.
    let is_day = when.has_row_per_day();
    let taken = if is_day { numeric.columns } else { &of_series };

    // What other columns prove is the same for all series, and rarely needed.
    let cache = OnceCell::new();
    let proved_by_others = || {
        let first_proof = || {
            [taken, numeric.columns]
                .into_iter()
                .map(|columns| &columns[..columns.len().min(MAX_PROVING_COLUMNS)])
                .map(|columns| proved_marks(&marked_numbers(table, columns)))
                .find(|marks| !marks.is_empty())
        };
        cache.get_or_init(|| first_proof().unwrap_or_default()).clone()
    };

    for one in series {
        let own = if is_day { taken } else { &[one.column] };
        one.mark = mark(table, own, proved_by_others, numeric.title, notes)?;
    }
    Ok(())
}

/// The sampled numbers of these columns that have a comma or a point.
fn marked_numbers<'a>(table: &'a Candidate<'_>, columns: &[usize]) -> Vec<&'a str> {
    let cells = columns.iter().flat_map(|column| table.cells(*column));
    cells
        .filter(|cell| cell.contains([',', '.']) && is_number(cell))
        .collect()
}

fn proved_marks(cells: &[&str]) -> BTreeSet<DecimalMark> {
    cells
        .iter()
        .filter_map(|cell| DecimalMark::proved_by(cell))
        .collect()
}

/// The decimal mark of the columns `own`; `None` if they have only whole numbers and nothing else tells.
/// Numbers that can be read in two ways, such as `1,250`, follow the other columns, and then earlier tables.
fn mark(
    table: &Candidate<'_>,
    own: &[usize],
    proved_by_others: impl Fn() -> BTreeSet<DecimalMark>,
    title: &Title,
    notes: &mut Notes,
) -> Result<Option<DecimalMark>, Error> {
    if let Some(mark) = table.options.decimal {
        if table.has_saved_mark && title.mark != Some(mark) {
            check_saved_mark(table, own, mark)?;
        }
        return Ok(Some(mark));
    }

    let cells = marked_numbers(table, own);
    if cells.is_empty() && table.sample.is_complete {
        return Ok(None);
    }
    let mut marks = proved_marks(&cells);
    if marks.is_empty() {
        marks = proved_by_others();
    }

    match (marks.first(), marks.len(), title.mark) {
        (Some(mark), 1, _) => Ok(Some(*mark)),
        (None, _, Some(mark)) => Ok(Some(mark)),
        _ if cells.is_empty() => Ok(None),
        // Where people write such headings, a comma never groups thousands.
        _ if is_european(table) && !cells.iter().any(|cell| cell.contains('.')) => {
            notes.decide(Assumption::inferred(
                Key::Decimal,
                "commas are decimal marks",
                Advice::set(Key::Decimal, "point"),
            ));
            Ok(Some(DecimalMark::Comma))
        }
        _ => Err(ask_for_mark(table, cells[0])),
    }
}

fn ask_for_mark(table: &Candidate<'_>, cell: &str) -> Error {
    let finding = format!("line {}: {cell} could be a fraction or thousands", table.line + 1);
    Error::ask(Key::Decimal, finding, Advice::choices(Key::Decimal))
}

/// Asks if `1,250` would be read as thousands only because an earlier file had decimal points, or the
/// reverse.
fn check_saved_mark(table: &Candidate<'_>, own: &[usize], mark: DecimalMark) -> Result<(), Error> {
    let other = if mark == DecimalMark::Point { ',' } else { '.' };
    let is_ambiguous =
        |cell: &&str| cell.contains(other) && is_number(cell) && DecimalMark::proved_by(cell).is_none();
    let confirms = |cell: &String| DecimalMark::proved_by(cell) == Some(mark) && is_number(cell);

    let mut cells = own.iter().flat_map(|column| table.cells(*column));
    match cells.find(is_ambiguous) {
        Some(cell) if !table.sample.rows.iter().flatten().any(confirms) => Err(ask_for_mark(table, cell)),
        _ => Ok(()),
    }
}

/// Day or month first, where the dates can't be read without knowing.
pub(super) fn order(
    table: &Candidate<'_>,
    column: usize,
    title: &Title,
    notes: &mut Notes,
) -> Result<Option<DateOrder>, Error> {
    if table.options.dates.is_some() {
        return Ok(table.options.dates);
    }

    let mut ambiguous = None;
    let mut proved = None;
    for cell in table.cells(column) {
        let Some(written) = ParsedTime::parse(cell, None) else {
            continue;
        };
        if written.either_way {
            ambiguous = ambiguous.or(Some(cell));
            continue;
        }

        // A number above 12 is no month.
        let mut parts = cell
            .trim_start_matches(|c: char| !c.is_ascii_digit())
            .split(['/', '-']);
        let mut next = || parts.next().and_then(|part| part.parse::<u32>().ok());
        match (next(), next()) {
            (Some(13..=31), Some(_)) => proved = Some(DateOrder::DayFirst),
            (Some(1..=12), Some(13..=31)) => proved = Some(DateOrder::MonthFirst),
            _ => {}
        }
    }
    let (Some(cell), None) = (ambiguous, proved) else {
        return Ok(proved);
    };

    // Rows run on from one day to the next, not to the next month.
    let is_consecutive = |order: &DateOrder| {
        let dates = table
            .cells(column)
            .filter_map(|cell| ParsedTime::parse(cell, Some(*order))?.date);
        let dates: BTreeSet<Date> = dates.collect();
        let has_successor = |date: &&Date| date.tomorrow().is_ok_and(|next| dates.contains(&next));
        dates.iter().filter(has_successor).count() * 2 >= dates.len() && table.sample.rows.len() > dates.len()
    };
    let by_run = [DateOrder::DayFirst, DateOrder::MonthFirst]
        .into_iter()
        .find(is_consecutive);
    let order = by_run
        .or(title.order)
        .or(is_european(table).then_some(DateOrder::DayFirst));

    let (what, opposite) = match order {
        Some(DateOrder::DayFirst) => ("dates have the day first", "month-first"),
        Some(DateOrder::MonthFirst) => ("dates have the month first", "day-first"),
        None => {
            let finding = format!("{cell} could be two dates");
            return Err(Error::ask(Key::Dates, finding, Advice::choices(Key::Dates)));
        }
    };
    let advice = Advice::set(Key::Dates, opposite);
    notes.decide(Assumption::inferred(Key::Dates, what, advice));
    Ok(order)
}

/// The name of a table's time zone. `is_local` if its times have no offset.
///
/// The first of these decides: the file's own statement, the options, a known layout, the country of a
/// meter's id, the community's zone, the language of the headings, and an earlier table of the file.
pub(super) fn zone(
    numeric: NumericColumns<'_>,
    when: &TimeColumns,
    is_local: bool,
    series: &[Series],
    notes: &mut Notes,
) -> Result<String, Error> {
    let NumericColumns { table, title, .. } = numeric;
    let meter_column = numeric.descriptors.meter;
    let meters = meter_column.and_then(|column| table.cells(column).next());
    let meters = meters.or(title.meter.as_deref()).into_iter();
    let mut meters = meters.chain(series.iter().filter_map(|one| one.meter.as_deref()));
    let of_meter = meters.find_map(|meter| zone::of_meter(&clean(meter)));
    let preferred = of_meter.or(table.options.usual_zone.as_deref());
    if is_local && let Some(zone) = stated_zone::find(table, when, title, preferred, notes)? {
        return Ok(zone);
    }

    let mut assume = |zone: &str, reason| {
        if is_local {
            notes.decide(
                Assumption::inferred(
                    Key::Zone,
                    format!("times are those of {zone}"),
                    Advice::key(Key::Zone),
                )
                .because(reason),
            );
        }
        Ok(zone.to_owned())
    };
    match (&table.user.time_zone, &table.options.time_zone) {
        (Some(zone), _) => return Ok(zone.clone()),
        (None, Some(zone)) => return assume(zone, Reason::Known),
        (None, None) => {}
    }

    let of_words = || Heading::read(&table.names.join(" ")).zone();
    // A community states the zone of its meters. Prices are often published in Central European Time for
    // other zones too.
    let of_community = Reason::Stated.only_if(!table.is_series);
    match (of_meter, &table.options.usual_zone) {
        (Some(zone), usual) => assume(zone, of_community.only_if(usual.as_deref() == Some(zone))),
        (None, Some(zone)) => {
            if is_local {
                let what = format!("times are those of {zone}, the community's time zone");
                notes.decide(
                    Assumption::inferred(Key::Zone, what, Advice::key(Key::Zone))
                        .because(of_community)
                        .strict(Strict::Passes),
                );
            }
            Ok(zone.clone())
        }
        (None, None) => match of_words().or(title.zone.as_deref()) {
            Some(zone) => assume(zone, Reason::Guessed),
            None if is_local => Err(Error::ask(
                Key::Zone,
                format!("line {}: the times have no offset from UTC", table.line + 1),
                Advice::choices(Key::Zone),
            )),
            None => Ok("UTC".to_owned()),
        },
    }
}

pub(super) fn clock(zone: &str) -> Result<LocalTime, Error> {
    zone::named(zone).map(LocalTime::new).ok_or_else(|| {
        let advice = Advice::choices(Key::Zone).then(" or ", Advice::set(Key::Zone, "UTC-6"));
        Error::ask(Key::Zone, format!("unknown time zone {zone:?}"), advice)
    })
}
