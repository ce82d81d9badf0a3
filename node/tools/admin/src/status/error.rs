//! Why a cluster counts as unhealthy, in words.

use causes::{Explain, Failure};
use gridseal_client::with_own_advice;
use ledger::NodeId;
use serde_json::json;

use super::problems::Problem;

/// The gravest of a check's findings.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.message())]
#[expect(missing_docs, reason = "`explain` says what each variant and field means")]
pub enum Unhealthy {
    Alarms { address: String, alarms: Vec<String> },
    NoStatus { why: String },
    CutOff { address: String, leader: NodeId },
    NoMajority { address: String },
    Problem(Problem),
}

impl Explain for Unhealthy {
    fn explain(&self) -> Failure {
        match self {
            Unhealthy::Alarms { address, alarms } => {
                Failure::refused(format!("{address} raised an alarm: {}", json!(alarms)))
            }
            Unhealthy::NoStatus { why } => Failure::unavailable(with_own_advice(why)),
            Unhealthy::CutOff { address, leader } => Failure::unavailable(format!(
                "{address}: this node is cut off from the leader, node {leader}"
            )),
            Unhealthy::NoMajority { address } => {
                Failure::unavailable(format!("{address}: this node can't reach a majority"))
            }
            Unhealthy::Problem(problem) => Failure::new(problem.kind, &problem.summary),
        }
    }
}
