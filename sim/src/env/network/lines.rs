//! Wide-area lines between nodes, which add to the delay of their links. Clients are at their node's site.
//!
//! Congestion control is not modelled: a lost packet costs a round trip, and the busy connections of an
//! uplink share it equally.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use super::{ConnId, SimNet};
use crate::faults::LineProperty;
use crate::support::rng::{PerMillion, Rng};

const PACKET_BYTES: u64 = 1_448;
/// How long TCP waits for an acknowledgement, in addition to the round trip.
const TIMEOUT_MS: u64 = 200;

#[derive(Default)]
pub(super) struct Lines {
    pub(super) nodes: BTreeSet<IpAddr>,
    pub(super) values: BTreeMap<(IpAddr, LineProperty), u64>,
    /// The time in microseconds until which each connection occupies its sender's uplink.
    busy: BTreeMap<IpAddr, BTreeMap<ConnId, u64>>,
}

impl SimNet {
    /// Whether every line is [supported](LineProperty::is_supported).
    pub(crate) fn has_supported_lines(&self) -> bool {
        self.has_only_lines(LineProperty::is_supported)
    }

    /// Whether the value of every line's property is acceptable. A link's fixed delay counts as half of a
    /// round trip.
    pub(crate) fn has_only_lines(&self, accepts: impl Fn(LineProperty, u64) -> bool) -> bool {
        let state = self.0.lock();
        let mut values = state.lines.values.iter();
        let latencies = state.links.values().map(|link| &link.quality.latency_ms);
        let mut delays = latencies.filter(|ms| ms.start() == ms.end() && *ms.start() > 1);

        values.all(|((_, property), value)| accepts(*property, *value))
            && delays.all(|ms| accepts(LineProperty::RoundTrip, ms.start().saturating_mul(2)))
    }

    #[cfg(test)]
    pub(crate) fn line(&self, machine: IpAddr, property: LineProperty) -> u64 {
        self.0
            .lock()
            .lines
            .values
            .get(&(machine, property))
            .copied()
            .unwrap_or(0)
    }

    #[cfg(test)]
    pub(crate) fn quality(&self, from: IpAddr, to: IpAddr) -> super::Quality {
        self.0.lock().link(from, to).quality.clone()
    }
}

impl Lines {
    /// The additional milliseconds for `bytes` that are sent at `now`.
    pub(super) fn delay_ms(
        &mut self,
        rng: &mut Rng,
        (from, to): (IpAddr, IpAddr),
        conn: ConnId,
        bytes: u64,
        now: u64,
    ) -> u64 {
        if !self.nodes.contains(&from) || !self.nodes.contains(&to) {
            return 0;
        }
        let value = |ip, property| self.values.get(&(ip, property)).copied().unwrap_or(0);
        let worse = |property| value(from, property).max(value(to, property));
        let round_trip = worse(LineProperty::RoundTrip);
        let loss = PerMillion(u32::try_from(worse(LineProperty::PacketLoss)).unwrap_or(0));
        let mut ms = round_trip / 2;
        let mut packets = bytes.div_ceil(PACKET_BYTES).max(1);
        while packets > 0 {
            packets = (0..packets).map(|_| u64::from(rng.chance(loss))).sum();
            ms += packets.min(1) * (round_trip + TIMEOUT_MS);
        }
        if let Some(micros) = (bytes * 8_000_000).checked_div(value(from, LineProperty::Bandwidth)) {
            let busy = self.busy.entry(from).or_default();
            let now = now * 1_000;
            busy.retain(|_, until| *until > now);
            let start = busy.remove(&conn).unwrap_or(now);
            // Data already in flight keeps its arrival time, so this and later data are delayed to make up
            // for the overlap.
            let mut end = start + micros;
            for until in busy.values_mut().filter(|until| **until > start) {
                let overlap = micros.min(*until - start);
                *until += overlap;
                end += overlap;
            }
            busy.insert(conn, end);
            ms += (end - now) / 1_000;
        }
        ms
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_reflect_round_trip_bandwidth_and_loss() {
        let [a, b, client] = [1, 2, 3].map(|host| IpAddr::from([10, 0, 0, host]));
        let rng = &mut Rng::fork(1, "lines");
        let mut lines = Lines {
            nodes: [a, b].into(),
            ..Lines::default()
        };
        lines.values.insert((a, LineProperty::RoundTrip), 300);
        lines.values.insert((a, LineProperty::Bandwidth), 2_000_000);
        let sent = [
            ((a, client), 0),
            ((b, a), 1),
            ((a, b), 1),
            ((a, b), 2),
            ((a, b), 1),
        ];
        let delays = sent.map(|(direction, conn)| lines.delay_ms(rng, direction, conn, 250_000, 0));
        assert_eq!(delays, [0, 150, 1_150, 2_150, 3_150]);
        assert_eq!(
            lines.delay_ms(rng, (a, b), 3, 50, 0),
            150,
            "a heartbeat does not wait for bulk data"
        );
        lines.values.insert((a, LineProperty::PacketLoss), 10_000);
        let late = (0..10_000)
            .filter(|_| lines.delay_ms(rng, (b, a), 1, 50, 0) >= 650)
            .count();
        assert!((70..130).contains(&late), "{late}");
    }
}
