//! The values of all files for a range of epochs, with energy that several files describe counted once.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use meters::overlap::{Amount, Channel, Channels, Fate, Verdict, compare, precedence};
use meters::{Clock, Layout, Value};

use super::super::Failure;
use super::super::table::thousands;
use super::Counts;
use super::reading::read;

/// Values in memory at once.
const HELD: u64 = 4_000_000;

/// The files of one command.
pub(super) struct Files<'a> {
    /// Each file's entry in a community's `files`. `None` if the user named them; only then may they undo a
    /// correction.
    pub(super) entries: Option<&'a [usize]>,
    pub(super) paths: &'a [PathBuf],
    /// One for each path.
    pub(super) layouts: &'a [Layout],
    /// A community's meters: the ledger's id for each id in the files. Other meters are then left out.
    pub(super) assets: Option<&'a BTreeMap<Arc<str>, Arc<str>>>,
    /// Whether an estimate may replace another file's measured value.
    pub(super) replace_measured: bool,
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
    /// When it was issued, in Unix seconds; 0 if its format doesn't say.
    issued: u32,
    pub(super) estimated: bool,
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
    /// The values that lost only by the order of two names that one `*` matches, each with the winner's file.
    /// Sorted like `entries`.
    lost_by_name: Vec<(Entry, usize)>,
}

