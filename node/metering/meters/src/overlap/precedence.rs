//! Which of two values for the same energy counts, where the later one doesn't simply win. Amounts are given
//! by their places.

use super::{Amount, Comparison, Fate, Verdict, compare};

/// What may make a value count rather than another, whichever file comes later.
#[derive(Clone, Copy)]
pub struct Standing {
    /// Whether it is an estimate.
    pub estimated: bool,
    /// When it was issued, in Unix seconds; 0 if its format doesn't say.
    pub issued: i64,
}

impl Standing {
    /// Why it counts rather than `other`, as the end of a sentence about several values.
    pub fn outranks(self, other: Self) -> Option<&'static str> {
        if self.estimated == other.estimated {
            (1..self.issued)
                .contains(&other.issued)
                .then_some(", because they were issued later")
        } else {
            other.estimated.then_some(", because they are measured")
        }
    }
}

/// For each new amount, whether it is left out because it would change a known one that
/// `outranks(known, new)` it.
///
/// The other registers of the same energy are left out with it: alone, they would replace a total with a part
/// of it.
pub fn yielding(known: &[Amount], new: &[Amount], outranks: impl Fn(usize, usize) -> bool) -> Vec<bool> {
    let mut yields = vec![false; new.len()];
    for (place, amount) in known.iter().enumerate() {
        let rivals = || (0..new.len()).filter(|own| new[*own].overlaps(amount));
        if rivals().any(|own| outranks(place, own)) {
            let verdicts = compare(known, new).verdicts;
            rivals().for_each(|own| yields[own] = verdicts[own] != Verdict::Known);
        }
    }
    yields
}

/// The new amounts that confirm or replace the whole of a known one.
pub fn successors(known: &[Amount], new: &[Amount], comparison: &Comparison, place: usize) -> Vec<usize> {
    let amount = &known[place];
    let rivals: Vec<usize> = (0..new.len()).filter(|own| new[*own].overlaps(amount)).collect();
    // One tariff register's 0 says nothing about the total.
    let is_telling =
        |own: &usize| amount.drawn == 0 || new[*own].drawn != 0 || new[*own].has_label_of(amount);
    if rivals.iter().any(is_telling) && !comparison.fates.contains(&(place, Fate::Kept)) {
        rivals
    } else {
        Vec::new()
    }
}
