//! Figures that people compare communities by. The manual has each formula.

use crate::Account;

/// Part of what was used that came from the own roof or from other members.
///
/// With firm or as-available agreements this is only an upper bound, because an account does not record which deliveries were produced
/// and used. [`Figures::self_sufficiency`](crate::Figures::self_sufficiency) is exact.
pub fn self_sufficiency(account: &Account) -> Option<f64> {
    ratio((account.own_use + account.bought).min(account.used), account.used)
}

/// Part of what was produced that the own house or other members used.
///
/// With firm or as-available agreements this is only an upper bound; [`Figures::self_consumption`](crate::Figures::self_consumption) is
/// exact.
pub fn self_consumption(account: &Account) -> Option<f64> {
    ratio((account.own_use + account.sold).min(account.made), account.made)
}

pub(crate) fn ratio(part: i64, whole: i64) -> Option<f64> {
    (whole > 0).then(|| part as f64 / whole as f64)
}

/// How unevenly savings are spread: 0 if all have the same, towards 1 if one has all. None if somebody pays more than before, for
/// the index is of amounts that aren't negative.
pub fn gini(savings: &[i64]) -> Option<f64> {
    let total: i128 = savings.iter().map(|saving| i128::from(*saving)).sum();
    if savings.iter().any(|saving| *saving < 0) || total == 0 {
        return None;
    }
    let mut sorted = savings.to_vec();
    sorted.sort_unstable();
    let count = sorted.len() as f64;
    let weighted: f64 = (1..)
        .zip(&sorted)
        .map(|(place, saving)| f64::from(place) * *saving as f64)
        .sum();
    Some(2.0 * weighted / (count * total as f64) - (count + 1.0) / count)
}

/// How evenly savings are spread, after Jain: 1 if all have the same, one over their number if one has all.
pub fn jain(savings: &[i64]) -> Option<f64> {
    let total: f64 = savings.iter().map(|saving| *saving as f64).sum();
    let squares: f64 = savings.iter().map(|saving| (*saving as f64).powi(2)).sum();
    (squares > 0.0).then(|| total * total / (savings.len() as f64 * squares))
}

/// The sum of several accounts. Peaks don't happen together, so theirs is left out.
pub fn sum<'a>(accounts: impl IntoIterator<Item = &'a Account>) -> Account {
    let mut all = Account::default();
    for one in accounts {
        all.add(one);
    }
    Account { peak: 0, ..all }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spread_goes_from_even_to_one_has_all() {
        assert_eq!([gini(&[5, 5, 5]), jain(&[5, 5, 5])], [Some(0.0), Some(1.0)]);
        let (gini_of_one, jain_of_one) = (gini(&[0, 0, 0, 8]), jain(&[0, 0, 0, 8]));
        assert_eq!([gini_of_one, jain_of_one], [Some(0.75), Some(0.25)]);
        assert_eq!([gini(&[0, 0]), jain(&[0, 0]), gini(&[-1, 5])], [None; 3]);
    }
}
