//! The schema of the community file, and its projection onto [`Community`].

use std::collections::BTreeMap;

use serde::Deserialize;

use super::assignment::Meter;
use super::battery::BatteryBlock;
use super::fairness::FairnessBlock;
use super::layouts::FilesBlock;
use super::lines::LineBlock;
use super::market::MarketBlock;
use super::operation::{Contact, OperationBlock};
use super::period::{ALWAYS, Day, Period, Times};
use super::rate::Rate;
use super::terms::{AgreementTerms, MemberTerms, ResultsBlock, SeriesBlock, TariffBlock, Terms};
use super::timed::{Pricing, TimedPrice, TimedRates, TimedSharing};
use super::trades::TradesBlock;
use super::{
    Agreement, Community, Delivery, Member, RandomAgreements, Sharing, SharingKey, SharingPrice, Tariff,
    TimeOfUse,
};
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
    no_guess: bool,
    #[serde(default)]
    series: Vec<SeriesBlock>,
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
pub(super) struct AgreementBlock {
    name: Option<String>,
    seller: String,
    buyer: String,
    price: Rate<Price>,
    #[serde(default)]
    at: Vec<TimedPrice>,
    at_most: Option<WattHours>,
    #[serde(default)]
    delivery: Delivery,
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

impl From<CommunityFile> for Community {
    fn from(file: CommunityFile) -> Self {
        let constant_co2 = file.grid_co2.as_ref().filter(|rate| rate.series.is_none());
        let (mut meter_dates, mut meter_registers) = (BTreeMap::new(), BTreeMap::new());
        for (member, block) in file.member.iter().enumerate() {
            for (place, meter) in block.meters.iter().flatten().enumerate() {
                if meter.time != ALWAYS {
                    meter_dates.insert((member, place), meter.time.clone());
                }
                if meter.registers > 1 || meter.direction.is_some() {
                    meter_registers.insert((member, place), (meter.registers, meter.direction));
                }
            }
        }
        let entries = file.sharing.iter().flat_map(|sharing| &sharing.at).enumerate();
        let key_changes = entries
            .filter_map(|(index, entry)| Some((index, entry.key.clone()?)))
            .collect();
        Self {
            name: file.name,
            time_zone: file.time_zone,
            currency: file.currency.unwrap_or_else(|| "EUR".to_owned()),
            grid_co2: constant_co2.map(|rate| rate.plus),
            files: file.files.iter().map(FilesBlock::meter_files).collect(),
            tariff: file.tariff.iter().map(tariff).collect(),
            terms: Terms {
                layouts: file.files.iter().map(|files| files.layout.clone()).collect(),
                strict: false,
                no_guess: file.no_guess,
                series: file.series,
                grid_co2: file.grid_co2,
                tariffs: file.tariff,
                batteries: file.battery,
                lines: file.line,
                members: file.member.iter().map(member_terms).collect(),
                agreements: file.ppa.iter().map(agreement_terms).collect(),
                meter_dates,
                meter_registers,
                contacts: file.member.iter().map(contact).collect(),
                operation: file.operation,
                sharing_prices: file.sharing.as_ref().map(sharing_prices).unwrap_or_default(),
                key_changes,
                sharing_vat: file.sharing.as_ref().is_some_and(|sharing| sharing.vat),
                results: file.results,
                market: file.market,
                trades: file.trades,
                fairness: file.fairness,
            },
            member: file.member.into_iter().map(member).collect(),
            ppa: file.ppa.into_iter().map(Agreement::from).collect(),
            random_ppa: file.random_ppa,
            sharing: file.sharing.map(sharing),
            details: None,
            sweep_point: None,
            warnings: Vec::new().into(),
        }
    }
}

fn tariff(block: &TariffBlock) -> Tariff {
    let fixed = |rate: &Option<Rate<Price>>| rate.as_ref().map(|rate| rate.plus);
    let daily = |at: &TimedRates| {
        let [(from, _), (until, _)] = at.times.hours.clone().filter(|_| at.times.is_daily())?;
        let [buy, sell, grid, grid_community] = at.rates.each_ref().map(fixed);
        Some(TimeOfUse {
            from,
            until,
            buy,
            sell,
            grid,
            grid_community,
        })
    };
    Tariff {
        name: block.name.clone(),
        buy: block.buy.plus,
        sell: block.sell.plus,
        grid: block.grid.plus,
        grid_community: fixed(&block.grid_community),
        at: block.at.iter().filter_map(daily).collect(),
    }
}

fn member(block: MemberBlock) -> Member {
    Member {
        name: block.name,
        meters: block.meters.into_iter().flatten().map(|meter| meter.id).collect(),
        tariff: block.tariff,
    }
}

fn contact(block: &MemberBlock) -> Contact {
    Contact {
        id: block.id.clone(),
        address: block.address.clone(),
        iban: block.iban.clone(),
        tax_id: block.tax_id.clone(),
        vat_note: block.vat_note.clone(),
        is_unmetered: block.meters.as_ref().is_some_and(Vec::is_empty),
    }
}

fn member_terms(block: &MemberBlock) -> MemberTerms {
    MemberTerms {
        period: Period::new(block.from, block.until),
        participation: block.participation,
        scale_production: block.scale_production,
    }
}

impl From<AgreementBlock> for Agreement {
    fn from(block: AgreementBlock) -> Self {
        Self {
            seller: block.seller,
            buyer: block.buyer,
            price: block.price.plus,
            at_most: block.at_most,
            delivery: block.delivery,
        }
    }
}

fn agreement_terms(block: &AgreementBlock) -> AgreementTerms {
    let series = block
        .price
        .series
        .as_ref()
        .map(|_| (Times::default(), block.price.clone()));
    let timed = block
        .at
        .iter()
        .cloned()
        .map(|TimedPrice(times, rate)| (times, rate));
    AgreementTerms {
        name: block.name.clone(),
        prices: series.into_iter().chain(timed).collect(),
        period: Period::new(block.valid_from, block.valid_until),
        grid_community: block.grid_community,
        share: block.share,
        index: block.index.clone(),
        vat: block.vat,
    }
}

fn sharing(block: SharingBlock) -> Sharing {
    Sharing {
        key: block.key,
        price: match block.price {
            Pricing::Rate(rate) => SharingPrice::Agreed(rate.plus),
            Pricing::Rule(rule) => SharingPrice::Rule(rule),
        },
        shares: block.shares,
        first: block.first,
    }
}

fn sharing_prices(block: &SharingBlock) -> Vec<(Times, Pricing)> {
    let series = block
        .price
        .series()
        .map(|_| (Times::default(), block.price.clone()));
    let timed = block.at.iter().filter_map(|entry| entry.price.clone());
    series.into_iter().chain(timed).collect()
}
