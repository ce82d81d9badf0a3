//! How long a trade's meter values and certificates took.

use serde::{Deserialize, Serialize};

use crate::faults::moments::Moments;

/// The interval at which real processes are asked for their blocks and certificates.
pub(crate) const POLL_INTERVAL_MS: u64 = 100;

/// What a report gives for a percentile whose wait never ended.
pub(crate) const NEVER: &str = "never";

/// The longest that a wait can have lasted whose start and end were seen by polls this far apart, in whole
/// intervals.
pub(crate) fn polled_bound_ms(seen_ms: u64) -> u64 {
    (seen_ms / POLL_INTERVAL_MS + 1) * POLL_INTERVAL_MS
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Distribution {
    /// The number of waits, including the `unended` ones.
    pub(crate) count: usize,
    /// The waits that never ended, which count as longer than all others.
    pub(crate) unended: usize,
    /// A percentile is `None` without any wait, and if it is one that never ended.
    pub(crate) median_ms: Option<u64>,
    pub(crate) p95_ms: Option<u64>,
    /// The waits that ended, in ascending order. The percentiles of several runs can only be computed from these.
    samples_ms: Vec<u64>,
    /// If polls measured the samples: their interval. Each sample is then an upper bound; see
    /// [`polled_bound_ms`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    resolution_ms: Option<u64>,
}

impl Distribution {
    pub(crate) fn new(samples_ms: impl IntoIterator<Item = u64>, unended: usize) -> Self {
        let mut samples_ms = Vec::from_iter(samples_ms);
        samples_ms.sort_unstable();

        let count = samples_ms.len() + unended;
        let percentile = |percent: usize| {
            let rank = (percent * count).div_ceil(100);
            samples_ms.get(rank.checked_sub(1)?).copied()
        };
        Distribution {
            count,
            unended,
            median_ms: percentile(50),
            p95_ms: percentile(95),
            samples_ms,
            resolution_ms: None,
        }
    }

    fn pooled<'a>(parts: impl Iterator<Item = &'a Distribution> + Clone) -> Self {
        let unended = parts.clone().map(|part| part.unended).sum();
        Distribution::new(parts.flat_map(|part| &part.samples_ms).copied(), unended)
    }

    /// The same waits, given no finer than polls can measure them.
    pub(crate) fn polled(self) -> Self {
        Distribution {
            resolution_ms: Some(POLL_INTERVAL_MS),
            ..Distribution::new(self.samples_ms.into_iter().map(polled_bound_ms), self.unended)
        }
    }

    fn line(&self, what: &str, moments: &Moments) -> Option<String> {
        if self.count == 0 {
            return None;
        }

        let bound = if self.resolution_ms.is_some() {
            "up to "
        } else {
            ""
        };
        let length = |percentile: Option<u64>| match percentile {
            Some(ms) => format!("{bound}{ms} ms{}", moments.on_day_clock(ms)),
            None => NEVER.to_owned(),
        };
        let median = length(self.median_ms);
        let p95 = length(self.p95_ms);

        let mut line = format!(
            "{what}: median {median}, 95th percentile {p95}, of {}",
            self.count
        );
        if self.unended > 0 {
            line += &format!(", of which {} never ended", self.unended);
        }
        if let Some(ms) = self.resolution_ms {
            line += &format!("; the nodes were polled every {ms} ms");
        }
        Some(line)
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
            write: Distribution::pooled(runs.iter().map(|run| &run.write)),
            certificate: Distribution::pooled(runs.iter().map(|run| &run.certificate)),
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
    use phrases::{Only, phrase};

    use super::*;

    #[test]
    fn polled_waits_are_given_as_bounds_in_whole_intervals() {
        let polled = Distribution::new([0, 0, 103], 0).polled();
        assert_eq!(polled.samples_ms, [100, 100, 200]);
        assert_eq!(
            polled
                .line("certificates", &crate::faults::moments::Moments::default())
                .unwrap(),
            Only(phrase!(
                "certificates: median up to 100 ms, 95th percentile up to 200 ms, of 3; the nodes were polled every 100 ms"
            ))
        );
    }

    #[test]
    fn a_wait_that_never_ended_is_longer_than_all_others() {
        let stalled = Distribution::new([8], 6);
        assert_eq!(
            stalled.line("certificates", &Moments::default()).unwrap(),
            Only(phrase!(
                "certificates: median never, 95th percentile never, of 7, of which 6 never ended"
            ))
        );

        let pooled = Distribution::pooled([stalled, Distribution::new(1..=7, 0)].iter());
        assert_eq!(
            (pooled.count, pooled.median_ms, pooled.p95_ms),
            (14, Some(7), None)
        );
    }

    #[test]
    fn a_percentile_is_the_sample_whose_rank_is_rounded_up() {
        assert_eq!(Distribution::new([], 0), Distribution::default());
        for (count, median, p95) in [(1, 1, 1), (2, 1, 2), (19, 10, 19), (20, 10, 19), (21, 11, 20)] {
            let found = Distribution::new((1..=count).rev(), 0);
            assert_eq!((found.median_ms, found.p95_ms), (Some(median), Some(p95)));
        }
    }
}
