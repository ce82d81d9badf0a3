//! What the ledger has for one meter and epoch, and what it had before.

use std::collections::BTreeMap;

use ledger::model::estimate::{Estimates, is_gap_mark, is_mark};
use meters::overlap::{Amount, Channel};
use site::FolderMark;

use crate::conflicts::Conflicts;

/// What a meter has under one label.
#[derive(Clone, Debug)]
pub struct Total {
    /// The label.
    pub label: String,
    /// Watt-hours; negative if fed in.
    pub drawn: i64,
    pub(crate) co2: i64,
    /// Whether a forwarder has marked it as its own.
    pub(crate) is_forwarded: bool,
    /// Whether the mark of `import --clear` has followed its last statement.
    precedes_clear_mark: bool,
    /// What `drawn` was before each later statement.
    earlier: Vec<i64>,
}

impl Total {
    /// Its value or, if that has been set to 0, the one before.
    pub(crate) fn last_energy(&self) -> i64 {
        let mut values = self.earlier.iter().copied().chain([self.drawn]);
        values.rfind(|drawn| *drawn != 0).unwrap_or(0)
    }

    /// How often it has been changed.
    pub(crate) fn corrections(&self) -> usize {
        self.earlier.len()
    }

    /// Its value after so many changes, or after all if it has had fewer.
    pub(crate) fn after(&self, corrections: usize) -> i64 {
        self.earlier.get(corrections).copied().unwrap_or(self.drawn)
    }

    /// Whether this value has been corrected. A 0 counts only as the first one, since a value that is booked
    /// again passes through 0.
    pub(crate) fn has_replaced(&self, drawn: i64, tolerance_wh: u64) -> bool {
        if drawn == self.drawn {
            return false;
        }
        if drawn == 0 {
            return self.earlier.first() == Some(&0);
        }

        let mut earlier = self.earlier.iter();
        earlier.any(|earlier| *earlier != 0 && earlier.abs_diff(drawn) <= tolerance_wh)
    }
}

/// What a meter has in one epoch.
#[derive(Clone, Default)]
pub struct Stored {
    pub(crate) totals: Vec<Total>,
    pub(crate) estimates: Estimates,
    has_marks: bool,
    /// How often `import --clear` has changed the epoch.
    clear_marks: u32,
    /// The marks that place the epoch in a gap between register readings.
    pub(crate) gap_marks: Vec<String>,
}

impl Stored {
    /// Adds a statement's signed amounts to its label's total.
    pub fn add(&mut self, label: &str, drawn: i64, co2: i64) {
        self.estimates.add(label, drawn);
        if let Some(mark) = FolderMark::parse(label, drawn) {
            for total in &mut self.totals {
                total.is_forwarded |= mark.is_of(&total.label);
            }
            return;
        }
        if is_mark(label, drawn) {
            self.has_marks = true;
            if label == self.next_clear_mark() {
                self.clear_marks += 1;
                for total in &mut self.totals {
                    total.precedes_clear_mark = true;
                }
            }
            if is_gap_mark(label) {
                self.gap_marks.push(label.to_owned());
            }
            return;
        }
        match self.totals.iter_mut().find(|total| total.label == label) {
            Some(total) => {
                total.earlier.push(total.drawn);
                total.precedes_clear_mark = false;
                total.drawn += drawn;
                total.co2 += co2;
            }
            None => self.totals.push(Total {
                label: label.to_owned(),
                drawn,
                co2,
                is_forwarded: false,
                precedes_clear_mark: false,
                earlier: Vec::new(),
            }),
        }
    }

    /// Whether the meter has no value, not even a 0.
    pub fn is_empty(&self) -> bool {
        self.totals.is_empty()
    }

    /// The mark that tells cleared totals from a file's estimates of 0. It is numbered because a 0 is booked
    /// only once per label.
    pub(crate) fn next_clear_mark(&self) -> String {
        format!("measured#{} import --clear", self.clear_marks + 1)
    }

    /// Whether `import --clear` has set a total to 0, and nothing has replaced or confirmed that since.
    pub(crate) fn is_cleared(&self, total: &Total) -> bool {
        total.precedes_clear_mark && total.drawn == 0 && self.estimates.has(&total.label)
    }

    pub(crate) fn has_cleared(&self) -> bool {
        self.totals.iter().any(|total| self.is_cleared(total))
    }

    /// Whether this value is or was booked, apart from rounding. If the label is new, any other will do.
    pub(crate) fn has_seen(&self, label: &str, drawn: i64) -> bool {
        let is_new = self.totals.iter().all(|total| total.label != label);
        let totals = self.totals.iter().filter(|total| is_new || total.label == label);
        totals
            .flat_map(|total| total.earlier.iter().chain([&total.drawn]))
            .any(|seen| seen.abs_diff(drawn) <= 1)
    }
}

/// What the ledger has of a window's meters in some of its epochs.
#[derive(Default)]
pub struct Excerpt {
    /// By epoch and the meter's place in the window.
    cells: BTreeMap<(u64, usize), Stored>,
    /// One for each label in them.
    channels: BTreeMap<String, Channel>,
    nothing: Stored,
}

impl Excerpt {
    /// The plan of an epoch looks at this many of the window's epochs before and after it: its own hour, and
    /// the next one.
    pub const REACH: u64 = 8;

    /// Adds cells, each by its epoch and meter.
    pub fn extend(&mut self, cells: impl IntoIterator<Item = ((u64, usize), Stored)>, conflicts: &Conflicts) {
        for (place, stored) in cells {
            for Total { label, .. } in &stored.totals {
                if !self.channels.contains_key(label) {
                    let mut channel = Channel::labelled(label);
                    channel.is_separate = conflicts.is_separate(label);
                    self.channels.insert(label.clone(), channel);
                }
            }
            self.cells.insert(place, stored);
        }
    }

    /// The channel of one of its totals.
    pub(crate) fn channel(&self, total: &Total) -> &Channel {
        &self.channels[&total.label]
    }

    /// A total with the energy that it had last, which tells its direction even after it was set to 0.
    pub(crate) fn last_amount(&self, total: &Total) -> Amount<'_> {
        Amount {
            channel: self.channel(total),
            drawn: total.last_energy(),
        }
    }

    /// Drops what the plans of this epoch and later ones don't look at.
    pub fn advance_to(&mut self, epoch: u64) {
        self.cells = self.cells.split_off(&(epoch.saturating_sub(Self::REACH), 0));
    }

    /// What a meter has in an epoch.
    pub fn at(&self, epoch: u64, meter: usize) -> &Stored {
        self.cells.get(&(epoch, meter)).unwrap_or(&self.nothing)
    }
}
