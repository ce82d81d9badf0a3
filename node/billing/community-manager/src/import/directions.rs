//! Refuses a community's values if they contradict their meter's `direction`, or look like production that is
//! read as consumption.

use std::collections::BTreeMap;
use std::sync::Arc;

use community::{Direction, Meter, Terms};
use import::tidy;
use meters::{DailyProfile, Value};

use crate::wording::SOLAR;
use crate::{Error, WrongDirection};

/// Meters that the refusal names.
const NAMED: usize = 20;

#[derive(Default)]
struct Seen<'a> {
    listings: Vec<&'a Meter>,
    /// Of the drawn energy, unless the meter is declared to have only one direction.
    profile: DailyProfile,
    /// Whether it has fed in, or is declared to have both directions.
    is_bidirectional: bool,
    contradiction: Option<WrongDirection>,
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
                seen.contradiction = Some(WrongDirection::Contradicted {
                    meter: Arc::clone(&value.meter),
                    declared,
                    drawn_wh: value.drawn,
                    label: Arc::clone(&value.label),
                    time: time().strftime("%Y-%m-%d %H:%M").to_string(),
                });
            }
            Some(_) => {}
        }
    }

    /// Fails if the values so far were probably read in the wrong direction. Otherwise returns any warnings.
    pub fn check(&self) -> Result<Vec<String>, Error> {
        let findings = self.meters.iter().filter_map(|(id, seen)| {
            let is_solar = !seen.is_bidirectional && seen.profile.is_solar();
            let solar = is_solar.then(|| WrongDirection::Solar {
                meter: Arc::clone(id),
            });
            seen.contradiction.clone().or(solar)
        });
        let findings = Vec::from_iter(findings.take(NAMED));
        if !findings.is_empty() {
            return Err(Error::WrongDirections(findings));
        }

        // Bidirectional meters only get a warning, because the user has no declaration with which to
        // override a refusal.
        let doubtful = self.meters.iter().filter(|(_, seen)| seen.profile.is_solar());
        let warnings = doubtful.take(NAMED).map(|(id, _)| {
            format!(
                "energy of meter {id} {SOLAR}. Before billing, check that its columns or signs aren't swapped"
            )
        });
        Ok(warnings.collect())
    }
}
