//! Merges each meter's values across files: duplicates count once, and differing values are ranked as
//! `community import` does.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use meters::overlap::precedence::{self, Standing};
use meters::overlap::{Amount, Channel, Channels, Fate, Verdict, compare};
use meters::{Flow, Report};
use nights::FeedIns;

/// No value of that quarter-hour.
const MISSING: i32 = i32::MIN;
/// Watt-hours of a meter in a quarter-hour: 2 GWh.
const LARGEST: i64 = 2_000_000_000;
/// Quarter-hours in a page of a series.
const PAGE: usize = 64;
/// Quarter-hours in a day.
const DAY: u64 = 96;
/// Values that are stored at once.
const BATCH: usize = 512;

/// Watt-hours a quarter-hour, negative if fed in. Stored in pages, so that a stray date costs no memory.
struct Series {
    /// With their numbers, in order.
    pages: Vec<(u64, Box<Page>)>,
}

type Page = [i32; PAGE];

/// A series that is being read.
#[derive(Default)]
struct SeriesWriter {
    /// Most files are in order of time, and touch only this page.
    latest: Option<(u64, Box<Page>)>,
    /// The pages that were the latest before, in order.
    passed: Vec<(u64, Box<Page>)>,
    /// The pages that came out of order.
    others: BTreeMap<u64, Box<Page>>,
}

/// Two files with different values for the same meter and epoch.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Conflict {
    pub(crate) meter: Arc<str>,
    pub(crate) epoch: u64,
    /// The indexes of the two files.
    pub(crate) files: [usize; 2],
    pub(crate) values: [i64; 2],
}

impl Series {
    /// The quarter-hours that have a value.
    fn values(&self) -> impl DoubleEndedIterator<Item = (u64, i32)> {
        self.pages
            .iter()
            .flat_map(|(number, page)| values_of(*number, page))
    }
}

fn values_of(number: u64, page: &Page) -> impl DoubleEndedIterator<Item = (u64, i32)> {
    let epoch = move |(index, value): (usize, &i32)| (number * PAGE as u64 + index as u64, *value);
    page.iter()
        .enumerate()
        .map(epoch)
        .filter(|(_, value)| *value != MISSING)
}

impl SeriesWriter {
    #[inline(never)]
    fn page(&mut self, number: u64) -> &mut Page {
        let empty = || Box::new([MISSING; PAGE]);
        if self.latest.as_ref().is_some_and(|(latest, _)| number < *latest) {
            return match self.passed.binary_search_by_key(&number, |(number, _)| *number) {
                Ok(at) => &mut self.passed[at].1,
                Err(_) => self.others.entry(number).or_insert_with(empty),
            };
        }
        self.passed
            .extend(self.latest.take_if(|(latest, _)| *latest < number));
        &mut self.latest.get_or_insert_with(|| (number, empty())).1
    }

    fn finish(self) -> Series {
        let mut pages = self.passed;
        pages.extend(self.latest.into_iter().chain(self.others));
        pages.sort_by_key(|(number, _)| *number);
        Series { pages }
    }

    fn add(&mut self, epoch: u64, drawn: i32) {
        let number = epoch / PAGE as u64;
        let page = match &mut self.latest {
            Some((latest, page)) if *latest == number => page,
            _ => self.page(number),
        };
        let value = &mut page[(epoch % PAGE as u64) as usize];
        *value = if *value == MISSING {
            drawn
        } else {
            value.saturating_add(drawn)
        };
    }
}

/// The values of one file, by channel; `None` for meters that belong to no member.
#[derive(Default)]
pub(crate) struct FileValues {
    channels: Channels,
    series: Vec<Option<SeriesWriter>>,
    /// Channel, epoch and value. In a wide table each store misses the cache, and a tight loop waits for many
    /// misses at once.
    pending: Vec<(usize, u64, i32)>,
    /// The first value above [`LARGEST`].
    pub(crate) too_large: Option<meters::Value>,
    /// By channel and page: a bit for each estimated value.
    estimated: BTreeMap<usize, BTreeMap<u64, u64>>,
    pub(crate) origin: Origin,
}

