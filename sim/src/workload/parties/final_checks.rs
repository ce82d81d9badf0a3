//! After the faults: every node accepts a signed write, the nodes seal by themselves, and each shows its state to an auditor.

use std::collections::BTreeSet;

use checkers::history::Shown;
use ledger::{Action, Timestamp};
use serde_json::{Value, json};
use server::keys::reader_token;

use super::client::{Client, is_definite};
use super::directory::{Holder, id};
use super::writes::policy;

const METER: &str = "grid/final";
/// A token's life, in milliseconds. Clocks jump by hours at most.
const TOKEN_MS: u64 = 12 * 3_600_000;
/// How long after `timing.request_ms` a request that its client gave up may still take effect, in milliseconds.
const STRAGGLERS_MS: u64 = 2_000;

impl Client {
    /// The run's time limit bounds every wait.
    pub(super) async fn final_checks(mut self) -> Result<(), String> {
        self.phase("the membership matches the admins' orders");
        while !self.has_its_members().await {
            self.pause(50..=200).await;
        }
        self.phase("every node accepts a signed write");
        self.by_admins(&policy(true, 0)).await?;
        let mut epoch = None;
        for (place, node) in self.members().into_iter().enumerate() {
            if self.healthy().contains(&node) {
                let value = self.value(id(METER), 1);
                self.insist_from(place, Holder::Grid, &value).await?;
                if let Action::Settle { settlements } = value {
                    epoch = settlements.first().map(|settlement| settlement.epoch);
                }
            }
        }
        self.phase("the nodes seal by the policy");
        let (place, node) = (json!({"assetId": METER, "epoch": epoch}), self.healthy()[0]);
        while self.audit(node, "balancing.isSealed", &place).await? != true {
            self.pause(200..=400).await;
        }
        self.by_admins(&policy(false, 0)).await?;
        let settled_ms = self.load.request_ms + STRAGGLERS_MS;
        self.pause(settled_ms..=settled_ms).await;
        self.phase("every node shows the same to an auditor, and every block is certified");
        let healthy = self.healthy();
        for (place, node) in (0..).zip(&healthy) {
            let shown = self
                .collect(*node, |epoch| epoch % healthy.len() as u64 == place)
                .await?;
            self.history.lock().shown.insert(*node, shown);
        }
        self.phase("done");
        Ok(())
    }

    fn phase(&self, what: &str) {
        self.history.lock().phase = what.to_owned();
    }

    fn healthy(&self) -> Vec<u64> {
        let mut members = self.members();
        let roster = self.load.roster.lock();
        members.retain(|node| !self.load.excused.contains(node) && !roster.halted.contains(node));
        members
    }

    /// Whether a leader has exactly the members of the roster.
    async fn has_its_members(&mut self) -> bool {
        let wanted = self.members();
        for node in &wanted {
            let Ok(status) = self.call(*node, "cluster.status", &json!({})).await else {
                continue;
            };
            let listed = |list: &str| status.body[list].as_array().into_iter().flatten();
            let members: BTreeSet<u64> = listed("voters")
                .chain(listed("learners"))
                .filter_map(Value::as_u64)
                .collect();
            if status.body["leader"] == *node && members.iter().eq(&wanted) {
                return true;
            }
        }
        false
    }

    /// Reads with the auditor's token until the node responds.
    async fn audit(&mut self, node: u64, action: &str, params: &Value) -> Result<Value, String> {
        if self.http.token.is_none() {
            let expires = Timestamp::ZERO.plus(self.directory.borrow().now_ms + TOKEN_MS);
            self.http.token = Some(reader_token::issue(
                &self.signer(Holder::Grid).1,
                self.load.cluster,
                expires,
            ));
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

    /// The journals of all meters that anybody reported for, and proofs of their seals in this node's share of the epochs.
    async fn collect(&mut self, node: u64, is_own: impl Fn(u64) -> bool) -> Result<Shown, String> {
        let (none, mut shown) = (json!({}), Shown::default());
        while shown
            .blocks
            .last()
            .is_none_or(|newest| newest["certified"] != true)
        {
            self.pause(50..=100).await;
            let blocks = self
                .audit(node, "cluster.blocks", &json!({"limit": 1_000}))
                .await?;
            shown.blocks = blocks.as_array().cloned().unwrap_or_default();
        }
        shown.status = self.audit(node, "cluster.status", &none).await?;
        let contracts = self.audit(node, "contract.list", &none).await?;
        shown.contracts = contracts.as_array().cloned().unwrap_or_default();
        let places: BTreeSet<(u64, String)> = {
            let history = self.history.lock();
            let values = history.operations.iter().flat_map(|operation| &operation.settles);
            values.map(|value| (value.epoch, value.meter.clone())).collect()
        };
        // The node has just shown that it is up to date, so these need no round of heartbeats each.
        for (epoch, asset) in places {
            let place = json!({"assetId": asset, "epoch": epoch});
            let journal = self
                .audit(node, "balancing.journal?consistency=local", &place)
                .await?;
            if let Some(version) = journal["version"].as_u64().filter(|_| is_own(epoch)) {
                let proof = self
                    .audit(node, "balancing.proof?consistency=local", &place)
                    .await?;
                shown.proofs.insert((asset.clone(), epoch, version), proof);
                self.history.lock().count("a proof checked");
            }
            shown.journals.insert((asset, epoch), journal);
        }
        Ok(shown)
    }
}
