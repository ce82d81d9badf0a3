//! Counts problems and waiting totals for the metrics, and logs them at a bounded rate.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use gridseal_client::Error::{NoAnswer, Refused};
use tokio::time::Instant;

use crate::clock::show;
use crate::error::Error;

/// The period after which a lasting problem is logged again.
const PERIOD: Duration = Duration::from_secs(15 * 60);

/// Why a total waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reason {
    Unreachable,
    Refused,
    Consent,
    Overlap,
    Conflict,
}

impl Reason {
    pub(crate) const ALL: [Reason; 5] = [
        Reason::Unreachable,
        Reason::Refused,
        Reason::Consent,
        Reason::Overlap,
        Reason::Conflict,
    ];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Reason::Unreachable => "unreachable",
            Reason::Refused => "refused",
            Reason::Consent => "consent",
            Reason::Overlap => "overlap",
            Reason::Conflict => "conflict",
        }
    }
}

/// The totals of one meter that wait for one reason.
#[derive(Debug)]
pub(crate) struct Waiting {
    pub(crate) count: usize,
    /// The start of the oldest one's epoch.
    pub(crate) since_ms: i64,
    pub(crate) why: Arc<str>,
}

/// Waiting totals by reason and meter.
pub(crate) type Backlog = BTreeMap<(Reason, String), Waiting>;

#[derive(Default)]
pub(crate) struct Report {
    pub(crate) messages: u64,
    pub(crate) readings: u64,
    pub(crate) booked: u64,
    /// The booked totals that a recovery had lost.
    pub(crate) resent: u64,
    pub(crate) problems: BTreeMap<&'static str, u64>,
    pub(crate) backlog: Backlog,
    /// `None` without a broker.
    pub(crate) is_connected: Option<bool>,
    pub(crate) is_disk_failing: bool,
    /// By kind and register: the start of the period, and the problems in it.
    recent: BTreeMap<(&'static str, Option<usize>), (Instant, u64)>,
    backlog_logged: Option<Instant>,
}

impl Report {
    /// Counts a problem, and logs the first `max` of its kind and register in each period.
    pub(crate) fn problem(
        &mut self,
        kind: &'static str,
        register: Option<usize>,
        max: u64,
        text: impl FnOnce() -> String,
    ) {
        *self.problems.entry(kind).or_default() += 1;
        let (since, count) = self.recent.entry((kind, register)).or_insert((Instant::now(), 0));
        if since.elapsed() > PERIOD {
            *since = Instant::now();
            *count = 0;
        }
        *count += 1;
        if *count <= max {
            let rest = if *count == max && max > 1 {
                " (more of these are only counted for up to 15 minutes)"
            } else {
                ""
            };
            tracing::warn!("{}{rest}", text());
        }
    }

    /// Replaces the backlog, and logs it if its meters or reasons have changed.
    pub(crate) fn set_backlog(&mut self, backlog: Backlog) {
        // The text of a network error varies from attempt to attempt.
        let is_known = |(key, new): (&(Reason, String), &Waiting)| {
            self.backlog
                .get(key)
                .is_some_and(|old| key.0 == Reason::Unreachable || old.why == new.why)
        };
        let is_same = backlog.len() == self.backlog.len() && backlog.iter().all(is_known);
        self.backlog = backlog;
        if !is_same && self.backlog.is_empty() {
            tracing::info!("no totals wait any more");
        } else if !is_same || self.backlog_logged.is_some_and(|at| at.elapsed() > PERIOD) {
            self.backlog_logged = Some(Instant::now());
            self.describe_backlog().for_each(|line| tracing::warn!("{line}"));
        }
    }

    fn describe_backlog(&self) -> impl Iterator<Item = String> {
        const NAMED: usize = 5;
        let mut groups = BTreeMap::<&str, (Vec<&str>, usize, i64)>::new();
        for ((_, meter), waiting) in &self.backlog {
            let (meters, count, since_ms) = groups.entry(&waiting.why).or_insert((Vec::new(), 0, i64::MAX));
            meters.push(meter);
            *count += waiting.count;
            *since_ms = waiting.since_ms.min(*since_ms);
        }
        groups.into_iter().map(|(why, (meters, count, since_ms))| {
            let meters = if meters.len() > NAMED {
                format!("{} meters", meters.len())
            } else {
                meters.join(", ")
            };
            format!(
                "{count} total(s) of {meters} wait, from {} on: {why}",
                show(since_ms)
            )
        })
    }

    /// The result at the end of the input.
    pub(crate) fn outcome(&self) -> Result<(), Error> {
        let problems: u64 = self.problems.values().sum();
        tracing::info!(
            "{} message(s), {} reading(s), {problems} problem(s), {} total(s) booked",
            self.messages,
            self.readings,
            self.booked
        );
        let count: usize = self.backlog.values().map(|waiting| waiting.count).sum();
        let kept = format!(
            "{count} total(s) are not delivered, for the reasons above. They are kept for the next run"
        );
        match self.backlog.keys().next() {
            Some((Reason::Unreachable, _)) => Err(NoAnswer(kept).into()),
            Some(_) => Err(Refused(kept).into()),
            None if self.messages > 0 && self.readings == 0 => Err(Error::NoReadings),
            None => Ok(()),
        }
    }
}
