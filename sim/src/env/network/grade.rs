//! Grades links against the networks that a cluster's timing is made for.

use std::net::IpAddr;

use checkers::consensus::situation::Grade;

use super::SimNet;
use crate::faults::LineProperty;
use crate::support::rng::PerMillion;

/// The longest delay in one direction that leaves a round trip within the default heartbeat interval.
const MAX_LATENCY_MS: u64 = 25;
/// The worst loss and reset rates that [`super::draw_quality`] gives a link.
const MAX_LOSS: PerMillion = PerMillion::percent(10);
const MAX_RESETS: PerMillion = PerMillion(3_000);

impl SimNet {
    /// The grade of the worst link between these machines, whether or not it is cut.
    pub(crate) fn worst_grade(&self, machines: &[IpAddr]) -> Grade {
        let state = self.0.lock();
        let links = state.links.iter();
        let links = links.filter(|((from, to), _)| machines.contains(from) && machines.contains(to));
        let of_links = links.map(|(_, link)| {
            let quality = &link.quality;
            let is_slow = *quality.latency_ms.end() > MAX_LATENCY_MS;
            if is_slow || quality.loss > MAX_LOSS || quality.reset > MAX_RESETS {
                Grade::Unsupported
            } else if [quality.spike, quality.loss, quality.reset] == [PerMillion::NEVER; 3] {
                Grade::Good
            } else {
                Grade::Lossy
            }
        });
        let lines = state.lines.values.iter();
        let lines = lines.filter(|((machine, _), _)| machines.contains(machine));
        // The value 0 restores the default.
        let of_lines = lines.map(|((_, property), value)| match (property, value) {
            _ if !property.is_supported(*value) => Grade::Unsupported,
            // A small MTU counts as a fault of its node.
            (_, 0) | (LineProperty::RoundTrip | LineProperty::Mtu, _) => Grade::Good,
            _ => Grade::Lossy,
        });
        of_links.chain(of_lines).max().unwrap_or_default()
    }
}
