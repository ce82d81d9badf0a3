//! Merges each meter's values across files: duplicates count once, and conflicting values are an error.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use meters::overlap::{Amount, Channel, Channels, Fate, Verdict, compare};

/// No value of that quarter-hour.
const MISSING: i32 = i32::MIN;
/// Watt-hours of a meter in a quarter-hour: 2 GWh.
const LARGEST: i64 = 2_000_000_000;
/// Quarter-hours in a page of a series.
const PAGE: usize = 64;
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
    /// Channel, epoch and value. In a wide table each store misses the cache, and a tight loop waits for many misses at once.
    pending: Vec<(usize, u64, i32)>,
    /// The first value above [`LARGEST`].
    pub(crate) too_large: Option<meters::Value>,
}

impl FileValues {
    pub(crate) fn add(&mut self, value: &meters::Value, is_wanted: impl Fn(&str) -> bool) {
        let channel = self.channels.record(value);
        if channel == self.series.len() {
            self.series
                .push(is_wanted(&value.meter).then(SeriesWriter::default));
        }
        if self.series[channel].is_some() {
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
    channel: Channel,
    series: Series,
}

/// The channels of each meter, in the order of their files.
#[derive(Default)]
pub(crate) struct Deduplicator {
    meters: BTreeMap<Arc<str>, Vec<Source>>,
}

impl Deduplicator {
    pub(crate) fn add_file(&mut self, mut file: FileValues, index: usize) {
        file.store();
        // Files begin at different moments and round from there, and portals round before they export.
        for (channel, series) in file.channels.finish(true).into_iter().zip(file.series) {
            if let Some(series) = series {
                let sources = self.meters.entry(Arc::clone(&channel.meter)).or_default();
                sources.push(Source {
                    file: index,
                    channel,
                    series: series.finish(),
                });
            }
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

    /// Moves these meters into a deduplicator of their own, for another thread to drain.
    pub(crate) fn split_off<'a>(&mut self, meters: impl IntoIterator<Item = &'a str>) -> Self {
        let moved = meters
            .into_iter()
            .filter_map(|meter| self.meters.remove_entry(meter));
        Self {
            meters: moved.collect(),
        }
    }

    /// Passes each amount of a meter to `count` once, however many files have it, and frees the meter's values.
    pub(crate) fn drain(&mut self, meter: &str, mut count: impl FnMut(u64, i64)) -> Result<(), Conflict> {
        let mut sources = self.meters.remove(meter).unwrap_or_default();
        // A column of nothing but zeros is a direction that wasn't used, and contradicts nothing.
        sources.retain(|source| source.series.values().any(|(_, value)| value != 0));
        let mut pages: Vec<(u64, &Source, &Page)> = Vec::new();
        for source in &sources {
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
                merge(meter, pages, &mut count)?;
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
    meter: &str,
    pages: &[(u64, &Source, &Page)],
    count: &mut impl FnMut(u64, i64),
) -> Result<(), Conflict> {
    let (mut known, mut files, mut new) = (Vec::new(), Vec::new(), Vec::new());
    for (index, epoch) in (0..PAGE).zip(pages[0].0 * PAGE as u64..) {
        known.clear();
        files.clear();
        for pages in pages.chunk_by(|one, other| one.1.file == other.1.file) {
            let present = pages.iter().filter(|(.., page)| page[index] != MISSING);
            new.clear();
            new.extend(present.map(|(_, source, page)| Amount {
                channel: &source.channel,
                drawn: page[index].into(),
            }));
            if new.is_empty() {
                continue;
            }
            let file = pages[0].1.file;
            join(&mut known, &new).map_err(|(index, values)| Conflict {
                meter: meter.into(),
                epoch,
                files: [files[index], file],
                values,
            })?;
            files.resize(known.len(), file);
        }
        known.iter().for_each(|amount| count(epoch, amount.drawn));
    }
    Ok(())
}

/// Appends a file's new amounts. On a conflict, returns the index of the known amount and both values.
fn join<'a>(known: &mut Vec<Amount<'a>>, new: &[Amount<'a>]) -> Result<(), (usize, [i64; 2])> {
    if known.is_empty() {
        known.extend(new);
        return Ok(());
    }
    // Two files may use one label, such as "Wert", for the two directions.
    let relevant = |amount: &Amount| {
        !new.iter()
            .any(|new| new.has_label_of(amount) && new.channel.is_reverse_of(amount.channel))
    };
    let indexes: Vec<usize> = (0..known.len())
        .filter(|index| relevant(&known[*index]))
        .collect();
    let compared: Vec<Amount> = indexes.iter().map(|index| known[*index]).collect();
    let comparison = compare(&compared, new);
    let with = |wanted: Verdict| {
        let amounts = new.iter().zip(&comparison.verdicts);
        amounts
            .filter(move |(_, verdict)| **verdict == wanted)
            .map(|(amount, _)| *amount)
    };
    let corrections: Vec<Amount> = with(Verdict::Correction).collect();
    if !corrections.is_empty() {
        let is_corrected = |index: &usize| {
            comparison.fates.contains(&(*index, Fate::Replaced))
                || corrections
                    .iter()
                    .any(|amount| amount.has_label_of(&compared[*index]))
        };
        let corrected: Vec<usize> = (0..compared.len()).filter(is_corrected).collect();
        let before = corrected.iter().map(|index| compared[*index].drawn).sum();
        let after = corrections.iter().map(|amount| amount.drawn).sum();
        return Err((
            corrected.first().map_or(0, |index| indexes[*index]),
            [before, after],
        ));
    }
    known.extend(with(Verdict::New));
    Ok(())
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
