//! The final checks: what a healthy cluster must do once the faults have ended.

mod collect_state;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};

use super::client::{Client, outcome_of};
use super::trade::IDLE_AUDITOR;
use super::{FIRST_EPOCH, IDLE, LATE_EPOCHS};
use crate::workload::genesis::EPOCH_LENGTH_MS;
use crate::workload::http::Response;
use checkers::history::{Operation, Outcome, Reported};

/// What a healthy cluster may take for one of the final questions.
pub(super) const HEALTHY: Duration = Duration::from_secs(10);
/// What a healthy cluster may take until its membership is what admins said.
const MEMBERSHIP: Duration = Duration::from_secs(20);

/// What the leader of a healthy cluster may take to seal what is due: it looks every two seconds.
const OWN_SEAL: Duration = Duration::from_secs(10);
/// And to try again what was held: it does after half a minute.
const OWN_HELD: Duration = Duration::from_secs(40);
/// An epoch that is long over by the ledger's time, like all of a run, and that nobody else has anything to do with.
const OWN_EPOCH: u64 = 500;

/// What is sealed by a leader that loses power then, in an epoch of its own.
const ORPHAN: &str = "sealed-and-orphaned";
const ORPHANED_EPOCH: u64 = OWN_EPOCH - 1;

/// How one settles.
const SETTLE: &str = "balancing.addSettlement";

/// An asset that an audited one is the upstream of.
const BELOW_AUDITED: &str = "below-the-audited";

/// Values that come late when all is sealed, and stay.
pub(super) const LATE: u64 = 5;

/// Blocks that are asked for at once.
const PAGE: usize = 50;

/// How often an epoch's seals may need approval anew: once for what each of few audited assets passes on to others.
const AUDITS: usize = 6;

impl Client {
    /// Calls a healthy node, retrying until the outcome is known or the deadline passes.
    pub(super) async fn call_with_retry(
        &mut self,
        node: u64,
        action: &str,
        body: &Value,
        key: Option<&str>,
    ) -> Result<Response, String> {
        let give_up = tokio::time::Instant::now() + 2 * HEALTHY;
        loop {
            let answer = self.http.call(node, action, key, body, HEALTHY).await;
            match answer {
                Ok(answer) if outcome_of(&answer) != Outcome::Unknown => {
                    self.note_odd(action, node, &answer);
                    return Ok(answer);
                }
                _ if tokio::time::Instant::now() < give_up
                    && !self.load.roster.lock().halted.contains(&node) =>
                {
                    self.pause(50..=200).await;
                }
                other => {
                    return Err(format!(
                        "n{node} gave no definite response to {action} {body}: {other:?}"
                    ));
                }
            }
        }
    }

    /// Waits until whoever leads shows exactly the members that there should be.
    pub(super) async fn await_members(&mut self) -> Result<(), String> {
        let give_up = tokio::time::Instant::now() + MEMBERSHIP;
        let mut shown = Value::Null;
        while tokio::time::Instant::now() < give_up {
            let wanted = self.load.roster.lock().members.clone();
            let away = self.load.roster.lock().away;
            // One whose ledger is yet to compute wrongly may lead.
            for node in wanted.iter().copied().filter(|node| away != Some(*node)) {
                let status = self
                    .http
                    .call(node, "cluster.status", None, &json!({}), HEALTHY)
                    .await;
                let Ok(status) = status else { continue };
                let listed = |list: &str| status.body[list].as_array().cloned().unwrap_or_default();
                let members = [listed("voters"), listed("learners")].concat();
                let members: BTreeSet<u64> = members.iter().filter_map(Value::as_u64).collect();
                if status.body["leader"] == status.body["node"] && members == wanted {
                    return Ok(());
                }
                shown = status.body;
            }
            self.pause(50..=200).await;
        }
        let wanted = self.load.roster.lock().members.clone();
        Err(format!(
            "the members should be {wanted:?}, but the status is {shown}"
        ))
    }

    pub(super) async fn write_everywhere(&mut self) -> Result<(), String> {
        let meter = self.community.meters[0].id.clone();
        for node in self.healthy() {
            let mut done = self.settle_once(node, &meter, self.epoch()).await;
            if done.is_ok() {
                done = self.settle_without_key(node, &meter).await;
            }
            // It may have found out just now that it can't go on.
            if !self.load.roster.lock().halted.contains(&node) {
                done?;
            }
        }
        Ok(())
    }

