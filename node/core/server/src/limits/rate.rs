//! The rate limit of a key's writes: leaky buckets for requests, bytes, and the bytes of writes that the
//! ledger refused.
//!
//! Every node fills the buckets as it applies the log. The limit therefore holds for the whole cluster
//! without any messages, and a client can't avoid it by disconnecting. Buckets drain by the entries'
//! timestamps, so catching up doesn't look like a burst.

use std::collections::BTreeMap;
use std::time::Duration;

use ledger::base::canonical::Canonical as _;
use ledger::{Envelope, Ledger, Limit, Outcome, PublicKey, Refusal, Timestamp};
use parking_lot::Mutex;
use tokio::time::Instant;

/// A key may use this many seconds of its rate at once.
const BURST_SECONDS: f64 = 10.0;
/// The capacity of the bucket for refused writes, in bytes.
const REFUSED_BYTES: f64 = (8 << 20) as f64;
/// That bucket drains at the byte rate divided by this, but at least at [`MIN_REFUSED_RATE`].
const REFUSED_DIVISOR: f64 = 4096.0;
const MIN_REFUSED_RATE: f64 = 1024.0;
/// Outcomes are stored for retries. So many bytes of one count as another request.
const OUTCOME_BYTES: usize = 1024;
/// The limits of a key's writes in flight on one node, behind which other keys' writes queue.
const OPEN_REQUESTS: usize = 1024;
const OPEN_BYTES: usize = 2 << 20;
/// The least rate for admin actions, so that admins can undo a setting that is too low.
const ADMIN_RATE: Rate = Rate {
    requests: 500,
    bytes: 1 << 20,
};

/// What a key may write per second.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Rate {
    requests: u64,
    bytes: u64,
}

impl Rate {
    /// The rate that applies to an envelope; `None` if its signer may do everything.
    pub(crate) fn of(ledger: &Ledger, envelope: &Envelope) -> Option<Rate> {
        let key = &envelope.signer;
        if ledger.access().is_unrestricted(key) {
            return None;
        }
        let is_limited = ledger.is_limited(key, &envelope.action);
        let limit = |limit, min| {
            ledger
                .limit(Some(key), limit)
                .max(if is_limited { 1 } else { min })
        };
        Some(Rate {
            requests: limit(Limit::RequestsPerSecond, ADMIN_RATE.requests),
            bytes: limit(Limit::BytesPerSecond, ADMIN_RATE.bytes),
        })
    }

    fn of_buckets(self) -> Levels {
        let bytes = self.bytes as f64;
        [
            self.requests as f64,
            bytes,
            MIN_REFUSED_RATE.max(bytes / REFUSED_DIVISOR),
        ]
    }
}

/// Requests, bytes and refused bytes.
type Levels = [f64; 3];

/// A limit that a write would exceed.
#[derive(Debug)]
pub(crate) struct Exceeded {
    pub(crate) why: String,
    pub(crate) retry_after: Duration,
}

#[derive(Debug)]
struct Account {
    /// The buckets after the key's last entry.
    levels: Levels,
    rate: Rate,
    /// That entry's timestamp, and when this node applied it.
    stamped: Timestamp,
    applied: Instant,
    open_requests: usize,
    open_bytes: usize,
}

impl Account {
    fn since_stamp(&self, now: Timestamp) -> Duration {
        Duration::from_millis(now.get().saturating_sub(self.stamped.get()))
    }

    fn levels_after(&self, time: Duration) -> Levels {
        let rates = self.rate.of_buckets();
        std::array::from_fn(|i| (self.levels[i] - rates[i] * time.as_secs_f64()).max(0.0))
    }

    /// The current levels. An idle ledger's time stands still, so this node's own timer counts too.
    fn levels_at(&self, now: Timestamp) -> Levels {
        self.levels_after(self.since_stamp(now).max(self.applied.elapsed()))
    }

