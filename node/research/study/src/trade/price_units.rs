//! Warns of prices that look like cents written as the currency. They are not refused: a bid may be that high
//! on purpose.

use crate::CommunityError;
use crate::input::community::market::Bids;
use crate::input::community::{Community, SharingPrice};
use crate::input::meter_values::MeterValues;
use crate::input::quantity::SUSPECT_PRICE_RATIO;
use crate::input::tariff::PriceTable;

pub(super) fn warnings(
    community: &Community,
    values: &MeterValues,
    prices: &PriceTable,
) -> Result<Vec<String>, CommunityError> {
    let (_, traded) = community
        .trades
        .as_ref()
        .map_or((0, 0), |table| table.magnitude());
    let ordered = match community.market.as_ref().map(|market| &market.bids) {
        Some(Bids::File(name)) => values.market_files.bids(name)?.largest,
        _ => 0,
    };
    let mut agreed = community
        .ppa
        .iter()
        .map(|ppa| ppa.price.0)
        .fold(prices.largest_timed(), i64::max);
    if let Some(SharingPrice::Agreed(price)) = community.sharing.as_ref().map(|sharing| sharing.price) {
        agreed = agreed.max(price.0);
    }

    let largest = [
        ("a trade's price or fee", traded, "0.15"),
        ("an order's price", ordered, "0.15"),
        ("the price of an agreement or of sharing", agreed, "\"15 ct\""),
    ];
    let suspect = largest
        .into_iter()
        .filter(|(_, price, _)| is_suspect(*price, values, prices));
    let warnings = suspect.map(|(what, price, example)| {
        format!(
            "{what} reaches {} {} per kWh, over {SUSPECT_PRICE_RATIO} times the supplier's highest price; check the unit: 15 cents are written {example}",
            price as f64 / 1e6,
            community.currency
        )
    });
    Ok(warnings.collect())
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
