//! The contents of an invoice. Amounts are in the currency's minor unit, and positive if the member pays.
//! Dates are written as `2026-11-03`.

use std::ops::AddAssign;

use serde::{Deserialize, Serialize};

use crate::calendar::Month;
use crate::error::Error;
use crate::money::divide;
use crate::stored::Stored;

/// Returns the millionths in the minor unit of a currency with so many decimals.
pub(crate) fn minor_unit(decimals: u32) -> i128 {
    10_i128.pow(6_u32.saturating_sub(decimals))
}

/// Rounds millionths of the currency to minor units, halves away from zero. The limit leaves room for sums of
/// the results.
pub(crate) fn round(amount: i128, decimals: u32) -> Result<i64, Error> {
    if amount.unsigned_abs() < 1 << 56 {
        Ok(divide(amount, minor_unit(decimals)) as i64)
    } else {
        Err(Error::TooLarge)
    }
}

/// What one run bills one member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Invoice {
    /// The prefix if there is one, the month and a serial number, as in `2026-11-0007`.
    pub number: String,
    /// The member's id.
    pub member: String,
    /// The month of the run.
    pub month: Month,
    /// As in the terms.
    pub currency: String,
    /// The epoch of the proof's first [`Row`].
    pub first_epoch: u64,
    /// The month's days of membership; none if the invoice has only corrections.
    pub days: Vec<Day>,
    /// The sum of the days.
    pub energy: Energy,
    /// The month's net amounts.
    pub lines: Vec<Line>,
    /// The VAT on the lines, by rate.
    pub vat: Vec<Vat>,
    /// The changes to earlier months.
    pub corrections: Vec<Correction>,
    /// The total less the lines, the VAT and the corrections, which are each rounded.
    pub rounding: i64,
    /// What is due to date less what was billed to date.
    pub total: i64,
    /// The total by account.
    pub amounts: Amounts,
    /// How much more the month would have cost with the supplier alone.
    pub saving: i64,
    /// Where the member's own meters lack values, in this month and the corrected ones.
    pub missing: Vec<Gap>,
    /// Where their values are estimates.
    pub estimated: Vec<Gap>,
    /// Whether any of the community's meters lacks values during the membership in those months.
    pub is_incomplete: bool,
    /// Whether any has estimates.
    pub has_estimates: bool,
    /// Absent in runs of version 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub details: Option<Details>,
}

/// What runs of version 2 add to an invoice.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Details {
    /// The decimals of all amounts.
    pub decimals: u32,
    /// The member's meters in the month.
    pub meters: Vec<String>,
    /// The watt-hours that they drew and also fed in within one quarter-hour. The invoice's `energy` leaves
    /// them out.
    pub netted: i64,
    /// The lines, and then the corrections line by line, by month.
    pub entries: Vec<Entry>,
}

/// A line of the invoice's month, or the change to a line of an earlier one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Entry {
    /// The month of supply.
    pub month: Month,
    /// The line, or its change. The change of a line with a mean price has the price 0.
    pub line: Line,
    /// The first day that contributes to the line.
    pub first_day: String,
    /// The last one.
    pub last_day: String,
    /// The member's meters on those days; none for the fee.
    pub meters: Vec<String>,
    /// Its part of the VAT.
    pub vat: i64,
    /// For a correction: the number of the first invoice that billed the member for that month, if any did.
    pub amends: Option<String>,
    /// Whether the energy and the price are given as 0, because they are another tenant's.
    pub is_withheld: bool,
}

impl Stored for Invoice {
    const KIND: &'static str = "invoice";

    fn has_extension(&self) -> bool {
        self.details.is_some()
    }
}

impl Invoice {
    /// Returns the decimals of its amounts.
    pub fn decimals(&self) -> u32 {
        self.details.as_ref().map_or(2, |details| details.decimals.min(6))
    }

    /// Returns its [entries](Details::entries); none in a run of version 1.
    pub fn entries(&self) -> &[Entry] {
        self.details.as_ref().map_or(&[], |details| &details.entries)
    }

    /// Returns the sum of the lines, the VAT and the corrections.
    pub(crate) fn itemised(&self) -> i128 {
        (self.lines.iter().map(|line| line.amount))
            .chain(self.vat.iter().map(|vat| vat.amount))
            .chain(self.corrections.iter().map(|correction| correction.amount))
            .map(i128::from)
            .sum()
    }
}

