//! Computes bills from sealed energy and the terms.
//!
//! This is a second implementation of the money in `trade`: it shares the prices and the auction's clearing
//! with it, and decides no quantity except the sellers' parts of shared energy. It books trades with the code
//! of billing runs, and adds the terms that only studies have.

use std::sync::Arc;

use allocation::apportion;
use community::money::{Position, part_of, split};
use market::auction::{Auction, Order, Side};

use crate::CommunityError;
use crate::input::community::terms::Ppa;
use crate::input::community::{Community, Delivery, SharingKey, SharingPrice};
use crate::input::limits::LARGEST_SUM;
use crate::input::meter_values::MeterValues;
use crate::input::price_rule::PriceRule;
use crate::input::quantity::{Price, WHOLE};
use crate::input::series::Series;
use crate::input::tariff::{Curve, PriceTable, cost};
use crate::input::timeline::Timeline;
use crate::trade::observation::{Energy, MemberEnergy};

const TOO_LARGE: &str = "the amounts are too large to add up";

/// A member's watt-hours, and its bill in millionths of the currency.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Bill {
    pub(crate) bought: i128,
    pub(crate) sold: i128,
    pub(crate) from_grid: i128,
    pub(crate) to_grid: i128,
    pub(crate) amount: i128,
}

/// Watt-hours that a member could trade, and the price at which that is as good as dealing with its supplier.
pub(crate) struct Valuation {
    pub(crate) energy: i64,
    pub(crate) price: i64,
}

/// A member's part in a clearing of the cluster's market. Energy that it sold and money that it receives are
/// negative.
#[derive(Clone, Copy, Debug, Default)]
pub struct MarketFill {
    /// What it bought in the auction.
    pub energy_wh: i64,
    /// The part of that which its meter doesn't back.
    pub imbalance_wh: i64,
    /// What it owes the market for both, in millionths of the currency.
    pub amount: i64,
}

struct Agreement<'a> {
    seller: usize,
    buyer: usize,
    ppa: &'a Ppa,
    /// Of a contract for difference.
    index: Option<Series>,
}

/// The bills of one variant.
pub(crate) struct Billing<'a> {
    community: &'a Community,
    prices: Arc<PriceTable>,
    agreements: Vec<Agreement<'a>>,
    /// By tariff: `imbalance_buy` and `imbalance_sell`.
    imbalance: Vec<[Option<Curve>; 2]>,
    auction: Auction,
    /// For `bill-sharing-period`: each member's energy and money in the pool, of purchases and of sales.
    pooled: [Vec<(i128, i128)>; 2],
    bills: Vec<Bill>,
    /// Whether the seals may lack a member's fill, which is then not billed.
    pub(crate) is_provisional: bool,
    /// Whether sellers' parts are rounded as in results of format 1.
    pub(crate) rounds_in_member_order: bool,
}

fn value(energy: i64, price: i64) -> i128 {
    cost(energy, price).into()
}

/// Adds a purchase without its price, or a sale if the energy is negative.
fn add_energy(trades: &mut Position, energy_wh: i64) {
    trades.bought += energy_wh.max(0);
    trades.sold -= energy_wh.min(0);
}

impl<'a> Billing<'a> {
    /// `series` has no meter values, only the series.
    pub(crate) fn new(
        community: &'a Community,
        series: &MeterValues,
        timeline: &Arc<Timeline>,
    ) -> Result<Self, CommunityError> {
        Self::with_prices(
            community,
            series,
            Arc::new(PriceTable::new(community, series, timeline)?),
        )
    }

    /// Like [`Self::new`], with the community's prices at hand.
    pub(crate) fn with_prices(
        community: &'a Community,
        series: &MeterValues,
        prices: Arc<PriceTable>,
    ) -> Result<Self, CommunityError> {
        let mut agreements = Vec::new();
        for ppa in &community.ppa {
            let index = ppa.index.as_ref().filter(|_| ppa.delivery == Delivery::Cfd);
            agreements.push(Agreement {
                seller: community.member_index(&ppa.seller).expect("checked"),
                buyer: community.member_index(&ppa.buyer).expect("checked"),
                index: index.map(|name| series.series(name)).transpose()?,
                ppa,
            });
        }
        let mut imbalance = Vec::new();
        for tariff in &community.tariffs {
            let [buy, sell] = [&tariff.imbalance_buy, &tariff.imbalance_sell].map(|rate| {
                rate.as_ref()
                    .map(|rate| Curve::new(rate, |price| price.0, series))
            });
            imbalance.push([buy.transpose()?, sell.transpose()?]);
        }
        let count = community.member.len();
        Ok(Self {
            community,
            prices,
            agreements,
            imbalance,
            auction: Auction::default(),
            pooled: [vec![(0, 0); count], vec![(0, 0); count]],
            bills: vec![Bill::default(); count],
            is_provisional: false,
            rounds_in_member_order: false,
        })
    }

