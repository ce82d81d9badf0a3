//! The admin client. It executes the plan's orders one at a time, each once it is due and the previous one is answered. Overdue
//! snapshots go last, and are skipped after one has failed.
//!
//! Membership and key changes are log actions, retried through any node until answered. Leader transfers and snapshots are commands
//! to one node, abandoned after a few attempts.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ed25519_dalek::{Signer as _, SigningKey};
use ledger::base::canonical::Canonical as _;
use ledger::crypto::jws;
use ledger::{Action, Digest, Signature, Timestamp};
use serde_json::{Value, json};
use server::gateway::sign_envelope;
use server::runtime::admin_command::{self, AdminCommand, AdminTask};

use super::Options;
use crate::env::clock::{EPOCH_MS, Time};
use crate::faults::Fault;
use crate::faults::timeline::{self, EventKind};
use crate::support::rng::{PerMillion, Rng};
use crate::support::trace;
use crate::workload::genesis::{node_key, peer, public};
use crate::workload::http::{Http, Response};
use checkers::history::History;

/// An envelope's life, in milliseconds.
const LIFE_MS: u64 = 600_000;
/// A node that is none.
const STRANGER: u64 = 99;
/// A node that is registered and never there.
const GUEST: u64 = 98;
/// Which of a node's keys nobody has ever used.
const OTHER_KEY: u64 = 1_000;
/// Attempts at an order to one node.
const ATTEMPTS: usize = 3;
/// How long one answer may take.
const PATIENCE: Duration = Duration::from_secs(3);

/// The administrator.
pub struct Admin {
    /// Decides whom it asks.
    pub rng: Rng,
    /// How it asks.
    pub http: Http,
    /// True time.
    pub time: Time,
    /// Signs what it asks.
    pub key: SigningKey,
    /// A second admin, who completes the majority in a jointly founded cluster.
    pub cosigner: Option<SigningKey>,
    /// What to do, and when in virtual milliseconds.
    pub orders: Vec<(u64, Fault)>,
    /// Which cluster it is, and whom it can ask.
    pub load: Arc<Options>,
    /// Where it counts.
    pub history: Arc<parking_lot::Mutex<History>>,
}

impl Admin {
    /// Carries out all orders.
    pub async fn work(&mut self) {
        let (mut renewed, mut failed) = (BTreeMap::new(), false);
        let mut orders = std::mem::take(&mut self.orders);
        while !orders.is_empty() {
            // A snapshot waits until blocks are certified: perhaps for the very key or vote that is overdue behind it.
            let now = self.time.now_ms();
            let urgent = |(at, order): &(u64, Fault)| *at <= now && !matches!(order, Fault::Snapshot(_));
            let (at, order) = orders.remove(orders.iter().position(urgent).unwrap_or(0));
            tokio::time::sleep(Duration::from_millis(at.saturating_sub(now))).await;
            match order {
                Fault::Join(node) => self.join(node).await,
                Fault::Promote(node) => {
                    let action = Action::PromoteNode { node };
                    self.submit(action, "a learner was promoted").await;
                }
                Fault::Remove(node) => self.remove(node, "a node was removed").await,
                Fault::RemoveLeader => {
                    let leader = self.leader().await;
                    timeline::note(EventKind::Removes(leader));
                    self.remove(leader, "the leader was removed").await;
                }
                Fault::RotateKey(node) => {
                    let times = renewed.entry(node).or_insert(0);
                    *times += 1;
                    let key = public(&node_key(self.load.seed, node, *times));
                    let action = Action::RegisterNode {
                        node,
                        key,
                        peer: None,
                    };
                    self.submit(action, "a key was replaced").await;
                }
                Fault::Transfer(to) => self.transfer(to).await,
                // Blocks may stay uncertified until something is sealed again: when a wrong node and two whose keys were
                // taken away were to sign one. (Seed 46006.)
                Fault::Snapshot(_) if failed && at < now => {}
                Fault::Snapshot(node) => {
                    let order = self.order(node, AdminTask::Snapshot {}, "a snapshot was ordered");
                    failed = !order.await;
                }
                // All else is no order.
                _ => {}
            }
            self.load.roster.lock().open -= 1;
        }
        for (action, what) in self.wrong_orders(&renewed) {
            if self.submit(action, "an order that had to be refused").await {
                self.history.lock().oddities.push((self.time.now_ms(), what));
            }
        }
    }