/// What decides between a file's values and another's.
#[derive(Default)]
pub(crate) struct Origin {
    path: PathBuf,
    /// Its entry in `files`.
    entry: usize,
    /// The direction that its layout gives all values.
    flow: Option<Flow>,
    report: Report,
}

impl Origin {
    pub(crate) fn new(path: &Path, flow: Option<Flow>, mut report: Report) -> Self {
        // Only the dates of issue are needed, and the coverage is large.
        report.covered = meters::Coverage::default();
        Self {
            path: path.to_owned(),
            entry: 0,
            flow,
            report,
        }
    }

    /// Files of the same name in different folders may be of two meters.
    fn is_namesake_of(&self, other: &Self) -> bool {
        self.path.file_stem() == other.path.file_stem() && self.path.parent() != other.path.parent()
    }
}

/// The indexes of the file that lost and of the one that won, and why.
type Ruling = ([usize; 2], &'static str);

/// How many values of one file gave way to another's. Clones share the counts.
#[derive(Clone, Default)]
pub(crate) struct Overruled(Arc<Mutex<BTreeMap<Ruling, u64>>>);

impl Overruled {
    fn add(&self, loser: &Held<'_>, winner: &Held<'_>) {
        let why = winner
            .standing
            .outranks(loser.standing)
            .unwrap_or(", because it comes later in `files`");
        let mut counts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        *counts
            .entry(([loser.source.file, winner.source.file], why))
            .or_default() += 1;
    }

    pub(crate) fn lines(&self, names: &[String]) -> Vec<String> {
        let line = |((files, why), count): (&Ruling, &u64)| {
            let [loser, winner] = files.map(|file| &names[file]);
            format!("{loser} and {winner} differ in {count} values: those of {winner} count{why}")
        };
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .iter()
            .map(line)
            .collect()
    }
}

impl FileValues {
    pub(crate) fn add(&mut self, value: &meters::Value, is_wanted: impl Fn(&str) -> bool) {
        let channel = self.channels.record(value);
        if channel == self.series.len() {
            self.series
                .push(is_wanted(&value.meter).then(SeriesWriter::default));
        }
        if self.series[channel].is_some() {
            if value.estimated {
                let pages = self.estimated.entry(channel).or_default();
                *pages.entry(value.epoch / PAGE as u64).or_default() |= 1 << (value.epoch % PAGE as u64);
            }
            match i32::try_from(value.drawn)
                .ok()
                .filter(|_| value.drawn.abs() <= LARGEST)
            {
                Some(drawn) => self.pending.push((channel, value.epoch, drawn)),
                None => drop(self.too_large.get_or_insert_with(|| value.clone())),
            }
        }
        if self.pending.len() == BATCH {
            self.store();
        }
    }

    #[inline(never)]
    fn store(&mut self) {
        for (channel, epoch, drawn) in self.pending.drain(..) {
            if let Some(series) = &mut self.series[channel] {
                series.add(epoch, drawn);
            }
        }
    }
}

/// One channel of one file.
struct Source {
    file: usize,
    origin: Arc<Origin>,
    channel: Channel,
    series: Series,
    estimated: BTreeMap<u64, u64>,
    is_zero: bool,
}

impl Source {
    /// A column of nothing but zeros is a direction that wasn't used, unless it corrects the same column of
    /// an earlier entry.
    fn counts(&self, all: &[Self]) -> bool {
        let has = |file: usize, label: &Arc<str>, is_zero: bool| {
            all.iter()
                .any(|one| (one.file, &one.channel.label, one.is_zero) == (file, label, is_zero))
        };
        let corrects = |earlier: &Self| {
            // Some portals export a file for each direction, with zeros in the other's column.
            let is_counterpart = || {
                all.iter().any(|one| {
                    one.file == self.file && !one.is_zero && has(earlier.file, &one.channel.label, true)
                })
            };
            earlier.origin.entry < self.origin.entry
                && (earlier.origin.flow, &earlier.channel.label) == (self.origin.flow, &self.channel.label)
                && !is_counterpart()
        };
        !self.is_zero || all.iter().any(corrects)
    }

    fn is_estimate(&self, epoch: u64) -> bool {
        let bits = self.estimated.get(&(epoch / PAGE as u64)).unwrap_or(&0);
        bits >> (epoch % PAGE as u64) & 1 == 1
    }

    fn at(&self, epoch: u64, drawn: i32) -> Held<'_> {
        let Channel { meter, label, .. } = &self.channel;
        let standing = Standing {
            estimated: self.is_estimate(epoch),
            issued: self.origin.report.issued(meter, label, epoch).unwrap_or(0),
        };
        Held {
            source: self,
            drawn: drawn.into(),
            standing,
        }
    }
}

