//! Amounts of money by counterparty and direction, so that a change between two sellers doesn't vanish in
//! their sum.

use std::collections::BTreeMap;
use std::ops::{AddAssign, Sub, SubAssign};

use proofs::bill::Account;
use serde::{Serialize, Serializer};

/// In millionths of the currency. It has no amounts of 0, so that equal sums compare as equal.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Amounts(BTreeMap<Account, i128>);

impl Amounts {
    pub(super) fn is_zero(&self) -> bool {
        self.0.is_empty()
    }

    /// The sum over all counterparties.
    pub fn total(&self) -> i128 {
        self.0.values().sum()
    }

    /// The parts of the total.
    pub fn by_account(&self) -> &BTreeMap<Account, i128> {
        &self.0
    }

    fn add_multiple(&mut self, factor: i128, other: &Amounts) {
        for (account, amount) in &other.0 {
            *self.0.entry(account.clone()).or_default() += factor * amount;
        }
        self.0.retain(|_, amount| *amount != 0);
    }
}

/// As the total, in the decimal form of a bill's amounts.
impl Serialize for Amounts {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&formatting::decimal(self.total(), 6))
    }
}

impl From<BTreeMap<Account, i128>> for Amounts {
    fn from(mut amounts: BTreeMap<Account, i128>) -> Amounts {
        amounts.retain(|_, amount| *amount != 0);
        Amounts(amounts)
    }
}

impl AddAssign<&Amounts> for Amounts {
    fn add_assign(&mut self, other: &Amounts) {
        self.add_multiple(1, other);
    }
}

impl SubAssign<&Amounts> for Amounts {
    fn sub_assign(&mut self, other: &Amounts) {
        self.add_multiple(-1, other);
    }
}

impl Sub for &Amounts {
    type Output = Amounts;

    fn sub(self, other: &Amounts) -> Amounts {
        let mut difference = self.clone();
        difference -= other;
        difference
    }
}
