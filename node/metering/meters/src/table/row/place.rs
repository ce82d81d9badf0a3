//! Assigns values to registers, and checks the inferred direction and counter mode against them.

use std::collections::{BTreeMap, BTreeSet};

use super::direction::{self, Direction, Shape};
use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Key, Point, Reason, Strict};
use crate::base::energy::{Flow, Unit};
use crate::base::error::Error;
use crate::heading::Heading;
use crate::heading::exclusions::Exclusion;
use crate::heading::rank::{Form, Rank};
use crate::layout::{Layout, RowMeaning, RowType, Series, Tally, TimeColumns};
use crate::output::balance::unmetered;
use crate::output::report::{Report, Skipped};
use crate::table::booking::{Booking, Source};
use crate::table::register::{Output, Register, RegisterSettings};
use crate::table::time_span::HOUR;

/// After this many values, a table's counters book a part of their readings.
const MAX_VALUES_PER_PART: usize = if cfg!(test) { 3_000 } else { 500_000 };
/// An erratic counter is a question only if it falls at least this often.
const MIN_ERRATIC_FALLS: usize = 8;

/// One register of a meter.
struct Place {
    register: Register,
    name: String,
    direction: Direction,
    rank: Rank,
    is_power: bool,
    /// The register or the meter under which a layout's `registers` can speak of it.
    key: Option<String>,
}

/// What is known of one type of row.
pub(super) struct Kind {
    /// Its entry in [`Places::keys`].
    key: String,
    /// The type of the row that followed it last time. Files go through their types in turn, or finish one
    /// before the next.
    successor: usize,
    pub(super) row: RowType,
    pub(super) last_line: u64,
    /// One for each check that spans rows.
    pub(super) tallies: Vec<Tally>,
    /// What its rows measure, or their name if that is unknown.
    meaning: Result<RowMeaning, String>,
    /// If its rows are of a battery or the grid: the types of row that a number other than 0 in them puts in
    /// doubt.
    pub(super) doubts: Vec<String>,
    /// One for each series.
    places: Vec<SeriesPlaces>,
}

/// A series' indices in [`Places::places`]. It can have both, since the unit may differ from row to row.
#[derive(Clone, Copy, Default)]
struct SeriesPlaces {
    energy: Option<usize>,
    power: Option<usize>,
}

impl SeriesPlaces {
    #[inline]
    fn of_unit(&mut self, unit: Unit) -> &mut Option<usize> {
        if unit.is_power() {
            &mut self.power
        } else {
            &mut self.energy
        }
    }
}

/// What a type of row says about its energy. The default says nothing.
#[derive(Default)]
struct RowEnergy<'a> {
    flow: Option<Flow>,
    is_flow_stated: bool,
    label: &'a str,
    rank: Rank,
}

impl RowEnergy<'_> {
    /// The rank of such rows in a series, as far as it doesn't depend on their unit.
    fn rank_in(&self, series: &Series, layout: &Layout) -> Rank {
        Rank {
            is_daily: layout.is_daily,
            measure: self.rank.measure.max(series.rank.measure),
            form: self.rank.form.max(series.rank.form.min(Form::Counter)),
            is_part: self.rank.is_part || series.rank.is_part,
            ..self.rank
        }
    }

    /// The label under which such rows are booked in a series.
    fn label_in(&self, series: &Series, layout: &Layout) -> String {
        let is_opposite = |other: &Series| other.flow != series.flow && other.meter == series.meter;
        match (self.label, series.label.as_str()) {
            ("", "") => "energy".to_owned(),
            ("", only) | (only, "") => only.to_owned(),
            // A register that is a tariff, beside a column for each direction.
            (register, column) if self.flow.is_none() && layout.series.iter().any(is_opposite) => {
                format!("{column} {register}")
            }
            (register, _) => register.to_owned(),
        }
    }
}

