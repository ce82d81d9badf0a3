//! Prices one quarter-hour: first the agreements, then sharing, then the fees.
//!
//! The rules are in docs/reference/community-billing.md, "What is billed".

use allocation::apportion;

use crate::calendar::Moment;
use crate::error::Error;
use crate::invoice::{Energy, Item};
use crate::money::{Position, PriceRule, Prices, WHOLE, cost, part_of_month, scale, split};
use crate::quantities::Quantities;
use crate::schedule::{Rate, Schedule, SeriesSet};
use crate::terms::{Agreement, Difference, MAX_PRICE, Tariff, Terms};

/// The most watt-hours of one member in a quarter-hour: 17 GW.
const MAX_ENERGY: i64 = 1 << 32;

/// Charges with the same key make one line of an invoice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LineKey {
    pub(crate) item: Item,
    pub(crate) partner: Option<usize>,
    /// `None` if it follows a series or a rule.
    pub(crate) price: Option<i64>,
    pub(crate) vat_rate: i64,
}

impl LineKey {
    fn new(item: Item, partner: Option<usize>, price: Option<i64>, vat_rate: i64) -> Self {
        Self {
            item,
            partner,
            price,
            vat_rate,
        }
    }
}

/// What a member owes for one item, in watt-hours and millionths of the currency.
pub(crate) struct Charge {
    pub(crate) member: usize,
    pub(crate) key: LineKey,
    pub(crate) energy: i64,
    pub(crate) net: i64,
    pub(crate) vat: i64,
}

/// A tariff in this quarter-hour.
#[derive(Clone, Copy)]
struct Rates {
    prices: Prices,
    /// On the community's fee and energy.
    vat_rate: i64,
    supplier_vat: i64,
    seller_vat: i64,
    monthly_fee: i64,
    /// The quarter-hour's part of the fee, without and with VAT.
    net_fee: i64,
    gross_fee: i64,
}

/// What a schedule gives in this quarter-hour.
#[derive(Clone, Copy)]
struct Price {
    value: i64,
    is_fixed: bool,
}

impl Price {
    /// The price of its line. A price that varies has a single line, which shows the mean.
    fn of_line(self) -> Option<i64> {
        self.is_fixed.then_some(self.value)
    }
}

/// How shared energy is priced in this quarter-hour.
#[derive(Clone, Copy)]
enum Pricing {
    Agreed(Price),
    Rule(PriceRule),
}

/// The members' energy that takes part in sharing.
#[derive(Default)]
struct Pool {
    /// The members with energy left after their agreements, and how much each of them has.
    sellers: Vec<usize>,
    offers_wh: Vec<i64>,
    /// The members' surplus and need before any agreement, which price rules go by.
    supply_wh: i64,
    demand_wh: i64,
    /// What the buyers received.
    shared_wh: i64,
}

/// A member's result of a quarter-hour.
pub(crate) struct Outcome {
    pub(crate) energy: Energy,
    /// How much more it would have paid with its supplier alone, in millionths of the currency.
    pub(crate) saving_micro: i128,
}

/// A quarter-hour with its charges.
pub(crate) struct QuarterHour<'a> {
    terms: &'a Terms,
    series: &'a SeriesSet,
    moment: &'a Moment,
    quantities: &'a Quantities,
    /// By tariff, if a current member has it.
    tariffs: Vec<Option<Rates>>,
    positions: Vec<Position>,
    pub(crate) charges: Vec<Charge>,
}

impl<'a> QuarterHour<'a> {
    /// The terms must have been [checked](Terms::check).
    pub(crate) fn new(
        terms: &'a Terms,
        series: &'a SeriesSet,
        moment: &'a Moment,
        quantities: &'a Quantities,
    ) -> Result<Self, Error> {
        let mut this = Self {
            terms,
            series,
            moment,
            quantities,
            tariffs: vec![None; terms.tariffs.len()],
            positions: vec![Position::default(); terms.members.len()],
            charges: Vec::with_capacity(2 * terms.members.len()),
        };
        this.check()?;

        for member in &terms.members {
            if member.span.contains(&moment.epoch) && this.tariffs[member.tariff].is_none() {
                this.tariffs[member.tariff] = Some(this.resolve(&terms.tariffs[member.tariff])?);
            }
        }

        for (agreement, delivered) in terms.agreements.iter().zip(&quantities.agreements) {
            this.charge_agreement(agreement, *delivered)?;
        }
        this.charge_sharing()?;
        this.charge_fees();

        let is_too_large = |position: &Position| position.bought.max(position.sold) > MAX_ENERGY;
        if this.positions.iter().any(is_too_large) {
            return Err(Error::TooLarge);
        }
        Ok(this)
    }

