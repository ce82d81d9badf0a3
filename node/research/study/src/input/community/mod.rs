//! A community: its members, tariffs, agreements and sharing.
//!
//! `file` is the schema of the community file, and [`Community`] is what the rest of the crate computes with.

pub(crate) mod assignment;
pub(crate) mod battery;
mod check;
mod check_terms;
pub(crate) mod fairness;
pub(crate) mod file;
pub(crate) mod flexible;
pub(crate) mod keys;
pub(crate) mod layouts;
pub(crate) mod lines;
pub(crate) mod market;
mod merit_order;
pub(crate) mod meter;
pub(crate) mod operation;
pub(crate) mod period;
pub(crate) mod rate;
pub(crate) mod terms;
pub(crate) mod timed;
pub(crate) mod trades;

use std::path::PathBuf;

use serde::Deserialize;

use self::market::{Bids, Forecast, MarketBlock};
use crate::input::price_rule::PriceRule;
use crate::input::quantity::{Intensity, Price, TextOrNumber, WattHours};
use crate::input::sweep::SweepPoint;
use battery::{BatteryBlock, Control};
use fairness::FairnessBlock;
use layouts::FilesBlock;
use lines::LineBlock;
use operation::OperationBlock;
use period::Times;
use rate::Rate;
use terms::{Member, MemberTerms, Ppa, ResultsBlock, SeriesBlock, SharingTerms, TariffBlock};
use timed::{KeyChange, Pricing};
use trades::TradesBlock;

/// A community under one variant: all that its file says, and no results.
#[derive(Clone, Debug, Deserialize)]
#[serde(from = "file::CommunityFile")]
pub struct Community {
    /// The display name.
    pub name: String,
    /// The time zone of time-of-use prices, and of meter files without an offset.
    pub time_zone: Option<String>,
    /// The currency of all prices.
    pub currency: String,
    pub(crate) grid_co2: Option<Rate<Intensity>>,
    pub(crate) files: Vec<FilesBlock>,
    /// Whether meter files are read strictly.
    pub(crate) strict: bool,
    /// Whether a study goes on where the reader has to guess about a meter file or a series.
    pub(crate) allows_guesses: bool,
    pub(crate) series: Vec<SeriesBlock>,
    /// The causes that don't stop a study.
    pub(crate) accepted: causes::Accepted,
    pub(crate) tariffs: Vec<TariffBlock>,
    /// The members, in the order of the file.
    pub member: Vec<Member>,
    pub(crate) batteries: Vec<BatteryBlock>,
    pub(crate) lines: Vec<LineBlock>,
    /// The agreements between members, in the order of the file.
    pub ppa: Vec<Ppa>,
    pub(crate) random_ppa: Option<RandomAgreements>,
    pub(crate) sharing: Option<SharingTerms>,
    pub(crate) market: Option<MarketBlock>,
    pub(crate) trades: Option<TradesBlock>,
    pub(crate) fairness: Option<FairnessBlock>,
    pub(crate) results: ResultsBlock,
    pub(crate) operation: Option<OperationBlock>,
    /// Where the sweep put the community, if it is a variant.
    pub(crate) sweep_point: Option<SweepPoint>,
    /// What the file says, but may not mean.
    pub(crate) warnings: Vec<String>,
}

/// Parameters for randomly generated agreements.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RandomAgreements {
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

/// The cap, in watt-hours per quarter-hour, of a contract without `at_most`.
pub(crate) const NO_CAP: i64 = 1 << 40;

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
    /// Nothing: a contract for difference, which only settles money.
    Cfd,
}

/// The key that surplus is shared by.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum SharingKey {
    /// Each member gets an agreed share; the unused part goes to the grid.
    Fixed,
    /// In proportion to each member's need in the quarter-hour.
    Dynamic,
}

/// A price, or the rule that finds one for each quarter-hour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SharingPrice {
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
            let names = PriceRule::ALL.map(PriceRule::name).join(", ");
            serde::de::Error::custom(format!("{}, or one of {names}", error.to_string().trim_end()))
        })
    }
}

