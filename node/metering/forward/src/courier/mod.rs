//! Delivers the totals that are due, in rounds: compare them with the ledger, send the differences, and hold
//! what is refused.
//!
//! Holds are kept only in memory, so a restart retries everything.

mod bulk;
mod compare;
mod consent;
mod recovery;
mod send;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use gridseal_client::{ApiRequest, Error};
use ledger::Digest;
use parking_lot::Mutex;
use protocol::Call as _;
use protocol::request::{access, cluster};
use protocol::response::node::access::Rights;
use session::Session;
use site::{Due, Progress};
use tokio::time::Instant;

use crate::clock::{SKEW_MS, show};
use crate::recorder::Recorder;
use crate::report::{Backlog, Reason, Waiting};
use recovery::Comparison;

/// The pause between two looks at the cluster's time while nothing is due.
const IDLE: Duration = Duration::from_secs(25);
/// A refused total is retried after as long as it has been held, up to this.
const LONGEST_HOLD: Duration = Duration::from_secs(15 * 60);
/// After a recovery, about this many totals are due at once. A due total takes far more memory than a kept
/// one.
const RESENT_AT_ONCE: usize = 6_000;

/// A total to send.
struct Change {
    due: Due,
    /// The ledger's value and the new one. `None` if only a mark is sent.
    value: Option<(i64, i64)>,
    /// The labels of the totals of 0 that follow it.
    marks: Vec<String>,
}

/// Why a total is not delivered, and when to try again.
struct Hold {
    reason: Reason,
    why: Arc<str>,
    since: Instant,
    until: Instant,
}

pub(crate) struct Courier<'a> {
    client: &'a Session,
    recorder: &'a Mutex<Recorder>,
    separate: &'a [String],
    /// The node to ask first.
    node: usize,
    /// The rules in force; 0 until they are known.
    rules: u32,
    /// The ledger's time at the last look.
    seen: Option<(Instant, i64)>,
    /// By epoch and register.
    holds: BTreeMap<(i64, usize), Hold>,
    comparison: Option<Comparison>,
    /// The time from which on the kept totals were compared, until the result is logged.
    unreported_recovery: Option<String>,
}

impl<'a> Courier<'a> {
    pub(crate) fn new(client: &'a Session, recorder: &'a Mutex<Recorder>, separate: &'a [String]) -> Self {
        Courier {
            client,
            recorder,
            separate,
            node: 0,
            rules: 0,
            seen: None,
            holds: BTreeMap::new(),
            comparison: None,
            unreported_recovery: None,
        }
    }

    /// Delivers what it can, and reports what still waits. Returns the failure that ended it early, which it
    /// has logged.
    pub(crate) async fn round(&mut self, has_ended: bool) -> Option<Error> {
        let resent_before = self.recorder.lock().report().resent;
        let mut failure = self.pass(has_ended).await;
        while failure.is_none() && self.recorder.lock().reopen_missing(RESENT_AT_ONCE) {
            failure = self.pass(has_ended).await;
        }

        let resent = self.recorder.lock().report().resent - resent_before;
        if failure.is_none() || resent > 0 {
            self.report_resent(resent);
        }
        failure
    }

    /// The part of a round for the totals that are due now.
    async fn pass(&mut self, has_ended: bool) -> Option<Error> {
        let mut due = self.recorder.lock().due(has_ended);
        self.holds
            .retain(|key, _| due.binary_search_by_key(key, key_of).is_ok());

        let booked_before = self.recorder.lock().report().booked;
        let failure = if self.needs_look(has_ended) || due.iter().any(|due| self.is_ready(due)) {
            self.deliver(&due).await.err()
        } else {
            None
        };

        let mut recorder = self.recorder.lock();
        recorder.save();
        if recorder.report().booked > booked_before {
            tracing::info!("booked {} total(s)", recorder.report().booked - booked_before);
        }
        if let Some(error) = &failure {
            self.node += 1;
            recorder.problem("cluster", None, 1, |_| {
                format!("can't deliver, but recording continues: {error}")
            });
            due = recorder.due(has_ended);
        }

        let cause = failure.as_ref().map(|error| match error {
            Error::NoAnswer(why) => (Reason::Unreachable, Arc::from(why.as_str())),
            Error::Refused(why) | Error::Impossible(why) => (Reason::Refused, Arc::from(why.as_str())),
        });
        let mut backlog = Backlog::new();
        for due in &due {
            let held = self
                .holds
                .get(&key_of(due))
                .map(|hold| (hold.reason, Arc::clone(&hold.why)));
            if let Some((reason, why)) = held.or_else(|| cause.clone()) {
                let meter = recorder.site().definition(due.register).meter.clone();
                let since_ms = due.epoch * recorder.site().epoch_ms();
                backlog
                    .entry((reason, meter))
                    .or_insert(Waiting {
                        count: 0,
                        since_ms,
                        why,
                    })
                    .count += 1;
            }
        }
        recorder.set_backlog(backlog);
        failure
    }

    /// Whether to ask the cluster even if nothing is due.
    fn needs_look(&self, has_ended: bool) -> bool {
        if has_ended {
            // A recovery may have lost what was delivered.
            return self.recorder.lock().site().kept_from().is_some();
        }
        self.comparison.is_some() || self.seen.is_none_or(|(at, _)| at.elapsed() > IDLE)
    }