    fn is_member(&self, member: usize, epoch: u64) -> bool {
        let date = self.prices.timeline.day(epoch).date;
        self.community.member[member].terms.period.contains(date)
    }

    /// Bills a quarter-hour, and returns the energy traded, drawn from the grid and fed into it. A variant
    /// ignores the deliveries that its terms don't have, so one without trading can use the seals of any
    /// other.
    pub(crate) fn add(&mut self, epoch: u64, energy: &Energy, book: &[Order]) -> Result<[i128; 3], String> {
        let mut trades = vec![Position::default(); self.bills.len()];
        self.agreements(epoch, energy, &mut trades);
        self.auction(epoch, &energy.members, book, &mut trades)?;
        self.table(epoch, &energy.members, &mut trades)?;
        self.settle(epoch, energy, trades, &[])
    }

    /// Like [`Self::add`], with each member's fill in the cluster's market.
    pub(crate) fn add_with_market(
        &mut self,
        epoch: u64,
        energy: &Energy,
        fills: &[MarketFill],
    ) -> Result<[i128; 3], String> {
        let mut trades = vec![Position::default(); self.bills.len()];
        self.agreements(epoch, energy, &mut trades);
        for (trades, fill) in trades.iter_mut().zip(fills) {
            add_energy(trades, fill.energy_wh - fill.imbalance_wh);
            trades.amount += i128::from(fill.amount);
        }
        self.settle(epoch, energy, trades, fills)
    }

    /// Returns the needs and the surpluses that agreements leave to the members of a quarter-hour.
    pub(crate) fn valuations(&self, epoch: u64, energy: &Energy) -> (Vec<Valuation>, Vec<Valuation>) {
        let mut trades = vec![Position::default(); self.bills.len()];
        self.agreements(epoch, energy, &mut trades);
        let valuations = |index: usize| {
            let member = &energy.members[index];
            let prices = self.prices.of_member(index, epoch);
            let (need, surplus) = trades[index].grid(member.drawn - member.fed_in);
            let valuation = |energy, price| Valuation { energy, price };
            (
                valuation(need, prices.buy - prices.within),
                valuation(surplus, prices.sell),
            )
        };
        (0..trades.len())
            .filter(|index| self.is_member(*index, epoch))
            .map(valuations)
            .unzip()
    }

    /// Adds sharing, the supplier and the fees to a quarter-hour's trades, which have only the backed part of
    /// the `fills`.
    fn settle(
        &mut self,
        epoch: u64,
        energy: &Energy,
        mut trades: Vec<Position>,
        fills: &[MarketFill],
    ) -> Result<[i128; 3], String> {
        let given = self.sharing(epoch, &energy.members, &mut trades)?;
        let mut sums = [0; 3];
        for (index, (member, trades)) in energy.members.iter().zip(&mut trades).enumerate() {
            let need = member.drawn - member.fed_in;
            let prices = self.prices.of_member(index, epoch);
            let amount = trades.total(need, &prices)
                + self.imbalance(epoch, index, member.imbalance)
                + self.monthly_fees(epoch, index);

            // The market has priced the imbalance, so it joins the energy only after the supplier's bill. As
            // in a study, the whole fill is then traded, and the grid makes up for what no meter backs.
            add_energy(trades, fills.get(index).map_or(0, |fill| fill.imbalance_wh));
            let (from_grid, to_grid) = trades.grid(need);

            let bill = &mut self.bills[index];
            bill.amount += amount;
            bill.bought += i128::from(trades.bought);
            bill.sold += i128::from(trades.sold);
            bill.from_grid += i128::from(from_grid);
            bill.to_grid += i128::from(to_grid);
            for (sum, part) in sums.iter_mut().zip([trades.bought, from_grid, to_grid]) {
                *sum += i128::from(part);
            }
            let sides = [
                (
                    from_grid.min(member.pool.max(0) - member.shared),
                    member.shared,
                    prices.energy,
                ),
                (
                    to_grid.min((-member.pool).max(0) - given[index]),
                    given[index],
                    prices.sell,
                ),
            ];
            for (pooled, (supplier, members, price)) in self.pooled.iter_mut().zip(sides) {
                pooled[index].0 += i128::from(supplier + members);
                pooled[index].1 += value(supplier, price);
            }
        }
        Ok(sums)
    }

