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

use checkers::history::{Outcome, Reported};
use serde_json::{Value, json};

use super::client::Client;
use super::community::GROUPS;
use super::http::items;
use super::settlements::{MAX_AMOUNT, co2, draw_value, settlement};
use super::{LATE_EPOCHS, ROOT, probes, week};
use crate::scenario::mix::Operation;
use crate::support::rng::PerMillion;

/// The maximum number of settlements in an ordinary batch.
const MAX_SMALL_BATCH: u64 = 12;

impl Client {
    /// Creates the community and the probes' PPAs, retrying for as long as it takes. It avoids nodes whose
    /// disks may be irreparable, because hundreds of requests that time out on such a node would outlast the
    /// run.
    pub(super) async fn create_community(&mut self) {
        self.avoids_damaged = true;
        let community = Arc::clone(&self.community);
        for upsert in &community.upserts {
            self.insist("asset.upsert", upsert).await;
        }

        // Once there are lifetime caps or audit rules, a request seals its epochs one at a time, and they
        // share no block.
        if self.load.mix.thorough && self.load.clients > 0 {
            self.import_past_epochs().await;
        }

        for contract in &community.contracts {
            self.insist("contract.add", contract).await;
        }
        if self.load.mix.probes_from_ms.is_some() {
            for contract in &probes::contracts() {
                self.insist("contract.add", contract).await;
            }
        }

        let ids: Vec<&str> = community.meters.iter().map(|meter| meter.id.as_str()).collect();
        let roster = json!({ "meters": ids });
        self.insist("balancing.addRoster", &roster).await;
        for asset in &community.audited {
            let rule = json!({"assetId": asset, "approvals": 1});
            self.insist("audit.setRule", &rule).await;
        }
    }

    /// Sends an operation anew until it has a lasting outcome.
    async fn insist(&mut self, action: &str, body: &Value) {
        loop {
            let outcome = self.write(action, body.clone()).await;
            if !matches!(outcome, Outcome::Unknown | Outcome::Refused(429 | 503, _)) {
                return;
            }
        }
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
            _ => self.rng.within(2..=MAX_SMALL_BATCH),
        };

