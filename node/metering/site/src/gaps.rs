//! Keeps the sum of a gap equal to the register's advance when another source, such as an import, has filled
//! some of its epochs.
//!
//! An epoch's *shift* is the energy that the ledger has or will get there, less the register's own estimate.
//! The shifts of consecutive epochs add up to 0, unless the other source alone exceeds the advance. They are
//! saved, so a gap may be delivered in any number of steps.

use std::collections::BTreeMap;

/// A total that is due. Both amounts are magnitudes in watt-hours.
#[derive(Clone, Copy)]
pub(crate) struct Share {
    /// The register's own total.
    pub(crate) own: i64,
    /// The energy that the epoch has for certain, if it is known.
    pub(crate) fixed: Option<i64>,
}

/// One register's shifts, by epoch. Only the gaps that another source has touched have any.
#[derive(Debug, Default)]
pub(crate) struct Shifts(pub(crate) BTreeMap<i64, i64>);

impl Shifts {
    /// Returns the new shifts of the epochs that are due. What remains of a gap's energy is divided in
    /// proportion to the estimates.
    pub(crate) fn balanced(&self, due: &BTreeMap<i64, Share>) -> Vec<(i64, i64)> {
        let mut epochs: Vec<i64> = due.keys().chain(self.0.keys()).copied().collect();
        epochs.sort_unstable();
        epochs.dedup();
        let mut shifts = Vec::new();
        for gap in epochs.chunk_by(|one, next| one + 1 == *next) {
            let mut surplus = 0_i128;
            let mut free = Vec::new();
            let mut is_touched = false;
            for &epoch in gap {
                match due.get(&epoch).copied() {
                    None => surplus += i128::from(self.0[&epoch]),
                    Some(Share {
                        own,
                        fixed: Some(fixed),
                    }) => {
                        shifts.push((epoch, fixed - own));
                        surplus += i128::from(fixed - own);
                        is_touched = true;
                    }
                    Some(Share { own, fixed: None }) => {
                        free.push((epoch, i128::from(own)));
                        is_touched |= self.0.contains_key(&epoch);
                    }
                }
            }
            if is_touched || surplus != 0 {
                shifts.extend(deduct(surplus, &free));
            }
        }
        shifts.retain(|(epoch, shift)| self.0.get(epoch) != Some(shift));
        shifts
    }

    /// Forgets the gaps that neither contain nor adjoin an epoch from this one on.
    pub(crate) fn forget_before(&mut self, mut epoch: i64) {
        while self.0.contains_key(&(epoch - 1)) {
            epoch -= 1;
        }
        self.0 = self.0.split_off(&epoch);
    }
}

/// The shifts that take a surplus out of these epochs' estimates, as far as they have that much.
fn deduct(surplus: i128, estimates: &[(i64, i128)]) -> Vec<(i64, i64)> {
    let sum: i128 = estimates.iter().map(|estimate| estimate.1).sum();
    let weight = |own: i128| if sum == 0 { 1 } else { own };
    let mut weight_left: i128 = estimates.iter().map(|estimate| weight(estimate.1)).sum();
    let mut energy_left = (sum - surplus).max(0);
    let mut shifts = Vec::new();
    for &(epoch, own) in estimates {
        let part = energy_left.saturating_mul(weight(own)) / weight_left.max(1);
        energy_left -= part;
        weight_left -= weight(own);
        shifts.push((epoch, i64::try_from(part - own).unwrap_or(0)));
    }
    shifts
}
