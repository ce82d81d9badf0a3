//! Assigns values to registers, and checks the inferred direction and counter mode against them.

use std::collections::BTreeMap;

use super::direction::{self, Direction};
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

/// After this many values, a table's counters book a part of their readings.
const PART: usize = if cfg!(test) { 3_000 } else { 500_000 };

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
    /// The type of the row that followed it last time. Files go through their types in turn, or finish one before the next.
    successor: usize,
    pub(super) row: RowType,
    pub(super) last_line: u64,
    /// One for each check that spans rows.
    pub(super) tallies: Vec<Tally>,
    counts: Result<RowMeaning, String>,
    /// If its rows are of a battery or the grid: the types of row that a number other than 0 in them puts in doubt.
    pub(super) doubts: Vec<String>,
    /// For each series the places of its energy and of its power.
    places: Vec<[Option<usize>; 2]>,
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

    /// The unit that the register names; `None` if such rows are skipped.
    #[expect(clippy::option_option, reason = "a register need not name a unit")]
    pub(super) fn unit(&self) -> Result<Option<Option<Unit>>, String> {
        match &self.counts {
            Ok(RowMeaning::Energy { unit, .. }) => Ok(Some(*unit)),
            Ok(RowMeaning::Nothing { .. }) => Ok(None),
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
    /// Whether the user has listed the columns of values.
    is_listed: bool,
    /// By the cells that tell rows apart.
    keys: BTreeMap<String, usize>,
    key: String,
    /// The type of the last row.
    last: usize,
    pub(super) kinds: Vec<Kind>,
    places: Vec<Place>,
    /// Rows that differ only in what the label leaves out share a place.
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
        let counts = layout.registers.counts(&row);
        if let Ok(RowMeaning::Nothing { what, reason }) = &counts {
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
            counts,
            places: vec![[None; 2]; layout.series.len()],
        });
        self.kinds.len() - 1
    }

    /// The register of a type of row in a series. `heading` is that of its column.
    #[inline]
    pub(super) fn register(
        &mut self,
        (kind, series): (usize, usize),
        unit: Unit,
        heading: &str,
        out: &mut Output<'_, '_, '_>,
    ) -> &mut Register {
        self.values += 1;
        let form = usize::from(unit.is_power());
        let place = self.kinds[kind].places[series][form].unwrap_or_else(|| {
            let place = self.open(kind, &out.layout.series[series], unit, heading, out);
            let next = self.places.len();
            let at = *self
                .shared
                .entry((place.register.meaning.source, series))
                .or_insert(next);
            self.places.extend((at == next).then_some(place));
            self.kinds[kind].places[series][form] = Some(at);
            at
        });
        &mut self.places[place].register
    }

    /// The register of a type of row in a series of power, if it has had a value.
    pub(super) fn power_register(&mut self, kind: usize, series: usize) -> Option<&mut Register> {
        Some(&mut self.places[self.kinds[kind].places[series][1]?].register)
    }

    /// For each series, the register of its energy in the last row's type, if it has had a value.
    pub(super) fn energy_registers(&mut self) -> impl Iterator<Item = Option<&mut Register>> {
        let mut all: Vec<_> = (self.places.iter_mut())
            .map(|place| Some(&mut place.register))
            .collect();
        (self.kinds[self.last].places.iter()).map(move |[energy, _]| all[(*energy)?].take())
    }

    /// The type of the last row.
    pub(super) fn last_kind(&mut self) -> Option<&mut Kind> {
        self.kinds.get_mut(self.last)
    }

    #[cold]
    fn open(
        &self,
        kind: usize,
        series: &Series,
        unit: Unit,
        heading: &str,
        out: &mut Output<'_, '_, '_>,
    ) -> Place {
        let Kind { row, counts, .. } = &self.kinds[kind];
        let (of_row, is_stated, label, rank) = match counts {
            Ok(RowMeaning::Energy {
                flow,
                is_stated,
                label,
                rank,
                ..
            }) => (*flow, *is_stated, label.as_str(), *rank),
            _ => (None, false, "", Rank::default()),
        };
        let own = Some(&row.meter)
            .filter(|meter| !meter.is_empty())
            .or(series.meter.as_ref());
        let meter = own.unwrap_or(&self.meter);
        if own.is_none() && self.is_after_file {
            out.report.called = Some(meter.clone());
        }
        let name = [label, heading, "the table"]
            .into_iter()
            .find(|name| !name.is_empty())
            .unwrap_or_default();
        let key = [row.name(), row.meter.clone()]
            .into_iter()
            .find(|key| !key.is_empty());
        let clues = direction::Clues {
            series,
            of_row: of_row.map(|flow| (flow, is_stated)),
            name,
            heading,
            key: key.as_deref(),
            meter,
            has_own_meter: own.is_some(),
        };
        let direction = clues.decide(out.layout, out.report);
        let flow = direction.flow;
        let is_added = self.is_listed && label.is_empty() && adds_to_energy(out.layout, series);
        if is_added {
            out.report.decide(
                Assumption::inferred(
                    Point::Other,
                    format!("{name} is a further load, which adds to the energy"),
                    Advice::words("a layout that ignores it"),
                )
                .because(Reason::Stated),
            );
        }
        let is_energy_beside =
            |other: &Series| !other.is_power() && (other.flow, &other.meter) == (series.flow, &series.meter);
        if series.is_power()
            && !is_added
            && series.spare_for.is_none()
            && out.layout.series.iter().any(is_energy_beside)
        {
            let what = format!("{name} is the power of the energy beside it");
            out.report.decide(
                Assumption::inferred(Point::Other, what, Advice::layout("a `meter` for each column"))
                    .strict(Strict::Passes),
            );
        }
        let rank = Rank {
            is_daily: out.layout.is_daily,
            measure: rank.measure.max(series.rank.measure),
            form: if unit.is_power() && !is_added {
                Form::Power
            } else {
                rank.form.max(series.rank.form.min(Form::Counter))
            },
            is_part: rank.is_part || series.rank.is_part,
            ..rank
        };
        let has_both_ways = !label.is_empty()
            && of_row.is_none()
            && out
                .layout
                .series
                .iter()
                .any(|other| other.flow != series.flow && other.meter == series.meter);
        let is_counter = !unit.is_power()
            && out
                .layout
                .counters
                .has(series.spare_for.unwrap_or(series.column), &row.register);
        out.booking.awaits_counters |= is_counter;
        let source = out.booking.source(Source {
            meter: meter.clone(),
            label: match (label, series.label.as_str()) {
                ("", "") => "energy".to_owned(),
                ("", own) | (own, "") => own.to_owned(),
                // A register that is a tariff, beside a column for each direction.
                (register, own) if has_both_ways => format!("{own} {register}"),
                (register, _) => register.to_owned(),
            },
            heading: heading.to_owned(),
            register: row.name(),
            name: if rank.form == Form::Power && !label.is_empty() && !name.contains('W') {
                format!("{name} in {unit}")
            } else {
                name.to_owned()
            },
            flow,
            rank,
            table: self.table,
            may_have_sums: out.layout.step <= 3_600
                && matches!(out.layout.when, TimeColumns::Between(..))
                && !is_counter,
            is_compared: !(is_counter || series.is_listed && series.spare_for.is_some()),
            is_explained: series.spare_for.is_some() && (series.is_listed || is_counter || unit.is_power())
                || unit.is_power() && Heading::read(name).is_peak(),
            adds: series.is_listed || Heading::read(name).is_part() || Heading::read(&series.label).is_part(),
        });
        Place {
            register: Register::new(RegisterSettings {
                source,
                flow,
                // Where a column's consumption is inverted, its rows of feed-in may have either sign.
                positive_is_fed_in: series
                    .positive_is_fed_in
                    .filter(|_| flow == Flow::Drawn || series.flow == Some(flow)),
                is_counter,
            }),
            name: if own.is_some() {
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
        if self.values >= PART && out.booking.awaits_counters {
            self.values = 0;
            self.places
                .iter_mut()
                .for_each(|place| place.register.book_part(out));
            out.booking.follow_counters(out.report);
        }
    }

    /// Books the last values, and asks where the numbers contradict what was inferred.
    pub(super) fn finish(
        mut self,
        layout: &Layout,
        booking: &mut Booking<'_, '_>,
        report: &mut Report,
    ) -> Result<(), Error> {
        let tallies = self
            .kinds
            .iter_mut()
            .flat_map(|kind| kind.tallies.iter_mut().zip(&layout.checks.across_rows));
        let refuted = tallies.filter_map(|(tally, check)| Some((tally.finish(check, layout.step)?, check)));
        if let Some((line, check)) = refuted.min_by_key(|(line, _)| *line) {
            return Err(layout.checks.question(check, line));
        }
        for kind in &self.kinds {
            for (tally, check) in kind.tallies.iter().zip(&layout.checks.across_rows) {
                layout.checks.review_balance(check, &tally.house, report)?;
            }
        }
        let mut out = Output {
            layout,
            booking,
            report,
        };
        // A counter may still hold many readings, and a fallback must come after the values that take precedence over it.
        self.places.sort_by_key(|place| place.rank);
        self.places
            .iter_mut()
            .for_each(|place| place.register.finish(&mut out));
        booking.follow_counters(report);
        booking.awaits_counters = false;
        let is_alone = self.places.len() == 1;
        let shapes: Vec<_> = self
            .places
            .iter()
            .map(|place| (place.name.as_str(), &place.direction, &place.register.daily))
            .collect();
        direction::check(&shapes, layout, report)?;
        self.places
            .iter()
            .try_for_each(|place| place.check_counter(layout, is_alone))
    }
}

/// Whether a column of power names another load than its meter's columns of energy, as `Wallbox (kW)` does beside `Import (kWh)`.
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
    fn answer(&self, says: &str) -> Option<Advice> {
        let key = toml::Value::from(self.key.as_deref()?);
        Some(Advice::layout(format!("registers = {{ {key} = \"{says}\" }}")))
    }

    fn check_counter(&self, layout: &Layout, is_alone: bool) -> Result<(), Error> {
        let trend = &self.register.trend;
        let is_counter = self.register.meaning.is_counter;
        let finding = match is_counter {
            _ if layout.counters.is_stated || matches!(layout.when, TimeColumns::Day { .. }) => return Ok(()),
            true if trend.is_erratic() && trend.falls >= 8 => "falls too often for a counter",
            false if trend.is_clearly_a_counter() && !self.is_power => "only ever rises like a counter",
            _ => return Ok(()),
        };
        Err(match self.answer("ignore").filter(|_| !is_alone) {
            Some(answer) => Error::ask(
                Point::Other,
                format!(
                    "{} {finding}, unlike the rest of its table, and needs a file of its own",
                    self.name
                ),
                answer,
            ),
            None => Error::ask(
                Key::Counter,
                format!("{} {finding}", self.name),
                Advice::choices(Key::Counter),
            ),
        })
    }
}
