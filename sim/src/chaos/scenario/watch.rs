//! Polls real nodes for what the simulator reads from their memory: roles, blocks, certificates and
//! deliveries.

use std::cell::RefCell;

use checkers::Checker;
use checkers::Violation;
use checkers::consensus::agreement::{BlockComparison, BlockDigests};
use checkers::evidence::Evidence;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::chaos::monitor::{Observations, POLL_INTERVAL, TIMEOUT};
use crate::clients::workload::http::Http;
use crate::faults::timeline::{self, EventKind, Role};
use crate::outcome::deliveries::Deliveries;
use crate::support::trace::{self, Origin};

/// The most blocks or contracts that one request asks for.
const PAGE_SIZE: usize = 1_000;

/// How often one poll reads the deliveries of a node that keeps making blocks meanwhile.
const MAX_READINGS: usize = 5;

/// An item of `cluster.blocks`.
#[derive(Deserialize)]
struct Block {
    index: u64,
    digest: String,
    /// The number of its seals.
    count: u64,
    certified: bool,
}

/// What the polls of all nodes have shown.
#[derive(Default)]
pub(super) struct Seen {
    pub(super) observations: Observations,
    pub(super) deliveries: Deliveries,
    blocks: BlockDigests<String>,
}

impl Seen {
    /// Compares a node's block with that of the others. Returns the number of seals that it is the first to
    /// have.
    fn compare(&mut self, at_ms: u64, node: u64, block: &Block) -> u64 {
        let digest = block.digest.clone();
        match self.blocks.compare(node, block.index, digest, block.count) {
            BlockComparison::First => return block.count,
            BlockComparison::Equal => {}
            BlockComparison::Differs(what) => self.observations.violations.push(Violation {
                at_ms,
                checker: Checker::Agreement,
                what,
            }),
        }
        0
    }

    pub(super) fn evidence(&self) -> Evidence {
        let seals = self.blocks.seals_compared();

        let mut evidence = Evidence::default();
        evidence.add(Checker::Agreement, seals, "seal(s) compared between nodes");
        evidence.add(
            Checker::Alarm,
            self.observations.polls,
            "status response(s) without an alarm",
        );
        evidence.seals_compared = seals;
        evidence
    }
}

/// What the timeline has about a node's current process.
#[derive(Default)]
struct Recorded {
    role: Option<(Role, u64)>,
    alarms: usize,
    newest: Option<u64>,
    certified: Option<u64>,
    /// The status's newest block when blocks and deliveries were last read.
    status_block: Value,
}

/// Watches one node.
pub(super) struct Watch<'a> {
    node: u64,
    http: Http,
    seen: &'a RefCell<Seen>,
    recorded: Recorded,
    /// How many events of the timeline have been read.
    cursor: usize,
}

impl<'a> Watch<'a> {
    pub(super) fn new(node: u64, http: Http, seen: &'a RefCell<Seen>) -> Self {
        Watch {
            node,
            http,
            seen,
            recorded: Recorded::default(),
            cursor: 0,
        }
    }

