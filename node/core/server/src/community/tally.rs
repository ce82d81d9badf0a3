//! Judges a month's values by meter and direction, for runs of version 2.
//!
//! A label's direction may show only on the last day. So the labels of each quarter-hour are noted, and
//! judged at the end.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use community::{Direction, Meter, Span, Terms};
use jiff::civil::Date;
use nights::FeedIns;
use protocol::response::books::run::{Completeness, MeterDays, UnstatedDirection};

use super::checks::Cause;
use super::completeness::DayCounts;
use super::directions::{DRAWN, Directions, FED_IN, Metered, Value, Ways};

/// The quarter-hours of a day.
const DAY: u64 = 96;
/// The quarter-hours of the day on which the clocks go forward.
const SHORTEST_DAY: u64 = 92;
/// The parts of an evenly spread total differ by a watt-hour in each of two directions.
const MAX_ROUNDING_WH: u64 = 2;

/// A meter of the terms: its member's index, and its own.
type Listing = (usize, usize);

/// What a meter reported in a quarter-hour.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Report {
    labels: Vec<usize>,
    is_estimated: bool,
    is_cleared: bool,
    has_wrong_direction: bool,
}

/// Consecutive epochs with about the same estimate.
struct Plateau {
    span: Span,
    energy_wh: u64,
}

/// The month of a [`Listing`].
#[derive(Default)]
struct Track {
    slot: Option<usize>,
    /// Consecutive epochs with the same report.
    stretches: Vec<(Span, Arc<Report>)>,
    has_drawn: bool,
    has_fed_in: bool,
    /// Those of a day or more, and the newest.
    plateaus: Vec<Plateau>,
    feed_ins: FeedIns,
    /// The runs of epochs whose feed-in is estimated.
    estimated_feed_ins: Vec<Span>,
}

impl Plateau {
    fn lasts_a_day(&self) -> bool {
        self.span.end - self.span.start >= SHORTEST_DAY
    }
}

impl Track {
    fn add_estimates(&mut self, epoch: u64, values: &[Value]) {
        let estimates = values.iter().filter(|value| value.is_estimated);
        let energy_wh = estimates.fold(0, |sum: u64, value| {
            sum.saturating_add(value.drawn.unsigned_abs())
        });
        if energy_wh == 0 {
            return;
        }

        if let Some(newest) = self.plateaus.last_mut()
            && newest.span.end == epoch
            && newest.energy_wh.abs_diff(energy_wh) <= MAX_ROUNDING_WH
        {
            newest.span.end += 1;
            return;
        }
        self.plateaus.pop_if(|newest| !newest.lasts_a_day());
        let span = epoch..epoch + 1;
        self.plateaus.push(Plateau { span, energy_wh });
    }

    fn add_feed_in(&mut self, epoch: u64, values: &[Value]) {
        let fed_in = || values.iter().filter(|value| value.drawn < 0);
        let energy_wh = fed_in().fold(0, |sum: u64, value| {
            sum.saturating_add(value.drawn.unsigned_abs())
        });
        if energy_wh == 0 {
            return;
        }

        let course = &mut self.feed_ins;
        if course.energy_wh.is_empty() {
            course.first = epoch;
        }
        course.energy_wh.resize((epoch - course.first) as usize, 0);
        course.energy_wh.push(energy_wh);

        if fed_in().any(|value| value.is_estimated) {
            let run = self.estimated_feed_ins.pop_if(|run| run.end == epoch);
            self.estimated_feed_ins
                .push(run.map_or(epoch, |run| run.start)..epoch + 1);
        }
    }

    /// The epochs whose energy is spread evenly over a day or more, or into a plant's night, in order.
    fn spread(&self) -> Vec<Span> {
        let (Some((first, _)), Some((last, _))) = (self.stretches.first(), self.stretches.last()) else {
            return Vec::new();
        };
        let recorded = first.start..last.end;
        let mut spans = nights::spread_into_nights(&self.feed_ins, &self.estimated_feed_ins, &recorded, DAY);

        let plateaus = self.plateaus.iter().filter(|plateau| plateau.lasts_a_day());
        spans.extend(plateaus.map(|plateau| plateau.span.clone()));
        spans.sort_by_key(|span| span.start);

        // A long gap is found in both ways, and its days must count once.
        spans.dedup_by(|next, span| {
            let overlaps = next.start < span.end;
            if overlaps {
                span.end = span.end.max(next.end);
            }
            overlaps
        });
        spans
    }