/// A value while it is compared with other files'.
#[derive(Clone, Copy)]
struct Held<'a> {
    source: &'a Source,
    drawn: i64,
    standing: Standing,
}

fn amounts<'a>(values: &[Held<'a>]) -> Vec<Amount<'a>> {
    values
        .iter()
        .map(|one| Amount {
            channel: &one.source.channel,
            drawn: one.drawn,
        })
        .collect()
}

/// The channels of each meter, in the order of their files.
#[derive(Default)]
pub(crate) struct Deduplicator {
    meters: BTreeMap<Arc<str>, Vec<Source>>,
    pub(crate) overruled: Overruled,
}

impl Deduplicator {
    pub(crate) fn add_file(&mut self, mut file: FileValues, index: usize, entry: usize) {
        file.store();
        let origin = Arc::new(Origin { entry, ..file.origin });
        // Files begin at different moments and round from there, and portals round before they export.
        for (number, (channel, series)) in file
            .channels
            .finish(true)
            .into_iter()
            .zip(file.series)
            .enumerate()
        {
            if let Some(series) = series.map(SeriesWriter::finish) {
                let is_zero = series.values().all(|(_, value)| value == 0);
                let sources = self.meters.entry(Arc::clone(&channel.meter)).or_default();
                sources.push(Source {
                    file: index,
                    channel,
                    series,
                    origin: Arc::clone(&origin),
                    estimated: file.estimated.remove(&number).unwrap_or_default(),
                    is_zero,
                });
            }
        }
    }

    /// Files the values of each meter under the id that `spelling` gives it.
    pub(crate) fn respell(&mut self, spelling: impl Fn(&Arc<str>) -> Arc<str>) {
        for (meter, sources) in std::mem::take(&mut self.meters) {
            let all = self.meters.entry(spelling(&meter)).or_default();
            all.extend(sources);
            all.sort_by_key(|source| source.file);
        }
    }

    /// From a meter's first value to the end of its last; `None` if it has none.
    pub(crate) fn epochs(&self, meter: &str) -> Option<Range<u64>> {
        let series = || {
            self.meters
                .get(meter)
                .into_iter()
                .flatten()
                .map(|source| &source.series)
        };
        let (first, _) = series().filter_map(|series| series.values().next()).min()?;
        let (last, _) = series().filter_map(|series| series.values().next_back()).max()?;
        Some(first..last + 1)
    }

    /// Whether any value of a meter, in watt-hours drawn, meets a condition.
    pub(crate) fn has_value(&self, meter: &str, condition: impl Fn(i32) -> bool) -> bool {
        let sources = self.meters.get(meter).into_iter().flatten();
        let mut values = sources.flat_map(|source| source.series.values());
        values.any(|(_, drawn)| condition(drawn))
    }

    /// The course of a meter's feed-in: in each epoch, the most that any file and channel has.
    pub(crate) fn feed_ins(&self, meter: &str, epochs: &Range<u64>) -> FeedIns {
        let mut energy_wh = vec![0; epochs.clone().count()];
        let sources = self.meters.get(meter).into_iter().flatten();
        for (epoch, drawn) in sources.flat_map(|source| source.series.values()) {
            if drawn < 0 && epochs.contains(&epoch) {
                let most = &mut energy_wh[(epoch - epochs.start) as usize];
                *most = u64::from(drawn.unsigned_abs()).max(*most);
            }
        }
        FeedIns {
            first: epochs.start,
            energy_wh,
        }
    }

