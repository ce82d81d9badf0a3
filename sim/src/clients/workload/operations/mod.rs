//! The main loop of a client and its basic operations: settle, seal, correct and read. The submodules hold
//! operations that target specific races; contract operations are in [`super::trade`].

mod batches;
mod concurrent_settlements;
mod invalid_requests;
mod late_settlements;
mod past_epochs;
mod read_after_write;
mod rules_v2;

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde_json::{Value, json};

use super::client::{Client, check_response};
use super::{LATE_EPOCHS, ROOT, probes};
use crate::clients::workload::http::Http;
use crate::scenario::mix::Operation;
use crate::support::rng::{PerMillion, Rng};
use crate::support::trace;
use checkers::history::{History, Outcome, Read, RefusedRead, Reported, reported};

/// The largest amount that one settlement may have, in Wh or in g.
pub(super) const MAX_AMOUNT: u64 = 1 << 40;

impl Client {
    /// Creates the community and the probes' PPAs, retrying for as long as it takes. It avoids nodes whose
    /// disks may be irreparable, because hundreds of requests that time out on such a node would outlast the
    /// run.
    pub(super) async fn create_community(&mut self) {
        self.avoids_damaged = true;
        let community = Arc::clone(&self.community);
        let upserts = community.upserts.iter().map(|body| ("asset.upsert", body));
        let of_probes = self.load.mix.probes_from_ms.map(|_| probes::contracts());
        let contracts = community.contracts.iter().chain(of_probes.iter().flatten());
        let contracts = contracts.map(|body| ("contract.add", body));
        let ids: Vec<&str> = community.meters.iter().map(|meter| meter.id.as_str()).collect();
        let roster = json!({ "meters": ids });
        let roster = std::iter::once(("balancing.addRoster", &roster));
        let rule = |asset| json!({"assetId": asset, "approvals": 1});
        let rules: Vec<Value> = community.audited.iter().map(rule).collect();
        let rules = rules.iter().map(|body| ("audit.setRule", body));

        for (action, body) in upserts {
            self.insist(action, body).await;
        }
        // Once there are lifetime caps or audit rules, a request seals its epochs one at a time, and they
        // share no block.
        if self.load.mix.thorough && self.load.clients > 0 {
            self.import_past_epochs().await;
        }
        for (action, body) in contracts.chain(roster).chain(rules) {
            self.insist(action, body).await;
        }
    }

    async fn insist(&mut self, action: &str, body: &Value) {
        while matches!(
            self.operate(action, body.clone(), Vec::new()).await,
            Outcome::Unknown | Outcome::Refused(429 | 503, _)
        ) {}
    }

    /// Performs operations until the faults end, and notes in `began_ms` when each begins.
    pub(super) async fn work(mut self, began_ms: &Cell<u64>) {
        while self.time.now_ms() < self.load.busy_until_ms() {
            began_ms.set(self.time.now_ms());
            self.perform_operation().await;
        }
    }

    /// Pauses briefly, and performs a random operation from the mix.
    pub(super) async fn perform_operation(&mut self) {
        self.pause(1..=60).await;
        match self.load.mix.draw(&mut self.rng) {
            Operation::Settle => self.settle().await,
            Operation::Seal => self.seal("balancing.seal").await,
            Operation::SealEpoch => self.seal_epoch().await,
            Operation::Correct => self.seal("balancing.correct").await,
            Operation::Trade if self.operation_count.is_multiple_of(5) => self.send_batch().await,
            Operation::Trade => self.trade().await,
            Operation::Read => self.read().await,
            Operation::LargeBatch => self.settle_many().await,
            Operation::Week => self.settle_week().await,
            Operation::Approve => self.approve().await,
            Operation::ConcurrentSettlements => self.settle_concurrently().await,
            Operation::ReadAfterWrite => self.read_after_write().await,
            Operation::LateSettlements => self.settle_after_seal().await,
            Operation::InvalidRequest => self.send_invalid_request().await,
            Operation::RulesV2 => self.use_rules_v2().await,
            Operation::Adopt => drop(self.adopt().await),
        }
    }

