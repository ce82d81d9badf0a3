//! Fetches the log that a node keeps, and replays it as `gridseal audit` does.

use std::error::Error;
use std::fs::File;

use checkers::history::services::Audit;
use checkers::oracle::comparison::Payload;
use ledger::crypto::jws::base64url_decode;
use ledger::state::archive::EvictionPolicy;
use ledger::{Body, Digest, Entry};
use serde::Deserialize as _;
use serde_json::{Value, json};
use server::audit::record::{self, Record};
use server::audit::replay::Replay;

use crate::clients::workload::client::Client;

/// How many nodes the final checks ask for the log before they give up.
const MAX_ATTEMPTS: usize = 3;

/// Keeps all epochs in memory, so that a replay never uses its scratch file.
const NEVER_EVICT: EvictionPolicy = EvictionPolicy {
    after_epochs: u64::MAX,
    keep_seals: usize::MAX,
    keep_statements: usize::MAX,
};

impl Client {
    /// Makes one audit at a random time. An audit costs as much as a node's whole run.
    pub(super) async fn audit_amid_faults(mut self) {
        self.pause(0..=self.load.busy_until_ms()).await;
        while !self.audit().await {
            self.pause(100..=1_000).await;
        }
    }

    pub(super) async fn audit_finally(&mut self) -> Result<(), String> {
        for _ in 0..MAX_ATTEMPTS {
            if self.audit().await {
                return Ok(());
            }
        }
        self.give_up(format!("{MAX_ATTEMPTS} requests to healthy nodes gave no log"))
    }

    /// Audits a random node. Returns whether it gave its whole log.
    async fn audit(&mut self) -> bool {
        let node = self.service_node();
        let mut chunks: Vec<Value> = Vec::new();
        while chunks.last().is_none_or(|chunk| chunk["last"] == false) {
            match self.ask(node, "audit.log", &json!({"chunk": chunks.len()})).await {
                Some(answer) => chunks.push(answer.body),
                None => return false,
            }
        }

        let mut log = Vec::new();
        let report = replay(&chunks, self.load.cluster, &mut log).map_err(|error| error.to_string());

        let mut history = self.history.lock();
        history.count("audits");
        let audit = Audit {
            at_ms: self.time.now_ms(),
            node,
            log,
            report,
        };
        self.services.lock().audits.push(audit);
        true
    }
}

/// Replays the responses to `audit.log`, trusting only the cluster's id. Adds their entries to `log`, and
/// returns the report.
fn replay(chunks: &[Value], cluster: Digest, log: &mut Vec<(u64, Payload)>) -> Result<Value, Box<dyn Error>> {
    let mut records = Vec::new();
    for chunk in chunks {
        let content = chunk["content"].as_str().and_then(base64url_decode);
        records.extend(record::unpack(&content.ok_or("a chunk is not base64url")?)?);
    }
    for (index, record) in &records {
        if let Some(payload) = payload(record) {
            log.push((*index, payload));
        }
    }

    let genesis = log.iter().find_map(|(_, payload)| {
        let Payload::App(bytes) = payload else { return None };
        match Entry::decode(bytes).ok()?.body {
            Body::Genesis { genesis } | Body::GenesisWithRules { genesis, .. } => Some(genesis),
            _ => None,
        }
    });
    let genesis = genesis.filter(|genesis| genesis.cluster() == cluster);
    let genesis = genesis.ok_or("the log lacks the cluster's genesis")?;

    let mut replay = Replay::new(genesis, File::open("/dev/null")?, NEVER_EVICT);
    for (index, record) in records {
        replay.apply(index, record)?;
    }

    let certified = chunks.last().map_or(&Value::Null, |chunk| &chunk["certified"]);
    let claimed = Vec::from_iter(Option::<(u64, Digest)>::deserialize(certified)?);
    Ok(json!(replay.finish(&claimed)?))
}

/// The log entry of a record. A recovery is none.
fn payload(record: &Record) -> Option<Payload> {
    match record {
        Record::Entry(raft::Payload::Blank) => Some(Payload::Blank),
        Record::Entry(raft::Payload::App(bytes)) => Some(Payload::App(bytes.clone())),
        Record::Entry(raft::Payload::Membership(configs)) => Some(Payload::Membership(configs.clone())),
        Record::Recovery(..) => None,
    }
}
