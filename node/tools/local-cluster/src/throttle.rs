//! A rate limit at which several connections take turns.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

const PACKET_BYTES: u64 = 1_448;
/// Turns are short, so that a large transfer doesn't hold up another connection's heartbeat.
const TURNS_PER_SECOND: u64 = 100;
/// Timers fire late by up to this much, which would otherwise lower the rate.
const TIMER_SLACK: Duration = Duration::from_millis(3);

#[derive(Debug)]
pub(crate) struct Throttle {
    bytes_per_second: u64,
    busy_until: Mutex<Instant>,
}

impl Throttle {
    pub(crate) fn new(bytes_per_second: u64) -> Self {
        Throttle {
            bytes_per_second: bytes_per_second.max(1),
            busy_until: Mutex::new(Instant::now()),
        }
    }

    /// Reserves the next turn for up to `len` bytes. Returns when they may be passed on, and how many.
    pub(crate) fn reserve(&self, now: Instant, len: usize) -> (Instant, usize) {
        let max = PACKET_BYTES.max(self.bytes_per_second / TURNS_PER_SECOND);
        let len = max.min(len as u64);
        let takes = Duration::from_micros(len * 1_000_000 / self.bytes_per_second);

        let mut busy_until = self.busy_until.lock();
        *busy_until = (*busy_until).max(now - TIMER_SLACK) + takes;
        (*busy_until, len as usize)
    }
}