impl Kind {
    /// Asks, or for a study only warns, because a row of this type has energy.
    #[cold]
    pub(super) fn raise_doubts(
        &mut self,
        line: u64,
        layout: &Layout,
        report: &mut Report,
    ) -> Result<(), Error> {
        let [guess, finding] = unmetered(&std::mem::take(&mut self.doubts), &self.row.name());
        let point = Point::Registers(layout.registers.names_beside(&self.row));
        if layout.registers.prefers_grid {
            return Err(Error::ask(
                point,
                format!("line {line}: {finding}"),
                Advice::layout("`registers`"),
            ));
        }
        report.decide(Assumption::guess(point, guess));
        Ok(())
    }

    /// The unit that the register names, if it names one.
    pub(super) fn unit(&self) -> Option<Unit> {
        match &self.meaning {
            Ok(RowMeaning::Energy { unit, .. }) => *unit,
            _ => None,
        }
    }

    fn energy(&self) -> RowEnergy<'_> {
        match &self.meaning {
            Ok(RowMeaning::Energy {
                flow,
                is_stated,
                label,
                rank,
                ..
            }) => RowEnergy {
                flow: *flow,
                is_flow_stated: *is_stated,
                label,
                rank: *rank,
            },
            _ => RowEnergy::default(),
        }
    }

    /// Whether such rows are taken or skipped; an error if they are of an unknown type.
    pub(super) fn is_taken(&self) -> Result<bool, String> {
        match &self.meaning {
            Ok(RowMeaning::Energy { .. }) => Ok(true),
            Ok(RowMeaning::Nothing { .. }) => Ok(false),
            Err(kind) => Err(format!(
                "{kind:?} could be drawn, fed in or something else: name its direction in a layout's `registers`"
            )),
        }
    }
}

/// The registers of a table.
pub(super) struct Places {
    /// The table's number in the file.
    table: usize,
    /// Whose values they are if neither column nor heading says so.
    meter: String,
    /// Whether that is only the file's name.
    is_after_file: bool,
    /// The meters that only the user has named, unless the rows do too.
    pub(super) assigned: BTreeSet<String>,
    /// Whether the user has listed the columns of values.
    is_listed: bool,
    /// By the cells that tell rows apart.
    keys: BTreeMap<String, usize>,
    /// The key of the current row. Its allocation is reused.
    key: String,
    /// The type of the last row.
    last: usize,
    pub(super) kinds: Vec<Kind>,
    places: Vec<Place>,
    /// The places by source and series. Rows that differ only in what the label leaves out share one.
    shared: BTreeMap<(usize, usize), usize>,
    /// The number of values since the counters last booked.
    values: usize,
}

impl Places {
    pub(super) fn new(table: usize, meter: Option<&str>, file: &str, is_listed: bool) -> Self {
        Self {
            table,
            meter: meter.map_or_else(|| crate::base::text::stem(file), str::to_owned),
            is_after_file: meter.is_none(),
            assigned: BTreeSet::new(),
            is_listed,
            keys: BTreeMap::new(),
            key: String::new(),
            last: 0,
            kinds: Vec::new(),
            places: Vec::new(),
            shared: BTreeMap::new(),
            values: 0,
        }
    }

    /// The number of a row's type.
    pub(super) fn kind(&mut self, layout: &Layout, cells: &[String], report: &mut Report) -> usize {
        self.key.clear();
        self.key
            .extend(RowType::cells(&layout.descriptors, cells).flat_map(|cell| [cell, "\0"]));
        let likely = self.kinds.get(self.last).map(|last| last.successor);
        let kind = likely
            // Without such columns, all rows are of one type.
            .filter(|likely| self.key.is_empty() || self.kinds[*likely].key == self.key)
            .unwrap_or_else(|| self.look_up_kind(layout, cells, report));
        self.kinds[self.last].successor = kind;
        self.last = kind;
        kind
    }

