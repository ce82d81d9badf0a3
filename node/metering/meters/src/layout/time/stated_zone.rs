//! The time zone that a table states: in the heading or cells of its times, in a column of its own, or in its
//! title.

use jiff::Timestamp;

use crate::base::advice::Advice;
use crate::base::decision::{Key, Reason};
use crate::base::error::Error;
use crate::base::timestamp::ParsedTime;
use crate::base::zone::{self, Stated};
use crate::layout::candidate::Candidate;
use crate::layout::{DAY, Notes, TimeColumns, Title};
use crate::output::report::Skipped;

/// The zone of a table's local times, if the file states one (manual, "What a file states wins"). `preferred`
/// is the name to use for it if that is the same clock.
pub(in crate::layout) fn find(
    table: &Candidate<'_>,
    when: &TimeColumns,
    title: &Title,
    preferred: Option<&str>,
    notes: &mut Notes,
) -> Result<Option<String>, Error> {
    let headings = when
        .columns()
        .into_iter()
        .map(|column| table.names[column].as_str());
    let columns = table
        .columns()
        .filter(|column| table.headings[*column].is_time_zone());
    let cells: Vec<String> = columns
        .map(|column| Vec::from_iter(table.texts(column)).join(", "))
        .collect();
    let labels = when.columns().into_iter().filter_map(|column| {
        let cell = table.cells(column).next()?;
        let label = cell
            .rsplit(|c: char| c.is_whitespace() || matches!(c, '(' | ')'))
            .find(|part| !part.is_empty())?;
        ParsedTime::parse(cell, None)?.offset.is_none().then_some(label)
    });

    let mut texts = headings
        .chain(labels)
        .chain(cells.iter().map(String::as_str))
        .chain(title.stated_zone.as_deref());
    let Some((text, stated)) = texts.find_map(|text| Some((text, Stated::of(text)?))) else {
        return Ok(None);
    };

    let first = table.times.iter().flatten().next().copied().unwrap_or(0);
    let offsets = |zone: &str| weekly_offsets(zone, first);
    let given = table.options.time_zone.as_deref();
    let problem = match (stated, given) {
        (Stated::Zone(zone), _) => {
            // A name that is no zone is passed on, to be refused.
            let same = given
                .or(preferred)
                .filter(|other| offsets(other).is_none_or(|own| Some(own) == offsets(zone)));
            if let (None, Some(other)) = (same, &table.user.time_zone) {
                let skipped = Skipped::new(
                    Reason::Known,
                    format!("the time zone {other}"),
                    format!("the file says {text}"),
                );
                notes.skipped.push(skipped.of_rows());
            }
            return Ok(Some(same.unwrap_or(zone).to_owned()));
        }
        // An abbreviation names standard time; a number may be summer time.
        (Stated::Offset(offset), Some(zone))
            if offsets(zone).is_none_or(|all| {
                all.iter().min() == Some(&offset) || all[0] == offset && text.contains(['+', '-'])
            }) =>
        {
            return Ok(None);
        }
        // The zone is one that a draft has made up.
        (Stated::Offset(_), Some(_)) if table.given.is_drafting => return Ok(None),
        (Stated::Offset(_), Some(zone)) => format!("contradicts the time zone {zone}"),
        (Stated::Offset(_), None) => "could hold all year, or change in summer".to_owned(),
    };
    Err(table.ask(
        Key::Zone,
        format!("{text} {problem}"),
        Advice::example(Key::Zone, "UTC+1").then(" or ", Advice::set(Key::Zone, "Europe/Vienna")),
    ))
}

/// A zone's offsets from UTC in seconds, for each week of the year from the Unix time `first` on.
fn weekly_offsets(zone: &str, first: i64) -> Option<Vec<i32>> {
    let zone = zone::named(zone)?;
    let offset = |week: i64| {
        let time = Timestamp::from_second(first + week * 7 * DAY).ok()?;
        Some(zone.to_offset(time).seconds())
    };
    (0..53).map(offset).collect()
}
