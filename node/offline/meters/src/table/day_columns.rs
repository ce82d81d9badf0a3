//! Turns a table with a column for each day and a row for each time of day into one with a date in each row.

use std::collections::BTreeMap;

use super::lookahead::Lookahead;
use crate::base::decision::{Assumption, Point, Reason};
use crate::base::error::Error;
use crate::base::limits;
use crate::base::number::is_number;
use crate::base::timestamp::ParsedTime;
use crate::heading::Heading;
use crate::input::csv::Row;
use crate::output::report::Report;

/// If `heading` begins such a table, replaces the table's rows in `rows` and returns `true`.
pub(super) fn unfold(heading: &Row, rows: &mut Lookahead<'_>, report: &mut Report) -> Result<bool, Error> {
    let Some(first @ 1..) = heading
        .cells
        .iter()
        .take(3)
        .position(|cell| split_date(cell).is_some())
    else {
        return Ok(false);
    };
    let corner = Heading::read(&heading.cells[0]);
    let may_count = corner.is_hour() || corner.is_period() || corner.is_time() || corner.word_count() == 0;
    let has_time = |row: &Row| {
        row.sheet.is_none()
            && row.cells.first().is_some_and(|cell| {
                ParsedTime::parse(cell, None)
                    .map_or(may_count && cell.trim().parse::<u16>().is_ok(), |time| {
                        time.date.is_none()
                    })
            })
    };
    let has_date = |cell: &String| {
        !is_number(cell) && ParsedTime::parse(cell, None).is_some_and(|time| time.date.is_some())
    };
    let mut count = 0;
    rows.scan(|row| {
        let belongs = has_time(row) && !row.cells.iter().any(has_date);
        count += usize::from(belongs);
        belongs
    })?;
    if count < 2 {
        return Ok(false);
    }
    let dates: Vec<_> = heading.cells.iter().map(|cell| split_date(cell)).collect();
    // Days stay in the file's order, since their own order may be in doubt.
    let mut days = Vec::new();
    let mut labels = Vec::new();
    let mut columns = BTreeMap::new();
    for (column, (date, label)) in dates
        .iter()
        .enumerate()
        .filter_map(|(column, date)| Some((column, date.as_ref()?)))
    {
        if columns.insert((date, label), column).is_some() {
            return Err(Error::broken(
                heading.line,
                format!(
                    "two columns are called {:?}: rename or remove one",
                    heading.cells[column]
                ),
            ));
        }
        days.extend((!days.contains(&date)).then_some(date));
        labels.extend((!labels.contains(&label)).then_some(label));
    }
    limits::STRAY_CELLS.check(count * days.len() * labels.len())?;
    let mut body = vec![Row::default(); count];
    for row in &mut body {
        rows.next(row)?;
        if row.cells.iter().skip(dates.len()).any(|cell| is_number(cell)) {
            return Err(Error::broken(
                row.line,
                "the row has more cells than the heading: give each column its date",
            ));
        }
        row.cells.resize(dates.len(), String::new());
    }
    for column in (first..dates.len())
        .filter(|column| dates[*column].is_none() && body.iter().any(|row| is_number(&row.cells[*column])))
    {
        skip(&heading.cells[column], report);
    }
    let mut put_back = |line: u64, date: &str, times: &[String], values: Vec<String>| {
        rows.put_back(&Row {
            line,
            cells: [&[date.to_owned()], times, &values].concat(),
            sheet: None,
        });
    };
    for day in days.into_iter().rev() {
        for row in body.iter().rev() {
            let value = |label: &&String| {
                columns
                    .get(&(day, *label))
                    .map(|column| row.cells[*column].clone())
                    .unwrap_or_default()
            };
            put_back(
                row.line,
                day,
                &row.cells[..first],
                labels.iter().map(value).collect(),
            );
        }
    }
    let mut times = heading.cells[..first].to_vec();
    if is_number(&body[0].cells[0]) && !corner.is_hour() && !corner.is_period() {
        times[0].insert_str(0, "Hour ");
    }
    let name = |label: &&String| {
        if Heading::read(label).label.is_empty() {
            format!("Value {label}")
        } else {
            (*label).clone()
        }
    };
    put_back(heading.line, "Date", &times, labels.iter().map(name).collect());
    Ok(true)
}

/// Leaves out a column without a date.
fn skip(name: &str, report: &mut Report) {
    let heading = Heading::read(name);
    let is_statistic = heading.is_total()
        || heading.is_peak()
        || ["average", "mean", "avg", "mittel"]
            .iter()
            .any(|word| heading.is(word));
    if !is_statistic {
        report.decide(Assumption::guess(
            Point::Other,
            format!("the column {name:?} is no further day"),
        ));
    }
    report.skip(Reason::Known.only_if(is_statistic), name, "no date");
}

/// `2026-06-15` and `PV (kWh)` of `PV 2026-06-15 (kWh)`.
fn split_date(cell: &str) -> Option<(String, String)> {
    if cell.len() > 80 || cell.bytes().filter(u8::is_ascii_digit).count() < 4 || is_number(cell) {
        return None;
    }
    let spaced = cell.replace('(', " (").replace('[', " [");
    let tokens: Vec<&str> = spaced.split_whitespace().collect();
    let mut spans = (1..=tokens.len().min(4))
        .rev()
        .flat_map(|length| (length..=tokens.len()).map(move |end| end - length..end));
    let (span, time) = spans.find_map(|span| {
        let text = Some(tokens[span.clone()].join(" ")).filter(|text| !is_number(text))?;
        Some((
            span,
            ParsedTime::parse(&text, None).filter(|time| time.date.is_some())?,
        ))
    })?;
    // Spreadsheets write a date as its midnight.
    let date: Vec<&str> = tokens[span.clone()]
        .iter()
        .copied()
        .filter(|token| !token.starts_with("00:00"))
        .collect();
    (time.seconds.unwrap_or(0) == 0).then(|| {
        (
            date.join(" "),
            [&tokens[..span.start], &tokens[span.end..]].concat().join(" "),
        )
    })
}
