//! Has the nodes compute a billing run, records it, and fetches its proofs.

use std::time::Duration;

use ::community::{Invoice, Month, Proof};
use causes::{Accepted, Explain as _, Kind, message};
use gridseal_client::ApiRequest;
use protocol::Call;
use protocol::request::community;
use protocol::response::books::community::{ListedRun, RecordedRuns};
use protocol::response::books::run::{BillingRun, MISSING_VALUES, Polled};
use serde::de::DeserializeOwned;
use session::poll::Poll;
use session::wait_notice::WaitNotice;
use session::{Session, idempotency, sealing};

use crate::Error;
use crate::deployment::Deployment;
use crate::obstacle::{Awaited, ObstacleKind};

/// The pause between two requests for a run that awaits certificates or voters.
const PAUSE: Duration = Duration::from_millis(500);
/// The most epochs that a node seals in one request.
const BATCH: usize = 64;
/// The proofs in one response.
pub(crate) const PAGE: usize = 50;

/// The requests about one month. They stay with the node that answered last, which has computed the run.
pub struct Requests<'a> {
    session: &'a Session,
    deployment: &'a Deployment,
    month: Month,
    node: usize,
}

impl<'a> Requests<'a> {
    /// Starts with the session's first node.
    pub fn new(session: &'a Session, deployment: &'a Deployment, month: Month) -> Self {
        Self {
            session,
            deployment,
            month,
            node: 0,
        }
    }

    /// The month's run, if one is recorded.
    pub async fn recorded(&self) -> Result<Option<ListedRun>, Error> {
        let runs = self.all_recorded().await?;
        Ok(runs.into_iter().find(|run| run.month == self.month.to_string()))
    }

    /// The recorded runs of all months.
    pub async fn all_recorded(&self) -> Result<Vec<ListedRun>, Error> {
        let request = ApiRequest::of(&community::Runs::new(self.deployment.ids.community()));
        let response = self.session.call(self.node, &request).await?;
        // The community has no terms in the ledger yet.
        if response.code() == "cannot_bill" {
            return Ok(Vec::new());
        }
        let RecordedRuns { runs } = response.parse(&request.action)?;
        Ok(runs)
    }

    /// The month's invoices as they are, without sealing anything.
    pub async fn invoices(&mut self) -> Result<Vec<Invoice>, Error> {
        Ok(self.compute(&self.run_request()).await?.invoices)
    }

    /// The request for a draft, or for the recorded run.
    pub fn run_request(&self) -> community::Run {
        community::Run::new(self.deployment.ids.community(), self.month)
    }

    /// The request for a final run that accepts these causes.
    pub fn final_request(&self, accepted: &Accepted) -> community::Run {
        let others = accepted.names().filter(|name| *name != MISSING_VALUES);
        let others = Vec::from_iter(others.map(str::to_owned));
        let request = self
            .run_request()
            .is_final(true)
            .allow_missing(accepted.contains(MISSING_VALUES));
        if others.is_empty() {
            return request;
        }
        request.accept(others)
    }

    /// Computes the run. Seals the epochs that need it, and waits up to `timeout` for certificates and
    /// voters.
    pub async fn run(&mut self, request: &community::Run, timeout: Duration) -> Result<BillingRun, Error> {
        let mut poll = None;
        let notice = WaitNotice::new(self.session.reporter());
        loop {
            let run = self.compute(request).await?;
            let unsealed = run.completeness.unsealed.iter();
            let unsealed: Vec<u64> = unsealed.flat_map(|span| span.first..=span.last).collect();
            let awaited = match run.obstacle {
                Some(obstacle) if ObstacleKind::of(&obstacle).is_transient() => Awaited::Obstacle(obstacle),
                None if !run.recorded && !unsealed.is_empty() => Awaited::Seals {
                    epochs: unsealed.len(),
                },
                _ => return Ok(run),
            };
            if poll.is_none() {
                match self.seal(&unsealed).await {
                    // This key may lack the right to seal, so wait for automatic sealing.
                    Err(error) if error.kind() == Kind::Refused => {
                        self.session
                            .reporter()
                            .note(message!("warning: {why}"; why = error.message()));
                    }
                    other => other?,
                }
            }
            if !poll
                .get_or_insert_with(|| Poll::new(PAUSE, timeout))
                .again()
                .await
            {
                return Err(Error::TimedOut(awaited));
            }
            notice.on(awaited.message());
        }
    }

    async fn seal(&self, epochs: &[u64]) -> Result<(), Error> {
        let key = idempotency::random_key()?;
        let progress = self
            .session
            .reporter()
            .progress("quarter-hours sealed", epochs.len() as u64);
        for batch in epochs.chunks(BATCH) {
            sealing::seal_epochs(self.session, self.node, batch, &key).await?;
            progress.add(batch.len() as u64);
        }
        progress.finish();
        Ok(())
    }

    /// Records a signed run. Retries are idempotent, so a conflict means that someone else has changed the
    /// records.
    pub async fn record(&self, record: &str) -> Result<(), Error> {
        let request = community::Record::new(self.deployment.ids.community(), record);
        self.session
            .write(self.node, &request, idempotency::random_key()?)
            .await?;
        Ok(())
    }

    /// Up to [`PAGE`] proofs of the recorded run.
    pub(crate) async fn proofs(&mut self, offset: usize) -> Result<Vec<Proof>, Error> {
        let request = community::Proofs::new(self.deployment.ids.community(), self.month);
        Ok(self.compute(&request.offset(offset).limit(PAGE)).await?.proofs)
    }

    /// Repeats a request until the node is done, and reports its progress.
    async fn compute<T: DeserializeOwned>(
        &mut self,
        request: &impl Call<Response = Polled<T>>,
    ) -> Result<T, Error> {
        let session = self.session;
        let request = ApiRequest::of(request);
        let mut progress = None;
        let mut shown = 0;
        let notice = WaitNotice::new(self.session.reporter());
        loop {
            let response = session.call(self.node, &request).await?;
            self.node = (0..session.len())
                .find(|node| session.address(*node) == response.node)
                .unwrap_or(0);
            if response.code() == "cannot_bill" {
                return Err(Error::CannotBill {
                    file: self.deployment.file.clone(),
                    reason: response.reason(),
                });
            }

            let polled: Polled<T> = response.parse(&request.action)?;
            if let Some(result) = polled.result {
                return Ok(result);
            }

            let (done, total) = polled.progress.map_or((0, 0), |read| (read.epochs, read.of));
            if done > shown {
                progress
                    .get_or_insert_with(|| session.reporter().progress("quarter-hours", total))
                    .add(done - shown);
                shown = done;
            } else {
                notice.on("the nodes are checking the seals, or computing the run");
            }
        }
    }
}
