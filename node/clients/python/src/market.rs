//! The stepped market, with actions, observations and settlements as flat lists of numbers: one agent after
//! another.

use std::path::PathBuf;

use pyo3::buffer::PyBuffer;
use pyo3::prelude::*;
use study::{Action, Agent, Delivery, ObservationRanges, SteppedMarket};

use crate::{Buffer, SourceArgument, StudyError, buffer, currency, raised, supplied, worker};

const SETTLED: [&str; 5] = [
    "bill",
    "from_community_wh",
    "to_community_wh",
    "from_grid_wh",
    "to_grid_wh",
];

/// A name, with the lowest and the highest value.
type Field = (String, f64, f64);
/// An agent's name, and the fields of its action, its observation and its settlement.
type Description = (String, Vec<Field>, Vec<Field>, Vec<String>);
/// The seller, the buyer, the delivery, the price, and the cap in watt-hours.
type Agreement = (String, String, &'static str, f64, Option<i64>);

/// A community's market under the control of agents.
#[pyclass(module = "gridseal._native")]
pub(crate) struct Market {
    market: SteppedMarket,
    /// The range of the suppliers' prices, if there is an auction.
    prices: Option<(i64, i64)>,
    observes_agreements: bool,
}

impl Market {
    fn describe(&self, agent: &Agent, ranges: &ObservationRanges) -> Description {
        // No range is empty, so that observations can be scaled by it.
        let amount = |name: &str, bound: i64| (name.to_owned(), 0.0, bound.max(1) as f64);
        let price = |name: &str| {
            (
                name.to_owned(),
                currency(ranges.prices.0),
                currency(ranges.prices.1.max(1)),
            )
        };
        let mut observed = vec![
            amount("hour", 24),
            amount("weekday", 6),
            amount("used_wh", ranges.used),
            amount("produced_wh", ranges.made),
            price("buy_price"),
            price("sell_price"),
        ];
        let mut actions = Vec::new();
        let mut settled = SETTLED.map(str::to_owned).to_vec();
        if self.prices.is_some() {
            observed.extend([
                amount("last_auction_wh", ranges.auction_volume),
                price("last_auction_price"),
            ]);
        }
        for ((name, power), capacity) in agent.batteries.iter().zip(&ranges.capacities) {
            actions.push((format!("{name}.energy_wh"), -*power as f64, *power as f64));
            observed.extend([
                amount(&format!("{name}.stored_wh"), *capacity),
                amount(&format!("{name}.plugged_in"), 1),
            ]);
            settled.push(format!("{name}.energy_wh"));
        }
        if self.observes_agreements {
            let [bought, sold] = ranges.agreements;
            observed.extend([amount("ppa_bought_wh", bought), amount("ppa_sold_wh", sold)]);
        }
        let power: i64 = agent.batteries.iter().map(|(_, power)| power).sum();
        if self.market.community().has_lines() {
            observed.extend([
                amount("last_unserved_wh", ranges.used + power),
                amount("last_curtailed_wh", ranges.made),
            ]);
            settled.extend(["unserved_wh", "curtailed_wh"].map(str::to_owned));
        }
        if let Some((lowest, highest)) = self.prices {
            let bound = (agent.largest_net + power) as f64;
            actions.push(("order_wh".to_owned(), -bound, bound));
            actions.push(("order_price".to_owned(), currency(lowest), currency(highest)));
        }
        (agent.name.clone(), actions, observed, settled)
    }

    /// Returns each agent's unserved and curtailed watt-hours in the last step, and nothing without lines.
    fn last_cuts(&self) -> Vec<[i64; 2]> {
        if self.market.community().has_lines() {
            self.market.last_cuts()
        } else {
            Vec::new()
        }
    }

    fn actions(&self, numbers: Vec<f64>) -> PyResult<Vec<Action>> {
        let mut numbers = numbers.into_iter();
        let action = |agent: &Agent| {
            let mut next = |scale: f64| match numbers.next() {
                Some(number) if number.is_finite() => Ok((number * scale).round() as i64),
                _ => Err(StudyError::new_err(format!(
                    "the action of {}: every value must be a finite number",
                    agent.name
                ))),
            };
            let batteries = agent
                .batteries
                .iter()
                .map(|_| next(1.0))
                .collect::<PyResult<_>>()?;
            let (order, price) = if self.prices.is_some() {
                (next(1.0)?, next(1e6)?)
            } else {
                (0, 0)
            };
            Ok(Action {
                batteries,
                order,
                price,
            })
        };
        self.market.agents().iter().map(action).collect()
    }
}

#[pymethods]
impl Market {
    #[new]
    fn new(
        py: Python<'_>,
        source: SourceArgument,
        files: Vec<PathBuf>,
        agents: Option<Vec<String>>,
        observes_agreements: bool,
    ) -> PyResult<Self> {
        let source = source.into_source();
        worker::run(py, move |_| {
            let market = source.open_market(&supplied(files), agents.as_deref())?;
            let prices = market.auction_prices();
            Ok(Self {
                market,
                prices,
                observes_agreements,
            })
        })
    }

    fn agents(&self) -> Vec<Description> {
        self.market
            .agents()
            .iter()
            .zip(self.market.observation_ranges())
            .map(|(agent, ranges)| self.describe(agent, &ranges))
            .collect()
    }

    fn agreements(&self) -> Vec<Agreement> {
        let describe = |ppa: &study::Ppa| {
            let delivery = match ppa.delivery {
                Delivery::Matched => "matched",
                Delivery::AsAvailable => "as_available",
                Delivery::Firm => "firm",
                Delivery::Cfd => "cfd",
            };
            (
                ppa.seller.clone(),
                ppa.buyer.clone(),
                delivery,
                ppa.fixed_price().map_or(f64::NAN, |price| currency(price.0)),
                ppa.at_most.map(|cap| cap.0),
            )
        };
        self.market.community().ppa.iter().map(describe).collect()
    }

    fn warnings(&self) -> Vec<String> {
        self.market.values().warnings()
    }

    fn period(&self) -> (u64, u64) {
        (self.market.values().first, self.market.values().end)
    }

    fn reset(&mut self, first: u64, end: u64) -> PyResult<()> {
        self.market.reset_to(first..end).map_err(raised)
    }

    fn is_finished(&self) -> bool {
        self.market.is_finished()
    }

    fn bills(&self) -> Vec<(String, f64)> {
        let members = self.market.community().member.iter().zip(self.market.bills());
        members
            .map(|(member, bill)| (member.name.clone(), currency(*bill)))
            .collect()
    }

    fn observe<'py>(&mut self, py: Python<'py>) -> PyResult<Buffer<'py>> {
        let mut numbers = Vec::new();
        let agreed = self.observes_agreements.then(|| self.market.preview_agreements());
        let cuts = self.last_cuts();
        for (agent, seen) in self.market.observe().into_iter().enumerate() {
            numbers.extend([seen.quarter_of_day as f64 / 4.0, seen.weekday.into()]);
            numbers.extend([
                seen.used as f64,
                seen.made as f64,
                currency(seen.buy),
                currency(seen.sell),
            ]);
            if self.prices.is_some() {
                numbers.extend([seen.auction_volume as f64, seen.auction_price.unwrap_or(0.0)]);
            }
            for (stored, is_plugged) in seen.batteries {
                numbers.extend([stored as f64, is_plugged.into()]);
            }
            if let Some(agreed) = &agreed {
                numbers.extend(agreed[agent].map(|energy| energy as f64));
            }
            numbers.extend(cuts.get(agent).into_iter().flatten().map(|energy| *energy as f64));
        }
        buffer(py, numbers, f64::to_ne_bytes)
    }

    /// Keeps the GIL: a step takes microseconds, far less than getting the GIL back can.
    fn step<'py>(&mut self, py: Python<'py>, actions: PyBuffer<f64>) -> PyResult<Buffer<'py>> {
        let actions = self.actions(actions.to_vec(py)?)?;
        let mut numbers = Vec::new();
        let settlements = self.market.step(&actions).map_err(raised)?;
        let mut cuts = self.last_cuts().into_iter();
        for settlement in settlements {
            let account = settlement.account;
            numbers.push(currency(account.bill));
            let energy = [account.bought, account.sold, account.from_grid, account.to_grid];
            numbers.extend(
                energy
                    .into_iter()
                    .chain(settlement.batteries)
                    .chain(cuts.next().into_iter().flatten())
                    .map(|amount| amount as f64),
            );
        }
        buffer(py, numbers, f64::to_ne_bytes)
    }

    fn save(&self, py: Python<'_>, folder: PathBuf) -> PyResult<()> {
        py.detach(|| self.market.save(&folder)).map_err(raised)
    }
}
