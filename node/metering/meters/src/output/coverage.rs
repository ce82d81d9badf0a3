//! Tracks which quarter-hours have values for each meter, and formats the gaps.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use formatting::counted;
use jiff::Timestamp;
use jiff::civil::{Date, DateTime};
use jiff::tz::TimeZone;

use crate::base::energy::EPOCH_SECONDS;

/// Gaps that are named one by one.
const NAMED: usize = 3;

/// Epochs, a bit each, in words of 64.
#[derive(Clone, Debug, Default)]
pub(crate) struct Epochs {
    /// Most files are in order of time, and touch only this word.
    latest: Option<(i64, u64)>,
    /// The words that were the latest before, in order.
    passed: Vec<(i64, u64)>,
    /// The words that came out of order.
    others: BTreeMap<i64, u64>,
}

impl Epochs {
    /// Marks one; `false` if it was marked before.
    #[inline]
    pub(crate) fn mark(&mut self, epoch: i64) -> bool {
        let bit = 1 << epoch.rem_euclid(64);
        let word = match &mut self.latest {
            Some((place, word)) if *place == epoch.div_euclid(64) => word,
            _ => self.word_mut(epoch.div_euclid(64)),
        };
        let is_new = *word & bit == 0;
        *word |= bit;
        is_new
    }

    #[inline(never)]
    fn word_mut(&mut self, place: i64) -> &mut u64 {
        if self.latest.is_some_and(|(latest, _)| place < latest) {
            return match self.find_passed(place) {
                Some(at) => &mut self.passed[at].1,
                None => self.others.entry(place).or_default(),
            };
        }
        self.passed
            .extend(self.latest.take_if(|(latest, _)| *latest < place));
        &mut self.latest.get_or_insert((place, 0)).1
    }

    #[inline]
    fn word(&self, place: i64) -> u64 {
        match self.latest {
            Some((latest, word)) if place == latest => word,
            Some((latest, _)) if place < latest => match self.find_passed(place) {
                Some(at) => self.passed[at].1,
                None => self.others.get(&place).copied().unwrap_or(0),
            },
            _ => 0,
        }
    }

    fn find_passed(&self, place: i64) -> Option<usize> {
        self.passed.binary_search_by_key(&place, |(place, _)| *place).ok()
    }

    /// All words, in order.
    fn words(&self) -> impl Iterator<Item = (i64, u64)> {
        let mut passed = self.passed.iter().copied().chain(self.latest).peekable();
        let mut others = self.others.iter().map(|(place, word)| (*place, *word)).peekable();
        std::iter::from_fn(move || {
            others
                .next_if(|other| Some(other) < passed.peek())
                .or_else(|| passed.next())
        })
    }

    #[inline]
    pub(crate) fn has(&self, epoch: i64) -> bool {
        self.word(epoch.div_euclid(64)) >> epoch.rem_euclid(64) & 1 == 1
    }

    pub(crate) fn overlaps(&self, other: &Self) -> bool {
        self.words().any(|(place, word)| other.word(place) & word != 0)
    }

    pub(crate) fn last(&self) -> Option<i64> {
        let (place, word) = self.latest?;
        Some(place * 64 + 63 - i64::from(word.leading_zeros()))
    }

    /// The first and the last.
    pub(crate) fn range(&self) -> Option<(i64, i64)> {
        let (place, word) = self.words().next()?;
        Some((place * 64 + i64::from(word.trailing_zeros()), self.last()?))
    }

    pub(crate) fn join(&mut self, other: &Self) {
        if self.latest.is_none() {
            return self.clone_from(other);
        }
        for (place, word) in other.words() {
            *self.word_mut(place) |= word;
        }
    }

