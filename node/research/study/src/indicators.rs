//! Sums of accounts, and the fairness of savings (docs/reference/study-results.md, "Results").

use crate::Account;

/// Returns the Gini index of the savings: 0 if all are equal, towards 1 if one member has all. `None` if any
/// is negative or all are 0.
pub(crate) fn gini(savings: &[i64]) -> Option<f64> {
    let total: i128 = savings.iter().map(|saving| i128::from(*saving)).sum();
    if savings.iter().any(|saving| *saving < 0) || total == 0 {
        return None;
    }
    let mut sorted = savings.to_vec();
    sorted.sort_unstable();
    let count = sorted.len() as f64;
    let weighted: f64 = (1..)
        .zip(&sorted)
        .map(|(index, saving)| f64::from(index) * *saving as f64)
        .sum();
    Some(2.0 * weighted / (count * total as f64) - (count + 1.0) / count)
}

/// Returns Jain's fairness index of the savings: 1 if all are equal, 1/n if one member has all.
pub(crate) fn jain(savings: &[i64]) -> Option<f64> {
    let total: f64 = savings.iter().map(|saving| *saving as f64).sum();
    let squares: f64 = savings.iter().map(|saving| (*saving as f64).powi(2)).sum();
    (squares > 0.0).then(|| total * total / (savings.len() as f64 * squares))
}

/// Sums accounts. `peak` is 0, because the members' peaks don't coincide.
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
