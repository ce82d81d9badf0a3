//! Decides a register's direction, and asks if its daily shape contradicts that. A shape never supplies the answer.

use std::collections::BTreeSet;

use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Key, Point, Reason, Strict};
use crate::base::energy::Flow;
use crate::base::error::Error;
use crate::heading::{Heading, flow_of_title};
use crate::layout::shape::Daily;
use crate::layout::{Layout, Series};
use crate::output::report::Report;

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
    /// The direction of its type of row, and whether a layout states that.
    pub(super) of_row: Option<(Flow, bool)>,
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
            series, name, meter, ..
        } = *self;
        let words = Some(Heading::read(name))
            .filter(|words| words.flow().is_some())
            .unwrap_or_else(|| Heading::read(&series.label));
        let of_row = self.of_row.map(|(flow, _)| flow);
        let is_stated = self.of_row.is_some_and(|(_, is_stated)| is_stated)
            || series.is_flow_stated && of_row.is_none_or(|own| Some(own) == series.flow);
        let own_point = match self.key {
            Some(key) if of_row.is_some() || layout.series.len() == 1 => {
                Point::Registers(vec![key.to_owned()])
            }
            _ if self.heading.is_empty() && layout.series.len() == 1 => Key::Flow.into(),
            _ => Point::Columns(vec![self.heading.to_owned()]),
        };
        // Meters with names instead of numbers often differ in their direction.
        let is_uniform = of_row.is_none()
            && layout.series.len() == 1
            && self
                .key
                .is_none_or(|key| key.bytes().filter(u8::is_ascii_digit).count() >= 6);
        let point = if is_uniform {
            Key::Flow.into()
        } else {
            own_point.clone()
        };
        let (flow, basis) = match of_row.or(series.flow) {
            Some(flow) if is_stated || series.spare_for.is_some() => {
                report.settle(
                    if is_stated { Reason::Stated } else { Reason::Known },
                    "whether energy is drawn or fed in",
                );
                let is_saved_guess = series.is_flow_saved
                    && of_row.is_none()
                    && words.flow() == Some(flow)
                    && flow == Flow::Drawn
                    && words.has_doubtful_flow();
                (
                    flow,
                    if is_saved_guess {
                        Basis::Usual
                    } else {
                        Basis::Stated
                    },
                )
            }
            Some(flow) if Heading::read(name).is_ambiguous() => {
                // Detection has recorded the other cases.
                if of_row.is_none() && flow == Flow::FedIn {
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
        Direction {
            flow,
            basis,
            meter: meter.to_owned(),
            is_part: words.is_part(),
            point: own_point,
            follows_option: of_row.is_none(),
        }
    }

    /// A meter may be named after what it counts: `sensor.energy_export`.
    fn by_meter(&self, point: Point, report: &mut Report) -> (Flow, Basis) {
        let words = Heading::read(self.meter);
        let Some(flow) = (if self.has_own_meter {
            words.flow()
        } else {
            flow_of_title(self.meter)
        }) else {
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
type Shape<'a> = (&'a str, &'a Direction, &'a Daily);

/// Asks about all registers of a table whose shape contradicts their direction.
pub(super) fn check(all: &[Shape<'_>], layout: &Layout, report: &mut Report) -> Result<(), Error> {
    // UTC says nothing about where the meter is.
    let is_anywhere = layout.zone == "UTC" && layout.bare_offset.unwrap_or(0) == 0;
    let doubtful: Vec<&Shape<'_>> = all
        .iter()
        .filter(|one| is_contradicted(one, all, is_anywhere))
        .collect();
    let Some((name, first, _)) = doubtful.first() else {
        for (name, own, daily) in all {
            if (own.flow, own.basis) == (Flow::Drawn, Basis::Named) && !own.is_part && daily.is_solar() {
                report.decide(Assumption::guess(
                    own.point.clone(),
                    format!("{name} is drawn, although it follows the sun"),
                ));
            }
        }
        return Ok(());
    };
    let finding = match first.flow {
        Flow::Drawn => format!(
            "{name} could be drawn or fed in: it is almost zero for half of the day and peaks like a solar roof"
        ),
        Flow::FedIn => format!("{name} could be drawn or fed in: it flows at night too"),
    };
    if all.len() == 1 && first.follows_option {
        return Err(Error::ask(Key::Flow, finding, Advice::choices(Key::Flow)));
    }
    // If one direction of a meter is wrong, the other probably is too.
    let mut point = first.point.clone();
    for (_, own, _) in all
        .iter()
        .filter(|(_, own, _)| doubtful.iter().any(|(_, other, _)| other.meter == own.meter))
    {
        point.extend(own.point.clone());
    }
    let entries = match &point {
        Point::Registers(names) => BTreeSet::from_iter(names)
            .into_iter()
            .map(|name| format!("{} = \"?\"", toml::Value::from(name.as_str())))
            .collect::<Vec<_>>(),
        _ => {
            return Err(Error::ask(
                point,
                finding,
                Advice::layout("`columns` that give each column's flow"),
            ));
        }
    };
    Err(Error::ask(
        point,
        finding,
        Advice::layout(format!(
            "registers = {{ {} }} # each is \"drawn\" or \"fed-in\"",
            entries.join(", ")
        )),
    ))
}

fn is_contradicted((_, own, daily): &Shape<'_>, all: &[Shape<'_>], is_anywhere: bool) -> bool {
    let is_alone = || all.iter().filter(|(.., daily)| !daily.is_zero()).nth(1).is_none();
    let feed_in = || {
        all.iter()
            .filter(|(_, other, _)| other.flow == Flow::FedIn && other.meter == own.meter)
            .map(|(.., daily)| *daily)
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
