//! A malicious client. Its envelopes have an unknown signer, an invalid expiry, or a trusted key's valid signature for another
//! cluster. All must be refused.
//!
//! It also signs one request again with another expiry. That may be accepted, but must not take effect twice.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use checkers::history::History;
use ed25519_dalek::SigningKey;
use ledger::base::canonical::Canonical as _;
use ledger::crypto::jws;
use ledger::{Action, AssetId, Digest, Envelope, Epoch, GramsCo2, Label, Settlement, Timestamp, Wh};
use parking_lot::Mutex;
use serde_json::json;
use server::base::stream_protocol::StreamResponse;
use server::gateway::sign_envelope;

use super::Options;
use crate::env::clock::{EPOCH_MS, Time};
use crate::support::rng::{PerMillion, Rng};
use crate::workload::http::{Http, Response};

/// How long an answer may take.
const PATIENCE: Duration = Duration::from_secs(3);
/// Some other cluster.
const ELSEWHERE: Digest = Digest([0xee; 32]);
/// An envelope's life, in milliseconds.
const LIFE_MS: u64 = 600_000;
/// The life of an envelope that is renewed, in milliseconds.
const SHORT_LIFE_MS: u64 = 3_000;
/// Further away than any clock is wrong, in milliseconds.
const FAR_MS: u64 = 3 * 24 * 3_600_000;

/// The malicious client.
pub struct Adversary {
    /// Decides what it tries.
    pub rng: Rng,
    /// How it asks.
    pub http: Http,
    /// True time.
    pub time: Time,
    /// A meter of the community.
    pub meter: AssetId,
    /// A key that the cluster trusts, used for another cluster or for another time.
    pub gateway: SigningKey,
    /// Which cluster it is, and how many founders there are to talk to.
    pub load: Arc<Options>,
    /// Where its successes are noted.
    pub history: Arc<Mutex<History>>,
}

impl Adversary {
    /// Tries until the time has come.
    pub async fn work(mut self, until_ms: u64) {
        let mut tried = 0;
        while self.time.now_ms() < until_ms {
            tokio::time::sleep(Duration::from_millis(self.rng.within(500..=2_500))).await;
            tried += 1;
            if self.rng.chance(PerMillion::percent(15)) {
                self.renew(tried, until_ms).await;
                continue;
            }
            if self.rng.chance(PerMillion::percent(15)) {
                self.come_last(tried).await;
                continue;
            }
            if self.rng.chance(PerMillion::percent(15)) {
                self.appoint(tried).await;
                continue;
            }
            if self.rng.chance(PerMillion::percent(15)) {
                self.ask_twice(tried).await;
                continue;
            }
            let Some((what, envelope)) = self.forge(tried) else {
                continue;
            };
            let (node, Some(answer)) = self.submit(&envelope).await else {
                continue;
            };
            let mut history = self.history.lock();
            history.count("forged envelopes answered");
            if answer.status == 200 {
                let what = format!("n{node} accepted an envelope {what}: {}", answer.body);
                history.oddities.push((self.time.now_ms(), what));
            }
        }
    }

    async fn submit(&mut self, envelope: &Envelope) -> (u64, Option<Response>) {
        let node = self.rng.within(1..=self.load.nodes);
        let body = json!({"envelope": jws::base64url(&envelope.to_bytes())});
        let answer = self
            .http
            .call(node, "envelope.submit", None, &body, PATIENCE)
            .await;
        (node, answer.ok())
    }

    /// The ledger's time, as a node shows it.
    async fn ledger_ms(&mut self) -> Option<u64> {
        let node = self.rng.within(1..=self.load.nodes);
        let answer = self
            .http
            .call(node, "cluster.status", None, &json!({}), PATIENCE)
            .await;
        answer.ok()?.now
    }

