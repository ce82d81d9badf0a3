//! Computes billing runs in the background, and collects the voters' signatures of final ones.
//!
//! A voter gets only the query, never a result, so it can sign nothing but what its own ledger and archive
//! give.

use std::collections::BTreeSet;
use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use ledger::log::voters::Voters;
use ledger::model::record::Signatures;
use ledger::{NodeId, Signature};
use tokio::sync::{Mutex, oneshot};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use super::Biller;
use crate::community::{self, Computed, Finished, Job, Jobs, Progress, Query, RunError, RunStatus};
use crate::gateway::peer_protocol::Request;

/// How long a voter works on a run at most.
const TIMEOUT: Duration = Duration::from_secs(3600);
/// A voter is awaited for three times as long as the run took here, and this much more. It also has this long
/// to catch up.
const GRACE: Duration = Duration::from_secs(10);

/// A node computes one run at a time for its clients, and one for its peers. With a single lock, two nodes
/// could deadlock.
#[derive(Default)]
pub(crate) struct Runs {
    jobs: Jobs,
    for_clients: Mutex<()>,
    for_peers: Mutex<()>,
}

impl Biller {
    pub(crate) async fn run_status(
        self: &Arc<Self>,
        query: Query,
        is_final: bool,
    ) -> Result<RunStatus, RunError> {
        let jobs = &self.runs.jobs;
        let (job, is_new) = threads::block_in_place(|| jobs.find_or_add(&self.view.read(), query, is_final))?;
        if is_new {
            self.supervisor
                .spawn_once("billing run", Arc::clone(self).run_job(Arc::clone(&job)));
        }
        job.status().await
    }

    async fn run_job(self: Arc<Self>, job: Arc<Job>) {
        let mut stopping = self.supervisor.stopping();
        tokio::select! {
            biased;
            () = stopping.wait_for(|stops| *stops).map(drop) => {}
            result = self.compute_and_confirm(&job) => self.runs.jobs.finish(&job, result),
        }
    }

    /// Computes a run. For a final one, the voters compute it at the same time, and their signatures are
    /// collected.
    async fn compute_and_confirm(&self, job: &Job) -> Result<Finished, RunError> {
        let _turn = self.runs.for_clients.lock().await;
        let voters = self.view.read().voters().clone();
        let (first, others) = self.split_voters(&voters);
        let request = Request::ConfirmRunWith(job.query.clone(), job.query.accepted.clone());
        let started = Instant::now();

        // The first voters are asked only once the run looks signable here, and are awaited only if it turns
        // out to be.
        let (tell_looks_signable, looks_signable) = oneshot::channel::<()>();
        let (tell_is_signable, is_signable) = oneshot::channel::<bool>();
        let own = async {
            let on_signable = move || {
                let _ = tell_looks_signable.send(());
            };
            let computed = self.compute_run(&job.query, &job.progress, on_signable).await;
            let can_be_signed = computed
                .as_ref()
                .is_ok_and(|computed| computed.signable().is_some());
            let _ = tell_is_signable.send(can_be_signed);
            (computed, started.elapsed())
        };
        let give_up = async {
            if is_signable.await == Ok(true) {
                sleep(2 * started.elapsed() + GRACE).await;
            }
        };
        let theirs = async {
            if job.is_final && looks_signable.await.is_ok() {
                self.ask(&first, &request, TIMEOUT, give_up).await
            } else {
                Vec::new()
            }
        };
        let ((computed, took), mut answers) = tokio::join!(own, theirs);
        let computed = computed?;

        let mut signatures = None;
        if let Some(message) = self.run_message(&job.query, &computed)
            && job.is_final
        {
            answers.push((self.replica.status().id, self.sign(&message)));
            if quorum(&voters, &message, &answers).is_none() {
                let give_up = sleep(3 * took + GRACE);
                answers.extend(self.ask(&others, &request, TIMEOUT, give_up).await);
            }
            signatures = quorum(&voters, &message, &answers);
        }
        Ok(Finished { computed, signatures })
    }

    /// Computes without delaying this worker's other tasks. Clients supply the terms, so a panic fails only
    /// the run.
    async fn compute_run(
        &self,
        query: &Query,
        progress: &Progress,
        on_signable: impl FnOnce() + Send,
    ) -> Result<Computed, RunError> {
        let run = community::compute(&*self.archive, query, progress, on_signable);
        let mut run = pin!(AssertUnwindSafe(run).catch_unwind());
        let result =
            std::future::poll_fn(|context| threads::block_in_place(|| run.as_mut().poll(context))).await;
        result.unwrap_or_else(|_| {
            Err(RunError::CannotBill(
                "the computation failed; see the node's log".into(),
            ))
        })
    }

    /// The message that this node may sign for a run that it has computed.
    fn run_message(&self, query: &Query, computed: &Computed) -> Option<Vec<u8>> {
        let run = computed.signable()?;

        // Never sign the recomputation of a recorded run, because it skips the checks of the seals.
        if query.recorded.is_some() || self.alarms.raised() {
            return None;
        }
        Some(run.header().signed_bytes(self.cluster, &query.community))
    }

    /// This node's signature of the run that its own ledger gives for a peer's query.
    pub(crate) async fn confirm_run(self: Arc<Self>, query: Query) -> Option<Signature> {
        // Spawn a task, so that the peer's other requests aren't blocked. Dropping the `JoinSet` cancels it.
        let mut task = JoinSet::new();
        task.spawn(timeout(TIMEOUT, async move {
            self.replica.wait_applied(query.entry, GRACE).await.ok()?;
            let _turn = self.runs.for_peers.lock().await;

            let computed = self.compute_run(&query, &Progress::default(), || ()).await;
            let computed = computed
                .inspect_err(|error| tracing::warn!(%error, "can't confirm a billing run"))
                .ok()?;
            Some(self.sign(&self.run_message(&query, &computed)?))
        }));
        task.join_next().await?.ok()?.ok()?
    }
}

/// The valid signatures of a message among the answers, if they make a quorum.
fn quorum(voters: &Voters, message: &[u8], answers: &[(NodeId, Signature)]) -> Option<Signatures> {
    let valid = answers.iter().filter_map(|&(node, signature)| {
        let key = voters.key(node).filter(|key| key.verify(message, &signature))?;
        Some((node, (key, signature)))
    });
    let (nodes, signatures): (BTreeSet<_>, _) = valid.unzip();
    voters.certified_by(&nodes).then_some(signatures)
}