    /// Where one of three voters is off, tries to remove another one in its place.
    pub async fn remove_the_wrong_node(&mut self) {
        if self.load.nodes != 3 {
            return;
        }
        let node = self.any_member();
        if self
            .submit(Action::RevokeNode { node }, "an order that had to be refused")
            .await
        {
            let what = format!("n{node} was removed while another of the three nodes was down");
            self.history.lock().oddities.push((self.time.now_ms(), what));
        }
    }

    /// Registers a node that nobody starts.
    pub async fn expect_guest(&mut self) {
        let action = Action::RegisterNode {
            node: GUEST,
            key: public(&node_key(self.load.seed, GUEST, 0)),
            peer: Some(peer(GUEST)),
        };
        if self.submit(action, "a node was registered that never came").await {
            self.load.roster.lock().members.insert(GUEST);
        }
    }

    /// Removes it again.
    pub async fn forget_guest(&mut self) {
        self.remove(GUEST, "a node was removed that never came").await;
    }

    /// Has each of these nodes, which are well, take a snapshot and drop the log that it covers, once all else is over.
    pub async fn tidy(&mut self, nodes: Vec<u64>) -> Result<(), String> {
        for node in nodes {
            if !self
                .order(node, AdminTask::Snapshot {}, "a snapshot was ordered")
                .await
            {
                return Err(format!("n{node} failed to take a snapshot"));
            }
        }
        // Answered is what is durable; what is dropped goes behind it.
        tokio::time::sleep(PATIENCE).await;
        Ok(())
    }

    /// Orders that must be refused, and what it means if one is not. `renewed` says how often nodes got another key.
    fn wrong_orders(&mut self, renewed: &BTreeMap<u64, u64>) -> Vec<(Action, String)> {
        let (first_keys, left) = {
            let roster = self.load.roster.lock();
            let members = roster.members.iter().copied();
            let first_keys: Vec<u64> = members.filter(|node| !renewed.contains_key(node)).collect();
            (first_keys, roster.left.first().copied())
        };
        let seed = self.load.seed;
        let registers = |node, key| Action::RegisterNode {
            node,
            key: public(&key),
            peer: None,
        };
        let mut wrong = Vec::new();
        for (&node, &times) in renewed {
            // However long ago it was taken away.
            let old = node_key(seed, node, self.rng.below(times));
            let what = format!("a revoked key of n{node} was registered again");
            wrong.push((registers(node, old), what));
        }
        if let Some(node) = left {
            let what = format!("n{node} was registered again after its removal");
            wrong.push((registers(node, node_key(seed, node, OTHER_KEY)), what));
        }
        if let [node, .., other] = first_keys[..] {
            let what = format!("n{node} was registered with the key of n{other}");
            wrong.push((registers(node, node_key(seed, other, 0)), what));
            let added = Action::RegisterNode {
                node,
                key: public(&node_key(seed, node, OTHER_KEY)),
                peer: Some(peer(node)),
            };
            wrong.push((
                added,
                format!("n{node} was added a second time, which replaced its key"),
            ));
        }
        let what = "an unregistered node got a new key".to_owned();
        wrong.push((registers(STRANGER, node_key(seed, STRANGER, 0)), what));
        let what = "an unregistered node was promoted".to_owned();
        wrong.push((Action::PromoteNode { node: STRANGER }, what));
        let what = "an unregistered node was removed".to_owned();
        wrong.push((Action::RevokeNode { node: STRANGER }, what));
        wrong
    }

    fn count(&self, what: &'static str) {
        self.history.lock().count(what);
    }

    /// Registers a node that is to join; now and then under an address where it isn't, and then under the right one.
    async fn join(&mut self, node: u64) {
        let key = public(&node_key(self.load.seed, node, 0));
        let at = |peer| Action::RegisterNode {
            node,
            key,
            peer: Some(peer),
        };
        if self.rng.chance(PerMillion::percent(25)) {
            self.submit(at(peer(STRANGER)), "a node was registered where it isn't")
                .await;
            self.pause(0..=3_000).await;
        }
        if self.submit(at(peer(node)), "a node joined").await {
            self.load.roster.lock().members.insert(node);
        }
    }

    async fn remove(&mut self, node: u64, counted: &'static str) {
        if self.submit(Action::RevokeNode { node }, counted).await {
            let mut roster = self.load.roster.lock();
            roster.members.remove(&node);
            roster.left.insert(node);
        }
    }