    /// The number of these epochs that lie in a gap whose estimates let the meter feed in at night.
    pub(crate) fn spread_into_nights(&self, meter: &str, epochs: &Range<u64>) -> u64 {
        let sources = self.meters.get(meter).map_or(&[][..], Vec::as_slice);
        if sources.iter().all(|source| source.estimated.is_empty()) {
            return 0;
        }

        // Another file's measured value replaces an estimate, even if it is 0.
        let mut estimated = BTreeSet::new();
        let mut measured = BTreeSet::new();
        for source in sources
            .iter()
            .filter(|source| source.channel.measures(0, Flow::FedIn))
        {
            for (epoch, drawn) in source.series.values().filter(|(epoch, _)| epochs.contains(epoch)) {
                if !source.is_estimate(epoch) {
                    measured.insert(epoch);
                } else if drawn < 0 {
                    estimated.insert(epoch);
                }
            }
        }

        let unmeasured = Vec::from_iter(estimated.difference(&measured).copied());
        let runs = unmeasured.chunk_by(|one, next| one + 1 == *next);
        let gaps = Vec::from_iter(runs.map(|run| run[0]..run[0] + run.len() as u64));
        let spread = nights::spread_into_nights(&self.feed_ins(meter, epochs), &gaps, epochs, DAY);
        spread.iter().map(|gap| gap.end - gap.start).sum()
    }

    /// Moves these meters into a deduplicator of their own, for another thread to drain.
    pub(crate) fn split_off<'a>(&mut self, meters: impl IntoIterator<Item = &'a str>) -> Self {
        let moved = meters
            .into_iter()
            .filter_map(|meter| self.meters.remove_entry(meter));
        Self {
            meters: moved.collect(),
            overruled: self.overruled.clone(),
        }
    }

    /// Passes each amount of a meter to `count` once, however many files have it, and frees the meter's
    /// values.
    pub(crate) fn drain(&mut self, meter: &str, mut count: impl FnMut(u64, i64)) -> Result<(), Conflict> {
        let sources = self.meters.remove(meter).unwrap_or_default();
        let mut pages: Vec<(u64, &Source, &Page)> = Vec::new();
        for source in sources.iter().filter(|source| source.counts(&sources)) {
            pages.extend(
                source
                    .series
                    .pages
                    .iter()
                    .map(|(number, page)| (*number, source, &**page)),
            );
        }
        pages.sort_by_key(|(number, ..)| *number);
        for pages in pages.chunk_by(|one, other| one.0 == other.0) {
            if pages.iter().any(|(_, source, _)| source.file != pages[0].1.file) {
                merge(pages, &self.overruled, &mut count)?;
                continue;
            }
            // The channels of one file add up.
            for (number, _, page) in pages {
                values_of(*number, page).for_each(|(epoch, value)| count(epoch, value.into()));
            }
        }
        Ok(())
    }
}