    /// Says one thing three times: signed for a short time and anew for longer, or the other way round, and the longer one again
    /// when the short time is over. What then counts as a retry is for the checkers to say; time may jump.
    async fn renew(&mut self, tried: u64, until_ms: u64) {
        let Some(now) = self.ledger_ms().await else { return };
        let action = self.note("renewed", tried);
        let mut nonce = [0; 16];
        self.rng.fill(&mut nonce);
        let short = now + SHORT_LIFE_MS;
        let sign = |not_after| {
            let not_after = Timestamp::ZERO.plus(not_after);
            sign_envelope(&self.gateway, self.load.cluster, nonce, not_after, action.clone())
        };
        let (brief, long) = (sign(short), sign(now + LIFE_MS));
        let mut both = [&brief, &long];
        if self.rng.chance(PerMillion::percent(50)) {
            both.reverse();
        }
        for envelope in both {
            self.submit(envelope).await;
        }
        while self.time.now_ms() < until_ms && self.ledger_ms().await.is_none_or(|now| now <= short) {
            tokio::time::sleep(Duration::from_millis(self.rng.within(100..=1_000))).await;
        }
        self.submit(&long).await;
        self.history.lock().count("envelopes signed anew");
    }

    /// Names an auditor, who approves at another node at once: that may not have heard of him yet, and must not turn him away for it.
    async fn appoint(&mut self, tried: u64) {
        let mut seed = [0; 32];
        self.rng.fill(&mut seed);
        let auditor = SigningKey::from_bytes(&seed);
        let name = format!("audited-{tried}");
        let key = hex::encode(auditor.verifying_key().to_bytes());
        for (action, body) in [
            ("asset.upsert", json!({"assetId": name})),
            (
                "audit.setRule",
                json!({"assetId": name, "approvals": 1, "auditors": [key]}),
            ),
        ] {
            let node = self.rng.within(1..=self.load.nodes);
            let answer = self.http.call(node, action, None, &body, PATIENCE).await;
            if !answer.is_ok_and(|answer| answer.status == 200) {
                return;
            }
        }
        let (Ok(asset), Ok(epoch)) = (AssetId::try_from(name.as_str()), Epoch::new(1)) else {
            return;
        };
        let mut nonce = [0; 16];
        self.rng.fill(&mut nonce);
        let until = Timestamp::ZERO.plus(EPOCH_MS + self.time.now_ms() + LIFE_MS);
        let approval = Action::Approve { asset, epoch };
        let envelope = sign_envelope(&auditor, self.load.cluster, nonce, until, approval);
        let (node, Some(answer)) = self.submit(&envelope).await else {
            return;
        };
        let mut history = self.history.lock();
        history.count("an auditor approved as soon as he was named");
        if matches!(
            answer.body["error"]["code"].as_str(),
            Some("unknown_signer" | "not_auditor" | "unknown_asset")
        ) {
            let what = format!(
                "n{node} refused the auditor of {name}, who was already appointed: {}",
                answer.body
            );
            history.oddities.push((self.time.now_ms(), what));
        }
    }

    /// Says something that holds until the very moment that it is: nobody may say that it is over before time has moved on.
    async fn come_last(&mut self, tried: u64) {
        let Some(now) = self.ledger_ms().await else { return };
        let action = self.note("came last", tried);
        let mut nonce = [0; 16];
        self.rng.fill(&mut nonce);
        let until = Timestamp::ZERO.plus(now);
        let envelope = sign_envelope(&self.gateway, self.load.cluster, nonce, until, action);
        let (node, Some(answer)) = self.submit(&envelope).await else {
            return;
        };
        let mut history = self.history.lock();
        history.count("envelopes that came last");
        if answer.body["error"]["code"] == "expired" && answer.now.is_some_and(|told| told <= now) {
            let what = format!(
                "at {:?} n{node} refused an envelope as expired that is valid until {now}",
                answer.now
            );
            history.oddities.push((self.time.now_ms(), what));
        }
    }

