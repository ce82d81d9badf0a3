//! Extracts meter, unit, direction, step and time zone from the rows above a table.

use std::collections::BTreeMap;
use std::ops::Range;

use super::{Layout, clean, stated_step};
use crate::base::energy::{Flow, Unit};
use crate::base::number::{DecimalMark, is_filled, is_number};
use crate::base::text::words;
use crate::base::timestamp::{DateOrder, ParsedTime};
use crate::base::unit::{unit, watt_seconds};
use crate::base::zone;
use crate::heading::exclusions::Exclusion;
use crate::heading::obis::Obis;
use crate::heading::{Heading, flow_of_title, measurement};
use crate::input::csv::Row;

/// Words in the names of companies: British Gas sells electricity too.
const COMPANY: &[&str] = &["british", "company", "gmbh", "ag", "inc", "ltd", "stadtwerke"];
/// The keys of a step, as in `Interval: 15 min`.
const STEP_KEYS: &[&str] = &["pas", "step", "interval", "intervall", "resolution", "auflosung"];
/// A meter's id has at least this many bytes as the value of a key, and this many in a row of ids.
const MIN_ID_BYTES: usize = 8;
const MIN_ID_BYTES_IN_ROW: usize = 5;

/// What the rows above a table said.
#[derive(Clone, Debug, Default)]
pub(crate) struct Title {
    pub(crate) meter: Option<String>,
    pub(crate) unit: Option<Unit>,
    pub(crate) label: Option<(String, Option<Flow>)>,
    /// What stands above single columns: reports of communities have a meter above each.
    columns: BTreeMap<usize, Above>,
    /// `columns` is about an earlier table, and holds until another meter is named.
    is_stale: bool,
    /// The meter is the sheet's name.
    pub(super) is_house: bool,
    /// Why the sheet's tables are not taken.
    sheet_is_other: Option<&'static str>,
    /// The title says that the next table is of gas, water or heat.
    is_other_medium: bool,
    /// A title that mentions gas, water or heat.
    pub(super) doubt: Option<String>,
    /// The name of the file or of a company, if it mentions them.
    pub(super) medium_in_name: Option<String>,
    /// The text that names the time zone.
    pub(super) stated_zone: Option<String>,
    /// The seconds that each value of the next table covers.
    pub(super) step: Option<i64>,
    /// What earlier tables have settled.
    pub(super) mark: Option<DecimalMark>,
    pub(super) order: Option<DateOrder>,
    pub(super) zone: Option<String>,
}

#[derive(Clone, Debug, Default)]
struct Above {
    meter: Option<String>,
    flow: Option<Flow>,
    unit: Option<Unit>,
    /// Its unit is that of another measurement.
    is_measurement: bool,
    /// A row of meters has `TOTAL` here.
    is_total: bool,
}

impl Title {
    pub(crate) fn of_file(name: &str) -> Self {
        let stem = crate::base::text::stem(name);
        Self {
            medium_in_name: Heading::read(&stem).is_other_medium().then_some(stem),
            ..Self::default()
        }
    }

    /// A sheet may be named after what it shows. `house` and all sheets' names are given in a workbook with a
    /// sheet per house.
    #[expect(clippy::option_option, reason = "such a workbook may have other sheets too")]
    pub(crate) fn begin_sheet(&mut self, name: &str, house: Option<Option<String>>, sheets: &[Heading]) {
        let heading = Heading::read(name);
        self.label = None;
        self.is_other_medium = false;
        self.columns.clear();
        self.sheet_is_other = heading.is_other_medium().then_some(Exclusion::OtherMedium.text());
        if let Some(house) = house {
            let is_sum = heading.is_total_of(sheets).then_some("sum of the other sheets");
            self.sheet_is_other = self.sheet_is_other.or(is_sum);
            self.is_house = house.is_some();
            self.meter = house;
        }
        self.record("sheet", name);
    }

    pub(crate) fn end_table(&mut self) {
        self.is_stale = true;
        self.is_other_medium = false;
        self.step = None;
    }

    /// Remembers how a table writes numbers, dates and times: the file's other tables do the same.
    pub(crate) fn settle(&mut self, layout: &Layout) {
        self.mark = layout.series.iter().find_map(|series| series.mark).or(self.mark);
        self.order = layout.order.or(self.order);
        self.zone = Some(layout.zone.clone()).filter(|zone| zone != "UTC");
    }

