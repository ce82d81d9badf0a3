//! One way of trading over all quarter-hours: who delivers what to whom, and what it costs.
//!
//! In each quarter-hour agreements come first, then the pools, then the grid. What they deliver is what the ledger would seal.

mod agreements;
mod cover;
mod period;
mod pool;

use std::ops::Range;

use deal::figures::Mix;

use crate::account::{Account, Outcome, Quarter, Traded};
use crate::community::{Community, SharingPrice};
use crate::quantity::Price;
use crate::tariff::{Day, cost};
use crate::values::Values;
use crate::{Error, Mistake};
use agreements::Agreements;
use cover::Cover;
pub(crate) use cover::Covered;
use period::Period;
use pool::Pool;

/// Quarter-hours whose values are fetched at once: what one member's take fills two lines of a cache.
const BLOCK: usize = 16;

/// Where a member stands in a quarter-hour, in watt-hours.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Standing {
    /// Produced and not used in the house.
    offers: i64,
    /// Used and not produced in the house.
    needs: i64,
    /// Grams of CO2, if all he needs comes from the grid.
    co2: i64,
    /// By agreements.
    bought: i64,
    sold: i64,
    /// From the pool.
    shared: i64,
    /// To the pool.
    given: i64,
    /// The part of `needs` that other members produced.
    covered: i64,
    /// The part of `offers` that other members used.
    supplied: i64,
}

impl Standing {
    /// What he still needs after the agreements.
    fn lacks(&self) -> i64 {
        (self.needs - self.bought).max(0)
    }

    /// What he has left after them; who must sell more than he has gets it from the grid.
    fn left(&self) -> i64 {
        (self.offers - self.sold).max(0) + (self.bought - self.needs).max(0)
    }

    /// What the supplier delivers in the end, and what it takes.
    fn grid(&self) -> (i64, i64) {
        let left = self.offers - self.needs + self.bought + self.shared - self.sold - self.given;
        ((-left).max(0), left.max(0))
    }

    /// Grams of CO2 of the need that no member's production covered.
    fn footprint(&self) -> i64 {
        self.co2 - part_of(self.co2, self.covered, self.needs)
    }
}

/// The result of consecutive quarter-hours.
struct Part {
    outcome: Outcome,
    covered: Covered,
    period: Option<Period>,
}

struct Market<'a> {
    community: &'a Community,
    values: &'a Values,
    agreements: Option<Agreements>,
    tariffs: Vec<Day>,
    tariff_of: Vec<usize>,
    /// Grams in a kWh from the grid; 0 where nobody has said.
    grid_co2: i64,
}

/// Trades in some quarter-hours, each for itself; without regard to the time of day, so only quantities count. `ages` are those of the
/// agreements.
pub(crate) fn each(
    community: &Community,
    values: &Values,
    epochs: Range<u64>,
    ages: &[u64],
) -> Result<Vec<Outcome>, Error> {
    let market = Market::new(community, values, ages)?;
    Ok(epochs.map(|epoch| market.run(epoch, &[0]).outcome).collect())
}

/// Trades over all quarter-hours. `times` has the quarter of the day of each, by the community's clock.
pub(crate) fn run(community: &Community, values: &Values, times: &[u8]) -> Result<(Outcome, Covered), Error> {
    let ages: Vec<u64> = (0..).take(community.ppa.len()).collect();
    let market = Market::new(community, values, &ages)?;
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let length = times.len().div_ceil(threads).max(1);
    let parts: Vec<Part> = std::thread::scope(|scope| {
        let parts: Vec<_> = (values.first..)
            .step_by(length)
            .zip(times.chunks(length))
            .map(|(first, times)| {
                let market = &market;
                scope.spawn(move || market.run(first, times))
            })
            .collect();
        parts
            .into_iter()
            .map(|part| part.join().expect("trading doesn't panic"))
            .collect()
    });
    let mut outcome = Outcome::default();
    let (mut covered, mut period) = (Covered::new(community.member.len()), Period::of(community));
    for part in parts {
        outcome.add(part.outcome);
        covered.add(&part.covered);
        if let (Some(period), Some(later)) = (&mut period, &part.period) {
            period.add(later);
        }
    }
    if let Some(period) = period {
        period.settle(&mut outcome.accounts);
    }
    Ok((outcome, covered))
}

