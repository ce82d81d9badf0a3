//! Columns that describe the values: meter, register, type, unit and quality.

use std::collections::{BTreeMap, BTreeSet};

use super::candidate::Candidate;
use super::clean;
use crate::heading::{Heading, is_plain_meter};
use crate::options::Role;

/// Codes for the direction of energy are few: two of active energy, and at most six of reactive energy.
const MAX_DIRECTION_CODES: usize = 8;
/// A column with more different texts names no kinds of row, unless it is one of a price file.
const MAX_KINDS: usize = 24;

/// The indexes of a table's describing columns.
#[derive(Clone, Debug, Default)]
pub(crate) struct Descriptors {
    pub(crate) meter: Option<usize>,
    pub(crate) register: Option<usize>,
    /// The length of each row's interval.
    pub(crate) step: Option<usize>,
    /// Whether a bare 60 in that column is seconds, and not minutes.
    pub(crate) step_is_seconds: bool,
    /// Further columns that say what a row measures: `Type` with `Electricity` and `Gas`.
    pub(crate) kinds: Vec<usize>,
    pub(super) units: Vec<usize>,
    pub(super) qualities: Vec<usize>,
    /// In a table with a row a day and a flag for each value: the flag's column, by that of the value.
    pub(crate) day_flags: BTreeMap<usize, usize>,
}

impl Descriptors {
    pub(crate) fn is_empty(&self) -> bool {
        let lists = [&self.kinds, &self.units, &self.qualities];
        self.meter.or(self.register).or(self.step).is_none() && lists.iter().all(|list| list.is_empty())
    }

    /// Finds them in a table that tells time by the columns `when`.
    pub(super) fn find(table: &Candidate<'_>, when: &BTreeSet<usize>) -> Self {
        let named = |role: Role, is_named: fn(&Heading) -> bool| {
            table.all_where(role, |column| {
                let heading = &table.headings[column];
                // `Verbrauch (Einheit kWh)` and `Zählpunkt AT00… kWh` are values.
                let may_be_value = heading.unit().is_some()
                    || role == Role::Unit
                    || role == Role::Register && heading.obis.is_some();
                is_named(heading) && !when.contains(&column) && !(may_be_value && table.is_numeric(column))
            })
        };

        let meter = named(Role::Meter, Heading::is_meter)
            .first()
            .copied()
            .or_else(|| {
                // A column of ids wins over one of owners only if it tells more meters apart.
                let owners = table.all_where(Role::Meter, |column| is_whose(table, column, when));
                let owner = owners.first().copied();
                let owner_count = owner.map_or(1, |column| table.texts(column).len().max(1));
                let mut ids = named(Role::Meter, Heading::is_meter_id).into_iter();
                ids.find(|column| table.texts(*column).len() > owner_count)
                    .or(owner)
            });
        let register = named(Role::Register, Heading::is_register)
            .into_iter()
            .find(|column| !has_angles(table, *column))
            .or_else(|| register_by_cells(table, when, meter));
        let mut descriptors = Self {
            meter,
            register,
            units: named(Role::Unit, Heading::is_unit),
            qualities: named(Role::Quality, Heading::is_quality),
            ..Self::default()
        };

        descriptors.add_grades_and_kinds(table, when);
        if table.is_series {
            descriptors.keep_selected(table);
        }
        descriptors
    }

    fn add_grades_and_kinds(&mut self, table: &Candidate<'_>, when: &BTreeSet<usize>) {
        let is_free =
            |column: &usize| !when.contains(column) && !self.has(*column) && table.role(*column).is_none();
        let free: Vec<usize> = table.columns().filter(is_free).collect();
        for column in free {
            // Austrian reports grade each value L1 to L3, in a column without a heading.
            let is_grade = |cell: &str| matches!(cell.trim(), "L1" | "L2" | "L3");
            if !table.is_empty(column) && table.cells(column).all(is_grade) {
                if matches!(table.names[column].as_str(), "" | "MM") {
                    self.qualities.push(column);
                }
            } else if is_kind(table, column) && !names_equipment(table, column, self.meter) {
                self.kinds.push(column);
            }
        }
        self.qualities.sort_unstable();
    }

    /// Words for energy say nothing about a price: only a layout selects its rows.
    fn keep_selected(&mut self, table: &Candidate<'_>) {
        let is_selected = |column: &usize| {
            table
                .cells(*column)
                .any(|text| table.options.registers.contains_key(text.trim()))
        };
        self.register = self.register.filter(is_selected);
        self.kinds.retain(is_selected);
        self.kinds
            .extend(self.qualities.extract_if(.., |column| is_selected(column)));
        self.kinds.sort_unstable();
        self.units.clear();
    }

    /// The column of units, if there is exactly one.
    pub(super) fn only_unit(&self) -> Option<usize> {
        match self.units[..] {
            [column] => Some(column),
            _ => None,
        }
    }

    /// Whether a column is one of them. The lists of columns are sorted.
    pub(super) fn has(&self, column: usize) -> bool {
        [self.meter, self.register, self.step].contains(&Some(column))
            || [&self.kinds, &self.units, &self.qualities]
                .iter()
                .any(|columns| columns.binary_search(&column).is_ok())
    }
}

