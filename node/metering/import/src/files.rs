//! Merges the values of one command's files, so that energy which several of them describe counts once.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use meters::overlap::{Channels, Fate, Verdict, compare, precedence};
use meters::{Report, Value};

use crate::conflicts::Conflicts;
use crate::resolution::{self, HOUR};
use crate::window::{Displaced, Entry, Source, Window, tidy};

/// Values in memory at once.
const HELD: u64 = 4_000_000;

/// The number of values in each epoch.
pub type Counts = BTreeMap<u64, u64>;

/// The files of one command.
pub struct Files<'a> {
    /// In the order in which they were named or listed.
    pub paths: &'a [PathBuf],
    /// Each file's entry in a community's `files`, of which a later one wins. `None` if the user named them.
    pub entries: Option<&'a [usize]>,
    /// A community's meters: the ledger's id for each id in the files. Other meters are then left out.
    pub assets: Option<&'a BTreeMap<Arc<str>, Arc<str>>>,
    /// What the user has said about values that differ.
    pub conflicts: &'a Conflicts,
}

/// Why one file's value counts rather than another's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Precedence {
    /// The other is an estimate.
    Measured,
    /// Both say when they were issued.
    IssuedLater,
    /// Its file comes later.
    Order,
}

/// The number of values in which one file overruled another, by the places of the loser and the winner, and
/// by the reason.
pub type Overruled = BTreeMap<([usize; 2], Precedence), u64>;

/// Two undated files of the same name differ, so they may be of two meters.
#[derive(Debug)]
pub struct Namesakes {
    /// The earlier file and the later one.
    pub files: [PathBuf; 2],
    /// The meter that both are read as.
    pub meter: Arc<str>,
    /// The first epoch in which they differ.
    pub epoch: u64,
}

/// Ranges of epochs whose values fit in memory together. An hour stays whole, because it is judged so.
pub fn ranges(counts: &Counts) -> Vec<RangeInclusive<u64>> {
    let mut ranges: Vec<RangeInclusive<u64>> = Vec::new();
    let mut held = HELD;
    for (epoch, count) in counts {
        held += count;
        match ranges.last_mut() {
            Some(last) if held <= HELD || last.end() / HOUR == epoch / HOUR => *last = *last.start()..=*epoch,
            _ => {
                ranges.push(*epoch..=*epoch);
                held = *count;
            }
        }
    }
    ranges
}

/// Whether two files have the same name, apart from the extension, in different folders.
pub fn are_namesakes(one: &Path, other: &Path) -> bool {
    one.file_stem() == other.file_stem() && one.parent() != other.parent()
}

