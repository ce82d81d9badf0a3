//! Coarse steps, in which timers fire together at fixed intervals, so that the world can jump from one burst of work to the next.

use std::io;

use super::World;
use crate::env::host::Host;

impl World {
    /// Jumps to the next packet, fault or multiple of `timer_interval_ms`, but not beyond `until_ms`. Between those multiples, only busy
    /// hosts run ([`Host::is_busy`]), so the timers of the others fire late.
    pub(crate) fn step_coarsely(&mut self, timer_interval_ms: u64, until_ms: u64) -> io::Result<()> {
        let earliest = self.now_ms() + 1;
        let has_follow_ups =
            !(self.scheduled.is_empty() && self.shutting_down.is_empty() && self.overlaps.is_settled());
        let mut next = earliest;
        if !has_follow_ups && !self.nodes.iter().chain(&self.clients).any(Host::is_busy) {
            let events = [
                Some(earliest.next_multiple_of(timer_interval_ms)),
                self.net.next_arrival_ms(),
                self.plan.peek().map(|(at_ms, _)| *at_ms),
                Some(self.quiet_from_ms).filter(|at_ms| *at_ms >= earliest),
            ];
            next = events
                .into_iter()
                .flatten()
                .fold(until_ms, u64::min)
                .max(earliest);
        }
        self.step_to(next, next.is_multiple_of(timer_interval_ms))
    }
}