    fn look_up_kind(&mut self, layout: &Layout, cells: &[String], report: &mut Report) -> usize {
        if let Some(kind) = self.keys.get(&self.key) {
            return *kind;
        }

        let row = RowType::of(&layout.descriptors, cells);
        let meaning = layout.registers.counts(&row);
        if let Ok(RowMeaning::Nothing { what, reason }) = &meaning {
            let may_be_load = *reason == Exclusion::Battery && Heading::read(what).may_be_battery_load();
            if may_be_load {
                report.decide(Assumption::guess(
                    Point::Registers(vec![what.clone()]),
                    format!("{what} has no further energy of the meter"),
                ));
            }
            report.leave_out(match reason {
                Exclusion::Ignored => Skipped::new(Reason::Stated, what, reason.text()).of_rows(),
                _ => Skipped::new(Reason::Known.only_if(!may_be_load), what, reason.text()),
            });
        }

        self.keys.insert(self.key.clone(), self.kinds.len());
        self.kinds.push(Kind {
            key: self.key.clone(),
            successor: self.kinds.len(),
            last_line: 0,
            doubts: layout.registers.put_in_doubt_by(&row),
            tallies: vec![Tally::default(); layout.checks.across_rows.len()],
            row,
            meaning,
            places: vec![SeriesPlaces::default(); layout.series.len()],
        });
        self.kinds.len() - 1
    }

    /// The register of a type of row in a series. `heading` is that of its column.
    #[inline]
    pub(super) fn register(
        &mut self,
        kind: usize,
        series: usize,
        unit: Unit,
        heading: &str,
        out: &mut Output<'_, '_, '_>,
    ) -> &mut Register {
        self.values += 1;
        let index = match *self.kinds[kind].places[series].of_unit(unit) {
            Some(index) => index,
            None => self.add_place(kind, series, unit, heading, out),
        };
        &mut self.places[index].register
    }

    /// Gives a type of row its place in a series, and returns the index of that.
    #[cold]
    fn add_place(
        &mut self,
        kind: usize,
        series: usize,
        unit: Unit,
        heading: &str,
        out: &mut Output<'_, '_, '_>,
    ) -> usize {
        let place = self.open(&self.kinds[kind], &out.layout.series[series], unit, heading, out);
        let source = place.register.settings.source;
        let index = *self.shared.entry((source, series)).or_insert_with(|| {
            self.places.push(place);
            self.places.len() - 1
        });
        *self.kinds[kind].places[series].of_unit(unit) = Some(index);
        index
    }

    /// The register of a type of row in a series of power, if it has had a value.
    pub(super) fn power_register(&mut self, kind: usize, series: usize) -> Option<&mut Register> {
        Some(&mut self.places[self.kinds[kind].places[series].power?].register)
    }

    /// For each series, the register of its energy in the last row's type, if it has had a value.
    pub(super) fn energy_registers(&mut self) -> impl Iterator<Item = Option<&mut Register>> {
        let mut all: Vec<_> = (self.places.iter_mut())
            .map(|place| Some(&mut place.register))
            .collect();
        (self.kinds[self.last].places.iter()).map(move |places| all[places.energy?].take())
    }

    /// The type of the last row.
    pub(super) fn last_kind(&mut self) -> Option<&mut Kind> {
        self.kinds.get_mut(self.last)
    }

