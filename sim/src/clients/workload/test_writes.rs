//! Sends the test writes that measure an outage, for which a trade's own writes are too rare.
//!
//! Every node gets one at each tick. None waits for an earlier one or is retried, so no client's timeout
//! enters the result. They appear in no history, and in the timeline only as ticks.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use raft::Network;
use tokio::time::sleep;

use super::http::{Http, NoResponse};
use super::{IN_FLIGHT_MS, Options};
use crate::action_logs::TEST_WRITE_EPOCH;
use crate::env::clock::Time;
use crate::faults::timeline::{self, EventKind};
use crate::scenario::trade::requests::Request;

const TICK_MS: u64 = 100;
/// After this long without a disturbance or a slow tick, most ticks are skipped, which saves most of their
/// cost.
const CALM_AFTER_MS: u64 = 5_000;
/// The interval of the remaining ticks, which notice an outage that no event announces.
const CALM_TICK_MS: u64 = 1_000;
/// How often a waiting write looks whether its response still matters.
const GIVE_UP_INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct TestWrites<'a> {
    network: &'a Arc<dyn Network>,
    time: &'a Time,
    load: &'a Options,
    /// By node: the clients that aren't waiting for a response.
    idle: Mutex<BTreeMap<u64, Vec<Http>>>,
    /// The latest tick of which a write was confirmed.
    confirmed_ms: AtomicU64,
}

impl<'a> TestWrites<'a> {
    pub(super) fn new(network: &'a Arc<dyn Network>, time: &'a Time, load: &'a Options) -> Self {
        TestWrites {
            network,
            time,
            load,
            idle: Mutex::default(),
            confirmed_ms: AtomicU64::new(0),
        }
    }

    /// Records the wait for a write that must precede the test writes.
    pub(super) async fn as_first_tick<E>(&self, write: impl Future<Output = Result<(), E>>) -> Result<(), E> {
        let tick_ms = self.time.now_ms();
        timeline::note(EventKind::TickSent(tick_ms));
        write.await?;
        timeline::note(EventKind::TickConfirmed(tick_ms));
        Ok(())
    }

    /// Ticks until the faults have ended, and no tick from before that waits any more.
    pub(super) async fn run(&self) {
        let mut writes = FuturesUnordered::new();
        let mut cursor = 0;
        let mut disturbed_ms = self.time.now_ms();
        let mut last_tick_ms = 0;
        let mut sent_ms = 0;
        loop {
            let until_tick = Duration::from_millis(TICK_MS - self.time.now_ms() % TICK_MS);
            let mut tick = std::pin::pin!(sleep(until_tick));
            loop {
                tokio::select! {
                    biased;
                    Some(()) = writes.next() => {}
                    () = &mut tick => break,
                }
            }

            let now_ms = self.time.now_ms();
            let is_waiting = self.is_waiting(last_tick_ms);
            if now_ms >= self.load.until_ms && !is_waiting {
                return;
            }
            if has_disturbance(&mut cursor) || is_waiting {
                disturbed_ms = now_ms;
            }

            let is_calm = now_ms >= disturbed_ms + CALM_AFTER_MS;
            // At their full rate, the ticks could keep overloaded processes from ever recovering.
            let is_overdue = self.time.is_real() && now_ms >= self.load.until_ms + CALM_TICK_MS;
            if (is_calm || is_overdue) && now_ms < sent_ms + CALM_TICK_MS {
                continue;
            }
            sent_ms = now_ms;

            // Later ticks only serve to end the waits of the earlier ones.
            if now_ms < self.load.until_ms {
                last_tick_ms = now_ms;
                timeline::note(EventKind::TickSent(now_ms));
            }
            for node in self.load.trusted_members() {
                writes.push(self.write(node, now_ms));
            }
        }
    }

    fn is_waiting(&self, tick_ms: u64) -> bool {
        self.confirmed_ms.load(Ordering::Relaxed) < tick_ms
    }

    async fn write(&self, node: u64, tick_ms: u64) {
        let idle = self.idle.lock().entry(node).or_default().pop();
        let mut http = idle.unwrap_or_else(|| Http::unrecorded(Arc::clone(self.network)));

        let Request { action, body, .. } = Request::seal(TEST_WRITE_EPOCH);
        let timeout = Duration::from_millis(self.load.request_ms + IN_FLIGHT_MS);
        let answer = http
            .call_until(node, action, None, &body, timeout, self.superseded(tick_ms))
            .await;
        let Ok(response) = answer else {
            // After a power cut, its other connections are dead too, and each would cost a tick.
            self.idle.lock().remove(&node);
            return;
        };

        self.idle.lock().entry(node).or_default().push(http);
        if response.status == 200 && self.is_waiting(tick_ms) {
            self.confirmed_ms.store(tick_ms, Ordering::Relaxed);
            timeline::note(EventKind::TickConfirmed(tick_ms));
        }
    }

    /// Returns some time after another write has ended this tick's wait, so that connections don't pile up at
    /// a cut-off node.
    async fn superseded(&self, tick_ms: u64) -> NoResponse {
        while self.is_waiting(tick_ms) {
            sleep(GIVE_UP_INTERVAL).await;
        }
        NoResponse::Deadline
    }
}

/// Whether an event from `cursor` on could begin an outage. Advances `cursor` past them.
fn has_disturbance(cursor: &mut usize) -> bool {
    let mut found = false;
    timeline::read_new(cursor, |event| {
        found |= matches!(
            event.what,
            EventKind::Step(_)
                | EventKind::Up
                | EventKind::Down
                | EventKind::Stopped(_)
                | EventKind::Role { .. }
                | EventKind::Topology(_)
                | EventKind::Sync { .. }
        );
    });
    found
}