    /// Reports one or more settlements for the current or a recent epoch.
    async fn settle(&mut self) {
        let count = match self.rng.below(10) {
            0..4 => 1,
            4..6 => return self.settle_packed().await,
            _ => self.rng.within(2..=12),
        };
        let mut settles = Vec::new();
        for n in 0..count {
            let community = Arc::clone(&self.community);
            let meter = self.rng.pick(&community.meters);
            let epochs_back = self.rng.below(LATE_EPOCHS + 1);
            settles.push(Reported {
                meter: meter.id.clone(),
                epoch: self.epoch().saturating_sub(epochs_back),
                consumption: amount(&mut self.rng, meter.produces),
                label: format!("{}-{}-{n}", self.name, self.operation_count),
            });
        }
        self.report(settles).await;
    }

    /// Reports a packed batch with one settlement each for some of the roster's meters. They share an epoch
    /// and a label.
    async fn settle_packed(&mut self) {
        let community = Arc::clone(&self.community);
        let epoch = self.epoch().saturating_sub(self.rng.below(LATE_EPOCHS + 1));
        let label = format!("{}-{}", self.name, self.operation_count);
        let mut settles = Vec::new();
        let mut rows = Vec::new();
        for (position, meter) in community.meters.iter().enumerate() {
            if self.rng.chance(PerMillion::percent(60)) {
                let consumption = amount(&mut self.rng, meter.produces);
                rows.push(json!([position, consumption, co2(&mut self.rng)]));
                settles.push(Reported {
                    meter: meter.id.clone(),
                    epoch,
                    consumption,
                    label: label.clone(),
                });
            }
        }
        if self.rng.chance(PerMillion::percent(5)) {
            // This invalid item must cause the whole batch to be refused.
            let too_large = MAX_AMOUNT + 1;
            let invalid = [
                json!([community.meters.len(), 1, 0]),
                json!([0, too_large, 0]),
                json!([0, 1, too_large]),
            ];
            rows.push(self.rng.pick(&invalid).clone());
        }
        if !rows.is_empty() {
            let body = json!({"roster": community.roster(), "epoch": epoch, "label": label, "rows": rows});
            self.history.lock().count("packed batches");
            self.operate("balancing.addSettlements", body, settles).await;
        }
    }

    /// Reports a large batch, up to about the maximum size of a request.
    async fn settle_many(&mut self) {
        let count = self.rng.within(1_000..=8_000);
        let epoch = self.epoch();
        let community = Arc::clone(&self.community);
        let settles = (0..count).map(|n| Reported {
            meter: self.rng.pick(&community.meters).id.clone(),
            epoch,
            consumption: i64::try_from(self.rng.below(100)).unwrap_or(0) - 30,
            label: format!("{}-{}-{n}", self.name, self.operation_count),
        });
        let settles = settles.collect();
        self.history.lock().count("large batches");
        self.report(settles).await;
    }

    /// Reports one to four quarter-hours of the community week and seals their street.
    async fn settle_week(&mut self) {
        let community = Arc::clone(&self.community);
        let Some(week) = &community.week else { return };
        let epoch = self.epoch();
        let first = self.rng.below(672);
        let mut settles = Vec::new();
        for quarter in first..first + self.rng.within(1..=4) {
            for (meter, wh) in week.readings(usize::try_from(quarter).unwrap_or(0)) {
                settles.push(Reported {
                    meter: meter.to_owned(),
                    epoch,
                    consumption: wh,
                    label: format!("{}-{}-{quarter}-{meter}", self.name, self.operation_count),
                });
            }
        }
        self.history.lock().count("quarter-hours of the week");
        self.report(settles).await;
        let body = json!({"epoch": epoch, "under": super::week::STREET, "brief": true});
        self.operate("balancing.sealEpoch", body, Vec::new()).await;
    }

    async fn report(&mut self, settles: Vec<Reported>) -> Outcome {
        let mut body: Vec<Value> = Vec::new();
        for s in &settles {
            let mut settlement = settlement(&mut self.rng, s);
            if settles.len() <= 12 && self.rng.chance(PerMillion::percent(8)) {
                // No other client will seal an old epoch, whereas the current one may receive more values for
                // a while.
                settlement["autoseal"] = json!(self.rng.below(LATE_EPOCHS + 1));
            }
            body.push(settlement);
        }
        if body.len() > 1 && self.rng.chance(PerMillion::percent(5)) {
            // This invalid item must cause the whole batch to be refused.
            body.push(json!({"meterId": ROOT, "epoch": self.epoch(), "consumption": 1, "label": "no-meter"}));
        }
        match <[Value; 1]>::try_from(body) {
            Ok([one]) => self.operate("balancing.addSettlement", one, settles).await,
            Err(many) => {
                self.operate("balancing.addSettlements", Value::Array(many), settles)
                    .await
            }
        }
    }

