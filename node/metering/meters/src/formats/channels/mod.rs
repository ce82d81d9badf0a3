//! Readings of the standard formats, held per channel until it is clear which channels count the same energy.

mod counter;
mod overlap;

use std::collections::{BTreeMap, BTreeSet};

use crate::base::advice::Advice;
use crate::base::contradiction;
use crate::base::decision::{Point, Reason};
use crate::base::energy::{Energy, Flow, Unit};
use crate::base::error::{Error, Problem};
use crate::base::key::Key;
use crate::base::limits;
use crate::base::number::Decimal;
use crate::counters::CounterOptions;
use crate::heading::Heading;
use crate::heading::obis::Obis;
use crate::options::{Options, RegisterKind};
use crate::output::collector::Collector;
use crate::output::report::Report;
use crate::saved::Layout;
use overlap::Taken;

/// With more readings than this in memory, they are booked at the next boundary between meters.
const BATCH: usize = 1_000_000;
/// 1980 to 2200, in Unix seconds.
const PLAUSIBLE_TIMES: std::ops::Range<i64> = 315_532_800..7_258_118_400;
const HOUR: i64 = 3_600;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Direction {
    #[default]
    Drawn,
    FedIn,
    /// Drawn minus fed in.
    Net,
}

impl From<Flow> for Direction {
    fn from(flow: Flow) -> Self {
        match flow {
            Flow::Drawn => Self::Drawn,
            Flow::FedIn => Self::FedIn,
        }
    }
}

/// One series of readings of a meter.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Channel {
    pub(crate) meter: String,
    /// Channels of different circuits add up. Within a circuit, each direction counts once.
    pub(crate) circuit: String,
    pub(crate) direction: Direction,
    /// 0 is the total; different tariffs above 0 add up.
    pub(crate) tariff: u8,
    /// 0 is all the metered energy. Higher ones are parts of it, taken only where no lower one exists.
    pub(crate) measure: u8,
    /// Decides between channels that are equal in everything else; the lowest is taken.
    pub(crate) preference: u8,
    /// The file declares the numbers to be a counter's readings.
    pub(crate) is_counter: bool,
    /// The label of its values.
    pub(crate) label: String,
    /// Its name in messages.
    pub(crate) name: String,
    /// The device's serial number. After an exchange, the new one neither revises the old one's values nor
    /// continues its counter.
    pub(crate) device: String,
}

/// A reading as the file has it.
pub(crate) struct Raw {
    pub(crate) line: u64,
    /// Start and end in Unix seconds; equal for a counter's reading at one moment.
    pub(crate) span: (i64, i64),
    pub(crate) number: Decimal,
    pub(crate) unit: Unit,
    pub(crate) estimated: bool,
    /// When the value was issued. A later value replaces an earlier one for the same time.
    pub(crate) issued: Option<i64>,
}

#[derive(Clone, Copy)]
struct Reading {
    start: i64,
    end: i64,
    amount: Energy,
    line: u64,
    /// 0 if unknown.
    issued: i64,
    /// Index into [`Channels::files`].
    file: u32,
    estimated: bool,
}

impl Reading {
    fn seconds(&self) -> i64 {
        self.end - self.start
    }
}

/// Takes the readings of a file, or of all files in an archive, and books each energy once.
pub(crate) struct Channels<'a> {
    pub(crate) options: &'a Options,
    counters: &'a CounterOptions,
    pub(crate) report: &'a mut Report,
    into: Collector<'a>,
    places: BTreeMap<Channel, usize>,
    pending: Vec<Vec<Reading>>,
    held: usize,
    /// What has been booked, by meter and circuit.
    taken: BTreeMap<(String, String), Vec<Taken>>,
    opened: usize,
    /// Prefixes for problems: empty, or the name of a file in an archive.
    files: Vec<String>,
    /// `None` once the given direction fits a channel.
    opposed_flow: Option<Opposed<Flow>>,
    /// `None` once the given meter has named values without an id.
    opposed_meter: Option<Opposed<&'a str>>,
}

