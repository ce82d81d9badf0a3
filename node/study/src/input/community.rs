//! The community as its file describes it: members, tariffs, agreements, and the rules of sharing.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use serde::Deserialize;

use crate::Mistake;
use crate::quantity::{Intensity, Price, Share, WattHours, Written};

/// A community.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Community {
    /// What to call it.
    pub name: String,
    /// The clock that tariffs by time of day go by, and meter files without an offset.
    #[serde(default)]
    pub time_zone: Option<String>,
    /// What prices are in.
    #[serde(default = "euro")]
    pub currency: String,
    /// CO2 of power from the grid; nothing is said of CO2 without it.
    #[serde(default)]
    pub grid_co2: Option<Intensity>,
    /// Where the meters' values are.
    pub files: Vec<Files>,
    /// What the supplier and the grid charge.
    pub tariff: Vec<Tariff>,
    /// Who belongs to it.
    pub member: Vec<Member>,
    /// Power purchase agreements between members, in merit order.
    #[serde(default)]
    pub ppa: Vec<Agreement>,
    /// More of them, drawn at random.
    #[serde(default)]
    pub random_ppa: Option<RandomAgreements>,
    /// How what is left over is shared among all; without it, it isn't.
    #[serde(default)]
    pub sharing: Option<Sharing>,
    /// Other ways of trading, as changes to this file.
    #[serde(default, rename = "variant")]
    _variants: Vec<toml::Table>,
    /// What each of them is run with in turn.
    #[serde(default, rename = "sweep")]
    _sweep: Option<toml::Table>,
}

fn euro() -> String {
    "EUR".to_owned()
}

/// Files of one layout.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Files {
    /// Paths beside the community's file; `*` stands for any part of a name.
    pub path: PathBuf,
    /// What the files don't say of themselves, as for `gridseal import`.
    #[serde(default)]
    pub layout: meters::Options,
}

/// What energy costs and earns.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Tariff {
    /// Its name.
    pub name: String,
    /// What the supplier asks for a kWh.
    pub buy: Price,
    /// What the supplier pays for a kWh that is fed in.
    #[serde(default)]
    pub sell: Price,
    /// The grid's fees and levies on a kWh that the supplier delivers.
    #[serde(default)]
    pub grid: Price,
    /// The same on a kWh that comes from another member; as `grid` if left out.
    #[serde(default)]
    pub grid_community: Option<Price>,
    /// What differs at some times of day; the last that fits counts.
    #[serde(default)]
    pub at: Vec<Hours>,
}

/// Prices by time of day.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Hours {
    /// `22:00`
    pub from: String,
    /// `06:00`; may be the next morning
    pub until: String,
    /// What the supplier asks then.
    #[serde(default)]
    pub buy: Option<Price>,
    /// What he pays then.
    #[serde(default)]
    pub sell: Option<Price>,
    /// The grid's fees then.
    #[serde(default)]
    pub grid: Option<Price>,
    /// The same within the community.
    #[serde(default)]
    pub grid_community: Option<Price>,
}

/// Someone with a meter.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Member {
    /// What to call him.
    pub name: String,
    /// The ids of his meters as their files have them; his name if left out.
    #[serde(default)]
    pub meters: Vec<String>,
    /// The name of his tariff; the first if left out.
    #[serde(default)]
    pub tariff: Option<String>,
}

/// Agreements to be drawn at random.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RandomAgreements {
    /// How many.
    pub count: usize,
    /// Of a kWh.
    pub price: Price,
    /// If given, each has a price from `price` to this.
    #[serde(default)]
    pub price_to: Option<Price>,
    /// Most in a quarter-hour.
    #[serde(default)]
    pub at_most: Option<WattHours>,
    /// Another one draws others.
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
    /// Of a kWh.
    pub price: Price,
    /// Most in a quarter-hour.
    pub at_most: Option<WattHours>,
    /// Whether the buyer takes only what he needs.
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

/// Watt-hours that a contract without an end of its own may deliver in a quarter-hour.
pub(crate) const NO_CAP: i64 = 1 << 40;

impl Agreement {
    /// Most watt-hours in a quarter-hour.
    pub(crate) fn most(&self) -> i64 {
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
    pub key: Key,
    /// What a kWh of it costs.
    pub price: SharingPrice,
    /// For the fixed key: whose part is what.
    #[serde(default)]
    pub shares: BTreeMap<String, Share>,
    /// Members who are served before the others, group by group: those of the house before those of the street.
    #[serde(default)]
    pub first: Vec<Vec<String>>,
}

/// The key that surplus is shared by.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Key {
    /// Each gets a part that was agreed; what he doesn't need goes to the grid.
    Fixed,
    /// By what each needs in the quarter-hour.
    Dynamic,
}

