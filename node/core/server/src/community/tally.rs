//! Judges a month's values by meter and direction, for runs of version 2.
//!
//! A label's direction may show only on the last day. So the labels of each quarter-hour are noted, and
//! judged at the end.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use billing::{Direction, Span, Terms};
use jiff::civil::Date;
use protocol::response::books::run::{Completeness, MeterDays};

use super::completeness::DayCounts;
use super::directions::{DRAWN, Directions, FED_IN, Metered, Ways};

/// A meter of the terms: its member's index, and its own.
type Listing = (usize, usize);

/// What a meter reported in a quarter-hour.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Report {
    labels: Vec<usize>,
    is_estimated: bool,
    has_wrong_direction: bool,
}

/// The month of a [`Listing`].
#[derive(Default)]
struct Track {
    slot: Option<usize>,
    /// Consecutive epochs with the same report.
    stretches: Vec<(Span, Arc<Report>)>,
    has_fed_in: bool,
}

/// Collects a month's epochs, in order.
pub(super) struct Tally {
    terms: Terms,
    tracks: Vec<Vec<Track>>,
    reports: BTreeSet<Arc<Report>>,
    /// By slot and day: the quarter-hours with energy that belongs to no member.
    unassigned: BTreeMap<usize, BTreeMap<Date, u32>>,
    days: BTreeMap<u64, Date>,
}

/// A judged month.
pub(super) struct Findings {
    tally: Tally,
    pub(super) missing: Vec<(Listing, Span)>,
    pub(super) estimated: Vec<(Listing, Span)>,
    wrong_direction: Vec<(Listing, Span)>,
    /// By meter id: the directions that its gaps lack.
    lacking: BTreeMap<String, Ways>,
    no_feed_in: BTreeSet<String>,
}

impl Tally {
    pub(super) fn new(terms: Terms, directions: &Directions) -> Self {
        let track = |meter: &billing::Meter| Track {
            slot: directions.slot(&meter.id),
            ..Track::default()
        };
        Self {
            tracks: (terms.members.iter())
                .map(|member| member.meters.iter().map(track).collect())
                .collect(),
            terms,
            reports: BTreeSet::new(),
            unassigned: BTreeMap::new(),
            days: BTreeMap::new(),
        }
    }

    /// Adds the epoch that `directions` has just read.
    pub(super) fn add(&mut self, epoch: u64, directions: &Directions) {
        let mut is_assigned = vec![false; directions.meters.len()];
        let mut report = Report::default();
        for ((member, meter), listed) in self.terms.expected_meters(epoch) {
            let track = &mut self.tracks[member][meter];
            let metered = track
                .slot
                .inspect(|slot| is_assigned[*slot] = true)
                .map(|slot| &directions.meters[slot]);
            let values = metered.map_or(&[][..], |metered| &metered.values);
            let current = values
                .iter()
                .filter(|value| !values.iter().any(|other| value.is_replaced_by(other)));
            report.labels.clear();
            report.labels.extend(current.map(|value| value.label));
            report.is_estimated = metered.is_some_and(|metered| metered.estimates.any());
            report.has_wrong_direction = (listed.direction)
                .is_some_and(|declared| values.iter().any(|value| declared.excludes(value.drawn)));
            track.has_fed_in |= values.iter().any(|value| value.drawn < 0);
            if let Some((span, _)) = track.stretches.last_mut().filter(|(_, last)| **last == report) {
                span.end = epoch + 1;
            } else {
                let shared = self
                    .reports
                    .get(&report)
                    .cloned()
                    .unwrap_or_else(|| Arc::new(report.clone()));
                self.reports.insert(Arc::clone(&shared));
                track.stretches.push((epoch..epoch + 1, shared));
            }
        }
        let day = self.terms.calendar.date(epoch);
        self.days.insert(epoch, day);
        let has_ended = self.terms.members.iter().all(|member| member.span.end <= epoch);
        for (slot, meter) in directions.meters.iter().enumerate() {
            if !has_ended && !is_assigned[slot] && meter.values.iter().any(|value| value.drawn != 0) {
                *self.unassigned.entry(slot).or_default().entry(day).or_default() += 1;
            }
        }
    }