    /// The directions that it has had in the month, or for which it has measured zeros. `usual` has each
    /// label's directions in the whole community.
    fn measured(&self, usual: &[Ways]) -> Ways {
        let labels = self.stretches.iter().flat_map(|(_, report)| &report.labels);
        let own = u8::from(self.has_drawn) * DRAWN + u8::from(self.has_fed_in) * FED_IN;
        labels.fold(own, |all, label| all | usual[*label])
    }
}

/// Whether a meter that has shown the direction `seen` is known to feed in, or could do so in its gaps.
fn may_feed_in(listed: &Meter, seen: Option<Direction>, has_gaps: bool) -> bool {
    match listed.direction {
        Some(Direction::Drawn) => false,
        Some(Direction::Net) => has_gaps || seen.is_some_and(|seen| seen != Direction::Drawn),
        // An unstated direction is a cause of its own.
        Some(Direction::FedIn | Direction::Both) | None => true,
    }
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
    cleared: Vec<(Listing, Span)>,
    spread: Vec<(Listing, Span)>,
    unstated: Vec<UnstatedDirection>,
    /// The meters whose zeros may hide that a whole direction is missing.
    pub(super) silent: Vec<Cause>,
    /// The members with a meter that may feed in.
    pub(super) producers: BTreeSet<String>,
}

impl Tally {
    pub(super) fn new(terms: Terms, directions: &Directions) -> Self {
        let track = |meter: &Meter| Track {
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
            report.labels.extend(current.clone().map(|value| value.label));
            report.is_cleared = current.into_iter().any(Value::is_cleared);
            report.is_estimated = metered.is_some_and(|metered| metered.estimates.any());
            report.has_wrong_direction = (listed.direction)
                .is_some_and(|declared| values.iter().any(|value| declared.excludes(value.drawn)));
            track.has_drawn |= values.iter().any(|value| value.drawn > 0);
            track.has_fed_in |= values.iter().any(|value| value.drawn < 0);
            track.add_estimates(epoch, values);
            track.add_feed_in(epoch, values);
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
            cleared: Vec::new(),
            spread: Vec::new(),
            unstated: Vec::new(),
            silent: Vec::new(),
            producers: BTreeSet::new(),
        };
        let tracks = (0..)
            .zip(tracks)
            .flat_map(|(member, own)| (0..).map(move |meter| (member, meter)).zip(own));
        for (listing, track) in tracks.filter(|(_, track)| !track.stretches.is_empty()) {
            let metered = track.slot.map_or(&unknown, |slot| &directions.meters[slot]);
            found.add(listing, &track, metered, &usual, end);
        }
        found
    }
}

impl Findings {
    /// Judges one meter's month, which ends before the epoch `end`.
    fn add(&mut self, listing: Listing, track: &Track, metered: &Metered, usual: &[Ways], end: u64) {
        let terms = &self.tally.terms;
        let (member, meter) = listing;
        let member = &terms.members[member];
        let listed = &member.meters[meter];
        let expected = metered.expected(listed, end);
        let registers = terms.registers_of(listed);
        let should_feed_in = expected & FED_IN != 0 || (registers > 1 && listed.direction.is_none());
        if should_feed_in && !track.has_fed_in {
            self.no_feed_in.insert(listed.id.clone());
        }

        let mut gaps = 0;
        for (span, report) in &track.stretches {
            if report.has_wrong_direction {
                self.wrong_direction.push((listing, span.clone()));
            }
            if report.is_cleared {
                self.cleared.push((listing, span.clone()));
            }
            let lacking = if report.labels.is_empty() {
                DRAWN | FED_IN
            } else {
                metered.lacking(listed, expected, &report.labels, usual)
            };
            if lacking != 0 || report.labels.len() < registers.into() {
                *self.lacking.entry(listed.id.clone()).or_default() |= lacking;
                self.missing.push((listing, span.clone()));
                gaps += 1;
            } else if report.is_estimated {
                self.estimated.push((listing, span.clone()));
            }
        }
        self.spread
            .extend(track.spread().into_iter().map(|span| (listing, span)));

        let seen = metered.seen(listed);
        if may_feed_in(listed, seen, gaps > 0) {
            self.producers.insert(member.id.clone());
        }
        if listed.direction.is_none() {
            self.unstated.push(UnstatedDirection {
                meter: listed.id.clone(),
                member: member.id.clone(),
                seen: seen.map(|direction| direction.name().to_owned()),
            });
            return;
        }

        // If the whole month is missing, that says it all.
        if gaps == track.stretches.len() {
            return;
        }
        let silent = expected & !track.measured(usual);
        if silent & DRAWN != 0 {
            self.silent.push(Cause::NoConsumption {
                meter: listed.id.clone(),
                member: member.id.clone(),
            });
        }
        if silent & FED_IN != 0 {
            self.silent.push(Cause::NoFeedIn {
                meter: listed.id.clone(),
                member: member.id.clone(),
            });
        }
    }