/// Where a member's watt-hours came from and went.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Energy {
    /// By sharing and agreements.
    pub from_community: i64,
    /// From the supplier.
    pub from_grid: i64,
    /// By sharing and agreements.
    pub to_community: i64,
    /// To the supplier.
    pub to_grid: i64,
}

impl AddAssign for Energy {
    fn add_assign(&mut self, other: Self) {
        self.from_community += other.from_community;
        self.from_grid += other.from_grid;
        self.to_community += other.to_community;
        self.to_grid += other.to_grid;
    }
}

/// A member's day.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Day {
    /// In the community's time zone.
    pub date: String,
    /// The sum of its quarter-hours.
    pub energy: Energy,
}

/// What a line is for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Item {
    /// Energy received from sharing.
    #[default]
    SharedBought,
    /// Energy given to sharing.
    SharedSold,
    /// Energy received under an agreement.
    AgreementBought,
    /// Energy delivered under an agreement.
    AgreementSold,
    /// The buyer's side of a contract for difference.
    DifferenceBought,
    /// Its seller's side.
    DifferenceSold,
    /// The community's fee, for the days of membership.
    MonthlyFee,
}

impl Item {
    /// Whether the member is paid if the price is positive.
    pub fn is_sale(self) -> bool {
        matches!(
            self,
            Self::SharedSold | Self::AgreementSold | Self::DifferenceSold
        )
    }
}

/// The month's sum of one item with one partner, price and VAT rate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Line {
    /// What it is for.
    pub item: Item,
    /// The id of an agreement's other party.
    pub partner: Option<String>,
    /// Watt-hours; 0 for the fee.
    pub energy: i64,
    /// Millionths of the currency per kWh, or per month.
    pub price: i64,
    /// Whether the price follows a series or a rule, so that `price` is its mean, weighted by energy.
    pub is_mean_price: bool,
    /// In millionths.
    pub vat_rate: i64,
    /// Without VAT.
    pub amount: i64,
}

impl Line {
    /// Whether it is a sale, and its VAT rate. VAT is stated for each rate, and separately for sales.
    pub fn vat_group(&self) -> (bool, i64) {
        (self.item.is_sale(), self.vat_rate)
    }
}

/// The month's VAT at one rate, on purchases and fees or on sales.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Vat {
    /// In millionths.
    pub rate: i64,
    /// The sum of the lines with this rate.
    pub base: i64,
    /// The base × the rate.
    pub amount: i64,
}

/// How an earlier month differs from what has been billed for it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Correction {
    /// The earlier month.
    pub month: Month,
    /// The change in watt-hours bought.
    pub from_community: i64,
    /// The change in watt-hours sold.
    pub to_community: i64,
    /// With VAT.
    pub amount: i64,
    /// The VAT in `amount`.
    pub vat: i64,
}

/// Consecutive days on which a meter has missing, or estimated, values.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Gap {
    /// The meter's id.
    pub meter: String,
    /// The first of the days.
    pub first_day: String,
    /// The last of them.
    pub last_day: String,
    /// How many of their values are affected.
    pub quarter_hours: u32,
}

/// An invoice's total by account, corrections included.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Amounts {
    /// Paid to other members, less received from them.
    pub energy: i64,
    /// The community's net fees.
    pub fees: i64,
    /// The VAT on both, as the invoice states it.
    pub vat: i64,
    /// The rest of the total.
    pub rounding: i64,
}

/// The community's own side of a run. As on an invoice, a negative amount is one that it receives.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    /// The members' VAT.
    pub vat: i64,
    /// Their net fees.
    pub fees: i64,
    /// The cents that rounding leaves over.
    pub rounding: i64,
    /// With the invoices' totals it adds up to zero.
    pub total: i64,
}

/// One of a member's quarter-hours.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Row {
    /// The watt-hours that its meters show as drawn; negative if fed in.
    pub drawn: i64,
    /// One for each item but the fee. All partners are added up, so that the size is bounded.
    pub trades: Vec<Trade>,
}

/// An item in one quarter-hour.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trade {
    /// What it is for.
    pub item: Item,
    /// Watt-hours.
    pub energy: i64,
    /// In millionths of the currency, without VAT.
    pub amount: i64,
}
