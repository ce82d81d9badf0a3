//! Refuses a community's values if they contradict their meter's `direction`, or look like production that is
//! read as consumption.

use std::collections::BTreeMap;
use std::sync::Arc;

use causes::{Failure, printed};
use community::{Direction, Meter, Terms};
use import::tidy;
use meters::{DailyProfile, Value};
use terminal::text;

/// Meters that the refusal names.
const NAMED: usize = 20;

#[derive(Default)]
struct Seen<'a> {
    listings: Vec<&'a Meter>,
    /// Of the drawn energy, unless the meter is declared to have only one direction.
    profile: DailyProfile,
    /// Whether it has fed in, or is declared to have both directions.
    is_bidirectional: bool,
    contradiction: Option<String>,
}

/// Checks the direction of each value as it is read.
pub struct Directions<'a> {
    terms: &'a Terms,
    meters: BTreeMap<Arc<str>, Seen<'a>>,
}

impl<'a> Directions<'a> {
    /// Checks against the meters of these terms.
    pub fn new(terms: &'a Terms) -> Self {
        Self {
            terms,
            meters: BTreeMap::new(),
        }
    }

    /// Notes a value.
    pub fn look(&mut self, value: &Value) {
        let seen = self
            .meters
            .entry(Arc::clone(&value.meter))
            .or_insert_with_key(|id| {
                let id = tidy(id);
                let all = self.terms.members.iter().flat_map(|member| &member.meters);
                Seen {
                    listings: all.filter(|meter| meter.id == id).collect(),
                    ..Seen::default()
                }
            });
        let Some(listed) = seen
            .listings
            .iter()
            .find(|meter| meter.span.contains(&value.epoch))
        else {
            return;
        };
        let time = || self.terms.calendar.time(value.epoch);
        seen.is_bidirectional |=
            value.drawn < 0 || matches!(listed.direction, Some(Direction::Both | Direction::Net));
        match listed.direction {
            None | Some(Direction::Both | Direction::Net) => {
                seen.profile.add(time().hour(), value.drawn.max(0));
            }
            Some(declared) if declared.excludes(value.drawn) && seen.contradiction.is_none() => {
                seen.contradiction = Some(format!(
                    "has direction = {:?}, but {} Wh {} under {:?} at {}",
                    declared.name(),
                    value.drawn.unsigned_abs(),
                    if value.drawn > 0 { "drawn" } else { "fed in" },
                    value.label,
                    time().strftime("%Y-%m-%d %H:%M")
                ));
            }
            Some(_) => {}
        }
    }

    /// Fails if the values so far were probably read in the wrong direction.
    pub fn check(&self) -> Result<(), Failure> {
        const SOLAR: &str = "is read as drawn, but is zero at night and peaks at noon like a solar roof";
        let findings = self.meters.iter().filter_map(|(id, seen)| {
            let solar = (!seen.is_bidirectional && seen.profile.is_solar()).then_some(SOLAR);
            Some(format!("meter {id} {}", seen.contradiction.as_deref().or(solar)?))
        });
        let findings: Vec<String> = findings.take(NAMED).collect();
        if findings.is_empty() {
            // Bidirectional meters only get a warning, because the user has no declaration with which to
            // override a refusal.
            let doubtful = self.meters.iter().filter(|(_, seen)| seen.profile.is_solar());
            for (id, _) in doubtful.take(NAMED) {
                text::note(&format!(
                    "warning: energy of meter {id} {SOLAR}. Before billing, check that its columns or signs aren't swapped"
                ));
            }
            return Ok(());
        }
        Err(Failure::usage(format!(
            "{}; nothing was booked. If the file is misread, move it to an entry of its own in `files`, with a layout from \
             `{save}` (or --flow drawn). If it is right, declare the meter as {{ id = \"…\", direction = \"drawn\" }} \
             (or \"fed-in\", \"both\", \"net\")",
            findings.join("; "),
            save = printed("import --save-layout LAYOUT --flow fed-in FILE")
        )))
    }
}
