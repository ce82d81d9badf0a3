//! The terms of a community that its public structs have no fields for.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;

use jiff::civil::DateTime;
use serde::Deserialize;

use super::battery::{BatteryBlock, Control};
use super::fairness::FairnessBlock;
use super::lines::LineBlock;
use super::market::{Bids, Forecast, MarketBlock};
use super::operation::{Contact, OperationBlock};
use super::period::{Period, Times};
use super::rate::Rate;
use super::timed::{KeyChange, Pricing, Rates, TimedRates};
use super::trades::TradesBlock;
use crate::input::quantity::{Factor, Intensity, MonthlyFee, Price, Share, WHOLE, millionths_in};

/// The `layout` of an entry in `files`.
#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "toml::Value")]
pub(super) enum GivenLayout {
    Inline(Box<meters::Layout>),
    File(PathBuf),
}

impl GivenLayout {
    fn file_mut(&mut self) -> Option<&mut PathBuf> {
        match self {
            Self::File(path) => Some(path),
            Self::Inline(_) => None,
        }
    }
}

impl TryFrom<toml::Value> for GivenLayout {
    type Error = String;

    fn try_from(value: toml::Value) -> Result<Self, String> {
        match value {
            toml::Value::String(path) => Ok(Self::File(path.into())),
            toml::Value::Table(keys) => meters::Layout::from_toml(&keys.to_string())
                .map(|layout| Self::Inline(Box::new(layout)))
                .map_err(|error| error.message().to_owned()),
            other => Err(format!("a layout is a table or the path of a file, not {other}")),
        }
    }
}

/// The terms of one variant. The lists have the order of the community's.
#[derive(Clone, Debug)]
pub(crate) struct Terms {
    /// The layout of each entry in `files`.
    pub(super) layouts: Vec<Option<GivenLayout>>,
    /// Whether meter files are read strictly.
    pub(crate) strict: bool,
    /// Whether every guess about a meter file is refused.
    pub(crate) no_guess: bool,
    pub(crate) series: Vec<SeriesBlock>,
    pub(crate) grid_co2: Option<Rate<Intensity>>,
    /// The complete tariffs. The simulation uses these, not [`super::Tariff`].
    pub(crate) tariffs: Vec<TariffBlock>,
    pub(crate) batteries: Vec<BatteryBlock>,
    pub(crate) lines: Vec<LineBlock>,
    pub(crate) members: Vec<MemberTerms>,
    /// The dates of the meters that have any, by member and place in its `meters`.
    pub(crate) meter_dates: BTreeMap<(usize, usize), Range<DateTime>>,
    /// Likewise the number of registers and the direction of those that declare either.
    pub(crate) meter_registers: BTreeMap<(usize, usize), (u8, Option<billing::Direction>)>,
    pub(crate) contacts: Vec<Contact>,
    pub(crate) operation: Option<OperationBlock>,
    pub(crate) agreements: Vec<AgreementTerms>,
    /// What overrides [`super::Sharing::price`]: its series, then the entries of `at`. The last match wins.
    pub(crate) sharing_prices: Vec<(Times, Pricing)>,
    /// Each with its index in `at`.
    pub(crate) key_changes: Vec<(usize, KeyChange)>,
    /// Whether buyers pay VAT on the price of shared energy.
    pub(crate) sharing_vat: bool,
    pub(crate) results: ResultsBlock,
    pub(crate) market: Option<MarketBlock>,
    pub(crate) trades: Option<TradesBlock>,
    pub(crate) fairness: Option<FairnessBlock>,
}

impl Terms {
    /// Returns the kind and the path of each file that the terms name.
    pub(crate) fn files_mut(&mut self) -> Vec<(&'static str, &mut PathBuf)> {
        let mut files: Vec<_> = self
            .series
            .iter_mut()
            .map(|block| ("series", &mut block.path))
            .collect();
        files.extend(
            self.layouts
                .iter_mut()
                .flatten()
                .filter_map(GivenLayout::file_mut)
                .map(|path| ("layout", path)),
        );
        for block in &mut self.batteries {
            if let Control::Schedule(path) = &mut block.control {
                files.push(("schedule", path));
            }
        }
        if let Some(market) = &mut self.market {
            if let Bids::File(path) = &mut market.bids {
                files.push(("bids", path));
            }
            if let Forecast::File(path) = &mut market.forecast {
                files.push(("forecast", path));
            }
        }
        files.extend(
            self.trades
                .as_mut()
                .and_then(|block| Some(("trades", block.file.as_mut()?))),
        );
        files
    }
}

