//! The entries of `at` in tariffs, agreements and `[sharing]`: conditions, and the terms that apply while
//! they hold.

use std::collections::BTreeMap;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use toml::Value;

use super::period::{Bound, Day, Period, Times, months, weekdays};
use super::rate::Rate;
use super::{SharingKey, SharingPrice};
use crate::input::price_rule::PriceRule;
use crate::input::quantity::{MonthlyFee, Price, Share};

/// Declares an entry as written. With serde's `flatten`, errors would lose their lines and unknown keys would
/// pass.
macro_rules! entry {
    ($vis:vis $name:ident { $($field:ident: $type:ty,)* }) => {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        $vis struct $name {
            from: Option<Bound>,
            until: Option<Bound>,
            #[serde(default, deserialize_with = "weekdays")]
            days: Option<u16>,
            #[serde(default, deserialize_with = "months")]
            months: Option<u16>,
            valid_from: Option<Day>,
            valid_until: Option<Day>,
            $($field: $type,)*
        }

        impl $name {
            $vis fn times(&self) -> Result<Times, String> {
                Times::new([&self.from, &self.until], [self.valid_from, self.valid_until], self.days, self.months)
            }
        }
    };
}

entry!(pub(super) Conditions {});

entry!(TariffEntry {
    buy: Option<Rate<Price>>,
    sell: Option<Rate<Price>>,
    grid: Option<Rate<Price>>,
    grid_community: Option<Rate<Price>>,
    monthly: Option<MonthlyFee>,
    monthly_community: Option<MonthlyFee>,
    vat: Option<Share>,
    vat_community: Option<Share>,
    vat_seller: Option<Share>,
});

entry!(AgreementEntry {
    price: Rate<Price>,
});

entry!(SharingEntry {
    price: Option<Pricing>,
    key: Option<SharingKey>,
    shares: Option<BTreeMap<String, Share>>,
    first: Option<Vec<Vec<String>>>,
});

fn only_dates(times: &Times, keys: &str) -> Result<Period, String> {
    times.as_period().ok_or_else(|| {
        format!(
            "{keys} can change only by date; use an entry of `at` without times of day, `days` and `months`"
        )
    })
}

/// `buy`, `sell`, `grid` and `grid_community`, where given.
pub(crate) type Rates<T> = [Option<T>; 4];

/// An entry of a tariff's `at`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "TariffEntry")]
pub(crate) struct TimedRates {
    pub(crate) times: Times,
    pub(crate) rates: Rates<Rate<Price>>,
    pub(crate) monthly: Option<MonthlyFee>,
    pub(crate) monthly_community: Option<MonthlyFee>,
    pub(crate) vat: Option<Share>,
    pub(crate) vat_community: Option<Share>,
    pub(crate) vat_seller: Option<Share>,
}

impl TryFrom<TariffEntry> for TimedRates {
    type Error = String;

    fn try_from(entry: TariffEntry) -> Result<Self, String> {
        let times = entry.times()?;
        if entry.monthly.or(entry.monthly_community).is_some()
            || entry.vat.or(entry.vat_community).or(entry.vat_seller).is_some()
        {
            only_dates(&times, "monthly fees and `vat`")?;
        }
        Ok(Self {
            times,
            rates: [entry.buy, entry.sell, entry.grid, entry.grid_community],
            monthly: entry.monthly,
            monthly_community: entry.monthly_community,
            vat: entry.vat,
            vat_community: entry.vat_community,
            vat_seller: entry.vat_seller,
        })
    }
}

/// How the price of shared energy is found.
#[derive(Clone, Debug)]
pub(crate) enum Pricing {
    Rate(Rate<Price>),
    Rule(PriceRule),
}

impl Pricing {
    pub(crate) fn series(&self) -> Option<&str> {
        match self {
            Self::Rate(rate) => rate.series.as_deref(),
            Self::Rule(_) => None,
        }
    }
}

impl From<SharingPrice> for Pricing {
    fn from(price: SharingPrice) -> Self {
        match price {
            SharingPrice::Agreed(plus) => Self::Rate(Rate {
                plus,
                ..Rate::default()
            }),
            SharingPrice::Rule(rule) => Self::Rule(rule),
        }
    }
}

impl<'de> Deserialize<'de> for Pricing {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let value = Value::deserialize(deserializer)?;
        let is_name = value
            .as_str()
            .is_some_and(|text| text.starts_with(char::is_alphabetic));
        let hint = if is_name { ", or { series = \"NAME\" }" } else { "" };
        let pricing = if value.is_table() {
            Rate::deserialize(value).map(Self::Rate)
        } else {
            SharingPrice::deserialize(value).map(Self::from)
        };
        pricing.map_err(|error| D::Error::custom(format!("{}{hint}", error.message())))
    }
}

/// An entry of an agreement's `at`.
#[derive(Clone, Deserialize)]
#[serde(try_from = "AgreementEntry")]
pub(super) struct TimedPrice(pub(super) Times, pub(super) Rate<Price>);

impl TryFrom<AgreementEntry> for TimedPrice {
    type Error = String;

    fn try_from(entry: AgreementEntry) -> Result<Self, String> {
        Ok(Self(entry.times()?, entry.price))
    }
}

/// What an entry of `at` changes about the sharing key.
#[derive(Clone, Debug)]
pub(crate) struct KeyChange {
    pub(super) period: Period,
    pub(super) key: Option<SharingKey>,
    pub(super) shares: Option<BTreeMap<String, Share>>,
    pub(super) first: Option<Vec<Vec<String>>>,
}

/// An entry of `at` in `[sharing]`.
#[derive(Deserialize)]
#[serde(try_from = "SharingEntry")]
pub(super) struct TimedSharing {
    pub(super) price: Option<(Times, Pricing)>,
    pub(super) key: Option<KeyChange>,
}

impl TryFrom<SharingEntry> for TimedSharing {
    type Error = String;

    fn try_from(entry: SharingEntry) -> Result<Self, String> {
        let times = entry.times()?;
        let key = if entry.key.is_some() || entry.shares.is_some() || entry.first.is_some() {
            Some(KeyChange {
                period: only_dates(&times, "`key`, `shares` and `first`")?,
                key: entry.key,
                shares: entry.shares,
                first: entry.first,
            })
        } else if entry.price.is_some() {
            None
        } else {
            return Err(
                "this entry of `at` changes nothing; add `price`, `key`, `shares` or `first`".to_owned(),
            );
        };
        let price = entry.price.map(|price| (times, price));
        Ok(Self { price, key })
    }
}
