//! The schema of the community file, and its conversion to a [`Community`].

use std::collections::BTreeMap;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer};

use super::battery::BatteryBlock;
use super::fairness::FairnessBlock;
use super::layouts::FilesBlock;
use super::lines::LineBlock;
use super::market::MarketBlock;
use super::meter::Meter;
use super::operation::{Contact, OperationBlock};
use super::period::{Day, Period, Times};
use super::rate::Rate;
use super::terms::{Member, MemberTerms, Ppa, ResultsBlock, SeriesBlock, SharingTerms, TariffBlock};
use super::timed::{Pricing, TimedPrice, TimedSharing};
use super::trades::TradesBlock;
use super::{Community, Delivery, RandomAgreements, SharingKey, SharingPrice};
use crate::input::quantity::{Factor, Intensity, Price, Share, WattHours};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct CommunityFile {
    name: String,
    time_zone: Option<String>,
    currency: Option<String>,
    grid_co2: Option<Rate<Intensity>>,
    /// A program may supply the meter values instead.
    #[serde(default)]
    files: Vec<FilesBlock>,
    #[serde(default)]
    guess: bool,
    #[serde(default)]
    no_guess: bool,
    #[serde(default)]
    series: Vec<SeriesBlock>,
    #[serde(default)]
    accept: causes::Accepted,
    tariff: Vec<TariffBlock>,
    member: Vec<MemberBlock>,
    #[serde(default)]
    battery: Vec<BatteryBlock>,
    #[serde(default)]
    line: Vec<LineBlock>,
    #[serde(default)]
    ppa: Vec<AgreementBlock>,
    random_ppa: Option<RandomAgreements>,
    sharing: Option<SharingBlock>,
    #[serde(default)]
    results: ResultsBlock,
    market: Option<MarketBlock>,
    trades: Option<TradesBlock>,
    fairness: Option<FairnessBlock>,
    operation: Option<OperationBlock>,
    /// Variants and sweeps are applied to the TOML.
    #[serde(default, rename = "variant")]
    _variants: Vec<toml::Table>,
    #[serde(rename = "sweep")]
    _sweep: Option<toml::Table>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct MemberBlock {
    name: String,
    meters: Option<Vec<Meter>>,
    tariff: Option<String>,
    from: Option<Day>,
    until: Option<Day>,
    participation: Option<Share>,
    #[serde(default)]
    scale_production: Factor,
    id: Option<String>,
    address: Option<String>,
    iban: Option<String>,
    tax_id: Option<String>,
    vat_note: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct AgreementBlock {
    name: Option<String>,
    seller: String,
    buyer: String,
    price: Rate<Price>,
    #[serde(default)]
    at: Vec<TimedPrice>,
    at_most: Option<WattHours>,
    #[serde(default)]
    delivery: Delivery,
    #[serde(default, deserialize_with = "priority")]
    priority: Option<i64>,
    valid_from: Option<Day>,
    valid_until: Option<Day>,
    grid_community: Option<Price>,
    share: Option<Share>,
    index: Option<String>,
    #[serde(default)]
    vat: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SharingBlock {
    key: SharingKey,
    price: Pricing,
    #[serde(default)]
    at: Vec<TimedSharing>,
    #[serde(default)]
    shares: BTreeMap<String, Share>,
    #[serde(default)]
    first: Vec<Vec<String>>,
    #[serde(default)]
    vat: bool,
}

fn priority<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<i64>, D::Error> {
    match toml::Value::deserialize(deserializer)? {
        toml::Value::Integer(priority) => Ok(Some(priority)),
        other => Err(D::Error::custom(format!(
            "{other} is invalid; expected a whole number such as priority = 2, where the lowest is served first"
        ))),
    }
}

impl From<CommunityFile> for Community {
    fn from(file: CommunityFile) -> Self {
        Self {
            name: file.name,
            time_zone: file.time_zone,
            currency: file.currency.unwrap_or_else(|| "EUR".to_owned()),
            grid_co2: file.grid_co2,
            files: file.files,
            strict: false,
            allows_guesses: file.guess && !file.no_guess,
            series: file.series,
            tariffs: file.tariff,
            accepted: file.accept,
            member: file.member.into_iter().map(member).collect(),
            batteries: file.battery,
            lines: file.line,
            ppa: file.ppa.into_iter().map(Ppa::from).collect(),
            random_ppa: file.random_ppa,
            sharing: file.sharing.map(sharing),
            market: file.market,
            trades: file.trades,
            fairness: file.fairness,
            results: file.results,
            operation: file.operation,
            sweep_point: None,
            warnings: Vec::new(),
        }
    }
}

fn member(block: MemberBlock) -> Member {
    Member {
        name: block.name,
        tariff: block.tariff,
        terms: MemberTerms {
            period: Period::new(block.from, block.until),
            participation: block.participation,
            scale_production: block.scale_production,
        },
        contact: Contact {
            id: block.id,
            address: block.address,
            iban: block.iban,
            tax_id: block.tax_id,
            vat_note: block.vat_note,
            is_unmetered: block.meters.as_ref().is_some_and(Vec::is_empty),
        },
        meters: block.meters.unwrap_or_default(),
    }
}

impl From<AgreementBlock> for Ppa {
    fn from(block: AgreementBlock) -> Self {
        let series = (block.price.series.as_ref()).map(|_| (Times::default(), block.price.clone()));
        let timed = block.at.into_iter().map(|TimedPrice(times, rate)| (times, rate));
        Self {
            name: block.name,
            seller: block.seller,
            buyer: block.buyer,
            at_most: block.at_most,
            delivery: block.delivery,
            priority: block.priority,
            price: block.price.plus,
            prices: series.into_iter().chain(timed).collect(),
            period: Period::new(block.valid_from, block.valid_until),
            grid_community: block.grid_community,
            share: block.share,
            index: block.index,
            vat: block.vat,
        }
    }
}

fn sharing(block: SharingBlock) -> SharingTerms {
    let series = (block.price.series()).map(|_| (Times::default(), block.price.clone()));
    let timed = block.at.iter().filter_map(|entry| entry.price.clone());
    let key_change = |(index, entry): (usize, &TimedSharing)| Some((index, entry.key.clone()?));
    SharingTerms {
        key: block.key,
        shares: block.shares,
        first: block.first,
        key_changes: block.at.iter().enumerate().filter_map(key_change).collect(),
        price: match block.price {
            Pricing::Rate(rate) => SharingPrice::Agreed(rate.plus),
            Pricing::Rule(rule) => SharingPrice::Rule(rule),
        },
        prices: series.into_iter().chain(timed).collect(),
        vat: block.vat,
    }
}
