//! Simulates one variant over all quarter-hours: the deliveries and what they cost.
//!
//! In each quarter-hour agreements are served first, then the pools, then the grid. The quantities equal those the ledger would
//! seal.

mod agreements;
mod bill_sharing;
mod coverage;
pub(crate) mod outcome;
mod pool;

use std::ops::Range;

use allocation::flows::EnergyCo2;

use crate::input::community::{Community, SharingPrice};
use crate::input::meter_values::MeterValues;
use crate::input::quantity::Price;
use crate::input::tariff::{DailyPrices, cost};
use crate::{CommunityError, Error};
use agreements::Agreements;
use bill_sharing::PooledBills;
pub(crate) use coverage::Coverage;
use coverage::CoverageBuffers;
use outcome::{Account, Outcome, QuarterHour, Traded};
use pool::Pool;

/// Quarter-hours fetched at once; one member's values then fill two cache lines.
const BLOCK: usize = 16;

/// A member's position in a quarter-hour, in watt-hours.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Position {
    /// Produced and not used in the house.
    offers: i64,
    /// Used and not produced in the house.
    needs: i64,
    /// Grams of CO2 if the grid supplies all of `needs`.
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

impl Position {
    /// Returns the need that agreements leave unmet.
    fn unmet(&self) -> i64 {
        (self.needs - self.bought).max(0)
    }

    /// Returns the surplus after agreements. A firm seller's shortfall comes from the grid.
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
struct ChunkResult {
    outcome: Outcome,
    covered: Coverage,
    period: Option<PooledBills>,
}

struct Market<'a> {
    community: &'a Community,
    values: &'a MeterValues,
    agreements: Option<Agreements>,
    tariffs: Vec<DailyPrices>,
    tariff_of: Vec<usize>,
    /// Grams of CO2 per kWh from the grid; 0 if not configured.
    grid_co2: i64,
}

/// Simulates each epoch separately. The time of day is ignored, so only the quantities are meaningful. `ages` are the
/// agreements'.
pub(crate) fn each(
    community: &Community,
    values: &MeterValues,
    epochs: Range<u64>,
    ages: &[u64],
) -> Result<Vec<Outcome>, Error> {
    let market = Market::new(community, values, ages)?;
    Ok(epochs.map(|epoch| market.run(epoch, &[0]).outcome).collect())
}

/// Simulates all epochs in parallel. `times` has each epoch's local quarter-hour of the day.
pub(crate) fn run(
    community: &Community,
    values: &MeterValues,
    times: &[u8],
) -> Result<(Outcome, Coverage), Error> {
    let ages: Vec<u64> = (0..).take(community.ppa.len()).collect();
    let market = Market::new(community, values, &ages)?;
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let length = times.len().div_ceil(threads).max(1);
    let parts: Vec<ChunkResult> = std::thread::scope(|scope| {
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
            .map(|part| part.join().expect("a simulation thread panicked"))
            .collect()
    });
    let mut outcome = Outcome::default();
    let (mut covered, mut period) = (Coverage::new(community.member.len()), PooledBills::of(community));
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
    fn new(community: &'a Community, values: &'a MeterValues, ages: &[u64]) -> Result<Self, CommunityError> {
        let tariff_of = |member: &crate::input::community::Member| {
            let named = member
                .tariff
                .as_ref()
                .and_then(|name| community.tariff.iter().position(|tariff| tariff.name == *name));
            named.unwrap_or(0)
        };
        Ok(Self {
            agreements: Agreements::new(community, ages)?,
            tariffs: community
                .tariff
                .iter()
                .map(DailyPrices::new)
                .collect::<Result<_, _>>()?,
            tariff_of: community.member.iter().map(tariff_of).collect(),
            grid_co2: community.grid_co2.unwrap_or_default().0,
            community,
            values,
        })
    }

    fn run(&self, first: u64, times: &[u8]) -> ChunkResult {
        let count = self.community.member.len();
        let mut outcome = Outcome {
            accounts: vec![Account::default(); count],
            quarters: Vec::with_capacity(times.len()),
            agreements: vec![Traded::default(); self.community.ppa.len()],
        };
        let mut members = vec![Position::default(); count];
        let mut pools = Pool::all(self.community);
        let mut buffers = self.agreements.as_ref().map(Agreements::values);
        let (mut cover, mut covered) = (CoverageBuffers::default(), Coverage::new(count));
        let mut period = PooledBills::of(self.community);
        let mut block = Vec::new();
        for (first, times) in (first..).step_by(BLOCK).zip(times.chunks(BLOCK)) {
            self.values.block(first, times.len(), &mut block);
            for ((epoch, time), row) in (first..).zip(times).zip(block.chunks(count)) {
                let time = usize::from(*time);
                let mut quarter = self.meter(row, &mut members, &mut outcome.accounts);
                let needed: i64 = members.iter().map(|member| member.needs).sum();
                let offered: i64 = members.iter().map(|member| member.offers).sum();
                if let (Some(agreements), Some(values)) = (&self.agreements, &mut buffers) {
                    let delivered = agreements.allocate(values, epoch, &members);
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
                    for (index, (member, tariff)) in members.iter().zip(&self.tariff_of).enumerate() {
                        period.record(index, member, self.tariffs[*tariff].at(time));
                    }
                }
                self.settle(time, &members, &mut outcome.accounts, &mut quarter);
                outcome.quarters.push(quarter);
            }
        }
        ChunkResult {
            outcome,
            covered,
            period,
        }
    }

    /// Starts a quarter-hour from the meter values.
    fn meter(&self, row: &[(u32, u32)], members: &mut [Position], accounts: &mut [Account]) -> QuarterHour {
        let mut quarter = QuarterHour::default();
        for (((used, made), member), account) in row.iter().zip(members).zip(accounts) {
            let (used, made) = (i64::from(*used), i64::from(*made));
            let own_use = used.min(made);
            account.used += used;
            account.made += made;
            account.own_use += own_use;
            quarter.used += used;
            quarter.made += made;
            *member = Position {
                offers: made - own_use,
                needs: used - own_use,
                co2: cost(used - own_use, self.grid_co2),
                ..Position::default()
            };
        }
        quarter
    }

    /// Shares the surplus that agreements left. Sellers contribute and are paid in proportion to their surplus.
    fn share(
        &self,
        epoch: u64,
        time: usize,
        (offered, needed): (i64, i64),
        pools: &mut [Pool],
        members: &mut [Position],
        accounts: &mut [Account],
    ) {
        let surplus = |member: &Position| member.offers - member.sold + (member.bought - member.needs).max(0);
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
        for (index, (member, account)) in members.iter().zip(accounts.iter_mut()).enumerate() {
            if member.shared > 0 {
                let value = cost(member.shared, price(index));
                account.pay(value);
                paid += value;
            }
        }
        let total: i64 = members.iter().map(Position::left).sum();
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

    /// Settles the remainder with the grid.
    fn settle(&self, time: usize, members: &[Position], accounts: &mut [Account], quarter: &mut QuarterHour) {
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
    i64::try_from(EnergyCo2::new(energy, co2).of(part.into())).unwrap_or(i64::MAX)
}
