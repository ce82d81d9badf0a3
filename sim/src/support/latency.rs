//! How long a trade's meter values and certificates took.

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Distribution {
    pub(crate) count: usize,
    /// The percentiles are `None` without samples.
    pub(crate) median_ms: Option<u64>,
    pub(crate) p95_ms: Option<u64>,
    /// In ascending order. The percentiles of several runs can only be computed from these.
    samples_ms: Vec<u64>,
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
        }
    }
}

impl Distribution {
    fn line(&self, what: &str) -> Option<String> {
        Some(format!(
            "{what}: median {} ms, 95th percentile {} ms, of {}",
            self.median_ms?, self.p95_ms?, self.count
        ))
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
    pub(crate) fn lines(&self) -> Vec<String> {
        let lines = [
            self.write.line("meter values"),
            self.certificate.line("certificates"),
        ];
        lines.into_iter().flatten().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_percentile_is_the_sample_whose_rank_is_rounded_up() {
        assert_eq!(Distribution::from_iter([]), Distribution::default());
        for (count, median, p95) in [(1, 1, 1), (2, 1, 2), (19, 10, 19), (20, 10, 19), (21, 11, 20)] {
            let found = Distribution::from_iter((1..=count).rev());
            assert_eq!((found.median_ms, found.p95_ms), (Some(median), Some(p95)));
        }
    }
}