    /// Returns `None` outside its membership.
    pub(crate) fn outcome(&self, member: usize) -> Option<Outcome> {
        let prices = self.rates(member)?.prices;
        let position = &self.positions[member];
        let metered = &self.quantities.members[member];
        let need = metered.drawn - metered.fed_in;
        let (from_grid, to_grid) = position.grid(need);
        let energy = Energy {
            from_community: position.bought,
            from_grid,
            to_community: position.sold,
            to_grid,
        };
        let cost_alone = Position::default().total(need, &prices);
        Some(Outcome {
            energy,
            saving_micro: cost_alone - position.total(need, &prices),
        })
    }

    fn mismatch(&self, reason: String) -> Error {
        Error::Quantities {
            time: self.moment.to_string(),
            reason,
        }
    }

    fn outdated(&self, reason: &str) -> Error {
        self.mismatch(format!("{reason}; apply the community's file again"))
    }

    /// Checks that the quantities are those of these terms, and small enough for the arithmetic.
    fn check(&self) -> Result<(), Error> {
        let Quantities {
            members,
            agreements,
            missing,
            estimated,
        } = self.quantities;
        let is_meter = |(member, meter): &(usize, usize)| {
            self.terms
                .members
                .get(*member)
                .is_some_and(|member| *meter < member.meters.len())
        };
        if members.len() != self.terms.members.len()
            || agreements.len() != self.terms.agreements.len()
            || !missing.iter().chain(estimated).all(is_meter)
        {
            return Err(self.mismatch("they are of other members, meters or agreements".to_owned()));
        }

        let in_range = |id: &str, energy: i64| match energy {
            0..=MAX_ENERGY => Ok(()),
            _ => Err(self.mismatch(format!(
                "{id} has {energy} Wh, outside 0 to {MAX_ENERGY}; correct the meter's value"
            ))),
        };
        for (member, metered) in self.terms.members.iter().zip(members) {
            for energy in [metered.drawn, metered.fed_in, metered.shared, metered.produced] {
                in_range(&member.id, energy)?;
            }
        }
        for (agreement, energy) in self.terms.agreements.iter().zip(agreements) {
            in_range(&agreement.id, *energy)?;
        }
        Ok(())
    }

    fn missing_price(&self, what: String) -> Error {
        Error::MissingPrice {
            what,
            time: self.moment.to_string(),
        }
    }

    fn series_price(&self, name: &str, times: i64, plus: i64) -> Result<i64, Error> {
        let value = self
            .series
            .get(name)
            .and_then(|series| series.at(self.moment.epoch));
        let value = value.ok_or_else(|| self.missing_price(format!("the series {name:?}")))?;
        let price = scale(value, times).saturating_add(plus);
        if (-MAX_PRICE..=MAX_PRICE).contains(&price) {
            Ok(price)
        } else {
            Err(Error::Terms(format!(
                "the series {name:?} gives more than {} per kWh for {}; check its unit",
                MAX_PRICE / WHOLE,
                self.moment
            )))
        }
    }

    /// `what` names the schedule in an error.
    fn price(&self, schedule: &Schedule, what: &str) -> Result<Price, Error> {
        match schedule.at(self.moment) {
            Some(Rate::Fixed(price)) => Ok(Price {
                value: *price,
                is_fixed: true,
            }),
            Some(Rate::Series { name, times, plus }) => Ok(Price {
                value: self.series_price(name, *times, *plus)?,
                is_fixed: false,
            }),
            Some(Rate::Rule(_)) | None => Err(self.missing_price(what.to_owned())),
        }
    }

