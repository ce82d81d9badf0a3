//! Clears the books whose gate has come, by trying every price.

use std::collections::BTreeSet;

use crate::oracle::allocation::{apportion, round_div};
use crate::oracle::digest::{self, Bytes, Hash};
use crate::oracle::model::Oracle;
use crate::oracle::orders::{Clearing, Filled, MarketTerms, OpenBook, Order, Placed, Position};

impl Oracle {
    /// Clears the books that are due at the entry `block`. Returns the clearings in order, each with its digest.
    pub(in crate::oracle) fn clear_due(&mut self, block: u64, cluster: &Hash) -> Vec<(Clearing, Hash)> {
        let (now, epoch_ms) = self.clock;
        let due = self.books.keys().filter_map(|(epoch, market)| {
            let terms = self.markets[market].terms.at(*epoch).as_ref()?;
            let gate_at = terms.gate_at(*epoch, epoch_ms);
            (gate_at <= now).then(|| ((gate_at, market.clone(), *epoch), terms.clone()))
        });
        let mut due = Vec::from_iter(due);
        due.sort_by(|a, b| a.0.cmp(&b.0));
        let mut cleared = Vec::new();
        let mut weight = 0;
        for ((gate_at, market, epoch), terms) in due {
            if weight >= 100_000 {
                break;
            }
            let book = self.books.remove(&(epoch, market.clone())).unwrap_or_default();
            let members = self.markets[&market].members.iter();
            let lists = Vec::from_iter(members.filter_map(|member| Some(&book.get(member)?.0)));
            let orders = Vec::from_iter(lists.iter().flat_map(|list| list.orders.iter().copied()));
            weight += 100 + lists.len() + orders.len();
            let (volume, mut results) = fill(&orders, epoch);
            let price = match terms.kind.as_str() {
                "uniform" => pay_uniform(&orders, &mut results, &terms, epoch),
                _ => pay_as_bid(&orders, &mut results, volume),
            };
            let clearing = Clearing {
                market,
                epoch,
                block,
                terms,
                gate_at,
                cleared_at: now,
                price,
                volume,
                surplus: results.iter().map(|result| result.payment).sum(),
                positions: lists
                    .into_iter()
                    .map(|list| take_position(list, &mut results))
                    .collect(),
            };
            self.clearings.insert(clearing.book(), clearing.clone());
            let digest = clearing_digest(cluster, &clearing, &book);
            cleared.push((clearing, digest));
        }
        cleared
    }

    /// The fills of an epoch, by market id and admission.
    pub(in crate::oracle) fn fills(&self, epoch: u64) -> impl Iterator<Item = &Position> {
        let clearings = self
            .clearings
            .range((epoch, String::new())..(epoch + 1, String::new()));
        clearings.flat_map(|(_, clearing)| clearing.fills())
    }
}

/// The volume, and each order's result without its payment.
fn fill(orders: &[Order], epoch: u64) -> (i128, Vec<Filled>) {
    let at_or_better = |sign: i128, price: i128| -> i128 {
        let willing = orders
            .iter()
            .filter(|order| order.sign() == sign && sign * order.price >= sign * price);
        willing.map(|order| order.energy).sum()
    };
    let levels = BTreeSet::from_iter(orders.iter().map(|order| (order.sign(), order.price)));
    let volumes = levels
        .iter()
        .map(|(_, price)| at_or_better(1, *price).min(at_or_better(-1, *price)));
    let volume = volumes.max().unwrap_or(0);
    let mut results = vec![Filled::default(); orders.len()];
    for (sign, price) in levels {
        let level = orders
            .iter()
            .zip(&mut results)
            .filter(|(order, _)| (order.sign(), order.price) == (sign, price));
        let (energies, level): (Vec<i128>, Vec<_>) =
            level.map(|(order, result)| (order.energy, result)).unzip();
        let left = (volume - at_or_better(sign, price + sign)).clamp(0, energies.iter().sum());
        for (result, part) in level.into_iter().zip(apportion(left, &energies, epoch)) {
            result.energy = part;
        }
    }
    (volume, results)
}

