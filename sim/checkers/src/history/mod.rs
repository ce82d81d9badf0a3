//! The client history of a run: requests, responses and their times.

pub mod market;
pub mod services;
pub mod write_response;

use std::collections::BTreeMap;
use std::fmt;

use crate::history::write_response::WriteResponse;
use serde_json::Value;

/// The time of a request or response. Many events share a millisecond, so the recorder also numbers them: a
/// request must observe every response that was received before it was sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Moment {
    /// Milliseconds since the run began.
    pub ms: u64,
    /// The sequence number among all requests and responses. Moments with equal `ms` and `place` are
    /// concurrent.
    pub place: u64,
}

impl Moment {
    /// A moment whose order within its millisecond is unknown.
    pub const fn at(ms: u64) -> Self {
        Moment { ms, place: 0 }
    }
}

/// A settlement that a client submitted. Its label is unique for its meter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reported {
    /// The meter's id.
    pub meter: String,
    /// The epoch of the value.
    pub epoch: u64,
    /// The energy, in watt-hours.
    pub consumption: i64,
    /// Distinguishes this settlement from all others of its meter.
    pub label: String,
}

impl fmt::Display for Reported {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Reported {
            meter,
            epoch,
            consumption,
            label,
        } = self;
        write!(
            f,
            "the value {label} of {meter} in epoch {epoch} ({consumption} Wh)"
        )
    }
}

/// Returns an asset's own metered statements as clients submitted them, each with its label. Statements of
/// downstream meters, which are in the same journal, are skipped. So are rebookings: under rules 2, closing
/// an epoch reverses each statement that was booked against a different upstream than the epoch's, and books
/// it again.
pub fn reported<'a>(asset: &str, statements: &'a [Value]) -> Vec<(&'a str, &'a Value)> {
    let mut reported = Vec::new();
    let mut reversed = Vec::new();
    let mut zero_energy_co2 = BTreeMap::new();
    for statement in statements {
        let is_own = statement["kind"] == "metered" && statement["meter"] == *asset;
        let Some(label) = statement["label"].as_str().filter(|_| is_own) else {
            continue;
        };
        // The reversal of a 0 Wh statement has no `back` flag. It is recognized by cancelling all the CO2 of
        // its line.
        let co2 = statement["co2eq"].as_i64().unwrap_or(0);
        let cancels_co2 = statement["energy"] == 0 && co2 != 0 && {
            let line = (label, statement["from"].as_str(), statement["to"].as_str());
            let net_co2 = zero_energy_co2.entry(line).or_insert(0);
            *net_co2 += co2;
            *net_co2 == 0
        };
        if statement["back"] == true || cancels_co2 {
            reversed.push(label);
        } else if let Some(place) = reversed.iter().position(|pending| *pending == label) {
            reversed.swap_remove(place);
        } else {
            reported.push((label, statement));
        }
    }
    reported
}

/// The outcome of an operation.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum Outcome {
    /// The outcome is unknown: the operation may have taken effect, or may do so later.
    #[default]
    Unknown,
    /// The operation was acknowledged.
    Done,
    /// The operation definitely did not take effect. Holds the HTTP status and the error code.
    Refused(u16, String),
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Outcome::Unknown => f.write_str("left without a definite response"),
            Outcome::Done => f.write_str("acknowledged"),
            Outcome::Refused(status, code) => write!(f, "refused with {status} {code}"),
        }
    }
}

/// A client's write, including its retries.
#[derive(Clone, Debug, Default)]
pub struct Operation {
    /// The operation's name, which is also the idempotency key of all its retries.
    pub key: String,
    /// Whether the key was sent to the cluster. If not, the request was sent only once, and can be recognized
    /// only by its settlements.
    pub keyed: bool,
    /// `service.action`.
    pub action: String,
    /// Its parameters.
    pub body: Value,
    /// The settlements that it submits, if any.
    pub settles: Vec<Reported>,
    /// When it was first sent.
    pub asked: Moment,
    /// When the response arrived, or the client gave up.
    pub ended: Moment,
    /// Its outcome.
    pub outcome: Outcome,
    /// The parsed response, if the operation was acknowledged.
    pub told: Option<WriteResponse>,
}

