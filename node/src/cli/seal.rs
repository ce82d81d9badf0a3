//! `gridseal seal`: seals and corrects the epochs of a period.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use causes::{Failure, Kind};
use clap::Args;
use gridseal_client::{ApiRequest, Connector};
use ledger::Role;
use proofs::epoch_text;
use protocol::request::balancing::DueForCaps;
use protocol::request::{asset, cluster};
use protocol::response::books::seal::{EpochResult, Held};
use protocol::response::node::status::Status;
use session::Session;
use session::{held, idempotency, sealing};
use terminal::{outln, text};

use super::support::client;
use super::support::period::{PeriodOptions, check_epoch_numbers};
use crate::cli::printed_commands::{Printed as _, printable_failure};

/// How long a request is retried.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The most epochs that a node takes from one request.
const BATCH: usize = 64;

/// Seal a month or any other period: new and late values, backdated terms and firm contracts.
///
/// Epochs that need no seal stay as they are, so it is safe to repeat or interrupt. Epochs that haven't ended
/// are left out. Epochs outside the period are sealed too if a PPA's lifetime cap ties them to it. The exit
/// code is 1 if an asset can't be sealed; all others still are.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  gridseal seal --at 2025-06-01T12:00
  gridseal seal --month 2025-06 --zone Europe/Berlin")]
pub(super) struct Command {
    #[command(flatten)]
    period: PeriodOptions,
    /// Seal only this asset and those below it, which needs the role `operator` on it instead of on `*`.
    #[arg(long, value_name = "ASSET")]
    under: Option<String>,
    #[command(flatten)]
    connection: client::Connection,
}

/// The results so far. An epoch can be sealed twice, if an earlier one changes its lifetime cap.
#[derive(Default)]
struct Tally {
    /// The epochs that got new seals.
    changed: BTreeSet<u64>,
    /// The assets that each epoch's last attempt couldn't seal, if there are any.
    held: BTreeMap<u64, Vec<Held>>,
}

impl Tally {
    fn add(&mut self, result: EpochResult) {
        if result.seals != 0 {
            self.changed.insert(result.epoch);
        }
        if result.held.is_empty() {
            self.held.remove(&result.epoch);
        } else {
            self.held.insert(result.epoch, result.held);
        }
    }
}

impl Command {
    pub(super) async fn run(mut self, connector: &Connector) -> Result<(), Failure> {
        self.connection
            .needs(Role::Operator, Some(self.under.as_deref().unwrap_or("*")));

        self.seal(connector).await.map_err(printable_failure)
    }

    async fn seal(mut self, connector: &Connector) -> Result<(), Failure> {
        self.period
            .resolve_last(&self.connection, TIMEOUT, connector)
            .await?;
        let client = self.connection.connect(TIMEOUT, connector).await?;
        let epoch_ms = client.fetch(0, &cluster::Genesis::new()).await?.epoch_ms;
        let epochs = self.ended_epochs(&client, epoch_ms).await?;
        let due = without_up_to_date(&client, &epochs).await?;
        if let Some(under) = self.under.as_deref().filter(|_| due.is_empty()) {
            // No request to seal will expose a mistyped asset.
            client.fetch(0, &asset::Get::new(under)).await?;
        }

        let progress = client.reporter().progress("epochs", due.len() as u64);
        let mut tally = Tally::default();
        let sealed = self
            .seal_in_order(&client, &due, &mut tally, |count| progress.add(count))
            .await;
        progress.finish();
        sealed?;
        let followed = self.follow_caps(&client, &epochs, &mut tally).await;

        let changed = epochs
            .iter()
            .filter(|epoch| tally.changed.contains(epoch))
            .count();
        outln!("{changed} of {} epochs got new seals.", epochs.len());
        match tally.changed.len() - changed {
            0 => {}
            1 => outln!("So did 1 epoch outside the period, because of a lifetime cap."),
            others => outln!("So did {others} epochs outside the period, because of a lifetime cap."),
        }
        followed?;

        let Some((&first, assets)) = tally.held.first_key_value() else {
            return Ok(());
        };
        let outside = tally
            .held
            .keys()
            .filter(|epoch| epochs.binary_search(epoch).is_err());
        Err(Failure::refused(format!(
            "assets are held in {} of {} epochs, first at {}: {}",
            tally.held.len(),
            epochs.len() + outside.count(),
            epoch_text::start(first, epoch_ms),
            held::describe(assets, first, epoch_ms).printed()
        )))
    }

