//! What consecutive quarter-hours add up to, and the results that follow from it.

use std::collections::BTreeMap;

use super::auction_results::AuctionResults;
use super::bill_sharing::PooledBills;
use super::coverage::Coverage;
use super::matching::Matching;
use super::outcome::{Account, Outcome, Traded};
use super::quarter::Quarter;
use crate::input::community::Community;
use crate::input::quantity::WHOLE;
use crate::input::tariff::PriceTable;
use crate::table::Column;

/// The sums that the stages book into. Money is in millionths of the currency.
#[derive(Clone)]
pub(crate) struct Totals {
    pub(crate) outcome: Outcome,
    /// By member: the part of the bill that is subject to VAT, including it.
    pub(super) taxed: Vec<i64>,
    /// If VAT rates change, `taxed` moves here after each quarter-hour: by 1 plus the rate, and by member.
    taxed_by_rate: BTreeMap<i64, Vec<i64>>,
    /// By member, including VAT.
    pub(super) monthly_fees: Vec<i64>,
    /// By quarter-hour, if the community shares: the mean price of a shared kWh, in the currency.
    pub(super) sharing_prices: Vec<Option<f64>>,
    pub(super) auction: AuctionResults,
    pub(super) matching: Option<Matching>,
    pooled_bills: Option<PooledBills>,
}

impl Totals {
    pub(super) fn new(community: &Community) -> Self {
        let count = community.member.len();
        Self {
            outcome: Outcome {
                accounts: vec![Account::default(); count],
                agreements: vec![Traded::default(); community.ppa.len()],
                coverage: Coverage::new(count),
                ..Outcome::default()
            },
            taxed: vec![0; count],
            taxed_by_rate: BTreeMap::new(),
            monthly_fees: vec![0; count],
            sharing_prices: Vec::new(),
            auction: AuctionResults::default(),
            matching: Matching::of(community),
            pooled_bills: PooledBills::of(community),
        }
    }

    /// Charges a member an amount that includes VAT and goes to no other member.
    pub(super) fn charge(&mut self, member: usize, amount: i64) {
        self.outcome.accounts[member].bill += amount;
        self.taxed[member] += amount;
    }

    /// Charges the VAT on what a member has paid to other members.
    pub(super) fn add_vat(&mut self, member: usize, paid: i64, quarter: &Quarter) {
        let gross = quarter.table.community_gross(member, quarter.epoch).of(paid);
        self.charge(member, gross - paid);
        self.taxed[member] += paid;
        self.tax_at_community_rate(member, gross, quarter);
    }

    /// Notes that an amount which was just charged includes the community's VAT, not the supplier's.
    pub(super) fn tax_at_community_rate(&mut self, member: usize, amount: i64, quarter: &Quarter) {
        if quarter.table.has_community_vat {
            self.taxed[member] -= amount;
            let gross = quarter.table.community_gross(member, quarter.epoch);
            self.add_taxed(member, gross.0, amount);
        }
    }

    /// Adds an amount that includes VAT. `gross` is 1 plus its rate, in millionths.
    fn add_taxed(&mut self, member: usize, gross: i64, amount: i64) {
        self.taxed_by_rate
            .entry(gross)
            .or_insert_with(|| vec![0; self.taxed.len()])[member] += amount;
    }

    /// Moves `taxed` to the VAT rates of an epoch.
    fn assign_vat_rates(&mut self, prices: &PriceTable, epoch: u64) {
        for member in 0..self.taxed.len() {
            let amount = std::mem::take(&mut self.taxed[member]);
            if amount != 0 {
                self.add_taxed(member, prices.gross(member, epoch).0, amount);
            }
        }
    }

    /// Records a quarter-hour that has been through all stages.
    pub(super) fn record(&mut self, quarter: &Quarter) {
        self.outcome.coverage.record(&quarter.members);
        if quarter.table.has_dated_vat {
            self.assign_vat_rates(&quarter.table, quarter.epoch);
        }
        if let Some(bills) = &mut self.pooled_bills {
            for (index, member) in quarter.members.iter().enumerate() {
                bills.record(index, member, quarter.prices(index));
            }
        }
        if let Some(matching) = &mut self.matching {
            matching.record(&quarter.members, quarter.table.timeline.ends_hour(quarter.epoch));
        }
    }

    /// Adds the period that follows.
    pub(super) fn add(&mut self, later: Self) {
        self.outcome.add(later.outcome);

        let own = self.taxed.iter_mut().chain(&mut self.monthly_fees);
        for (own, later) in own.zip(later.taxed.iter().chain(&later.monthly_fees)) {
            *own += later;
        }
        for (gross, amounts) in later.taxed_by_rate {
            for (member, amount) in amounts.into_iter().enumerate() {
                self.add_taxed(member, gross, amount);
            }
        }

        self.sharing_prices.extend(later.sharing_prices);
        self.auction.add(later.auction);
        if let (Some(own), Some(later)) = (&mut self.matching, &later.matching) {
            own.add(later);
        }
        if let (Some(own), Some(later)) = (&mut self.pooled_bills, &later.pooled_bills) {
            own.add(later);
        }
    }

    /// Settles what depends on the whole period, and returns the results.
    pub(super) fn finish(mut self, prices: &PriceTable) -> Outcome {
        if let Some(bills) = &self.pooled_bills {
            bills.settle(&mut self.outcome.accounts);
        }

        // Anything is left in `taxed` only if the rates never change, so those of any epoch will do.
        self.assign_vat_rates(prices, prices.timeline.epochs.start);
        let mut vat = vec![0_i64; self.taxed.len()];
        for (&gross, amounts) in &self.taxed_by_rate {
            for (vat, taxed) in vat.iter_mut().zip(amounts) {
                *vat += included_vat(*taxed, gross);
            }
        }

        let mut outcome = self.outcome;
        for (name, amounts) in [("monthly_fees", self.monthly_fees), ("vat", vat)] {
            outcome
                .variant_columns
                .push((name, Column::money([amounts.iter().sum()])));
            outcome.member_columns.push((name, Column::money(amounts)));
        }

        if !self.sharing_prices.is_empty() {
            outcome
                .quarter_columns
                .push(("sharing_price", Column::Real(self.sharing_prices)));
        }
        if let Some(matching) = &self.matching {
            matching.report(&mut outcome);
        }
        self.auction.report(&mut outcome);
        outcome
    }
}

/// Returns the VAT that an amount includes, rounded half away from zero. `gross` is 1 plus the rate, in
/// millionths.
fn included_vat(amount: i64, gross: i64) -> i64 {
    let vat =
        (i128::from(amount.abs()) * i128::from(gross - WHOLE) + i128::from(gross / 2)) / i128::from(gross);
    i64::try_from(vat).unwrap_or(i64::MAX) * amount.signum()
}
