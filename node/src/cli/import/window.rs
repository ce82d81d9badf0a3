//! The values of all files for a range of epochs, with energy that several files describe counted once.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use meters::overlap::{Amount, Channel, Channels, Fate, Verdict, compare};
use meters::{Clock, Options, Value};

use super::super::Failure;
use super::super::table::thousands;
use super::Counts;
use super::reading::read;

/// Values in memory at once.
const HELD: u64 = 4_000_000;

/// The files of one command.
pub(super) struct Files<'a> {
    pub(super) paths: &'a [PathBuf],
    pub(super) options: &'a Options,
    /// Labels whose energy adds to that under other labels.
    pub(super) separate: &'a [String],
    pub(super) clock: Clock,
}

/// A value in a window.
#[derive(Clone, Copy)]
pub(super) struct Entry {
    pub(super) epoch: u64,
    pub(super) drawn: i64,
    /// Its place in [`Window::meters`].
    pub(super) meter: usize,
    source: u32,
    /// Its position in the files.
    order: u32,
    estimated: bool,
}

/// A channel, and the place of its file.
struct Source {
    channel: Channel,
    file: usize,
}

/// The values of a range of epochs.
#[derive(Default)]
pub(super) struct Window {
    /// Sorted by epoch and meter.
    pub(super) entries: Vec<Entry>,
    /// Ids in the form that the ledger gives new ones.
    pub(super) meters: Vec<Arc<str>>,
    /// Values left out because an earlier file has them, too.
    pub(super) repeated: u64,
    sources: Vec<Source>,
}

/// The quarter-hours in which a later file overruled an earlier one, by the places of both.
#[derive(Default)]
pub(super) struct Overruled(BTreeMap<[usize; 2], u64>);

impl Overruled {
    pub(super) fn lines(&self, paths: &[PathBuf]) -> impl Iterator<Item = String> {
        self.0.iter().map(|(files, count)| {
            let [earlier, later] = files.map(|place| paths[place].display());
            let count = thousands((*count).into());
            format!("{earlier} and {later} differ in {count} values of the same meter and time: those of {later} count")
        })
    }
}

/// Ranges of epochs whose values fit in memory together.
pub(super) fn ranges(counts: &Counts) -> Vec<RangeInclusive<u64>> {
    let mut ranges: Vec<RangeInclusive<u64>> = Vec::new();
    let mut held = HELD;
    for (epoch, count) in counts {
        held += count;
        match ranges.last_mut() {
            Some(last) if held <= HELD => *last = *last.start()..=*epoch,
            _ => {
                ranges.push(*epoch..=*epoch);
                held = *count;
            }
        }
    }
    ranges
}

/// An id in the form that the ledger gives new ones.
pub(super) fn tidy(id: &str) -> Cow<'_, str> {
    server::api::normalized_id(id).map_or(Cow::Borrowed(id), Cow::Owned)
}

/// Whether two files have the same name, apart from the extension, in different folders.
pub(super) fn are_namesakes(one: &Path, other: &Path) -> bool {
    one.file_stem() == other.file_stem() && one.parent() != other.parent()
}