    async fn seal(&mut self, action: &str) {
        let community = Arc::clone(&self.community);
        let asset = self.rng.pick(&community.assets);
        let epochs_back = self.rng.within(1..=LATE_EPOCHS + 1);
        let body = json!({"assetId": asset, "epoch": self.epoch().saturating_sub(epochs_back)});
        self.operate(action, body, Vec::new()).await;
    }

    async fn seal_epoch(&mut self) {
        // The final checks read these epochs too, which only thorough runs have the time for.
        if self.load.mix.thorough && self.rng.chance(PerMillion::percent(25)) {
            return self.import_past_epochs().await;
        }

        let epochs_back = self.rng.within(2..=LATE_EPOCHS + 1);
        let mut body = json!({"epoch": self.epoch().saturating_sub(epochs_back)});
        if self.rng.chance(PerMillion::percent(30)) {
            body["under"] = json!(self.rng.pick(&["east", "west", "district"]));
        }
        // Usually request a brief response, as real clients do. Rendering every seal in full would dominate
        // the run time.
        if self.rng.chance(PerMillion::percent(70)) {
            body["brief"] = json!(true);
        }
        self.operate("balancing.sealEpoch", body, Vec::new()).await;
    }

    /// Reads a journal, usually linearizably.
    async fn read(&mut self) {
        let community = Arc::clone(&self.community);
        let asset = self.rng.pick(&community.meters).id.clone();
        let epochs_back = self.rng.below(LATE_EPOCHS + 1);
        let epoch = self.epoch().saturating_sub(epochs_back);
        let node = self.any_node();
        let local = self.rng.chance(PerMillion::percent(15));
        if self.rng.chance(PerMillion::percent(15)) {
            return self.read_balance(node, &asset, epoch).await;
        }
        let history = &self.history;
        let now = || self.time.now_ms();
        read(history, now, &mut self.http, node, (&asset, epoch), local).await;
    }

    /// Reads a balance. The response must be well-formed, and the seals in it are recorded for the checkers.
    async fn read_balance(&mut self, node: u64, asset: &str, epoch: u64) {
        let actions = [
            "balancing.balance",
            "balancing.sealedBalance",
            "balancing.latestBalances",
        ];
        let action = *self.rng.pick(&actions);
        let body = match action {
            "balancing.latestBalances" => json!({"assetId": asset, "n": 3}),
            _ => json!({"assetId": asset, "epoch": epoch}),
        };
        let timeout = Duration::from_secs(3);
        let Ok(answer) = self.http.call(node, action, None, &body, timeout).await else {
            return;
        };
        self.check_response(action, node, &answer);
        if answer.status == 200 {
            self.record_seals(node, &answer.body);
            for balance in answer.body.as_array().into_iter().flatten() {
                self.record_seals(node, balance);
            }
        }
    }
}

/// The parameters of a settlement.
pub(super) fn settlement(rng: &mut Rng, s: &Reported) -> Value {
    json!({
        "meterId": s.meter, "epoch": s.epoch, "consumption": amount_json(s.consumption, &s.label), "label": s.label, "co2eq": co2(rng),
    })
}

/// An amount as a client writes it: occasionally as a fraction that rounds to `amount`, with halves rounding
/// away from zero.
fn amount_json(amount: i64, label: &str) -> Value {
    // Derive the choice from the label, because a random draw would change the rest of the seed's run.
    let fraction = match label
        .bytes()
        .fold(7u64, |sum, byte| sum.wrapping_mul(31) + u64::from(byte))
        % 24
    {
        0 => 0.4,
        1 => -0.4,
        2 if amount != 0 => -0.5 * if amount > 0 { 1.0 } else { -1.0 },
        _ => return json!(amount),
    };
    #[expect(clippy::cast_precision_loss, reason = "at most 2^40, whose halves are exact")]
    let exact = amount as f64;
    json!(exact + fraction)
}

