//! Simulates one variant over all quarter-hours: the deliveries and what they cost.
//!
//! [`Market::step`] trades one quarter-hour by passing a `Quarter` through the stages `metering`,
//! `batteries`, `agreements`, `auction`, `sharing` and `supplier`, which book into `Totals`. The quantities
//! equal those the ledger would seal.

mod agreements;
mod auction;
mod auction_results;
mod batteries;
mod bill_sharing;
mod coverage;
pub(crate) mod fairness;
pub(crate) mod line_results;
mod lines;
mod magnitude;
mod market;
mod matching;
mod metering;
pub(crate) mod observation;
pub(crate) mod outcome;
mod pool;
pub(crate) mod price_units;
mod quarter;
pub(crate) mod saved_trades;
mod sharing;
pub(crate) mod shifting;
pub(crate) mod stepping;
mod supplier;
mod totals;

use std::ops::Range;
use std::sync::Arc;

use crate::CommunityError;
use crate::input::community::Community;
use crate::input::meter_values::MeterValues;
use crate::input::tariff::{PriceTable, cost};
use crate::input::timeline::Timeline;
use coverage::Coverage;
pub(crate) use market::Market;
use outcome::{NetFlow, Outcome};

/// What all variants of a study have in common.
pub(crate) struct Inputs<'a> {
    pub(crate) values: &'a MeterValues,
    pub(crate) timeline: Arc<Timeline>,
    /// What all members used and produced, added up.
    metered_wh: i128,
    last_plan: batteries::LastPlan,
}

impl<'a> Inputs<'a> {
    pub(crate) fn new(community: &Community, values: &'a MeterValues) -> Result<Self, CommunityError> {
        let timeline = Arc::new(Timeline::new(community.time_zone.as_deref(), values.epochs())?);
        Ok(Self {
            values,
            timeline,
            metered_wh: values.total(),
            last_plan: batteries::LastPlan::default(),
        })
    }

    /// Returns the same inputs with an empty cache of plans.
    pub(crate) fn without_plans(&self) -> Self {
        Self {
            values: self.values,
            timeline: Arc::clone(&self.timeline),
            metered_wh: self.metered_wh,
            last_plan: batteries::LastPlan::default(),
        }
    }

    /// Returns the prices of a variant.
    pub(crate) fn prices(&self, community: &Community) -> Result<PriceTable, CommunityError> {
        PriceTable::new(community, self.values, &self.timeline)
    }

    /// Returns the market of a variant, before its first quarter-hour.
    pub(crate) fn market(&self, community: &Community) -> Result<Market, CommunityError> {
        let prices = self.prices(community)?;
        magnitude::check(community, self.values, &prices, self.metered_wh)?;

        // Batteries add to the energy that is billed, so the check is repeated once their schedules are
        // known.
        let plan = self.last_plan.of(community, self.values, &prices)?;
        let fallback_wh = plan.fallback.as_ref().map_or(0, |fallback| fallback.throughput());
        let energy_wh = self.metered_wh + plan.throughput().max(fallback_wh);
        magnitude::check(community, self.values, &prices, energy_wh)?;

        let ages = community.agreement_ages();
        let market = Market::new(community, self.values, prices, &ages)?;
        let Some(fallback) = plan.fallback.clone() else {
            return self.with_plan(market, plan, community);
        };

        // A joint plan that isn't proved optimal can be worse than simple schedules, so all are traded and
        // compared (docs/reference/batteries.md).
        let idle = batteries::idle(&fallback, community, self.values, market.prices())?;
        let idle_wh = self.metered_wh + idle.throughput();
        magnitude::check(community, self.values, market.prices(), idle_wh)?;

        // Unserved energy comes first, because it lowers the bills.
        let rank = |market: &Market| (market.batteries.unserved(), self.trade(market).outcome.bill());
        let mut best = self.with_plan(market.clone(), plan, community)?;
        let mut best_rank = rank(&best);
        for substitute in [fallback, Arc::new(idle)] {
            let other = self.with_plan(market.clone(), substitute, community)?;
            let other_rank = rank(&other);
            if other_rank < best_rank {
                best = other;
                best_rank = other_rank;
            }
        }
        Ok(best)
    }

    /// Gives a market what the community's lines make of a plan.
    fn with_plan(
        &self,
        mut market: Market,
        plan: Arc<batteries::Plan>,
        community: &Community,
    ) -> Result<Market, CommunityError> {
        market.batteries = plan;
        let Some(tree) = community.tree()? else {
            return Ok(market);
        };

        market.batteries =
            self.last_plan
                .within(tree, market.batteries, community, self.values, &self.timeline)?;
        let energy_wh = self.metered_wh + market.batteries.throughput();
        magnitude::check(community, self.values, market.prices(), energy_wh)?;
        Ok(market)
    }

    /// Trades all epochs, in parallel.
    fn trade(&self, market: &Market) -> totals::Totals {
        let threads = std::thread::available_parallelism().map_or(1, usize::from);
        let mut totals = market.clone().take();
        std::thread::scope(|scope| {
            let start = |epochs: Range<u64>| {
                let mut market = market.clone();
                scope.spawn(move || market.run(self.values, epochs))
            };
            let parts: Vec<_> = self.timeline.split(threads).into_iter().map(start).collect();
            for part in parts {
                totals.add(part.join().expect("a simulation thread panicked"));
            }
        });
        totals
    }
}

/// Simulates all epochs, in parallel.
pub(crate) fn run(community: &Community, inputs: &Inputs) -> Result<Outcome, CommunityError> {
    let market = inputs.market(community)?;
    let mut outcome = inputs.trade(&market).finish(market.prices());

    market.batteries.report(community, market.prices(), &mut outcome);
    outcome.net_flow = net_flow(&outcome.coverage, market.prices());
    outcome
        .warnings
        .extend(price_units::warnings(community, inputs.values, market.prices())?);
    outcome.suspect_price = price_units::suspect(community, inputs.values, market.prices());
    outcome.notes.extend(metering::note(community));
    Ok(outcome)
}

/// Returns what the community as a whole exchanged with the grid. Within a quarter-hour, the need that no
/// member covered and the surplus that no member used cancel each other, even if they were not traded.
fn net_flow(coverage: &Coverage, prices: &PriceTable) -> NetFlow {
    let mut net = NetFlow::default();
    for (epoch, [uncovered, unused]) in prices.timeline.epochs.clone().zip(&coverage.quarter_remainders) {
        let flow = uncovered - unused;
        net.imported += flow.max(0);
        net.exported -= flow.min(0);
        net.peak = net.peak.max(flow);
        net.co2 += cost(flow.max(0), prices.co2.at(epoch));
    }
    net
}
