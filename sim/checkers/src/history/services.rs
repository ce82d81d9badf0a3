//! What clients received from the services that build on the ledger: bills, the event stream, audits, billing
//! runs and markets.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use serde_json::Value;

use super::ProgramWrite;
use super::market::{MarketRead, OrderRequest};
use crate::oracle::comparison::Payload;

/// The responses of the services, each list in order of arrival. Meter readings are ordinary
/// [operations](super::Operation).
#[derive(Clone, Debug, Default)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub struct Services {
    pub bills: Vec<IssuedBill>,
    pub events: Vec<EventBatch>,
    pub audits: Vec<Audit>,
    pub forwarded: Vec<Forwarded>,
    pub billing_runs: Vec<BillingRun>,
    /// The responses to `community.runs`, by node, after the last run was recorded.
    pub run_lists: Vec<(u64, Value)>,
    /// In the order in which they were sent.
    pub orders: Vec<OrderRequest>,
    /// Each with the node that answered.
    pub market_reads: Vec<(u64, MarketRead)>,
    /// The writes of users' programs, in the order in which they were sent.
    pub program_writes: Vec<ProgramWrite>,
    /// Their successful reads.
    pub program_reads: Vec<ProgramRead>,
    /// The highest log index that any program has learned of so far.
    pub programs_known_index: u64,
}

/// A successful read of the ledger by a user's program.
#[derive(Clone, Debug, Default)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub struct ProgramRead {
    pub program: String,
    /// `service.action`.
    pub action: String,
    pub node: u64,
    /// Whether it had `consistency=local`.
    pub local: bool,
    pub asked_ms: u64,
    pub answered_ms: u64,
    /// The highest log index that any program had learned of when the read was sent.
    pub known_index: u64,
    /// The content, if a journal was read.
    pub journal: Option<JournalPage>,
}

/// A request for a journal, and the statements in its response.
#[derive(Clone, Debug, Default)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub struct JournalPage {
    pub asset: String,
    pub epoch: u64,
    pub offset: usize,
    pub limit: Option<usize>,
    pub statements: Vec<Value>,
}

impl JournalPage {
    /// The log index of the last statement, from its id.
    pub fn last_index(&self) -> Option<u64> {
        let (index, _) = self.statements.last()?["id"].as_str()?.split_once('.')?;
        index.parse().ok()
    }
}

/// What a meter measured, recorded when its forwarder had delivered everything.
#[derive(Clone, Debug, Default)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub struct Forwarded {
    pub at_ms: u64,
    pub meter: String,
    /// Watt-hours by epoch.
    pub drawn: BTreeMap<u64, i128>,
}

/// A response to `balancing.bill`.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub struct IssuedBill {
    pub at_ms: u64,
    pub node: u64,
    /// The requested asset.
    pub asset: String,
    /// The requested period.
    pub epochs: RangeInclusive<u64>,
    /// A log index that a client had been told before the bill was requested.
    pub known_index: u64,
    /// The `bill` of the response.
    pub bill: Value,
    /// The bill that the product's verifier computed from the proof, or why it rejected the proof.
    pub verified: Result<Value, String>,
}

/// The events that a client received between two event ids. The first id may be from an earlier connection.
#[derive(Clone, Debug, Default)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub struct EventBatch {
    pub at_ms: u64,
    pub node: u64,
    /// The `assetId` filter of the connection.
    pub asset: Option<String>,
    /// The log index in the previous id.
    pub after: u64,
    /// The log index in the id that ended the batch.
    pub until: u64,
    /// Whether the node announced that events are missing.
    pub has_gap: bool,
    /// The data of the `statement` events.
    pub statements: Vec<Value>,
    /// The data of the `seal` events.
    pub seals: Vec<Value>,
}

/// An audit of the log that one node keeps.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub struct Audit {
    pub at_ms: u64,
    pub node: u64,
    /// The entries that the node returned, each with its index.
    pub log: Vec<(u64, Payload)>,
    /// The report, as `gridseal audit --json` prints it, or why the audit failed.
    pub report: Result<Value, String>,
}

/// A response to `community.run` that has invoices.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub struct BillingRun {
    pub at_ms: u64,
    pub node: u64,
    /// The community's name, with which the ids of its assets begin.
    pub community: String,
    /// The month, as in `2026-11`.
    pub month: String,
    /// The month's last epoch.
    pub last_epoch: u64,
    /// Whether the response said that the run is recorded, or the cluster acknowledged its record.
    pub is_recorded: bool,
    pub body: Value,
}
