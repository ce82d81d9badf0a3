//! Clears the books whose gate has come, by trying every price (docs/internals/rules.md, "Clearing").

use std::collections::BTreeSet;

use crate::oracle::allocation::{apportion, round_div};
use crate::oracle::digest::{self, Bytes, Hash};
use crate::oracle::model::Oracle;
use crate::oracle::orders::{Clearing, Filled, MarketTerms, OpenBook, Order, Placed, Position, SaltedList};

/// An entry starts no further book once those that it cleared weigh this much.
const MAX_WEIGHT_PER_ENTRY: usize = 100_000;
/// The weight of a book, to which each list and each order add 1.
const BOOK_WEIGHT: usize = 100;

/// A book whose gate has come.
struct DueBook {
    gate_at: u64,
    market: String,
    epoch: u64,
    terms: MarketTerms,
}

impl Oracle {
    /// Clears the books that are due at the entry `block`. Returns the clearings in order, each with its
    /// digest.
    pub(in crate::oracle) fn clear_due(&mut self, block: u64, cluster: &Hash) -> Vec<(Clearing, Hash)> {
        let mut cleared = Vec::new();
        let mut weight = 0;
        for due in self.due_books() {
            if weight >= MAX_WEIGHT_PER_ENTRY {
                break;
            }

            let book = self
                .books
                .remove(&(due.epoch, due.market.clone()))
                .unwrap_or_default();
            let clearing = self.auction(due, &book, block);
            weight += BOOK_WEIGHT + clearing.positions.len() + clearing.orders().count();

            self.clearings.insert(clearing.book(), clearing.clone());
            let digest = clearing_digest(cluster, &clearing, &book);
            cleared.push((clearing, digest));
        }
        cleared
    }

    /// The books whose gate has come, by gate, market id and epoch.
    fn due_books(&self) -> Vec<DueBook> {
        let mut due = Vec::new();
        for (epoch, market) in self.books.keys() {
            let Some(terms) = self.markets[market].terms.at(*epoch) else {
                continue;
            };
            let gate_at = terms.gate_at(*epoch, self.epoch_ms());
            if gate_at <= self.now_ms() {
                due.push(DueBook {
                    gate_at,
                    market: market.clone(),
                    epoch: *epoch,
                    terms: terms.clone(),
                });
            }
        }

        due.sort_by(|a, b| (a.gate_at, &a.market, a.epoch).cmp(&(b.gate_at, &b.market, b.epoch)));
        due
    }

    fn auction(&self, due: DueBook, book: &OpenBook, block: u64) -> Clearing {
        // Orders are numbered by their members' admission, which decides ties in apportioning.
        let members = self.markets[&due.market].members.iter();
        let lists = Vec::from_iter(members.filter_map(|member| Some(&book.get(member)?.list)));
        let orders = Vec::from_iter(lists.iter().flat_map(|list| list.orders.iter().copied()));

        let (volume, mut results) = fill(&orders, due.epoch);
        let price = match due.terms.kind.as_str() {
            "uniform" => pay_uniform(&orders, &mut results, &due.terms, due.epoch),
            _ => pay_as_bid(&orders, &mut results, volume),
        };
        let surplus = results.iter().map(|result| result.payment).sum();

        let mut positions = Vec::new();
        for list in lists {
            positions.push(take_position(list, &mut results));
        }
        Clearing {
            market: due.market,
            epoch: due.epoch,
            block,
            terms: due.terms,
            gate_at: due.gate_at,
            cleared_at: self.now_ms(),
            price,
            volume,
            surplus,
            positions,
        }
    }

    /// The fills of an epoch, by market id and admission.
    pub(in crate::oracle) fn fills(&self, epoch: u64) -> impl Iterator<Item = &Position> {
        let clearings = self
            .clearings
            .range((epoch, String::new())..(epoch + 1, String::new()));
        clearings.flat_map(|(_, clearing)| clearing.fills())
    }
}

/// Steps 1 and 2: the volume, and each order's result without its payment.
fn fill(orders: &[Order], epoch: u64) -> (i128, Vec<Filled>) {
    // The energy that is bid at or above a price (sign 1), or offered at or below it (sign −1).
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

        // A price level gets what the strictly better ones leave of the volume.
        let better_wh = at_or_better(sign, price + sign);
        let level_wh = (volume - better_wh).clamp(0, energies.iter().sum());
        for (result, part) in level.into_iter().zip(apportion(level_wh, &energies, epoch)) {
            result.energy = part;
        }
    }
    (volume, results)
}

/// The uniform price of step 3, unless there is no volume.
fn uniform_price(orders: &[Order], results: &[Filled], terms: &MarketTerms) -> Option<i128> {
    if !results.iter().any(|result| result.energy > 0) {
        return None;
    }

    // A bid with a fill caps the price, and an offer with one sets a floor. Under `range`, an order that
    // isn't completely filled also bounds it from the other side.
    let mut floors = Vec::new();
    let mut caps = Vec::new();
    for (order, result) in orders.iter().zip(results) {
        let (own_side, other_side) = if order.is_bid {
            (&mut caps, &mut floors)
        } else {
            (&mut floors, &mut caps)
        };
        if result.energy > 0 {
            own_side.push(order.price);
        }
        if terms.price_rule == "range" && result.energy < order.energy {
            other_side.push(order.price);
        }
    }

    let low = floors.into_iter().max()?;
    let high = caps.into_iter().min()?;
    Some(low + (high - low) * i128::from(terms.k) / 1_000_000)
}

/// Step 3: sets the payments, and returns the price.
fn pay_uniform(orders: &[Order], results: &mut [Filled], terms: &MarketTerms, epoch: u64) -> Option<i128> {
    let price = uniform_price(orders, results, terms)?;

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

    // The sellers share what the buyers pay, so that rounding leaves no surplus.
    let energies = Vec::from_iter(sales.iter().map(|sale| sale.energy));
    for (sale, part) in sales.into_iter().zip(apportion(paid.abs(), &energies, epoch)) {
        sale.payment = -paid.signum() * part;
    }
    Some(price)
}

/// Step 4: sets the payments, and returns the bids' mean price.
fn pay_as_bid(orders: &[Order], results: &mut [Filled], volume: i128) -> Option<i128> {
    let mut weighted_prices = 0_i128;
    for (order, result) in orders.iter().zip(results) {
        result.payment = order.sign() * round_div(result.energy * order.price, 1000);
        if order.is_bid {
            weighted_prices += result.energy * order.price;
        }
    }
    weighted_prices.checked_div_euclid(volume)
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
    let SaltedList { list, salt } = &book[&position.placed.asset];
    let mut orders = Bytes::default();
    orders.name(&list.asset).int(list.revision.into());
    orders.raw(salt).count(list.orders.len());
    for order in &list.orders {
        orders.name(order.side()).int(order.energy).int(order.price);
    }

    let bought = position.bought.max(0);
    let sold = (-position.bought).max(0);
    let mut fill = Bytes::default();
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
    out.option(clearing.price, Bytes::int);
    out.int(clearing.volume).int(clearing.surplus);
    out.int(fills.len() as i128).raw(&digest::root(&fills));
    digest::digest("clearing", out.as_slice())
}