/// The quarter-hours in which one file overruled another, by the places of the loser and the winner, and by
/// the reason.
#[derive(Default)]
pub(super) struct Overruled(BTreeMap<([usize; 2], &'static str), u64>);

impl Overruled {
    pub(super) fn lines(&self, paths: &[PathBuf]) -> impl Iterator<Item = String> {
        self.0.iter().map(|((files, why), count)| {
            let [loser, winner] = files.map(|place| paths[place].display());
            let count = thousands((*count).into());
            // A shell's `*` orders the files by name, which says nothing about which is right.
            let (level, why) = match *why {
                "" => ("warning: ", ", because it comes later in the list. If the other is right, import it by itself"),
                reason => ("", reason),
            };
            format!("{level}{loser} and {winner} differ in {count} values of the same meter and time: those of {winner} count{why}")
        })
    }
}

/// Ranges of epochs whose values fit in memory together.
fn ranges(counts: &Counts) -> Vec<RangeInclusive<u64>> {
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
    /// The ranges of epochs to load one after the other. Files that clash in a later range must stop the
    /// first one, too.
    pub(super) fn checked_ranges(
        &self,
        counts: &Counts,
        may_overlap: bool,
    ) -> Result<Vec<RangeInclusive<u64>>, Failure> {
        let ranges = ranges(counts);
        if may_overlap && ranges.len() > 1 {
            for epochs in &ranges {
                self.load(epochs, &mut Overruled::default())?;
            }
        }
        Ok(ranges)
    }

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
            let mut channels = Channels::default();
            let start = window.entries.len();
            let summary = read(path, &self.layouts[file], &mut |value| {
                let channel = channels.record(&value);
                if epochs.contains(&value.epoch)
                    && self.assets.is_none_or(|assets| assets.contains_key(&value.meter))
                {
                    window.entries.push(Entry {
                        epoch: value.epoch,
                        drawn: value.drawn,
                        meter: 0,
                        source: narrow(channel),
                        order: narrow(window.entries.len()),
                        issued: 0,
                        estimated: value.estimated,
                    });
                }
            })?;
            // Only channels with values in these epochs are kept.
            let channels = channels.finish(summary.rounded);
            let mut kept = vec![None; channels.len()];
            for entry in &mut window.entries[start..] {
                let number = entry.source as usize;
                if self.paths.len() > 1 {
                    let issued =
                        summary.issued(&channels[number].meter, &channels[number].label, entry.epoch);
                    entry.issued = issued.and_then(|time| time.try_into().ok()).unwrap_or(0);
                }
                (entry.source, entry.meter) = *kept[number].get_or_insert_with(|| {
                    let mut channel = channels[number].clone();
                    if let Some(assets) = self.assets {
                        channel.meter = Arc::clone(&assets[&channel.meter]);
                    }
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
        let mut known = Vec::new();
        let mut repeated = 0;
        let mut lost = Vec::new();
        let mut lost_by_name = Vec::new();
        for cell in window.entries.chunk_by(Entry::is_same_cell) {
            for new in cell.chunk_by(|one, other| window.file(one) == window.file(other)) {
                if known.is_empty() {
                    known.extend(new)
                } else {
                    repeated += self.overlay(window, &mut known, new, overruled, &mut lost)?;
                }
            }
            merged.append(&mut known);
            // Only files of the same entry of `files` are ordered by name; the user chose the order of the
            // entries.
            let last = window.file(&cell[cell.len() - 1]);
            let is_by_name = |loser: &Entry| {
                self.entries
                    .is_some_and(|entries| entries[window.file(loser)] == entries[last])
            };
            lost_by_name.extend(lost.drain(..).filter(|(loser, _)| is_by_name(loser)));
        }
        window.entries = merged;
        window.repeated = repeated;
        window.lost_by_name = lost_by_name;
        Ok(())
    }

    /// Why one value counts rather than another, whichever file is named later.
    fn outranks(&self, one: &Entry, other: &Entry) -> Option<&'static str> {
        let standing = |entry: &Entry| precedence::Standing {
            estimated: entry.estimated && !self.replace_measured,
            issued: entry.issued.into(),
        };
        standing(one).outranks(standing(other))
    }

    /// Puts a later file's values of one meter and epoch over the earlier ones that don't outrank them.
    /// Returns how many were repeated.
    fn overlay(
        &self,
        window: &Window,
        known: &mut Vec<Entry>,
        new: &[Entry],
        overruled: &mut Overruled,
        lost_by_order: &mut Vec<(Entry, usize)>,
    ) -> Result<u64, Failure> {
        self.check_namesakes(window, known, new)?;
        let mut overrule = |loser: &Entry, winner: &Entry| {
            let files = [window.file(loser), window.file(winner)];
            if files[0] < files[1] && self.outranks(winner, loser).is_none() {
                lost_by_order.push((*loser, files[1]));
            }
            *overruled
                .0
                .entry((files, self.outranks(winner, loser).unwrap_or_default()))
                .or_default() += 1;
        };
        let before = window.amounts(known);
        let after = window.amounts(new);
        let yields = precedence::yielding(&before, &after, |place, own| {
            self.outranks(&known[place], &new[own]).is_some()
        });
        let mut taken = Vec::new();
        for (own, entry) in new.iter().enumerate() {
            match before
                .iter()
                .position(|amount| yields[own] && after[own].overlaps(amount))
            {
                Some(winner) => overrule(entry, &known[winner]),
                None => taken.push(*entry),
            }
        }
        let new = &taken;
        let after = window.amounts(&taken);
        let comparison = compare(&before, &after);
        let changes = || (0..new.len()).filter(|place| comparison.verdicts[*place] != Verdict::Known);
        let mut kept = Vec::new();
        for (place, mut entry) in known.iter().copied().enumerate() {
            let same = changes().find(|new| after[*new].has_label_of(&before[place]));
            if same.is_none() && !comparison.fates.contains(&(place, Fate::Replaced)) {
                // If a later file confirms a value as measured or with a later issue date, the value inherits
                // that precedence.
                let repeats = precedence::successors(&before, &after, &comparison, place);
                let weakest = repeats
                    .iter()
                    .map(|own| &new[*own])
                    .min_by_key(|own| (!own.estimated, own.issued));
                if let Some(repeat) = weakest.filter(|repeat| self.outranks(repeat, &entry).is_some()) {
                    entry.estimated = repeat.estimated;
                    entry.issued = repeat.issued;
                }
                kept.push(entry);
            } else if same.is_none_or(|same| new[same].drawn != entry.drawn) {
                overrule(&entry, &new[same.unwrap_or(0)]);
            }
        }
        kept.extend(changes().map(|place| new[place]));
        *known = kept;
        Ok((new.len() - changes().count()) as u64)
    }

    /// Refuses undated files of the same name that differ, because they may be of two meters.
    fn check_namesakes(&self, window: &Window, known: &[Entry], new: &[Entry]) -> Result<(), Failure> {
        let later = &self.paths[window.file(&new[0])];
        let undated = known
            .iter()
            .filter(|entry| entry.issued.min(new[0].issued) == 0 || entry.issued == new[0].issued);
        let mut earlier = undated.map(|entry| &self.paths[window.file(entry)]);
        if let Some(earlier) = earlier.find(|earlier| are_namesakes(earlier, later))
            && compare(&window.amounts(known), &window.amounts(new))
                .verdicts
                .contains(&Verdict::Correction)
        {
            return Err(self.clash([earlier, later], &window.meters[new[0].meter], new[0].epoch));
        }
        Ok(())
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
    fn value(&self, channel: &Channel) -> Value {
        Value {
            meter: Arc::clone(&channel.meter),
            label: Arc::clone(&channel.label),
            epoch: self.epoch,
            drawn: self.drawn,
            estimated: self.estimated,
            line: 0,
        }
    }

    pub(super) fn is_same_cell(&self, other: &Self) -> bool {
        (self.epoch, self.meter) == (other.epoch, other.meter)
    }
}

impl Window {
    /// A window without files, in which one meter has an unlabelled 0 in each of these ascending epochs.
    pub(super) fn of_zeros(meter: &str, epochs: impl Iterator<Item = u64>) -> Self {
        let mut channel = Channel::labelled("");
        channel.meter = tidy(meter).into();
        let zero = |epoch| Entry {
            epoch,
            drawn: 0,
            meter: 0,
            source: 0,
            order: 0,
            issued: 0,
            estimated: true,
        };
        Self {
            entries: epochs.map(zero).collect(),
            meters: vec![Arc::clone(&channel.meter)],
            sources: vec![Source { channel, file: 0 }],
            ..Self::default()
        }
    }

    pub(super) fn channels(&self) -> impl Iterator<Item = &Channel> {
        self.sources.iter().map(|source| &source.channel)
    }

    /// The values of this entry's meter and epoch that lost by their file's name, each with the winner's
    /// file.
    pub(super) fn lost_by_name(&self, cell: &Entry) -> impl Iterator<Item = &(Entry, usize)> {
        let start = (self.lost_by_name)
            .partition_point(|(lost, _)| (lost.epoch, lost.meter) < (cell.epoch, cell.meter));
        self.lost_by_name[start..]
            .iter()
            .take_while(|(lost, _)| lost.is_same_cell(cell))
    }

    pub(super) fn file(&self, entry: &Entry) -> usize {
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
            sink(entry.value(self.channel(entry)));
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