impl Files<'_> {
    /// Keeps the values of these epochs. `read` reads the file with a place in `paths` into a sink. The
    /// window must be [merged](Self::merge) afterwards.
    ///
    /// # Errors
    /// Those of `read`.
    pub fn load<E>(
        &self,
        epochs: &RangeInclusive<u64>,
        read: impl Fn(usize, &mut dyn FnMut(Value)) -> Result<Report, E>,
    ) -> Result<Window, E> {
        let narrow = |place: usize| u32::try_from(place).expect("a window has fewer values");
        let mut window = Window {
            is_listed: self.entries.is_some(),
            ..Window::default()
        };
        let mut places = BTreeMap::<Arc<str>, usize>::new();
        for file in 0..self.paths.len() {
            let mut channels = Channels::default();
            let start = window.entries.len();
            let summary = read(file, &mut |value| {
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
                        is_partial: value.is_partial,
                        is_cut: value.is_cut,
                        interval: value.interval,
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
                    let is_assigned = summary.assigned.contains(&*channel.meter);
                    if let Some(assets) = self.assets {
                        channel.meter = Arc::clone(&assets[&channel.meter]);
                    }
                    if let Some(label) = self.conflicts.relabelled(&channel.label) {
                        channel.label = label.into();
                    }
                    channel.is_separate = self.conflicts.is_separate(&channel.label);
                    let meter = *places
                        .entry(tidy(&channel.meter).into())
                        .or_insert_with_key(|id| {
                            window.meters.push(Arc::clone(id));
                            window.meters.len() - 1
                        });
                    window.sources.push(Source {
                        channel,
                        file,
                        is_assigned,
                    });
                    (narrow(window.sources.len() - 1), meter)
                });
            }
        }
        window
            .entries
            .sort_unstable_by_key(|entry| (entry.epoch, entry.meter, entry.order));
        Ok(window)
    }

    /// Leaves one file's values where several describe the same energy.
    ///
    /// # Errors
    /// If files of the same name differ.
    pub fn merge(&self, window: &mut Window, overruled: &mut Overruled) -> Result<(), Namesakes> {
        if self.paths.len() == 1 {
            return Ok(());
        }
        let mut repeated = resolution::drop_inferior(window);

        let mut merged = Vec::with_capacity(window.entries.len());
        let mut known = Vec::new();
        let mut lost = Vec::new();
        let mut displaced = Vec::new();
        for cell in window.entries.chunk_by(Entry::is_same_cell) {
            for new in cell.chunk_by(|one, other| window.file(one) == window.file(other)) {
                if known.is_empty() {
                    known.extend(new)
                } else {
                    repeated += self.overlay(window, &mut known, new, overruled, &mut lost)?;
                }
            }
            merged.append(&mut known);

            for [entry, winner] in lost.drain(..) {
                let is_outranked = cell.iter().any(|other| self.supersedes(window, other, &entry));
                displaced.push(Displaced {
                    entry,
                    winner,
                    is_outranked,
                });
            }
        }
        window.entries = merged;
        window.repeated = repeated;
        window.displaced = displaced;
        Ok(())
    }

    /// Whether a value describes the energy of another, and counts instead of it whatever their files' names.
    fn supersedes(&self, window: &Window, one: &Entry, other: &Entry) -> bool {
        if !window.amount(one).overlaps(&window.amount(other)) || self.outranks(other, one).is_some() {
            return false;
        }

        // The user chose the order of a community's entries, but a `*` only sorts by name.
        let is_later_entry = self
            .entries
            .is_some_and(|entries| entries[window.file(one)] > entries[window.file(other)]);
        is_later_entry || self.outranks(one, other).is_some()
    }

    /// Why one value counts rather than another, whichever file is named later.
    fn outranks(&self, one: &Entry, other: &Entry) -> Option<Precedence> {
        let standing = |entry: &Entry| precedence::Standing {
            estimated: entry.estimated && !self.conflicts.replace_measured,
            issued: entry.issued.into(),
        };
        let [one, other] = [one, other].map(standing);
        one.outranks(other)?;

        Some(if one.estimated == other.estimated {
            Precedence::IssuedLater
        } else {
            Precedence::Measured
        })
    }

    /// Puts a later file's values of one meter and epoch over the earlier ones that don't outrank them.
    /// Returns how many were repeated. `lost` gets each loser with its winner.
    fn overlay(
        &self,
        window: &Window,
        known: &mut Vec<Entry>,
        new: &[Entry],
        overruled: &mut Overruled,
        lost: &mut Vec<[Entry; 2]>,
    ) -> Result<u64, Namesakes> {
        self.check_namesakes(window, known, new)?;
        let mut overrule = |loser: &Entry, winner: &Entry| {
            let files = [window.file(loser), window.file(winner)];
            let reason = self.outranks(winner, loser).unwrap_or(Precedence::Order);
            *overruled.entry((files, reason)).or_default() += 1;
            lost.push([*loser, *winner]);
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
                let rival = || after.iter().position(|amount| amount.overlaps(&before[place]));
                overrule(&entry, &new[same.or_else(rival).unwrap_or(0)]);
            }
        }
        kept.extend(changes().map(|place| new[place]));
        *known = kept;
        Ok((new.len() - changes().count()) as u64)
    }

    /// Refuses undated files of the same name that differ, because they may be of two meters.
    fn check_namesakes(&self, window: &Window, known: &[Entry], new: &[Entry]) -> Result<(), Namesakes> {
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
            return Err(Namesakes {
                files: [earlier.clone(), later.clone()],
                meter: Arc::clone(&window.meters[new[0].meter]),
                epoch: new[0].epoch,
            });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn windows_hold_what_fits_in_memory() {
        let counts: Counts = [(1, HELD / 2), (2, HELD / 2), (5, 1), (9, HELD * 2), (10, 1)].into();
        assert_eq!(ranges(&counts), [1..=2, 5..=5, 9..=10]);
        assert_eq!(ranges(&Counts::new()), []);
    }
}
