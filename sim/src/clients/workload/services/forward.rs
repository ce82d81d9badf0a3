//! A site with one meter, which runs the core of `gridseal forward`.
//!
//! Its broker reorders messages, and repeats them until they are acknowledged. The register may move in
//! steps, and has glitches, but is right at each epoch's boundary. Besides the cluster's faults, the site is
//! cut off from all nodes, and loses power in the middle of a write.

use checkers::history::services::Forwarded;
use serde_json::json;
use site::{Definition, Plan, Progress, Site, When};

use super::TIMEOUT;
use crate::clients::workload::client::Client;
use crate::support::rng::PerMillion;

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

pub(in crate::clients::workload) struct Forwarder {
    client: Client,
    site: Site,
    /// The synced content of the journal.
    file: Vec<u8>,
    /// The broker's unacknowledged messages: time and register.
    queue: Vec<(i64, i64)>,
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
        let mut wh = 5_000_000;
        let mut measured = Forwarded::default();
        let mut queue = vec![(FIRST_EPOCH * EPOCH_MS, wh)];
        // A register that moves in steps has this resolution, and is refreshed once in an epoch.
        let resolution = *client.rng.pick(&[None, Some(1), Some(100)]);
        for epoch in FIRST_EPOCH..FIRST_EPOCH + EPOCHS {
            let before = wh;
            for step in 1..=READINGS_PER_EPOCH {
                let unit = resolution.unwrap_or(1);
                wh += (100 + client.rng.below(800).cast_signed()) / unit * unit;
                let mut shown = wh;
                if step < READINGS_PER_EPOCH {
                    shown = resolution.map_or(wh, |_| before);
                    if client.rng.chance(PerMillion::percent(40)) {
                        shown = client.rng.pick(&GLITCHES)(shown);
                    }
                }
                queue.push((epoch * EPOCH_MS + step * EPOCH_MS / READINGS_PER_EPOCH, shown));
            }
            measured.drawn.insert(epoch.unsigned_abs(), (wh - before).into());
        }
        measured.meter = METER.to_owned();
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
                self.client
                    .history
                    .lock()
                    .count("rounds of a forwarder that is cut off");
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
                return if self.client.is_cluster_intact() {
                    Err(format!("its totals could not be booked within {FINISH_MS} ms"))
                } else {
                    Ok(())
                };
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
        for (time_ms, wh) in &self.queue[..count] {
            self.site.record(0, *wh, When::At(*time_ms), self.now_ms);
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
        self.client.history.lock().count("power cuts at a forwarder");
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
            let marks = mark
                .into_iter()
                .chain(self.site.folder_mark(&due, drawn, &statements));
            totals.extend(
                marks.map(|mark| json!({"meterId": METER, "epoch": due.epoch, "drawn": 0, "label": mark})),
            );
            sent.push(due);
        }
        if !sent.is_empty() {
            sent.iter()
                .for_each(|due| self.site.progress(due, Progress::Sending, self.now_ms));
            self.save().then_some(())?;
            self.client
                .ask(node, "balancing.setSettlements", &totals.into())
                .await?;
            sent.iter()
                .for_each(|due| self.site.progress(due, Progress::Booked, self.now_ms));
        }
        Some(())
    }

    async fn statements(&mut self, node: u64, epoch: i64) -> Option<Vec<(String, i64)>> {
        let request = json!({"assetId": METER, "epoch": epoch});
        let answer = self
            .client
            .http
            .call(node, "balancing.journal", None, &request, TIMEOUT)
            .await
            .ok()?;
        if answer.body["error"]["code"] == "unknown_asset" {
            return Some(Vec::new());
        }
        let own = answer.body["statements"]
            .as_array()?
            .iter()
            .filter(|row| row["meter"] == METER);
        own.map(|row| {
            let sign = if row["to"] == METER { 1 } else { -1 };
            Some((row["label"].as_str()?.to_owned(), sign * row["energy"].as_i64()?))
        })
        .collect()
    }
}
