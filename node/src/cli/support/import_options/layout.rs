//! Command-line options that describe a file.

use std::path::PathBuf;

use causes::Failure;
use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser as _};
use meters::{CountAt, MaxKw, Options};
use toml::{Table, Value};

#[derive(Debug, Args)]
pub(in crate::cli) struct Layout {
    /// The time zone of times without an offset, such as Europe/Vienna, or UTC-6 for a file without summer
    /// time.
    #[arg(long, visible_alias = "zone", value_name = "NAME", allow_hyphen_values = true, value_parser = zone)]
    pub(in crate::cli) time_zone: Option<String>,
    /// Whether a timestamp is the start or the end of its interval.
    #[arg(long, value_name = "END", value_parser = ["start", "end"])]
    stamp: Option<String>,
    /// Whether a period between two dates without times includes the second.
    #[arg(long, value_name = "BOOL")]
    inclusive_end: Option<bool>,
    /// How to read 03/04/2026.
    #[arg(long, value_name = "ORDER", value_parser = ["day-first", "month-first"])]
    dates: Option<String>,
    /// How times are written, in the notation of strptime, such as "%d/%m/%Y %I %p".
    #[arg(long, value_name = "FORMAT")]
    time_format: Option<String>,
    /// The decimal mark.
    #[arg(long, value_name = "MARK", value_parser = ["comma", "point"])]
    decimal: Option<String>,
    /// The unit of the values.
    #[arg(long, value_name = "UNIT", value_parser = ["Wh", "kWh", "MWh", "Ws", "W", "kW", "MW"])]
    unit: Option<String>,
    /// The direction of the energy, where the file names none. It doesn't say which columns count.
    #[arg(long, value_name = "WAY", value_parser = ["drawn", "fed-in"])]
    flow: Option<String>,
    /// The length of an interval.
    #[arg(long, value_name = "MINUTES", value_parser = clap::value_parser!(u16).range(1..=1440))]
    step_minutes: Option<u16>,
    /// The numbers are a counter's readings. With --counter=false, each is the amount of one interval.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    counter: Option<bool>,
    /// A counter's highest plausible power; a steeper rise is not counted. By default it is derived from the
    /// readings.
    #[arg(long, value_name = "KW", allow_negative_numbers = true)]
    max_kw: Option<MaxKw>,
    /// Whether a counter restarts routinely, such as each day or charging session.
    #[arg(long, value_name = "BOOL")]
    restarts: Option<bool>,
    /// When a row's count was read. Hourly statistics give an interval's start with the count at its end.
    #[arg(long, value_name = "WHEN", value_parser = PossibleValuesParser::new(["row-time", "interval-end"]).try_map(|text| text.parse::<CountAt>()))]
    count_at: Option<CountAt>,
    /// Each power holds until the next row.
    #[arg(long)]
    hold: bool,
    /// The meter's id, where the file has none. A layout's `meters` replaces a file's id.
    #[arg(long, value_name = "ID")]
    meter: Option<String>,
    /// The peak power of a normalised profile.
    #[arg(long, value_name = "KW")]
    peak_kw: Option<String>,
    /// The first day of a profile that has no dates or no years, such as 2026-05-12. Numbers without times
    /// also need --step-minutes.
    #[arg(long, value_name = "DAY")]
    first_day: Option<String>,
    /// A TOML file with these options and the role of each column: see docs/reference/layouts.md.
    #[arg(long, value_name = "FILE")]
    layout: Option<PathBuf>,
    /// Read only by a saved or known layout, or a standard format.
    #[arg(long)]
    strict: bool,
    /// Stop at a guess, and print a draft layout with the open points. An import always does.
    #[arg(id = "no_guess", long = "no-guess")]
    _no_guess: bool,
}

/// A layout keeps the zone as it was written.
fn zone(text: &str) -> Result<String, &'static str> {
    session::zone::parse(text).map(|_| text.to_owned())
}

impl Layout {
    /// The flags over a layout from a community's file. `--layout` replaces all of that but its meter, zone
    /// and strictness.
    pub(in crate::cli) fn over(&self, base: &meters::Layout) -> Result<meters::Layout, Failure> {
        let mut given = self.options()?;
        let mut base = base.clone();
        if self.layout.is_none() {
            base.options = given.options.or(base.options);
            self.apply_further_flags(&mut base);
            return Ok(base);
        }
        given.options.meter = given.options.meter.or(base.options.meter);
        given.options.usual_zone = base.options.usual_zone;
        given.strict = base.strict;
        Ok(given)
    }

    /// The flags that are no part of [`Options`].
    fn apply_further_flags(&self, layout: &mut meters::Layout) {
        layout.prefers_grid = true;
        layout.has_meter_flag = self.meter.is_some();
        let counters = &mut layout.counters;
        counters.max_kw = self.max_kw.or(counters.max_kw);
        counters.restarts = self.restarts.or(counters.restarts);
        counters.count_at = self.count_at.or(counters.count_at);
        layout.hold = self.hold.then_some(true).or(layout.hold);
        layout.inclusive_end = self.inclusive_end.or(layout.inclusive_end);
        layout.time_format = self.time_format.clone().or(layout.time_format.take());
    }

    /// The flags, completed by the layout file.
    pub(in crate::cli) fn options(&self) -> Result<meters::Layout, Failure> {
        let texts = [
            ("time_zone", &self.time_zone),
            ("stamp", &self.stamp),
            ("dates", &self.dates),
            ("decimal", &self.decimal),
            ("unit", &self.unit),
            ("flow", &self.flow),
            ("meter", &self.meter),
            ("peak_kw", &self.peak_kw),
            ("first_day", &self.first_day),
        ];
        let said = texts
            .into_iter()
            .filter_map(|(name, text)| Some((name.to_owned(), Value::String(text.clone()?))));
        let mut said: Table = said.collect();
        if let Some(minutes) = self.step_minutes {
            said.insert("step_minutes".to_owned(), i64::from(minutes).into());
        }
        if let Some(is_counter) = self.counter {
            said.insert("counter".to_owned(), is_counter.into());
        }
        let said: Options = Value::Table(said)
            .try_into()
            .map_err(|error: toml::de::Error| Failure::usage(error.message().to_owned()))?;
        let mut layout = meters::Layout::default();
        if let Some(path) = &self.layout {
            let wrong =
                |error: &dyn std::fmt::Display| Failure::usage(format!("{}: {error}", path.display()));
            let text = gridseal_table::toml_file::read(path).map_err(|error| wrong(&error))?;
            layout = meters::Layout::from_toml(&text).map_err(|error| wrong(&error))?;
        }
        layout.options = said.or(layout.options);
        layout.strict = self.strict;
        self.apply_further_flags(&mut layout);
        Ok(layout)
    }
}
