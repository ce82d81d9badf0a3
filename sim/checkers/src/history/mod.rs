//! The client history of a run: requests, responses and their times.

pub mod write_response;

use std::collections::BTreeMap;

use crate::history::write_response::WriteResponse;
use serde_json::Value;

/// When a client asked or heard something. Many things happen in one millisecond; whoever wrote them down knows which
/// came first, and what was heard before another question was asked must be seen by who answers that.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Moment {
    /// Milliseconds since the run began.
    pub ms: u64,
    /// Its place among all that was asked and heard. Moments of one millisecond and one place count as simultaneous.
    pub place: u64,
}

impl Moment {
    /// All of a millisecond, where nobody knows more.
    pub const fn at(ms: u64) -> Self {
        Moment { ms, place: 0 }
    }
}

/// One settlement that a client reported, under a label that no other of its meter has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reported {
    /// Whose.
    pub meter: String,
    /// For when.
    pub epoch: u64,
    /// How much, in watt-hours.
    pub consumption: i64,
    /// Tells it from all others of its meter.
    pub label: String,
}

/// An asset's own metered statements as they were reported, each with its label; those of meters below it are in its journal, too. Under rules 2
/// a closing moves what has not the upstream of the epoch: it takes it back and books it anew.
pub fn reported<'a>(asset: &str, statements: &'a [Value]) -> Vec<(&'a str, &'a Value)> {
    let (mut reported, mut moving, mut empty) = (Vec::new(), Vec::new(), BTreeMap::new());
    for statement in statements {
        let own = statement["kind"] == "metered" && statement["meter"] == *asset;
        let Some(label) = statement["label"].as_str().filter(|_| own) else {
            continue;
        };
        // Of 0 Wh only the CO2 is taken back, which needs no mark: all that the line has.
        let co2 = statement["co2eq"].as_i64().unwrap_or(0);
        let undoes = statement["energy"] == 0 && co2 != 0 && {
            let line = (label, statement["from"].as_str(), statement["to"].as_str());
            let has = empty.entry(line).or_insert(0);
            *has += co2;
            *has == 0
        };
        if statement["back"] == true || undoes {
            moving.push(label);
        } else if let Some(place) = moving.iter().position(|moved| *moved == label) {
            moving.swap_remove(place);
        } else {
            reported.push((label, statement));
        }
    }
    reported
}

/// What became of an operation.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum Outcome {
    /// No one knows: it may have been done, or may yet be.
    #[default]
    Unknown,
    /// Done.
    Done,
    /// Certainly not done, and why: HTTP's number and the code.
    Refused(u16, String),
}

/// Something a client wanted.
#[derive(Clone, Debug, Default)]
pub struct Operation {
    /// What it is called, and its idempotency key: whoever retries it uses the same.
    pub key: String,
    /// Whether that was told to the cluster. If not, it was asked once, and only what it settles can be told again.
    pub keyed: bool,
    /// `service.action`.
    pub action: String,
    /// Its parameters.
    pub body: Value,
    /// What it settles, if it does.
    pub settles: Vec<Reported>,
    /// When it was first asked.
    pub asked: Moment,
    /// When it was answered, or given up.
    pub ended: Moment,
    /// What became of it.
    pub outcome: Outcome,
    /// What more was told of it, if it was done.
    pub told: Option<WriteResponse>,
}

/// A time for which a client waited at a node for a settlement, answered or not.
#[derive(Clone, Copy, Debug)]
pub struct Wait {
    /// At which node.
    pub node: u64,
    /// When it asked.
    pub since_ms: u64,
    /// When it was answered, or asked elsewhere.
    pub until_ms: u64,
}

/// An answered operation that was sent once more.
#[derive(Clone, Debug, PartialEq)]
pub struct Repeat {
    /// Its idempotency key.
    pub key: String,
    /// When it was answered again.
    pub at_ms: u64,
    /// By which node.
    pub node: u64,
    /// What it had been answered: HTTP's number, and the body but for what may differ.
    pub first: (u16, Value),
    /// What it was answered again.
    pub again: (u16, Value),
}

