//! One direction of a link between two machines: latency, loss, resets and cuts.

use std::ops::RangeInclusive;

use crate::support::rng::{PerMillion, Rng};

/// The initial retransmission timeout, as in TCP on a local network. It doubles with each loss.
const RETRANSMIT_MS: u64 = 200;
/// The maximum retransmission timeout. TCP backs off to two minutes, but a node's own deadlines expire before
/// that.
const RETRANSMIT_MAX_MS: u64 = 5_000;

/// The latency and fault rates of a link.
#[derive(Clone, Debug)]
pub(crate) struct Quality {
    /// The one-way latency in milliseconds; at least 1.
    pub latency_ms: RangeInclusive<u64>,
    /// The probability that a segment is delayed by `spike_ms`.
    pub spike: PerMillion,
    /// The additional latency of a spike in milliseconds.
    pub spike_ms: RangeInclusive<u64>,
    /// The probability that a segment is lost. TCP retransmits it, which delays it and all later segments.
    pub loss: PerMillion,
    /// The probability that the connection is reset partway through a segment.
    pub reset: PerMillion,
    /// The probability that a segment arrives in two pieces, so that the reader sees a partial frame.
    pub split: PerMillion,
}

impl Default for Quality {
    /// A good local network.
    fn default() -> Self {
        Quality {
            latency_ms: 1..=1,
            spike: PerMillion::NEVER,
            spike_ms: 50..=800,
            loss: PerMillion::NEVER,
            reset: PerMillion::NEVER,
            split: PerMillion::percent(1),
        }
    }
}

/// The current state of a link.
#[derive(Clone, Debug, Default)]
pub(super) struct Link {
    pub(super) quality: Quality,
    /// Whether the link blocks all packets.
    pub(super) cut: bool,
}

impl Link {
    /// Draws the latency of the next segment.
    pub(super) fn draw_ms(&self, rng: &mut Rng) -> u64 {
        let quality = &self.quality;
        let mut ms = rng.within(quality.latency_ms.clone()).max(1);
        if rng.chance(quality.spike) {
            ms += rng.within(quality.spike_ms.clone());
        }
        let mut timeout = RETRANSMIT_MS;
        while rng.chance(quality.loss) {
            ms += timeout;
            timeout = (timeout * 2).min(RETRANSMIT_MAX_MS);
        }
        ms
    }
}

/// Returns the first retransmission time at or after `now` of a segment first sent at `since`.
pub(super) fn retransmit_ms(since: u64, now: u64) -> u64 {
    let mut at = since;
    let mut timeout = RETRANSMIT_MS;
    while at < now {
        at += timeout;
        timeout = (timeout * 2).min(RETRANSMIT_MAX_MS);
    }
    at
}

/// Draws a random link quality: usually good, sometimes slow, lossy or prone to resets.
pub(crate) fn draw_quality(rng: &mut Rng) -> Quality {
    let mut quality = Quality {
        latency_ms: 1..=*rng.pick(&[1, 2, 5, 20]),
        split: PerMillion::percent(5),
        ..Quality::default()
    };
    if rng.chance(PerMillion::percent(25)) {
        quality.spike = PerMillion::percent(1);
    }
    if rng.chance(PerMillion::percent(25)) {
        quality.loss = PerMillion::percent(*rng.pick(&[1, 3, 10]));
    }
    if rng.chance(PerMillion::percent(25)) {
        quality.reset = PerMillion(*rng.pick(&[200, 1_000, 3_000]));
    }
    quality
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retransmission_backs_off() {
        assert_eq!(retransmit_ms(1_000, 1_000), 1_000);
        assert_eq!(retransmit_ms(1_000, 1_001), 1_200);
        assert_eq!(retransmit_ms(1_000, 1_201), 1_600);
        assert_eq!(retransmit_ms(1_000, 7_201), 7_200 + 5_000);
        assert_eq!(
            retransmit_ms(0, 3_600_000) - 3_600_000,
            (6_200 + 719 * 5_000) - 3_600_000
        );
    }

    #[test]
    fn loss_is_only_delay() {
        let mut link = Link::default();
        let mut rng = Rng::new(1);
        assert_eq!(link.draw_ms(&mut rng), 1);
        link.quality.loss = PerMillion::percent(30);
        let slow = (0..1_000).filter(|_| link.draw_ms(&mut rng) >= 200).count();
        assert!((200..400).contains(&slow), "{slow}");
    }
}
