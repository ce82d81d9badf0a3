//! What the ledger has for one meter and epoch, and what it had before.

use ledger::model::estimate::{Estimates, is_gap_mark, is_mark};
use site::FolderMark;

/// What a meter has under one label.
#[derive(Debug)]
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
#[derive(Default)]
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