    fn resolve(&self, tariff: &Tariff) -> Result<Rates, Error> {
        let value = |schedule: &Schedule| self.price(schedule, "a tariff").map(|price| price.value);
        let within = match tariff.grid_community.at(self.moment) {
            Some(_) => &tariff.grid_community,
            None => &tariff.grid,
        };
        let net = [
            value(&tariff.buy)?,
            value(&tariff.sell)?,
            value(&tariff.grid)?,
            value(within)?,
        ];
        let supplier_vat = value(&tariff.vat)?;
        let monthly_fee = value(&tariff.monthly_fee)?;

        let rate_or = |schedule: &Schedule, default| match schedule.at(self.moment) {
            Some(Rate::Fixed(rate)) => *rate,
            _ => default,
        };
        let vat_rate = rate_or(&tariff.vat_community, supplier_vat);
        let Moment { epoch, time, day } = self.moment;
        let part_of_fee = |fee| part_of_month(fee, time.date(), day, *epoch);

        Ok(Rates {
            prices: Prices::new(net, WHOLE + supplier_vat),
            supplier_vat,
            seller_vat: rate_or(&tariff.vat_seller, 0),
            vat_rate,
            monthly_fee,
            net_fee: part_of_fee(monthly_fee),
            gross_fee: part_of_fee(scale(monthly_fee, WHOLE + vat_rate)),
        })
    }

    /// Returns `None` outside the membership.
    fn rates(&self, member: usize) -> Option<Rates> {
        let member = &self.terms.members[member];
        if !member.span.contains(&self.moment.epoch) {
            return None;
        }
        self.tariffs[member.tariff]
    }

    fn charge(&mut self, member: usize, key: LineKey, energy: i64, net: i64) {
        if energy != 0 {
            let vat = scale(net, WHOLE + key.vat_rate) - net;
            self.charges.push(Charge {
                member,
                key,
                energy,
                net,
                vat,
            });
        }
    }

    /// Returns the net value.
    fn buy(&mut self, member: usize, key: LineKey, energy: i64, price: i64) -> i64 {
        let net = self.positions[member].buy(energy, price, WHOLE + key.vat_rate);
        self.charge(member, key, energy, net);
        net
    }

    /// Books a sale at the seller's own VAT rate, which replaces that of `key`.
    ///
    /// The seller owes its VAT to the tax office, so that is no part of its saving.
    fn sell(&mut self, member: usize, mut key: LineKey, energy: i64, value: i64) {
        key.vat_rate = self.rates(member).map_or(0, |rates| rates.seller_vat);
        self.positions[member].sell(energy, value);
        self.charge(member, key, energy, -value);
    }

    fn charge_agreement(&mut self, agreement: &Agreement, delivered: i64) -> Result<(), Error> {
        let id = &agreement.id;
        let seller = agreement.seller;
        let buyer = agreement.buyer;
        // An agreement applies only while both parties are members. The rates are the buyer's.
        let rates = match (self.rates(seller), self.rates(buyer)) {
            (Some(_), Some(rates)) if agreement.span.contains(&self.moment.epoch) => rates,
            _ if delivered == 0 || agreement.difference.is_some() => return Ok(()),
            _ => return Err(self.outdated(&format!("{id} delivered {delivered} Wh outside its dates"))),
        };
        let price = self.price(&agreement.price, id)?;
        if let Some(difference) = &agreement.difference {
            return self.charge_difference(agreement, difference, price.value);
        }

        let key = |item, partner, vat_rate| LineKey::new(item, Some(partner), price.of_line(), vat_rate);
        let vat_rate = if agreement.has_vat { rates.vat_rate } else { 0 };
        let purchase = key(Item::AgreementBought, seller, vat_rate);
        let value = self.buy(buyer, purchase, delivered, price.value);
        self.sell(seller, key(Item::AgreementSold, buyer, 0), delivered, value);
        if let Some(fee) = agreement.grid_fee {
            self.positions[buyer].pay_grid_fee(delivered, fee, WHOLE + rates.supplier_vat);
        }
        Ok(())
    }

    /// A contract for difference moves only money, so it leaves the members' traded energy as it is.
    fn charge_difference(
        &mut self,
        agreement: &Agreement,
        difference: &Difference,
        price: i64,
    ) -> Result<(), Error> {
        let Agreement { seller, buyer, .. } = *agreement;
        let energy = self.quantities.members[seller].produced.min(difference.at_most);
        let value = cost(energy, price - self.series_price(&difference.index, WHOLE, 0)?);
        for (member, item, partner, amount) in [
            (buyer, Item::DifferenceBought, seller, value),
            (seller, Item::DifferenceSold, buyer, -value),
        ] {
            self.positions[member].amount += i128::from(amount);
            self.charge(member, LineKey::new(item, Some(partner), None, 0), energy, amount);
        }
        Ok(())
    }