/// Which of these describing columns belongs to a column of values. A single one describes all. Both lists
/// are sorted.
pub(super) fn describing(columns: &[usize], value: usize, values: &[usize]) -> Option<usize> {
    // Each stands before its values if the first does, and none follows the last values.
    let is_before = match columns {
        [] => return None,
        [only] => return Some(*only),
        [first, .., last] => values.first().is_some_and(|value| first < value) && values.last() > Some(last),
    };

    let column = if is_before {
        columns[..columns.partition_point(|column| *column < value)].last()
    } else {
        columns.get(columns.partition_point(|column| *column <= value))
    };
    column.copied()
}

/// Whether a column of directions has too many different numbers for those of energy.
fn has_angles(table: &Candidate<'_>, column: usize) -> bool {
    if !table.headings[column].is_direction() || table.role(column).is_some() || !table.is_numeric(column) {
        return false;
    }
    let texts = table.texts(column);
    texts.len() > MAX_DIRECTION_CODES
        && !texts
            .iter()
            .any(|text| table.options.registers.contains_key(*text))
}

/// Whether a column says which meter a row belongs to.
fn is_whose(table: &Candidate<'_>, column: usize, when: &BTreeSet<usize>) -> bool {
    if when.contains(&column) || !table.headings[column].is_whose() {
        return false;
    }

    let head = &table.sample.rows[..table.sample.head];
    let time = |row| {
        when.iter()
            .map(|column| <[String]>::get(row, *column))
            .collect::<Vec<_>>()
    };
    let times: BTreeSet<_> = head.iter().map(|row| time(row)).collect();
    let ids: BTreeSet<_> = head.iter().map(|row| row.get(column)).collect();

    // After an exchange, two meters never share a time. Numbers under this heading may be readings.
    let has_meter_ids = is_plain_meter(&table.names[column]) && !table.is_numeric(column);
    ids.len() == 1 || times.len() < head.len() || has_meter_ids
}

/// The column whose every cell says which way energy flowed, whatever its heading.
fn register_by_cells(table: &Candidate<'_>, when: &BTreeSet<usize>, meter: Option<usize>) -> Option<usize> {
    let names_flow = |cell: &str| {
        table.options.registers.contains_key(&clean(cell)) || Heading::read(cell).flow().is_some()
    };
    let found = table.columns().find(|column| {
        let heading = &table.headings[*column];
        let has_names = meter == Some(*column) && table.names_meters(*column);
        !when.contains(column)
            && !has_names
            && table.role(*column).is_none()
            && !heading.is_quality()
            && !heading.is_meter()
            && table.cells(*column).next().is_some_and(names_flow)
            && table.texts(*column).into_iter().all(names_flow)
            && !names_equipment(table, *column, meter)
    })?;

    // One text in all rows says nothing where headings say it.
    let flows = table
        .columns()
        .filter(|column| table.headings[*column].flow().is_some() && table.is_numeric(*column));
    (table.texts(found).len() > 1 || flows.count() < 2).then_some(found)
}

/// Whether a column of short texts names another medium in some rows, or a direction.
fn is_kind(table: &Candidate<'_>, column: usize) -> bool {
    let is_nearly_full = || table.cells(column).count() * 10 >= table.sample.rows.len() * 9;
    if table.is_numeric(column) || !is_nearly_full() {
        return false;
    }
    let texts = table.texts(column);
    if texts.len() > MAX_KINDS {
        return table.is_series;
    }

    let kinds: Vec<Heading> = texts.iter().map(|text| Heading::read(text)).collect();
    let is_named = table.headings[column].is_kind();
    let is_other = |kind: &Heading| {
        if is_named {
            kind.other_kind().is_some()
        } else {
            kind.is_other_medium() && kind.word_count() <= 2
        }
    };
    let has_other = kinds.iter().any(is_other) && (is_named || kinds.len() > 1 || kinds[0].word_count() == 1);

    let is_telling = |kind: &Heading| kind.has_direction_word() || kind.is_electricity() || kind.is_derived();
    let has_direction =
        kinds.iter().any(Heading::has_direction_word) && (is_named || kinds.iter().all(is_telling));
    let is_listed = |text: &&str| table.options.registers.contains_key(*text);
    has_other || kinds.len() > 1 && has_direction || texts.iter().any(is_listed)
}

/// Whether a column says what each customer owns, as `Solar battery` does, and not what a row measures.
fn names_equipment(table: &Candidate<'_>, column: usize, meter: Option<usize>) -> bool {
    let texts = table.texts(column);
    let is_equipment = |text: &&str| {
        let kind = Heading::read(text);
        let is_flow = kind.has_direction_word()
            || ["charg", "lad"]
                .iter()
                .any(|stem| text.to_lowercase().contains(stem));
        kind.is_battery() && kind.flow().is_some() && !is_flow
    };
    let is_measured = |text: &&str| {
        let kind = Heading::read(text);
        kind.is_other_medium() || table.options.registers.contains_key(*text) || kind.has_direction_word()
    };
    if !texts.iter().any(is_equipment) || texts.iter().any(is_measured) {
        return false;
    }

    // A customer's equipment is the same in all rows.
    let mut by_meter = BTreeMap::new();
    for row in &table.sample.rows {
        let id = meter.and_then(|meter| row.get(meter));
        let text = row.get(column);
        if *by_meter.entry(id).or_insert(text) != text {
            return false;
        }
    }
    true
}
