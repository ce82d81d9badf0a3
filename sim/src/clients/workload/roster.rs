//! The cluster's membership as the clients and the admin know it.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;
use serde_json::Value;

use super::http::items;

/// Shared by the clients, the admin and the harness.
pub(crate) type Shared = Arc<Mutex<Roster>>;

/// The membership that results from the admin's orders so far.
#[derive(Clone, Debug, Default)]
pub(crate) struct Roster {
    /// The voters and learners.
    pub members: BTreeSet<u64>,
    /// The removed nodes. Their processes may still be running.
    pub left: BTreeSet<u64>,
    /// The number of admin orders that have not completed yet.
    pub open: usize,
    /// A member that is kept down after the faults, for as long as the final checks run without it.
    pub away: Option<u64>,
    /// Whether the leader is to lose power as soon as another node has applied an uncertified block.
    pub doomed: bool,
    /// Members that may never restart: they need an archive file of which no intact copy exists, or a fault
    /// has damaged their disk.
    pub halted: BTreeSet<u64>,
    /// Whether a node has yet to repair a corrupt archive file by itself.
    pub awaits_repairs: bool,
}

impl Roster {
    /// A roster of the nodes `1..=founders`, with `open` admin orders to come.
    pub(crate) fn new(founders: u64, open: usize) -> Shared {
        Arc::new(Mutex::new(Roster {
            members: (1..=founders).collect(),
            left: BTreeSet::new(),
            open,
            away: None,
            doomed: false,
            halted: BTreeSet::new(),
            awaits_repairs: false,
        }))
    }
}

/// The voters and learners in a response to `cluster.status`.
pub(super) fn listed_members(status: &Value) -> BTreeSet<u64> {
    let listed = items(&status["voters"]).iter().chain(items(&status["learners"]));
    listed.filter_map(Value::as_u64).collect()
}