/// A read of a journal.
#[derive(Clone, Debug, Default)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub struct Read {
    /// Which node answered.
    pub node: u64,
    /// Whether what the node itself knows was enough, as old as it may be.
    pub local: bool,
    /// Since when the node had run that had said before a local read that it was ready.
    pub ready_since: Option<Moment>,
    /// Whose journal.
    pub asset: String,
    pub epoch: u64,
    pub asked: Moment,
    pub answered: Moment,
    /// The labels of the metered statements in it, in order.
    pub labels: Vec<String>,
    /// How many statements the newest seal covers.
    pub watermark: u64,
    /// All statements of the sealed prefix, as shown.
    pub sealed: Vec<Value>,
}

/// A linearizable read that was refused by a node that knew of no leader: it could not say how things stand.
#[derive(Clone, Copy, Debug)]
pub struct RefusedRead {
    /// Which node.
    pub node: u64,
    /// When it was asked.
    pub asked: Moment,
    /// When it refused.
    pub answered: Moment,
}

/// An answer that names a seal's digest.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub struct SealSeen {
    /// When it was answered, in virtual milliseconds.
    pub at_ms: u64,
    pub node: u64,
    /// Whose seal.
    pub asset: String,
    pub epoch: u64,
    pub version: u64,
    pub digest: String,
    /// The block for whose seal the node gave its own token as well, if it did.
    pub token: Option<u64>,
}

/// A question, and its answer.
#[derive(Clone, Debug, PartialEq)]
pub struct Query {
    /// `service.action`.
    pub action: String,
    /// Of what.
    pub params: Value,
    /// The answer's body.
    pub body: Value,
}

/// What a reader presented.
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
    /// HTTP's number.
    pub status: u16,
    pub query: Query,
}

/// What a node shows when all is over.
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
    /// What it tells whoever watches it, by name.
    pub metrics: BTreeMap<String, u64>,
    /// What else it was asked, and what it answered.
    pub asked: Vec<Query>,
}

/// Everything that was seen.
#[derive(Clone, Debug, Default)]
pub struct History {
    /// In the order in which they ended.
    pub operations: Vec<Operation>,
    /// In the order in which they ended.
    pub waits: Vec<Wait>,
    /// In the order in which they were answered.
    pub repeats: Vec<Repeat>,
    /// In the order in which they were answered.
    pub reads: Vec<Read>,
    /// In the order in which they were answered.
    pub private_reads: Vec<PrivateRead>,
    /// In the order in which they were refused.
    pub refused_reads: Vec<RefusedRead>,
    /// In the order in which they were answered.
    pub seals: Vec<SealSeen>,
    /// Answers no node should give: when, and what.
    pub oddities: Vec<(u64, String)>,
    /// The nodes whose processes began, and when, in milliseconds; empty if nobody noted it.
    pub began: Vec<(u64, u64)>,
    /// What every node shows when all is over.
    pub shown: BTreeMap<u64, Shown>,
    /// How often there was what.
    pub counts: BTreeMap<&'static str, u64>,
    /// How far the clients came: what they are at now.
    pub phase: String,
    /// How many moments there were.
    pub moments: u64,
}

impl History {
    /// This moment, behind all before it.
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

    /// Counts something.
    pub fn count(&mut self, what: &'static str) {
        *self.counts.entry(what).or_default() += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn moments_follow_one_another_and_what_is_counted_adds_up() {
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
    fn what_moves_to_another_upstream_and_back_is_reported_once() {
        let line = |upstream: &str, energy: u64, co2: i64, back: bool| {
            let mut line =
                json!({"kind": "metered", "meter": "m", "label": "a", "from": upstream, "to": "m"});
            line["energy"] = energy.into();
            line["co2eq"] = co2.into();
            line["back"] = back.into();
            line
        };
        for (energy, back) in [(0, false), (5, true)] {
            let taken_back = |upstream| line(upstream, energy, -7, back);
            let journal = [
                line("east", energy, 7, false),
                taken_back("east"),
                line("west", energy, 7, false),
                taken_back("west"),
                line("east", energy, 7, false),
            ];
            assert_eq!(reported("m", &journal), [("a", &journal[0])], "{energy} Wh");
            assert_eq!(reported("m", &[&journal[..1], &journal[..1]].concat()).len(), 2);
        }
    }
}
