//! The site's time. It follows the system's clock, but follows a jump only once the cluster's time confirms
//! it.

use jiff::Timestamp;
use tokio::time::Instant;

/// A larger step of the system's clock is a jump.
const STEP_MS: u64 = 10_000;
/// The ledger's time advances in steps, so only a larger difference shows that the system's clock is wrong.
pub(crate) const SKEW_MS: i64 = 120_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Now {
    pub(crate) ms: i64,
    /// How far the system's clock is ahead of that; 0 unless it is in doubt.
    pub(crate) skew_ms: i64,
}

impl Now {
    /// The later of the site's time and the system's.
    pub(crate) fn latest_ms(self) -> i64 {
        self.ms + self.skew_ms.max(0)
    }
}

pub(crate) struct Clock {
    started: Instant,
    /// The time at `started`.
    origin_ms: i64,
}

impl Clock {
    pub(crate) fn new() -> Self {
        Clock {
            started: Instant::now(),
            origin_ms: Timestamp::now().as_millisecond(),
        }
    }

    pub(crate) fn now(&mut self) -> Now {
        self.observe(Timestamp::now().as_millisecond(), None)
    }

    /// Sets it by a recent time of the cluster.
    pub(crate) fn confirm(&mut self, cluster_ms: i64) -> Now {
        self.observe(Timestamp::now().as_millisecond(), Some(cluster_ms))
    }

    fn observe(&mut self, system_ms: i64, cluster_ms: Option<i64>) -> Now {
        let steady_ms = self.origin_ms + self.started.elapsed().as_millis() as i64;
        let ms = match cluster_ms {
            Some(cluster_ms) => [system_ms, steady_ms]
                .into_iter()
                .find(|ms| (ms - cluster_ms).abs() <= SKEW_MS)
                .unwrap_or(cluster_ms),
            None if system_ms.abs_diff(steady_ms) <= STEP_MS => system_ms,
            None => steady_ms,
        };
        self.origin_ms += ms - steady_ms;
        Now {
            ms,
            skew_ms: system_ms - ms,
        }
    }
}

/// Formats a time to the second.
pub(crate) fn show(time_ms: i64) -> String {
    Timestamp::from_second(time_ms / 1_000).map_or_else(|_| format!("{time_ms} ms"), |time| time.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_jump_is_followed_only_if_the_cluster_confirms_it() {
        let mut clock = Clock {
            origin_ms: 0,
            ..Clock::new()
        };
        for (system_ms, cluster_ms, ms) in [
            (900, None, 900),
            (9_000_000, None, 900),
            (9_000_000, Some(0), 900),
            (9_000_000, Some(8_990_000), 9_000_000),
            (9_000_000, Some(5_000_000), 5_000_000),
            (9_000_000, None, 5_000_000),
        ] {
            assert_eq!(
                clock.observe(system_ms, cluster_ms),
                Now {
                    ms,
                    skew_ms: system_ms - ms
                }
            );
        }
    }
}