impl Community {
    /// Returns the index of a member's tariff.
    pub(crate) fn tariff_index(&self, member: &Member) -> usize {
        let mut tariffs = self.tariffs.iter();
        tariffs
            .position(|tariff| Some(&tariff.name) == member.tariff.as_ref())
            .unwrap_or(0)
    }

    /// Returns a member's index.
    pub(crate) fn member_index(&self, name: &str) -> Option<usize> {
        self.member.iter().position(|member| member.name == name)
    }

    /// Returns the index of the member with this name, or else of all who match it as a pattern in which `*`
    /// stands for any text.
    pub fn members_matching(&self, pattern: &str) -> Vec<usize> {
        battery::matching(self.member.iter().map(|member| &member.name), pattern)
    }

    /// The same members and tariffs without any trade between members.
    pub(crate) fn without_trading(&self) -> Self {
        Self {
            ppa: Vec::new(),
            sharing: None,
            random_ppa: None,
            sweep_point: None,
            ..self.without_market()
        }
    }

    /// The same community without its auction or its table of trades.
    pub(crate) fn without_market(&self) -> Self {
        Self {
            market: None,
            trades: None,
            ..self.clone()
        }
    }

    /// Whether the members have any way to trade.
    pub(crate) fn has_trades(&self) -> bool {
        !self.ppa.is_empty() || self.random_ppa.is_some() || self.sharing.is_some() || self.has_market()
    }

    /// Whether there is an auction, or a table of trades in its place.
    pub(crate) fn has_market(&self) -> bool {
        self.market.is_some() || self.trades.is_some()
    }

    /// Whether both communities have the same bills without trading.
    pub(crate) fn is_same_without_trading(&self, other: &Self) -> bool {
        self.is_same_without_trading_and_lines(other) && self.lines == other.lines
    }

    /// Whether they would have if neither had lines.
    pub(crate) fn is_same_without_trading_and_lines(&self, other: &Self) -> bool {
        let [own, others] = [self, other].map(|one| {
            one.member
                .iter()
                .map(|member| (&member.tariff, member.terms.scale_production))
        });
        self.tariffs == other.tariffs && self.batteries == other.batteries && own.eq(others)
    }

    /// Returns how each member takes part.
    pub(crate) fn member_terms(&self) -> impl Iterator<Item = MemberTerms> {
        self.member.iter().map(|member| member.terms)
    }

    /// Returns the agreements that deliver energy.
    pub(crate) fn physical_agreements(&self) -> impl Iterator<Item = &Ppa> {
        self.ppa.iter().filter(|ppa| ppa.delivery != Delivery::Cfd)
    }

    /// Returns the ages of the agreements that deliver energy. Void ones count as the newest, so that they
    /// change no seller's turn.
    pub(crate) fn agreement_ages(&self) -> Vec<u64> {
        let void = Vec::from_iter(self.physical_agreements().map(Ppa::is_void));
        let mut order: Vec<usize> = (0..void.len()).collect();
        order.sort_by_key(|index| void[*index]);
        let mut ages = vec![0; void.len()];
        for (age, index) in (0..).zip(order) {
            ages[index] = age;
        }
        ages
    }

    pub(crate) fn sharing_prices(&self) -> &[(Times, Pricing)] {
        self.sharing.as_ref().map_or(&[], |sharing| &sharing.prices)
    }

    pub(crate) fn key_changes(&self) -> &[(usize, KeyChange)] {
        self.sharing.as_ref().map_or(&[], |sharing| &sharing.key_changes)
    }

    pub(crate) fn sharing_vat(&self) -> bool {
        self.sharing.as_ref().is_some_and(|sharing| sharing.vat)
    }

    /// Returns the CO2 intensity of the grid, if it is given and constant.
    pub(crate) fn constant_co2(&self) -> Option<Intensity> {
        let rate = self.grid_co2.as_ref()?;
        rate.series.is_none().then_some(rate.plus)
    }

    /// Returns the kind and the path of each file that the terms name.
    pub(crate) fn files_mut(&mut self) -> Vec<(&'static str, &mut PathBuf)> {
        let mut files: Vec<_> = self
            .series
            .iter_mut()
            .map(|block| ("series", &mut block.path))
            .collect();
        files.extend(
            self.files
                .iter_mut()
                .filter_map(|files| files.layout.as_mut()?.file_mut())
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