    async fn transfer(&mut self, to: u64) {
        for _ in 0..ATTEMPTS {
            let leader = self.leader().await;
            if leader == to {
                return;
            }
            let counted = "leadership was handed over by order";
            if self.order(leader, AdminTask::Transfer { to }, counted).await {
                return;
            }
        }
    }

    async fn pause(&mut self, ms: std::ops::RangeInclusive<u64>) {
        tokio::time::sleep(Duration::from_millis(self.rng.within(ms))).await;
    }

    /// One that may answer. Where the others wait for the admin, each silent node that is asked would cost them seconds.
    fn any_member(&mut self) -> u64 {
        let members: Vec<u64> = {
            let roster = self.load.roster.lock();
            let there = |node: &&u64| **node != GUEST && roster.away != Some(**node);
            roster.members.iter().filter(there).copied().collect()
        };
        *self.rng.pick(&members)
    }

    /// Whoever leads, by what the first member says that knows.
    async fn leader(&mut self) -> u64 {
        loop {
            let node = self.any_member();
            let answer = self
                .http
                .call(node, "cluster.status", None, &json!({}), PATIENCE)
                .await;
            if let Some(leader) = answer.ok().and_then(|answer| answer.body["leader"].as_u64()) {
                return leader;
            }
            self.pause(50..=500).await;
        }
    }

    fn now(&self) -> Timestamp {
        Timestamp::ZERO.plus(EPOCH_MS + self.time.now_ms())
    }

    /// Submits an action until it is answered. Returns whether it was accepted, and counts it if so.
    async fn submit(&mut self, action: Action, counted: &'static str) -> bool {
        trace::record(format_args!("admin submits {action:?}"));
        let mut nonce = [0; 16];
        self.rng.fill(&mut nonce);
        let (mut now, mut key, mut cosigner) = (self.now(), self.key.clone(), self.cosigner.clone());
        loop {
            let not_after = now.plus(LIFE_MS);
            let envelope = sign_envelope(&key, self.load.cluster, nonce, not_after, action.clone());
            let body = json!({"envelope": jws::base64url(&envelope.to_bytes())});
            let node = self.any_member();
            // A refusal is an answer too; the checkers know whether it is the right one.
            match self.ask(node, "envelope.submit", &body).await {
                Some(Response {
                    status: 200, body, ..
                }) if !body["pending"].is_null() => match cosigner.take() {
                    Some(next) => key = next,
                    None => {
                        let what =
                            format!("{action:?} is still pending, although enough admins have signed it");
                        self.history.lock().oddities.push((self.time.now_ms(), what));
                        return false;
                    }
                },
                Some(Response { status: 200, .. }) => {
                    self.count(counted);
                    return true;
                }
                // A majority's clocks are wrong, and the ledger's time with them.
                Some(Response {
                    body,
                    now: Some(ledger_ms),
                    ..
                }) if matches!(
                    body["error"]["code"].as_str(),
                    Some("expired" | "not_after_too_far")
                ) =>
                {
                    now = Timestamp::ZERO.plus(ledger_ms);
                }
                Some(Response { body, .. }) if body["error"]["code"] == "no_majority_left" => {
                    self.count("a change was refused that would have stopped the cluster");
                    return false;
                }
                // A node that lost its disk knows of no cluster; another one does.
                Some(Response {
                    status: 403..=409,
                    body,
                    ..
                }) if body["error"]["code"] != "no_genesis" => return false,
                _ => self.pause(50..=500).await,
            }
        }
    }

