//! The admin client. It executes the plan's orders one at a time, each once it is due and the previous one is
//! answered. Overdue snapshots go last, and are skipped after one has failed.
//!
//! Membership and key changes are log actions, retried through any node until answered. Leader transfers and
//! snapshots are commands to one node, abandoned after a few attempts.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ed25519_dalek::{Signer as _, SigningKey};
use ledger::{Action, Digest, Signature, Timestamp};
use serde_json::{Value, json};
use server::gateway::sign_envelope;
use server::runtime::admin_command::{self, AdminCommand, AdminTask};

use super::genesis::{OTHER_CLUSTER, key, node_key, peer, public};
use super::http::{Http, Response, envelope_body};
use super::rest::{Goal, Rest};
use super::{LIFETIME_MS, Options};
use crate::env::clock::{EPOCH_MS, Time};
use crate::faults::timeline::{self, EventKind};
use crate::faults::{Order, Step};
use crate::support::rng::{PerMillion, Rng};
use crate::support::trace;
use checkers::history::History;

/// A node id that is never registered.
const UNKNOWN_NODE: u64 = 99;
/// A node that is registered but never started.
const ABSENT_NODE: u64 = 98;
/// A key rotation count that no node reaches, which yields an unused key.
const UNUSED_KEY: u64 = 1_000;
/// The maximum number of attempts at a command to one node.
const MAX_ATTEMPTS: usize = 3;
/// The interval at which the admin looks for missing endorsements. It leaves the nodes time to give their
/// own.
const STATUS_INTERVAL: Duration = Duration::from_secs(2);
/// The timeout of a request.
const TIMEOUT: Duration = Duration::from_secs(3);

/// Names an action in a message.
pub(super) fn describe(action: &Action) -> String {
    let debug = format!("{action:?}");
    let variant = debug.split([' ', '(']).next().unwrap_or_default();
    format!("the action {variant}")
}

/// The action that adds a node, or corrects its address.
fn new_node(node: u64, key: &SigningKey, address: String) -> Action {
    Action::RegisterNode {
        node,
        key: public(key),
        peer: Some(address),
    }
}

/// The action that replaces a node's key.
fn new_key(node: u64, key: &SigningKey) -> Action {
    Action::RegisterNode {
        node,
        key: public(key),
        peer: None,
    }
}

/// The administrator.
pub(crate) struct Admin {
    /// The source of its random choices.
    pub rng: Rng,
    /// Its HTTP client.
    pub http: Http,
    /// The true time, unaffected by clock faults.
    pub time: Time,
    /// The key that signs its requests.
    pub key: SigningKey,
    /// A second admin, who completes the majority in a jointly founded cluster.
    pub cosigner: Option<SigningKey>,
    /// The orders, each with its virtual time in milliseconds.
    pub orders: Vec<(u64, Step)>,
    /// The workload's options, which include the cluster's id and membership.
    pub load: Arc<Options>,
    /// The history, in which counters and wrong responses are recorded.
    pub history: Arc<parking_lot::Mutex<History>>,
}

impl Admin {
    /// Executes all orders, and submits some that must be refused when the faults end.
    pub(crate) async fn work(&mut self) {
        let renewed = self.execute_orders().await;

        // If these followed the last order at once, a late order would change what happens before it.
        self.submit_invalid(self.load.until_ms, &renewed).await;
    }

    /// Like [`Self::work`], but also submits invalid actions amid the faults, at a time that the orders don't
    /// affect. Trades and communities do without that, because it would disturb the waits that they measure.
    pub(super) async fn work_with_early_mistakes(&mut self) {
        // A second client sends them, so that they delay no order.
        let mut second = Admin {
            rng: Rng::fork(self.load.seed, "invalid actions"),
            http: self.http.twin(),
            time: self.time.clone(),
            key: self.key.clone(),
            cosigner: self.cosigner.clone(),
            orders: Vec::new(),
            load: Arc::clone(&self.load),
            history: Arc::clone(&self.history),
        };
        let at_ms = second.rng.below(self.load.busy_until_ms());
        let none_renewed = BTreeMap::new();

        futures::join!(self.work(), second.submit_invalid(at_ms, &none_renewed));
    }

