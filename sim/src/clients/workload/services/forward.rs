//! A site with one meter, which runs the core of `gridseal forward`.
//!
//! Its broker reorders messages, and repeats them until they are acknowledged. The register may move in
//! steps, and has glitches, but is right at each epoch's boundary. Besides the cluster's faults, the site is
//! cut off from all nodes, and loses power in the middle of a write.

use checkers::history::services::Forwarded;
use serde_json::{Value, json};
use site::{Definition, Plan, Progress, Site, When};

use super::TIMEOUT;
use crate::clients::workload::client::Client;
use crate::support::rng::{PerMillion, Rng};

const METER: &str = "forwarded";
const LABEL: &str = "drawn";
const EPOCH_MS: i64 = 900_000;
/// 1 January 2019. No other client uses these epochs.
const FIRST_EPOCH: i64 = 1_718_112;
const EPOCHS: i64 = 8;
const READINGS_PER_EPOCH: i64 = 3;
/// How many of the broker's messages can overtake each other.
const REORDERED: usize = 4;
/// How long the final checks try to deliver, in milliseconds.
const FINISH_MS: u64 = 45_000;

/// What a register shows in place of its true value.
const GLITCHES: [fn(i64) -> i64; 5] = [
    |_| 0,
    |_| 900_000_000,
    |wh| wh * 10,
    |wh| wh / 10,
    |wh| wh - 20_000,
];

/// A message of the broker.
struct Reading {
    time_ms: i64,
    register_wh: i64,
}

/// Draws the meter's readings in their true order, and adds each epoch's true total to `measured`.
fn draw_readings(rng: &mut Rng, measured: &mut Forwarded) -> Vec<Reading> {
    // A register that moves in steps has this resolution, and is refreshed once in an epoch.
    let resolution_wh = *rng.pick(&[None, Some(1), Some(100)]);
    let unit_wh = resolution_wh.unwrap_or(1);

    let mut true_wh = 5_000_000;
    let mut readings = vec![Reading {
        time_ms: FIRST_EPOCH * EPOCH_MS,
        register_wh: true_wh,
    }];
    for epoch in FIRST_EPOCH..FIRST_EPOCH + EPOCHS {
        let start_wh = true_wh;
        for step in 1..=READINGS_PER_EPOCH {
            true_wh += (100 + rng.below(800).cast_signed()) / unit_wh * unit_wh;

            let is_boundary = step == READINGS_PER_EPOCH;
            let is_refreshed = is_boundary || resolution_wh.is_none();
            let mut register_wh = if is_refreshed { true_wh } else { start_wh };
            if !is_boundary && rng.chance(PerMillion::percent(40)) {
                register_wh = rng.pick(&GLITCHES)(register_wh);
            }

            let time_ms = epoch * EPOCH_MS + step * EPOCH_MS / READINGS_PER_EPOCH;
            readings.push(Reading { time_ms, register_wh });
        }
        measured
            .drawn
            .insert(epoch.unsigned_abs(), (true_wh - start_wh).into());
    }
    readings
}

pub(super) struct Forwarder {
    client: Client,
    site: Site,
    /// The synced content of the journal.
    file: Vec<u8>,
    /// The broker's unacknowledged messages.
    queue: Vec<Reading>,
    measured: Forwarded,
    /// The site's clock, which stands still until the final checks.
    now_ms: i64,
}

impl Forwarder {
    pub(super) fn new(mut client: Client) -> Self {
        let mut site = Site::new(client.name.clone(), EPOCH_MS);
        site.define(&Definition {
            meter: METER.to_owned(),
            label: LABEL.to_owned(),
            is_fed_in: false,
            max_watts: 12_000,
        });

        let mut measured = Forwarded {
            meter: METER.to_owned(),
            ..Forwarded::default()
        };
        let mut queue = draw_readings(&mut client.rng, &mut measured);
        for messages in queue.chunks_mut(REORDERED) {
            client.rng.shuffle(messages);
        }

        Forwarder {
            client,
            file: site.snapshot(),
            site,
            queue,
            measured,
            now_ms: (FIRST_EPOCH + EPOCHS) * EPOCH_MS,
        }
    }