/// An option for the whole file, and the registers or meters that contradict it.
struct Opposed<T> {
    given: T,
    names: BTreeSet<String>,
}

impl<T> Opposed<T> {
    fn new(given: T) -> Self {
        let names = BTreeSet::new();
        Self { given, names }
    }
}

impl<'a> Channels<'a> {
    pub(crate) fn new(layout: &'a Layout, into: Collector<'a>, report: &'a mut Report) -> Self {
        Self {
            options: &layout.options,
            counters: &layout.counters,
            report,
            into,
            places: BTreeMap::new(),
            pending: Vec::new(),
            held: 0,
            taken: BTreeMap::new(),
            opened: 0,
            files: vec![String::new()],
            opposed_flow: layout.given_flow().map(Opposed::new),
            opposed_meter: layout.options.meter.as_deref().map(Opposed::new),
        }
    }

    /// The following readings come from this file of an archive.
    pub(crate) fn begin_file(&mut self, name: &str) {
        self.files.push(format!("{name}: "));
    }

    pub(crate) fn problem(&mut self, line: u64, reason: impl std::fmt::Display) {
        let reason = format!("{}{reason}", self.files[self.files.len() - 1]);
        self.report.problem(Problem { line, reason });
    }

    fn reject(&mut self, reading: &Reading, reason: &str) {
        self.report.problem(Problem {
            line: reading.line,
            reason: format!("{}{reason}", self.files[reading.file as usize]),
        });
    }

    /// The meter's id where the file has none.
    pub(crate) fn unnamed_meter(&mut self, file: &str) -> String {
        self.opposed_meter = None;
        let stem = crate::base::text::stem(file);
        let Some(meter) = &self.options.meter else {
            return self.report.called.insert(stem).clone();
        };

        if *meter != stem {
            self.report.assigned.insert(meter.clone());
        }
        meter.clone()
    }

    /// A register whose name the layout's `registers` may list. `default` is the format's own reading of it:
    /// a channel, the reason to skip it, or `None` if its direction is unknown.
    pub(crate) fn register(
        &mut self,
        meter: &str,
        name: &str,
        default: Option<Result<Channel, &str>>,
    ) -> Result<Option<Channel>, Error> {
        let separate = |direction| Channel {
            circuit: name.to_owned(),
            direction,
            ..Channel::default()
        };
        let told = |direction| match default.clone() {
            Some(Ok(channel)) => Ok(Channel { direction, ..channel }),
            _ => Ok(separate(direction)),
        };
        let channel = match (self.options.registers.get(name), &default, self.options.flow) {
            (Some(RegisterKind::Drawn), ..) => told(Direction::Drawn),
            (Some(RegisterKind::FedIn), ..) => told(Direction::FedIn),
            (Some(RegisterKind::Ignore), ..) => Err("the layout ignores it"),
            (None, Some(default), _) => default.clone(),
            (None, None, Some(flow)) => Ok(separate(flow.into())),
            (None, None, None) => {
                return Err(Error::ask(
                    Point::Registers(vec![name.to_owned()]),
                    format!("the register {name:?} of {meter} could be drawn or fed in"),
                    Advice::choices(Key::Flow).then(
                        ", or ",
                        Advice::layout(format!(
                            "registers = {{ {} = \"drawn\" }} (or \"fed-in\", \"ignore\")",
                            toml::Value::from(name)
                        )),
                    ),
                ));
            }
        };
        let name = if name.is_empty() { "energy" } else { name };
        Ok(match channel {
            Ok(channel) => Some(Channel {
                meter: meter.to_owned(),
                label: name.to_owned(),
                name: name.to_owned(),
                ..channel
            }),
            Err(reason) => {
                let is_stated = self.options.registers.contains_key(name);
                self.report.skip(
                    if is_stated { Reason::Stated } else { Reason::Known },
                    name,
                    reason,
                );
                None
            }
        })
    }