    /// Decides the meter, name, direction and rank of a new register, and declares it to the booking.
    fn open(
        &self,
        kind: &Kind,
        series: &Series,
        unit: Unit,
        heading: &str,
        out: &mut Output<'_, '_, '_>,
    ) -> Place {
        let layout = out.layout;
        let row = &kind.row;
        let of_row = kind.energy();
        let own_meter = if row.meter.is_empty() {
            series.meter.as_ref()
        } else {
            Some(&row.meter)
        };
        let meter_in_file = own_meter.unwrap_or(&self.meter);
        let new_id = layout.new_ids.get(meter_in_file);
        let meter = new_id.unwrap_or(meter_in_file);
        if own_meter.is_none() && new_id.is_none() && self.is_after_file {
            out.report.called = Some(meter.clone());
        }
        let is_renamed = meter != meter_in_file;
        if is_renamed || row.meter.is_empty() && self.assigned.contains(meter) {
            out.report.assigned.insert(meter.clone());
        }
        let name = [of_row.label, heading, "the table"]
            .into_iter()
            .find(|name| !name.is_empty())
            .unwrap_or_default();
        let key = [row.name(), row.meter.clone()]
            .into_iter()
            .find(|key| !key.is_empty());

        let clues = direction::Clues {
            series,
            row_flow: of_row.flow,
            is_row_flow_stated: of_row.is_flow_stated,
            name,
            heading,
            key: key.as_deref(),
            meter: meter_in_file,
            has_own_meter: own_meter.is_some(),
        };
        let direction = clues.decide(layout, out.report);
        let flow = direction.flow;

        // Power normally yields to the energy beside it. A further load ranks as energy, so that the two add
        // up.
        let is_further_load = self.is_listed && of_row.label.is_empty() && adds_to_energy(layout, series);
        let mut rank = of_row.rank_in(series, layout);
        if is_further_load {
            let what = format!("{name} is a further load, which adds to the energy");
            let assumption =
                Assumption::inferred(Point::Other, what, Advice::words("a layout that ignores it"));
            out.report.decide(assumption.because(Reason::Stated));
        } else {
            report_power_beside_energy(series, name, out);
            if unit.is_power() {
                rank.form = Form::Power;
            }
        }

        let main_column = series.spare_for.unwrap_or(series.column);
        let is_counter = !unit.is_power() && layout.counters.has(main_column, &row.register);
        out.booking.awaits_counters |= is_counter;
        let source = out.booking.add_source(Source {
            meter: meter.clone(),
            label: of_row.label_in(series, layout),
            heading: heading.to_owned(),
            register: row.name(),
            name: if rank.form == Form::Power && !of_row.label.is_empty() && !name.contains('W') {
                format!("{name} in {unit}")
            } else {
                name.to_owned()
            },
            flow,
            rank,
            table: self.table,
            may_have_sums: layout.step <= HOUR
                && matches!(layout.when, TimeColumns::Between(..))
                && !is_counter,
            is_compared: !(is_counter || series.is_listed && series.spare_for.is_some()),
            is_explained: series.spare_for.is_some() && (series.is_listed || is_counter || unit.is_power())
                || unit.is_power() && Heading::read(name).is_peak(),
            adds: series.is_listed || Heading::read(name).is_part() || Heading::read(&series.label).is_part(),
        });

        // Where a column's consumption is inverted, its rows of feed-in may have either sign.
        let follows_column_sign = flow == Flow::Drawn || series.flow == Some(flow);
        Place {
            register: Register::new(RegisterSettings {
                source,
                flow,
                positive_is_fed_in: if follows_column_sign {
                    series.positive_is_fed_in
                } else {
                    None
                },
                is_counter,
            }),
            name: if own_meter.is_some() {
                format!("{name} of {meter}")
            } else {
                name.to_owned()
            },
            rank,
            direction,
            is_power: unit.is_power(),
            key,
        }
    }

    /// Bounds the memory for the readings of counters.
    #[inline]
    pub(super) fn relieve_counters(&mut self, out: &mut Output<'_, '_, '_>) {
        if self.values >= MAX_VALUES_PER_PART && out.booking.awaits_counters {
            self.values = 0;
            for place in &mut self.places {
                place.register.book_part(out);
            }
            out.booking.follow_counters(out.report);
        }
    }

    /// Asks about the earliest row that refutes a check across rows, and then about each house's balance.
    fn finish_tallies(&mut self, layout: &Layout, report: &mut Report) -> Result<(), Error> {
        let mut refuted = Vec::new();
        for kind in &mut self.kinds {
            for (tally, check) in kind.tallies.iter_mut().zip(&layout.checks.across_rows) {
                if let Some(line) = tally.finish(check, layout.step) {
                    refuted.push((line, check));
                }
            }
        }
        if let Some((line, check)) = refuted.into_iter().min_by_key(|(line, _)| *line) {
            return Err(layout.checks.question(check, line));
        }

        for kind in &self.kinds {
            for (tally, check) in kind.tallies.iter().zip(&layout.checks.across_rows) {
                layout.checks.review_balance(check, &tally.house, report)?;
            }
        }
        Ok(())
    }

