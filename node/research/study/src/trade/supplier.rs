//! The last stage: the supplier delivers or takes what is left, and the fees are charged.

use super::quarter::{GridExchange, Quarter};
use super::totals::Totals;
use crate::input::tariff::cost;

/// Settles the remainder with the supplier, and books each member's energy.
pub(super) fn settle(quarter: &Quarter, totals: &mut Totals) {
    let sums = totals
        .outcome
        .quarters
        .last_mut()
        .expect("metering has begun the quarter-hour");
    let accounts = totals.outcome.accounts.iter_mut().zip(&mut totals.taxed);
    for (index, (member, (account, taxed))) in quarter.members.iter().zip(accounts).enumerate() {
        let prices = quarter.prices(index);
        let bought = member.bought + member.shared;
        let sold = member.sold + member.given;
        let GridExchange { from_grid, to_grid } = member.grid();

        account.bought += bought;
        account.sold += sold;
        account.from_grid += from_grid;
        account.to_grid += to_grid;
        account.peak = account.peak.max(from_grid);
        account.co2 += member.footprint();

        let charged = cost(from_grid, prices.buy) + cost(bought - member.fee_paid, prices.within);
        *taxed += charged;
        account.bill += charged - cost(to_grid, prices.sell);

        sums.traded += bought;
        sums.from_grid += from_grid;
        sums.to_grid += to_grid;
    }
}

/// Charges the quarter-hour's part of the monthly fees. That of the community is due only if it `has_trades`.
pub(super) fn charge_monthly_fees(quarter: &Quarter, has_trades: bool, totals: &mut Totals) {
    let table = &quarter.table;
    let fees = (0..table.tariffs.len()).map(|tariff| table.monthly(tariff, quarter.epoch));
    if fees.clone().all(|fees| fees == [0, 0]) {
        return;
    }

    let day = table.timeline.day(quarter.epoch);
    let parts: Vec<[i64; 2]> = fees
        .map(|fees| fees.map(|fee| day.part_of_month(fee, quarter.epoch)))
        .collect();
    for (member, tariff) in table.tariff_of.iter().enumerate() {
        let [basic_fee, community_fee] = parts[*tariff];
        let is_trading = has_trades && quarter.is_member(member);
        let community_fee = if is_trading { community_fee } else { 0 };

        totals.monthly_fees[member] += basic_fee + community_fee;
        totals.charge(member, basic_fee + community_fee);
        totals.tax_at_community_rate(member, community_fee, quarter);
    }
}
