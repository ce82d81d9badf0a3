//! Resolves a tariff to its prices in each quarter-hour of the day.

use jiff::civil::Time;

use crate::CommunityError;
use crate::input::community::Tariff;

/// Prices of a quarter-hour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Prices {
    /// From the supplier, the grid's fees included.
    pub(crate) buy: i64,
    /// What the supplier pays.
    pub(crate) sell: i64,
    /// The supplier's part of `buy`.
    pub(crate) energy: i64,
    /// The grid's fees on energy of other members.
    pub(crate) within: i64,
}

/// The prices of a day's 96 quarter-hours.
pub(crate) struct DailyPrices(Vec<Prices>);

impl DailyPrices {
    pub(crate) fn new(tariff: &Tariff) -> Result<Self, CommunityError> {
        let mut quarters = Vec::with_capacity(96);
        let mut spans = Vec::new();
        for hours in &tariff.at {
            spans.push((minute(&hours.from)?, minute(&hours.until)?, hours));
        }
        for quarter in 0..96 {
            let now = quarter * 15;
            let (mut buy, mut sell, mut grid, mut within) =
                (tariff.buy, tariff.sell, tariff.grid, tariff.grid_community);
            for (from, until, hours) in &spans {
                let is_now = if from < until {
                    (*from..*until).contains(&now)
                } else {
                    now >= *from || now < *until
                };
                if is_now {
                    buy = hours.buy.unwrap_or(buy);
                    sell = hours.sell.unwrap_or(sell);
                    grid = hours.grid.unwrap_or(grid);
                    within = hours.grid_community.or(within);
                }
            }
            quarters.push(Prices {
                buy: buy.0 + grid.0,
                sell: sell.0,
                energy: buy.0,
                within: within.unwrap_or(grid).0,
            });
        }
        Ok(Self(quarters))
    }

    pub(crate) fn at(&self, quarter: usize) -> Prices {
        self.0[quarter]
    }
}

fn minute(text: &str) -> Result<i32, CommunityError> {
    if text == "24:00" {
        return Ok(24 * 60);
    }
    let time = Time::strptime("%H:%M", text).map_err(|_| {
        CommunityError::about(
            text,
            format!("{text:?} is invalid; expected a time such as \"22:00\""),
        )
    })?;
    Ok(i32::from(time.hour()) * 60 + i32::from(time.minute()))
}

/// Millionths of the currency for an amount, as the ledger rounds a contract's value: halves away from zero.
pub(crate) fn cost(watt_hours: i64, price: i64) -> i64 {
    if let Some(product) = watt_hours
        .checked_mul(price)
        .filter(|product| product.abs() < i64::MAX / 2)
    {
        return (product.abs() + 500) / 1_000 * product.signum();
    }
    let product = i128::from(watt_hours) * i128::from(price);
    let rounded = (product.abs() + 500) / 1_000 * product.signum();
    i64::try_from(rounded).unwrap_or(i64::MAX)
}
