//! The `[market]` block: a double auction in each quarter-hour.

use std::path::PathBuf;

use market::auction::{MAX_ORDERS, Pricing};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use toml::Value;

use super::Community;
use crate::CommunityError;
use crate::input::quantity::Share;

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct MarketBlock {
    kind: Kind,
    /// Pay-as-bid ignores it, so that a variant can change `kind` alone.
    k: Option<Share>,
    #[serde(default)]
    price_rule: PriceRule,
    #[serde(default, deserialize_with = "bids")]
    pub(crate) bids: Bids,
    #[serde(default, deserialize_with = "forecast")]
    pub(crate) forecast: Forecast,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Kind {
    Uniform,
    PayAsBid,
}

/// The prices between which `k` chooses.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum PriceRule {
    #[default]
    Range,
    LastPair,
}

/// Where orders come from.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Bids {
    /// At the prices that make trading as good as dealing with the supplier.
    #[default]
    Tariff,
    /// Between those prices, from a seed.
    Random(u64),
    File(PathBuf),
}

/// What members expect to need or have left.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Forecast {
    #[default]
    Exact,
    Yesterday,
    File(PathBuf),
}

fn bids<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Bids, D::Error> {
    let message = r#"`bids` is invalid; expected "tariff", { random = 7 } or { file = "bids.csv" }"#;
    Bids::deserialize(Value::deserialize(deserializer)?).map_err(|_| D::Error::custom(message))
}

fn forecast<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Forecast, D::Error> {
    let message = r#"`forecast` is invalid; expected "exact", "yesterday" or { file = "forecast.csv" }"#;
    Forecast::deserialize(Value::deserialize(deserializer)?).map_err(|_| D::Error::custom(message))
}

impl MarketBlock {
    pub(crate) fn pricing(&self) -> Pricing {
        let k = self.k.map_or(500_000, |k| k.0);
        match (self.kind, self.price_rule) {
            (Kind::Uniform, PriceRule::Range) => Pricing::Uniform { k },
            (Kind::Uniform, PriceRule::LastPair) => Pricing::LastPair { k },
            (Kind::PayAsBid, _) => Pricing::PayAsBid,
        }
    }
}

impl Community {
    pub(super) fn check_market(&self) -> Result<(), CommunityError> {
        let Some(market) = &self.market else {
            return Ok(());
        };
        if self.trades.is_some() {
            let message = "[trades] takes the place of [market]; remove one, in a variant with market = false or trades = false";
            return Err(CommunityError::about("trades", message));
        }
        if matches!(market.bids, Bids::File(_)) && market.forecast != Forecast::Exact {
            let message = "bids from a file have their own energy, so a forecast has no effect; write forecast = \"exact\" or leave it out";
            return Err(CommunityError::about("forecast", message));
        }
        if self.member.len() > MAX_ORDERS {
            let message = format!("an auction takes at most {MAX_ORDERS} members");
            return Err(CommunityError::about("market", message));
        }
        Ok(())
    }
}