/// A price, or the rule that finds one for each quarter-hour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SharingPrice {
    /// The same always.
    Agreed(Price),
    /// A rule by its name.
    Rule(crate::price::Rule),
}

impl<'de> Deserialize<'de> for SharingPrice {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = match Written::deserialize(deserializer)? {
            Written::Text(text) => text,
            Written::Number(number) => {
                let number = serde::de::value::F64Deserializer::<D::Error>::new(number);
                return Price::deserialize(number).map(Self::Agreed);
            }
        };
        if let Some(rule) = crate::price::Rule::named(&text) {
            return Ok(Self::Rule(rule));
        }
        let text = serde::de::value::StringDeserializer::<D::Error>::new(text);
        Price::deserialize(text).map(Self::Agreed).map_err(|error| {
            let names = crate::price::Rule::all().map(crate::price::Rule::name);
            let names = names.collect::<Vec<_>>().join(", ");
            serde::de::Error::custom(format!("{error}, or one of {names}"))
        })
    }
}

impl Community {
    /// The place of a member.
    pub(crate) fn place(&self, name: &str) -> Option<usize> {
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

    /// Finds what the types can't: names that nothing has, and things said twice.
    pub(crate) fn check(&self) -> Result<(), Mistake> {
        let wrong = |word: &str, message: String| Err(Mistake::about(word, message));
        let mut names = BTreeSet::new();
        let mut meters = BTreeSet::new();
        for member in &self.member {
            if !names.insert(&member.name) {
                return wrong(
                    &member.name,
                    format!("there are two members called {:?}", member.name),
                );
            }
            if let Some(meter) = member.meters.iter().find(|meter| !meters.insert(*meter)) {
                return wrong(meter, format!("the meter {meter} belongs to two members"));
            }
            if let Some(tariff) = &member.tariff
                && !self.tariff.iter().any(|known| known.name == *tariff)
            {
                let names: Vec<&str> = self.tariff.iter().map(|tariff| tariff.name.as_str()).collect();
                return wrong(
                    tariff,
                    format!("no tariff is called {tariff:?}; there is {}", names.join(", ")),
                );
            }
        }
        if self.member.is_empty() || self.tariff.is_empty() {
            return wrong("", "a community needs members and a tariff".to_owned());
        }
        let sharing = self
            .sharing
            .iter()
            .flat_map(|sharing| sharing.shares.keys().chain(sharing.first.iter().flatten()));
        let parties = self.ppa.iter().flat_map(|ppa| [&ppa.seller, &ppa.buyer]);
        if let Some(name) = parties.chain(sharing).find(|name| !names.contains(name)) {
            return wrong(
                name,
                format!("no member is called {name:?}{}", similar(name, &names)),
            );
        }
        if let Some(ppa) = self.ppa.iter().find(|ppa| ppa.seller == ppa.buyer) {
            return wrong(&ppa.seller, format!("{} sells to himself", ppa.seller));
        }
        if let Some(ppa) = self
            .ppa
            .iter()
            .find(|ppa| ppa.delivery == Delivery::Firm && ppa.at_most.is_none())
        {
            return wrong(
                &ppa.seller,
                format!(
                    "the firm agreement of {} with {} needs at_most, which it delivers",
                    ppa.seller, ppa.buyer
                ),
            );
        }
        if let Some(sharing) = &self.sharing {
            let total: u64 = sharing.shares.values().map(|share| u64::from(share.0)).sum();
            match sharing.key {
                Key::Fixed if sharing.shares.is_empty() => {
                    return wrong(
                        "fixed",
                        "a fixed key needs shares, as in shares = { Huber = \"30 %\" }".to_owned(),
                    );
                }
                Key::Fixed if total > 1_000_000 => {
                    return wrong(
                        "shares",
                        format!("the shares come to {} %, more than all", total / 10_000),
                    );
                }
                Key::Dynamic if !sharing.shares.is_empty() => {
                    return wrong(
                        "shares",
                        "shares belong to key = \"fixed\"; a dynamic key goes by what each needs".to_owned(),
                    );
                }
                _ => {}
            }
        }
        Ok(())
    }
}

/// Members that are named where none is called so.
const NAMED: usize = 8;

fn similar(name: &str, names: &BTreeSet<&String>) -> String {
    let plain = |text: &str| text.to_lowercase().replace([' ', '-', '_'], "");
    let found = names
        .iter()
        .find(|known| plain(known).contains(&plain(name)) || plain(name).contains(&plain(known)));
    found.map_or_else(
        || {
            let some: Vec<&str> = names.iter().take(NAMED).map(|name| name.as_str()).collect();
            let others = if names.len() > NAMED { ", …" } else { "" };
            format!("; there are {}{others}", some.join(", "))
        },
        |known| format!("; is it {known:?}?"),
    )
}
