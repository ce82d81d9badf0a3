//! Validates series, dates, shares of production and contracts for difference.

use std::collections::{BTreeMap, BTreeSet};

use super::period::{ALWAYS, Period, Times, first_excess};
use super::terms::{Measure, Ppa, TariffBlock};
use super::timed::Pricing;
use super::{Community, Delivery, SharingPrice};
use crate::CommunityError;
use crate::input::limits;
use crate::input::price_rule::PriceRule;
use crate::input::quantity::WHOLE;

impl Community {
    pub(super) fn check_terms(&self) -> Result<(), CommunityError> {
        self.check_series()?;
        self.check_batteries()?;
        for rate in self.tariffs.iter().flat_map(TariffBlock::rates) {
            self.check_reference(rate.series.as_deref(), Measure::Price)?;
        }
        let co2 = self.grid_co2.as_ref();
        self.check_reference(co2.and_then(|rate| rate.series.as_deref()), Measure::Co2)?;
        for member in &self.member {
            check_period(member.terms.period, &member.name)?;
        }
        for ppa in &self.ppa {
            check_agreement(ppa)?;
            self.check_reference(ppa.index.as_deref(), Measure::Price)?;
            for (_, rate) in &ppa.prices {
                self.check_reference(rate.series.as_deref(), Measure::Price)?;
            }
        }
        self.check_sharing_prices()?;
        self.check_market()?;
        self.check_lines()?;
        self.check_fairness()?;
        self.check_shares_of_production()
    }

    fn check_sharing_prices(&self) -> Result<(), CommunityError> {
        const POOLED: PriceRule = PriceRule::BillSharingPeriod;
        let prices = self.sharing_prices();
        let keys = self.key_changes();
        let mut is_pooled = self
            .sharing
            .as_ref()
            .is_some_and(|sharing| sharing.price == SharingPrice::Rule(POOLED));
        for (_, price) in prices {
            self.check_reference(price.series(), Measure::Price)?;
            is_pooled |= matches!(price, Pricing::Rule(POOLED));
        }
        if is_pooled && !(prices.is_empty() && keys.is_empty()) {
            let message = "bill-sharing-period has one price and one key for the whole study; choose another price, or write at = []";
            return Err(CommunityError::about(POOLED.name(), message));
        }
        Ok(())
    }

    /// Whether a tariff, an agreement or sharing has an entry in `at`.
    fn has_timed_terms(&self) -> bool {
        let agreed = self
            .ppa
            .iter()
            .flat_map(|ppa| &ppa.prices)
            .map(|(times, _)| times);
        let mut times = agreed.chain(self.sharing_prices().iter().map(|(times, _)| times));
        times.any(|times| *times != Times::default())
            || !self.key_changes().is_empty()
            || self.tariffs.iter().any(|tariff| !tariff.at.is_empty())
    }

    /// Refuses prices by time, and trips, without a time zone.
    pub(crate) fn check_time_zone(&self) -> Result<(), CommunityError> {
        let key = if self.time_zone.is_some() {
            return Ok(());
        } else if self.has_timed_terms() {
            "at"
        } else if self.batteries.iter().any(|block| block.trips.is_some()) {
            "trips"
        } else {
            return Ok(());
        };
        let message = format!(
            "`{key}` is in local time, but the community has no `time_zone`; add one, such as time_zone = \"Europe/Berlin\" or \"UTC\""
        );
        Err(CommunityError::about(key, message))
    }

    /// Whether dates of members, meters or agreements are taken as UTC for lack of a time zone.
    pub(crate) fn has_dates_without_zone(&self) -> bool {
        let members = self.member.iter().map(|member| member.terms.period);
        let mut meters = self.member.iter().flat_map(|member| &member.meters);
        let mut periods = members.chain(self.ppa.iter().map(|ppa| ppa.period));
        self.time_zone.is_none()
            && (periods.any(|period| !period.is_unlimited()) || meters.any(|meter| meter.time != ALWAYS))
    }

