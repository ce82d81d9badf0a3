//! Reads of a journal, which the checkers compare with the writes before and after them.

use std::cell::Cell;
use std::sync::Arc;
use std::time::Duration;

use checkers::history::{History, Read, RefusedRead, reported};
use parking_lot::Mutex;
use serde_json::json;

use super::client::{Client, check_response, lacks_leader};
use super::http::{Http, items};
use crate::env::clock::Time;
use crate::support::trace;

/// A request for a journal at one node. It is never retried.
pub(super) struct JournalRead {
    history: Arc<Mutex<History>>,
    time: Time,
    node: u64,
    asset: String,
    epoch: u64,
    /// Whether the node may answer from its own state. Otherwise the read is linearizable.
    pub(super) local: bool,
    pub(super) timeout: Duration,
}

impl Client {
    pub(super) fn journal_read(&self, node: u64, asset: &str, epoch: u64) -> JournalRead {
        JournalRead::new(&self.history, &self.time, node, asset, epoch)
    }
}

impl JournalRead {
    /// A linearizable read with the usual timeout.
    pub(super) fn new(
        history: &Arc<Mutex<History>>,
        time: &Time,
        node: u64,
        asset: &str,
        epoch: u64,
    ) -> Self {
        JournalRead {
            history: Arc::clone(history),
            time: time.clone(),
            node,
            asset: asset.to_owned(),
            epoch,
            local: false,
            timeout: Duration::from_secs(3),
        }
    }

    pub(super) async fn send_and_record(&self, http: &mut Http) {
        let read = self.send(http).await;
        self.history.lock().reads.extend(read);
    }

    /// Returns a successful read without recording it.
    pub(super) async fn send(&self, http: &mut Http) -> Option<Read> {
        let &JournalRead {
            node, epoch, local, ..
        } = self;
        let action = if local {
            "balancing.journal?consistency=local"
        } else {
            "balancing.journal"
        };
        let body = json!({"assetId": self.asset, "epoch": epoch});

        let asked = self.history.lock().moment(self.time.now_ms());
        let answer = http.call(node, action, None, &body, self.timeout).await.ok()?;
        let answered = self.history.lock().moment(self.time.now_ms());

        check_response(&self.history, answered.ms, action, node, &answer);
        if answer.status != 200 {
            if !local && lacks_leader(&answer) {
                let refused = RefusedRead {
                    node,
                    asked,
                    answered,
                };
                self.history.lock().refused_reads.push(refused);
            }
            return None;
        }

        let statements = items(&answer.body["statements"]);
        let reported = reported(&self.asset, statements).into_iter();
        let labels: Vec<String> = reported.map(|(label, _)| label.to_owned()).collect();
        trace::record(format_args!(
            "reads {} of {epoch} at n{node}: {} statements",
            self.asset,
            labels.len()
        ));

        let watermark = answer.body["watermark"].as_u64().unwrap_or(0);
        let covered = usize::try_from(watermark).unwrap_or(usize::MAX);
        Some(Read {
            node,
            local,
            ready_since: None,
            asset: self.asset.clone(),
            epoch,
            asked,
            answered,
            labels,
            watermark,
            sealed: statements.iter().take(covered).cloned().collect(),
        })
    }
}

/// Repeats each of the reads on a connection of its own, until `writes` has ended.
pub(super) async fn poll_during(reads: &[JournalRead], pool: &mut [Http], writes: impl Future<Output = ()>) {
    let is_done = Cell::new(false);
    let readers = pool.iter_mut().zip(reads).map(async |(http, read)| {
        while !is_done.get() {
            read.send_and_record(http).await;
            // Without a pause this would spin, because a request to a stopped node fails instantly.
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    });
    let writer = async {
        writes.await;
        is_done.set(true);
    };
    futures::join!(futures::future::join_all(readers), writer);
}
