//! The runs that a node is computing or has just computed. Clients poll by repeating their request, and share
//! one computation.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use ledger::model::record::Signatures;
use ledger::{Epoch, Ledger, Revision};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use super::compute::{Computed, Progress};
use super::records::{Community, Query, RunError, epoch};

/// How long a request waits before it reports progress instead.
const WAIT: Duration = Duration::from_secs(2);
/// A result that nobody has fetched is served for this long even if the ledger has changed. Otherwise polling
/// might never end.
const UNFETCHED: Duration = Duration::from_secs(2);
const MAX_RUNNING: usize = 8;
/// Older results are dropped beyond these limits. An invoice takes about 40 kB.
const MAX_RESULTS: usize = 16;
const MAX_INVOICES: usize = 2500;

/// A computed run.
pub struct Finished {
    pub(crate) computed: Computed,
    /// A quorum's, if they were requested and obtained.
    pub(crate) signatures: Option<Signatures>,
}

/// The answer to a request for a run.
pub enum RunStatus {
    /// The run is still being computed; poll again.
    Running(Arc<Progress>),
    /// The result.
    Finished(Arc<Finished>),
}

/// The state of the ledger on which a new run depends, when it was requested.
struct Inputs {
    epochs: Range<u64>,
    now: Epoch,
    certified: Option<u64>,
    /// The revisions of the epochs whose last change the ledger doesn't know.
    revisions: BTreeMap<Epoch, Revision>,
}

impl Inputs {
    fn of(ledger: &Ledger, query: &Query) -> Result<Inputs, RunError> {
        let community = Community::now(ledger, &query.community)?;
        let (terms, _) = community.terms(query.month)?;
        let Range { start, end } = terms.epochs(query.month);
        let now = ledger.epoch_now();
        let epochs = if community.runs.is_empty() {
            start
        } else {
            terms.start
        }..end.min(now.get() + 1);
        let unknown = epochs
            .clone()
            .map(epoch)
            .filter(|epoch| ledger.last_change(*epoch).is_none());
        Ok(Inputs {
            revisions: unknown.map(|epoch| (epoch, ledger.revision(epoch))).collect(),
            epochs,
            now,
            certified: ledger.certified(),
        })
    }

    /// Whether the query would give the same result at the ledger's newest entry.
    fn are_current(&self, ledger: &Ledger, query: &Query, computed: &Computed) -> bool {
        let is_unchanged = |epoch| match ledger.last_change(epoch) {
            Some(index) => index <= query.entry,
            None => self.revisions.get(&epoch) == Some(&ledger.revision(epoch)),
        };
        ledger
            .records(&query.community)
            .is_some_and(|all| *all == all.as_of(query.entry))
            && !ledger.terms_changed_after(query.entry)
            && (self.epochs.end <= self.now.get() || self.now == ledger.epoch_now())
            && (computed.completeness.unsealed.is_empty() || self.certified == ledger.certified())
            && self.epochs.clone().map(epoch).all(is_unchanged)
    }
}

/// One computation.
pub(crate) struct Job {
    pub(crate) query: Query,
    /// Whether the voters' signatures are wanted.
    pub(crate) is_final: bool,
    pub(crate) progress: Arc<Progress>,
    inputs: Inputs,
    result: watch::Sender<Option<Result<Arc<Finished>, RunError>>>,
    /// When it finished, until its result is fetched.
    unfetched_since: Mutex<Option<Instant>>,
}

impl Job {
    /// Waits briefly for the result.
    pub(crate) async fn status(&self) -> Result<RunStatus, RunError> {
        let _ = timeout(WAIT, self.result.subscribe().wait_for(Option::is_some)).await;
        let Some(result) = self.result() else {
            return Ok(RunStatus::Running(Arc::clone(&self.progress)));
        };
        *self.unfetched_since.lock() = None;
        result.map(RunStatus::Finished)
    }

    fn result(&self) -> Option<Result<Arc<Finished>, RunError>> {
        self.result.borrow().clone()
    }

    fn answers(&self, ledger: &Ledger, query: &Query, is_final: bool) -> bool {
        if (&self.query.community, self.query.month) != (&query.community, query.month) {
            return false;
        }
        // What is accepted changes only the record, which a draft doesn't have.
        let serves_final = self.is_final && self.query.accepted == query.accepted;
        let is_same = self.query.recorded == query.recorded && (serves_final || !is_final);
        let result = self.result();
        let is_unfetched = self
            .unfetched_since
            .lock()
            .is_some_and(|since| since.elapsed() < UNFETCHED);
        if is_same && (result.is_none() || is_unfetched) {
            return true;
        }
        let Some(Ok(finished)) = result else {
            return false;
        };
        if let Some(recorded) = query.recorded {
            return finished
                .computed
                .invoices
                .as_ref()
                .is_ok_and(|invoices| invoices.run.digest() == recorded);
        }
        // A final run is never reused: its signatures are collected again, because voters may have changed or
        // come back.
        is_same && !is_final && self.inputs.are_current(ledger, &self.query, &finished.computed)
    }
}

/// A node's jobs, oldest first.
#[derive(Default)]
pub(crate) struct Jobs(Mutex<Vec<Arc<Job>>>);

impl Jobs {
    /// The job that answers a query, and whether it is new. The caller must [finish](Jobs::finish) a new one.
    pub(crate) fn find_or_add(
        &self,
        ledger: &Ledger,
        query: Query,
        is_final: bool,
    ) -> Result<(Arc<Job>, bool), RunError> {
        let mut jobs = self.0.lock();
        if let Some(job) = jobs.iter().find(|job| job.answers(ledger, &query, is_final)) {
            return Ok((Arc::clone(job), false));
        }
        if jobs.iter().filter(|job| job.result().is_none()).count() >= MAX_RUNNING {
            return Err(RunError::Busy);
        }
        let job = Arc::new(Job {
            inputs: Inputs::of(ledger, &query)?,
            query,
            is_final,
            progress: Arc::default(),
            result: watch::Sender::new(None),
            unfetched_since: Mutex::default(),
        });
        jobs.push(Arc::clone(&job));
        Ok((job, true))
    }

    /// Publishes a job's result, and drops the older results that no longer fit.
    pub(crate) fn finish(&self, job: &Arc<Job>, result: Result<Finished, RunError>) {
        *job.unfetched_since.lock() = Some(Instant::now());
        job.result.send_replace(Some(result.map(Arc::new)));
        let invoices = |job: &Arc<Job>| {
            Some(
                job.result()?
                    .ok()?
                    .computed
                    .invoices
                    .as_ref()
                    .ok()?
                    .result
                    .invoices
                    .len(),
            )
        };
        let mut jobs = self.0.lock();
        while (jobs.len() > MAX_RESULTS || jobs.iter().filter_map(invoices).sum::<usize>() > MAX_INVOICES)
            && let Some(oldest) = jobs
                .iter()
                .position(|old| !Arc::ptr_eq(old, job) && old.result().is_some())
        {
            jobs.remove(oldest);
        }
    }
}