/// Draws an amount in Wh. Most are small and divide unevenly, which exposes rounding errors. Some are as
/// large as allowed.
pub(super) fn amount(rng: &mut Rng, produces: bool) -> i64 {
    let max = *rng.pick(&[8, 40, 40, 300, 300, 300, 3_000, 3_000, 3_000, MAX_AMOUNT]);
    let amount = i64::try_from(rng.within(0..=max)).unwrap_or(0);
    let usual = !rng.chance(PerMillion::percent(10));
    if produces == usual { amount } else { -amount }
}

/// Draws grams of CO2. The intensity varies from hour to hour, and is negative if CO2 is captured. Some
/// amounts are so large that floating point would round them.
fn co2(rng: &mut Rng) -> i64 {
    let max = if rng.chance(PerMillion::percent(10)) {
        MAX_AMOUNT
    } else {
        450
    };
    let grams = i64::try_from(rng.within(0..=max)).unwrap_or(0) - 50;
    if rng.chance(PerMillion::percent(20)) {
        -grams
    } else {
        grams
    }
}

/// Reads a journal without retrying, and records the result in the history.
pub(super) async fn read(
    history: &Mutex<History>,
    now_ms: impl Fn() -> u64,
    http: &mut Http,
    node: u64,
    journal_id: (&str, u64),
    local: bool,
) {
    let read = journal(history, now_ms, http, node, journal_id, local).await;
    history.lock().reads.extend(read);
}

/// Reads a journal without retrying.
pub(super) async fn journal(
    history: &Mutex<History>,
    now_ms: impl Fn() -> u64,
    http: &mut Http,
    node: u64,
    journal_id: (&str, u64),
    local: bool,
) -> Option<Read> {
    journal_within(
        history,
        now_ms,
        http,
        node,
        journal_id,
        local,
        Duration::from_secs(3),
    )
    .await
}

/// Like [`journal`], with this timeout.
pub(super) async fn journal_within(
    history: &Mutex<History>,
    now_ms: impl Fn() -> u64,
    http: &mut Http,
    node: u64,
    (asset, epoch): (&str, u64),
    local: bool,
    timeout: Duration,
) -> Option<Read> {
    let action = if local {
        "balancing.journal?consistency=local"
    } else {
        "balancing.journal"
    };
    let body = json!({"assetId": asset, "epoch": epoch});
    let asked = history.lock().moment(now_ms());
    let answer = http.call(node, action, None, &body, timeout).await;
    let answer = answer.ok()?;
    let answered = history.lock().moment(now_ms());
    check_response(history, answered.ms, action, node, &answer);
    if answer.status != 200 {
        if !local && super::client::lacks_leader(&answer) {
            let refused = RefusedRead {
                node,
                asked,
                answered,
            };
            history.lock().refused_reads.push(refused);
        }
        return None;
    }
    let statements = answer.body["statements"].as_array().cloned().unwrap_or_default();
    let watermark = answer.body["watermark"].as_u64().unwrap_or(0);
    let reported = reported(asset, &statements).into_iter();
    let labels: Vec<String> = reported.map(|(label, _)| label.to_owned()).collect();
    trace::record(format_args!(
        "reads {asset} of {epoch} at n{node}: {} statements",
        labels.len()
    ));
    let covered = usize::try_from(watermark).unwrap_or(usize::MAX);
    Some(Read {
        node,
        local,
        ready_since: None,
        asset: asset.to_owned(),
        epoch,
        asked,
        answered,
        labels,
        watermark,
        sealed: statements.into_iter().take(covered).collect(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fractional_amounts_round_to_the_intended_value() {
        let mut halves = 0;
        for n in 0..500 {
            for amount in [0, 1, -1, 2, -7, 1 << 40, -(1 << 40)] {
                let text = amount_json(amount, &format!("c1-{n}")).to_string();
                halves += usize::from(text.ends_with(".5"));
                assert_eq!(ledger::base::units::round_decimal(&text), Ok(amount), "{text}");
            }
        }
        assert!(halves > 20, "{halves}");
    }
}
