//! A cluster's market without the cluster, which `gridseal/_trading/backtest.py` steps through. Money is in
//! millionths.

use std::path::PathBuf;
use std::sync::Arc;

use pyo3::prelude::*;
use study::{BatteryState, Community, Decisions, Replay};

use crate::{Buffer, SourceArgument, StudyError, buffer, raised, supplied, worker};

fn invalid(message: String) -> PyErr {
    StudyError::new_err(message)
}

/// A study that has been run, from which backtests start.
#[pyclass(module = "gridseal._native")]
pub(crate) struct FinishedStudy(Arc<study::Study>);

impl FinishedStudy {
    fn community(&self, variant: usize) -> &Community {
        &self.0.variants[variant].0.community
    }
}

#[pymethods]
impl FinishedStudy {
    #[new]
    fn new(py: Python<'_>, source: SourceArgument, files: Vec<PathBuf>) -> PyResult<Self> {
        let source = source.into_source();
        worker::run(py, move |interrupt| {
            let study = source.prepare(&supplied(files))?.run(|_, _| interrupt.check())?;
            Ok(Self(Arc::new(study)))
        })
    }

    fn variants(&self) -> Vec<String> {
        self.0
            .variants
            .iter()
            .map(|(variant, _)| variant.name.clone())
            .collect()
    }

    fn members(&self, variant: usize) -> Vec<String> {
        self.community(variant)
            .member
            .iter()
            .map(|member| member.name.clone())
            .collect()
    }

    fn members_matching(&self, variant: usize, pattern: &str) -> Vec<usize> {
        self.community(variant).members_matching(pattern)
    }

    fn warnings(&self) -> Vec<String> {
        self.0.values.warnings()
    }

    fn period(&self) -> (u64, u64) {
        (self.0.values.first, self.0.values.end)
    }

    fn backtest(
        &self,
        variant: usize,
        first: u64,
        end: u64,
        agents: Vec<usize>,
        bid_seed: Option<u64>,
    ) -> PyResult<Backtest> {
        let replay = Replay::with_cluster_market(Arc::clone(&self.0), variant, first..end, bid_seed)
            .map_err(raised)?;
        study::Backtest::new(replay, agents)
            .map(Backtest)
            .map_err(invalid)
    }
}

/// An auction's price, and each agent's fill and payment.
type Cleared = (Option<i64>, Vec<(i64, i64)>);
/// An agent's net draw with and without batteries, its imbalance, the payment for that, and its bill.
type Delivered = (i64, i64, i64, i64, i64);

/// One pass through a period.
#[pyclass(module = "gridseal._native")]
pub(crate) struct Backtest(study::Backtest);

#[pymethods]
impl Backtest {
    fn describe(&self) -> String {
        self.0.describe().to_string()
    }

    fn has_random_bids(&self) -> bool {
        self.0.replay().has_random_bids()
    }

    fn batteries(&self) -> Vec<Vec<BatteryState>> {
        self.0
            .agents()
            .iter()
            .map(|member| self.0.batteries(*member))
            .collect()
    }

    fn clear(&mut self, orders: Vec<Vec<(i64, i64)>>) -> PyResult<Cleared> {
        let (epoch, price) = self.0.clear(&orders).map_err(invalid)?;
        let rows = self.0.agents().iter().map(|member| &self.0.rows(epoch)[*member]);
        Ok((price, rows.map(|row| (row.fill, row.payment)).collect()))
    }

    fn deliver(&mut self, decisions: Decisions) -> PyResult<Vec<Delivered>> {
        let epoch = self.0.deliver(&decisions).map_err(invalid)?;
        let delivered = |&member: &usize| {
            let row = &self.0.rows(epoch)[member];
            let (net, load) = self.0.replay().net_draw(epoch, member);
            (net, load, row.imbalance, row.imbalance_payment, row.bill.amount)
        };
        Ok(self.0.agents().iter().map(delivered).collect())
    }

    /// Returns what each agreement delivered in an epoch that has been delivered.
    fn agreements(&self, epoch: u64) -> Vec<i64> {
        self.0.replay().delivered(epoch).to_vec()
    }

    /// Returns each member's unserved and curtailed watt-hours in an epoch that has been delivered.
    fn cuts(&self, epoch: u64) -> Vec<[i64; 2]> {
        let members = 0..self.0.replay().community().member.len();
        members.map(|member| self.0.cut(epoch, member)).collect()
    }

    /// Returns the welfare of a finished backtest and its three parts, the watt-hours that count at the
    /// feed-in price, and those that are unserved beyond the run without a market.
    fn welfare(&self) -> PyResult<([i64; 4], [i64; 2])> {
        let welfare = self.0.welfare().map_err(raised)?;
        Ok((
            [welfare.total(), welfare.saved, welfare.kept, welfare.stored_value],
            [welfare.unspent_wh, welfare.extra_unserved_wh],
        ))
    }

    /// Returns the orders, the fills and the batteries' steps of a finished backtest. Each row begins with
    /// its epoch and its member.
    fn tables<'py>(&self, py: Python<'py>) -> PyResult<Vec<Buffer<'py>>> {
        let [mut orders, mut fills, mut batteries]: [Vec<i64>; 3] = Default::default();
        for epoch in self.0.replay().epochs() {
            for (member, row) in self.0.rows(epoch).iter().enumerate() {
                let key = [epoch, member as u64].map(u64::cast_signed);
                for &(energy, price) in &row.orders {
                    orders.extend(key);
                    orders.extend([energy, price]);
                }
                let (net, load) = self.0.replay().net_draw(epoch, member);
                let bill = row.bill;
                fills.extend(key);
                fills.extend([
                    row.fill,
                    row.payment,
                    row.imbalance,
                    row.imbalance_payment,
                    net,
                    load,
                ]);
                fills.extend([bill.bought, bill.sold, bill.from_grid, bill.to_grid, bill.amount]);
                for step in &row.batteries {
                    batteries.extend(key);
                    batteries.extend([step.charged_wh, step.stored_wh, i64::from(step.clipped)]);
                }
            }
        }
        let tables = [orders, fills, batteries].into_iter();
        tables.map(|table| buffer(py, table, i64::to_ne_bytes)).collect()
    }
}