    /// As long as a key may be, and different from others at its end only.
    fn next_key(&mut self) -> String {
        self.made += 1;
        format!("judge-{:058}", self.made)
    }

    /// A settlement as small clients send it, which the node merges with others. Nothing can be tried again without a key, so
    /// each try is another one.
    async fn settle_without_key(&mut self, node: u64, meter: &str) -> Result<(), String> {
        let give_up = tokio::time::Instant::now() + 2 * HEALTHY;
        loop {
            let mut own = self.own_settlement(meter, self.epoch());
            own.keyed = false;
            let answer = self.http.call(node, SETTLE, None, &own.body, HEALTHY).await;
            let outcome = answer.as_ref().map_or(Outcome::Unknown, outcome_of);
            let answered = outcome != Outcome::Unknown;
            self.note_own(own, outcome);
            if answered {
                return Ok(());
            }
            if tokio::time::Instant::now() >= give_up || self.load.roster.lock().halted.contains(&node) {
                return Err(format!(
                    "n{node} did not answer a settlement without a key: {answer:?}"
                ));
            }
            self.pause(50..=200).await;
        }
    }

    /// A settlement of the judge's own.
    async fn settle_once(&mut self, node: u64, meter: &str, epoch: u64) -> Result<(), String> {
        let own = self.own_settlement(meter, epoch);
        let answer = self
            .call_with_retry(node, SETTLE, &own.body, Some(&own.key))
            .await?;
        self.note_own(own, outcome_of(&answer));
        Ok(())
    }

    /// What the judge settles next, asked now.
    fn own_settlement(&mut self, meter: &str, epoch: u64) -> Operation {
        let key = self.next_key();
        let label = format!("judge-{}", self.made);
        let body =
            json!({"meterId": meter, "epoch": epoch, "consumption": 1, "label": label, "co2eq": self.made});
        let settled = Reported {
            meter: meter.to_owned(),
            epoch,
            consumption: 1,
            label,
        };
        let asked = self.moment();
        Operation {
            key,
            keyed: true,
            action: SETTLE.into(),
            body,
            settles: vec![settled],
            asked,
            ended: asked,
            outcome: Outcome::Unknown,
            told: None,
        }
    }

    fn note_own(&mut self, own: Operation, outcome: Outcome) {
        let ended = self.moment();
        let operation = Operation {
            ended,
            outcome,
            ..own
        };
        self.history.lock().operations.push(operation);
    }

    pub(super) async fn seal_everything(&mut self) -> Result<(), String> {
        let community = Arc::clone(&self.community);
        if let Some(asset) = community.audited.first() {
            // One of two approvals is not enough: the oracle knows what the answers should be.
            let place = json!({"assetId": asset, "epoch": self.epoch()});
            self.settle_anywhere(asset, self.epoch()).await?;
            let auditors = [&self.auditor, IDLE_AUDITOR];
            let both = json!({"assetId": asset, "approvals": 2, "auditors": auditors});
            self.call_any_node("audit.setRule", &both).await?;
            for action in ["audit.approve", "balancing.seal", "balancing.correct"] {
                self.call_any_node(action, &place).await?;
            }
            // Nor is the approval of an auditor whom the rule no longer lists.
            let other = json!({"assetId": asset, "approvals": 1, "auditors": [IDLE_AUDITOR]});
            self.call_any_node("audit.setRule", &other).await?;
            self.call_any_node("balancing.sealEpoch", &json!({"epoch": place["epoch"]}))
                .await?;
            // One approval is, and it stays when the asset becomes an upstream.
            let below = json!({"assetId": BELOW_AUDITED, "balancerule": {"from": asset, "to": asset}});
            let one = json!({"assetId": asset, "approvals": 1});
            for (action, body) in [
                ("asset.upsert", &below),
                ("audit.setRule", &one),
                ("balancing.seal", &place),
            ] {
                self.call_any_node(action, body).await?;
            }
        }
        for asset in &community.audited {
            // Whoever was to approve meanwhile: from here on it is the judge.
            let body = json!({"assetId": asset, "approvals": 1});
            self.call_any_node("audit.setRule", &body).await?;
        }
        for epoch in FIRST_EPOCH - LATE_EPOCHS..=self.epoch() {
            let mut rounds = 0..AUDITS;
            loop {
                for asset in &community.audited {
                    let body = json!({"assetId": asset, "epoch": epoch});
                    self.call_any_node("audit.approve", &body).await?;
                }
                let answer = self
                    .call_any_node("balancing.sealEpoch", &json!({"epoch": epoch}))
                    .await?;
                let held = answer.body["held"].as_array().map_or(0, Vec::len);
                if answer.status == 200 && held == 0 {
                    break;
                }
                // A seal spends its approval, and what follows it in the same epoch needs another.
                let audited = !community.audited.is_empty() && answer.status == 200;
                if rounds.next().is_none() || !audited {
                    return Err(format!(
                        "epoch {epoch} can't be sealed: {} {}",
                        answer.status, answer.body
                    ));
                }
            }
        }
        Ok(())
    }