    /// Spreads the messages over the time of the faults.
    pub(super) async fn work(&mut self) {
        let max_pause_ms = self.client.load.busy_until_ms() / 10 + 1;
        let mut is_cut_off = false;
        loop {
            self.client.pause(1..=max_pause_ms).await;
            self.receive();

            is_cut_off ^= self.client.rng.chance(PerMillion::percent(25));
            if is_cut_off {
                self.client.count("rounds of a forwarder that is cut off");
            } else {
                self.deliver().await;
            }
        }
    }

    /// Receives and delivers the rest, and records what the ledger must then have.
    pub(super) async fn finish(mut self) -> Result<(), String> {
        while !self.queue.is_empty() {
            self.receive();
        }

        // The totals of unanswered requests are now due for another look.
        self.now_ms += 4 * EPOCH_MS;
        let deadline_ms = self.client.time.now_ms() + FINISH_MS;
        while self.deliver().await.is_none() {
            if self.client.time.now_ms() >= deadline_ms {
                let why = format!("its totals could not be booked within {FINISH_MS} ms");
                return self.client.give_up(why);
            }
            self.client.pause(200..=1_500).await;
        }

        self.measured.at_ms = self.client.time.now_ms();
        self.client.services.lock().forwarded.push(self.measured);
        Ok(())
    }

    /// Takes a few messages, and acknowledges them unless the power fails first.
    fn receive(&mut self) {
        let count = self.queue.len().min(1 + self.client.rng.index(REORDERED));
        for reading in &self.queue[..count] {
            let when = When::At(reading.time_ms);
            self.site.record(0, reading.register_wh, when, self.now_ms);
        }
        if self.save() {
            self.queue.drain(..count);
        }
    }

    /// Appends to the journal. Returns `false` if the power failed meanwhile, and the forwarder has
    /// restarted.
    fn save(&mut self) -> bool {
        let frame = self.site.take_unsaved().unwrap_or_default();
        if self.client.rng.chance(PerMillion::percent(80)) {
            self.file.extend(frame);
            return true;
        }

        let written = self.client.rng.index(2 * frame.len() + 1).min(frame.len());
        self.file.extend(&frame[..written]);
        self.site = Site::restore(&self.file).expect("a power cut leaves a journal that opens");
        self.file = self.site.snapshot();
        self.client.count("power cuts at a forwarder");
        false
    }

    /// Delivers all that is due through one node, or returns `None`.
    async fn deliver(&mut self) -> Option<()> {
        let node = self.client.service_node();
        let mut sent = Vec::new();
        let mut totals = Vec::new();
        for due in self.site.due(self.now_ms, false) {
            let statements = self.statements(node, due.epoch).await?;
            let Plan::Send { drawn, mark, .. } = self.site.plan(&due, &statements, &[]) else {
                self.site.progress(&due, Progress::Unneeded, self.now_ms);
                continue;
            };

            totals.push(json!({"meterId": METER, "epoch": due.epoch, "drawn": drawn, "label": LABEL, "flow": "drawn"}));
            let folder_mark = self.site.folder_mark(&due, drawn, &statements);
            for label in mark.into_iter().chain(folder_mark) {
                totals.push(json!({"meterId": METER, "epoch": due.epoch, "drawn": 0, "label": label}));
            }
            sent.push(due);
        }
        if sent.is_empty() {
            return Some(());
        }

        // The journal must say that the totals are under way before they are, in case the power fails.
        for due in &sent {
            self.site.progress(due, Progress::Sending, self.now_ms);
        }
        if !self.save() {
            return None;
        }

        let body = Value::Array(totals);
        self.client.ask(node, "balancing.setSettlements", &body).await?;
        for due in &sent {
            self.site.progress(due, Progress::Booked, self.now_ms);
        }
        Some(())
    }

    /// The label and the drawn watt-hours of each of the meter's statements in an epoch.
    async fn statements(&mut self, node: u64, epoch: i64) -> Option<Vec<(String, i64)>> {
        let params = json!({"assetId": METER, "epoch": epoch});
        let http = &mut self.client.http;
        let answer = http.call(node, "balancing.journal", None, &params, TIMEOUT).await;
        let answer = answer.ok()?;
        if answer.code() == "unknown_asset" {
            return Some(Vec::new());
        }

        let mut own = Vec::new();
        for row in answer.body["statements"].as_array()? {
            if row["meter"] == METER {
                let sign = if row["to"] == METER { 1 } else { -1 };
                own.push((row["label"].as_str()?.to_owned(), sign * row["energy"].as_i64()?));
            }
        }
        Some(own)
    }
}
