//! Columns that describe the values: meter, register, type, unit and quality.

use std::collections::{BTreeMap, BTreeSet};

use super::candidate::Candidate;
use super::clean;
use crate::heading::Heading;
use crate::options::Role;

/// Codes for the direction of energy are few: two of active energy, and at most six of reactive energy.
const MAX_DIRECTION_CODES: usize = 8;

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
        let named = |role: Role, is: fn(&Heading) -> bool| {
            table.all_where(role, |column| {
                let heading = &table.headings[column];
                // `Verbrauch (Einheit kWh)` and `Zählpunkt AT00… kWh` are values.
                let may_be_value = heading.unit().is_some()
                    || role == Role::Unit
                    || role == Role::Register && heading.obis.is_some();
                is(heading) && !when.contains(&column) && !(may_be_value && table.is_numeric(column))
            })
        };
        let whose = || table.all_where(Role::Meter, |column| is_whose(table, column, when));
        let meters = named(Role::Meter, Heading::is_meter);
        let other = || {
            let whose = whose().first().copied();
            let known = whose.map_or(1, |column| table.texts(column).len().max(1));
            let mut ids = named(Role::Meter, Heading::is_meter_id).into_iter();
            ids.find(|column| table.texts(*column).len() > known).or(whose)
        };
        let mut descriptors = Self {
            meter: meters.first().copied().or_else(other),
            register: named(Role::Register, Heading::is_register)
                .into_iter()
                .find(|column| !has_angles(table, *column)),
            kinds: Vec::new(),
            step: None,
            step_is_seconds: false,
            day_flags: BTreeMap::new(),
            units: named(Role::Unit, Heading::is_unit),
            qualities: named(Role::Quality, Heading::is_quality),
        };
        descriptors.register = descriptors
            .register
            .or_else(|| register(table, when, descriptors.meter));
        let is_free = |column: &usize| {
            !when.contains(column) && !descriptors.has(*column) && table.role(*column).is_none()
        };
        let free: Vec<usize> = (0..table.names.len()).filter(is_free).collect();
        for column in free {
            // Austrian reports grade each value L1 to L3, in a column without a heading.
            let is_grade = |cell: &str| matches!(cell.trim(), "L1" | "L2" | "L3");
            if table.cells(column).next().is_some() && table.cells(column).all(is_grade) {
                if matches!(table.names[column].as_str(), "" | "MM") {
                    descriptors.qualities.push(column);
                }
            } else if is_kind(table, column) && !names_equipment(table, column, descriptors.meter) {
                descriptors.kinds.push(column);
            }
        }
        descriptors.qualities.sort_unstable();
        if table.is_series {
            // Words for energy say nothing about a price: only a layout selects rows.
            let is_selected = |column: &usize| {
                table
                    .cells(*column)
                    .any(|text| table.options.registers.contains_key(text.trim()))
            };
            descriptors.register = descriptors.register.filter(is_selected);
            descriptors.kinds.retain(is_selected);
            descriptors.units.clear();
        }
        descriptors
    }

    /// The lists of columns are sorted.
    pub(super) fn has(&self, column: usize) -> bool {
        [self.meter, self.register, self.step].contains(&Some(column))
            || [&self.kinds, &self.units, &self.qualities]
                .iter()
                .any(|columns| columns.binary_search(&column).is_ok())
    }
}

/// Which of these describing columns belongs to a column of values. A single one describes all. Both lists are sorted.
pub(super) fn describing(columns: &[usize], value: usize, values: &[usize]) -> Option<usize> {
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
    let has_meter_ids = table.names[column].eq_ignore_ascii_case("meter") && !table.is_numeric(column);
    ids.len() == 1 || times.len() < head.len() || has_meter_ids
}

/// The column whose every cell says which way energy flowed, whatever its heading.
fn register(table: &Candidate<'_>, when: &BTreeSet<usize>, meter: Option<usize>) -> Option<usize> {
    let says = |cell: &str| {
        table.options.registers.contains_key(&clean(cell)) || Heading::read(cell).flow().is_some()
    };
    let found = (0..table.names.len()).find(|column| {
        let heading = &table.headings[*column];
        !when.contains(column)
            && table.role(*column).is_none()
            && !heading.is_quality()
            && !heading.is_meter()
            && table.cells(*column).next().is_some_and(says)
            && table.texts(*column).into_iter().all(says)
            && !names_equipment(table, *column, meter)
    })?;
    // One text in all rows says nothing where headings say it.
    let flows = (0..table.names.len())
        .filter(|column| table.headings[*column].flow().is_some() && table.is_numeric(*column));
    (table.texts(found).len() > 1 || flows.count() < 2).then_some(found)
}

/// Whether a column of short texts names another medium in some rows, or a direction.
fn is_kind(table: &Candidate<'_>, column: usize) -> bool {
    if table.is_numeric(column) || table.cells(column).count() * 10 < table.sample.rows.len() * 9 {
        return false;
    }
    let texts = table.texts(column);
    if texts.len() > 24 {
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
    let is_telling = |kind: &Heading| kind.has_direction_word() || kind.is_electricity() || kind.is_derived();
    let has_direction =
        kinds.iter().any(Heading::has_direction_word) && (is_named || kinds.iter().all(is_telling));
    kinds.iter().any(is_other) && (is_named || kinds.len() > 1 || kinds[0].word_count() == 1)
        || kinds.len() > 1 && has_direction
        || texts
            .iter()
            .any(|text| table.options.registers.contains_key(*text))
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
    let is_medium = |text: &&str| Heading::read(text).is_other_medium();
    let mut of_meter = BTreeMap::new();
    let is_constant = |row: &Vec<String>| {
        let id = meter.and_then(|meter| row.get(meter)).cloned();
        let text = row.get(column).cloned();
        *of_meter.entry(id).or_insert_with(|| text.clone()) == text
    };
    texts.iter().any(is_equipment)
        && !texts.iter().any(|text| {
            is_medium(text)
                || table.options.registers.contains_key(*text)
                || Heading::read(text).has_direction_word()
        })
        && table.sample.rows.iter().all(is_constant)
}
