//! Detects workbooks with a sheet per meter, not per month or direction.

use std::collections::BTreeSet;

use super::lookahead::Lookahead;
use crate::base::error::Error;
use crate::base::text::words;
use crate::base::timestamp::{self, ParsedTime};
use crate::heading::Heading;
use crate::heading::quantity::{self, Quantity};
use crate::input::csv::Row;
use crate::layout::is_stamp;

/// Names that spreadsheets and portals give to any sheet.
const GENERIC: &[&str] = &[
    "sheet", "tabelle", "blatt", "feuil", "feuille", "hoja", "foglio", "blad", "list", "arkusz", "taul",
    "folha", "page", "seite", "data", "daten", "export", "import", "kw", "kwh", "wh",
];

/// Sheets that are compared with each other.
const MAX_SHEETS: usize = 64;
/// Once a sheet has this many headings of energy, no further rows are searched for them.
const MAX_HEADINGS: usize = 1_000;
/// The characters of `2026-06-01` or `01.06.2026`.
const DATE_LENGTH: usize = 10;

/// What tells whether two sheets describe the same meter.
struct Sheet {
    name: Heading,
    house: Option<String>,
    /// The cells above its values that name an energy.
    headings: BTreeSet<String>,
    /// The dates in its rows.
    dates: BTreeSet<jiff::civil::Date>,
    /// The column of its dates, and the start of the last cell in it.
    last_date: Option<(usize, String)>,
}

impl Sheet {
    fn new(name: &str) -> Self {
        Self {
            name: Heading::read(name),
            house: house(name),
            headings: BTreeSet::new(),
            dates: BTreeSet::new(),
            last_date: None,
        }
    }

    fn read(&mut self, row: &Row) {
        let date_of = |cell: &str| ParsedTime::parse(cell, None)?.date;
        // Most rows have the date of the row before, and need no parsing.
        if let Some((column, last)) = &self.last_date
            && row.cells.get(*column).is_some_and(|cell| cell.starts_with(last))
        {
            return;
        }

        let mut dates = row.cells.iter().enumerate().filter(|(_, cell)| is_stamp(cell));
        match dates.find_map(|(column, cell)| Some((column, cell, date_of(cell)?))) {
            Some((column, cell, date)) if !self.headings.is_empty() => {
                self.dates.insert(date);
                self.last_date = Some((column, cell.chars().take(DATE_LENGTH).collect()));
            }
            None if self.dates.is_empty() && self.headings.len() < MAX_HEADINGS => {
                let energies = row
                    .cells
                    .iter()
                    .filter(|cell| Heading::read(cell).may_be_energy());
                self.headings.extend(energies.map(|cell| words(cell).concat()));
            }
            _ => {}
        }
    }

    fn is_other_meter_than(&self, other: &Self) -> bool {
        // Consecutive periods share the day at whose midnight one ends.
        let shared = self.dates.intersection(&other.dates).count();
        let overlaps = shared > 1 || shared == 1 && self.dates.first() == other.dates.first();
        self.house != other.house && overlaps && !self.headings.is_disjoint(&other.headings)
    }
}

/// The house that a sheet is named after: `Anna` of `Anna Verbrauch`. `None` for names like `Sheet2`, `June`
/// or `Hourly`.
pub(super) fn house(sheet: &str) -> Option<String> {
    let is_direction = |word: &String| Quantity::of_word(word).is_some() || word == "pv";
    let parts = sheet
        .split([' ', '_'])
        .filter(|part| !words(part).iter().any(is_direction));
    let name = parts.collect::<Vec<_>>().join(" ");
    let name = name.trim_matches([' ', '-', '(', ')']);

    let heading = Heading::read(name);
    let is_generic = |word: &String| {
        let word = word.trim_end_matches(|c: char| c.is_ascii_digit());
        word.is_empty()
            || GENERIC.contains(&word)
            || quantity::is_tariff(word)
            // A month's abbreviation may be a name too, such as `Jan`.
            || timestamp::month(word).is_some() && word.len() != 3
    };
    let is_id = name.bytes().all(|byte| byte.is_ascii_digit()) && !name.is_empty();
    let is_other =
        heading.is_resolution() || heading.obis.is_some() || heading.is_derived() || heading.is_energy();
    (is_id || !is_other && !words(name).iter().all(is_generic)).then(|| name.to_owned())
}

/// Returns the sheets' names if sheets with different names have the same column for the same days, and
/// otherwise none. `first` is the workbook's first row.
pub(super) fn houses(first: &Row, rows: &mut Lookahead<'_>) -> Result<Vec<Heading>, Error> {
    let mut sheets: Vec<Sheet> = Vec::new();
    let mut read = |row: &Row| {
        sheets.extend(row.sheet.as_deref().map(Sheet::new));
        if let Some(sheet) = sheets.last_mut().filter(|sheet| sheet.house.is_some()) {
            sheet.read(row);
        }
        sheets.len() <= MAX_SHEETS
    };
    read(first);
    rows.scan(read)?;

    let has_other_meter = |one: &Sheet| sheets.iter().any(|other| one.is_other_meter_than(other));
    if !sheets.iter().any(has_other_meter) {
        return Ok(Vec::new());
    }
    Ok(sheets.into_iter().map(|sheet| sheet.name).collect())
}