    /// A register that is named by an OBIS code, or by words.
    pub(crate) fn obis_register(&mut self, meter: &str, name: &str) -> Result<Option<Channel>, Error> {
        let heading = Heading::read(name);
        let channel = |flow: Flow| match (heading.obis, ObisFields::of(name)) {
            (Some(Obis::Energy(_, measure)), Some(fields)) => Channel {
                circuit: fields.circuit(),
                direction: flow.into(),
                tariff: fields.tariff,
                measure: measure as u8,
                preference: u8::MAX - fields.kind,
                is_counter: fields.kind == 8,
                ..Channel::default()
            },
            _ => Channel {
                circuit: name.to_owned(),
                direction: flow.into(),
                ..Channel::default()
            },
        };
        let default = if heading.is_derived() {
            Some(Err("not active energy drawn or fed in at the meter"))
        } else {
            heading.flow().map(|flow| Ok(channel(flow)))
        };
        self.register(meter, name, default)
    }

    /// The place to add a channel's readings to, valid until the next [`Self::boundary`].
    pub(crate) fn open(&mut self, mut channel: Channel) -> Result<usize, Error> {
        self.compare_with_options(&channel);
        if let Some(id) = self.options.meters.get(&channel.meter) {
            // Two meters under one id are two devices.
            let own = std::mem::replace(&mut channel.meter, id.clone());
            channel.device.insert_str(0, &own);
            if own != *id {
                self.report.assigned.insert(id.clone());
            }
        }

        let next = self.pending.len();
        let place = *self.places.entry(channel).or_insert(next);
        if place == next {
            self.opened += 1;
            limits::CHANNELS.check(self.opened)?;
            self.pending.push(Vec::new());
        }
        Ok(place)
    }

    fn compare_with_options(&mut self, channel: &Channel) {
        if let Some(opposed) = &mut self.opposed_flow {
            let fits = [Direction::Net, opposed.given.into()].contains(&channel.direction);
            if fits || self.options.registers.contains_key(&channel.name) {
                self.opposed_flow = None;
            } else {
                opposed.names.insert(channel.name.clone());
            }
        }

        if let Some(opposed) = &mut self.opposed_meter
            && channel.meter != opposed.given
            && !self.options.meters.contains_key(&channel.meter)
        {
            opposed.names.insert(channel.meter.clone());
        }
    }

    pub(crate) fn add(&mut self, place: usize, raw: &Raw) -> Result<(), Error> {
        let (start, end) = raw.span;
        if !PLAUSIBLE_TIMES.contains(&start) || end < start {
            self.problem(raw.line, "its time is not an interval between 1980 and 2200");
            return Ok(());
        }
        limits::check_reading(end - start)?;
        let Some(amount) = raw.unit.energy(raw.number, end - start) else {
            self.problem(raw.line, "more energy than any meter counts");
            return Ok(());
        };
        self.held += 1;
        limits::READINGS.check(self.held)?;
        if self.report.unit.is_none_or(Unit::is_power) {
            self.report.unit = Some(raw.unit);
        }
        self.pending[place].push(Reading {
            start,
            end,
            amount,
            line: raw.line,
            issued: raw.issued.unwrap_or(0),
            file: u32::try_from(self.files.len() - 1).unwrap_or(0),
            estimated: raw.estimated,
        });
        Ok(())
    }

    /// Another meter or file begins: a large file is booked in batches here, so that memory stays bounded.
    pub(crate) fn boundary(&mut self) -> Result<(), Error> {
        if self.held > BATCH { self.flush() } else { Ok(()) }
    }

    pub(crate) fn finish(mut self) -> Result<(), Error> {
        let of_flow = self.opposed_flow.take();
        let of_flow = of_flow.and_then(|flow| contradiction::of_registers(&flow.names, flow.given));
        let of_meter = self.opposed_meter.take();
        let of_meter = of_meter.and_then(|meter| contradiction::of_meter(&meter.names, meter.given));
        if let Some(refusal) = of_flow.or(of_meter) {
            return Err(refusal);
        }

        self.flush()?;
        self.into.finish(self.report);
        Ok(())
    }

