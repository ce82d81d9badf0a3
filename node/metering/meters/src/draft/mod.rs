//! Collects all open points of a file in one draft layout.
//!
//! Reading stops at the first question. So the draft notes each question, makes up an answer, and reads again
//! until nothing new comes up. Some points depend on the answers, so it then does the same for the other
//! things that open numbers may be. The made-up answers are never shown, and no value that is read with them
//! is used.

mod text;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use crate::base::decision::{Assumption, Key, Point};
use crate::base::energy::{Flow, Unit};
use crate::base::error::Error;
use crate::base::number::DecimalMark;
use crate::base::timestamp::{DateOrder, IntervalLabel};
use crate::file;
use crate::heading::Heading;
use crate::options::{Column, RegisterKind, Role, Values};
use crate::output::outline::Outline;
use crate::output::report::Report;
use crate::saved::{Layout, OPEN_OFFSET};

/// How often a file is read at most for each kind of [`Numbers`]. Each reading but the last finds a new
/// point.
const MAX_READINGS: usize = 20;

/// What the made-up answers say of numbers whose unit or form is open.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Numbers {
    Amounts,
    /// Counter readings, in the largest usual unit, in which a leap is the most likely to be doubted.
    Readings,
    Power,
}

impl Numbers {
    fn unit(self) -> Unit {
        match self {
            Self::Amounts => Unit::Wh,
            Self::Readings => Unit::KWh,
            Self::Power => Unit::W,
        }
    }
}

/// The user's layout, and what it leaves open about some files. The maps give the finding behind each point.
pub struct Draft {
    given: Layout,
    /// The same with the made-up answers.
    trial: Layout,
    numbers: Numbers,
    keys: BTreeMap<Key, String>,
    roles: BTreeMap<String, String>,
    flags: BTreeMap<String, String>,
    /// Guesses that no key expresses, and the option that overrides each.
    confirmations: BTreeMap<String, String>,
    /// Types of row, and their watt-hours.
    registers: BTreeMap<String, Option<f64>>,
    /// The columns that may be energy. A layout reads only those that it lists, so the draft has all of them
    /// if any is open.
    columns: Vec<Outline>,
    open_columns: BTreeSet<String>,
    /// The columns whose negative numbers may be drawn.
    signs: BTreeSet<String>,
    /// The columns that measure something else, in the file's order.
    measurements: Vec<String>,
    /// What was found about columns and registers.
    findings: BTreeSet<String>,
    guesses: BTreeSet<String>,
    hints: BTreeSet<String>,
    /// The watt-hours under each heading if all guesses are right, as a dry run shows them above the draft.
    likely_energy: BTreeMap<String, f64>,
}

impl Draft {
    /// A draft without open points.
    pub fn new(given: &Layout) -> Self {
        Self {
            given: given.clone(),
            trial: Layout {
                is_drafting: true,
                ..given.clone()
            },
            numbers: Numbers::Amounts,
            keys: BTreeMap::new(),
            roles: BTreeMap::new(),
            flags: BTreeMap::new(),
            confirmations: BTreeMap::new(),
            registers: BTreeMap::new(),
            columns: Vec::new(),
            open_columns: BTreeSet::new(),
            signs: BTreeSet::new(),
            measurements: Vec::new(),
            findings: BTreeSet::new(),
            guesses: BTreeSet::new(),
            hints: BTreeSet::new(),
            likely_energy: BTreeMap::new(),
        }
    }

    /// Opens a file again, unless it is a pipe, which would wait for another writer.
    pub fn reopen(path: &Path) -> io::Result<File> {
        if path.is_file() {
            File::open(path)
        } else {
            Err(io::ErrorKind::NotSeekable.into())
        }
    }

    /// The number of points that the user has to answer.
    pub fn open_points(&self) -> usize {
        self.keys.len()
            + self.roles.len()
            + self.flags.len()
            + self.confirmations.len()
            + self.registers.len()
            + self.open_columns.len()
            + self.signs.len()
    }

    /// Adds the open points of a file, as far as it can be read.
    pub fn examine<R: Read>(&mut self, name: &str, open: impl Fn() -> io::Result<R>) {
        self.likely_energy.clear();
        let had_stamp = self.keys.contains_key(&Key::Stamp);
        for numbers in [Numbers::Amounts, Numbers::Readings, Numbers::Power] {
            if !self.may_be(numbers) {
                continue;
            }
            self.numbers = numbers;
            // `stamp` came up only because counters were tried as amounts. If they need it too, it comes up
            // again.
            let drops_stamp = numbers == Numbers::Readings
                && !had_stamp
                && self.columns.iter().all(|one| one.total.is_counter)
                && self.keys.remove(&Key::Stamp).is_some();
            if drops_stamp {
                self.trial.options.stamp = self.given.options.stamp;
            }
            self.make_up_answers();
            for _ in 0..MAX_READINGS {
                if !open().is_ok_and(|mut input| self.read(name, &mut input)) {
                    break;
                }
            }
            if drops_stamp && !self.keys.contains_key(&Key::Stamp) && self.given.counters.count_at.is_none() {
                self.open(
                    &Key::CountAt.into(),
                    "the numbers look like a counter's readings".to_owned(),
                );
            }
        }
    }