    /// Sends an operation with a new key to a random healthy node.
    async fn call_any_node(&mut self, action: &str, body: &Value) -> Result<Response, String> {
        let key = self.next_key();
        let healthy = self.healthy();
        let node = *self.rng.pick(&healthy);
        let answer = self.call_with_retry(node, action, body, Some(&key)).await?;
        self.note_seals(node, &answer.body);
        Ok(answer)
    }

    /// Tries to bring back what was cancelled for good, which must be refused: the oracle knows the answers.
    pub(super) async fn revive_cancelled(&mut self) -> Result<(), String> {
        let community = Arc::clone(&self.community);
        if let Some(contract) = community.contracts.first() {
            let body = json!({"contractId": contract["contractId"]});
            for change in ["contract.cancel", "contract.activate", "contract.confirm"] {
                self.call_any_node(change, &body).await?;
            }
        }
        Ok(())
    }

    /// Something comes late for what is sealed, and stays open: a node can be asked for it. So does an epoch that nobody seals, of
    /// which balances are shown as they stand.
    pub(super) async fn leave_late(&mut self) -> Result<(), String> {
        let community = Arc::clone(&self.community);
        for _ in 0..LATE {
            let meter = self.rng.pick(&community.meters).id.clone();
            let epoch = FIRST_EPOCH + self.rng.below(LATE_EPOCHS);
            self.settle_anywhere(&meter, epoch).await?;
        }
        let unsealed = self.epoch() + 1;
        for meter in &community.meters {
            self.settle_anywhere(&meter.id, unsealed).await?;
        }
        Ok(())
    }

    /// Waits, without a bound of its own, until every node shows every block certified.
    pub(super) async fn await_certificates(&mut self) {
        for node in self.healthy() {
            while !matches!(self.blocks(node).await, Ok(blocks) if blocks.iter().all(|block| block["certified"] == true))
            {
                self.pause(50..=100).await;
            }
        }
    }

    /// Makes a block whose leader loses power when others have just signed it. Nobody makes another one, so they must offer their
    /// signatures again, and whoever was to answer is asked again.
    pub(super) async fn orphan_a_block(&mut self, round: u64) -> Result<(), String> {
        let asset = format!("{ORPHAN}-{round}");
        self.settle_anywhere(&asset, ORPHANED_EPOCH).await?;
        self.load.roster.lock().doomed = true;
        let place = json!({"assetId": asset, "epoch": ORPHANED_EPOCH});
        self.call_any_node("balancing.seal", &place).await?;
        Ok(())
    }

    /// Waits, without a bound of its own, until a node that was away has applied what the others have. It may have got all of it as a
    /// snapshot, with nothing behind: from that moment on it must answer all the same.
    pub(super) async fn await_return(&mut self, node: u64) -> Result<(), String> {
        let others: Vec<u64> = self
            .healthy()
            .into_iter()
            .filter(|other| *other != node)
            .collect();
        let other = *self.rng.pick(&others);
        let committed = self
            .call_with_retry(other, "cluster.status", &json!({}), None)
            .await?;
        let committed = committed.body["committed"].as_u64();
        let local = "cluster.status?consistency=local";
        loop {
            let status = self.http.call(node, local, None, &json!({}), HEALTHY).await;
            if status.is_ok_and(|status| status.body["applied"].as_u64() >= committed) {
                break;
            }
            self.pause(50..=100).await;
        }
        let last = json!({"from": committed, "limit": 1});
        let answer = self.http.call(node, "cluster.blocks", None, &last, HEALTHY).await;
        match answer {
            Ok(answer) if answer.status == 200 => Ok(()),
            other => Err(format!(
                "n{node} has applied {committed:?} but fails cluster.blocks: {other:?}"
            )),
        }
    }

