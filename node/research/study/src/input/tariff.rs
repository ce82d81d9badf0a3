//! Resolves the tariffs, the agreements and sharing to their prices in each quarter-hour.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::civil::Date;

pub(crate) use community::money::{Prices, cost};

use crate::CommunityError;
use crate::input::community::period::Times;
use crate::input::community::rate::Rate;
use crate::input::community::terms::TariffBlock;
use crate::input::community::timed::{Pricing, Rates};
use crate::input::community::{Community, SharingPrice};
use crate::input::meter_values::MeterValues;
use crate::input::price_rule::PriceRule;
use crate::input::quantity::{Factor, Price, WHOLE};
use crate::input::series::Series;
use crate::input::timeline::Timeline;

/// The largest rate that a series may lead to; the same as can be written in a file.
const LARGEST_RATE: i64 = 1_000_000_000_000_000;

/// A rate with the values of its series.
#[derive(Clone, Debug, Default)]
pub(crate) struct Curve {
    series: Option<(Series, Factor)>,
    plus: i64,
}

impl Curve {
    /// `number` converts the rate's fixed part.
    pub(crate) fn new<T>(
        rate: &Rate<T>,
        number: fn(&T) -> i64,
        values: &MeterValues,
    ) -> Result<Self, CommunityError> {
        let plus = number(&rate.plus);
        let Some(name) = &rate.series else {
            return Ok(Self { series: None, plus });
        };
        let curve = Self {
            series: Some((values.series(name)?, rate.times)),
            plus,
        };
        if curve.largest() > LARGEST_RATE {
            return Err(CommunityError::about(
                name,
                format!("the series {name:?} gives too large a value; check its unit and `times`"),
            ));
        }
        Ok(curve)
    }

    pub(crate) fn at(&self, epoch: u64) -> i64 {
        self.plus
            + self
                .series
                .as_ref()
                .map_or(0, |(series, times)| times.of(series.at(epoch)))
    }

    /// Returns a bound on the absolute values.
    pub(crate) fn largest(&self) -> i64 {
        let varying = self
            .series
            .as_ref()
            .map_or(0, |(series, times)| times.of(series.largest));
        varying.saturating_add(self.plus.abs())
    }
}

/// One tariff over a timeline. Days on which the same entries of `at` apply share their 96 slots.
pub(crate) struct Schedule {
    curves: Vec<Curve>,
    /// For each kind of day and each quarter-hour on the clock: the curves of `buy`, `sell`, `grid` and
    /// `grid_community`.
    slots: Vec<[usize; 4]>,
    /// By day: its first slot.
    days: Vec<usize>,
    /// By day.
    charges: Vec<Charges>,
}

/// A tariff's VAT and monthly fees on a day.
#[derive(Clone, Copy)]
struct Charges {
    /// 1 plus the VAT rate.
    gross: Factor,
    /// The same for the community's fee and energy.
    community_gross: Factor,
    monthly: [i64; 2],
}

impl Charges {
    fn on(date: Date, tariff: &TariffBlock) -> Self {
        let mut vat = tariff.vat;
        let mut fees = [tariff.monthly, tariff.monthly_community];
        let mut vat_community = tariff.vat_community;
        for at in tariff.at.iter().filter(|at| at.times.includes_day(date)) {
            vat_community = at.vat_community.or(vat_community);
            vat = at.vat.or(vat);
            fees = [
                at.monthly.unwrap_or(fees[0]),
                at.monthly_community.unwrap_or(fees[1]),
            ];
        }
        let [gross, community_gross] =
            [vat, vat_community.or(vat)].map(|vat| Factor(WHOLE + vat.map_or(0, |vat| i64::from(vat.0))));
        Self {
            gross,
            community_gross,
            monthly: [gross.of(fees[0].0), community_gross.of(fees[1].0)],
        }
    }
}