    /// Whether true answers to the points so far could say so.
    fn may_be(&self, numbers: Numbers) -> bool {
        let has_open_unit = self.trial.has_open_unit;
        let is_open = |one: &Outline| {
            has_open_unit
                || self.keys.contains_key(&Key::Counter)
                || !one.has_form && self.open_columns.contains(&one.name)
        };
        match numbers {
            Numbers::Amounts => true,
            Numbers::Readings => self.columns.iter().any(|one| one.may_be_counter && is_open(one)),
            Numbers::Power => {
                has_open_unit
                    && (self.columns.is_empty() || self.columns.iter().any(|one| !one.total.is_counter))
            }
        }
    }

    /// Returns whether it has found a new point.
    fn read(&mut self, name: &str, input: &mut dyn Read) -> bool {
        let before = self.open_points();
        let mut report = Report::default();
        let result = file::read_into(name, input, &self.trial, &mut |_| (), &mut report);
        // The other kinds of numbers add only points about time and counters. All else would be about a file
        // that doesn't exist.
        let is_first = self.numbers == Numbers::Amounts;
        // The column of a series is given, and has no energy to show.
        if is_first && self.given.series_period.is_none() {
            self.add_columns(std::mem::take(&mut report.outlines));
        }
        if is_first {
            self.hints.append(&mut report.hints);
        }
        if before == 0 && result.is_ok() {
            self.likely_energy.clone_from(&report.energy_of);
        }
        if let Err(Error::Question(question)) = result
            && (is_first || matches!(question.point, Point::Key(_)))
        {
            let point = question.point.clone();
            // Without a line of its own, a question keeps its advice.
            let finding = match point {
                Point::Other => Error::Question(question).published(self.given.syntax).to_string(),
                _ => question.finding,
            };
            self.open(&point, finding);
        }
        for guess in report.guesses() {
            if is_first || matches!(guess.point, Point::Key(_) | Point::Other) {
                self.add_guess(guess);
            }
        }
        self.make_up_answers();
        if is_first && !self.trial.has_open_unit {
            for (name, energy) in &mut self.registers {
                let found = self.likely_energy.get(name).or(report.energy_of.get(name));
                *energy = found.copied().or(*energy);
            }
        }
        self.open_points() > before
    }

    fn add_guess(&mut self, guess: &Assumption) {
        let advice = guess.advice.render(self.given.syntax);
        if self.given.denied.contains(&guess.what) {
            self.findings.insert(format!("{}: use {advice}", guess.denial()));
            return;
        }
        self.guesses.insert(guess.what.clone());
        match &guess.point {
            Point::Other => _ = self.confirmations.insert(guess.what.clone(), advice),
            point => self.open(point, format!("it is a guess that {}", guess.what)),
        }
    }

    /// Whether a column is open, so that the draft lists all.
    fn lists_columns(&self) -> bool {
        !(self.open_columns.is_empty() && self.signs.is_empty())
    }

    fn make_up_answers(&mut self) {
        for key in self.keys.keys() {
            make_up(*key, self.numbers, &mut self.trial);
        }
        if self.lists_columns() {
            self.list_columns();
        }
    }

    fn add_columns(&mut self, found: Vec<Outline>) {
        let options = &self.given.options;
        let is_listing = self.lists_columns();
        let mut seen = BTreeSet::new();
        for mut new in found {
            if options.lists_values() && options.column(&new.name).is_none() {
                continue;
            }
            if new.is_measurement {
                if !self.measurements.contains(&new.name) {
                    self.measurements.push(new.name);
                }
                continue;
            }
            if self.trial.has_open_unit {
                new.total.unit = Heading::read(&new.name).unit();
            }
            // Once the trial lists columns, it takes no others.
            new.is_taken = new.is_taken.filter(|_| !is_listing);
            let is_first = seen.insert(new.name.clone());
            match self.columns.iter_mut().find(|known| known.name == new.name) {
                None => self.columns.push(new),
                Some(known) if !is_first => {
                    known.total.merge(&new.total);
                    known.is_taken = known.is_taken.zip(new.is_taken).map(|(one, other)| one || other);
                }
                Some(known) if is_listing => known.total = new.total,
                Some(known) => *known = new,
            }
        }
    }

