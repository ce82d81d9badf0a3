//! Reads what `--log` and `--history` have recorded of a run.

use std::collections::{BTreeMap, BTreeSet};

use phrases::{Says as _, phrase};
use serde_json::Value;

/// A node's log line about a log index or a term.
#[derive(Clone, Copy)]
pub(super) struct Line {
    pub(super) at_ms: u64,
    pub(super) node: u64,
    pub(super) number: u64,
}

/// One attempt of a client to write.
pub(super) struct Write {
    pub(super) node: u64,
    pub(super) sent_ms: u64,
    pub(super) ended_ms: u64,
    /// `None` without a response.
    pub(super) status: Option<u64>,
}

/// All lists are in chronological order.
#[derive(Default)]
pub(super) struct Records {
    /// The entries with requests that nodes applied.
    pub(super) applied: Vec<Line>,
    /// Those of them that made a block.
    pub(super) blocks: Vec<Line>,
    /// Those of the blocks that have seals.
    pub(super) sealing_blocks: Vec<Line>,
    pub(super) certified: Vec<Line>,
    /// The terms whose leader a node learned of.
    pub(super) leaders: Vec<Line>,
    /// When processes had finished starting.
    pub(super) starts: Vec<Line>,
    pub(super) writes: Vec<Write>,
    /// By epoch: the blocks that the responses to its seals name.
    pub(super) blocks_of_epochs: BTreeMap<u64, BTreeSet<u64>>,
    /// By epoch: the log index of its last meter value.
    pub(super) last_values: BTreeMap<u64, u64>,
    /// The log index of the change of the price.
    pub(super) change: Option<u64>,
}

impl Records {
    pub(super) fn read(log: &str, history: &str) -> Self {
        let mut records = Records::default();
        let mut attempts = BTreeSet::new();
        for text in log.lines() {
            let mut words = text.split_whitespace();
            let Some(Ok(at_ms)) = words.next().map(|time| time.replace('.', "").parse::<u64>()) else {
                continue;
            };
            match Vec::from_iter(words.take(5))[..] {
                ["client", key, "sends", "to", node] => {
                    attempts.extend(node_id(node).map(|node| (at_ms, node, key)));
                }
                [who, ..] => {
                    if let Some(node) = node_id(who) {
                        records.add_line(at_ms, node, text);
                    }
                }
                [] => {}
            }
        }

        for text in history.lines() {
            let request: Value = serde_json::from_str(text).expect(text);
            records.add_seal(&request);
            records.add_input(&request);

            // The history also has reads, and the copies that a client sends to a second node.
            let number = |field: &str| request[field].as_u64().expect(text);
            let key = request["key"].as_str().unwrap_or_default();
            if attempts.contains(&(number("sent_ms"), number("node"), key)) {
                records.writes.push(Write {
                    node: number("node"),
                    sent_ms: number("sent_ms"),
                    ended_ms: number("ended_ms"),
                    status: request["status"].as_u64(),
                });
            }
        }
        records
    }

    fn add_line(&mut self, at_ms: u64, node: u64, text: &str) {
        let line = |name: &str| {
            let number = field(text, name).expect(text);
            Line { at_ms, node, number }
        };

        if text.says(phrase!("state_machine: applied index=")) {
            self.applied.push(line("index"));
            if let Some(seals) = field(text, "results") {
                self.blocks.push(line("index"));
                self.sealing_blocks.extend((seals > 0).then(|| line("index")));
            }
        } else if text.says(phrase!("state_machine: certified index=")) {
            self.certified.push(line("index"));
        } else if text.contains("replica::leader_log:") {
            self.leaders.push(line("term"));
        } else if text.says(phrase!("services: started node=")) {
            self.starts.push(line("node"));
        }
    }

    fn add_seal(&mut self, request: &Value) {
        if request["action"] == "balancing.sealEpoch"
            && let Some(epoch) = request["request"]["epoch"].as_u64()
            && let Some(block) = request["response"]["block"].as_u64()
        {
            self.blocks_of_epochs.entry(epoch).or_default().insert(block);
        }
    }

    fn add_input(&mut self, request: &Value) {
        let Some(index) = request["response"]["index"].as_u64() else {
            return;
        };

        if request["action"] == "contract.replace" {
            self.change = Some(index);
        }
        if request["action"] == "balancing.addSettlements"
            && let Some(epoch) = request["request"][0]["epoch"].as_u64()
        {
            let last = self.last_values.entry(epoch).or_default();
            *last = index.max(*last);
        }
    }

    /// The earliest and the latest block that can be the epoch's first after an input in this entry. The
    /// records don't show whether a seal of the same entry came before or after it.
    pub(super) fn blocks_after(&self, epoch: u64, index: u64) -> [u64; 2] {
        let first_from = |index| self.blocks_of_epochs[&epoch].range(index..).next().copied();
        let earliest = first_from(index).expect("a seal");
        [earliest, first_from(index + 1).unwrap_or(earliest)]
    }
}

/// Reads `n3` or `n3:`.
fn node_id(word: &str) -> Option<u64> {
    word.strip_prefix('n')?.trim_end_matches(':').parse().ok()
}

fn field(text: &str, name: &str) -> Option<u64> {
    let (_, rest) = text.split_once(&format!(" {name}="))?;
    rest.split(' ').next()?.parse().ok()
}
