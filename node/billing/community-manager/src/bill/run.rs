//! Has the nodes compute a billing run, records it, and fetches its proofs.

use std::time::Duration;

use ::community::{Invoice, Month, Proof};
use causes::{Accepted, Failure, Kind, complete, printed};
use gridseal_client::ApiRequest;
use protocol::Call;
use protocol::request::community;
use protocol::response::books::community::{ListedRun, RecordedRuns};
use protocol::response::books::run::{BillingRun, MISSING_VALUES, Polled};
use serde::de::DeserializeOwned;
use session::poll::Poll;
use session::wait_notice::WaitNotice;
use session::{idempotency, sealing};
use terminal::text;

use crate::deployment::Deployment;

/// The pause between two requests for a run that awaits certificates or voters.
const PAUSE: Duration = Duration::from_millis(500);
/// The most epochs that a node seals in one request.
const BATCH: usize = 64;
/// The proofs in one response.
pub(crate) const PAGE: usize = 50;

/// The requests about one month. They stay with the node that answered last, which has computed the run.
pub struct Requests<'a> {
    deployment: &'a Deployment,
    month: Month,
    node: usize,
}

impl<'a> Requests<'a> {
    /// Starts with the client's first node.
    pub fn new(deployment: &'a Deployment, month: Month) -> Self {
        Self {
            deployment,
            month,
            node: 0,
        }
    }

    /// The month's run, if one is recorded.
    pub async fn recorded(&self) -> Result<Option<ListedRun>, Failure> {
        let runs = self.all_recorded().await?;
        Ok(runs.into_iter().find(|run| run.month == self.month.to_string()))
    }

    /// The recorded runs of all months.
    pub async fn all_recorded(&self) -> Result<Vec<ListedRun>, Failure> {
        let request = ApiRequest::of(&community::Runs::new(self.deployment.ids.community()));
        let response = self.deployment.client.call(self.node, &request).await?;
        // The community has no terms in the ledger yet.
        if response.code() == "cannot_bill" {
            return Ok(Vec::new());
        }
        let RecordedRuns { runs } = response.parse(&request.action)?;
        Ok(runs)
    }

    /// The month's invoices as they are, without sealing anything.
    pub async fn invoices(&mut self) -> Result<Vec<Invoice>, Failure> {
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
    pub async fn run(&mut self, request: &community::Run, timeout: Duration) -> Result<BillingRun, Failure> {
        let mut poll = None;
        let notice = WaitNotice::new(self.deployment.client.reporter());
        loop {
            let run = self.compute(request).await?;
            let unsealed = run.completeness.unsealed.iter();
            let unsealed: Vec<u64> = unsealed.flat_map(|span| span.first..=span.last).collect();
            let why = match &run.obstacle {
                Some(obstacle) if matches!(obstacle.code.as_str(), "unsealed" | "no_quorum") => {
                    complete(&obstacle.message, &obstacle.mentions)
                }
                None if !run.recorded && !unsealed.is_empty() => {
                    format!("{} quarter-hours await a seal or a certificate", unsealed.len())
                }
                _ => return Ok(run),
            };
            if poll.is_none() {
                match self.seal(&unsealed).await {
                    // This key may lack the right to seal, so wait for automatic sealing.
                    Err(failure) if failure.kind == Kind::Refused => {
                        text::note(&format!("warning: {}", failure.message.printed()))
                    }
                    other => other?,
                }
            }
            if !poll
                .get_or_insert_with(|| Poll::new(PAUSE, timeout))
                .again()
                .await
            {
                return Err(Failure::unavailable(format!(
                    "nothing was billed: {why}; see `{}`, and try again once the month is sealed",
                    printed("status")
                )));
            }
            notice.on(&why);
        }
    }

    async fn seal(&self, epochs: &[u64]) -> Result<(), Failure> {
        let key = idempotency::random_key()?;
        let progress = self
            .deployment
            .client
            .reporter()
            .progress("quarter-hours sealed", epochs.len() as u64);
        for batch in epochs.chunks(BATCH) {
            let sealed = sealing::seal_epochs(&self.deployment.client, self.node, batch, &key).await;
            sealed.inspect_err(|_| progress.finish())?;
            progress.add(batch.len() as u64);
        }
        progress.finish();
        Ok(())
    }

    /// Records a signed run. Retries are idempotent, so a conflict means that someone else has changed the
    /// records.
    pub async fn record(&self, record: &str) -> Result<(), Failure> {
        let request = community::Record::new(self.deployment.ids.community(), record);
        self.deployment
            .client
            .write(self.node, &request, idempotency::random_key()?)
            .await?;
        Ok(())
    }

    /// Up to [`PAGE`] proofs of the recorded run.
    pub(crate) async fn proofs(&mut self, offset: usize) -> Result<Vec<Proof>, Failure> {
        let request = community::Proofs::new(self.deployment.ids.community(), self.month);
        Ok(self.compute(&request.offset(offset).limit(PAGE)).await?.proofs)
    }

    /// Repeats a request until the node is done, and shows its progress.
    async fn compute<T: DeserializeOwned>(
        &mut self,
        request: &impl Call<Response = Polled<T>>,
    ) -> Result<T, Failure> {
        let client = &self.deployment.client;
        let request = ApiRequest::of(request);
        let mut progress = None;
        let mut shown = 0;
        let notice = WaitNotice::new(self.deployment.client.reporter());
        let result = loop {
            let body = client
                .call(self.node, &request)
                .await
                .map_err(Failure::from)
                .and_then(|response| {
                    self.node = (0..client.len())
                        .find(|node| client.address(*node) == response.node)
                        .unwrap_or(0);
                    match response.code() {
                        "cannot_bill" => Err(Failure::refused(format!(
                            "{}: {}",
                            self.deployment.file.display(),
                            response.reason().printed()
                        ))),
                        _ => Ok(response.parse::<Polled<T>>(&request.action)?),
                    }
                });
            let (done, total) = match body {
                Ok(Polled {
                    result: Some(result), ..
                }) => break Ok(result),
                Ok(running) => running.progress.map_or((0, 0), |read| (read.epochs, read.of)),
                Err(error) => break Err(error),
            };
            if done > shown {
                progress
                    .get_or_insert_with(|| self.deployment.client.reporter().progress("quarter-hours", total))
                    .add(done - shown);
                shown = done;
            } else {
                notice.on("the nodes are checking the seals, or computing the run");
            }
        };
        if let Some(progress) = progress {
            progress.finish();
        }
        result
    }
}