    fn agreements(&self, epoch: u64, energy: &Energy, trades: &mut [Position]) {
        let mut deliveries = energy.agreements.iter();
        for (number, agreement) in self.agreements.iter().enumerate() {
            let price = self.prices.of_agreement(number, epoch);
            let ppa = agreement.ppa;
            let gross = self.prices.gross(agreement.buyer, epoch);
            if let Some(index) = &agreement.index {
                if ppa.period.contains(self.prices.timeline.day(epoch).date)
                    && self.is_member(agreement.seller, epoch)
                    && self.is_member(agreement.buyer, epoch)
                {
                    let share = ppa.share.map_or(WHOLE, |share| share.0.into());
                    let covered = part_of(energy.members[agreement.seller].produced, share, WHOLE);
                    let difference = value(covered.min(ppa.cap()), price - index.at(epoch));
                    trades[agreement.buyer].amount += difference;
                    trades[agreement.seller].amount -= difference;
                }
                continue;
            }
            let delivered = deliveries.next().copied().unwrap_or(0);
            let taxed = self.prices.community_gross(agreement.buyer, epoch);
            let net = trades[agreement.buyer].buy(delivered, price, if ppa.vat { taxed.0 } else { WHOLE });
            trades[agreement.seller].sell(delivered, net);
            if let Some(fee) = ppa.grid_community {
                trades[agreement.buyer].pay_grid_fee(delivered, fee.0, gross.0);
            }
        }
    }

    /// Clears the book for its prices. Its fills must be the sealed ones.
    fn auction(
        &mut self,
        epoch: u64,
        members: &[MemberEnergy],
        book: &[Order],
        trades: &mut [Position],
    ) -> Result<(), String> {
        let Some(market) = &self.community.market else {
            return Ok(());
        };
        let clearing = self.auction.clear(book, market.pricing(), epoch);
        let clearing = clearing.map_err(|error| format!("the orders are invalid: {error}"))?;
        let mut fills = vec![0; members.len()];
        let mut payments = vec![0; members.len()];
        for ((order, fill), payment) in book.iter().zip(clearing.fills).zip(clearing.payments) {
            let member = order.member as usize;
            *fills.get_mut(member).ok_or("an order names an unknown member")? +=
                if order.side == Side::Bid { *fill } else { -fill };
            payments[member] += i128::from(*payment);
        }
        for (index, (member, fill)) in members.iter().zip(fills).enumerate() {
            if self.is_provisional && member.fill == 0 && fill != 0 {
                continue;
            }
            if member.fill != fill {
                let name = &self.community.member[index].name;
                return Err(format!(
                    "the orders give {name} {fill} Wh, but {} Wh are sealed",
                    member.fill
                ));
            }
            trades[index].amount += payments[index];
            trades[index].bought += fill.max(0);
            trades[index].sold -= fill.min(0);
        }
        Ok(())
    }

    /// Bills the rows of `[trades]`. Each member's purchases less its sales must be the sealed ones.
    fn table(&self, epoch: u64, members: &[MemberEnergy], trades: &mut [Position]) -> Result<(), String> {
        let Some(table) = &self.community.trades else {
            return Ok(());
        };
        let mut fills = vec![0; members.len()];
        for row in table.at(epoch) {
            fills[row.buyer] += row.energy;
            fills[row.seller] -= row.energy;
        }
        if let Some(index) = (0..members.len()).find(|index| members[*index].fill != fills[*index]) {
            let name = &self.community.member[index].name;
            let fill = fills[index];
            let sealed = members[index].fill;
            // A trade has two sides, so none is billed until all are sealed.
            return if self.is_provisional && sealed == 0 {
                Ok(())
            } else {
                Err(format!(
                    "the trades give {name} {fill} Wh, but {sealed} Wh are sealed"
                ))
            };
        }
        for row in table.at(epoch) {
            let net = trades[row.buyer].buy(row.energy, row.price, WHOLE);
            trades[row.seller].sell(row.energy, net);
            if let Some(fee) = row.fee {
                trades[row.buyer].pay_grid_fee(row.energy, fee, self.prices.gross(row.buyer, epoch).0);
            }
        }
        Ok(())
    }