        let community = Arc::clone(&self.community);
        let key = self.last_key();
        let mut settles = Vec::new();
        for n in 0..count {
            let meter = self.rng.pick(&community.meters);
            let epoch = self.recent_epoch();
            settles.push(draw_value(&mut self.rng, meter, epoch, format!("{key}-{n}")));
        }
        self.report(settles).await;
    }

    /// Reports a packed batch with one settlement each for some of the roster's meters. They share an epoch
    /// and a label.
    async fn settle_packed(&mut self) {
        let community = Arc::clone(&self.community);
        let epoch = self.recent_epoch();
        let label = self.last_key();

        let mut settles = Vec::new();
        let mut rows = Vec::new();
        for (position, meter) in community.meters.iter().enumerate() {
            if self.rng.chance(PerMillion::percent(60)) {
                let value = draw_value(&mut self.rng, meter, epoch, label.clone());
                rows.push(json!([position, value.consumption, co2(&mut self.rng)]));
                settles.push(value);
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
            self.count("packed batches");
            self.operate("balancing.addSettlements", body, settles).await;
        }
    }

    /// Reports a large batch, up to about the maximum size of a request.
    async fn settle_many(&mut self) {
        let count = self.rng.within(1_000..=8_000);
        let epoch = self.epoch();
        let key = self.last_key();

        let mut settles = Vec::new();
        for n in 0..count {
            settles.push(Reported {
                meter: self.rng.pick(&self.community.meters).id.clone(),
                epoch,
                consumption: self.rng.below(100).cast_signed() - 30,
                label: format!("{key}-{n}"),
            });
        }

        self.count("large batches");
        self.report(settles).await;
    }

    /// Reports one to four quarter-hours of the community week and seals their street.
    async fn settle_week(&mut self) {
        let community = Arc::clone(&self.community);
        let Some(week) = &community.week else { return };
        let epoch = self.epoch();
        let key = self.last_key();

        let first = self.rng.below(week::QUARTER_HOURS);
        let mut settles = Vec::new();
        for quarter in first..first + self.rng.within(1..=4) {
            for (meter, wh) in week.readings(usize::try_from(quarter).unwrap_or(0)) {
                settles.push(Reported {
                    meter: meter.to_owned(),
                    epoch,
                    consumption: wh,
                    label: format!("{key}-{quarter}-{meter}"),
                });
            }
        }

        self.count("quarter-hours of the week");
        self.report(settles).await;
        let body = json!({"epoch": epoch, "under": week::STREET, "brief": true});
        self.write("balancing.sealEpoch", body).await;
    }

    /// Sends the values in one request.
    async fn report(&mut self, settles: Vec<Reported>) {
        let is_small = settles.len() as u64 <= MAX_SMALL_BATCH;
        let mut items = Vec::new();
        for value in &settles {
            let mut item = settlement(&mut self.rng, value);
            if is_small && self.rng.chance(PerMillion::percent(8)) {
                // No other client will seal an old epoch, whereas the current one may receive more values for
                // a while.
                item["autoseal"] = json!(self.rng.below(LATE_EPOCHS + 1));
            }
            items.push(item);
        }

        if items.len() > 1 && self.rng.chance(PerMillion::percent(5)) {
            // This invalid item must cause the whole batch to be refused.
            let epoch = self.epoch();
            items.push(json!({"meterId": ROOT, "epoch": epoch, "consumption": 1, "label": "no-meter"}));
        }

        let (action, body) = match items.len() {
            1 => ("balancing.addSettlement", items.remove(0)),
            _ => ("balancing.addSettlements", Value::Array(items)),
        };
        self.operate(action, body, settles).await;
    }

    /// Sends the values as a batch, without the variations of [`Self::report`].
    async fn settle_batch(&mut self, settles: Vec<Reported>) -> Outcome {
        let mut items = Vec::new();
        for value in &settles {
            items.push(settlement(&mut self.rng, value));
        }
        self.operate("balancing.addSettlements", items.into(), settles)
            .await
    }

    async fn seal(&mut self, action: &str) {
        let community = Arc::clone(&self.community);
        let asset = self.rng.pick(&community.assets);
        let epochs_back = self.rng.within(1..=LATE_EPOCHS + 1);
        let body = json!({"assetId": asset, "epoch": self.epoch().saturating_sub(epochs_back)});
        self.write(action, body).await;
    }

    async fn seal_epoch(&mut self) {
        // The final checks read these epochs too, which only thorough runs have the time for.
        if self.load.mix.thorough && self.rng.chance(PerMillion::percent(25)) {
            return self.import_past_epochs().await;
        }

        let epochs_back = self.rng.within(2..=LATE_EPOCHS + 1);
        let mut body = json!({"epoch": self.epoch().saturating_sub(epochs_back)});
        if self.rng.chance(PerMillion::percent(30)) {
            body["under"] = json!(self.rng.pick(&GROUPS));
        }
        // Usually request a brief response, as real clients do. Rendering every seal in full would dominate
        // the run time.
        if self.rng.chance(PerMillion::percent(70)) {
            body["brief"] = json!(true);
        }
        self.write("balancing.sealEpoch", body).await;
    }

    /// Reads a journal, usually linearizably.
    async fn read(&mut self) {
        let asset = self.rng.pick(&self.community.meters).id.clone();
        let epoch = self.recent_epoch();
        let node = self.any_node();
        let local = self.rng.chance(PerMillion::percent(15));
        if self.rng.chance(PerMillion::percent(15)) {
            return self.read_balance(node, &asset, epoch).await;
        }

        let mut read = self.journal_read(node, &asset, epoch);
        read.local = local;
        read.send_and_record(&mut self.http).await;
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
            for balance in items(&answer.body) {
                self.record_seals(node, balance);
            }
        }
    }
}
