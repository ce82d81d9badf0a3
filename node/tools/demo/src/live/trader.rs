//! The requests of live trading.
//!
//! Its position is read from the ledger, and each step can be repeated. An epoch's values are one atomic
//! request with an idempotency key, sent only after a linearizable read has found the epoch empty.

use std::time::{Duration, SystemTime};

use causes::Failure;
use protocol::Call;
use protocol::request::{balancing, cluster, contract};
use session::Session;
use session::sealing::seal_epochs;
use tokio::time::timeout;

use super::plan::{self, LABEL, MAX_CONTRACTS, NO_DEMO, Plan};
use crate::street::GRID;
use crate::{history, own_data};

/// After this long an attempt is given up, and a node is chosen again.
const ATTEMPT: Duration = Duration::from_secs(5);

/// The position of a node that has a majority, if any. A node without an alarm is preferred, then the leader.
pub(super) async fn node_with_majority(client: &Session) -> Result<Option<usize>, Failure> {
    let answers = client.fetch_all(&cluster::Status::new()).await?;
    let ranked = answers.into_iter().enumerate().filter_map(|(place, answer)| {
        let status = answer.ok()?;
        let rank = (status.is_ready(), status.leads());
        (status.majority && status.leader.is_some()).then_some((rank, place))
    });
    Ok(ranked.max().map(|(_, place)| place))
}

/// Makes its requests through one node. `Failure::unavailable` is worth another attempt; other failures are
/// final.
pub(super) struct Trader<'a> {
    pub(super) client: &'a Session,
    pub(super) node: usize,
    pub(super) plan: &'a Plan,
}

impl Trader<'_> {
    async fn read<R: Call>(&self, request: &R) -> Result<R::Response, Failure> {
        Ok(self.client.fetch(self.node, request).await?)
    }

    /// Refuses a cluster that the demonstration must not be run on for the sake of live trading.
    pub(super) async fn check_before_demo(&self, is_forced: bool) -> Result<(), Failure> {
        self.check_past().await?;
        if is_forced {
            return Ok(());
        }
        match own_data::find(self.client, self.node).await? {
            Some(example) => Err(Failure::refused(format!(
                "this cluster has data of its own, such as {example}, and hasn't run the demonstration, which --demo would add"
            ))),
            None => Ok(()),
        }
    }

    async fn check_past(&self) -> Result<(), Failure> {
        let epoch_ms = self.read(&cluster::Genesis::new()).await?.epoch_ms;
        self.plan.check_past(epoch_ms, now_ms()).map_err(Failure::refused)
    }

    /// The next epoch to trade, if the cluster is one for live trading.
    pub(super) async fn position(&self) -> Result<u64, Failure> {
        if !own_data::has_street(self.client, self.node).await? {
            return Err(Failure::refused(NO_DEMO.to_owned()));
        }
        self.check_past().await?;
        let Plan { demo, live, .. } = self.plan;
        let epochs = history::epochs(self.client, self.node, demo.start..live.end).await?;
        let next = match self.plan.resume_at(&epochs).map_err(Failure::refused)? {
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
        traded.unwrap_or_else(|_| Err(Failure::unavailable(format!("epoch {epoch} takes too long"))))
    }

    async fn book_and_seal(&self, epoch: u64) -> Result<(), Failure> {
        self.check_contracts(epoch).await?;
        if history::epochs(self.client, self.node, epoch..epoch + 1)
            .await?
            .is_empty()
        {
            let settlements = self.plan.settlements(epoch);
            let key = format!("live-settle-{epoch}");
            self.client.write(self.node, &settlements, key).await?;
        } else {
            self.check_own(epoch).await?;
        }
        // Automatic sealing may come first; sealing again changes nothing. A key of its own keeps an attempt
        // from getting the remembered outcome of an earlier one, in which an asset may have been held.
        let key = format!("live-seal-{epoch}-{}", now_ms());
        seal_epochs(self.client, self.node, &[epoch], &key).await?;
        Ok(())
    }

    /// Refuses an epoch whose values live trading didn't book.
    async fn check_own(&self, epoch: u64) -> Result<(), Failure> {
        let journal = self
            .read(&balancing::Journal::new(self.plan.witness(), epoch))
            .await?;
        if journal
            .statements
            .iter()
            .any(|statement| &*statement.label == LABEL)
        {
            Ok(())
        } else {
            Err(Failure::refused(plan::foreign_values(epoch)))
        }
    }

    async fn check_contracts(&self, epoch: u64) -> Result<(), Failure> {
        let request = contract::List::new()
            .status("active")
            .epoch(epoch)
            .limit(MAX_CONTRACTS);
        plan::check_contracts(&self.read(&request).await?, epoch).map_err(Failure::refused)
    }

    async fn is_sealed(&self, epoch: u64) -> Result<bool, Failure> {
        self.read(&balancing::IsSealed::new(GRID, epoch)).await
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "a client of real processes runs in real time"
)]
fn now_ms() -> u64 {
    let since = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    u64::try_from(since.unwrap_or_default().as_millis()).unwrap_or(u64::MAX)
}
