//! Finds prices that look like cents written as the currency.

use std::collections::{BTreeMap, BTreeSet};

use crate::input::community::market::Bids;
use crate::input::community::timed::Pricing;
use crate::input::community::{Community, SharingPrice};
use crate::input::findings::{Finding, SuspectPrice};
use crate::input::meter_values::MeterValues;
use crate::input::quantity::SUSPECT_PRICE_RATIO;
use crate::input::tariff::PriceTable;
use crate::{CommunityError, Outcome, Variant};

/// Returns a suspect price that members pay as it is written.
pub(super) fn suspect(
    community: &Community,
    values: &MeterValues,
    prices: &PriceTable,
) -> Option<SuspectPrice> {
    let (_, traded) = community
        .trades
        .as_ref()
        .map_or((0, 0), |table| table.magnitude());
    let largest = [
        (
            "the price of an agreement or of sharing",
            largest_fixed(community),
            "\"15 ct\"",
        ),
        ("a trade's price or fee", traded, "0.15"),
    ];

    let (what, price, example) = largest
        .into_iter()
        .find(|(_, price, _)| is_suspect(*price, values, prices))?;
    Some(SuspectPrice {
        what,
        price,
        currency: community.currency.clone(),
        example,
    })
}

/// Warns of suspect prices that may well be meant: a bid is only a limit, and a series has peaks.
pub(super) fn warnings(
    community: &Community,
    values: &MeterValues,
    prices: &PriceTable,
) -> Result<Vec<String>, CommunityError> {
    let ordered = match community.market.as_ref().map(|market| &market.bids) {
        Some(Bids::File(name)) => values.market_files.bids(name)?.largest,
        _ => 0,
    };
    let largest = [
        ("an order's price", ordered, "0.15"),
        (
            "a price between members that varies with time",
            prices.largest_timed(),
            "\"15 ct\"",
        ),
    ];

    let mut warnings = Vec::new();
    for (what, price, example) in largest {
        if is_suspect(price, values, prices) {
            let currency = community.currency.clone();
            warnings.push(
                SuspectPrice {
                    what,
                    price,
                    currency,
                    example,
                }
                .to_string(),
            );
        }
    }
    Ok(warnings)
}

/// Returns a cause for each variant with a suspect price. A sweep that has an ordinary price too explores the
/// others on purpose, so they get a warning. So does a variant whose supplier is cheap, if the price is
/// ordinary in the community as described.
pub(crate) fn judge(variants: &mut [(Variant, Outcome)]) -> Vec<Finding> {
    let ordinary: BTreeSet<String> = variants
        .iter()
        .filter(|(_, outcome)| outcome.suspect_price.is_none())
        .map(|(variant, _)| variant.sweep_values().0.to_owned())
        .collect();

    let max_ordinary_price = match variants.get(1) {
        Some((described, outcome)) if outcome.suspect_price.is_none() => largest_fixed(&described.community),
        _ => 0,
    };

    let mut suspects = BTreeMap::new();
    for (variant, outcome) in variants {
        let Some(price) = &outcome.suspect_price else {
            continue;
        };
        let (base, _) = variant.sweep_values();
        if ordinary.contains(base) || price.price <= max_ordinary_price {
            outcome.warnings.push(price.to_string());
        } else {
            suspects.entry(base.to_owned()).or_insert_with(|| price.clone());
        }
    }
    suspects
        .into_iter()
        .map(|(variant, price)| Finding::SuspectPrice { variant, price })
        .collect()
}

/// Returns the largest price of an agreement or of sharing, without the part that follows a series.
fn largest_fixed(community: &Community) -> i64 {
    let mut prices = Vec::new();
    for ppa in &community.ppa {
        prices.push(ppa.price.0);
        prices.extend(ppa.prices.iter().map(|(_, rate)| rate.plus.0));
    }

    if let Some(sharing) = &community.sharing {
        if let SharingPrice::Agreed(price) = sharing.price {
            prices.push(price.0);
        }
        for (_, pricing) in &sharing.prices {
            if let Pricing::Rate(rate) = pricing {
                prices.push(rate.plus.0);
            }
        }
    }
    prices.into_iter().max().unwrap_or(0)
}

/// Whether a price is far above every positive price of a supplier. Without any, there is nothing to compare.
fn is_suspect(price: i64, values: &MeterValues, table: &PriceTable) -> bool {
    let mut supplier_prices = values
        .epochs()
        .flat_map(|epoch| (0..table.tariffs.len()).map(move |tariff| table.of_tariff(tariff, epoch)))
        .map(|prices| prices.buy.max(prices.sell))
        .filter(|supplier| *supplier > 0)
        .peekable();
    supplier_prices.peek().is_some() && supplier_prices.all(|supplier| price / SUSPECT_PRICE_RATIO > supplier)
}
