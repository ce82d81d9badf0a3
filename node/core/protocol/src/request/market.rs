//! The `market` service: auctions, orders and clearings.

use ledger::market::Side;
use serde::Serialize;

use super::common::{ASSET, LIMIT, OFFSET};
use crate::response::books::{market, write};

shared! {
    MARKET = ("marketId", ID, "the market");
    DELIVERY_EPOCH = ("epoch", DATED in Epoch, "the epoch of delivery, or a time in it");
    FROM = ("from", DATED in Epoch, "the first epoch, or a date");
    TO = ("to", DATED in Epoch, "the last epoch, or a date; lower it for older results");
    EPOCH_LIMIT = ("limit", LIMIT, "maximum number of epochs; default 100, at most 1000");
}

request! {
    /// A cleared book: all of it for a reader of the market's asset, else the orders of members that the key
    /// may read. Until it clears, it shows no orders to anybody.
    Book = "market.book" [ReadSealed] -> market::OrderBook;
    required {
        market_id: String = MARKET,
        epoch: u64 = DELIVERY_EPOCH,
    }
    optional {
        limit: usize = ("limit", LIMIT, "maximum number of orders; default 1000, at most 10000"),
        offset: usize = OFFSET,
    }
}

request! {
    /// Prices and volumes, newest first. An epoch without orders has no clearing.
    Clearings = "market.clearings" [ReadSealed] -> Vec<market::Summary>;
    required {
        market_id: String = MARKET,
    }
    optional {
        from: u64 = FROM,
        to: u64 = TO,
        limit: usize = EPOCH_LIMIT,
    }
}

request! {
    /// A clearing with its proof, for `gridseal verify`. It waits a few seconds for the certificate.
    Clearing = "market.clearing" [ReadSealed] -> market::ProvedClearing;
    required {
        market_id: String = MARKET,
        epoch: u64 = DELIVERY_EPOCH,
    }
    optional {
        asset_id: String = ("assetId", ID, "also prove this member's fill"),
    }
}

request! {
    /// A member's fill and imbalance in each clearing, newest first. Payments are in millionths, and negative
    /// if received.
    Fills = "market.fills" [ReadSealed] -> Vec<market::MemberFill>;
    required {
        market_id: String = MARKET,
        asset_id: String = ASSET,
    }
    optional {
        from: u64 = FROM,
        to: u64 = TO,
        limit: usize = EPOCH_LIMIT,
    }
}

request! {
    /// Replaces a member's orders for an epoch, until its gate. After a refusal the earlier orders stay.
    SetOrders = "market.setOrders" [Write] -> write::AcceptedOrders;
    required {
        market_id: String = MARKET,
        asset_id: String = ASSET,
        epoch: u64 = DELIVERY_EPOCH,
        revision: u64 = ("revision", LIMIT, "higher than that of the orders to replace"),
        orders: Vec<Order> = ("orders", ORDERS, "limit orders, in Wh and millionths per kWh; an empty list cancels"),
    }
}

batch! {
    /// market.setOrders for several members or epochs, all or none.
    SetOrdersMany(SetOrders) = "market.setOrdersMany" [Items] -> write::AcceptedOrders;
}

request! {
    /// A member's orders and their revision. Before the gate, a private read needs the role operator on the
    /// member.
    Orders = "market.orders" [Read] -> market::MemberOrders;
    required {
        market_id: String = MARKET,
        asset_id: String = ASSET,
        epoch: u64 = DELIVERY_EPOCH,
    }
}

request! {
    /// Creates a market and its asset, or replaces all its terms for the epochs beyond its horizon; without
    /// members, from the next epoch.
    Open = "market.open" [Write] -> write::Written;
    required {
        market_id: String = MARKET,
        max_energy: i64 = ("max_energy", ENERGY in Energy, "Wh that a member may order per epoch"),
        min_price: i64 = ("min_price", SIGNED in Price, "millionths per kWh"),
        max_price: i64 = ("max_price", SIGNED in Price, "millionths per kWh"),
        imbalance_buy: i64 = ("imbalance_buy", SIGNED in Price, "millionths that a seller pays per undelivered kWh"),
        imbalance_sell: i64 = ("imbalance_sell", SIGNED in Price, "millionths that a buyer gets per unused kWh"),
    }
    optional {
        kind: String = ("kind", MARKET_KIND, "uniform by default"),
        price_rule: String = ("price_rule", PRICE_RULE, "the interval of a uniform price; range by default"),
        k: f64 = ("k", FRACTION in Fraction, "where the price is in that interval; default 0.5"),
        gate: f64 = ("gate", GATE in Epochs, "how many epochs before delivery a book closes; default 1"),
        horizon: u64 = ("horizon", LIMIT in Epochs, "how many epochs ahead it takes orders; default 96"),
    }
}

request! {
    /// Closes a market for the epochs beyond its horizon. Earlier books still take orders and clear.
    Close = "market.close" [Write] -> write::Written;
    required {
        market_id: String = MARKET,
    }
}

request! {
    /// Admits existing assets as members, in this order, all or none. It also ends their suspension.
    Admit = "market.admit" [Write] -> write::AcceptedItems;
    required {
        market_id: String = MARKET,
        assets: Vec<String> = ("assets", ASSETS, "the new members"),
    }
}

request! {
    /// Refuses these members' new orders until market.admit. Their existing orders still bind, unless they
    /// cancel them before the gate.
    Suspend = "market.suspend" [Write] -> write::AcceptedItems;
    required {
        market_id: String = MARKET,
        assets: Vec<String> = ("assets", ASSETS, "the members to suspend"),
    }
}

request! {
    /// A market's terms, the time, and the epochs that take orders with their gates.
    Get = "market.get" [Read] -> market::MarketDescription;
    required {
        market_id: String = MARKET,
    }
    optional {
        epoch: u64 = ("epoch", DATED in Epoch, "the terms of this epoch; by default of the first open one"),
    }
}

request! {
    /// The markets, each with only its first open epoch.
    List = "market.list" [Read] -> Vec<market::MarketDescription>;
    optional {
        limit: usize = ("limit", LIMIT, "maximum number of markets; default and at most 1000"),
        offset: usize = OFFSET,
    }
}

request! {
    /// The members in order of admission: all for a reader of the market's asset, else those that the key may
    /// read.
    Members = "market.members" [Read] -> Vec<String>;
    required {
        market_id: String = MARKET,
    }
    optional {
        suspended: bool = ("suspended", FLAG, "only the suspended members, or if false only the others"),
        limit: usize = LIMIT,
        offset: usize = OFFSET,
    }
}

/// A limit order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Order {
    /// A bid buys, and an offer sells.
    pub side: Side,
    /// The quantity, in Wh.
    pub energy: i64,
    /// The limit, in millionths of the currency per kWh.
    pub price: i64,
}