    /// Polls until cancelled.
    pub(super) async fn run(&mut self) {
        loop {
            self.poll().await;
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Records what has changed. Returns `None` if the node didn't answer.
    pub(super) async fn poll(&mut self) -> Option<()> {
        self.notice_new_process();
        let status = self.read("cluster.status", json!({})).await?;
        self.record_status(&status);
        if status["newest_block"] == self.recorded.status_block
            && self.recorded.certified == self.recorded.newest
        {
            return Some(());
        }

        // Blocks and deliveries take separate requests. They belong together only if the node had the same
        // newest block before and after the deliveries were read.
        let mut newest_before = status["newest_block"]["index"].as_u64();
        for _ in 0..MAX_READINGS {
            let delivered_wh = self.read_deliveries().await?;
            let blocks = self.read_blocks().await?;

            let newest = blocks.last().map(|block| block.index);
            if newest == newest_before {
                self.record_blocks(&blocks, delivered_wh);
                self.recorded.status_block = status["newest_block"].clone();
                break;
            }
            newest_before = newest;
        }
        Some(())
    }

    /// Forgets what was recorded if the node's process has ended or started since the last call, and returns
    /// whether it has.
    fn notice_new_process(&mut self) -> bool {
        let mut has_changed = false;
        timeline::read_new(&mut self.cursor, |event| {
            has_changed |= event.who == Origin::Node(self.node)
                && matches!(
                    event.what,
                    EventKind::Up | EventKind::Down | EventKind::Stopped(_)
                );
        });
        if has_changed {
            self.recorded = Recorded::default();
        }
        has_changed
    }

    async fn read(&mut self, action: &str, body: Value) -> Option<Value> {
        let local = format!("{action}?consistency=local");
        let response = self
            .http
            .call(self.node, &local, None, &body, TIMEOUT)
            .await
            .ok()?;

        // The last response of a killed process would make it look alive.
        if self.notice_new_process() || response.status != 200 {
            return None;
        }
        Some(response.body)
    }

    async fn read_deliveries(&mut self) -> Option<i64> {
        let mut delivered_wh = 0;
        let mut offset = 0;
        loop {
            let page = self
                .read("contract.list", json!({"offset": offset, "limit": PAGE_SIZE}))
                .await?;
            let contracts = page.as_array()?;
            delivered_wh += contracts
                .iter()
                .filter_map(|contract| contract["balanced"].as_i64())
                .sum::<i64>();
            if contracts.len() < PAGE_SIZE {
                return Some(delivered_wh);
            }
            offset += PAGE_SIZE;
        }
    }

    /// Reads the blocks from the newest certified one on.
    async fn read_blocks(&mut self) -> Option<Vec<Block>> {
        let mut blocks: Vec<Block> = Vec::new();
        loop {
            let from = blocks
                .last()
                .map(|last| last.index + 1)
                .or(self.recorded.certified);
            let page = self
                .read(
                    "cluster.blocks",
                    json!({"from": from.unwrap_or(0), "limit": PAGE_SIZE}),
                )
                .await?;
            let page: Vec<Block> = serde_json::from_value(page).ok()?;
            let is_last = page.len() < PAGE_SIZE;
            blocks.extend(page);
            if is_last {
                return Some(blocks);
            }
        }
    }

    fn record_status(&mut self, status: &Value) {
        let (at_ms, _) = trace::current();
        self.seen
            .borrow_mut()
            .observations
            .record(at_ms, self.node, status);

        let role = Role::of(self.node, status["leader"].as_u64());
        let term = status["term"].as_u64().unwrap_or(0);
        if self.recorded.role.replace((role, term)) != Some((role, term)) {
            timeline::note_of(self.node, EventKind::Role { role, term });
        }

        let alarms = status["alarms"].as_array().into_iter().flatten();
        for alarm in alarms.filter_map(Value::as_str).skip(self.recorded.alarms) {
            timeline::note_of(self.node, EventKind::Alarm(alarm.to_owned()));
            self.recorded.alarms += 1;
        }
    }

    fn record_blocks(&mut self, blocks: &[Block], delivered_wh: i64) {
        let (at_ms, _) = trace::current();
        let who = Origin::Node(self.node);
        let mut seen = self.seen.borrow_mut();
        seen.deliveries.note(at_ms, self.node, delivered_wh);

        for block in blocks
            .iter()
            .filter(|block| Some(block.index) > self.recorded.newest)
        {
            let new_seals = seen.compare(at_ms, self.node, block);
            timeline::add(
                at_ms,
                who,
                EventKind::NewestBlock {
                    index: block.index,
                    digest: block.digest.clone(),
                    new_seals,
                },
            );
        }

        let newest = blocks.last().map(|block| block.index);
        let certified = blocks
            .iter()
            .rfind(|block| block.certified)
            .map(|block| block.index);
        if (certified, newest) != (self.recorded.certified, self.recorded.newest)
            && let Some((certified, newest)) = certified.zip(newest)
        {
            timeline::add(at_ms, who, EventKind::Certified(certified, newest));
        }
        self.recorded.newest = newest;
        self.recorded.certified = certified;
    }
}

#[cfg(test)]
mod tests {
    use phrases::{Only, phrase};

    use super::*;

    #[test]
    fn a_seal_counts_as_compared_only_if_another_node_has_the_same_digest() {
        let mut seen = Seen::default();
        for (node, index, digest, new_seals) in [
            (1, 5, "a", 3),
            (2, 5, "a", 0),
            (1, 7, "b", 3),
            (1, 7, "b", 0),
            (2, 7, "c", 0),
        ] {
            let block = Block {
                index,
                digest: digest.to_owned(),
                count: 3,
                certified: false,
            };
            assert_eq!(seen.compare(0, node, &block), new_seals);
        }

        assert_eq!(seen.evidence().seals_compared, 3);
        let violations = Vec::from_iter(
            seen.observations
                .violations
                .iter()
                .map(|violation| violation.what.as_str()),
        );
        assert_eq!(
            violations,
            [Only(phrase!("block 7 has the digest c on n2, but b on n1"))]
        );
    }
}
