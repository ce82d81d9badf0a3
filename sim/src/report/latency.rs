//! How long a trade's meter values and certificates took.

use serde::{Deserialize, Serialize};

use crate::faults::moments::Moments;

/// The interval at which real processes are asked for their blocks and certificates.
pub(crate) const POLL_INTERVAL_MS: u64 = 100;

/// The longest that a wait can have lasted whose start and end were seen by polls this far apart, in whole
/// intervals.
pub(crate) fn polled_bound_ms(seen_ms: u64) -> u64 {
    (seen_ms / POLL_INTERVAL_MS + 1) * POLL_INTERVAL_MS
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Distribution {
    pub(crate) count: usize,
    /// The percentiles are `None` without samples.
    pub(crate) median_ms: Option<u64>,
    pub(crate) p95_ms: Option<u64>,
    /// In ascending order. The percentiles of several runs can only be computed from these.
    samples_ms: Vec<u64>,
    /// If polls measured the samples: their interval. Each sample is then an upper bound; see
    /// [`polled_bound_ms`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    resolution_ms: Option<u64>,
}

impl FromIterator<u64> for Distribution {
    fn from_iter<I: IntoIterator<Item = u64>>(samples_ms: I) -> Self {
        let mut samples_ms = Vec::from_iter(samples_ms);
        samples_ms.sort_unstable();

        let count = samples_ms.len();
        let percentile = |percent: usize| {
            let rank = (percent * count).div_ceil(100);
            Some(samples_ms[rank.checked_sub(1)?])
        };
        Distribution {
            count,
            median_ms: percentile(50),
            p95_ms: percentile(95),
            samples_ms,
            resolution_ms: None,
        }
    }
}

impl Distribution {
    /// The same waits, given no finer than polls can measure them.
    pub(crate) fn polled(self) -> Self {
        Distribution {
            resolution_ms: Some(POLL_INTERVAL_MS),
            ..self.samples_ms.into_iter().map(polled_bound_ms).collect()
        }
    }

    fn line(&self, what: &str, moments: &Moments) -> Option<String> {
        let length = |ms: u64| format!("{ms} ms{}", moments.on_day_clock(ms));
        let median = length(self.median_ms?);
        let p95 = length(self.p95_ms?);
        let count = self.count;
        Some(match self.resolution_ms {
            None => format!("{what}: median {median}, 95th percentile {p95}, of {count}"),
            Some(ms) => format!(
                "{what}: median up to {median}, 95th percentile up to {p95}, of {count}; the nodes were polled every {ms} ms"
            ),
        })
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Latency {
    /// From when a meter value is due until it is confirmed.
    pub(crate) write: Distribution,
    /// From when a node first has a block with seals until a node has its certificate.
    pub(crate) certificate: Distribution,
}

impl Latency {
    pub(crate) fn pooled(runs: &[&Latency]) -> Self {
        Latency {
            write: runs
                .iter()
                .flat_map(|run| &run.write.samples_ms)
                .copied()
                .collect(),
            certificate: runs
                .iter()
                .flat_map(|run| &run.certificate.samples_ms)
                .copied()
                .collect(),
        }
    }

    /// One line for each kind that has samples.
    pub(crate) fn lines(&self, moments: &Moments) -> Vec<String> {
        let lines = [
            self.write.line("meter values", moments),
            self.certificate.line("certificates", moments),
        ];
        lines.into_iter().flatten().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn polled_waits_are_given_as_bounds_in_whole_intervals() {
        let polled = Distribution::from_iter([0, 0, 103]).polled();
        assert_eq!(polled.samples_ms, [100, 100, 200]);
        assert_eq!(
            polled
                .line("certificates", &crate::faults::moments::Moments::default())
                .unwrap(),
            "certificates: median up to 100 ms, 95th percentile up to 200 ms, of 3; the nodes were polled every 100 ms"
        );
    }

    #[test]
    fn a_percentile_is_the_sample_whose_rank_is_rounded_up() {
        assert_eq!(Distribution::from_iter([]), Distribution::default());
        for (count, median, p95) in [(1, 1, 1), (2, 1, 2), (19, 10, 19), (20, 10, 19), (21, 11, 20)] {
            let found = Distribution::from_iter((1..=count).rev());
            assert_eq!((found.median_ms, found.p95_ms), (Some(median), Some(p95)));
        }
    }
}