impl Schedule {
    fn new(tariff: &TariffBlock, values: &MeterValues, timeline: &Timeline) -> Result<Self, CommunityError> {
        let mut curves = Vec::new();
        let mut number = |rates: Rates<&Rate<Price>>| {
            let mut numbers = [None; 4];
            for (number, rate) in numbers.iter_mut().zip(rates) {
                if let Some(rate) = rate {
                    *number = Some(curves.len());
                    curves.push(Curve::new(rate, |price| price.0, values)?);
                }
            }
            Ok::<Rates<usize>, CommunityError>(numbers)
        };
        let usual = number(tariff.usual())?;
        let timed = tariff
            .at
            .iter()
            .map(|at| number(at.rates.each_ref().map(Option::as_ref)));
        let timed: Vec<Rates<usize>> = timed.collect::<Result<_, _>>()?;
        let slot = |entries: &[usize], minute: i32| {
            let mut rates = usual;
            for entry in entries
                .iter()
                .filter(|entry| tariff.at[**entry].times.includes_minute(minute))
            {
                rates = std::array::from_fn(|rate| timed[*entry][rate].or(rates[rate]));
            }
            // Only `grid_community` can be absent, and defaults to `grid`.
            rates.map(|rate| rate.or(rates[2]).unwrap_or_default())
        };
        let mut slots = Vec::new();
        let mut days = Vec::new();
        let mut kinds = BTreeMap::new();
        for day in &timeline.days {
            let entries = (0..timed.len()).filter(|entry| tariff.at[*entry].times.includes_day(day.date));
            days.push(
                *kinds
                    .entry(entries.collect::<Vec<_>>())
                    .or_insert_with_key(|entries| {
                        slots.extend((0..96).map(|quarter| slot(entries, quarter * 15)));
                        slots.len() - 96
                    }),
            );
        }
        let charges = timeline
            .days
            .iter()
            .map(|day| Charges::on(day.date, tariff))
            .collect();
        Ok(Self {
            curves,
            slots,
            days,
            charges,
        })
    }

    /// Returns a bound on the absolute value of a month's fees.
    pub(crate) fn largest_fees(&self) -> i64 {
        let fees = self
            .charges
            .iter()
            .map(|day| day.monthly[0].abs() + day.monthly[1].abs());
        fees.max().unwrap_or(0)
    }
}

/// A [`Pricing`] with the values of its series.
enum SharingCurve {
    Rate(Curve),
    Rule(PriceRule),
}

/// Every member's prices and the grid's CO2 intensity in every quarter-hour. Looking up a tariff takes
/// constant time, and the table's size does not depend on the number of members.
pub(crate) struct PriceTable {
    pub(crate) timeline: Arc<Timeline>,
    pub(crate) tariffs: Vec<Schedule>,
    /// By member: the index of the tariff.
    pub(crate) tariff_of: Vec<usize>,
    /// Grams per kWh; 0 if not configured.
    pub(crate) co2: Curve,
    /// Whether any tariff's VAT rate changes by date.
    pub(crate) has_dated_vat: bool,
    /// Whether any tariff has `vat_community`.
    pub(crate) has_community_vat: bool,
    /// By agreement: its usual price, and those that override it.
    agreements: Vec<(i64, Vec<(Times, Curve)>)>,
    /// The same for sharing.
    sharing: Option<(SharingPrice, Vec<(Times, SharingCurve)>)>,
}

impl PriceTable {
    pub(crate) fn new(
        community: &Community,
        values: &MeterValues,
        timeline: &Arc<Timeline>,
    ) -> Result<Self, CommunityError> {
        let tariffs = &community.tariffs;
        let curve = |rate: &Rate<Price>| Curve::new(rate, |price| price.0, values);
        let mut agreements = Vec::new();
        let mut shared = Vec::new();
        for ppa in &community.ppa {
            let timed = ppa
                .prices
                .iter()
                .map(|(times, rate)| Ok((times.clone(), curve(rate)?)));
            agreements.push((ppa.price.0, timed.collect::<Result<_, CommunityError>>()?));
        }
        for (times, price) in community.sharing_prices() {
            let price = match price {
                Pricing::Rate(rate) => SharingCurve::Rate(curve(rate)?),
                Pricing::Rule(rule) => SharingCurve::Rule(*rule),
            };
            shared.push((times.clone(), price));
        }
        let members = community.member.iter();
        let co2 = community.grid_co2.clone().unwrap_or_default();
        Ok(Self {
            timeline: Arc::clone(timeline),
            tariffs: tariffs
                .iter()
                .map(|tariff| Schedule::new(tariff, values, timeline))
                .collect::<Result<_, _>>()?,
            tariff_of: members.map(|member| community.tariff_index(member)).collect(),
            co2: Curve::new(&co2, |intensity| intensity.0, values)?,
            has_dated_vat: tariffs
                .iter()
                .flat_map(|tariff| &tariff.at)
                .any(|at| at.vat.is_some()),
            has_community_vat: tariffs.iter().any(|tariff| {
                tariff.vat_community.is_some() || tariff.at.iter().any(|at| at.vat_community.is_some())
            }),
            agreements,
            sharing: community.sharing.as_ref().map(|sharing| (sharing.price, shared)),
        })
    }

