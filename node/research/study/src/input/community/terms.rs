//! The parts of a community: series, tariffs, members, agreements and sharing.

use std::collections::BTreeMap;
use std::path::PathBuf;

use formatting::currency::{is_cent, is_major};
use serde::Deserialize;

use super::meter::Meter;
use super::operation::Contact;
use super::period::{Period, Times};
use super::rate::Rate;
use super::timed::{KeyChange, Pricing, Rates, TimedRates};
use super::{Delivery, NO_CAP, SharingKey, SharingPrice};
use crate::input::quantity::{Factor, MonthlyFee, Price, Share, WHOLE, WattHours};

/// A `[[series]]` block: a column of prices or CO2 intensities in a file.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SeriesBlock {
    pub(crate) name: String,
    pub(crate) path: PathBuf,
    pub(crate) column: String,
    pub(crate) unit: String,
    #[serde(default, deserialize_with = "super::layouts::inline")]
    pub(crate) layout: meters::Layout,
}

/// What a series measures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Measure {
    Price,
    Co2,
}

impl SeriesBlock {
    /// Returns what the series measures, and how many millionths of its unit make one unit of a [`Price`] or
    /// an [`Intensity`](crate::input::quantity::Intensity).
    pub(crate) fn measure(&self, currency: &str) -> Option<(Measure, i64)> {
        Self::measure_of(&self.unit, currency)
    }

    pub(crate) fn measure_of(unit: &str, currency: &str) -> Option<(Measure, i64)> {
        let unit = unit.to_lowercase().replace(char::is_whitespace, "");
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
            _ if is_cent(amount) => (Measure::Price, 100),
            _ if is_major(amount) || amount == currency.trim().to_lowercase() => (Measure::Price, 1),
            _ => return None,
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

/// A member of the community.
#[derive(Clone, Debug)]
pub struct Member {
    /// The member's unique name.
    pub name: String,
    /// As written. Without any, the member's name is its meter's id.
    pub(crate) meters: Vec<Meter>,
    pub(crate) tariff: Option<String>,
    pub(crate) terms: MemberTerms,
    pub(crate) contact: Contact,
}

impl Member {
    /// Returns the ids that `meters` lists.
    pub(crate) fn meter_ids(&self) -> impl Iterator<Item = &String> {
        self.meters.iter().map(|meter| &meter.id)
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

/// A power purchase agreement.
#[derive(Clone, Debug, Default)]
pub struct Ppa {
    pub(crate) name: Option<String>,
    /// A member's name.
    pub seller: String,
    /// A member's name.
    pub buyer: String,
    /// The cap per quarter-hour.
    pub at_most: Option<WattHours>,
    /// How the quantity is determined.
    pub delivery: Delivery,
    pub(crate) priority: Option<i64>,
    /// Per kWh, where no entry of `at` applies; of a series, the fixed part.
    pub price: Price,
    /// What overrides `price`: its series, then the entries of `at`. The last match wins.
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

impl Ppa {
    /// Returns the price, unless it varies with time.
    pub fn fixed_price(&self) -> Option<Price> {
        self.prices.is_empty().then_some(self.price)
    }

    /// The lower is served first. The default is the ledger's.
    pub(crate) fn priority(&self) -> i64 {
        self.priority.unwrap_or(1)
    }

    /// Whether the agreement is for no energy at all.
    pub(crate) fn is_void(&self) -> bool {
        self.cap() == 0 || self.share == Some(Share(0))
    }

    /// Returns the cap in watt-hours per quarter-hour.
    pub(crate) fn cap(&self) -> i64 {
        self.at_most.map_or(NO_CAP, |amount| amount.0)
    }
}

/// How the surplus that agreements leave is shared.
#[derive(Clone, Debug)]
pub(crate) struct SharingTerms {
    pub(crate) key: SharingKey,
    pub(crate) shares: BTreeMap<String, Share>,
    pub(crate) first: Vec<Vec<String>>,
    /// What overrides those three, each with its index in `at`.
    pub(crate) key_changes: Vec<(usize, KeyChange)>,
    pub(crate) price: SharingPrice,
    /// What overrides `price`: its series, then the entries of `at`. The last match wins.
    pub(crate) prices: Vec<(Times, Pricing)>,
    /// Whether buyers pay VAT on the price.
    pub(crate) vat: bool,
}

impl Default for SharingTerms {
    /// Sharing by need, free of charge.
    fn default() -> Self {
        Self {
            key: SharingKey::Dynamic,
            shares: BTreeMap::new(),
            first: Vec::new(),
            key_changes: Vec::new(),
            price: SharingPrice::Agreed(Price(0)),
            prices: Vec::new(),
            vat: false,
        }
    }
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
