//! Decides a register's direction, and asks if its daily shape contradicts that. A shape never supplies the
//! answer.

use std::collections::BTreeSet;

use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Key, Point, Reason, Strict};
use crate::base::energy::Flow;
use crate::base::error::Error;
use crate::heading::{Heading, flow_of_title};
use crate::layout::shape::Daily;
use crate::layout::{Layout, Series};
use crate::output::report::Report;

/// A key with this many digits is the number of a meter, and not a name.
const MIN_ID_DIGITS: usize = 6;

/// Where a direction comes from. The weaker that is, the less evidence raises a question.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Basis {
    /// The user or a known layout.
    Stated,
    /// An unambiguous heading, register or name of a meter.
    Named,
    /// Words that usually mean this direction, such as `delivered`.
    Usual,
    /// A word that is as common for either direction.
    Ambiguous,
    /// Nothing in the file.
    Default,
}

pub(super) struct Direction {
    pub(super) flow: Flow,
    basis: Basis,
    meter: String,
    /// It is a tariff, which may apply only by day.
    is_part: bool,
    /// Where a layout states it for this register alone.
    point: Point,
    /// Whether `flow` in a layout would override it.
    follows_option: bool,
}

/// All that may tell a register's direction.
pub(super) struct Clues<'a> {
    pub(super) series: &'a Series,
    /// The direction of its type of row.
    pub(super) row_flow: Option<Flow>,
    /// Whether a layout states that.
    pub(super) is_row_flow_stated: bool,
    /// Its register, or else its heading.
    pub(super) name: &'a str,
    pub(super) heading: &'a str,
    /// Its entry in a layout's `registers`.
    pub(super) key: Option<&'a str>,
    pub(super) meter: &'a str,
    /// Whether a column or a heading names the meter, and not the file's name or a title.
    pub(super) has_own_meter: bool,
}

impl Clues<'_> {
    pub(super) fn decide(&self, layout: &Layout, report: &mut Report) -> Direction {
        let Self {
            series,
            name,
            meter,
            row_flow,
            ..
        } = *self;
        let words = Some(Heading::read(name))
            .filter(|words| words.flow().is_some())
            .unwrap_or_else(|| Heading::read(&series.label));
        let is_stated = row_flow.is_some() && self.is_row_flow_stated
            || series.is_flow_stated && row_flow.is_none_or(|own| Some(own) == series.flow);
        let own_point = self.own_point(layout);
        let point = if self.is_uniform(layout) {
            Key::Flow.into()
        } else {
            own_point.clone()
        };

        let (flow, basis) = match row_flow.or(series.flow) {
            Some(flow) if is_stated || series.spare_for.is_some() => {
                report.settle(
                    if is_stated { Reason::Stated } else { Reason::Known },
                    "whether energy is drawn or fed in",
                );
                // A guess that a layout has saved is still checked against the shape.
                let is_saved_guess = series.is_flow_saved
                    && row_flow.is_none()
                    && words.flow() == Some(flow)
                    && flow == Flow::Drawn
                    && words.has_doubtful_flow();
                let basis = if is_saved_guess {
                    Basis::Usual
                } else {
                    Basis::Stated
                };
                (flow, basis)
            }
            Some(flow) if Heading::read(name).is_ambiguous() => {
                // Detection has recorded the other cases.
                if row_flow.is_none() && flow == Flow::FedIn {
                    report.decide(assumption(point, name, flow));
                }
                (flow, Basis::Ambiguous)
            }
            Some(flow) if words.has_doubtful_flow() => {
                report.decide(Assumption::guess(point, format!("{name} is {}", in_words(flow))));
                (flow, Basis::Usual)
            }
            Some(flow) => {
                report.settle(Reason::Known, "whether energy is drawn or fed in");
                (flow, Basis::Named)
            }
            None => self.by_meter(point, report),
        };

        // The option would contradict such a heading.
        let is_named_by_heading = basis == Basis::Named && Heading::read(self.heading).flow().is_some();
        Direction {
            flow,
            basis,
            meter: meter.to_owned(),
            is_part: words.is_part(),
            point: own_point,
            follows_option: row_flow.is_none() && !is_named_by_heading,
        }
    }

    /// Where a layout states the direction of this register alone.
    fn own_point(&self, layout: &Layout) -> Point {
        let is_only_series = layout.series.len() == 1;
        match self.key {
            Some(key) if self.row_flow.is_some() || is_only_series => Point::Registers(vec![key.to_owned()]),
            _ if self.heading.is_empty() && is_only_series => Key::Flow.into(),
            _ => Point::Columns(vec![self.heading.to_owned()]),
        }
    }

    /// Whether one `flow` is likely to fit the whole table. Meters with names instead of numbers often differ
    /// in their direction.
    fn is_uniform(&self, layout: &Layout) -> bool {
        let is_id = |key: &str| key.bytes().filter(u8::is_ascii_digit).count() >= MIN_ID_DIGITS;
        self.row_flow.is_none() && layout.series.len() == 1 && self.key.is_none_or(is_id)
    }

    /// A meter may be named after what it counts: `sensor.energy_export`.
    fn by_meter(&self, point: Point, report: &mut Report) -> (Flow, Basis) {
        let words = Heading::read(self.meter);
        let flow = if self.has_own_meter {
            words.flow()
        } else {
            flow_of_title(self.meter)
        };
        let Some(flow) = flow else {
            report.decide(assumption(point, self.name, Flow::Drawn));
            return (Flow::Drawn, Basis::Default);
        };

        let is_known = self.has_own_meter && words.has_direction_word() && !words.has_doubtful_flow();
        let point = self
            .key
            .map_or(point, |key| Point::Registers(vec![key.to_owned()]));
        report.decide(
            assumption(point, &format!("{} of {}", self.name, self.meter), flow)
                .because(Reason::Known.only_if(is_known)),
        );
        (flow, if is_known { Basis::Named } else { Basis::Default })
    }
}