    /// Judges the month, which ends before the epoch `end`.
    pub(super) fn judge(mut self, directions: &Directions, end: u64) -> Findings {
        let tracks = std::mem::take(&mut self.tracks);
        let usual = directions.usual();
        let unknown = Metered::default();
        let mut found = Findings {
            tally: self,
            missing: Vec::new(),
            estimated: Vec::new(),
            wrong_direction: Vec::new(),
            lacking: BTreeMap::new(),
            no_feed_in: BTreeSet::new(),
        };
        let terms = &found.tally.terms;
        let tracks = (0..)
            .zip(tracks)
            .flat_map(|(member, own)| (0..).map(move |meter| (member, meter)).zip(own));
        for (listing, track) in tracks {
            let (member, meter): Listing = listing;
            let listed = &terms.members[member].meters[meter];
            let metered = track.slot.map_or(&unknown, |slot| &directions.meters[slot]);
            let expected = metered.expected(listed, end);
            let registers = terms.registers_of(listed);
            let should_feed_in = expected & FED_IN != 0 || (registers > 1 && listed.direction.is_none());
            if should_feed_in && !track.has_fed_in && !track.stretches.is_empty() {
                found.no_feed_in.insert(listed.id.clone());
            }
            for (span, report) in track.stretches {
                if report.has_wrong_direction {
                    found.wrong_direction.push((listing, span.clone()));
                }
                let lacking = if report.labels.is_empty() {
                    DRAWN | FED_IN
                } else {
                    metered.lacking(listed, expected, &report.labels, &usual)
                };
                if lacking != 0 || report.labels.len() < registers.into() {
                    *found.lacking.entry(listed.id.clone()).or_default() |= lacking;
                    found.missing.push((listing, span));
                } else if report.is_estimated {
                    found.estimated.push((listing, span));
                }
            }
        }
        found
    }
}

impl Findings {
    fn id(&self, (member, meter): Listing) -> &str {
        &self.tally.terms.members[member].meters[meter].id
    }

    /// Lists the findings by day, without the gaps and the unassigned values that the month had at the `last`
    /// run.
    pub(super) fn report(&self, last: Option<&Findings>, directions: &Directions) -> Completeness {
        let accepted: BTreeMap<(&str, u64), u64> = (last.iter())
            .flat_map(|last| {
                last.missing
                    .iter()
                    .map(|(listing, span)| ((last.id(*listing), span.start), span.end))
            })
            .collect();
        let by_day = |spans: &[(Listing, Span)], except: &BTreeMap<(&str, u64), u64>| {
            let mut counts = DayCounts::default();
            for (listing, span) in spans {
                let id = self.id(*listing);
                for (epoch, day) in self.tally.days.range(span.clone()) {
                    if except
                        .range((id, 0)..=(id, *epoch))
                        .next_back()
                        .is_none_or(|(_, end)| end <= epoch)
                    {
                        counts.add(*day, &[*listing]);
                    }
                }
            }
            counts.named(&self.tally.terms)
        };
        let mut missing = by_day(&self.missing, &accepted);
        for gap in &mut missing {
            gap.direction = match self.lacking[&gap.meter] {
                DRAWN => Some(Direction::Drawn.name().to_owned()),
                FED_IN => Some(Direction::FedIn.name().to_owned()),
                _ => None,
            };
        }
        let unassigned = self
            .tally
            .unassigned
            .iter()
            .filter(|(slot, days)| last.is_none_or(|last| last.tally.unassigned.get(slot) != Some(days)));
        Completeness {
            missing,
            estimated: by_day(&self.estimated, &BTreeMap::new()),
            wrong_direction: by_day(&self.wrong_direction, &BTreeMap::new()),
            unassigned: unassigned
                .map(|(slot, days)| MeterDays::new(&directions.meters[*slot].id, "", days))
                .collect(),
            no_feed_in: self.no_feed_in.iter().cloned().collect(),
            ..Completeness::default()
        }
    }
}