    /// Seals ascending epochs, and reports to `advance` how many more are done.
    async fn seal_in_order(
        &self,
        client: &Session,
        mut epochs: &[u64],
        tally: &mut Tally,
        advance: impl Fn(u64),
    ) -> Result<(), Failure> {
        let key = idempotency::random_key()?;
        while let Some(first) = epochs.first() {
            let results = match self.under.as_deref() {
                None => sealing::seal_some(client, 0, &epochs[..epochs.len().min(BATCH)], &key).await?,
                under => vec![sealing::seal_one(client, 0, *first, under, &key).await?],
            };

            advance(results.len() as u64);
            epochs = &epochs[results.len()..];
            results.into_iter().for_each(|result| tally.add(result));
        }
        Ok(())
    }

    /// Seals the earlier epochs on which the period's lifetime caps depend, and all whose caps have changed.
    /// A cap depends only on earlier epochs, so one pass in order of time is enough.
    async fn follow_caps(&self, client: &Session, period: &[u64], tally: &mut Tally) -> Result<(), Failure> {
        let mut request = DueForCaps::new();
        request.asset_id.clone_from(&self.under);
        request.first = period.first().copied();
        request.last = period.last().copied();

        loop {
            let epochs = sealing::next_due_for_caps(client, &mut request).await?;
            if epochs.is_empty() {
                return Ok(());
            }
            self.seal_in_order(client, &epochs, tally, |_| ()).await?;
        }
    }

    /// The period's epochs that have ended. Sealing a later one would bill its firm contracts ahead of time.
    async fn ended_epochs(&self, client: &Session, epoch_ms: u64) -> Result<Vec<u64>, Failure> {
        let response = client.call(0, &ApiRequest::of(&cluster::Status::new())).await?;
        let (1.., Some(now)) = (epoch_ms, response.now) else {
            return Err(Failure::broken(
                "the node reported no epoch length or no time".to_owned(),
            ));
        };
        // An idle ledger's time lags behind the nodes' clocks. If the status is refused, the ledger's time is
        // a safe lower bound.
        let lag_ms = match response.status {
            200 => response.decode::<Status>()?.time.lag_ms,
            _ => None,
        };
        let current = (now + lag_ms.map_or(0, |lag| lag.max(0).unsigned_abs())) / epoch_ms;
        let period = self.period.period(epoch_ms)?;
        let first = period.first.get();
        let end = period.last.get() + 1;
        if first >= current {
            return Err(Failure::refused(format!(
                "no epoch of this period has ended: it begins at {}, and the current epoch at {}",
                epoch_text::start(first, epoch_ms),
                epoch_text::start(current, epoch_ms)
            )));
        }
        check_epoch_numbers(client, &period, epoch_ms).await?;
        if end > current {
            text::note(&format!(
                "The epochs from {} on haven't ended and are left out.",
                epoch_text::start(current, epoch_ms)
            ));
        }
        Ok((first..end.min(current)).collect())
    }
}

/// Leaves out the epochs that need no seal. Every node would load them from its archive, and a capped pool's
/// shares could move.
async fn without_up_to_date(client: &Session, epochs: &[u64]) -> Result<Vec<u64>, Failure> {
    let up_to_date = match sealing::needing_no_seal(client, epochs).await {
        // Sealing doesn't depend on this read, and has its own refusals, which say more.
        Err(error) if ::causes::Explain::kind(&error) == Kind::Refused => return Ok(epochs.to_vec()),
        found => found?,
    };
    Ok(epochs
        .iter()
        .copied()
        .filter(|epoch| !up_to_date.contains(epoch))
        .collect())
}
