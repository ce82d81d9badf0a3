//! The stepped market, with actions, observations and settlements as flat lists of numbers: one agent after another.

use std::path::PathBuf;

use pyo3::buffer::PyBuffer;
use pyo3::prelude::*;
use study::{Action, Agent, SteppedMarket};

use crate::{Buffer, SourceArgument, StudyError, buffer, raised, worker};

const OBSERVED: [&str; 6] = [
    "hour",
    "weekday",
    "used_wh",
    "produced_wh",
    "buy_price",
    "sell_price",
];
const OBSERVED_AT_AUCTION: [&str; 2] = ["last_auction_wh", "last_auction_price"];
const SETTLED: [&str; 5] = [
    "bill",
    "from_community_wh",
    "to_community_wh",
    "from_grid_wh",
    "to_grid_wh",
];

fn currency(millionths: i64) -> f64 {
    millionths as f64 / 1e6
}

/// An agent's name, its action's fields with their ranges, and the fields of its observation and its settlement.
type Description = (String, Vec<(String, f64, f64)>, Vec<String>, Vec<String>);

/// A community's market under the control of agents.
#[pyclass(module = "gridseal._native")]
pub(crate) struct Market {
    market: SteppedMarket,
    /// The range of the suppliers' prices, if there is an auction.
    prices: Option<(i64, i64)>,
}

impl Market {
    fn describe(&self, agent: &Agent) -> Description {
        let mut observed = OBSERVED.map(str::to_owned).to_vec();
        let (mut actions, mut settled) = (Vec::new(), SETTLED.map(str::to_owned).to_vec());
        if self.prices.is_some() {
            observed.extend(OBSERVED_AT_AUCTION.map(str::to_owned));
        }
        for (name, power) in &agent.batteries {
            actions.push((format!("{name}.energy_wh"), -*power as f64, *power as f64));
            observed.extend([format!("{name}.stored_wh"), format!("{name}.plugged_in")]);
            settled.push(format!("{name}.energy_wh"));
        }
        if let Some((lowest, highest)) = self.prices {
            let power: i64 = agent.batteries.iter().map(|(_, power)| power).sum();
            let most = (agent.largest_net + power) as f64;
            actions.push(("order_wh".to_owned(), -most, most));
            actions.push(("order_price".to_owned(), currency(lowest), currency(highest)));
        }
        (agent.name.clone(), actions, observed, settled)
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
    fn new(py: Python<'_>, source: SourceArgument, agents: Option<Vec<String>>) -> PyResult<Self> {
        let source = source.into_source();
        worker::run(py, move |_| {
            let market = source.open_market(agents.as_deref())?;
            let prices = market.auction_prices();
            Ok(Self { market, prices })
        })
    }

    fn agents(&self) -> Vec<Description> {
        self.market
            .agents()
            .iter()
            .map(|agent| self.describe(agent))
            .collect()
    }

    fn gaps(&self) -> Vec<String> {
        self.market.values().missing.clone()
    }

    fn reset(&mut self) {
        self.market.reset();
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

    fn observe<'py>(&self, py: Python<'py>) -> PyResult<Buffer<'py>> {
        let mut numbers = Vec::new();
        for seen in self.market.observe() {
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
        }
        buffer(py, numbers, f64::to_ne_bytes)
    }

    /// Keeps the GIL: a step takes microseconds, far less than getting the GIL back can.
    fn step<'py>(&mut self, py: Python<'py>, actions: PyBuffer<f64>) -> PyResult<Buffer<'py>> {
        let actions = self.actions(actions.to_vec(py)?)?;
        let mut numbers = Vec::new();
        for settlement in self.market.step(&actions).map_err(raised)? {
            let account = settlement.account;
            numbers.push(currency(account.bill));
            let energy = [account.bought, account.sold, account.from_grid, account.to_grid];
            numbers.extend(
                energy
                    .into_iter()
                    .chain(settlement.batteries)
                    .map(|amount| amount as f64),
            );
        }
        buffer(py, numbers, f64::to_ne_bytes)
    }

    fn save(&self, py: Python<'_>, folder: PathBuf) -> PyResult<()> {
        py.detach(|| self.market.save(&folder)).map_err(raised)
    }
}