/// A `[[series]]` block: a column of prices or CO2 intensities in a file.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SeriesBlock {
    pub(crate) name: String,
    pub(crate) path: PathBuf,
    pub(crate) column: String,
    pub(crate) unit: String,
    #[serde(default)]
    pub(crate) layout: meters::Options,
}

/// What a series measures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Measure {
    Price,
    Co2,
}

impl SeriesBlock {
    /// Returns what the series measures, and how many millionths of its unit make one unit of a [`Price`] or an [`Intensity`].
    pub(crate) fn measure(&self, currency: &str) -> Option<(Measure, i64)> {
        Self::measure_of(&self.unit, currency)
    }

    pub(crate) fn measure_of(unit: &str, currency: &str) -> Option<(Measure, i64)> {
        let unit = unit.to_lowercase().replace(' ', "");
        let (amount, energy) = unit.split_once('/')?;
        let kwh = match energy {
            "kwh" => 1,
            "mwh" => 1_000,
            _ => return None,
        };
        let (measure, divisor) = match amount {
            "g" => (Measure::Co2, WHOLE),
            "kg" => (Measure::Co2, 1_000),
            "t" => (Measure::Co2, 1),
            _ => match millionths_in(amount) {
                Some(millionths) => (Measure::Price, WHOLE / millionths as i64),
                None if amount == currency.trim().to_lowercase() => (Measure::Price, 1),
                None => return None,
            },
        };
        Some((measure, divisor * kwh))
    }
}

/// A `[[tariff]]` block.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TariffBlock {
    pub(crate) name: String,
    pub(crate) buy: Rate<Price>,
    #[serde(default)]
    pub(crate) sell: Rate<Price>,
    #[serde(default)]
    pub(crate) grid: Rate<Price>,
    pub(crate) grid_community: Option<Rate<Price>>,
    #[serde(default)]
    pub(crate) at: Vec<TimedRates>,
    #[serde(default)]
    pub(crate) monthly: MonthlyFee,
    /// Due only while the member is in a community that trades.
    #[serde(default)]
    pub(crate) monthly_community: MonthlyFee,
    pub(crate) vat: Option<Share>,
    /// On the community's fee and energy; `vat` by default.
    pub(crate) vat_community: Option<Share>,
    /// On what a member sells. Studies ignore it, because the seller passes it on to the tax office.
    pub(crate) vat_seller: Option<Share>,
    /// Replace `buy` and `sell` for deviations from what a member brought to an auction.
    pub(crate) imbalance_buy: Option<Rate<Price>>,
    pub(crate) imbalance_sell: Option<Rate<Price>>,
}

impl TariffBlock {
    /// Returns the rates that apply where no entry of `at` does.
    pub(crate) fn usual(&self) -> Rates<&Rate<Price>> {
        [
            Some(&self.buy),
            Some(&self.sell),
            Some(&self.grid),
            self.grid_community.as_ref(),
        ]
    }

    /// Returns every rate that the tariff has.
    pub(crate) fn rates(&self) -> impl Iterator<Item = &Rate<Price>> {
        let timed = self.at.iter().flat_map(|at| at.rates.iter().flatten());
        let imbalance = self.imbalance_buy.iter().chain(&self.imbalance_sell);
        self.usual().into_iter().flatten().chain(timed).chain(imbalance)
    }
}

/// How a member takes part.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct MemberTerms {
    /// Outside it, the member deals only with the supplier.
    pub(crate) period: Period,
    /// The part of the need and the surplus that enters sharing; all if `None`.
    pub(crate) participation: Option<Share>,
    pub(crate) scale_production: Factor,
}

/// The further terms of an agreement.
#[derive(Clone, Debug, Default)]
pub(crate) struct AgreementTerms {
    pub(crate) name: Option<String>,
    /// What overrides [`super::Agreement::price`]: its series, then the entries of `at`. The last match wins.
    pub(crate) prices: Vec<(Times, Rate<Price>)>,
    pub(crate) period: Period,
    /// Replaces `grid_community` of the buyer's tariff.
    pub(crate) grid_community: Option<Price>,
    /// The part of the seller's production that the agreement is for.
    pub(crate) share: Option<Share>,
    /// The series that a contract for difference is settled against.
    pub(crate) index: Option<String>,
    /// Whether the buyer pays VAT on the price.
    pub(crate) vat: bool,
}

/// `[results]`: results that are computed only on request.
#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ResultsBlock {
    /// The table with a row for each member and quarter-hour.
    pub(crate) member_quarters: bool,
    /// The 24/7 score, also for variants without agreements.
    pub(crate) matching: bool,
}