    fn check_series(&self) -> Result<(), CommunityError> {
        if self.series.len() > limits::SERIES {
            let message = format!("a study has at most {} series", limits::SERIES);
            return Err(CommunityError::about("series", message));
        }
        let mut names = BTreeSet::new();
        for series in &self.series {
            if !names.insert(&series.name) {
                let message = format!("duplicate series {:?}: names must be unique", series.name);
                return Err(CommunityError::about(&series.name, message));
            }
            if series.measure(&self.currency).is_none() {
                let message = format!(
                    "{:?} is invalid; expected a unit such as \"{}/MWh\", \"ct/kWh\" or \"g/kWh\"",
                    series.unit, self.currency
                );
                return Err(CommunityError::about(&series.unit, message));
            }
        }
        Ok(())
    }

    /// Checks that a series exists and measures the right thing.
    pub(crate) fn check_reference(&self, name: Option<&str>, wanted: Measure) -> Result<(), CommunityError> {
        let Some(name) = name else { return Ok(()) };
        let all = &self.series;
        let message = match all.iter().find(|series| series.name == name) {
            Some(series)
                if series
                    .measure(&self.currency)
                    .is_some_and(|(measure, _)| measure == wanted) =>
            {
                return Ok(());
            }
            Some(series) => {
                let wanted = match wanted {
                    Measure::Price => "a price",
                    Measure::Co2 => "a CO2 intensity",
                };
                format!(
                    "the series {name:?} is in {}, but is used as {wanted}",
                    series.unit
                )
            }
            None if all.is_empty() => {
                format!("unknown series {name:?}; add a [[series]] with name, path, column and unit")
            }
            None => {
                let names: Vec<&str> = all.iter().map(|series| series.name.as_str()).collect();
                format!("unknown series {name:?}; expected one of {}", names.join(", "))
            }
        };
        Err(CommunityError::about(name, message))
    }

    /// Nobody may sell more than 100 % on any day. Contracts for difference count separately, since they can
    /// hedge energy that is delivered to somebody else.
    fn check_shares_of_production(&self) -> Result<(), CommunityError> {
        let mut shares = BTreeMap::<_, Vec<(Period, i64)>>::new();
        for ppa in &self.ppa {
            let own = shares
                .entry((&ppa.seller, ppa.delivery == Delivery::Cfd))
                .or_default();
            own.extend(ppa.share.map(|share| (ppa.period, i64::from(share.0))));
        }
        for ((seller, _), shares) in shares {
            if let Some((_, total)) = first_excess(&shares, WHOLE) {
                let percent = total as f64 / 1e4;
                let message = format!(
                    "the agreements of {seller} sell {percent} % of its production; the limit is 100 %"
                );
                return Err(CommunityError::about("share", message));
            }
        }
        Ok(())
    }
}

fn check_period(period: Period, whose: &str) -> Result<(), CommunityError> {
    period.check().map_err(|reason| {
        let last = period.until.unwrap_or_default().to_string();
        CommunityError::about(&last, format!("{whose}: {reason}"))
    })
}

fn check_agreement(ppa: &Ppa) -> Result<(), CommunityError> {
    let whose = format!("the agreement of {} with {}", ppa.seller, ppa.buyer);
    check_period(ppa.period, &whose)?;
    let (word, reason) = match (ppa.delivery == Delivery::Cfd, ppa.index.is_some()) {
        (true, false) => (
            "cfd",
            "needs `index`, the name of the price series that it is settled against",
        ),
        (false, true) => ("index", "has an `index`, which requires delivery = \"cfd\""),
        (true, true) if ppa.grid_community.is_some() || ppa.vat => (
            "cfd",
            "delivers no energy, so it has neither `grid_community` nor `vat`",
        ),
        _ => return Ok(()),
    };
    Err(CommunityError::about(word, format!("{whose} {reason}")))
}