    /// Waits until `at_ms`, and submits the [actions that must be refused](Self::invalid_actions).
    async fn submit_invalid(&mut self, at_ms: u64, renewed: &BTreeMap<u64, u64>) {
        tokio::time::sleep(self.time.until(at_ms)).await;

        for (action, what) in self.invalid_actions(renewed) {
            if self.submit(action, "an order that had to be refused").await {
                self.report_oddity(what);
            }
        }
    }

    /// Executes all orders, and returns how often each node got a new key.
    pub(super) async fn execute_orders(&mut self) -> BTreeMap<u64, u64> {
        let mut orders = std::mem::take(&mut self.orders);
        let mut renewed = BTreeMap::new();
        let mut on_leader = Vec::new();
        let mut has_snapshot_failed = false;
        while !orders.is_empty() {
            // Other overdue orders go first: a snapshot waits for certificates, which may need the key or
            // voter that such an order adds.
            let now_ms = self.time.now_ms();
            let is_snapshot = |order: &Step| matches!(order.effect(), Step::Order(Order::Snapshot { .. }));
            let urgent = orders
                .iter()
                .position(|(due_ms, order)| *due_ms <= now_ms && !is_snapshot(order));
            let (due_ms, order) = orders.remove(urgent.unwrap_or(0));
            tokio::time::sleep(self.time.until(due_ms)).await;

            let step = self.resolve(order, &mut on_leader).await;
            let result = match &step {
                // Blocks may stay uncertified until the next seal, for example if their signers were a
                // Byzantine node and two nodes whose keys were revoked.
                Step::Order(Order::Snapshot { .. }) if has_snapshot_failed && due_ms < now_ms => {
                    Err("it was skipped after an earlier snapshot had failed")
                }
                Step::Order(order) => self.execute(order, &mut renewed).await,
                // The world reports an order that found no leader.
                _ => Ok(()),
            };
            if let Step::Order(Order::Snapshot { .. }) = step {
                has_snapshot_failed = result.is_err();
            }

            if let Err(why) = result {
                timeline::note(EventKind::Missed { due_ms, step, why });
            }
            self.load.roster.lock().open -= 1;
        }
        renewed
    }

    /// Executes one order, or says why it had no effect. `renewed` counts each node's key rotations.
    async fn execute(&mut self, order: &Order, renewed: &mut BTreeMap<u64, u64>) -> Result<(), &'static str> {
        let is_accepted = match *order {
            Order::Join { node } => self.join(node).await,
            Order::Promote { node } => {
                let action = Action::PromoteNode { node };
                self.submit(action, "a learner was promoted").await
            }
            Order::Remove { node } => self.remove(node, "a node was removed").await,
            Order::RemoveLeader => {
                let leader = self.leader().await;
                timeline::note(EventKind::Removes(leader));
                self.remove(leader, "the leader was removed").await
            }
            Order::RotateKey { node } => {
                let times = renewed.entry(node).or_insert(0);
                *times += 1;
                let action = new_key(node, &node_key(self.load.seed, node, *times));
                self.submit(action, "a key was replaced").await
            }
            Order::Transfer { node: to } => return self.transfer(to).await,
            Order::Snapshot { node } => {
                let confirmation = self.order_snapshot(node).await;
                return confirmation.map(drop).ok_or("the node did not confirm it");
            }
        };