    /// Why the next table is not of metered electricity.
    pub(super) fn exclusion(&self) -> Option<&'static str> {
        self.sheet_is_other
            .or(self.is_other_medium.then_some(Exclusion::OtherMedium.text()))
    }

    /// Gives each of the `columns` its meter's name.
    pub(crate) fn name_columns(&mut self, columns: &[usize], meters: &[String]) {
        let headings = Vec::from_iter(meters.iter().map(|meter| Heading::read(meter)));
        for ((column, meter), heading) in columns.iter().zip(meters).zip(&headings) {
            let above = self.columns.entry(*column).or_default();
            above.meter = Some(meter.clone());
            above.is_total = heading.is_total_of(&headings);
        }
    }

    pub(super) fn unit_above(&self, column: usize) -> Option<Unit> {
        self.columns.get(&column)?.unit
    }

    pub(super) fn is_measurement(&self, column: usize) -> bool {
        self.columns
            .get(&column)
            .is_some_and(|above| above.is_measurement)
    }

    pub(super) fn is_total(&self, column: usize) -> bool {
        self.columns.get(&column).is_some_and(|above| above.is_total)
    }

    /// What it says of some columns alone, counted from the first of them.
    pub(crate) fn above(&self, columns: &Range<usize>) -> Self {
        let here = self.columns.range(columns.clone());
        let columns: BTreeMap<_, _> = here
            .map(|(at, above)| (at - columns.start, above.clone()))
            .collect();
        let first = columns.get(&0).and_then(|above| above.meter.clone());
        Self {
            meter: first.or_else(|| self.meter.clone()),
            columns,
            label: self.label.clone(),
            doubt: self.doubt.clone(),
            medium_in_name: self.medium_in_name.clone(),
            zone: self.zone.clone(),
            stated_zone: self.stated_zone.clone(),
            ..*self
        }
    }

    /// Whose a column is.
    pub(crate) fn meter_above(&self, column: usize) -> Option<String> {
        self.columns.get(&column)?.meter.clone()
    }

    /// The OBIS code in this table's own title, and its direction.
    pub(super) fn register(&self) -> Option<(&str, Flow)> {
        if self.is_stale {
            return None;
        }
        let (label, flow) = self.label.as_ref()?;
        Obis::of(label).and(flow.map(|flow| (label.as_str(), flow)))
    }

    /// Which way its energy flowed.
    pub(crate) fn flow_above(&self, column: usize) -> Option<Flow> {
        self.columns.get(&column)?.flow
    }

    /// Reads a row: `Meter: 123`, something for each column, or values below a heading of their own.
    pub(crate) fn read(&mut self, row: &Row, before: Option<&Row>) {
        let cells: Vec<(usize, &str)> = filled_cells(row).collect();
        let is_id = |cell: &str| zone::of_meter(&clean(cell)).is_some();
        let has_ids = cells.iter().any(|(_, cell)| is_id(cell));
        let names_meter = has_ids
            || cells
                .first()
                .is_some_and(|(_, cell)| Heading::read(cell).is_meter());
        if self.is_stale && (names_meter || cells.len() > 1 && !is_filled(&row.cells[0])) {
            self.columns.clear();
            self.is_stale = false;
        }

        for (column, cell) in &cells {
            if is_id(cell) {
                self.columns.entry(*column).or_default().meter = Some(clean(cell));
            } else if has_ids && Heading::read(cell).is_total() {
                self.columns.entry(*column).or_default().is_total = true;
            }
        }

        match cells[..] {
            [] => {}
            [(_, cell)] => match cell.split_once(':') {
                Some((heading, cell)) if !cell.trim().is_empty() => self.record(heading, cell),
                _ => self.record("", cell),
            },
            [(_, heading), (_, cell)] => self.record(heading, cell),
            [(_, heading), ref others @ ..] => {
                if !self.record_columns(&Heading::read(heading), others)
                    && let Some(before) = before.filter(|before| filled_cells(before).count() > 2)
                {
                    for (heading, cell) in before.cells.iter().zip(&row.cells) {
                        self.record(heading, cell);
                    }
                }
            }
        }
    }

    /// Records one statement, such as `Meter: 123`. `key` is empty if the cell stands alone.
    fn record(&mut self, key: &str, cell: &str) {
        let is_alone = key.is_empty();
        let heading = Heading::read(key);
        let cell = clean(cell);
        let words = words(&cell);
        let has_word = |wanted: &[&str]| words.iter().any(|word| wanted.contains(&word.as_str()));

        let is_about_times = is_alone && has_word(&["times", "timestamps", "zeiten", "zeitangaben"]);
        if (heading.is_time_zone() || is_about_times) && zone::Stated::of(&cell).is_some() {
            self.stated_zone = Some(cell.clone());
        }

        let has_time_unit = words.iter().any(|word| is_time_unit(word)) || heading.is("minutes");
        if has_time_unit && STEP_KEYS.iter().any(|word| heading.is(word)) {
            self.step = stated_step(&cell);
        }

        // A kind, or a word alone, names the medium. A longer title that mentions one only raises a doubt.
        if heading.is_kind() || is_alone && words.len() == 1 {
            let medium = Heading::read(&cell);
            self.is_other_medium = medium.is_other_medium() && medium.word_count() <= 2
                || self.is_other_medium && !medium.is_electricity();
        } else if is_alone && Heading::read(&cell).is_other_medium() {
            if has_word(COMPANY) {
                self.medium_in_name = Some(cell.clone());
            } else {
                self.doubt = Some(cell.clone());
            }
        }

        let has_number = cell.contains(|c: char| c.is_ascii_digit());
        let is_id = heading.is_meter() && cell.len() >= MIN_ID_BYTES && has_number && !is_date(&cell);
        if is_id || zone::of_meter(&cell).is_some() {
            self.meter = Some(cell);
            self.is_house = false;
        } else if let Some(unit) = words.first().and_then(|word| unit(word)).or(watt_seconds(&cell)) {
            self.unit = Some(unit);
        } else if is_alone {
            // `Strom - Wirkenergie (kWh)`, but not `Roof of 9.9 kW`.
            if !has_number {
                self.unit = words.last().and_then(|word| unit(word)).or(self.unit);
            }
        } else {
            let flow = if heading.is_register() {
                Heading::read(&cell).flow()
            } else {
                flow_of_title(&cell)
            };
            if flow.is_some() {
                self.label = Some((cell, flow));
            }
        }
    }

    /// Records a row with each column's meter, unit or direction, such as `Meter;123;456`. Returns whether it
    /// is one.
    fn record_columns(&mut self, heading: &Heading, others: &[(usize, &str)]) -> bool {
        let is_id = |(_, cell): &(usize, &str)| {
            cell.len() >= MIN_ID_BYTES_IN_ROW && !is_date(cell) && cell.contains(|c: char| c.is_ascii_digit())
        };
        if heading.is_meter() && others.iter().all(is_id) {
            for (column, cell) in others {
                // Further rows about a metering point don't replace its id.
                let meter = &mut self.columns.entry(*column).or_default().meter;
                if meter.as_deref().and_then(zone::of_meter).is_none() {
                    *meter = Some(clean(cell));
                }
            }
            return true;
        }

        let units: Vec<_> = others
            .iter()
            .map(|(_, cell)| Heading::read(cell).unit())
            .collect();
        if heading.is_unit() && units.iter().any(Option::is_some) {
            for ((column, cell), unit) in others.iter().zip(units) {
                let above = self.columns.entry(*column).or_default();
                above.unit = unit;
                above.is_measurement = measurement::is_unit(cell);
            }
            return true;
        }

        let flows: Vec<_> = others
            .iter()
            .map(|(_, cell)| Heading::read(cell).flow())
            .collect();
        if !heading.is_register() || flows.contains(&None) {
            return false;
        }
        for ((column, _), flow) in others.iter().zip(flows) {
            self.columns.entry(*column).or_default().flow = flow;
        }
        true
    }
}

fn filled_cells(row: &Row) -> impl Iterator<Item = (usize, &str)> {
    let cells = row.cells.iter().enumerate();
    cells
        .filter(|(_, cell)| is_filled(cell))
        .map(|(column, cell)| (column, cell.as_str()))
}

fn is_date(cell: &str) -> bool {
    !is_number(&clean(cell)) && ParsedTime::parse(cell, None).is_some()
}

fn is_time_unit(word: &str) -> bool {
    word == "h" || word.starts_with("pt") || word.contains("min") || word.contains("hour")
}
