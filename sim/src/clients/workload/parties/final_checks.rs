//! After the faults: every node accepts a signed write, the nodes seal by themselves, and each shows its
//! state to an auditor.

use std::collections::BTreeSet;
use std::time::Duration;

use checkers::history::Shown;
use gridseal_client::reader_token;
use ledger::{Action, Epoch, Timestamp};
use serde_json::{Value, json};

use super::client::{Client, is_definite};
use super::directory::{Holder, id};
use super::writes::policy;
use crate::clients::workload::http::items;
use crate::clients::workload::rest::{Goal, Rest};
use crate::clients::workload::roster::listed_members;
use crate::clients::workload::{DONE, IN_FLIGHT_MS};

const METER: &str = "grid/final";
/// A token's lifetime, in milliseconds. Clocks jump by hours at most.
const TOKEN_LIFETIME_MS: u64 = 12 * 3_600_000;

impl Client {
    /// Runs the final checks. Only the run's time limit bounds their waits.
    pub(super) async fn final_checks(mut self, rest: &Rest) -> Result<(), String> {
        self.phase("the membership matches the admins' orders");
        while !self.membership_converged().await {
            self.pause(50..=200).await;
        }

        self.phase("every node accepts a signed write");
        self.submit_as_admins(&policy(true, 0)).await?;
        let epoch = self.write_on_every_node().await?;

        self.phase("the nodes seal by the policy");
        let params = json!({"assetId": METER, "epoch": epoch});
        let node = self.healthy_nodes()[0];
        while self.read_as_auditor(node, "balancing.isSealed", &params).await? != true {
            self.pause(200..=400).await;
        }

        self.submit_as_admins(&policy(false, 0)).await?;
        let drain_ms = self.load.request_ms + IN_FLIGHT_MS;
        rest.wait(Goal::Drained, Duration::from_millis(drain_ms)).await;

        self.phase("every node shows the same to an auditor, and every block is certified");
        let healthy = self.healthy_nodes();
        for (position, node) in (0..).zip(&healthy) {
            let is_in_share = |epoch| epoch % healthy.len() as u64 == position;
            let shown = self.collect(*node, is_in_share).await?;
            self.history.lock().shown.insert(*node, shown);
        }

        self.phase(DONE);
        Ok(())
    }

    /// Reports a value through each healthy node. Returns the epoch of the last one.
    async fn write_on_every_node(&mut self) -> Result<Option<Epoch>, String> {
        let mut epoch = None;
        for (position, node) in self.members().into_iter().enumerate() {
            if !self.healthy_nodes().contains(&node) {
                continue;
            }

            let value = self.value(id(METER), 1);
            self.submit_until_accepted_from(position, Holder::Grid, &value)
                .await?;
            if let Action::Settle { settlements } = value {
                epoch = settlements.first().map(|settlement| settlement.epoch);
            }
        }
        Ok(epoch)
    }

    fn phase(&self, what: &str) {
        self.history.lock().phase = what.to_owned();
    }

    fn healthy_nodes(&self) -> Vec<u64> {
        let mut members = self.members();
        let roster = self.load.roster.lock();
        members.retain(|node| !self.load.excused.contains(node) && !roster.halted.contains(node));
        members
    }

    /// Whether a leader has exactly the members of the roster.
    async fn membership_converged(&mut self) -> bool {
        let expected = self.load.members();
        for node in &expected {
            let Ok(status) = self.call(*node, "cluster.status", &json!({})).await else {
                continue;
            };
            if status.body["leader"] == *node && listed_members(&status.body) == expected {
                return true;
            }
        }
        false
    }

    /// Reads with the auditor's token until the node responds.
    async fn read_as_auditor(&mut self, node: u64, action: &str, params: &Value) -> Result<Value, String> {
        if self.http.token.is_none() {
            let expires = Timestamp::ZERO.plus(self.directory.borrow().now_ms + TOKEN_LIFETIME_MS);
            let key = self.signer(Holder::Grid).key;
            self.http.token = Some(reader_token::issue(&key, self.load.cluster, expires));
        }

        loop {
            match self.call(node, action, params).await.ok().filter(is_definite) {
                Some(response) if matches!(response.status, 200 | 404) => return Ok(response.body),
                Some(response) => {
                    return Err(format!(
                        "n{node} refused {action} {params} to an auditor: {response}"
                    ));
                }
                None => self.pause(50..=200).await,
            }
        }
    }

    /// Reads a node's final state, including the journals of all meters with reported values and the proofs
    /// for its share of the epochs.
    async fn collect(&mut self, node: u64, is_in_share: impl Fn(u64) -> bool) -> Result<Shown, String> {
        let none = json!({});
        let mut shown = Shown {
            blocks: self.await_certified_blocks(node).await?,
            status: self.read_as_auditor(node, "cluster.status", &none).await?,
            contracts: items(&self.read_as_auditor(node, "contract.list", &none).await?).to_vec(),
            ..Shown::default()
        };

        let mut journals = BTreeSet::new();
        for operation in &self.history.lock().operations {
            journals.extend(
                operation
                    .settles
                    .iter()
                    .map(|value| (value.epoch, value.meter.clone())),
            );
        }

        // The node has just proved that it is up to date, so these reads are local and need no heartbeat
        // round each.
        for (epoch, asset) in journals {
            let params = json!({"assetId": asset, "epoch": epoch});
            let action = "balancing.journal?consistency=local";
            let journal = self.read_as_auditor(node, action, &params).await?;
            if is_in_share(epoch)
                && let Some(version) = journal["version"].as_u64()
            {
                let action = "balancing.proof?consistency=local";
                let proof = self.read_as_auditor(node, action, &params).await?;
                shown.proofs.insert((asset.clone(), epoch, version), proof);
                self.history.lock().count("a proof checked");
            }
            shown.journals.insert((asset, epoch), journal);
        }
        Ok(shown)
    }

    /// Returns a node's blocks once the newest is certified.
    async fn await_certified_blocks(&mut self, node: u64) -> Result<Vec<Value>, String> {
        let all = json!({"limit": 1_000});
        loop {
            self.pause(50..=100).await;
            let list = self.read_as_auditor(node, "cluster.blocks", &all).await?;
            let blocks = items(&list);
            if blocks.last().is_some_and(|newest| newest["certified"] == true) {
                return Ok(blocks.to_vec());
            }
        }
    }
}
