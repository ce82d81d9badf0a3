//! Has the nodes compute a billing run, records it, and fetches its proofs.

use std::time::Duration;

use billing::{Account, Invoice, Month, Proof};
use jiff::civil::Date;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::cli::community::shared::Session;
use crate::cli::progress::Progress;
use crate::cli::support::wait_notice::WaitNotice;
use crate::cli::support::{client, sealing};
use crate::cli::{Failure, text};
use server::client::{ApiRequest, Error};

/// Between two requests for a run that awaits certificates or voters.
const PAUSE: Duration = Duration::from_millis(500);
/// The most epochs that a node seals in one request.
const BATCH: usize = 64;
/// The proofs in one response.
pub(super) const PAGE: usize = 50;

/// A run as `community.run` returns it.
#[derive(Deserialize)]
pub(super) struct Run {
    pub(super) number: u32,
    pub(super) recorded: bool,
    pub(super) completeness: Completeness,
    pub(super) invoices: Vec<Invoice>,
    pub(super) account: Account,
    /// Signed by a quorum, and ready to be recorded.
    pub(super) record: Option<String>,
    pub(super) obstacle: Option<Obstacle>,
}

/// Why a run can't be final.
#[derive(Deserialize)]
pub(super) struct Obstacle {
    pub(super) code: String,
    pub(super) message: String,
}

#[derive(Deserialize)]
pub(super) struct Completeness {
    pub(super) missing: Vec<MeterDays>,
    pub(super) estimated: Vec<MeterDays>,
    #[serde(default)]
    pub(super) wrong_direction: Vec<MeterDays>,
    #[serde(default)]
    pub(super) unassigned: Vec<MeterDays>,
    #[serde(default)]
    pub(super) no_feed_in: Vec<String>,
    unsealed: Vec<Epochs>,
}

#[derive(Deserialize)]
struct Epochs {
    first: u64,
    last: u64,
}

#[derive(Deserialize, Serialize)]
pub(super) struct MeterDays {
    pub(super) meter: String,
    pub(super) member: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) direction: Option<String>,
    days: Vec<Day>,
}

#[derive(Deserialize, Serialize)]
struct Day {
    day: String,
    epochs: u32,
}

impl MeterDays {
    /// The days in words, with consecutive ones joined.
    pub(super) fn when(&self) -> String {
        let date = |day: &Day| day.day.parse::<Date>().ok();
        let spans = self
            .days
            .chunk_by(|one, next| date(one).and_then(|day| day.tomorrow().ok()) == date(next));
        let spans = spans.map(|span| match span {
            [first, .., last] => format!("{} to {}", first.day, last.day),
            _ => span[0].day.clone(),
        });
        let count: u32 = self.days.iter().map(|day| day.epochs).sum();
        let plural = if count == 1 { "" } else { "s" };
        format!(
            "{} ({count} quarter-hour{plural})",
            spans.collect::<Vec<_>>().join(", ")
        )
    }
}

/// A run as `community.runs` lists it.
#[derive(Deserialize)]
pub(super) struct Recorded {
    pub(super) number: u32,
    month: Month,
    /// In Unix milliseconds.
    pub(super) recorded_at: i64,
}

/// The requests about one month. They stay with the node that answered last, which has computed the run.
pub(super) struct Requests<'a> {
    session: &'a Session,
    month: Month,
    node: usize,
}

impl<'a> Requests<'a> {
    pub(super) fn new(session: &'a Session, month: Month) -> Self {
        Self {
            session,
            month,
            node: 0,
        }
    }

    /// The month's run, if one is recorded.
    pub(super) async fn recorded(&self) -> Result<Option<Recorded>, Failure> {
        let request = ApiRequest::new(
            "community.runs",
            &json!({"community": self.session.ids.community()}),
        );
        let response = self.session.client.call(self.node, &request).await?;
        // Nothing is applied yet.
        if response.code() == "cannot_bill" {
            return Ok(None);
        }
        let runs: Vec<Recorded> = parse(response.ok(&request.action)?["runs"].take())?;
        Ok(runs.into_iter().find(|run| run.month == self.month))
    }

    /// The month's invoices as they are, without sealing anything.
    pub(super) async fn invoices(&mut self) -> Result<Vec<Invoice>, Failure> {
        parse(self.compute("community.run", json!({})).await?["invoices"].take())
    }