    pub(super) async fn blocks(&mut self, node: u64) -> Result<Vec<Value>, String> {
        let mut blocks: Vec<Value> = Vec::new();
        loop {
            // Each page begins with the last block of the one before.
            let last = blocks.pop();
            let from = last
                .as_ref()
                .map_or(0, |block| block["index"].as_u64().unwrap_or(0));
            let body = json!({"from": from, "limit": PAGE});
            let page = self.call_with_retry(node, "cluster.blocks", &body, None).await?;
            let Value::Array(page) = page.body else {
                return Err(format!("n{node} returned no block list"));
            };
            if let Some(last) = last
                && page.first().is_none_or(|first| first["index"] != last["index"])
            {
                return Err(format!(
                    "the block list of n{node} from {from} does not start with that block"
                ));
            }
            let full = page.len() == PAGE;
            blocks.extend(page);
            if !full {
                return Ok(blocks);
            }
        }
    }

    /// Settles in epochs that are over, and waits until the leader has sealed each; and in some that are not, or of which the grace is
    /// not, which it must leave open.
    pub(super) async fn await_own_seals(&mut self, grace_epochs: u64) -> Result<(), String> {
        // Below which there is nothing, and which nobody must approve.
        let (meter, waits) = ("sealed-by-itself", "not-over");
        let now = self.ledger_ms().await?;
        let newest = now / EPOCH_LENGTH_MS;
        let not_over = BTreeSet::from([newest - grace_epochs, newest]);
        for epoch in &not_over {
            self.settle_anywhere(waits, *epoch).await?;
        }
        // The last one comes late, and is sealed as well.
        for epoch in [OWN_EPOCH, OWN_EPOCH + 1, OWN_EPOCH] {
            self.settle_anywhere(meter, epoch).await?;
            self.await_own_seal(meter, epoch, OWN_SEAL).await?;
        }
        // What is held keeps nothing older from being sealed, and is tried again.
        let (audited, held, older) = ("sealed-when-approved", OWN_EPOCH + 3, OWN_EPOCH + 2);
        self.call_any_node("asset.upsert", &json!({"assetId": audited}))
            .await?;
        let rule = json!({"assetId": audited, "approvals": 1});
        self.call_any_node("audit.setRule", &rule).await?;
        self.settle_anywhere(audited, held).await?;
        self.settle_anywhere(meter, older).await?;
        self.await_own_seal(meter, older, OWN_SEAL).await?;
        let place = json!({"assetId": audited, "epoch": held});
        self.call_any_node("audit.approve", &place).await?;
        self.await_own_seal(audited, held, OWN_HELD).await?;
        for epoch in not_over {
            let (_, journal) = self.sealed_of(waits, epoch).await?;
            let due_ms = (epoch + 1 + grace_epochs) * EPOCH_LENGTH_MS;
            if journal["watermark"] != 0 && self.ledger_ms().await? < due_ms {
                return Err(format!(
                    "{waits} was sealed in epoch {epoch} before it was due: {journal}"
                ));
            }
        }
        self.history.lock().count("an epoch sealed by the leader itself");
        Ok(())
    }

    /// The ledger's time, as some healthy node knows it.
    async fn ledger_ms(&mut self) -> Result<u64, String> {
        let healthy = self.healthy();
        let node = *self.rng.pick(&healthy);
        let status = self
            .call_with_retry(node, "cluster.status", &json!({}), None)
            .await?;
        status
            .now
            .ok_or_else(|| format!("n{node} did not report the ledger time"))
    }

    async fn settle_anywhere(&mut self, meter: &str, epoch: u64) -> Result<(), String> {
        let healthy = self.healthy();
        let node = *self.rng.pick(&healthy);
        self.settle_once(node, meter, epoch).await
    }