    /// Asks for something over HTTP and on a binary stream, in any order: it is one request, so both hear the same, be it done or
    /// refused.
    async fn ask_twice(&mut self, tried: u64) {
        let Some(now) = self.ledger_ms().await else { return };
        let Ok(epoch) = Epoch::new(1) else { return };
        let action = match self.rng.chance(PerMillion::percent(50)) {
            true => self.note("asked twice", tried),
            // It was never sealed.
            false => Action::Correct {
                asset: self.meter.clone(),
                epoch,
            },
        };
        let mut nonce = [0; 16];
        self.rng.fill(&mut nonce);
        let until = Timestamp::ZERO.plus(now + LIFE_MS);
        let envelope = sign_envelope(&self.gateway, self.load.cluster, nonce, until, action);
        let streamed_first = self.rng.chance(PerMillion::percent(50));
        let mut streamed = None;
        if streamed_first {
            streamed = self.stream(&envelope).await;
        }
        let (node, Some(answer)) = self.submit(&envelope).await else {
            return;
        };
        if !streamed_first {
            streamed = self.stream(&envelope).await;
        }
        let told = match answer.status {
            // Too much under way, or nobody leads: that says nothing of the other.
            429.. => return,
            200 => None,
            _ => answer.body["error"]["code"].as_str(),
        };
        let heard = match &streamed {
            None | Some(StreamResponse::Failed { status: 429.., .. }) => return,
            Some(StreamResponse::Done { .. }) => None,
            Some(StreamResponse::Failed { code, .. }) => Some(code.as_str()),
        };
        let mut history = self.history.lock();
        history.count("envelopes sent on a stream as well");
        if told != heard {
            let what = format!(
                "one envelope got different results: {answer} from n{node} over HTTP, {streamed:?} on a stream"
            );
            history.oddities.push((self.time.now_ms(), what));
        }
    }

    /// Sends an envelope on a binary stream.
    async fn stream(&mut self, envelope: &Envelope) -> Option<StreamResponse> {
        let node = self.rng.within(1..=self.load.nodes);
        let stream = self.http.stream(node, PATIENCE).await.ok()?;
        let reply = tokio::time::timeout(PATIENCE, stream.submit(envelope)).await;
        reply.ok()?.ok()
    }

    /// A note on a meter that everyone knows.
    fn note(&self, name: &str, tried: u64) -> Action {
        Action::UpsertAsset {
            asset: self.meter.clone(),
            kind: None,
            rule: None,
            metadata: BTreeMap::from([(name.to_owned(), tried.to_string())]),
        }
    }

    /// An envelope that no cluster may let in, and why.
    fn forge(&mut self, tried: u64) -> Option<(&'static str, Envelope)> {
        let now = EPOCH_MS + self.time.now_ms();
        let stranger = SigningKey::from_bytes(&[0x5a; 32]);
        let (what, cluster, key, not_after) = match self.rng.below(6) {
            0 => (
                "signed by an unknown key",
                self.load.cluster,
                &stranger,
                now + LIFE_MS,
            ),
            1 => (
                "that expires days from now",
                self.load.cluster,
                &self.gateway,
                now + FAR_MS,
            ),
            2 => (
                "that expired long ago",
                self.load.cluster,
                &self.gateway,
                now.saturating_sub(FAR_MS),
            ),
            _ => (
                "signed for another cluster",
                ELSEWHERE,
                &self.gateway,
                now + LIFE_MS,
            ),
        };
        let settlement = Settlement {
            meter: "rogue".try_into().ok()?,
            epoch: Epoch::new(1).ok()?,
            consumption: Wh::new(1).ok()?,
            label: Label::try_from(format!("rogue-{tried}").as_str()).ok()?,
            co2eq: GramsCo2::default(),
            autoseal: None,
        };
        let action = Action::Settle {
            settlements: vec![settlement],
        };
        let mut nonce = [0; 16];
        self.rng.fill(&mut nonce);
        let not_after = Timestamp::new(not_after).ok()?;
        Some((what, sign_envelope(key, cluster, nonce, not_after, action)))
    }
}
