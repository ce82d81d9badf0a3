//! The actions that open and close markets, admit members and place orders.

use ledger::base::units::MAX_FIGURE;
use ledger::market::{MAX_HORIZON, MarketKind, MarketTerms, Order, OrderList, PriceRule, Side};
use ledger::{Action, AssetId, Epoch};

use crate::input::epochs::{self, DayEdge};
use crate::input::parse::{self, ParseError, list, millionths, whole, word};
use crate::input::{Input, InputError, Json, Params};

/// The ledger stores a market's `k` and `gate` in millionths.
pub const MILLION: u32 = 1_000_000;

const DEFAULT_HORIZON: u64 = 96;

/// The action of `market.open`.
pub fn open(input: &Input) -> Result<Action, InputError> {
    let params = &input.params;
    let market = params.required("marketId", parse::asset)?;
    let price = |name| params.required(name, parse::money).map(|price| price.get());
    let k = millionths(0..=MILLION, "a number from 0 to 1");
    let gate = millionths(
        0..=MAX_HORIZON * u64::from(MILLION),
        "a number of epochs, from 0 and less than the horizon",
    );
    let terms = MarketTerms {
        kind: params
            .optional("kind", word(MarketKind::ALL, MarketKind::as_str))?
            .unwrap_or(MarketKind::Uniform),
        price_rule: params
            .optional("price_rule", word(PriceRule::ALL, PriceRule::as_str))?
            .unwrap_or(PriceRule::Range),
        k: params.optional("k", k)?.unwrap_or(MILLION / 2),
        gate: params.optional("gate", gate)?.unwrap_or(MILLION.into()),
        horizon: params
            .optional("horizon", whole(1, MAX_HORIZON.cast_signed()))?
            .map_or(DEFAULT_HORIZON, i64::unsigned_abs),
        max_energy: params.required("max_energy", parse::energy)?.get(),
        min_price: price("min_price")?,
        max_price: price("max_price")?,
        imbalance_buy: price("imbalance_buy")?,
        imbalance_sell: price("imbalance_sell")?,
    };
    // Checked here because the ledger's refusal would state the gate in millionths of an epoch.
    if terms.gate >= terms.horizon * u64::from(MILLION) {
        let expected = format!(
            "fewer epochs than the horizon of {}; the default is 1",
            terms.horizon
        );
        return Err(params.invalid("gate", expected));
    }
    Ok(Action::OpenMarket { market, terms })
}

/// The action of `market.close`.
pub fn close(input: &Input) -> Result<Action, InputError> {
    let market = input.params.required("marketId", parse::asset)?;
    Ok(Action::CloseMarket { market })
}

/// The action of `market.admit`.
pub fn admit(input: &Input) -> Result<Action, InputError> {
    market_and_assets(input).map(|(market, assets)| Action::AdmitMembers { market, assets })
}

/// The action of `market.suspend`.
pub fn suspend(input: &Input) -> Result<Action, InputError> {
    market_and_assets(input).map(|(market, assets)| Action::SuspendMembers { market, assets })
}

fn market_and_assets(input: &Input) -> Result<(AssetId, Vec<AssetId>), InputError> {
    const ASSETS: &str = r#"a list of at least one asset id, such as ["roof"]"#;
    let market = input.params.required("marketId", parse::asset)?;
    let assets = input.params.required("assets", list(ASSETS, parse::asset))?;
    if assets.is_empty() {
        Err(input.params.invalid("assets", ASSETS))
    } else {
        Ok((market, assets))
    }
}

/// The market and the epoch that a request, or an item of its batch, names.
pub fn market_and_epoch(input: &Input, params: &Params) -> Result<(AssetId, Epoch), InputError> {
    let market = params.required("marketId", parse::asset)?;
    Ok((
        market,
        params.required("epoch", epochs::dated(input.limits.epoch_ms, DayEdge::First))?,
    ))
}

/// Parses an order. Fractions are refused instead of rounded: they suggest kWh or cents, and an order is
/// binding.
fn order(json: &Json) -> Result<Order, ParseError> {
    let is_known = |name: &String| ["side", "energy", "price"].contains(&name.as_str());
    let fields = match json {
        Json::Object(fields) if fields.keys().all(is_known) => fields,
        _ => {
            return Err(ParseError::Expected(
                "an object with only side, energy and price".to_owned(),
            ));
        }
    };
    let field = |name: &str| fields.get(name).unwrap_or(&Json::Null);
    let locate =
        |error: ParseError, name: &str, hint: &str| error.and(hint).within(format!(".{name}"), field(name));
    Ok(Order {
        side: word(Side::ALL, Side::as_str)(field("side"))
            .map_err(|error| locate(error, "side", ": a bid buys, an offer sells"))?,
        energy: whole(0, MAX_FIGURE)(field("energy"))
            .map_err(|error| locate(error, "energy", ", in Wh: 1.5 kWh are 1500"))?,
        price: whole(-MAX_FIGURE, MAX_FIGURE)(field("price"))
            .map_err(|error| locate(error, "price", ", in millionths per kWh: 0.12 are 120000"))?,
    })
}

fn order_list(input: &Input, params: &Params) -> Result<OrderList, InputError> {
    const ORDERS: &str = r#"a list such as [{"side": "bid", "energy": 500, "price": 250000}]"#;
    let (market, epoch) = market_and_epoch(input, params)?;
    // Refuse `{}`: `list` would parse it as an empty list, which cancels the member's orders.
    let orders = |json: &Json| match json {
        Json::Object(fields) if fields.is_empty() => Err(ParseError::Expected(ORDERS.to_owned())),
        _ => list(ORDERS, order)(json),
    };
    Ok(OrderList {
        market,
        asset: params.required("assetId", parse::asset)?,
        epoch,
        revision: params.required("revision", whole(1, MAX_FIGURE))?.unsigned_abs(),
        orders: params.required("orders", orders)?,
    })
}

/// The action of `market.setOrders`.
pub fn one_list(input: &Input) -> Result<Action, InputError> {
    let lists = vec![order_list(input, &input.params)?];
    Ok(Action::SetOrders { lists })
}

/// The action of `market.setOrdersMany`.
pub fn many_lists(input: &Input) -> Result<Action, InputError> {
    let lists = input.items("members' orders", |_, params| order_list(input, params))?;
    Ok(Action::SetOrders { lists })
}