    fn id(&self, (member, meter): Listing) -> &str {
        &self.tally.terms.members[member].meters[meter].id
    }

    /// Lists one kind of finding by day, without the epochs in which the month had it at the `last` run.
    fn by_day(&self, kind: fn(&Findings) -> &[(Listing, Span)], last: Option<&Findings>) -> Vec<MeterDays> {
        let mut known = BTreeMap::new();
        if let Some(last) = last {
            for (listing, span) in kind(last) {
                known.insert((last.id(*listing), span.start), span.end);
            }
        }

        let mut counts = DayCounts::default();
        for (listing, span) in kind(self) {
            let id = self.id(*listing);
            for (epoch, day) in self.tally.days.range(span.clone()) {
                let before = known.range((id, 0)..=(id, *epoch)).next_back();
                if before.is_none_or(|(_, end)| end <= epoch) {
                    counts.add(*day, &[*listing]);
                }
            }
        }
        counts.named(&self.tally.terms)
    }

    /// The estimates that are no fair stand-in for measured values, and are new since the `last` run.
    pub(super) fn doubtful_estimates(&self, last: Option<&Findings>) -> impl Iterator<Item = Cause> {
        let cleared = self.by_day(|found| &found.cleared, last).into_iter();
        let spread = self.by_day(|found| &found.spread, last).into_iter();
        cleared
            .map(Cause::ClearedValues)
            .chain(spread.map(Cause::SpreadValues))
    }

    /// Lists the findings by day, without the gaps and the unassigned values that the month had at the `last`
    /// run.
    pub(super) fn report(&self, last: Option<&Findings>, directions: &Directions) -> Completeness {
        let mut missing = self.by_day(|found| &found.missing, last);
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
            estimated: self.by_day(|found| &found.estimated, None),
            wrong_direction: self.by_day(|found| &found.wrong_direction, None),
            unassigned: unassigned
                .map(|(slot, days)| MeterDays::new(&directions.meters[*slot].id, "", days))
                .collect(),
            no_feed_in: self.no_feed_in.iter().cloned().collect(),
            unstated_direction: self.unstated.clone(),
            ..Completeness::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spread(energy_wh: impl Fn(u64) -> i64) -> Vec<Span> {
        let mut track = Track::default();
        for epoch in 0..200 {
            track.add_estimates(epoch, &[Value::estimate(energy_wh(epoch))]);
        }
        let plateaus = track.plateaus.into_iter().filter(Plateau::lasts_a_day);
        plateaus.map(|plateau| plateau.span).collect()
    }

    #[test]
    fn only_an_even_estimate_of_a_whole_day_is_spread() {
        let daily_totals = |epoch: u64| -100 * (1 + epoch.cast_signed() / 96) - epoch.cast_signed() % 2;
        assert_eq!(spread(daily_totals), [0..96, 96..192]);

        let hourly_totals = |epoch: u64| 10 * (epoch.cast_signed() / 4 % 24);
        assert!(spread(hourly_totals).is_empty());
        assert!(spread(|_| 0).is_empty());
    }

    #[test]
    fn a_shorter_gap_is_spread_if_it_reaches_into_a_plants_night() {
        let spread = |gap: Span| {
            let mut track = Track::default();
            track.stretches.push((0..3 * DAY, Arc::default()));
            for epoch in 0..3 * DAY {
                let mut value = Value::estimate(-200);
                value.is_estimated = gap.contains(&epoch);
                if value.is_estimated || (28..72).contains(&(epoch % DAY)) {
                    track.add_estimates(epoch, std::slice::from_ref(&value));
                    track.add_feed_in(epoch, &[value]);
                }
            }
            track.spread()
        };

        assert_eq!(spread(60..130), [60..130; 1]);
        assert_eq!(spread(60..170), [60..170; 1]);
        assert!(spread(30..70).is_empty());
    }
}