fn in_words(flow: Flow) -> &'static str {
    match flow {
        Flow::Drawn => "drawn",
        Flow::FedIn => "fed in",
    }
}

fn assumption(point: Point, name: &str, flow: Flow) -> Assumption {
    let (what, flag) = match flow {
        Flow::Drawn => (
            format!("positive values of {name} are drawn"),
            Advice::set(Key::Flow, "fed-in"),
        ),
        Flow::FedIn => (format!("{name} is fed in"), Advice::set(Key::Flow, "drawn")),
    };
    match point {
        Point::Key(_) => Assumption::inferred(point, what, flag),
        _ => Assumption::guess(point, what).strict(Strict::NeedsKnownLayout),
    }
}

/// A register's name, direction and mean day.
pub(super) struct Shape<'a> {
    pub(super) name: &'a str,
    pub(super) direction: &'a Direction,
    pub(super) daily: &'a Daily,
}

/// Asks about all registers of a table whose shape contradicts their direction.
pub(super) fn check(all: &[Shape<'_>], layout: &Layout, report: &mut Report) -> Result<(), Error> {
    // UTC says nothing about where the meter is.
    let is_anywhere = layout.zone == "UTC" && layout.bare_offset.unwrap_or(0) == 0;
    let doubtful: Vec<&Shape<'_>> = all
        .iter()
        .filter(|one| is_contradicted(one, all, is_anywhere))
        .collect();
    let Some(first) = doubtful.first() else {
        for shape in all {
            let own = shape.direction;
            if (own.flow, own.basis) == (Flow::Drawn, Basis::Named) && !own.is_part && shape.daily.is_solar()
            {
                report.decide(Assumption::guess(
                    own.point.clone(),
                    format!("{} is drawn, although it follows the sun", shape.name),
                ));
            }
        }
        return Ok(());
    };

    let name = first.name;
    let finding = match first.direction.flow {
        Flow::Drawn => format!(
            "{name} could be drawn or fed in: it is almost zero for half of the day and peaks like a solar roof"
        ),
        Flow::FedIn => format!("{name} could be drawn or fed in: it flows at night too"),
    };
    if all.len() == 1 && first.direction.follows_option {
        return Err(Error::ask(Key::Flow, finding, Advice::choices(Key::Flow)));
    }

    // If one direction of a meter is wrong, the other probably is too.
    let mut point = first.direction.point.clone();
    for Shape { direction, .. } in all {
        if doubtful
            .iter()
            .any(|other| other.direction.meter == direction.meter)
        {
            point.extend(direction.point.clone());
        }
    }
    let advice = advice_to_state_flows(&point);
    Err(Error::ask(point, finding, advice))
}

fn advice_to_state_flows(point: &Point) -> Advice {
    let Point::Registers(names) = point else {
        return Advice::layout("`columns` that give each column's flow");
    };
    let entries: Vec<String> = BTreeSet::from_iter(names)
        .into_iter()
        .map(|name| format!("{} = \"?\"", toml::Value::from(name.as_str())))
        .collect();
    Advice::layout(format!(
        "registers = {{ {} }} # each is \"drawn\" or \"fed-in\"",
        entries.join(", ")
    ))
}

/// Whether a register's mean day is evidence enough against its direction, given the [`Basis`] of that.
/// `is_anywhere` if the table's noon need not be the meter's.
fn is_contradicted(shape: &Shape<'_>, all: &[Shape<'_>], is_anywhere: bool) -> bool {
    let own = shape.direction;
    let daily = shape.daily;
    let is_alone = || all.iter().filter(|one| !one.daily.is_zero()).nth(1).is_none();
    let feed_in = || {
        all.iter()
            .filter(|other| other.direction.flow == Flow::FedIn && other.direction.meter == own.meter)
            .map(|other| other.daily)
    };
    let is_by_day = || daily.is_diurnal() || daily.is_solar_with_trickle();
    let is_swapped = || is_by_day() && feed_in().any(Daily::runs_at_night);
    // A house with a roof draws nothing around noon, which is a roof's shape at the opposite longitude.
    let is_roof_elsewhere =
        || is_anywhere && daily.is_solar_anywhere() && !feed_in().any(Daily::is_solar_anywhere);

    match (own.flow, own.basis) {
        (Flow::Drawn, Basis::Default | Basis::Ambiguous) => is_by_day() || is_roof_elsewhere(),
        (Flow::Drawn, Basis::Usual) => {
            is_swapped() || !own.is_part && (daily.is_solar() || is_roof_elsewhere())
        }
        (Flow::Drawn, Basis::Named) => {
            daily.is_solar() && (is_alone() || !is_anywhere && !own.is_part && is_swapped())
        }
        (Flow::FedIn, Basis::Ambiguous) => all.len() == 1 && daily.runs_at_night(),
        _ => false,
    }
}
