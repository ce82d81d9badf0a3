//! Translates a community to the terms that a cluster bills by.

use community::{Calendar, Schedule, Span, Terms, When};
use jiff::tz::TimeZone;
use meters::Clock;

use super::ids::{Ids, normalized};
use crate::input::community::Community;
use crate::input::community::period::{Period, Times, epochs_of, overlap};
use crate::input::community::rate::Rate;
use crate::input::community::terms::TariffBlock;
use crate::input::community::timed::{Pricing, TimedRates};
use crate::{CommunityError, Delivery, Price};

/// Resolves a community's dates in its time zone.
pub(super) struct Resolver<'a> {
    community: &'a Community,
    clock: Clock,
    /// The epochs that are billed.
    operated: Span,
}

fn rate(rate: &Rate<Price>) -> community::Rate {
    match &rate.series {
        Some(name) => community::Rate::Series {
            name: name.clone(),
            times: rate.times.0,
            plus: rate.plus.0,
        },
        None => community::Rate::Fixed(rate.plus.0),
    }
}

fn sharing_rate(price: &Pricing) -> community::Rate {
    match price {
        Pricing::Rate(price) => rate(price),
        Pricing::Rule(rule) => community::Rate::Rule(rule.quarterly()),
    }
}

impl<'a> Resolver<'a> {
    pub(super) fn new(community: &'a Community, operated: Period) -> Self {
        let clock = Clock::of(community.time_zone.as_deref());
        Self {
            community,
            operated: operated.epochs(&clock),
            clock,
        }
    }

    fn span(&self, period: Period) -> Span {
        overlap(&period.epochs(&self.clock), &self.operated)
    }

    pub(super) fn terms(&self, ids: &Ids, zone: &TimeZone) -> Result<Terms, CommunityError> {
        let community = self.community;
        let mut terms = Terms::new(
            community.currency.clone(),
            Calendar::of_zone(zone),
            self.operated.start,
        );
        terms.tariffs = community.tariffs.iter().map(|block| self.tariff(block)).collect();
        terms.members = self.members(&ids.members);
        terms.agreements = self.agreements(&ids.agreements, &terms.members);
        terms.sharing = community.sharing.as_ref().map(|sharing| {
            let timed = community
                .sharing_prices()
                .iter()
                .map(|(times, price)| (times, sharing_rate(price)));
            let price = self.schedule(Some(sharing_rate(&sharing.price.into())), timed);
            community::Sharing::new(price, community.sharing_vat())
        });
        for (member, written) in terms.members.iter_mut().zip(community.meters()) {
            for (meter, written) in member.meters.iter_mut().zip(written) {
                if written.registers > 1 {
                    terms.registers.push((meter.clone(), written.registers));
                }
                meter.direction = written.direction;
            }
        }
        if let Some(block) = &community.operation {
            terms.invoice_prefix.clone_from(&block.invoice_prefix);
        }
        terms
            .check()
            .map_err(|error| CommunityError::new(error.to_string()))?;
        Ok(terms)
    }

    fn members(&self, ids: &[String]) -> Vec<community::Member> {
        let community = self.community;
        let mut all = Vec::new();
        for ((member, meters), id) in community.member.iter().zip(community.meters()).zip(ids) {
            let span = self.span(member.terms.period);
            let meters = meters.iter().map(|meter| {
                community::Meter::new(
                    normalized(&meter.id),
                    overlap(&epochs_of(&meter.time, &self.clock), &span),
                )
            });
            let meters = meters.filter(|_| !community.is_unmetered(all.len())).collect();
            all.push(community::Member::new(
                id.clone(),
                community.tariff_index(member),
                span,
                meters,
            ));
        }
        for key in community.keys() {
            let span = self.span(key.period);
            for buyer in key.buyers {
                let member = &mut all[buyer.member];
                if !overlap(&span, &member.span).is_empty() {
                    let group = u32::try_from(buyer.group).unwrap_or(u32::MAX);
                    member
                        .shares
                        .push(community::Share::new(span.clone(), group, buyer.share));
                }
            }
        }
        all
    }