    /// Whether all of a journal that has something is sealed, and the journal.
    async fn sealed_of(&mut self, meter: &str, epoch: u64) -> Result<(bool, Value), String> {
        let healthy = self.healthy();
        let node = *self.rng.pick(&healthy);
        let place = json!({"assetId": meter, "epoch": epoch});
        let journal = self
            .call_with_retry(node, "balancing.journal", &place, None)
            .await?
            .body;
        let statements = journal["statements"].as_array().map_or(0, Vec::len);
        Ok((statements > 0 && journal["watermark"] == statements, journal))
    }

    async fn await_own_seal(&mut self, meter: &str, epoch: u64, within: Duration) -> Result<(), String> {
        let give_up = tokio::time::Instant::now() + within;
        loop {
            let (sealed, journal) = self.sealed_of(meter, epoch).await?;
            if sealed {
                return Ok(());
            }
            if tokio::time::Instant::now() > give_up {
                return Err(format!(
                    "{meter} was not sealed automatically in epoch {epoch}: {journal}"
                ));
            }
            self.pause(500..=1_000).await;
        }
    }

    /// A node that has raised the alarm shows no seal, and leads no more.
    pub(super) async fn ask_the_alarmed(&mut self) -> Result<(), String> {
        let meter = self.community.meters[0].id.clone();
        let members = self.load.roster.lock().members.clone();
        for node in self
            .distrusted
            .intersection(&members)
            .copied()
            .collect::<Vec<_>>()
        {
            let give_up = tokio::time::Instant::now() + HEALTHY;
            loop {
                let status = "cluster.status?consistency=local";
                let status = self.call_with_retry(node, status, &json!({}), None).await?.body;
                let alarmed = status["alarms"]
                    .as_array()
                    .is_some_and(|alarms| !alarms.is_empty());
                if !alarmed {
                    break;
                }
                if self.http.is_ready(node, HEALTHY).await == Ok(true) {
                    return Err(format!("n{node} has an alarm but reports ready"));
                }
                for action in ["balancing.sealedBalance", "balancing.proof"] {
                    let body = json!({"assetId": meter, "epoch": FIRST_EPOCH});
                    let local = format!("{action}?consistency=local");
                    let answer = self.http.call(node, &local, None, &body, HEALTHY).await;
                    let answer = answer.map_err(|error| format!("n{node}: {error:?}"))?;
                    if (answer.status, &answer.body["error"]["code"]) != (503, &json!("alarm")) {
                        let (status, body) = (answer.status, answer.body);
                        return Err(format!(
                            "n{node} has an alarm but answered {action} with {status} {body}"
                        ));
                    }
                }
                if status["leader"] != status["node"] {
                    self.history.lock().count("a node with an alarm asked");
                    break;
                }
                if tokio::time::Instant::now() > give_up {
                    return Err(format!("n{node} has an alarm but is still leader: {status}"));
                }
                self.pause(200..=500).await;
            }
        }
        Ok(())
    }

    /// Waits while nobody asks for anything: the ledger's time must go on, or whoever chooses by it how long his envelope may live
    /// chooses wrongly.
    pub(super) async fn await_time(&mut self) -> Result<(), String> {
        /// The leader of an idle cluster moves time on every 20 s.
        const AT_LEAST_MS: u64 = 20_000;
        let (healthy, local) = (self.healthy(), "cluster.status?consistency=local");
        let mut before = BTreeMap::new();
        for node in &healthy {
            before.insert(
                *node,
                self.call_with_retry(*node, local, &json!({}), None).await?.now,
            );
        }
        tokio::time::sleep(IDLE).await;
        for node in healthy {
            let now = self.call_with_retry(node, local, &json!({}), None).await?.now;
            let then = before.get(&node).copied().flatten();
            let grew = now.zip(then).map(|(now, then)| now.saturating_sub(then));
            if grew.is_none_or(|grew| grew < AT_LEAST_MS) {
                return Err(format!(
                    "the ledger time of n{node} only went from {then:?} to {now:?} in {IDLE:?}"
                ));
            }
        }
        self.history.lock().count("time went on while nobody asked");
        Ok(())
    }
}
