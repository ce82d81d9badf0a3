//! Test fixtures: a one-node cluster whose only key has every role.

use ed25519_dalek::SigningKey;
use ledger::market::{MarketKind, MarketTerms, Order, OrderList, PriceRule, Side};
use ledger::state::rules_version::NEWEST;
use ledger::{Action, AssetId, Epoch, Genesis, PublicKey, Timestamp};

/// The test key pair.
pub(crate) fn key() -> (SigningKey, PublicKey) {
    let key = SigningKey::from_bytes(&[1; 32]);
    let public = PublicKey(key.verifying_key().to_bytes());
    (key, public)
}

/// Opens a market whose gate is an epoch's start. A seller's imbalance costs 0.45 per kWh, and a buyer's
/// earns 0.05.
pub(crate) fn open_market(market: AssetId) -> Action {
    let terms = MarketTerms {
        kind: MarketKind::Uniform,
        price_rule: PriceRule::Range,
        k: 500_000,
        gate: 0,
        horizon: 200,
        max_energy: 10_000,
        min_price: 50_000,
        max_price: 450_000,
        imbalance_buy: 450_000,
        imbalance_sell: 50_000,
    };
    Action::OpenMarket { market, terms }
}

/// The first revision of an asset's orders: a bid at 0.20 per kWh, or for negative energy an offer at 0.10.
pub(crate) fn order_list(market: AssetId, asset: AssetId, epoch: Epoch, energy: i64) -> OrderList {
    let (side, price) = if energy > 0 {
        (Side::Bid, 200_000)
    } else {
        (Side::Offer, 100_000)
    };
    let energy = energy.abs();
    OrderList {
        market,
        asset,
        epoch,
        revision: 1,
        orders: Vec::from_iter((energy > 0).then_some(Order { side, energy, price })),
    }
}

/// The genesis of the test cluster, which names the newest rules.
pub(crate) fn genesis() -> Genesis {
    let (_, public) = key();
    Genesis {
        salt: [7; 32],
        created: Timestamp::ZERO,
        epoch_ms: 900_000,
        nodes: vec![(1, public)],
        admins: vec![public],
        gateways: vec![public],
        development: true,
    }
    .with_rules(NEWEST)
}
