//! Notices when a meter that reports drawn and fed-in energy under separate labels stops reporting one of
//! them.
//!
//! The terms give at most the number of a meter's registers, so their directions are learned from its earlier
//! values.

/// A register with fewer non-zero values than this may be a manual adjustment.
const ESTABLISHED: u32 = 4;

#[derive(Clone, Debug)]
struct Register {
    label: String,
    /// The last epoch with a value.
    epoch: u64,
    /// How many of its values were drawn, and how many fed in.
    counts: [u32; 2],
}

/// The registers that a meter is expected to report.
#[derive(Clone, Debug, Default)]
pub(super) struct Registers {
    all: Vec<Register>,
    /// The last epoch with a new label, which may stand for any of the others.
    extended: Option<u64>,
}

impl Registers {
    /// Adds a statement. Only a label's first in an epoch shows its direction; later ones are corrections.
    pub(super) fn add(&mut self, epoch: u64, label: &str, drawn: i64) {
        let counts = [drawn > 0, drawn < 0].map(u32::from);
        match self.all.iter_mut().find(|register| register.label == label) {
            Some(register) if register.epoch == epoch => {}
            Some(register) => {
                register.epoch = epoch;
                register.counts = [0, 1].map(|way| register.counts[way] + counts[way]);
            }
            None => {
                self.extended = Some(epoch);
                self.all.push(Register {
                    label: label.to_owned(),
                    epoch,
                    counts,
                });
            }
        }
    }

    /// Ends an epoch, and returns whether it has values for all expected directions. If so, absent registers
    /// are no longer expected.
    pub(super) fn end_epoch(&mut self, epoch: u64) -> bool {
        let present = || self.all.iter().filter(|register| register.epoch == epoch);
        let lacks = |way: usize| {
            self.all
                .iter()
                .any(|register| register.counts[way] >= ESTABLISHED)
                && present().all(|register| register.counts[way] == 0)
        };
        let is_complete = self.extended == Some(epoch) || (present().count() > 0 && !lacks(0) && !lacks(1));
        if is_complete {
            self.forget_before(epoch);
        }
        is_complete
    }

    /// How many registers have a value in this epoch.
    pub(super) fn count(&self, epoch: u64) -> usize {
        self.all.iter().filter(|register| register.epoch == epoch).count()
    }

    /// Stops expecting the registers that have no value in this epoch.
    pub(super) fn forget_before(&mut self, epoch: u64) {
        self.all.retain(|register| register.epoch == epoch);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    type Values<'a> = &'a [(&'a str, i64)];
    const BOTH: Values<'static> = &[("load", 5), ("load", -1), ("pv", -9)];

    /// Whether each epoch of `then` is complete, after an hour of the `usual` values.
    fn after(usual: Values<'_>, then: &[Values<'_>]) -> Vec<bool> {
        let (mut registers, mut complete) = (Registers::default(), Vec::new());
        for (epoch, values) in (0..).zip([usual; 4].iter().chain(then)) {
            for (label, drawn) in *values {
                registers.add(epoch, label, *drawn);
            }
            complete.push(registers.end_epoch(epoch));
        }
        complete.split_off(4)
    }

    #[test]
    fn a_direction_is_missing_until_it_has_a_value_again() {
        let then: [Values<'_>; 4] = [&[("load", 5)], &[], &[("pv", 0)], &[("load", 0), ("pv", 0)]];
        assert_eq!(after(BOTH, &then), [false, false, false, true]);
    }

    #[test]
    fn switching_to_other_labels_does_not_count_as_missing_values() {
        assert_eq!(after(BOTH, &[&[("net", 3)], &[("net", 0)]]), [true; 2]);
        assert_eq!(after(&[("day", 5)], &[&[("night", 0)], &[("day", 0)]]), [true; 2]);
        let replaced = [("old", 5), ("old", -5), ("new", 6)];
        assert_eq!(after(&replaced, &[&[("old", 0)]]), [true]);
        let adjusted = [("load", 5), ("by hand", -2)];
        assert_eq!(after(&[("load", 5)], &[&adjusted, &[("load", 5)]]), [true; 2]);
    }
}
