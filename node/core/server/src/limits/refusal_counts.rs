//! Names the keys whose requests this node refuses, in its log and for its metrics. Both stay bounded,
//! however many keys there are.

use std::collections::BTreeMap;
use std::time::Duration;

use config::identity::key_x;
use ledger::PublicKey;
use parking_lot::Mutex;
use tokio::time::Instant;

/// With so many counters, further keys are counted together.
const COUNTERS: usize = 64;
const LOG_EVERY: Duration = Duration::from_secs(60);
/// A counter is dropped this long after its last log line.
const KEEP: Duration = Duration::from_secs(60 * 60);

/// A key, or `None` for all further keys, and an error code.
type Labels = (Option<PublicKey>, &'static str);

/// The number of refusals, and when one was last logged.
#[derive(Debug, Default)]
pub(crate) struct RefusalCounts(Mutex<BTreeMap<Labels, (u64, Instant)>>);

impl RefusalCounts {
    pub(crate) fn add(&self, key: PublicKey, code: &'static str) {
        let mut counters = self.0.lock();
        let now = Instant::now();
        counters.retain(|_, (_, logged)| now - *logged < KEEP);
        let is_named = counters.len() < COUNTERS || counters.contains_key(&(Some(key), code));
        let (count, logged) = counters
            .entry((is_named.then_some(key), code))
            .or_insert((0, now));
        *count += 1;
        if *count == 1 || now - *logged >= LOG_EVERY {
            *logged = now;
            tracing::warn!(
                key = key_x(&key),
                code,
                count = *count,
                "refusing a key's requests"
            );
        }
    }

    /// Each counter's key, code and value.
    pub(crate) fn list(&self) -> Vec<(String, &'static str, u64)> {
        let name = |key: &Option<PublicKey>| key.as_ref().map_or_else(|| "other".to_owned(), key_x);
        let counters = self.0.lock();
        counters
            .iter()
            .map(|((key, code), (count, _))| (name(key), *code, *count))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn many_keys_share_a_counter_until_old_ones_expire() {
        let counts = RefusalCounts::default();
        (0..200).for_each(|n| counts.add(PublicKey([n; 32]), "busy"));
        assert_eq!(counts.list().len(), COUNTERS + 1);
        assert_eq!(counts.list()[0], ("other".to_owned(), "busy", 136));
        tokio::time::advance(KEEP).await;
        counts.add(PublicKey([199; 32]), "busy");
        assert_eq!(counts.list(), [(key_x(&PublicKey([199; 32])), "busy", 1)]);
    }
}
