//! Assigns values to registers, and checks the inferred direction and counter mode against them.

use std::collections::BTreeMap;

use crate::base::energy::{Flow, Unit};
use crate::base::error::Error;
use crate::heading::rank::{Form, Rank};
use crate::heading::{Heading, flow_of_title};
use crate::layout::{Layout, RowMeaning, RowType, Series, Tally, TimeColumns, counter};
use crate::output::report::Report;
use crate::table::booking::{Booking, Source};
use crate::table::register::{Output, Register, RegisterSettings};

/// Where a register's direction comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Basis {
    /// The user or a known layout.
    Stated,
    /// A heading or a register.
    Named,
    /// A word that portals use for both directions.
    Ambiguous,
    /// Nothing says it.
    Default,
}

/// One register of a meter.
struct Place {
    register: Register,
    name: String,
    basis: Basis,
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
    /// For each series the places of its energy and of its power.
    places: Vec<[Option<usize>; 2]>,
}

impl Kind {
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
        }
    }

    /// The number of a row's type.
    pub(super) fn kind(&mut self, layout: &Layout, cells: &[String], report: &mut Report) -> usize {
        self.key.clear();
        self.key
            .extend(RowType::cells(&layout.descriptors, cells).flat_map(|cell| [cell, "\0"]));
        let likely = self.kinds.get(self.last).map(|last| last.successor);
        let kind = likely
            .filter(|likely| self.kinds[*likely].key == self.key)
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
            report.skip(what, *reason);
        }
        self.keys.insert(self.key.clone(), self.kinds.len());
        self.kinds.push(Kind {
            key: self.key.clone(),
            successor: self.kinds.len(),
            last_line: 0,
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
        // A meter may be named after what it counts: `sensor.energy_export`.
        let by_name = if own.is_some() {
            Heading::read(meter).flow()
        } else {
            flow_of_title(meter)
        };
        let (flow, basis) = match (of_row, series.flow, by_name) {
            (Some(flow), ..) if is_stated => (flow, Basis::Stated),
            (_, Some(flow), _) if series.is_flow_stated && of_row.is_none_or(|own| own == flow) => {
                (flow, Basis::Stated)
            }
            (Some(flow), ..) | (None, Some(flow), _) if Heading::read(name).is_ambiguous() => {
                (flow, Basis::Ambiguous)
            }
            (Some(flow), ..) | (None, Some(flow), _) => (flow, Basis::Named),
            (None, None, flow) => (flow.unwrap_or(Flow::Drawn), Basis::Default),
        };
        if basis == Basis::Default || basis == Basis::Ambiguous && of_row.is_none() && flow == Flow::FedIn {
            let whose = by_name
                .filter(|_| basis == Basis::Default)
                .map(|_| format!(" of {meter}"))
                .unwrap_or_default();
            match flow {
                Flow::Drawn => out.report.assume(
                    format!("positive values of {name}{whose} are drawn"),
                    "--flow fed-in",
                ),
                Flow::FedIn => out
                    .report
                    .assume(format!("{name}{whose} is fed in"), "--flow drawn"),
            }
        }
        let is_added = self.is_listed && label.is_empty() && adds_to_energy(out.layout, series);
        if is_added {
            out.report.assume(
                format!("{name} is a further load, which adds to the energy"),
                "a layout that ignores it",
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
            is_compared: !(is_counter || series.is_listed && series.spare_for.is_some()),
            is_explained: series.spare_for.is_some() && (series.is_listed || is_counter || unit.is_power())
                || unit.is_power() && Heading::read(name).is_peak(),
            adds: series.is_listed || Heading::read(name).is_part() || Heading::read(&series.label).is_part(),
        });
        Place {
            register: Register::new(RegisterSettings {
                source,
                flow,
                positive_is_fed_in: series.positive_is_fed_in,
                is_counter,
            }),
            name: if own.is_some() {
                format!("{name} of {meter}")
            } else {
                name.to_owned()
            },
            basis: if series.spare_for.is_some() {
                Basis::Stated
            } else {
                basis
            },
            is_power: unit.is_power(),
            key: [row.name(), row.meter.clone()]
                .into_iter()
                .find(|key| !key.is_empty()),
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
        let mut out = Output {
            layout,
            booking,
            report,
        };
        self.places
            .iter_mut()
            .for_each(|place| place.register.finish(&mut out));
        let is_alone = self.places.len() == 1;
        self.places.iter().try_for_each(|place| {
            place
                .check_direction(layout, is_alone)
                .and_then(|()| place.check_counter(layout, is_alone))
        })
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
    fn answer(&self, says: &str) -> Option<String> {
        let key = toml::Value::from(self.key.as_deref()?);
        Some(format!("--layout FILE with registers = {{ {key} = \"{says}\" }}"))
    }

    /// `is_alone` if the table has no other register.
    fn check_direction(&self, layout: &Layout, is_alone: bool) -> Result<(), Error> {
        const SOLAR: &str = "and peaks at noon like a solar roof, so it may be fed in rather than drawn";
        let daily = &self.register.daily;
        let solar = |at_night| (format!("is {at_night} at night {SOLAR}"), "fed-in", "drawn");
        let (finding, likely, other) = match (self.register.meaning.flow, self.basis) {
            (Flow::Drawn, Basis::Default | Basis::Ambiguous) if daily.is_diurnal() => solar("zero"),
            (Flow::Drawn, Basis::Default | Basis::Ambiguous) if daily.is_solar_with_trickle() => {
                solar("almost zero")
            }
            // UTC says nothing about where the meter is.
            (Flow::Drawn, Basis::Default | Basis::Ambiguous)
                if layout.zone == "UTC" && daily.is_solar_anywhere() =>
            {
                solar("zero")
            }
            (Flow::Drawn, Basis::Named) if is_alone && daily.is_solar() => solar("zero"),
            (Flow::FedIn, Basis::Ambiguous) if is_alone && daily.runs_at_night() => {
                let finding = "flows at night too, so it may be drawn rather than fed in";
                (finding.to_owned(), "drawn", "fed-in")
            }
            _ => return Ok(()),
        };
        let has_own_flow =
            self.basis != Basis::Default && self.key.as_ref().is_some_and(|key| self.name.starts_with(key));
        Err(match self.answer(likely).filter(|_| !is_alone || has_own_flow) {
            Some(answer) => Error::ask(
                format!("{} {finding} (if not, write \"{other}\")", self.name),
                answer,
            ),
            None if is_alone => Error::ask(
                format!("{} {finding}", self.name),
                format!("--flow {likely} or --flow {other}"),
            ),
            None => Error::ask(
                format!("{} {finding}", self.name),
                "--flow drawn if all was drawn, or --layout FILE with `columns` that give each column's flow",
            ),
        })
    }

    fn check_counter(&self, layout: &Layout, is_alone: bool) -> Result<(), Error> {
        let (trend, is_counter) = (&self.register.trend, self.register.meaning.is_counter);
        let finding = match is_counter {
            _ if layout.counters.is_stated || matches!(layout.when, TimeColumns::Day { .. }) => return Ok(()),
            true if trend.is_erratic() && trend.falls >= 8 => "falls too often for a counter",
            false if trend.is_clearly_a_counter() && !self.is_power => "only ever rises like a counter",
            _ => return Ok(()),
        };
        Err(match self.answer("ignore").filter(|_| !is_alone) {
            Some(answer) => Error::ask(
                format!(
                    "{} {finding}, unlike the rest of its table, and needs a file of its own",
                    self.name
                ),
                answer,
            ),
            None => Error::ask(format!("{} {finding}", self.name), counter::ANSWER),
        })
    }
}