impl<'a> Market<'a> {
    fn new(community: &'a Community, values: &'a Values, ages: &[u64]) -> Result<Self, Mistake> {
        let tariff_of = |member: &crate::community::Member| {
            let named = member
                .tariff
                .as_ref()
                .and_then(|name| community.tariff.iter().position(|tariff| tariff.name == *name));
            named.unwrap_or(0)
        };
        Ok(Self {
            agreements: Agreements::new(community, ages)?,
            tariffs: community.tariff.iter().map(Day::new).collect::<Result<_, _>>()?,
            tariff_of: community.member.iter().map(tariff_of).collect(),
            grid_co2: community.grid_co2.unwrap_or_default().0,
            community,
            values,
        })
    }

    fn run(&self, first: u64, times: &[u8]) -> Part {
        let count = self.community.member.len();
        let mut outcome = Outcome {
            accounts: vec![Account::default(); count],
            quarters: Vec::with_capacity(times.len()),
            agreements: vec![Traded::default(); self.community.ppa.len()],
        };
        let mut members = vec![Standing::default(); count];
        let mut pools = Pool::all(self.community);
        let mut dealt = self.agreements.as_ref().map(Agreements::values);
        let (mut cover, mut covered) = (Cover::default(), Covered::new(count));
        let mut period = Period::of(self.community);
        let mut block = Vec::new();
        for (first, times) in (first..).step_by(BLOCK).zip(times.chunks(BLOCK)) {
            self.values.block(first, times.len(), &mut block);
            for ((epoch, time), row) in (first..).zip(times).zip(block.chunks(count)) {
                let time = usize::from(*time);
                let mut quarter = self.meter(row, &mut members, &mut outcome.accounts);
                let needed: i64 = members.iter().map(|member| member.needs).sum();
                let offered: i64 = members.iter().map(|member| member.offers).sum();
                if let (Some(agreements), Some(values)) = (&self.agreements, &mut dealt) {
                    let delivered = agreements.deal(values, epoch, &members);
                    for ((side, delivered), total) in agreements
                        .sides
                        .iter()
                        .zip(delivered)
                        .zip(&mut outcome.agreements)
                    {
                        let (seller, buyer, price) = *side;
                        let value = cost(delivered.energy, price);
                        members[seller].sold += delivered.energy;
                        members[buyer].bought += delivered.energy;
                        total.energy += delivered.energy;
                        total.value += value;
                        outcome.accounts[buyer].pay(value);
                        outcome.accounts[seller].receive(value);
                    }
                }
                if !pools.is_empty() && offered > 0 {
                    self.share(
                        epoch,
                        time,
                        (offered, needed),
                        &mut pools,
                        &mut members,
                        &mut outcome.accounts,
                    );
                }
                cover.apply(epoch, &mut members);
                covered.record(&members);
                if let Some(period) = &mut period {
                    for (place, (member, tariff)) in members.iter().zip(&self.tariff_of).enumerate() {
                        period.record(place, member, self.tariffs[*tariff].at(time));
                    }
                }
                self.settle(time, &members, &mut outcome.accounts, &mut quarter);
                outcome.quarters.push(quarter);
            }
        }
        Part {
            outcome,
            covered,
            period,
        }
    }