    fn agreements(&self, ids: &[String], members: &[community::Member]) -> Vec<community::Agreement> {
        let mut all = Vec::new();
        // A cluster serves the agreements in the order of its terms.
        let mut in_merit_order = Vec::from_iter(self.community.ppa.iter().zip(ids));
        in_merit_order.sort_by_key(|(ppa, _)| ppa.priority());
        for (ppa, id) in in_merit_order {
            let [seller, buyer] =
                [&ppa.seller, &ppa.buyer].map(|name| self.community.member_index(name).expect("checked"));
            let span = overlap(
                &self.span(ppa.period),
                &overlap(&members[seller].span, &members[buyer].span),
            );
            let timed = ppa.prices.iter().map(|(times, price)| (times, rate(price)));
            let price = self.schedule(Some(community::Rate::Fixed(ppa.price.0)), timed);
            let mut agreement = community::Agreement::new(id.clone(), seller, buyer, span, price);
            agreement.delivery = match ppa.delivery {
                Delivery::Matched | Delivery::Cfd => community::Delivery::Matched,
                Delivery::AsAvailable => community::Delivery::AsAvailable,
                Delivery::Firm => community::Delivery::Firm,
            };
            agreement.at_most = ppa.at_most.map(|energy| energy.0);
            agreement.has_vat = ppa.vat;
            agreement.grid_fee = ppa.grid_community.map(|fee| fee.0);
            agreement.difference = ppa
                .index
                .clone()
                .map(|index| community::Difference::new(index, ppa.cap()));
            all.push(agreement);
        }
        all
    }

    fn tariff(&self, block: &TariffBlock) -> community::Tariff {
        let prices = |index: usize| {
            let timed = block
                .at
                .iter()
                .filter_map(|at| Some((&at.times, rate(at.rates[index].as_ref()?))));
            self.schedule(block.usual()[index].map(rate), timed)
        };
        let fixed = |usual: Option<i64>, of: fn(&TimedRates) -> Option<i64>| {
            let timed = block
                .at
                .iter()
                .filter_map(|at| Some((&at.times, community::Rate::Fixed(of(at)?))));
            self.schedule(usual.map(community::Rate::Fixed), timed)
        };
        let mut tariff = community::Tariff::default();
        [tariff.buy, tariff.sell, tariff.grid, tariff.grid_community] = [0, 1, 2, 3].map(prices);
        tariff.monthly_fee = fixed(Some(block.monthly_community.0), |at| {
            Some(at.monthly_community?.0)
        });
        tariff.vat = fixed(Some(block.vat.map_or(0, |vat| vat.0.into())), |at| {
            Some(at.vat?.0.into())
        });
        let [community, seller] = [block.vat_community, block.vat_seller].map(|vat| Some(vat?.0.into()));
        tariff.vat_community = fixed(community, |at| Some(at.vat_community?.0.into()));
        tariff.vat_seller = fixed(seller, |at| Some(at.vat_seller?.0.into()));
        tariff
    }

    fn schedule<'t>(
        &self,
        usual: Option<community::Rate>,
        timed: impl Iterator<Item = (&'t Times, community::Rate)>,
    ) -> Schedule {
        let mut entries: Vec<_> = usual.into_iter().map(|rate| (When::default(), rate)).collect();
        for (times, rate) in timed {
            let mut when = When::default();
            when.span = times.period.epochs(&self.clock);
            when.months = times.months.unwrap_or(when.months);
            when.weekdays = times.weekdays.unwrap_or(when.weekdays);
            let quarters = (0..96).filter(|quarter: &i32| times.includes_minute(quarter * 15));
            when.quarters = quarters.map(|quarter| 1_u128 << quarter).sum();
            if when == When::default() {
                entries.clear();
            }
            entries.push((when, rate));
        }
        Schedule::new(entries)
    }
}