/// One request of a user's program that writes.
#[derive(Clone, Debug, Default)]
pub struct ProgramWrite {
    /// The program's name.
    pub program: String,
    /// `service.action`.
    pub action: String,
    /// The signer and nonce by which the ledger recognizes a retry. `None` if it is unsigned and has no
    /// idempotency key.
    pub id: Option<([u8; 32], [u8; 16])>,
    /// The settlements that it adds.
    pub settles: Vec<Reported>,
    /// When it was sent.
    pub asked_ms: u64,
    /// Its outcome.
    pub outcome: Outcome,
    /// The log index in the response.
    pub index: Option<u64>,
}

/// An interval in which a client waited at a node for the response to a settlement, whether or not one came.
#[derive(Clone, Copy, Debug)]
pub struct Wait {
    /// The node that received the request.
    pub node: u64,
    /// When the request was sent.
    pub since_ms: u64,
    /// When the response arrived, or the client moved to another node.
    pub until_ms: u64,
}

/// A retry of an operation that had already been answered.
#[derive(Clone, Debug, PartialEq)]
pub struct Repeat {
    /// Its idempotency key.
    pub key: String,
    /// When the retry was answered.
    pub at_ms: u64,
    /// The node that answered the retry.
    pub node: u64,
    /// The first response: the HTTP status, and the body without the fields that may differ.
    pub first: (u16, Value),
    /// The response to the retry, in the same form.
    pub again: (u16, Value),
}

/// A read of a journal.
#[derive(Clone, Debug, Default)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub struct Read {
    /// The node that answered.
    pub node: u64,
    /// Whether this was a local read, which may be stale.
    pub local: bool,
    /// When the node's process started, if that process had reported ready before this local read.
    pub ready_since: Option<Moment>,
    /// The asset whose journal was read.
    pub asset: String,
    pub epoch: u64,
    pub asked: Moment,
    pub answered: Moment,
    /// The labels of the metered statements in it, in order.
    pub labels: Vec<String>,
    /// How many statements the newest seal covers.
    pub watermark: u64,
    /// All statements of the sealed prefix, as returned.
    pub sealed: Vec<Value>,
}

/// A linearizable read that a node refused because it knew no leader, and so could not confirm that its state
/// was current.
#[derive(Clone, Copy, Debug)]
pub struct RefusedRead {
    /// The node that refused.
    pub node: u64,
    /// When the read was sent.
    pub asked: Moment,
    /// When the refusal arrived.
    pub answered: Moment,
}

/// A response that contains a seal's digest.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub struct SealSeen {
    /// When it was answered, in virtual milliseconds.
    pub at_ms: u64,
    pub node: u64,
    /// The sealed asset.
    pub asset: String,
    pub epoch: u64,
    pub version: u64,
    pub digest: String,
    /// The index of the seal's block, if the response included the node's own token for the seal.
    pub token: Option<u64>,
}

/// A read request and its response.
#[derive(Clone, Debug, PartialEq)]
pub struct Query {
    /// `service.action`.
    pub action: String,
    /// The request's parameters.
    pub params: Value,
    /// The response body.
    pub body: Value,
}

/// The credential that a reader presented.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Credential {
    /// No token.
    Missing,
    /// A token for another cluster, or one that was altered.
    Invalid,
    /// A token for this cluster.
    Token {
        /// The public key that signed it.
        key: [u8; 32],
        /// Its last valid moment, in the ledger's time.
        expires_ms: u64,
    },
}

/// A read of a jointly founded cluster that was answered or refused.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub struct PrivateRead {
    pub node: u64,
    /// Whether it had `consistency=local`.
    pub local: bool,
    pub credential: Credential,
    pub asked: Moment,
    pub answered: Moment,
    /// The HTTP status.
    pub status: u16,
    pub query: Query,
}