    fn check(&self, size: usize, now: Timestamp) -> Result<(), Exceeded> {
        let [requests, bytes, refused] = self.levels_at(now);
        let size = size as f64;
        let [request_rate, byte_rate, refused_rate] = self.rate.of_buckets();
        let for_requests = (requests + self.open_requests as f64 + 1.0) / request_rate - BURST_SECONDS;
        // Require at most half a burst, so that even an oversized write is admitted eventually. It is still
        // charged in full.
        let needed = size.min(byte_rate * BURST_SECONDS / 2.0);
        let for_bytes = (bytes + self.open_bytes as f64 + needed) / byte_rate - BURST_SECONDS;
        let for_refused = (refused + size.min(REFUSED_BYTES) - REFUSED_BYTES) / refused_rate;
        let for_rate = for_requests.max(for_bytes);
        let why = if for_refused > for_rate.max(0.0) {
            format!(
                "the ledger has recently refused {:.0} kB of this key's writes; correct them, and wait or send smaller batches",
                refused / 1000.0
            )
        } else if for_rate > 0.0 {
            format!(
                "this key exceeds its rate of {request_rate} writes and {byte_rate} bytes a second; wait, or ask the admins to raise it \
                 with `access.setLimits`"
            )
        } else if self.open_requests >= OPEN_REQUESTS || self.open_bytes >= OPEN_BYTES {
            "this key has too many writes in flight on this node; wait for their responses".to_owned()
        } else {
            return Ok(());
        };
        let retry_after = Duration::from_secs_f64(for_rate.max(for_refused).ceil().max(1.0));
        Err(Exceeded { why, retry_after })
    }
}

#[derive(Debug, Default)]
struct Accounts {
    by_key: BTreeMap<PublicKey, Account>,
    /// The number of accounts above which the idle ones are dropped.
    prune_above: usize,
}

impl Accounts {
    fn get(&mut self, key: PublicKey, rate: Rate, now: Timestamp) -> &mut Account {
        if self.by_key.len() > self.prune_above {
            self.by_key.retain(|_, account| {
                account.open_requests > 0 || account.levels_at(now).iter().any(|level| *level > 0.0)
            });
            self.prune_above = 2 * self.by_key.len() + 64;
        }
        let account = self.by_key.entry(key).or_insert_with(|| Account {
            levels: Levels::default(),
            rate,
            stamped: now,
            applied: Instant::now(),
            open_requests: 0,
            open_bytes: 0,
        });
        account.rate = rate;
        account
    }
}

/// The buckets of the keys that have written recently.
#[derive(Debug, Default)]
pub(crate) struct RateLimiter(Mutex<Accounts>);

/// A write in flight, until it is dropped.
#[derive(Debug)]
pub(crate) struct InFlight<'a> {
    limiter: &'a RateLimiter,
    key: PublicKey,
    bytes: usize,
}