impl Files<'_> {
    /// Reads all files again and keeps the values of these epochs.
    pub(super) fn load(
        &self,
        epochs: &RangeInclusive<u64>,
        overruled: &mut Overruled,
    ) -> Result<Window, Failure> {
        let narrow = |place: usize| u32::try_from(place).expect("a window has fewer values");
        let mut window = Window::default();
        let mut places = BTreeMap::<Arc<str>, usize>::new();
        for (file, path) in self.paths.iter().enumerate() {
            let (mut channels, start) = (Channels::default(), window.entries.len());
            let summary = read(path, self.options, &mut |value| {
                let channel = channels.record(&value);
                if epochs.contains(&value.epoch) {
                    window.entries.push(Entry {
                        epoch: value.epoch,
                        drawn: value.drawn,
                        meter: 0,
                        source: narrow(channel),
                        order: narrow(window.entries.len()),
                        estimated: value.estimated,
                    });
                }
            })?;
            // Only channels with values in these epochs are kept.
            let channels = channels.finish(summary.rounded);
            let mut kept = vec![None; channels.len()];
            for entry in &mut window.entries[start..] {
                let number = entry.source as usize;
                (entry.source, entry.meter) = *kept[number].get_or_insert_with(|| {
                    let mut channel = channels[number].clone();
                    channel.is_separate = self.separate.iter().any(|label| **label == *channel.label);
                    let meter = *places
                        .entry(tidy(&channel.meter).into())
                        .or_insert_with_key(|id| {
                            window.meters.push(Arc::clone(id));
                            window.meters.len() - 1
                        });
                    window.sources.push(Source { channel, file });
                    (narrow(window.sources.len() - 1), meter)
                });
            }
        }
        window
            .entries
            .sort_unstable_by_key(|entry| (entry.epoch, entry.meter, entry.order));
        self.merge(&mut window, overruled)?;
        Ok(window)
    }

    /// Leaves one file's values where several describe the same energy.
    fn merge(&self, window: &mut Window, overruled: &mut Overruled) -> Result<(), Failure> {
        if self.paths.len() == 1 {
            return Ok(());
        }
        let mut merged = Vec::with_capacity(window.entries.len());
        let (mut known, mut repeated) = (Vec::new(), 0);
        for cell in window.entries.chunk_by(Entry::is_same_cell) {
            for new in cell.chunk_by(|one, other| window.file(one) == window.file(other)) {
                match known.is_empty() {
                    true => known.extend(new),
                    false => repeated += self.overlay(window, &mut known, new, overruled)?,
                }
            }
            merged.append(&mut known);
        }
        (window.entries, window.repeated) = (merged, repeated);
        Ok(())
    }

    /// Puts a later file's values of one meter and epoch over the earlier ones. Returns how many were repeated.
    fn overlay(
        &self,
        window: &Window,
        known: &mut Vec<Entry>,
        new: &[Entry],
        overruled: &mut Overruled,
    ) -> Result<u64, Failure> {
        let (before, after) = (window.amounts(known), window.amounts(new));
        let comparison = compare(&before, &after);
        let changes = || (0..new.len()).filter(|place| comparison.verdicts[*place] != Verdict::Known);
        let mut kept = Vec::new();
        for (place, entry) in known.iter().enumerate() {
            let same = changes().find(|new| after[*new].has_label_of(&before[place]));
            if same.is_none() && !comparison.fates.contains(&(place, Fate::Replaced)) {
                kept.push(*entry);
                continue;
            }
            if same.is_none_or(|same| new[same].drawn != entry.drawn) {
                *overruled
                    .0
                    .entry([window.file(entry), window.file(&new[0])])
                    .or_default() += 1;
            }
        }
        if comparison.verdicts.contains(&Verdict::Correction) {
            let later = &self.paths[window.file(&new[0])];
            let mut earlier = known.iter().map(|entry| &self.paths[window.file(entry)]);
            if let Some(earlier) = earlier.find(|earlier| are_namesakes(earlier, later)) {
                return Err(self.clash([earlier, later], &window.meters[new[0].meter], new[0].epoch));
            }
        }
        kept.extend(changes().map(|place| new[place]));
        *known = kept;
        Ok((new.len() - changes().count()) as u64)
    }

    fn clash(&self, files: [&PathBuf; 2], meter: &str, epoch: u64) -> Failure {
        let [earlier, later] = files.map(|path| path.display());
        Failure::Usage(format!(
            "{earlier} and {later} differ: both are read as meter {meter}, with other values at {}; nothing was booked. If they are \
             of two meters, import each by itself with --meter ID. If one corrects the other, import it afterwards",
            self.clock.moment(epoch)
        ))
    }
}

impl Entry {
    pub(super) fn is_same_cell(&self, other: &Self) -> bool {
        (self.epoch, self.meter) == (other.epoch, other.meter)
    }
}

impl Window {
    fn file(&self, entry: &Entry) -> usize {
        self.sources[entry.source as usize].file
    }

    pub(super) fn channel(&self, entry: &Entry) -> &Channel {
        &self.sources[entry.source as usize].channel
    }

    pub(super) fn amounts(&self, entries: &[Entry]) -> Vec<Amount<'_>> {
        let amount = |entry: &Entry| Amount {
            channel: self.channel(entry),
            drawn: entry.drawn,
        };
        entries.iter().map(amount).collect()
    }

    /// The values in the order of the files.
    pub(super) fn into_values(mut self, sink: &mut dyn FnMut(Value)) {
        self.entries.sort_unstable_by_key(|entry| entry.order);
        for entry in &self.entries {
            let channel = self.channel(entry);
            sink(Value {
                meter: Arc::clone(&channel.meter),
                label: Arc::clone(&channel.label),
                epoch: entry.epoch,
                drawn: entry.drawn,
                estimated: entry.estimated,
                line: 0,
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn windows_hold_what_fits_in_memory() {
        let counts: Counts = [(1, HELD / 2), (2, HELD / 2), (5, 1), (9, HELD * 2), (10, 1)].into();
        assert_eq!(ranges(&counts), [1..=2, 5..=5, 9..=9, 10..=10]);
        assert_eq!(ranges(&Counts::new()), []);
    }
}