    /// Computes the run with these options. Seals what awaits a seal, and waits up to `patience` for certificates and voters.
    pub(super) async fn run(&mut self, options: &Value, patience: Duration) -> Result<Run, Failure> {
        let (mut waiting_since, notice) = (None, WaitNotice::new());
        loop {
            let run: Run = parse(self.compute("community.run", options.clone()).await?)?;
            let unsealed = run.completeness.unsealed.iter();
            let unsealed: Vec<u64> = unsealed.flat_map(|span| span.first..=span.last).collect();
            let why = match &run.obstacle {
                Some(obstacle) if matches!(obstacle.code.as_str(), "unsealed" | "no_quorum") => {
                    obstacle.message.clone()
                }
                None if !run.recorded && !unsealed.is_empty() => {
                    format!("{} quarter-hours await a seal or a certificate", unsealed.len())
                }
                _ => return Ok(run),
            };
            if waiting_since.is_none() {
                match self.seal(&unsealed).await {
                    // The nodes may seal automatically.
                    Err(Failure::Refused(why)) => text::note(&format!("warning: {why}")),
                    other => other?,
                }
            }
            if waiting_since.get_or_insert_with(Instant::now).elapsed() >= patience {
                return Err(Failure::Unavailable(format!(
                    "nothing was billed: {why}; see `gridseal status` and `gridseal seal`, and try again"
                )));
            }
            notice.on(&text::printable(&why));
            sleep(PAUSE).await;
        }
    }

    async fn seal(&self, epochs: &[u64]) -> Result<(), Failure> {
        let (key, progress) = (
            client::random_key()?,
            Progress::new("quarter-hours sealed", epochs.len() as u64),
        );
        for batch in epochs.chunks(BATCH) {
            let sealed = sealing::seal_epochs(&self.session.client, self.node, batch, &key).await;
            sealed.inspect_err(|_| progress.finish())?;
            progress.add(batch.len() as u64);
        }
        progress.finish();
        Ok(())
    }

    /// Records a signed run. Retries act once, so a conflict means that someone else has changed the records.
    pub(super) async fn record(&self, record: &str) -> Result<(), Failure> {
        let body = json!({"community": self.session.ids.community(), "record": record});
        let request = ApiRequest::once("community.record", &body, client::random_key()?);
        self.session
            .client
            .call(self.node, &request)
            .await?
            .done(&request.action)?;
        Ok(())
    }

    /// Up to [`PAGE`] proofs of the recorded run.
    pub(super) async fn proofs(&mut self, offset: usize) -> Result<Vec<Proof>, Failure> {
        let mut page = self
            .compute("community.proofs", json!({"offset": offset, "limit": PAGE}))
            .await?;
        parse(page["proofs"].take())
    }

    /// Repeats a request until the node is done, and shows its progress.
    async fn compute(&mut self, action: &str, mut params: Value) -> Result<Value, Failure> {
        params["community"] = json!(self.session.ids.community());
        params["month"] = json!(self.month);
        let (client, request) = (&self.session.client, ApiRequest::new(action, &params));
        let (mut progress, mut shown, notice) = (None, 0, WaitNotice::new());
        let result = loop {
            let body = client.call(self.node, &request).await.and_then(|response| {
                self.node = (0..client.len())
                    .find(|node| client.address(*node) == response.node)
                    .unwrap_or(0);
                match (response.code(), response.body["error"]["message"].as_str()) {
                    ("cannot_bill", Some(why)) => {
                        Err(Error::Refused(format!("{}: {why}", self.session.file.display())))
                    }
                    _ => response.ok(action),
                }
            });
            let [done, total] = match &body {
                Ok(body) if body["done"] == false => {
                    ["epochs", "of"].map(|name| body["progress"][name].as_u64().unwrap_or(0))
                }
                _ => break body,
            };
            if done > shown {
                progress
                    .get_or_insert_with(|| Progress::new("quarter-hours", total))
                    .add(done - shown);
                shown = done;
            } else {
                notice.on("the nodes are checking the seals, or computing the run");
            }
        };
        if let Some(progress) = progress {
            progress.finish();
        }
        Ok(result?)
    }
}

fn parse<T: DeserializeOwned>(value: Value) -> Result<T, Failure> {
    serde_json::from_value(value)
        .map_err(|error| Failure::Broken(format!("unexpected response from the node: {error}")))
}