impl RateLimiter {
    /// Admits a write of so many bytes at the ledger's time `now`.
    pub(crate) fn admit(
        &self,
        key: PublicKey,
        rate: Rate,
        bytes: usize,
        now: Timestamp,
    ) -> Result<InFlight<'_>, Exceeded> {
        let mut accounts = self.0.lock();
        let account = accounts.get(key, rate, now);
        account.check(bytes, now)?;
        account.open_requests += 1;
        account.open_bytes += bytes;
        Ok(InFlight {
            limiter: self,
            key,
            bytes,
        })
    }

    /// How far the ledger's time `now` has fallen behind this node's timer since the key's last entry; zero
    /// if that is unknown.
    pub(crate) fn lag(&self, key: &PublicKey, now: Timestamp) -> Duration {
        self.0.lock().by_key.get(key).map_or(Duration::ZERO, |account| {
            account.applied.elapsed().saturating_sub(account.since_stamp(now))
        })
    }

    /// Charges its signer for an envelope of the entry that was just applied.
    pub(crate) fn applied(&self, ledger: &Ledger, envelope: &Envelope, outcome: &Outcome) {
        let (Some(rate), refusal) = (Rate::of(ledger, envelope), outcome.refusal()) else {
            return;
        };
        if refusal == Some(&Refusal::BadSignature {}) {
            return;
        }
        let stored = match outcome {
            // Count only the held assets: the list of seals is shared, so storing the outcome doesn't copy
            // it.
            Outcome::EpochSealed { held, .. } => size_of_val(&held[..]),
            _ => outcome.to_bytes().len(),
        };
        let requests = (1 + stored / OUTCOME_BYTES) as f64;
        let bytes = envelope.to_bytes().len() as f64;
        // Temporary refusals, as when another write took the rest of a budget, are not the client's mistake
        // and carry no penalty.
        let is_wasted = refusal.is_some_and(|refusal| refusal.retry_after_seconds().is_none());
        let cost = [requests, bytes, if is_wasted { bytes } else { 0.0 }];
        self.charge(envelope.signer, rate, cost, ledger.now());
    }

    fn charge(&self, key: PublicKey, rate: Rate, cost: Levels, now: Timestamp) {
        let mut accounts = self.0.lock();
        let account = accounts.get(key, rate, now);
        let levels = if now > account.stamped {
            account.levels_after(account.since_stamp(now))
        } else {
            account.levels_at(now)
        };
        account.levels = std::array::from_fn(|i| levels[i] + cost[i]);
        account.stamped = now;
        account.applied = Instant::now();
    }
}

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        if let Some(account) = self.limiter.0.lock().by_key.get_mut(&self.key) {
            account.open_requests -= 1;
            account.open_bytes -= self.bytes;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: PublicKey = PublicKey([1; 32]);
    const START: Timestamp = Timestamp::ZERO;
    const SLOW: Rate = Rate {
        requests: 2,
        bytes: 1000,
    };

    fn wait(limiter: &RateLimiter, rate: Rate, bytes: usize) -> u64 {
        let exceeded = limiter.admit(KEY, rate, bytes, START).err();
        exceeded.map_or(0, |exceeded| exceeded.retry_after.as_secs())
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_honours_retry_after_gets_its_full_rate_after_a_burst() {
        // The expected times end when the last write is admitted, not when its cost has drained from the
        // bucket.
        for (bytes, seconds) in [(1, 40), (2_000, 190), (50_000, 4_945)] {
            let (limiter, began) = (RateLimiter::default(), Instant::now());
            for _ in 0..100 {
                tokio::time::advance(Duration::from_secs(wait(&limiter, SLOW, bytes))).await;
                assert_eq!(wait(&limiter, SLOW, bytes), 0);
                limiter.charge(KEY, SLOW, [1.0, bytes as f64, 0.0], START);
            }
            assert_eq!(began.elapsed().as_secs(), seconds);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn refused_writes_hold_back_large_writes_but_not_small_ones() {
        let limiter = RateLimiter::default();
        limiter.charge(KEY, ADMIN_RATE, [1.0, 0.0, f64::from(6 << 20)], START);
        assert_eq!(wait(&limiter, ADMIN_RATE, 3 << 20), 1024);
        assert_eq!(wait(&limiter, ADMIN_RATE, 2 << 20), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn writes_in_flight_count_against_the_limit_until_they_finish() {
        for (rate, bytes, max) in [
            (SLOW, 1, 20),
            (ADMIN_RATE, 1, OPEN_REQUESTS),
            (ADMIN_RATE, 1 << 20, 2),
        ] {
            let limiter = RateLimiter::default();
            let mut open: Vec<_> = (0..2_000)
                .flat_map(|_| limiter.admit(KEY, rate, bytes, START))
                .collect();
            assert_eq!(open.len(), max);
            open.pop();
            assert_eq!(wait(&limiter, rate, bytes), 0);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn replaying_old_entries_leaves_no_debt_and_no_idle_accounts() {
        let limiter = RateLimiter::default();
        for n in 2..=255 {
            for key in [KEY, PublicKey([n; 32])] {
                limiter.charge(key, SLOW, [2.0, 1000.0, 0.0], START.plus(1000 * u64::from(n)));
            }
        }
        assert_eq!(wait(&limiter, SLOW, 1000), 0);
        assert!(limiter.0.lock().by_key.len() < 80);
    }
}
