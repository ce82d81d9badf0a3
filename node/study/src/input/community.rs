//! The schema of the community file (members, tariffs, agreements and sharing) and its validation.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use serde::Deserialize;

use crate::CommunityError;
use crate::input::price_rule::PriceRule;
use crate::input::quantity::{Intensity, Price, Share, TextOrNumber, WattHours};

/// The contents of a community file.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Community {
    /// The display name.
    pub name: String,
    /// The time zone of time-of-use prices, and of meter files without an offset.
    #[serde(default)]
    pub time_zone: Option<String>,
    /// The currency of all prices.
    #[serde(default = "euro")]
    pub currency: String,
    /// The CO2 intensity of the grid; without it, no CO2 is reported.
    #[serde(default)]
    pub grid_co2: Option<Intensity>,
    /// The meter files.
    pub files: Vec<MeterFiles>,
    /// What the supplier and the grid charge.
    pub tariff: Vec<Tariff>,
    /// The members.
    pub member: Vec<Member>,
    /// Power purchase agreements between members, in merit order.
    #[serde(default)]
    pub ppa: Vec<Agreement>,
    /// Further agreements, generated at random.
    #[serde(default)]
    pub random_ppa: Option<RandomAgreements>,
    /// How the surplus left by agreements is shared; without it, none is.
    #[serde(default)]
    pub sharing: Option<Sharing>,
    /// Variants, as changes to this file.
    #[serde(default, rename = "variant")]
    _variants: Vec<toml::Table>,
    /// The values that each variant is run with.
    #[serde(default, rename = "sweep")]
    _sweep: Option<toml::Table>,
}

fn euro() -> String {
    "EUR".to_owned()
}

/// Meter files with one layout.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MeterFiles {
    /// A path relative to the community file; `*` matches any part of a name.
    pub path: PathBuf,
    /// Options for what can't be detected from the files, as for `gridseal import`.
    #[serde(default)]
    pub layout: meters::Options,
}

/// What energy costs and earns.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Tariff {
    /// Its name.
    pub name: String,
    /// The supplier's price per kWh.
    pub buy: Price,
    /// What the supplier pays for a kWh that is fed in.
    #[serde(default)]
    pub sell: Price,
    /// The grid's fees and levies on a kWh that the supplier delivers.
    #[serde(default)]
    pub grid: Price,
    /// The same on a kWh from another member; defaults to `grid`.
    #[serde(default)]
    pub grid_community: Option<Price>,
    /// Time-of-use prices; the last match wins.
    #[serde(default)]
    pub at: Vec<TimeOfUse>,
}

/// Prices that override a tariff's during part of the day.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TimeOfUse {
    /// `22:00`
    pub from: String,
    /// `06:00`; may be the next morning
    pub until: String,
    /// Overrides [`Tariff::buy`].
    #[serde(default)]
    pub buy: Option<Price>,
    /// Overrides [`Tariff::sell`].
    #[serde(default)]
    pub sell: Option<Price>,
    /// Overrides [`Tariff::grid`].
    #[serde(default)]
    pub grid: Option<Price>,
    /// Overrides [`Tariff::grid_community`].
    #[serde(default)]
    pub grid_community: Option<Price>,
}

/// A member of the community.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Member {
    /// The member's unique name.
    pub name: String,
    /// The meter ids as they appear in the files; defaults to the member's name.
    #[serde(default)]
    pub meters: Vec<String>,
    /// The tariff's name; defaults to the first tariff.
    #[serde(default)]
    pub tariff: Option<String>,
}

/// Parameters for randomly generated agreements.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RandomAgreements {
    /// How many.
    pub count: usize,
    /// The price per kWh.
    pub price: Price,
    /// If given, each has a price from `price` to this.
    #[serde(default)]
    pub price_to: Option<Price>,
    /// The cap per quarter-hour.
    #[serde(default)]
    pub at_most: Option<WattHours>,
    /// The random seed.
    #[serde(default)]
    pub seed: u64,
}

/// A power purchase agreement.
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "AgreementBlock")]
pub struct Agreement {
    /// A member's name.
    pub seller: String,
    /// A member's name.
    pub buyer: String,
    /// The price per kWh.
    pub price: Price,
    /// The cap per quarter-hour.
    pub at_most: Option<WattHours>,
    /// How the quantity is determined.
    pub delivery: Delivery,
}

/// A `[[ppa]]` block. Its name only serves variants and sweeps, which are applied to the TOML.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct AgreementBlock {
    #[serde(default, rename = "name")]
    _name: Option<String>,
    seller: String,
    buyer: String,
    price: Price,
    #[serde(default)]
    at_most: Option<WattHours>,
    #[serde(default)]
    delivery: Delivery,
}

impl From<AgreementBlock> for Agreement {
    fn from(block: AgreementBlock) -> Self {
        Self {
            seller: block.seller,
            buyer: block.buyer,
            price: block.price,
            at_most: block.at_most,
            delivery: block.delivery,
        }
    }
}

/// The cap, in watt-hours per quarter-hour, of a contract without `at_most`.
pub(crate) const NO_CAP: i64 = 1 << 40;

impl Agreement {
    /// Returns the cap in watt-hours per quarter-hour.
    pub(crate) fn cap(&self) -> i64 {
        self.at_most.map_or(NO_CAP, |amount| amount.0)
    }
}

/// How much an agreement delivers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Delivery {
    /// What the seller has and the buyer needs.
    #[default]
    Matched,
    /// All that the seller has left.
    AsAvailable,
    /// `at_most`, whatever there is.
    Firm,
}