    /// What the meters say.
    fn meter(&self, row: &[(u32, u32)], members: &mut [Standing], accounts: &mut [Account]) -> Quarter {
        let mut quarter = Quarter::default();
        for (((used, made), member), account) in row.iter().zip(members).zip(accounts) {
            let (used, made) = (i64::from(*used), i64::from(*made));
            let own_use = used.min(made);
            account.used += used;
            account.made += made;
            account.own_use += own_use;
            quarter.used += used;
            quarter.made += made;
            *member = Standing {
                offers: made - own_use,
                needs: used - own_use,
                co2: cost(used - own_use, self.grid_co2),
                ..Standing::default()
            };
        }
        quarter
    }

    /// Shares what agreements have left. Each sells his part of what is taken.
    fn share(
        &self,
        epoch: u64,
        time: usize,
        (offered, needed): (i64, i64),
        pools: &mut [Pool],
        members: &mut [Standing],
        accounts: &mut [Account],
    ) {
        let surplus = |member: &Standing| member.offers - member.sold + (member.bought - member.needs).max(0);
        let available = members.iter().map(surplus).sum::<i64>().max(0);
        let mut shared = 0;
        for pool in pools {
            shared += pool.share(available - shared, epoch, members);
        }
        let Some(sharing) = self.community.sharing.as_ref().filter(|_| shared > 0) else {
            return;
        };
        let price = |member: usize| match sharing.price {
            SharingPrice::Agreed(price) => price.0,
            SharingPrice::Rule(rule) => {
                let prices = self.tariffs[self.tariff_of[member]].at(time);
                rule.price(offered, needed, Price(prices.energy), Price(prices.sell))
                    .0
            }
        };
        let mut paid = 0;
        for (place, (member, account)) in members.iter().zip(accounts.iter_mut()).enumerate() {
            if member.shared > 0 {
                let value = cost(member.shared, price(place));
                account.pay(value);
                paid += value;
            }
        }
        let total: i64 = members.iter().map(Standing::left).sum();
        let (mut sum, mut given, mut received) = (0, 0, 0);
        for (member, account) in members
            .iter_mut()
            .zip(accounts)
            .filter(|(member, _)| member.left() > 0)
        {
            sum += member.left();
            let until = up_to(shared, sum, total);
            member.given = until - given;
            given = until;
            let until = up_to(paid, sum, total);
            account.receive(until - received);
            received = until;
        }
    }

    /// The grid takes and gives the rest.
    fn settle(&self, time: usize, members: &[Standing], accounts: &mut [Account], quarter: &mut Quarter) {
        for ((member, account), tariff) in members.iter().zip(accounts).zip(&self.tariff_of) {
            let prices = self.tariffs[*tariff].at(time);
            let (bought, sold) = (member.bought + member.shared, member.sold + member.given);
            let (from_grid, to_grid) = member.grid();
            account.bought += bought;
            account.sold += sold;
            account.from_grid += from_grid;
            account.to_grid += to_grid;
            account.peak = account.peak.max(from_grid);
            account.co2 += member.footprint();
            account.bill +=
                cost(from_grid, prices.buy) + cost(bought, prices.within) - cost(to_grid, prices.sell);
            quarter.traded += bought;
            quarter.from_grid += from_grid;
            quarter.to_grid += to_grid;
        }
    }
}

impl Account {
    fn pay(&mut self, value: i64) {
        self.bill += value;
        self.paid += value;
    }

    fn receive(&mut self, value: i64) {
        self.bill -= value;
        self.received += value;
    }
}

/// `amount × of / total`, rounded down.
fn up_to(amount: i64, of: i64, total: i64) -> i64 {
    match amount.checked_mul(of) {
        Some(product) => product / total,
        None => i64::try_from(i128::from(amount) * i128::from(of) / i128::from(total)).unwrap_or(i64::MAX),
    }
}

/// The CO2 that goes with a part of some energy, as the ledger rounds it.
fn part_of(co2: i64, part: i64, energy: i64) -> i64 {
    if co2 == 0 || part == 0 {
        return 0;
    }
    if part == energy {
        return co2;
    }
    i64::try_from(Mix::new(energy, co2).of(part.into())).unwrap_or(i64::MAX)
}