    /// On success, each total is either delivered or held.
    async fn deliver(&mut self, due: &[Due]) -> Result<(), Error> {
        let oldest = self.look(due.last().map_or(0, |due| due.epoch)).await?;
        // One old value would make its whole batch wait for consent.
        let (old, current) = due.split_at(due.partition_point(|due| due.epoch < oldest));
        // A gap that begins before the correction window must be balanced as a whole before its current part
        // is sent.
        let has_gap = current
            .iter()
            .any(|due| due.epoch == oldest && due.total.is_estimate && self.is_ready(due));
        let mut changes = self.compare(if has_gap { due } else { current }).await?;
        changes.retain(|change| change.due.epoch >= oldest);
        if let Some(pending) = self.send(&changes).await? {
            // The correction window has just moved. The next round counts these as old.
            self.withdraw(&pending.digest).await?;
            let unsent = pending.unsent.iter().map(|change| &change.due);
            self.hold(
                unsent,
                Reason::Consent,
                "some have just left the correction window",
            );
        }
        self.deliver_old(old).await
    }

    /// Reads the cluster's time, settings and generation, and returns the oldest epoch of its correction
    /// window.
    async fn look(&mut self, newest_epoch: i64) -> Result<i64, Error> {
        // The read is linearizable, so the node that answers reaches a majority.
        let response = self
            .client
            .call(self.node, &ApiRequest::of(&access::List::new().limit(1)))
            .await?;
        self.node = (0..self.client.len())
            .find(|node| self.client.address(*node) == response.node)
            .unwrap_or(0);
        let ledger_ms = response.now.unwrap_or(0).cast_signed();
        let rights: Rights = response.parse(access::List::NAME)?;
        self.check_clock(ledger_ms, newest_epoch)?;

        let status = self.client.fetch(self.node, &cluster::Status::new()).await?;
        let epoch_ms = self.recorder.lock().site().epoch_ms();
        let known = self.recorder.lock().site().ledger();
        if known.is_none_or(|known| Digest(known.cluster) != status.cluster.0) {
            let theirs = self
                .client
                .fetch(self.node, &cluster::Genesis::new())
                .await?
                .epoch_ms;
            if theirs != epoch_ms.unsigned_abs() {
                let seconds = theirs / 1_000;
                return Err(Error::Impossible(format!(
                    "the cluster's epochs last {seconds} s; set `epoch_seconds = {seconds}` and a new `data` folder"
                )));
            }
        }

        // A recovery can also undo the adoption of rules.
        let rules = status.rules_in_force();
        if std::mem::replace(&mut self.rules, rules) != rules && rules < send::MARKING_RULES {
            tracing::warn!(
                "until `gridseal rules adopt 6`, calls of metering.updateReading for these meters would add to their totals"
            );
        }

        self.follow_ledger(&status).await?;
        Ok(rights.policy.map_or(0, |policy| {
            (ledger_ms / epoch_ms).saturating_sub_unsigned(policy.correction_epochs)
        }))
    }

    /// The ledger's time stands still during an outage, so it sets the site's clock only if it has just
    /// advanced. Fails if totals lie in its future.
    fn check_clock(&mut self, ledger_ms: i64, newest_epoch: i64) -> Result<(), Error> {
        let before = self.seen.replace((Instant::now(), ledger_ms));
        let mut recorder = self.recorder.lock();
        if before.is_some_and(|(at, before_ms)| at.elapsed() < 2 * IDLE && before_ms < ledger_ms)
            && let Some(change) = recorder.confirm_clock(ledger_ms)
        {
            return Err(Error::NoAnswer(change));
        }
        if newest_epoch * recorder.site().epoch_ms() - ledger_ms > SKEW_MS {
            Err(Error::NoAnswer(format!(
                "totals are dated after the cluster's time, {}; check this machine's clock and the nodes'",
                show(ledger_ms)
            )))
        } else {
            Ok(())
        }
    }

    fn is_ready(&self, due: &Due) -> bool {
        self.holds
            .get(&key_of(due))
            .is_none_or(|hold| hold.until <= Instant::now())
    }

    fn hold<'d>(&mut self, totals: impl IntoIterator<Item = &'d Due>, reason: Reason, why: &str) {
        let now = Instant::now();
        let why = Arc::<str>::from(why);
        for due in totals {
            let since = self.holds.get(&key_of(due)).map_or(now, |hold| hold.since);
            // Checking for consent takes only one read.
            let until = if reason == Reason::Consent {
                now
            } else {
                now + (now - since).min(LONGEST_HOLD)
            };
            self.holds.insert(
                key_of(due),
                Hold {
                    reason,
                    why: Arc::clone(&why),
                    since,
                    until,
                },
            );
        }
    }

    fn note<'d>(&mut self, totals: impl IntoIterator<Item = &'d Due>, progress: Progress) {
        let mut recorder = self.recorder.lock();
        for due in totals {
            recorder.progress(due, progress);
            if matches!(progress, Progress::Booked | Progress::Unneeded) {
                self.holds.remove(&key_of(due));
            }
        }
    }

    fn meter(&self, due: &Due) -> String {
        self.recorder.lock().site().definition(due.register).meter.clone()
    }
}

fn key_of(due: &Due) -> (i64, usize) {
    (due.epoch, due.register)
}

fn random_key() -> Result<String, Error> {
    gridseal_client::new_nonce().map(hex::encode)
}