/// Passes each amount to `count` once. `pages` have the same number, and are in the order of their files.
fn merge(
    pages: &[(u64, &Source, &Page)],
    overruled: &Overruled,
    count: &mut impl FnMut(u64, i64),
) -> Result<(), Conflict> {
    let mut known = Vec::new();
    let mut all = Vec::new();
    for (index, epoch) in (0..PAGE).zip(pages[0].0 * PAGE as u64..) {
        all.clear();
        let present = pages.iter().filter(|(.., page)| page[index] != MISSING);
        all.extend(present.map(|(_, source, page)| source.at(epoch, page[index])));
        for new in all.chunk_by(|one, other| one.source.file == other.source.file) {
            let (replaced, added) = overlay(&mut known, new, overruled);
            for loser in &replaced {
                let winner = added.first().unwrap_or(&new[0]);
                let earlier = &loser.source.origin;
                let later = &winner.source.origin;
                // The names under one wildcard say nothing about which file is right. A later entry may.
                let lost = amounts(std::slice::from_ref(loser))[0];
                let is_decided = all
                    .iter()
                    .zip(amounts(&all))
                    .any(|(one, amount)| one.source.origin.entry > earlier.entry && amount.overlaps(&lost));
                let is_dated = loser.standing.issued != winner.standing.issued;
                if earlier.is_namesake_of(later) && !is_dated
                    || !is_decided && winner.standing.outranks(loser.standing).is_none()
                {
                    return Err(Conflict {
                        meter: Arc::clone(&loser.source.channel.meter),
                        epoch,
                        files: [loser.source.file, winner.source.file],
                        values: [&replaced, &added].map(|values| values.iter().map(|one| one.drawn).sum()),
                    });
                }
                overruled.add(loser, winner);
            }
        }
        known.drain(..).for_each(|one| count(epoch, one.drawn));
    }
    Ok(())
}

/// Puts a file's values over the known ones that don't outrank them. Returns those that were replaced, and
/// their corrections.
fn overlay<'a>(
    known: &mut Vec<Held<'a>>,
    new: &[Held<'a>],
    overruled: &Overruled,
) -> (Vec<Held<'a>>, Vec<Held<'a>>) {
    if known.is_empty() {
        known.extend(new);
        return Default::default();
    }
    // Two files may use one label, such as "Wert", for the two directions.
    let is_reverse = |one: &Channel, other: &Channel| one.label == other.label && one.is_reverse_of(other);
    let rivals: Vec<Held> = known
        .extract_if(.., |one| {
            !new.iter()
                .any(|new| is_reverse(&new.source.channel, &one.source.channel))
        })
        .collect();
    let before = amounts(&rivals);
    let after = amounts(new);
    let yields = precedence::yielding(&before, &after, |place, own| {
        rivals[place].standing.outranks(new[own].standing).is_some()
    });
    let mut taken = Vec::new();
    for (own, one) in new.iter().enumerate() {
        match before
            .iter()
            .position(|amount| yields[own] && after[own].overlaps(amount))
        {
            Some(winner) => overruled.add(one, &rivals[winner]),
            None => taken.push(*one),
        }
    }
    let after = amounts(&taken);
    let comparison = compare(&before, &after);
    let with = |wanted: Verdict| {
        taken
            .iter()
            .zip(&comparison.verdicts)
            .filter_map(move |(one, verdict)| (*verdict == wanted).then_some(*one))
    };
    let mut replaced = Vec::new();
    let corrections: Vec<Held> = with(Verdict::Correction).collect();
    for (place, mut one) in rivals.into_iter().enumerate() {
        if comparison.fates.contains(&(place, Fate::Replaced))
            || corrections
                .iter()
                .any(|new| new.source.channel.label == one.source.channel.label)
        {
            replaced.push(one);
            continue;
        }
        // A value that a later file confirms takes on that file's standing, if it is better.
        let repeats = precedence::successors(&before, &after, &comparison, place)
            .into_iter()
            .map(|own| taken[own].standing);
        let weakest = repeats.min_by_key(|repeat| (!repeat.estimated, repeat.issued));
        one.standing = weakest
            .filter(|repeat| repeat.outranks(one.standing).is_some())
            .unwrap_or(one.standing);
        known.push(one);
    }
    known.extend(with(Verdict::New).chain(corrections.iter().copied()));
    (replaced, corrections)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_in_any_order_are_stored_in_order_of_time() {
        let (mut writer, mut expected) = (SeriesWriter::default(), BTreeMap::<u64, i32>::new());
        for index in 0..2_000 {
            // The range grows, so that pages come both in and out of order.
            let epoch = allocation::splitmix64(index) % (1 + 5 * index);
            writer.add(epoch, 3);
            *expected.entry(epoch).or_default() += 3;
        }
        assert!(!writer.passed.is_empty() && !writer.others.is_empty());
        assert!(writer.finish().values().eq(expected));
    }
}
