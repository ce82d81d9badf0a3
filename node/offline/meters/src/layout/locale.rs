//! Detects a table's decimal mark, date order and time zone.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use jiff::civil::Date;

use super::candidate::Candidate;
use super::descriptors::Descriptors;
use super::series::Series;
use super::{Notes, TimeColumns, Title, clean, stated_zone};
use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Key, Reason, Strict};
use crate::base::error::Error;
use crate::base::number::{DecimalMark, is_number};
use crate::base::timestamp::{DateOrder, ParsedTime};
use crate::base::zone;
use crate::heading::Heading;

/// Whether the headings are in a language of continental Europe.
pub(super) fn is_european(table: &Candidate<'_>) -> bool {
    table.headings.iter().any(|heading| heading.zone().is_some())
}

/// The decimal mark of the columns `own`; `None` if they have only whole numbers and nothing else tells. Numbers that can be read in
/// two ways follow the other `taken` columns, then all `numeric` columns, then earlier tables.
/// `of_table` keeps what `taken` and `numeric` prove, which is the same for all series of a table.
pub(super) fn mark(
    table: &Candidate<'_>,
    [own, taken, numeric]: [&[usize]; 3],
    of_table: &OnceCell<BTreeSet<DecimalMark>>,
    title: &Title,
    notes: &mut Notes,
) -> Result<Option<DecimalMark>, Error> {
    if let Some(mark) = table.options.decimal {
        if table.has_saved_mark && title.mark != Some(mark) {
            check_saved_mark(table, own, mark)?;
        }
        return Ok(table.options.decimal);
    }
    let marked = |columns: &'_ [usize]| {
        let cells = columns.iter().flat_map(|column| table.cells(*column));
        cells
            .filter(|cell| cell.contains([',', '.']) && is_number(cell))
            .collect::<Vec<_>>()
    };
    let proved = |cells: &[&str]| {
        cells
            .iter()
            .filter_map(|cell| DecimalMark::proved_by(cell))
            .collect::<BTreeSet<_>>()
    };
    let cells = marked(own);
    let mut marks = proved(&cells);
    if cells.is_empty() && table.sample.is_complete {
        return Ok(None);
    }
    if marks.is_empty() {
        // A wide table proves it in its first columns, if at all.
        let first = |columns: &[usize]| proved(&marked(&columns[..columns.len().min(32)]));
        let find = || {
            [taken, numeric]
                .into_iter()
                .map(first)
                .find(|marks| !marks.is_empty())
        };
        marks.clone_from(of_table.get_or_init(|| find().unwrap_or_default()));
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
        _ => Err(Error::ask(
            Key::Decimal,
            format!(
                "line {}: {} could be a fraction or thousands",
                table.line + 1,
                cells[0]
            ),
            Advice::choices(Key::Decimal),
        )),
    }
}

/// Asks if `1,250` would be read as thousands only because an earlier file had decimal points, or the reverse.
fn check_saved_mark(table: &Candidate<'_>, own: &[usize], mark: DecimalMark) -> Result<(), Error> {
    let other = if mark == DecimalMark::Point { ',' } else { '.' };
    let is_ambiguous =
        |cell: &&str| cell.contains(other) && is_number(cell) && DecimalMark::proved_by(cell).is_none();
    let confirms = |cell: &String| DecimalMark::proved_by(cell) == Some(mark) && is_number(cell);
    match own
        .iter()
        .flat_map(|column| table.cells(*column))
        .find(is_ambiguous)
    {
        Some(cell) if !table.sample.rows.iter().flatten().any(confirms) => Err(Error::ask(
            Key::Decimal,
            format!("line {}: {cell} could be a fraction or thousands", table.line + 1),
            Advice::choices(Key::Decimal),
        )),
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
    let mut either = None;
    let mut proved = None;
    for cell in table.cells(column) {
        let Some(written) = ParsedTime::parse(cell, None) else {
            continue;
        };
        if written.either_way {
            either = either.or(Some(cell));
            continue;
        }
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
    let Some(cell) = either.filter(|_| proved.is_none()) else {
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
    match order {
        Some(DateOrder::DayFirst) => notes.decide(Assumption::inferred(
            Key::Dates,
            "dates have the day first",
            Advice::set(Key::Dates, "month-first"),
        )),
        Some(DateOrder::MonthFirst) => notes.decide(Assumption::inferred(
            Key::Dates,
            "dates have the month first",
            Advice::set(Key::Dates, "day-first"),
        )),
        None => {
            return Err(Error::ask(
                Key::Dates,
                format!("{cell} could be two dates"),
                Advice::choices(Key::Dates),
            ));
        }
    }
    Ok(order)
}

/// The name of a table's time zone. `is_local` if its times have no offset.
pub(super) fn zone(
    table: &Candidate<'_>,
    (when, is_local): (&TimeColumns, bool),
    (descriptors, series): (&Descriptors, &[Series]),
    title: &Title,
    notes: &mut Notes,
) -> Result<String, Error> {
    let meters = descriptors.meter.and_then(|column| table.cells(column).next());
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
    // A community states the zone of its meters. Prices are often published in Central European Time for other zones too.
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
