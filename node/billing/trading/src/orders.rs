//! A participant's orders, the epochs that a command means, and what a change makes of them. No I/O.

use ledger::market::{BookState, Order, Side};
use protocol::response::books::market::{LimitOrder, MarketDescription, MemberOrders, Terms};

/// A participant's orders for one epoch.
#[derive(Clone, Debug)]
pub struct List {
    /// The epoch of delivery.
    pub epoch: u64,
    /// The state of its book, by the ledger's time.
    pub state: BookState,
    /// In Unix milliseconds; `None` if the market doesn't trade the epoch.
    pub gate_at: Option<u64>,
    /// 0 if the participant has never ordered for the epoch.
    pub revision: u64,
    /// In the order in which they were placed.
    pub orders: Vec<Order>,
}

impl From<MemberOrders> for List {
    fn from(response: MemberOrders) -> List {
        let state = match response.state.as_str() {
            "open" => BookState::Open,
            "cleared" => BookState::Cleared,
            "void" => BookState::Void,
            _ => BookState::Closed,
        };
        List {
            epoch: response.epoch,
            state,
            gate_at: response.gate_at,
            revision: response.revision,
            orders: response.orders.iter().map(order_of).collect(),
        }
    }
}

/// An order of a response.
pub fn order_of(order: &LimitOrder) -> Order {
    let is_bid = order.side == Side::Bid.as_str();
    Order {
        side: if is_bid { Side::Bid } else { Side::Offer },
        energy: order.energy,
        price: order.price,
    }
}

/// The epochs that a command means.
#[derive(Clone, Copy, Debug)]
pub enum Epochs {
    /// All whose gate is open.
    AllOpen,
    /// Consecutive ones.
    Run {
        /// `None` for the first whose gate is open.
        first: Option<u64>,
        /// At least 1.
        count: u64,
    },
}

/// The epochs from the running one to the last that takes orders. All uncleared books are among them.
pub fn upcoming(market: &MarketDescription) -> Vec<u64> {
    let last = market.open.last().map_or(market.epoch + 1, |open| open.epoch);
    Vec::from_iter(market.epoch..=last)
}

/// What a command does to each epoch's orders.
#[derive(Clone, Copy, Debug)]
pub enum Change {
    /// Adds an order, unless the same one is there, so that a repeated command doesn't order twice.
    Add(Order),
    /// Leaves only this order.
    Replace(Order),
    /// Drops the orders that fit.
    Cancel {
        /// Only those of this side.
        side: Option<Side>,
        /// Only those with this limit.
        price: Option<i64>,
    },
}

impl Change {
    /// The orders after the change.
    pub fn apply(self, before: &[Order]) -> Vec<Order> {
        let mut orders = before.to_vec();
        match self {
            Change::Add(new) if orders.contains(&new) => {}
            Change::Add(new) => orders.push(new),
            Change::Replace(new) => orders = vec![new],
            Change::Cancel { side, price } => orders.retain(|order| {
                side.is_some_and(|side| side != order.side) || price.is_some_and(|price| price != order.price)
            }),
        }
        orders
    }
}

/// Why a market would refuse a participant's orders for an epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the error's explanation says what each means")]
pub enum Violation {
    Price {
        price: i64,
        min: i64,
        max: i64,
    },
    Energy {
        total_wh: i64,
        max_wh: i64,
        has_others: bool,
    },
    Crossing {
        bid: i64,
        offer: i64,
    },
}

/// Finds what the ledger would refuse. Its own refusal is in millionths, and would put the orders into the log.
pub(crate) fn violations(orders: &[Order], terms: &Terms) -> Vec<Violation> {
    let mut found = Vec::new();
    for order in orders {
        if !(terms.min_price..=terms.max_price).contains(&order.price) {
            found.push(Violation::Price {
                price: order.price,
                min: terms.min_price,
                max: terms.max_price,
            });
        }
    }

    let total_wh = orders
        .iter()
        .map(|order| order.energy)
        .fold(0, i64::saturating_add);
    if total_wh > terms.max_energy {
        found.push(Violation::Energy {
            total_wh,
            max_wh: terms.max_energy,
            has_others: orders.len() > 1,
        });
    }

    let prices = |side| {
        orders
            .iter()
            .filter(move |order| order.side == side)
            .map(|order| order.price)
    };
    if let Some(bid) = prices(Side::Bid).max()
        && let Some(offer) = prices(Side::Offer).min()
        && bid >= offer
    {
        found.push(Violation::Crossing { bid, offer });
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    const BID: Order = Order {
        side: Side::Bid,
        energy: 1_000,
        price: 100_000,
    };
    const LOW_BID: Order = Order { price: 50_000, ..BID };
    const OFFER: Order = Order {
        side: Side::Offer,
        energy: 2_000,
        price: 300_000,
    };

    #[test]
    fn a_change_drops_only_what_it_names_and_can_be_repeated() {
        let cancel = |side, price| Change::Cancel { side, price };
        for (change, after) in [
            (Change::Add(LOW_BID), &[BID, OFFER, LOW_BID][..]),
            (Change::Add(BID), &[BID, OFFER]),
            (Change::Replace(LOW_BID), &[LOW_BID]),
            (cancel(None, None), &[]),
            (cancel(Some(Side::Bid), None), &[OFFER]),
            (cancel(None, Some(300_000)), &[BID]),
            (cancel(Some(Side::Bid), Some(300_000)), &[BID, OFFER]),
        ] {
            assert_eq!(change.apply(&[BID, OFFER]), after, "{change:?}");
            assert_eq!(change.apply(after), after, "{change:?}");
        }
    }

    #[test]
    fn orders_may_reach_each_limit_and_all_violations_are_named() {
        let terms = Terms {
            valid_from: 0,
            kind: "uniform".to_owned(),
            price_rule: "range".to_owned(),
            k: 0.5,
            gate: 1.0,
            horizon: 96,
            max_energy: 3_000,
            min_price: 100_000,
            max_price: 300_000,
            imbalance_buy: 300_000,
            imbalance_sell: 0,
        };
        assert_eq!(violations(&[BID, OFFER], &terms), []);

        let crossing = Order {
            price: 300_000,
            ..BID
        };
        let expected = [
            Violation::Price {
                price: 50_000,
                min: 100_000,
                max: 300_000,
            },
            Violation::Energy {
                total_wh: 4_000,
                max_wh: 3_000,
                has_others: true,
            },
            Violation::Crossing {
                bid: 300_000,
                offer: 300_000,
            },
        ];
        assert_eq!(violations(&[LOW_BID, crossing, OFFER], &terms), expected);
    }
}