    /// Runs of consecutive epochs, in order. A run may begin where the one before ends. Epochs before 1970
    /// count as 0.
    fn runs(&self) -> impl Iterator<Item = Range<u64>> {
        self.words().flat_map(|(place, mut word)| {
            std::iter::from_fn(move || {
                let start = (word != 0).then(|| word.trailing_zeros())?;
                let end = start + (word >> start).trailing_ones();
                word &= u64::MAX.checked_shl(end).unwrap_or(0);
                let epoch = |bit: u32| (place * 64 + i64::from(bit)).max(0).unsigned_abs();
                Some(epoch(start)..epoch(end - 1) + 1)
            })
        })
    }
}

/// Which way a series went.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Way {
    Drawn,
    FedIn,
    /// Nothing but zeros: it may be either.
    Idle,
    /// Only fed in, though the file doesn't restrict it to that: a signed column may draw in another file.
    Negative,
}

/// Which quarter-hours have values. Labels of one direction are parts of the same energy: one of them is
/// enough.
#[derive(Clone, Debug, Default)]
pub struct Coverage {
    /// Drawn, fed in, idle.
    meters: BTreeMap<Arc<str>, [Epochs; 3]>,
    /// The series that are drawn in some file.
    drawing: BTreeSet<SeriesId>,
    /// The quarter-hours that are [`Way::Negative`]. Only all files together show which direction they cover.
    negative: BTreeMap<SeriesId, Epochs>,
    /// By meter: the quarter-hours with a share of an amount that covers a day or more.
    spread: BTreeMap<Arc<str>, Epochs>,
}

/// A meter and a label.
type SeriesId = (Arc<str>, Arc<str>);

impl Coverage {
    pub(crate) fn add(&mut self, meter: &Arc<str>, label: &Arc<str>, way: Way, epochs: &Epochs) {
        let [drawn, fed_in, idle] = self.meters.entry(Arc::clone(meter)).or_default();
        let series = (Arc::clone(meter), Arc::clone(label));
        match way {
            Way::Drawn => {
                drawn.join(epochs);
                self.drawing.insert(series);
            }
            Way::FedIn => fed_in.join(epochs),
            Way::Idle => idle.join(epochs),
            Way::Negative => self.negative.entry(series).or_default().join(epochs),
        }
    }

    pub(crate) fn add_spread(&mut self, meter: &Arc<str>, epochs: &Epochs) {
        self.spread.entry(Arc::clone(meter)).or_default().join(epochs);
    }

    /// The number of quarter-hours in a time for which a meter's energy was spread evenly over a day or more.
    pub fn spread(&self, meter: &str, time: &Range<u64>) -> u64 {
        let runs = self.spread.get(meter).into_iter().flat_map(Epochs::runs);
        runs.map(|run| run.end.min(time.end).saturating_sub(run.start.max(time.start)))
            .sum()
    }

    /// Takes in what another file has.
    pub fn join(&mut self, other: &Self) {
        self.join_as(other, Arc::clone);
    }

    /// Like [`Self::join`], with the id that `spelling` gives each meter.
    pub fn join_as(&mut self, other: &Self, spelling: impl Fn(&Arc<str>) -> Arc<str>) {
        let series_id = |(meter, label): &SeriesId| (spelling(meter), Arc::clone(label));
        for (meter, epochs) in &other.spread {
            self.add_spread(&spelling(meter), epochs);
        }
        for (meter, ways) in &other.meters {
            let own = self.meters.entry(spelling(meter)).or_default();
            own.iter_mut().zip(ways).for_each(|(own, other)| own.join(other));
        }
        self.drawing.extend(other.drawing.iter().map(series_id));
        for (series, epochs) in &other.negative {
            self.negative.entry(series_id(series)).or_default().join(epochs);
        }
    }

    /// From the first quarter-hour that any meter has to behind the last.
    pub fn time(&self) -> Range<u64> {
        let all = || self.meters.values().flatten().chain(self.negative.values());
        let ranges = || all().filter_map(Epochs::range);
        let first = ranges().map(|(first, _)| first).min().unwrap_or(0);
        let end = ranges().map(|(_, last)| last + 1).max().unwrap_or(0);
        first.max(0).unsigned_abs()..end.max(0).unsigned_abs()
    }

