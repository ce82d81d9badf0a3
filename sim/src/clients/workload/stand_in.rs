//! Stand-in clients, which keep the load on the reachable nodes while the ordinary clients wait for others.
//!
//! An ordinary client picks nodes at random, so during a partition it soon waits for seconds at a node of the
//! minority. Each node therefore has a client that uses only this node, and works only while ordinary clients
//! are stalled. Those on the majority's side keep trading, and those on the minority's side test that it
//! acknowledges nothing.

use std::cell::Cell;
use std::time::Duration;

use super::client::Client;
use crate::env::clock::Time;

/// After how long an operation counts as stalled, in milliseconds.
const STALLED_MS: u64 = 500;
/// About the time that a client takes per operation, including its pause.
const TURN: Duration = Duration::from_millis(45);
/// A stand-in's client number is this plus its node. Ordinary clients have lower numbers.
pub(super) const FIRST_NUMBER: u64 = 100;

/// When the current operation of each ordinary client began.
pub(super) struct Activity {
    began_ms: Vec<Cell<u64>>,
    time: Time,
}

impl Activity {
    pub(super) fn new(clients: u64, time: Time) -> Self {
        Activity {
            began_ms: (0..clients).map(|_| Cell::new(time.now_ms())).collect(),
            time,
        }
    }

    /// Each client's cell, which it sets when it begins an operation.
    pub(super) fn clients(&self) -> impl Iterator<Item = &Cell<u64>> {
        self.began_ms.iter()
    }

    fn stalled(&self) -> u64 {
        let now_ms = self.time.now_ms();
        let stalled = self.clients().filter(|began| began.get() + STALLED_MS < now_ms);
        stalled.count() as u64
    }
}

impl Client {
    /// Works at `node` until the faults end. All stand-ins together are about as fast as the stalled clients
    /// would be.
    pub(super) async fn stand_in(mut self, node: u64, activity: &Activity) {
        self.home = Some(node);
        while self.time.now_ms() < self.load.busy_until_ms() {
            let is_sound = self.load.sound_members().contains(&node);
            if is_sound && self.rng.below(self.load.nodes) < activity.stalled() {
                self.perform_operation().await;
            } else {
                tokio::time::sleep(TURN).await;
            }
        }
    }
}