    fn open(&mut self, point: &Point, finding: String) {
        let options = &mut self.trial.options;
        match point {
            Point::Key(key) => {
                self.keys.entry(*key).or_insert(finding);
                return;
            }
            Point::Role(name) => {
                options.columns.insert(name.clone(), Column::Role(Role::Meter));
                self.roles.insert(
                    name.clone(),
                    format!(r#""meter", "register" or "ignore": {finding}"#),
                );
                return;
            }
            Point::Times(names) => {
                for (place, name) in names.iter().enumerate() {
                    let role = if place == 0 { Role::Start } else { Role::Ignore };
                    options.columns.insert(name.clone(), Column::Role(role));
                    self.roles
                        .insert(name.clone(), r#""start", "end" or "ignore""#.to_owned());
                }
            }
            Point::Flags(name) => {
                options.columns.insert(
                    name.clone(),
                    Column::Quality {
                        estimated: Vec::new(),
                    },
                );
                self.flags.insert(name.clone(), finding);
                return;
            }
            Point::Registers(names) => {
                for name in names {
                    options.registers.insert(name.clone(), RegisterKind::Drawn);
                    self.registers.entry(name.clone()).or_default();
                }
            }
            Point::Columns(names) => {
                for name in names {
                    if self.open_columns.insert(name.clone())
                        && !self.columns.iter().any(|one| one.name == *name)
                    {
                        self.columns.push(Outline {
                            name: name.clone(),
                            ..Outline::default()
                        });
                    }
                }
            }
            Point::Sign(name) => {
                self.signs.insert(name.clone());
                return;
            }
            Point::Other => {}
        }
        self.findings.insert(finding);
    }

    /// Opens every column whose entry would be a guess, and lists all in the trial.
    fn list_columns(&mut self) {
        // Where nothing was decided, a meter's columns are clear only if each has a direction of its own.
        let mut flows = BTreeSet::new();
        let mut unclear = BTreeSet::new();
        for one in &self.columns {
            if one
                .entry
                .flow
                .is_none_or(|flow| !flows.insert((&one.meter, flow == Flow::Drawn)))
            {
                unclear.insert(&one.meter);
            }
        }
        for one in &self.columns {
            if one.is_taken.map_or(unclear.contains(&one.meter), |is_taken| {
                is_taken && one.entry.flow.is_none()
            }) {
                self.open_columns.insert(one.name.clone());
            }
            let entry = if self.open_columns.contains(&one.name) {
                self.trial.has_open_unit |= !one.has_unit;
                let is_counter = self.numbers == Numbers::Readings && one.may_be_counter;
                // As meters of their own, the open columns are all read and not compared.
                Column::Values(Values {
                    meter: Some(one.name.clone()),
                    label: Some(one.name.clone()),
                    flow: Some(Flow::Drawn),
                    unit: one.entry.unit.or((!one.has_unit).then_some(self.numbers.unit())),
                    counter: one.entry.counter.or((!one.has_form).then_some(is_counter)),
                    negative: self.given.negative_flow(&one.name),
                })
            } else {
                settled(one)
            };
            self.trial.options.columns.insert(one.name.clone(), entry);
        }
    }
}

/// The entry of a column that is not open.
fn settled(column: &Outline) -> Column {
    match column.is_taken {
        Some(false) => Column::Role(Role::Ignore),
        _ => Column::Values(column.entry.clone()),
    }
}

/// Gives a key the value that brings up the most further points.
fn make_up(key: Key, numbers: Numbers, trial: &mut Layout) {
    let options = &mut trial.options;
    match key {
        Key::Flow => {
            options.flow = Some(Flow::Drawn);
            trial.has_open_flow = true;
        }
        Key::Unit => {
            options.unit = Some(numbers.unit());
            trial.has_open_unit = true;
        }
        Key::Peak => options.peak_kw = Some("1".to_owned()),
        Key::Counter => options.counter = Some(numbers == Numbers::Readings),
        Key::Decimal => options.decimal = Some(DecimalMark::Point),
        Key::Zone => {
            options.time_zone = Some("UTC".to_owned());
            trial.has_open_zone = true;
        }
        Key::Dates => options.dates = Some(DateOrder::DayFirst),
        Key::FirstDay => {
            options.first_day = Some("2001-01-01".to_owned());
            trial.has_open_period = true;
        }
        Key::Stamp => options.stamp = Some(IntervalLabel::Start),
        Key::Step => {
            options.step_minutes = Some(15);
            trial.has_open_period = true;
        }
        // Reading goes on without these.
        Key::MaxKw | Key::Restarts | Key::CountAt | Key::InclusiveEnd | Key::Meter => {}
        Key::Hold => trial.hold = Some(false),
        Key::HeadingOffset => trial.heading_offset = Some(OPEN_OFFSET),
    }
}