    /// The agreements must have been charged, because they are served first.
    fn pool(&self) -> Result<Pool, Error> {
        let mut pool = Pool::default();
        for (index, (member, position)) in self.quantities.members.iter().zip(&self.positions).enumerate() {
            if self.terms.sharing.is_some() && self.rates(index).is_some() {
                pool.supply_wh += member.fed_in;
                pool.demand_wh += member.drawn;
                pool.shared_wh += member.shared;

                // What an agreement delivers beyond the need is offered again.
                let offer_wh = member.fed_in - position.sold + (position.bought - member.drawn).max(0);
                if offer_wh > 0 {
                    pool.sellers.push(index);
                    pool.offers_wh.push(offer_wh);
                }
            } else if member.shared > 0 {
                let id = &self.terms.members[index].id;
                return Err(self.outdated(&format!(
                    "{id} received {} Wh without taking part in sharing",
                    member.shared
                )));
            }
        }
        Ok(pool)
    }

    fn charge_sharing(&mut self) -> Result<(), Error> {
        let pool = self.pool()?;
        let Some(sharing) = &self.terms.sharing else {
            return Ok(());
        };
        // After its last member has left, a community needs no prices.
        if self.tariffs.iter().all(Option::is_none) {
            return Ok(());
        }

        // A missing price is an error even if nothing is shared. See "Checks of a final run" in
        // docs/reference/community-billing.md.
        let pricing = match sharing.price.at(self.moment) {
            Some(Rate::Rule(rule)) => Pricing::Rule(*rule),
            _ => Pricing::Agreed(self.price(&sharing.price, "sharing")?),
        };
        let shared = pool.shared_wh;
        let offered: i64 = pool.offers_wh.iter().sum();
        if offered < shared {
            return Err(self.outdated(&format!(
                "{shared} Wh are shared, but the members offered only {offered} Wh"
            )));
        }
        if shared == 0 {
            return Ok(());
        }

        let line_price = match pricing {
            Pricing::Agreed(price) => price.of_line(),
            Pricing::Rule(_) => None,
        };
        let key = |item, vat_rate| LineKey::new(item, None, line_price, vat_rate);
        let members = &self.quantities.members;
        let mut paid = 0_i64;
        for (index, member) in members.iter().enumerate().filter(|(_, member)| member.shared > 0) {
            let Rates { prices, vat_rate, .. } = self.rates(index).expect("only members have a share");
            // Where VAT is added to a rule's result, it must not be in `buy` as well.
            let (buy, vat_rate) = if sharing.has_vat {
                (prices.net_energy, vat_rate)
            } else {
                (prices.energy, 0)
            };
            let price = match pricing {
                Pricing::Agreed(price) => price.value,
                Pricing::Rule(rule) => rule.price(pool.supply_wh, pool.demand_wh, buy, prices.sell),
            };
            let value = self.buy(index, key(Item::SharedBought, vat_rate), member.shared, price);
            paid = paid.checked_add(value).ok_or(Error::TooLarge)?;
        }

        // The sellers supply in proportion to their offers, and divide the net payments in the same way.
        let mut parts = Vec::new();
        apportion(shared, &pool.offers_wh, self.moment.epoch, &mut parts);
        for ((seller, part), value) in pool.sellers.into_iter().zip(&parts).zip(split(paid, &parts)) {
            self.sell(seller, key(Item::SharedSold, 0), *part, value);
        }
        Ok(())
    }

    fn charge_fees(&mut self) {
        for member in 0..self.terms.members.len() {
            if let Some(rates) = self.rates(member).filter(|rates| rates.monthly_fee != 0) {
                let key = LineKey::new(Item::MonthlyFee, None, Some(rates.monthly_fee), rates.vat_rate);
                self.positions[member].amount += i128::from(rates.gross_fee);
                self.charges.push(Charge {
                    member,
                    key,
                    energy: 0,
                    net: rates.net_fee,
                    vat: rates.gross_fee - rates.net_fee,
                });
            }
        }
    }
}