/// Sets the payments, and returns the price.
fn pay_uniform(orders: &[Order], results: &mut [Filled], terms: &MarketTerms, epoch: u64) -> Option<i128> {
    results.iter().find(|result| result.energy > 0)?;
    let bounds = |is_bid: bool| {
        let counted = orders.iter().zip(&*results).filter(move |(order, result)| {
            if order.is_bid == is_bid {
                result.energy > 0
            } else {
                terms.price_rule == "range" && result.energy < order.energy
            }
        });
        counted.map(|(order, _)| order.price)
    };
    let low = bounds(false).max()?;
    let high = bounds(true).min()?;
    let price = low + (high - low) * i128::from(terms.k) / 1_000_000;
    let mut paid = 0_i128;
    let mut sales = Vec::new();
    for (order, result) in orders.iter().zip(results) {
        if order.is_bid {
            result.payment = round_div(result.energy * price, 1000);
            paid += result.payment;
        } else if result.energy > 0 {
            sales.push(result);
        }
    }
    let energies = Vec::from_iter(sales.iter().map(|sale| sale.energy));
    for (sale, part) in sales.into_iter().zip(apportion(paid.abs(), &energies, epoch)) {
        sale.payment = -paid.signum() * part;
    }
    Some(price)
}

/// Sets the payments, and returns the bids' mean price.
fn pay_as_bid(orders: &[Order], results: &mut [Filled], volume: i128) -> Option<i128> {
    let mut bids = 0_i128;
    for (order, result) in orders.iter().zip(results) {
        result.payment = order.sign() * round_div(result.energy * order.price, 1000);
        bids += i128::from(order.is_bid) * result.energy * order.price;
    }
    bids.checked_div_euclid(volume)
}

/// Removes a list's results from the front of `remaining`.
fn take_position(list: &Placed, remaining: &mut Vec<Filled>) -> Position {
    let results = Vec::from_iter(remaining.drain(..list.orders.len()));
    let orders = list.orders.iter().zip(&results);
    Position {
        placed: list.clone(),
        bought: orders.map(|(order, result)| order.sign() * result.energy).sum(),
        payment: results.iter().map(|result| result.payment).sum(),
        results,
    }
}

fn fill_digest(position: &Position, book: &OpenBook) -> Hash {
    let (list, salt) = &book[&position.placed.asset];
    let mut orders = Bytes::default();
    let mut fill = Bytes::default();
    orders.name(&list.asset).int(list.revision.into());
    orders.raw(salt).count(list.orders.len());
    for order in &list.orders {
        orders.name(order.side()).int(order.energy).int(order.price);
    }
    let bought = position.bought.max(0);
    let sold = (-position.bought).max(0);
    fill.name(&list.asset).int(bought).int(sold).int(position.payment);
    fill.raw(&digest::digest("orders", orders.as_slice()));
    digest::digest("fill", fill.as_slice())
}

fn clearing_digest(cluster: &Hash, clearing: &Clearing, book: &OpenBook) -> Hash {
    let fills = Vec::from_iter(
        clearing
            .positions
            .iter()
            .map(|position| fill_digest(position, book)),
    );
    let mut out = Bytes::default();
    let terms = &clearing.terms;
    out.raw(cluster).name(&clearing.market).int(clearing.epoch.into());
    out.name(&terms.kind).name(&terms.price_rule).int(terms.k.into());
    out.int(terms.gate.into()).int(terms.horizon.into());
    out.int(terms.max_energy)
        .int(terms.min_price)
        .int(terms.max_price);
    out.int(terms.imbalance_buy).int(terms.imbalance_sell);
    out.int(clearing.gate_at.into()).int(clearing.cleared_at.into());
    out.option(clearing.price, |out, price| {
        out.int(price);
    });
    out.int(clearing.volume).int(clearing.surplus);
    out.int(fills.len() as i128).raw(&digest::root(&fills));
    digest::digest("clearing", out.as_slice())
}