    /// Returns what each member gave to the pool.
    fn sharing(
        &self,
        epoch: u64,
        members: &[MemberEnergy],
        trades: &mut [Position],
    ) -> Result<Vec<i64>, String> {
        let mut given = vec![0; members.len()];
        let shared: i64 = members.iter().map(|member| member.shared).sum();
        if self.community.sharing.is_none() || shared <= 0 {
            return Ok(given);
        }
        let offered: i64 = members.iter().map(|member| (-member.pool).max(0)).sum();
        if offered < shared {
            return Err(format!("{shared} Wh are shared, but only {offered} Wh offered"));
        }
        let mut supply = 0;
        let mut demand = 0;
        for (index, (member, terms)) in members.iter().zip(self.community.member_terms()).enumerate() {
            if self.is_member(index, epoch) {
                let factor = terms.participation.map_or(WHOLE, |share| share.0.into());
                supply += part_of(member.fed_in, factor, WHOLE);
                demand += part_of(member.drawn, factor, WHOLE);
            }
        }
        if i128::from(demand) * i128::from(self.prices.largest()) / 1_000 > LARGEST_SUM {
            return Err(TOO_LARGE.to_owned());
        }
        let has_vat = self.community.sharing_vat();
        let mut paid = 0_i64;
        for (index, member) in members.iter().enumerate().filter(|(_, member)| member.shared > 0) {
            let prices = self.prices.of_member(index, epoch);
            let buy = if has_vat { prices.net_energy } else { prices.energy };
            let price = match self.prices.of_sharing(epoch) {
                SharingPrice::Agreed(price) => price,
                SharingPrice::Rule(rule) => rule.price(supply, demand, Price(buy), Price(prices.sell)),
            };
            let gross = if has_vat {
                self.prices.community_gross(index, epoch).0
            } else {
                WHOLE
            };
            let net = trades[index].buy(member.shared, price.0, gross);
            paid = paid.checked_add(net).ok_or(TOO_LARGE)?;
        }
        let offers: Vec<i64> = members
            .iter()
            .map(|member| -member.pool)
            .filter(|offer| *offer > 0)
            .collect();
        let mut weights = offers.clone();
        if !self.rounds_in_member_order {
            apportion(shared, &offers, epoch, &mut weights);
        }
        let sellers = (0..members.len()).filter(|index| members[*index].pool < 0);
        for ((seller, energy), value) in sellers.zip(split(shared, &weights)).zip(split(paid, &weights)) {
            given[seller] = energy;
            trades[seller].sell(energy, value);
        }
        Ok(given)
    }

    /// Returns what imbalance costs beyond the supplier's usual prices.
    fn imbalance(&self, epoch: u64, member: usize, energy: i64) -> i128 {
        let prices = self.prices.of_member(member, epoch);
        match &self.imbalance[self.prices.tariff_of[member]] {
            _ if !self.community.has_market() => 0,
            [Some(buy), _] if energy > 0 => value(
                energy,
                self.prices.gross(member, epoch).of(buy.at(epoch)) - prices.energy,
            ),
            [_, Some(sell)] if energy < 0 => value(energy, sell.at(epoch) - prices.sell),
            _ => 0,
        }
    }

    fn monthly_fees(&self, epoch: u64, member: usize) -> i128 {
        let fees = self.prices.monthly(self.prices.tariff_of[member], epoch);
        let day = self.prices.timeline.day(epoch);
        let [always, community] = fees.map(|fee| i128::from(day.part_of_month(fee, epoch)));
        let takes_part = self.community.has_trades() && self.is_member(member, epoch);
        always + if takes_part { community } else { 0 }
    }

    /// Returns each member's bill, after the balancing payments of `bill-sharing-period`.
    pub(crate) fn finish(mut self) -> Result<Vec<Bill>, String> {
        let sharing = self.community.sharing.as_ref();
        let rule = SharingPrice::Rule(PriceRule::BillSharingPeriod);
        let Some(sharing) = sharing.filter(|sharing| sharing.price == rule) else {
            return Ok(self.bills);
        };
        for (member, purchases) in self.community.member.iter().zip(&mut self.pooled[0]) {
            if sharing.key == SharingKey::Fixed && !sharing.shares.contains_key(&member.name) {
                *purchases = (0, 0);
            }
        }
        for (side, sign) in self.pooled.iter().zip([1, -1]) {
            let total: i128 = side.iter().map(|(_, money)| money).sum();
            let energy: i128 = side.iter().map(|(energy, _)| energy.abs()).sum();
            if total.abs().max(energy) > LARGEST_SUM {
                return Err(TOO_LARGE.to_owned());
            }
            let weights: Vec<i64> = side.iter().map(|(energy, _)| (*energy).max(0) as i64).collect();
            let mut parts = Vec::new();
            apportion(total.abs() as i64, &weights, 0, &mut parts);
            for ((bill, part), (_, own)) in self.bills.iter_mut().zip(parts).zip(side) {
                bill.amount += sign * (i128::from(part) * total.signum() - own);
            }
        }
        Ok(self.bills)
    }
}