    /// The meters, in the order of their ids.
    pub fn meters(&self) -> impl Iterator<Item = &Arc<str>> {
        self.meters.keys()
    }

    /// The parts of a time in which a meter has no values; twice if it lacks others in what it fed in than in
    /// what it drew.
    pub fn gaps(&self, meter: &str, time: &Range<u64>) -> Vec<Vec<Range<u64>>> {
        let Gaps { drawn, fed_in } = self.gaps_by_direction(meter, time);
        let mut all = vec![drawn, fed_in];
        all.dedup();
        all.retain(|gaps| !gaps.is_empty());
        all
    }

    /// The parts of a time in which a meter has no values, for each direction in which it has any energy.
    pub fn gaps_by_direction(&self, meter: &str, time: &Range<u64>) -> Gaps {
        let Some([mut drawn, mut fed_in, idle]) = self.meters.get(meter).cloned() else {
            return Gaps::default();
        };

        let first: SeriesId = (meter.into(), "".into());
        let own = self
            .negative
            .range(first..)
            .take_while(|((id, _), _)| **id == *meter);
        for (series, epochs) in own {
            if self.drawing.contains(series) {
                drawn.join(epochs);
            } else {
                fed_in.join(epochs);
            }
        }

        let has_fed_in = fed_in.range().is_some();
        let mut found = Gaps::default();
        if drawn.range().is_some() || !has_fed_in {
            drawn.join(&idle);
            found.drawn = gaps(&drawn, time);
        }
        if has_fed_in {
            fed_in.join(&idle);
            found.fed_in = gaps(&fed_in, time);
        }
        found
    }
}

/// The epochs in which a meter has no values.
#[derive(Debug, Default)]
pub struct Gaps {
    /// In what it drew. A meter without any energy has its gaps here.
    pub drawn: Vec<Range<u64>>,
    /// In what it fed in.
    pub fed_in: Vec<Range<u64>>,
}

/// The parts of a time that lie between these epochs.
fn gaps(known: &Epochs, time: &Range<u64>) -> Vec<Range<u64>> {
    let mut gaps = Vec::new();
    let mut next = time.start;
    for run in known
        .runs()
        .filter(|run| run.start.max(time.start) < run.end.min(time.end))
    {
        if run.start > next {
            gaps.push(next..run.start);
        }
        next = run.end;
    }
    if time.end > next {
        gaps.push(next..time.end);
    }
    gaps
}

/// Times as the clock of some place shows them.
#[derive(Clone, Debug)]
pub struct Clock(TimeZone);

impl Clock {
    /// The clock of a zone; UTC if there is none of this name.
    pub fn of(zone: Option<&str>) -> Self {
        Self(zone.and_then(crate::base::zone::named).unwrap_or(TimeZone::UTC))
    }

    /// What it shows when an epoch begins.
    pub fn at(&self, epoch: u64) -> DateTime {
        let seconds = epoch.cast_signed().saturating_mul(EPOCH_SECONDS);
        let moment = Timestamp::from_second(seconds).unwrap_or(Timestamp::UNIX_EPOCH);
        self.0.to_datetime(moment)
    }

    /// The epoch that a day begins with.
    pub fn begins(&self, day: Date) -> u64 {
        let start = self.0.to_timestamp(day.at(0, 0, 0, 0));
        let seconds = start.map_or(0, Timestamp::as_second);
        seconds.div_euclid(EPOCH_SECONDS).max(0).unsigned_abs()
    }

    /// `11 June 2025 10:00`
    pub fn moment(&self, epoch: u64) -> String {
        self.at(epoch).strftime("%-d %B %Y %H:%M").to_string()
    }

