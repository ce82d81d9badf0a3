//! Tracks which of a meter's values are estimates. Clients mark their totals, and the ledger marks readings
//! after a long gap.
//!
//! An estimate is booked under its usual label, so that any client can correct it. A *mark* follows it: a
//! total of 0 labelled `estimated#1 LABEL`. The value is an estimate while it is unchanged since that mark,
//! and until a mark `measured#2 LABEL`. Marks are numbered because the ledger books a 0 only once per label.
//! The number 0 is reserved for gaps between register readings.

use crate::model::asset::AssetId;
use crate::model::statement::Statement;

const ESTIMATED: &str = "estimated#";
const MEASURED: &str = "measured#";
/// The number of a label's characters that fit into its mark.
const KEPT: usize = 100;

/// The estimates of one meter in one epoch.
#[derive(Clone, Debug, Default)]
pub struct Estimates {
    /// The labels whose newest mark is `estimated`, each with the net watt-hours booked under it since.
    marked: Vec<(String, i128)>,
    last_number: u32,
}

impl Estimates {
    /// Reads the meter's own journal, in booking order. An upstream's journal lacks the marks if the meter
    /// was moved there later.
    pub fn of<'a>(meter: &AssetId, journal: impl IntoIterator<Item = &'a Statement>) -> Estimates {
        let mut estimates = Estimates::default();
        for statement in journal {
            if statement.meter() == Some(meter) {
                let sign = if statement.to == *meter { 1 } else { -1 };
                estimates.add(statement.label(), sign * statement.energy.get());
            }
        }
        estimates
    }

    /// Adds the meter's next metered statement. `drawn` is in watt-hours, negative for feed-in.
    pub fn add(&mut self, label: &str, drawn: i64) {
        if let Some((is_estimate, number, of)) = parse(label).filter(|_| drawn == 0) {
            self.last_number = self.last_number.max(number);
            self.marked.retain(|(known, _)| known != of);
            self.marked.extend(is_estimate.then(|| (of.to_owned(), 0)));
        } else if let Some((_, since)) = self
            .marked
            .iter_mut()
            .find(|(known, _)| known == shortened(label))
        {
            *since += i128::from(drawn);
        }
    }

    /// Whether any of the meter's values is an estimate.
    pub fn any(&self) -> bool {
        self.marked.iter().any(|(_, since)| *since == 0)
    }

    /// Whether the value under this label is an estimate.
    pub fn has(&self, label: &str) -> bool {
        let mut marked = self.marked.iter();
        marked.any(|(known, since)| *since == 0 && known == shortened(label))
    }

    /// Declares the current value under a label to be an estimate or not. Returns the label of the mark to
    /// book, if one is needed.
    pub fn mark(&mut self, label: &str, is_estimate: bool) -> Option<String> {
        if self.has(label) == is_estimate {
            return None;
        }
        let word = if is_estimate { ESTIMATED } else { MEASURED };
        let mark = format!(
            "{word}{} {}",
            self.last_number.saturating_add(1),
            shortened(label)
        );
        self.add(&mark, 0);
        Some(mark)
    }
}

/// Whether a statement with this label and energy is a mark rather than a value.
pub fn is_mark(label: &str, energy: i64) -> bool {
    energy == 0 && parse(label).is_some()
}

/// The mark of an epoch that lies in a gap between the readings of the register with this label. The epoch
/// has either an estimated share of the gap's energy, or a value from another source.
pub fn gap_mark(label: &str, is_estimate: bool) -> String {
    let word = if is_estimate { ESTIMATED } else { MEASURED };
    format!("{word}0 {}", shortened(label))
}

/// Whether a label is a [`gap_mark`].
pub fn is_gap_mark(label: &str) -> bool {
    parse(label).is_some_and(|(_, number, _)| number == 0)
}

/// Parses a mark into whether it is `estimated`, its number and its label.
fn parse(mark: &str) -> Option<(bool, u32, &str)> {
    let estimated = mark.strip_prefix(ESTIMATED);
    let (number, label) = estimated
        .or_else(|| mark.strip_prefix(MEASURED))?
        .split_once(' ')?;
    Some((estimated.is_some(), number.parse().ok()?, label))
}

fn shortened(label: &str) -> &str {
    let end = label.char_indices().nth(KEPT).map_or(label.len(), |(end, _)| end);
    label[..end].trim_end()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::statement::Label;

    #[test]
    fn an_estimate_survives_a_move_and_ends_with_a_correction() {
        let mut estimates = Estimates::default();
        estimates.add("E1", 400);
        assert_eq!(estimates.mark("E1", false), None);
        assert_eq!(estimates.mark("E1", true).as_deref(), Some("estimated#1 E1"));
        for (label, drawn) in [("B1", -7), ("E1", -400), ("E1", 400)] {
            estimates.add(label, drawn);
        }
        assert!(estimates.any() && estimates.has("E1") && !estimates.has("B1"));
        estimates.add("E1", -300);
        assert!(!estimates.any());
    }

    #[test]
    fn an_unchanged_value_gets_a_new_valid_label_for_each_mark() {
        let (mut estimates, longest) = (Estimates::default(), "ä".repeat(128));
        let mut marks = std::collections::BTreeSet::new();
        for is_estimate in [true, false, true, false] {
            let mark = estimates.mark(&longest, is_estimate).expect("a mark");
            assert_eq!(estimates.has(&longest), is_estimate);
            assert!(is_mark(&mark, 0) && !is_mark(&mark, 1));
            assert!(marks.insert(Label::try_from(mark.as_str()).expect("a label")));
        }
    }
}
