//! The requests of live trading.
//!
//! Its position is read from the ledger, and each step can be repeated. An epoch's values are one atomic request with an idempotency
//! key, sent only after a linearizable read has found the epoch empty.

use std::time::{Duration, SystemTime};

use serde_json::{Value, json};
use tokio::time::timeout;

use super::super::super::Failure;
use super::super::super::support::sealing::seal_epochs;
use super::super::street::{GRID, GROUP};
use super::super::{history, tutorial};
use super::plan::{self, LABEL, MOST_CONTRACTS, NO_DEMO, Plan};
use server::client::{ApiRequest, Client};

/// After this long an attempt is given up, and a node is chosen again.
const ATTEMPT: Duration = Duration::from_secs(5);

/// The position of a node that has a majority, if any. A node without an alarm is preferred, then the leader.
pub(super) async fn node_with_majority(client: &Client) -> Result<Option<usize>, Failure> {
    let status = ApiRequest::new("cluster.status", &json!({}));
    let answers = client.request_all(&status).await?;
    let ranked = answers.into_iter().enumerate().filter_map(|(place, answer)| {
        let status = answer.ok()?.body;
        let rank = (status["missing"] == json!([]), status["leader"] == status["node"]);
        (status["majority"] == true && status["leader"].is_u64()).then_some((rank, place))
    });
    Ok(ranked.max().map(|(_, place)| place))
}

/// Makes its requests through one node. `Failure::Unavailable` is worth another attempt; other failures are final.
pub(super) struct Trader<'a> {
    pub(super) client: &'a Client,
    pub(super) node: usize,
    pub(super) plan: &'a Plan,
}

impl Trader<'_> {
    async fn call(&self, request: &ApiRequest) -> Result<Value, Failure> {
        Ok(self.client.call(self.node, request).await?.ok(&request.action)?)
    }

    async fn read(&self, action: &str, body: Value) -> Result<Value, Failure> {
        self.call(&ApiRequest::new(action, &body)).await
    }

    /// Refuses a cluster that the demonstration must not be run on for the sake of live trading.
    pub(super) async fn check_before_demo(&self) -> Result<(), Failure> {
        self.check_past().await?;
        if self.has_street().await? {
            return Ok(());
        }
        let assets = self.read("asset.find", json!({"limit": 1_000})).await?;
        let ids = list(&assets).iter().filter_map(|asset| asset["assetId"].as_str());
        let mut own = ids.filter(|id| {
            !(id.starts_with(GROUP)
                || [GRID, ledger::ROOT.as_str()].contains(id)
                || tutorial::ASSETS.contains(id))
        });
        // The demonstration creates the street before it books any of its values.
        let epochs = self.read("balancing.epochs", json!({"limit": 2})).await?;
        let own_epoch = list(&epochs)
            .iter()
            .find(|entry| entry["epoch"] != tutorial::EPOCH);
        let example = match (own.next(), own_epoch) {
            (Some(id), _) => format!("the asset {id:?}"),
            (None, Some(entry)) => format!("values in epoch {}", entry["epoch"]),
            (None, None) => return Ok(()),
        };
        Err(Failure::Refused(format!(
            "this cluster has data of its own, such as {example}, and hasn't run the demonstration"
        )))
    }

    async fn check_past(&self) -> Result<(), Failure> {
        let genesis = self.read("cluster.genesis", json!({})).await?;
        let epoch_ms = genesis["epoch_ms"].as_u64().unwrap_or(u64::MAX);
        self.plan.check_past(epoch_ms, now_ms()).map_err(Failure::Refused)
    }

    async fn has_street(&self) -> Result<bool, Failure> {
        let request = ApiRequest::new("asset.get", &json!({"assetId": GROUP}));
        let group = self.client.call(self.node, &request).await?.body;
        Ok(group["source"]
            .as_str()
            .is_some_and(|source| source.starts_with("SimBench")))
    }

    /// The next epoch to trade, if the cluster is one for live trading.
    pub(super) async fn position(&self) -> Result<u64, Failure> {
        if !self.has_street().await? {
            return Err(Failure::Refused(NO_DEMO.to_owned()));
        }
        self.check_past().await?;
        let Plan { demo, live, .. } = self.plan;
        let epochs = history::epochs(self.client, self.node, demo.start..live.end).await?;
        let next = match self.plan.resume_at(&epochs).map_err(Failure::Refused)? {
            None => live.start,
            Some(newest) => {
                self.check_own(newest).await?;
                newest + u64::from(self.is_sealed(newest).await?)
            }
        };
        if next < live.end {
            self.check_contracts(next).await?;
        }
        Ok(next)
    }

    /// Books and seals an epoch, or does what is missing of that.
    pub(super) async fn trade(&self, epoch: u64) -> Result<(), Failure> {
        let traded = timeout(ATTEMPT, self.book_and_seal(epoch)).await;
        traded.unwrap_or_else(|_| Err(Failure::Unavailable(format!("epoch {epoch} takes too long"))))
    }

    async fn book_and_seal(&self, epoch: u64) -> Result<(), Failure> {
        self.check_contracts(epoch).await?;
        if history::epochs(self.client, self.node, epoch..epoch + 1)
            .await?
            .is_empty()
        {
            let (settlements, key) = (self.plan.settlements(epoch), format!("live-settle-{epoch}"));
            self.call(&ApiRequest::once("balancing.addSettlements", &settlements, key))
                .await?;
        } else {
            self.check_own(epoch).await?;
        }
        // Automatic sealing may come first; sealing again changes nothing. A key of its own keeps an attempt from getting the
        // remembered outcome of an earlier one, in which an asset may have been held.
        let key = format!("live-seal-{epoch}-{}", now_ms());
        seal_epochs(self.client, self.node, &[epoch], &key)
            .await
            .map(drop)
    }

    /// Refuses an epoch whose values live trading didn't book.
    async fn check_own(&self, epoch: u64) -> Result<(), Failure> {
        let body = json!({"assetId": self.plan.witness(), "epoch": epoch});
        let journal = self.read("balancing.journal", body).await?;
        match list(&journal["statements"])
            .iter()
            .any(|statement| statement["label"] == LABEL)
        {
            true => Ok(()),
            false => Err(Failure::Refused(plan::foreign_values(epoch))),
        }
    }

    async fn check_contracts(&self, epoch: u64) -> Result<(), Failure> {
        let body = json!({"status": "active", "epoch": epoch, "limit": MOST_CONTRACTS});
        let active = self.read("contract.list", body).await?;
        plan::check_contracts(list(&active), epoch).map_err(Failure::Refused)
    }

    async fn is_sealed(&self, epoch: u64) -> Result<bool, Failure> {
        let body = json!({"assetId": GRID, "epoch": epoch});
        Ok(self.read("balancing.isSealed", body).await? == true)
    }
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

#[expect(
    clippy::disallowed_methods,
    reason = "a client of real processes runs in real time"
)]
fn now_ms() -> u64 {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    u64::try_from(since.unwrap_or_default().as_millis()).unwrap_or(u64::MAX)
}