    fn flush(&mut self) -> Result<(), Error> {
        let mut pending = std::mem::take(&mut self.pending);
        let mut circuits = BTreeMap::<_, Vec<_>>::new();
        for (channel, place) in std::mem::take(&mut self.places) {
            let key = (channel.meter.clone(), channel.circuit.clone());
            let readings = std::mem::take(&mut pending[place]);
            circuits.entry(key).or_default().push((channel, readings));
        }
        self.held = 0;
        let mut labels = BTreeMap::<_, Vec<Reading>>::new();
        for (key, channels) in circuits {
            let mut taken = self.taken.remove(&key).unwrap_or_default();
            limits::METER_CHANNELS.check(channels.len() + taken.len())?;
            let channels = counter::amounts(channels, self)?;
            for (channel, readings) in overlap::once_each(channels, &mut taken, self) {
                match channel.direction {
                    Direction::Drawn => self.into.declare(&channel.meter, &channel.label, Flow::Drawn),
                    Direction::FedIn => self.into.declare(&channel.meter, &channel.label, Flow::FedIn),
                    Direction::Net => {}
                }
                let label = labels.entry((channel.meter, channel.label)).or_default();
                label.extend(readings);
            }
            self.taken.insert(key, taken);
        }
        // The collector checks this too, but only after it has spread the readings before the limit.
        let mut spread = limits::Spread::default();
        labels
            .values()
            .flatten()
            .try_for_each(|one| spread.add(one.seconds()))?;
        let zone = crate::base::zone::named(&self.report.zone);
        self.into.use_zone(zone.unwrap_or(jiff::tz::TimeZone::UTC));
        for ((meter, label), readings) in labels {
            self.book(&meter, &label, readings);
        }
        self.into.check_limits()
    }

    fn book(&mut self, meter: &str, label: &str, mut readings: Vec<Reading>) {
        readings.sort_by_key(|reading| reading.start);
        let Some(step) = readings.get(readings.len() / 2).map(Reading::seconds) else {
            return;
        };
        if self.report.step == 0 || step < self.report.step {
            self.report.step = step;
        }
        for run in readings.chunk_by(|one, next| (one.end, one.issued) == (next.start, next.issued)) {
            if run[0].issued != 0 {
                let span = (run[0].start, run[run.len() - 1].end);
                self.report.issued.add(meter, label, span, run[0].issued);
            }
        }
        let series = self.into.series(meter, label);
        let before = self.into.gross(series);
        for one in readings {
            let span = (one.start, one.end);
            if let Err(twice) = self.into.add(series, span, one.amount, one.estimated, one.line) {
                self.reject(&one, &twice.problem(one.line).reason);
            }
        }
        *self.report.energy_of.entry(label.to_owned()).or_default() += self.into.gross(series) - before;
    }
}

/// The fields of an OBIS code `a-b:c.d.e` that tell apart registers of the same direction.
pub(crate) struct ObisFields {
    input: u8,
    kind: u8,
    tariff: u8,
}

impl ObisFields {
    pub(crate) fn of(name: &str) -> Option<Self> {
        name.split([' ', '*']).find_map(|word| {
            let (prefix, code) = word.rsplit_once(':').unwrap_or(("", word));
            let mut fields = code.split('.').map(|field| field.parse::<u8>().ok());
            fields.next()??;
            let kind = fields.next()??;
            let input = prefix.rsplit_once('-').and_then(|(_, input)| input.parse().ok());
            Some(Self {
                input: input.unwrap_or(0),
                kind,
                tariff: fields.next().flatten().unwrap_or(0),
            })
        })
    }

    /// Mean or instantaneous power.
    pub(crate) fn is_power(&self) -> bool {
        matches!(self.kind, 4 | 5 | 7)
    }

    /// Inputs 2 to 64 are further meters; the others are different names for the first.
    fn circuit(&self) -> String {
        match self.input {
            2..=64 => self.input.to_string(),
            _ => String::new(),
        }
    }
}