        if !is_accepted {
            return Err("the cluster refused it");
        }
        Ok(())
    }

    /// If an order names the leader, waits until the world has found one and inserts its id. `earlier`
    /// collects such orders. An order that finds no leader before the faults end is returned unchanged.
    async fn resolve(&self, order: Step, earlier: &mut Vec<Step>) -> Step {
        let Step::OnLeader { step: aimed, .. } = &order else {
            return order;
        };
        let nth = earlier.iter().filter(|other| **other == order).count();
        earlier.push(order.clone());

        loop {
            match timeline::resolved(&order, nth).and_then(|leader| aimed.with_leader(leader)) {
                Some(resolved) => return resolved,
                None if self.time.now_ms() >= self.load.until_ms => return order,
                None => tokio::time::sleep(Duration::from_millis(10)).await,
            }
        }
    }

    /// While one of three voters is down, tries to remove a running one, which must be refused.
    pub(crate) async fn remove_the_wrong_node(&mut self) {
        if self.load.nodes != 3 {
            return;
        }

        let node = self.any_member();
        let action = Action::RevokeNode { node };
        if self.submit(action, "an order that had to be refused").await {
            let what = format!("n{node} was removed while another of the three nodes was down");
            self.report_oddity(what);
        }
    }

    /// Endorses the voters that the nodes couldn't, as `gridseal member endorse` does, if checkpoints need
    /// that.
    pub(super) async fn endorse(&mut self, node: u64) {
        let body = self.read(node, "cluster.unlinked").await;
        if self.read(node, "cluster.status").await["checkpoints"]["required"] == true {
            self.endorse_unlinked(node, &body).await;
        }
    }

    /// Once the faults have ended or no longer change, endorses the voters whenever a node's status asks for
    /// it. Until then no checkpoint is certified, so a node that needs a snapshot may be unable to catch up.
    pub(super) async fn endorse_on_request(&mut self) -> ! {
        tokio::time::sleep(self.time.until(self.load.busy_until_ms())).await;
        loop {
            tokio::time::sleep(STATUS_INTERVAL).await;
            for node in self.load.sound_members() {
                if let Some(unlinked) = self.requested_endorsements(node).await {
                    self.endorse_unlinked(node, &unlinked).await;
                }
            }
        }
    }

    /// A node's response to `cluster.unlinked`, if its checkpoints may need an endorsement.
    async fn requested_endorsements(&mut self, node: u64) -> Option<Value> {
        let status = self.call(node, "cluster.status", &json!({})).await?.body;
        if status["checkpoints"]["required"] != true || status["unendorsed"].as_u64()? == 0 {
            return None;
        }
        let unlinked = self.call(node, "cluster.unlinked", &json!({})).await?;
        (unlinked.status == 200).then_some(unlinked.body)
    }

    /// Endorses the sets in a node's response to `cluster.unlinked`.
    async fn endorse_unlinked(&mut self, node: u64, body: &Value) {
        let sets: Vec<_> = serde_json::from_value(body["voters"].clone()).unwrap_or_default();

        // A gateway's key may change the members of a development cluster, but its endorsement doesn't count.
        let usual = std::mem::replace(&mut self.key, key(self.load.seed, "admin", 0));
        for voters in sets {
            let admins = serde_json::from_value(body["admins"].clone()).unwrap_or_default();
            let action = Action::Endorse { voters, admins };
            let counter = "the admin endorsed the voters";
            self.submit_to(Some(node), action, counter).await;
        }
        self.key = usual;
    }

    /// Repeats a read until it succeeds, bounded by the run's time limit.
    async fn read(&mut self, node: u64, action: &str) -> Value {
        loop {
            match self.call(node, action, &json!({})).await {
                Some(answer) if answer.status == 200 => return answer.body,
                _ => self.pause(50..=500).await,
            }
        }
    }

    /// Registers a node that is never started.
    pub(crate) async fn expect_guest(&mut self) {
        let key = node_key(self.load.seed, ABSENT_NODE, 0);
        let action = new_node(ABSENT_NODE, &key, peer(ABSENT_NODE));
        if self.submit(action, "a node was registered that never came").await {
            self.load.roster.lock().members.insert(ABSENT_NODE);
        }
    }

    /// Removes the node that [`Self::expect_guest`] registered.
    pub(crate) async fn forget_guest(&mut self) {
        self.remove(ABSENT_NODE, "a node was removed that never came")
            .await;
    }

    /// Orders each of these healthy nodes to take a snapshot, and gives them time to purge the log that it
    /// covers. Returns whether they were seen to have finished, which ends the wait early.
    pub(super) async fn compact(&mut self, nodes: Vec<u64>, rest: &Rest) -> Result<bool, String> {
        // An order can cause a checkpoint, and thus a newer snapshot on the nodes that have already purged.
        for _ in 0..MAX_ATTEMPTS {
            let mut indexes = Vec::new();
            for &node in &nodes {
                let done = self.order_snapshot(node).await;
                let done = done.ok_or_else(|| format!("n{node} failed to take a snapshot"))?;
                indexes.push(done["snapshot"].as_u64());
            }
            if indexes.iter().min() == indexes.iter().max() {
                break;
            }
        }

        // A node responds once the snapshot is durable, and purges afterwards.
        Ok(rest.wait(Goal::Compacted, TIMEOUT).await)
    }

    /// Returns actions that must be refused, each with the violation to report if it is accepted. `renewed`
    /// counts each node's key rotations.
    fn invalid_actions(&mut self, renewed: &BTreeMap<u64, u64>) -> Vec<(Action, String)> {
        let seed = self.load.seed;
        let roster = self.load.roster.lock().clone();
        let mut invalid = Vec::new();

        // A revoked key stays invalid, however long ago it was revoked.
        for (&node, &times) in renewed {
            let revoked = node_key(seed, node, self.rng.below(times));
            let what = format!("a revoked key of n{node} was registered again");
            invalid.push((new_key(node, &revoked), what));
        }
        if let Some(&node) = roster.left.first() {
            let what = format!("n{node} was registered again after its removal");
            invalid.push((new_key(node, &node_key(seed, node, UNUSED_KEY)), what));
        }

        let mut never_rotated = Vec::from_iter(roster.members);
        never_rotated.retain(|node| !renewed.contains_key(node));
        if let [node, .., other] = never_rotated[..] {
            let what = format!("n{node} was registered with the key of n{other}");
            invalid.push((new_key(node, &node_key(seed, other, 0)), what));
            let what = format!("n{node} was added a second time, which replaced its key");
            let unused = node_key(seed, node, UNUSED_KEY);
            invalid.push((new_node(node, &unused, peer(node)), what));
        }

        let node = UNKNOWN_NODE;
        for (action, what) in [
            (new_key(node, &node_key(seed, node, 0)), "got a new key"),
            (Action::PromoteNode { node }, "was promoted"),
            (Action::RevokeNode { node }, "was removed"),
        ] {
            invalid.push((action, format!("an unregistered node {what}")));
        }
        invalid
    }

    fn count(&self, what: &'static str) {
        self.history.lock().count(what);
    }

    /// Records a wrong response, which fails the run.
    fn report_oddity(&self, what: String) {
        self.history.lock().oddities.push((self.time.now_ms(), what));
    }

    /// Registers a joining node. Occasionally it registers a wrong address first and then corrects it.
    async fn join(&mut self, node: u64) -> bool {
        let key = node_key(self.load.seed, node, 0);
        if self.rng.chance(PerMillion::percent(25)) {
            let mistake = new_node(node, &key, peer(UNKNOWN_NODE));
            self.submit(mistake, "a node was registered where it isn't").await;
            self.pause(0..=3_000).await;
        }

        let action = new_node(node, &key, peer(node));
        let accepted = self.submit(action, "a node joined").await;
        if accepted {
            self.load.roster.lock().members.insert(node);
        }
        accepted
    }

    async fn remove(&mut self, node: u64, counter: &'static str) -> bool {
        let accepted = self.submit(Action::RevokeNode { node }, counter).await;
        if accepted {
            let mut roster = self.load.roster.lock();
            roster.members.remove(&node);
            roster.left.insert(node);
        }
        accepted
    }

    async fn transfer(&mut self, to: u64) -> Result<(), &'static str> {
        for attempt in 0..MAX_ATTEMPTS {
            let leader = self.leader().await;
            if leader == to && attempt == 0 {
                return Err("the node was already the leader");
            }
            // An earlier attempt may have worked without being confirmed.
            if leader == to {
                return Ok(());
            }

            let task = AdminTask::Transfer { to };
            let counter = "leadership was handed over by order";
            if self.order(leader, task, counter).await.is_some() {
                return Ok(());
            }
        }
        Err("no leader confirmed it")
    }

    async fn pause(&mut self, ms: std::ops::RangeInclusive<u64>) {
        tokio::time::sleep(Duration::from_millis(self.rng.within(ms))).await;
    }

    /// Picks a member that is expected to be running. While other clients wait for the admin, each request to
    /// a stopped node would cost them seconds.
    fn any_member(&mut self) -> u64 {
        let roster = self.load.roster.lock();
        let mut members = Vec::from_iter(roster.members.iter().copied());
        members.retain(|node| *node != ABSENT_NODE && roster.away != Some(*node));
        *self.rng.pick(&members)
    }

    /// Polls random members until one names a leader.
    async fn leader(&mut self) -> u64 {
        loop {
            let node = self.any_member();
            if let Some(status) = self.http.query(node, "cluster.status", TIMEOUT).await
                && let Some(leader) = status.body["leader"].as_u64()
            {
                return leader;
            }
            self.pause(50..=500).await;
        }
    }

    /// Submits an action until it is answered. Returns whether it was accepted, and counts it if so.
    async fn submit(&mut self, action: Action, counter: &'static str) -> bool {
        self.submit_to(None, action, counter).await
    }

    /// Like [`Self::submit`], but uses the `preferred` node until a request to it fails.
    async fn submit_to(&mut self, mut preferred: Option<u64>, action: Action, counter: &'static str) -> bool {
        trace::record(format_args!("admin submits {action:?}"));
        let nonce = self.rng.bytes();
        let mut ledger_ms = EPOCH_MS + self.time.now_ms();
        let mut key = self.key.clone();
        let mut cosigner = self.cosigner.clone();

        loop {
            let not_after = Timestamp::ZERO.plus(ledger_ms).plus(LIFETIME_MS);
            let envelope = sign_envelope(&key, self.load.cluster, nonce, not_after, action.clone());
            let body = envelope_body(&envelope);
            let node = preferred.unwrap_or_else(|| self.any_member());
            let Some(answer) = self.call(node, "envelope.submit", &body).await else {
                preferred = None;
                self.pause(50..=500).await;
                continue;
            };

            match (answer.status, answer.code(), answer.now) {
                (200, ..) if answer.body["pending"].is_null() => {
                    self.count(counter);
                    return true;
                }
                (200, ..) => {
                    let Some(next) = cosigner.take() else {
                        let action = describe(&action);
                        let what =
                            format!("{action} is still pending, although enough admins have signed it");
                        self.report_oddity(what);
                        return false;
                    };
                    key = next;
                }
                // A majority's clocks are wrong, and so is the ledger's time. Sign again relative to that
                // time.
                (_, "expired" | "not_after_too_far", Some(now)) => ledger_ms = now,
                (_, "no_majority_left", _) => {
                    self.count("a change was refused that would have stopped the cluster");
                    return false;
                }
                // A refusal is a definite response too, and the checkers decide whether it is correct. But a
                // node that lost its disk knows no cluster, whereas another node does.
                (403..=409, code, _) if code != "no_genesis" => return false,
                _ => {
                    preferred = None;
                    self.pause(50..=500).await;
                }
            }
        }
    }

    async fn order_snapshot(&mut self, node: u64) -> Option<Value> {
        let task = AdminTask::Snapshot {};
        self.order(node, task, "a snapshot was ordered").await
    }

    /// Sends a command to one node. If it is known to have been executed, counts it and returns the response.
    async fn order(&mut self, node: u64, task: AdminTask, counter: &'static str) -> Option<Value> {
        trace::record(format_args!("admin orders n{node} {task:?}"));
        for _ in 0..MAX_ATTEMPTS {
            // Base the expiry on the ledger's time, which follows a majority's clocks. An expiry a minute
            // beyond it would be refused.
            let status = self.call(node, "cluster.status", &json!({})).await;
            let Some(now) = status.and_then(|answer| answer.now) else {
                self.pause(50..=500).await;
                continue;
            };
            let body = self.signed_body(node, task, now + admin_command::LIFETIME_MS / 2);

            if self.rng.chance(PerMillion::percent(20)) {
                self.misdirect(node, &body).await;
            }
            if self.rng.chance(PerMillion::percent(20)) {
                self.order_with_invalid_expiry(node, task, now).await;
            }
            if self.rng.chance(PerMillion::percent(20)) {
                self.order_forged(node, task, now).await;
            }

            let starts = timeline::starts(node);
            match self.call(node, "cluster.order", &body).await {
                Some(answer) if answer.status == 200 => {
                    self.count(counter);
                    if matches!(task, AdminTask::Transfer { .. }) && answer.body["leader"] == node {
                        self.report_oddity(format!(
                            "n{node} acknowledged a leader transfer but still reports itself as leader"
                        ));
                    }
                    if self.rng.chance(PerMillion::percent(50)) {
                        self.repeat(node, &body, starts).await;
                    }
                    return Some(answer.body);
                }
                Some(answer) if (403..=422).contains(&answer.status) => return None,
                _ => self.pause(50..=500).await,
            }
        }
        None
    }

    /// The request body for a signed command.
    fn signed_body(&mut self, node: u64, task: AdminTask, not_after: u64) -> Value {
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

    /// Sends a command with the signature of another command, and one for another cluster. Both must be
    /// refused.
    async fn order_forged(&mut self, node: u64, task: AdminTask, now: u64) {
        let not_after = now + admin_command::LIFETIME_MS / 2;
        let one = self.token(self.load.cluster, node, task, not_after);
        let other = self.token(self.load.cluster, node, task, not_after);
        let (order, _) = one.rsplit_once('.').expect("a token ends with its signature");
        let (_, signature) = other.rsplit_once('.').expect("a token ends with its signature");
        let forged = format!("{order}.{signature}");
        let foreign = self.token(OTHER_CLUSTER, node, task, not_after);

        for (token, what) in [
            (forged, "with an invalid signature"),
            (foreign, "for another cluster"),
        ] {
            if self.is_executed(node, &json!({ "order": token })).await {
                self.report_oddity(format!("n{node} executed an order {what}"));
            }
        }
    }

    /// Sends commands that expired long ago or expire too far in the future. Both must be refused.
    async fn order_with_invalid_expiry(&mut self, node: u64, task: AdminTask, now: u64) {
        // Use a wide margin, because the ledger time of a node that has just restarted may be a minute
        // behind.
        let far = 10 * admin_command::LIFETIME_MS;
        for not_after in [now.saturating_sub(far), now + far] {
            let body = self.signed_body(node, task, not_after);
            if self.is_executed(node, &body).await {
                let what = format!("at {now} n{node} executed an order with the invalid expiry {not_after}");
                self.report_oddity(what);
            }
        }
    }

    /// Sends a command to another node than the one it names, which must refuse it.
    async fn misdirect(&mut self, node: u64, body: &Value) {
        let other = self.any_member();
        if other != node && self.is_executed(other, body).await {
            self.report_oddity(format!("n{other} executed an order addressed to n{node}"));
        }
    }

    /// Resends an executed command. A process must not execute it twice, but a restarted one does not
    /// remember it.
    async fn repeat(&mut self, node: u64, body: &Value, starts: usize) {
        if self.is_executed(node, body).await && timeline::starts(node) == starts {
            self.report_oddity(format!("n{node} executed an order twice"));
        }
    }

    /// Sends a signed command once, and returns whether the node confirmed it.
    async fn is_executed(&mut self, node: u64, body: &Value) -> bool {
        let answer = self.call(node, "cluster.order", body).await;
        answer.is_some_and(|answer| answer.status == 200)
    }

    async fn call(&mut self, node: u64, action: &str, body: &Value) -> Option<Response> {
        let answer = self.http.call(node, action, None, body, TIMEOUT).await.ok();
        trace::record(format_args!("admin receives {answer:?}"));
        answer
    }
}