    /// `11 June 10:00–13:00`
    fn span(&self, epochs: &Range<u64>) -> String {
        let start = self.at(epochs.start);
        let end = self.at(epochs.end);
        let from = start.strftime("%-d %B %H:%M");
        if start.year() != end.year() {
            format!("{} – {}", self.moment(epochs.start), self.moment(epochs.end))
        } else if start.date() == end.date() {
            format!("{from}–{}", end.strftime("%H:%M"))
        } else {
            format!("{from} – {}", end.strftime("%-d %B %H:%M"))
        }
    }

    /// `Anna: 12 quarter-hours missing, 11 June 10:00–13:00`
    pub fn missing(&self, whose: &str, gaps: &[Range<u64>]) -> String {
        let count: u64 = gaps.iter().map(|gap| gap.end - gap.start).sum();
        let mut spans: Vec<String> = gaps.iter().take(NAMED).map(|gap| self.span(gap)).collect();
        if gaps.len() > NAMED {
            spans.push(format!("and {} more times", gaps.len() - NAMED));
        }
        format!(
            "{whose}: {} missing, {}",
            counted(count, "quarter-hour"),
            spans.join(", ")
        )
    }
}

#[cfg(test)]
mod tests {
    use phrases::{Only, phrase};

    use super::*;

    fn epochs(which: &[i64]) -> Epochs {
        let mut epochs = Epochs::default();
        which.iter().for_each(|epoch| assert!(epochs.mark(*epoch)));
        epochs
    }

    #[test]
    fn a_month_without_sun_is_no_gap_and_a_missing_file_is_one() {
        let meter: Arc<str> = "m".into();
        let mut covered = Coverage::default();
        covered.add(&meter, &"in".into(), Way::Drawn, &epochs(&[100, 101, 102, 130]));
        covered.add(&meter, &"out".into(), Way::Idle, &epochs(&[100, 101]));
        covered.add(&meter, &"out".into(), Way::FedIn, &epochs(&[102, 130]));
        let mut other = Coverage::default();
        other.add(&"n".into(), &"in".into(), Way::Drawn, &epochs(&[99]));
        covered.join(&other);
        assert_eq!(covered.time(), 99..131);
        let found = covered.gaps("m", &covered.time());
        assert_eq!(found, [[99..100, 103..130]]);
        assert_eq!(covered.gaps("n", &covered.time()), [vec![100..131; 1]]);
        let words = Clock::of(Some("Europe/Vienna")).missing("Anna", &found[0]);
        assert_eq!(
            words,
            Only(phrase!(
                "Anna: 28 quarter-hours missing, 2 January 01:45–02:00, 2 January 02:45–09:30"
            ))
        );
    }

    #[test]
    fn epochs_in_any_order_are_the_same_set() {
        use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
        let mut random = StdRng::seed_from_u64(1);
        for _ in 0..200 {
            let (mut parts, mut all) = ([Epochs::default(), Epochs::default()], [false; 1_000]);
            for part in 0..10 {
                let start = random.random_range(0..850);
                for epoch in start..start + random.random_range(1..150) {
                    let was_marked = parts[part % 2].has(epoch);
                    assert_eq!(parts[part % 2].mark(epoch), !was_marked);
                    all[epoch.unsigned_abs() as usize] = true;
                }
            }
            let [mut joined, other] = parts;
            joined.join(&other);
            assert!(
                (0..)
                    .zip(all)
                    .all(|(epoch, is_marked)| joined.has(epoch) == is_marked)
            );
            let marked = || (0..1_000).filter(|epoch| joined.has(*epoch));
            assert_eq!(joined.range(), marked().min().zip(marked().max()));
            let missing = (100..900).filter(|epoch| !all[*epoch as usize]);
            assert!(gaps(&joined, &(100..900)).into_iter().flatten().eq(missing));
        }
    }

    #[test]
    fn a_gap_over_the_turn_of_a_year_names_both_years() {
        let gap = 1_928_540..1_928_548;
        assert_eq!(
            Clock::of(None).missing("a", std::slice::from_ref(&gap)),
            Only(phrase!(
                "a: 8 quarter-hours missing, 31 December 2024 23:00 – 1 January 2025 01:00"
            ))
        );
    }
}
