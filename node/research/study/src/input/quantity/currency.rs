//! Checks that all prices are in the community's currency; a study does not convert currencies.

use formatting::currency::{is_same, of_word};
use formatting::quantity::Figure;
use toml::{Table, Value};

use crate::CommunityError;

/// Keys whose values are prices.
const PRICES: [&str; 11] = [
    "buy",
    "sell",
    "grid",
    "grid_community",
    "price",
    "price_to",
    "plus",
    "monthly",
    "monthly_community",
    "imbalance_buy",
    "imbalance_sell",
];

/// Checks the prices in the file of one variant.
pub(crate) fn check(file: &Table, currency: &str) -> Result<(), CommunityError> {
    let priced = ["series", "tariff", "ppa", "random_ppa", "sharing"];
    let mut priced = priced.iter().filter_map(|key| file.get_key_value(*key));
    priced.try_for_each(|(key, value)| check_value(key, value, currency))
}

/// The currency that a price, or the unit of a series, names.
fn currency_of(key: &str, text: &str) -> Option<&'static str> {
    match key {
        "unit" => of_word(text.split('/').next()?),
        _ if PRICES.contains(&key) => Figure::read(text)?.currency(),
        _ => None,
    }
}

fn check_value(key: &str, value: &Value, currency: &str) -> Result<(), CommunityError> {
    match value {
        Value::Array(list) => list
            .iter()
            .try_for_each(|value| check_value(key, value, currency)),
        Value::Table(table) => table
            .iter()
            .try_for_each(|(key, value)| check_value(key, value, currency)),
        Value::String(text) => match currency_of(key, text) {
            Some(other) if !is_same(other, currency) => {
                let message = format!(
                    "{text:?} is in {other}, but the community's currency is {currency}: convert the price (`ct` is a hundredth of \
                     any currency), or set currency = {other:?} if all prices are in it"
                );
                Err(CommunityError::about(text, message))
            }
            _ => Ok(()),
        },
        _ => Ok(()),
    }
}