    /// Gives an order to one node; says whether it is known to be carried out, and counts it then.
    async fn order(&mut self, node: u64, task: AdminTask, counted: &'static str) -> bool {
        trace::record(format_args!("admin orders n{node} {task:?}"));
        for _ in 0..ATTEMPTS {
            // The ledger's time, which runs as a majority's clocks do; a minute ahead of it is too far.
            let status = self.ask(node, "cluster.status", &json!({})).await;
            let Some(now) = status.and_then(|answer| answer.now) else {
                self.pause(50..=500).await;
                continue;
            };
            let body = self.signed(node, task, now + admin_command::LIFETIME_MS / 2);
            if self.rng.chance(PerMillion::percent(20)) {
                self.misdirect(node, &body).await;
            }
            if self.rng.chance(PerMillion::percent(20)) {
                self.order_untimely(node, task, now).await;
            }
            if self.rng.chance(PerMillion::percent(20)) {
                self.order_forged(node, task, now).await;
            }
            let starts = timeline::starts(node);
            match self.ask(node, "cluster.order", &body).await {
                Some(Response {
                    status: 200,
                    body: done,
                    ..
                }) => {
                    self.count(counted);
                    if matches!(task, AdminTask::Transfer { .. }) && done["leader"] == node {
                        let what = format!(
                            "n{node} acknowledged a leader transfer but still reports itself as leader"
                        );
                        self.history.lock().oddities.push((self.time.now_ms(), what));
                    }
                    if self.rng.chance(PerMillion::percent(50)) {
                        self.repeat(node, &body, starts).await;
                    }
                    return true;
                }
                Some(Response {
                    status: 403..=422, ..
                }) => return false,
                _ => self.pause(50..=500).await,
            }
        }
        false
    }

    /// An order as it travels.
    fn signed(&mut self, node: u64, task: AdminTask, not_after: u64) -> Value {
        json!({ "order": self.token(self.load.cluster, node, task, not_after) })
    }

    fn token(&mut self, cluster: Digest, node: u64, task: AdminTask, not_after: u64) -> String {
        let order = AdminCommand {
            cluster,
            node,
            order: task,
            not_after: Timestamp::ZERO.plus(not_after),
            nonce: self.rng.next().to_string(),
        };
        let sign = |message: &[u8]| Signature(self.key.sign(message).to_bytes());
        admin_command::issue(&order, &public(&self.key), sign)
    }

    /// Gives an order under which another one's signature stands, and one that is for another cluster.
    async fn order_forged(&mut self, node: u64, task: AdminTask, now: u64) {
        let not_after = now + admin_command::LIFETIME_MS / 2;
        let [one, other] = [(); 2].map(|()| self.token(self.load.cluster, node, task, not_after));
        let (Some((order, _)), Some((_, signature))) = (one.rsplit_once('.'), other.rsplit_once('.')) else {
            return;
        };
        let forged = format!("{order}.{signature}");
        let foreign = self.token(Digest([0xee; 32]), node, task, not_after);
        for (token, what) in [
            (forged, "with an invalid signature"),
            (foreign, "for another cluster"),
        ] {
            let answer = self.ask(node, "cluster.order", &json!({ "order": token })).await;
            if answer.is_some_and(|answer| answer.status == 200) {
                let what = format!("n{node} executed an order {what}");
                self.history.lock().oddities.push((self.time.now_ms(), what));
            }
        }
    }

    /// Gives an order whose time is long over, or far ahead.
    async fn order_untimely(&mut self, node: u64, task: AdminTask, now: u64) {
        // A node that was just started may have forgotten the last minute.
        let far = 10 * admin_command::LIFETIME_MS;
        for not_after in [now.saturating_sub(far), now + far] {
            let body = self.signed(node, task, not_after);
            let answer = self.ask(node, "cluster.order", &body).await;
            if answer.is_some_and(|answer| answer.status == 200) {
                let what = format!("at {now} n{node} executed an order with the invalid expiry {not_after}");
                self.history.lock().oddities.push((self.time.now_ms(), what));
            }
        }
    }

    /// Gives an order to a node that it is not meant for.
    async fn misdirect(&mut self, node: u64, body: &Value) {
        let other = self.any_member();
        if other == node {
            return;
        }
        let answer = self.ask(other, "cluster.order", body).await;
        if answer.is_some_and(|answer| answer.status == 200) {
            let what = format!("n{other} executed an order addressed to n{node}");
            self.history.lock().oddities.push((self.time.now_ms(), what));
        }
    }

    /// Gives an order again that was carried out. A process carries out none twice; the next one knows nothing of it.
    async fn repeat(&mut self, node: u64, body: &Value, starts: usize) {
        let answer = self.ask(node, "cluster.order", body).await;
        let carried_out = answer.is_some_and(|answer| answer.status == 200);
        if carried_out && timeline::starts(node) == starts {
            let what = format!("n{node} executed an order twice");
            self.history.lock().oddities.push((self.time.now_ms(), what));
        }
    }

    async fn ask(&mut self, node: u64, action: &str, body: &Value) -> Option<Response> {
        let answer = self.http.call(node, action, None, body, PATIENCE).await.ok();
        trace::record(format_args!("admin receives {answer:?}"));
        answer
    }
}