    fn last_match<'a, T>(&self, entries: &'a [(Times, T)], epoch: u64) -> Option<&'a T> {
        let entry = entries.iter().rfind(|(times, _)| {
            let (day, quarter) = self.timeline.moment(epoch);
            times.includes_minute(i32::from(quarter as u8) * 15)
                && times.includes_day(self.timeline.days[day].date)
        });
        entry.map(|(_, price)| price)
    }

    /// Returns the price of the agreement with this index, without VAT.
    pub(crate) fn of_agreement(&self, agreement: usize, epoch: u64) -> i64 {
        let (usual, timed) = &self.agreements[agreement];
        self.last_match(timed, epoch)
            .map_or(*usual, |curve| curve.at(epoch))
    }

    /// Returns the price of shared energy, without VAT. Panics if the community does not share.
    pub(crate) fn of_sharing(&self, epoch: u64) -> SharingPrice {
        let (usual, timed) = self.sharing.as_ref().expect("the community shares");
        match self.last_match(timed, epoch) {
            Some(SharingCurve::Rate(curve)) => SharingPrice::Agreed(Price(curve.at(epoch))),
            Some(SharingCurve::Rule(rule)) => SharingPrice::Rule(*rule),
            None => *usual,
        }
    }

    /// Returns a tariff's prices in an epoch of the timeline.
    pub(crate) fn of_tariff(&self, tariff: usize, epoch: u64) -> Prices {
        let tariff = &self.tariffs[tariff];
        let (day, quarter) = self.timeline.moment(epoch);
        let net = tariff.slots[tariff.days[day] + quarter].map(|curve| tariff.curves[curve].at(epoch));
        Prices::new(net, tariff.charges[day].gross.0)
    }

    /// Returns a member's prices in an epoch of the timeline.
    pub(crate) fn of_member(&self, member: usize, epoch: u64) -> Prices {
        self.of_tariff(self.tariff_of[member], epoch)
    }

    /// Returns 1 plus a member's VAT rate.
    pub(crate) fn gross(&self, member: usize, epoch: u64) -> Factor {
        self.tariffs[self.tariff_of[member]].charges[self.timeline.moment(epoch).0].gross
    }

    /// Returns 1 plus the VAT rate that the community charges a member.
    pub(crate) fn community_gross(&self, member: usize, epoch: u64) -> Factor {
        self.tariffs[self.tariff_of[member]].charges[self.timeline.moment(epoch).0].community_gross
    }

    /// Returns a tariff's monthly fees with VAT: of everybody, and of members of a community that trades.
    pub(crate) fn monthly(&self, tariff: usize, epoch: u64) -> [i64; 2] {
        self.tariffs[tariff].charges[self.timeline.moment(epoch).0].monthly
    }

    /// Returns a bound on the absolute value of any rate, without VAT.
    pub(crate) fn largest(&self) -> i64 {
        let curves = self.tariffs.iter().flat_map(|tariff| &tariff.curves);
        curves
            .chain([&self.co2])
            .map(Curve::largest)
            .fold(self.largest_timed(), i64::max)
    }

    /// Like [`Self::largest`], for the prices between members that vary with time.
    pub(crate) fn largest_timed(&self) -> i64 {
        let agreed = self
            .agreements
            .iter()
            .flat_map(|(_, timed)| timed)
            .map(|(_, curve)| curve);
        let shared = self
            .sharing
            .iter()
            .flat_map(|(_, timed)| timed)
            .filter_map(|(_, price)| match price {
                SharingCurve::Rate(curve) => Some(curve),
                SharingCurve::Rule(_) => None,
            });
        agreed.chain(shared).map(Curve::largest).max().unwrap_or(0)
    }
}