/// A node's final state, as its API returns it during the final checks.
#[derive(Clone, Debug, Default)]
pub struct Shown {
    /// `cluster.status`.
    pub status: Value,
    /// `cluster.blocks`, all of them.
    pub blocks: Vec<Value>,
    /// `balancing.journal` by asset and epoch.
    pub journals: BTreeMap<(String, u64), Value>,
    /// `balancing.proof` by asset, epoch and version.
    pub proofs: BTreeMap<(String, u64, u64), Value>,
    /// All contracts.
    pub contracts: Vec<Value>,
    /// Its metrics, by name.
    pub metrics: BTreeMap<String, u64>,
    /// The other queries of the final checks, with their responses.
    pub asked: Vec<Query>,
}

/// Everything that the clients observed in a run.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// The writes, in order of completion.
    pub operations: Vec<Operation>,
    /// The intervals in which clients waited, in order of completion.
    pub waits: Vec<Wait>,
    /// The retries of answered operations, in order of response.
    pub repeats: Vec<Repeat>,
    /// The journal reads, in order of response.
    pub reads: Vec<Read>,
    /// The reads of a jointly founded cluster, in order of response.
    pub private_reads: Vec<PrivateRead>,
    /// The refused linearizable reads, in order of response.
    pub refused_reads: Vec<RefusedRead>,
    /// The seal digests that clients received, in order of response.
    pub seals: Vec<SealSeen>,
    /// Responses that no node should ever give, each as a time and a message.
    pub oddities: Vec<(u64, String)>,
    /// Every process start, as the node and the time in milliseconds. Empty if starts were not recorded.
    pub began: Vec<(u64, u64)>,
    /// The final state of every node.
    pub shown: BTreeMap<u64, Shown>,
    /// Event counters, by name.
    pub counts: BTreeMap<&'static str, u64>,
    /// The current phase of the workload.
    pub phase: String,
    /// The number of moments issued so far.
    pub moments: u64,
}

impl History {
    /// Returns a new moment that is ordered after all earlier ones.
    pub fn moment(&mut self, now_ms: u64) -> Moment {
        self.moments += 1;
        Moment {
            ms: now_ms,
            place: self.moments,
        }
    }

    /// When the last operation or read was answered, in milliseconds.
    pub(crate) fn last_ms(&self) -> u64 {
        let operations = self.operations.iter().map(|operation| operation.ended);
        let reads = self.reads.iter().map(|read| read.answered);
        operations.chain(reads).max().unwrap_or_default().ms
    }

    /// Increments an event counter.
    pub fn count(&mut self, what: &'static str) {
        *self.counts.entry(what).or_default() += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn moments_are_strictly_ordered_and_counters_accumulate() {
        let mut history = History::default();
        let moments = [3, 3, 4].map(|ms| history.moment(ms));
        assert!(moments.is_sorted_by(|a, b| a < b), "{moments:?}");
        assert_eq!(moments.map(|moment| moment.ms), [3, 3, 4]);
        history.count("a");
        history.count("a");
        history.count("b");
        assert_eq!(history.counts, [("a", 2), ("b", 1)].into());
    }

    #[test]
    fn a_statement_rebooked_to_another_upstream_and_back_is_reported_once() {
        let line = |upstream: &str, energy: u64, co2: i64, back: bool| {
            let mut line =
                json!({"kind": "metered", "meter": "m", "label": "a", "from": upstream, "to": "m"});
            line["energy"] = energy.into();
            line["co2eq"] = co2.into();
            line["back"] = back.into();
            line
        };
        for (energy, back) in [(0, false), (5, true)] {
            let reversal = |upstream| line(upstream, energy, -7, back);
            let journal = [
                line("east", energy, 7, false),
                reversal("east"),
                line("west", energy, 7, false),
                reversal("west"),
                line("east", energy, 7, false),
            ];
            assert_eq!(reported("m", &journal), [("a", &journal[0])], "{energy} Wh");
            assert_eq!(reported("m", &[&journal[..1], &journal[..1]].concat()).len(), 2);
        }
    }
}