    /// Books the last values, and asks where the numbers contradict what was inferred.
    pub(super) fn finish(
        mut self,
        layout: &Layout,
        booking: &mut Booking<'_, '_>,
        report: &mut Report,
    ) -> Result<(), Error> {
        self.finish_tallies(layout, report)?;

        let mut out = Output {
            layout,
            booking,
            report,
        };
        // A counter may still hold many readings, and a fallback must come after the values that take
        // precedence over it.
        self.places.sort_by_key(|place| place.rank);
        for place in &mut self.places {
            place.register.finish(&mut out);
        }
        booking.follow_counters(report);
        booking.awaits_counters = false;

        let shapes: Vec<_> = self
            .places
            .iter()
            .map(|place| Shape {
                name: &place.name,
                direction: &place.direction,
                daily: &place.register.daily,
            })
            .collect();
        direction::check(&shapes, layout, report)?;

        let is_alone = self.places.len() == 1;
        self.places
            .iter()
            .try_for_each(|place| place.check_counter(layout, is_alone))
    }
}

/// Records the assumption that a column of power repeats its meter's column of energy, if it has one.
fn report_power_beside_energy(series: &Series, name: &str, out: &mut Output<'_, '_, '_>) {
    let is_its_energy =
        |other: &Series| !other.is_power() && other.flow == series.flow && other.meter == series.meter;
    if series.is_power() && series.spare_for.is_none() && out.layout.series.iter().any(is_its_energy) {
        let what = format!("{name} is the power of the energy beside it");
        let assumption =
            Assumption::inferred(Point::Other, what, Advice::layout("a `meter` for each column"));
        out.report.decide(assumption.strict(Strict::Passes));
    }
}

/// Whether a column of power names another load than its meter's columns of energy, as `Wallbox (kW)` does
/// beside `Import (kWh)`.
fn adds_to_energy(layout: &Layout, power: &Series) -> bool {
    if !power.is_power() || power.spare_for.is_some() || power.rank.form == Form::Power {
        return false;
    }

    let names_load = |heading: &Heading| {
        !(heading.topic().is_empty()
            || heading.is_power()
            || heading.is_energy()
            || heading.is_counter()
            || heading.is_part()
            || heading.is_amount())
    };
    let own = Heading::read(&power.label);
    // `Power (W)` and `Import max (kW)` may describe any load.
    if own.is_peak() || own.is_momentary() || own.is_power() || own.flow().is_none() && !names_load(&own) {
        return false;
    }

    let mut energies = layout
        .series
        .iter()
        .filter(|other| !other.is_power() && other.flow == power.flow && other.meter == power.meter)
        .map(|other| Heading::read(&other.label))
        .peekable();
    energies.peek().is_some()
        && energies.all(|other| own.topic() != other.topic() && (names_load(&own) || names_load(&other)))
}

impl Place {
    /// The entry of a layout that leaves this register out, if it can have one.
    fn advice_to_ignore(&self) -> Option<Advice> {
        let key = toml::Value::from(self.key.as_deref()?);
        Some(Advice::layout(format!("registers = {{ {key} = \"ignore\" }}")))
    }

    /// Asks if the numbers contradict the inference that they are a counter's readings, or that they aren't.
    fn check_counter(&self, layout: &Layout, is_alone: bool) -> Result<(), Error> {
        if layout.counters.is_stated || matches!(layout.when, TimeColumns::Day { .. }) {
            return Ok(());
        }

        let trend = &self.register.trend;
        let is_counter = self.register.settings.is_counter;
        let finding = if is_counter && trend.is_erratic() && trend.falls >= MIN_ERRATIC_FALLS {
            "falls too often for a counter"
        } else if !is_counter && trend.is_clearly_a_counter() && !self.is_power {
            "only ever rises like a counter"
        } else {
            return Ok(());
        };

        Err(match self.advice_to_ignore() {
            Some(answer) if !is_alone => Error::ask(
                Point::Other,
                format!(
                    "{} {finding}, unlike the rest of its table, and needs a file of its own",
                    self.name
                ),
                answer,
            ),
            _ => Error::ask(
                Key::Counter,
                format!("{} {finding}", self.name),
                Advice::choices(Key::Counter),
            ),
        })
    }
}