/// How surplus is shared.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Sharing {
    /// By which key.
    pub key: SharingKey,
    /// What a kWh of it costs.
    pub price: SharingPrice,
    /// Each member's share under a fixed key.
    #[serde(default)]
    pub shares: BTreeMap<String, Share>,
    /// Members who are served before the others, group by group: those of the house before those of the street.
    #[serde(default)]
    pub first: Vec<Vec<String>>,
}

/// The key that surplus is shared by.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SharingKey {
    /// Each member gets an agreed share; the unused part goes to the grid.
    Fixed,
    /// In proportion to each member's need in the quarter-hour.
    Dynamic,
}

/// A price, or the rule that finds one for each quarter-hour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SharingPrice {
    /// A fixed price.
    Agreed(Price),
    /// A rule by its name.
    Rule(PriceRule),
}

impl<'de> Deserialize<'de> for SharingPrice {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = match TextOrNumber::deserialize(deserializer)? {
            TextOrNumber::Text(text) => text,
            TextOrNumber::Number(number) => {
                let number = serde::de::value::F64Deserializer::<D::Error>::new(number);
                return Price::deserialize(number).map(Self::Agreed);
            }
        };
        if let Some(rule) = PriceRule::named(&text) {
            return Ok(Self::Rule(rule));
        }
        let text = serde::de::value::StringDeserializer::<D::Error>::new(text);
        Price::deserialize(text).map(Self::Agreed).map_err(|error| {
            let names = PriceRule::all().map(PriceRule::name);
            let names = names.collect::<Vec<_>>().join(", ");
            serde::de::Error::custom(format!("{}, or one of {names}", error.to_string().trim_end()))
        })
    }
}

impl Community {
    /// Returns a member's index.
    pub(crate) fn member_index(&self, name: &str) -> Option<usize> {
        self.member.iter().position(|member| member.name == name)
    }

    /// The same members and tariffs without any trade between members.
    pub(crate) fn without_trading(&self) -> Self {
        Self {
            ppa: Vec::new(),
            sharing: None,
            random_ppa: None,
            ..self.clone()
        }
    }

    /// Checks what the types can't, such as unknown and duplicate names.
    pub(crate) fn check(&self) -> Result<(), CommunityError> {
        let invalid = |word: &str, message: String| Err(CommunityError::about(word, message));
        let mut names = BTreeSet::new();
        let mut meters = BTreeSet::new();
        for member in &self.member {
            if !names.insert(&member.name) {
                return invalid(
                    &member.name,
                    format!("duplicate member {:?}: names must be unique", member.name),
                );
            }
            if let Some(meter) = member.meters.iter().find(|meter| !meters.insert(*meter)) {
                return invalid(meter, format!("the meter {meter} belongs to two members"));
            }
            if let Some(tariff) = &member.tariff
                && !self.tariff.iter().any(|known| known.name == *tariff)
            {
                let names: Vec<&str> = self.tariff.iter().map(|tariff| tariff.name.as_str()).collect();
                return invalid(
                    tariff,
                    format!("unknown tariff {tariff:?}; expected one of {}", names.join(", ")),
                );
            }
        }
        if self.member.is_empty() || self.tariff.is_empty() {
            return invalid(
                "",
                "a community needs at least one [[member]] and one [[tariff]]".to_owned(),
            );
        }
        let sharing = self
            .sharing
            .iter()
            .flat_map(|sharing| sharing.shares.keys().chain(sharing.first.iter().flatten()));
        let parties = self.ppa.iter().flat_map(|ppa| [&ppa.seller, &ppa.buyer]);
        if let Some(name) = parties.chain(sharing).find(|name| !names.contains(name)) {
            return invalid(
                name,
                format!("unknown member {name:?}{}", suggestion(name, &names)),
            );
        }
        if let Some(ppa) = self.ppa.iter().find(|ppa| ppa.seller == ppa.buyer) {
            return invalid(
                &ppa.seller,
                format!("{} is both seller and buyer of an agreement", ppa.seller),
            );
        }
        if let Some(ppa) = self
            .ppa
            .iter()
            .find(|ppa| ppa.delivery == Delivery::Firm && ppa.at_most.is_none())
        {
            return invalid(
                &ppa.seller,
                format!(
                    "the firm agreement of {} with {} needs `at_most`, the amount to deliver per quarter-hour",
                    ppa.seller, ppa.buyer
                ),
            );
        }
        if let Some(sharing) = &self.sharing {
            let total: u64 = sharing.shares.values().map(|share| u64::from(share.0)).sum();
            match sharing.key {
                SharingKey::Fixed if sharing.shares.is_empty() => {
                    return invalid(
                        "fixed",
                        "a fixed key needs shares, as in shares = { Huber = \"30 %\" }".to_owned(),
                    );
                }
                SharingKey::Fixed if total > 1_000_000 => {
                    return invalid(
                        "shares",
                        format!("the shares add up to {} %; the limit is 100 %", total / 10_000),
                    );
                }
                SharingKey::Dynamic if !sharing.shares.is_empty() => {
                    return invalid(
                        "shares",
                        "`shares` requires key = \"fixed\"; a dynamic key shares by need".to_owned(),
                    );
                }
                _ => {}
            }
        }
        Ok(())
    }
}

/// The most members that an error lists.
const NAMED: usize = 8;

fn suggestion(name: &str, names: &BTreeSet<&String>) -> String {
    let plain = |text: &str| text.to_lowercase().replace([' ', '-', '_'], "");
    let found = names
        .iter()
        .find(|known| plain(known).contains(&plain(name)) || plain(name).contains(&plain(known)));
    found.map_or_else(
        || {
            let some: Vec<&str> = names.iter().take(NAMED).map(|name| name.as_str()).collect();
            let others = if names.len() > NAMED { ", …" } else { "" };
            format!("; expected one of {}{others}", some.join(", "))
        },
        |known| format!("; did you mean {known:?}?"),
    )
}
