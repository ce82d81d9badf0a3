//! The options that several of the commands have.

use std::path::{Path, PathBuf};
use std::time::Duration;

use admin::cluster_file;
use causes::Failure;
use clap::Args;
use config::identity::genesis_path;
use gridseal_client::Connector;
use ledger::Role;
use ledger::market::MAX_HORIZON;
use ppa::limit::Limit;
use session::Session;
use trading::Desk;
use trading::orders::Epochs;

use crate::cli::support::client::Connection;
use crate::cli::support::period::single_epoch;
use crate::cli::support::zone::ZoneOption;

/// How long a request is retried.
pub(super) const TIMEOUT: Duration = Duration::from_secs(20);

// This struct has no doc comment, because clap would put it at the top of the command's help.
#[derive(Debug, Args)]
pub(super) struct Options {
    #[command(flatten)]
    zone: ZoneOption,
    #[command(flatten)]
    connection: Connection,
}

impl Options {
    /// A session for work that needs the role `operator` on this asset.
    pub(super) async fn operating(&self, asset: &str, connector: &Connector) -> Result<Session, Failure> {
        Ok(self
            .connect(TIMEOUT, connector)
            .await?
            .needing(Role::Operator, Some(asset)))
    }

    /// Where the cluster's genesis probably is, for advice.
    pub(super) fn genesis(&self) -> PathBuf {
        if let Some(file) = &self.connection.credentials.genesis {
            return file.clone();
        }

        let default = Path::new(cluster_file::DATA);
        let in_data = genesis_path(cluster_file::other_data(default).as_deref().unwrap_or(default));
        if in_data.exists() {
            return in_data;
        }
        genesis_path(Path::new(""))
    }

    pub(super) async fn connect(&self, timeout: Duration, connector: &Connector) -> Result<Session, Failure> {
        Ok(self
            .zone
            .apply(self.connection.connect(timeout, connector).await?))
    }
}

// This struct has no doc comment, because clap would put it at the top of the command's help.
#[derive(Debug, Args)]
pub(super) struct EpochOptions {
    /// The epoch of delivery: a time in it (2026-11-01T06:00), its number, or `next` for the first whose gate
    /// is still open.
    #[arg(long, value_name = "WHEN")]
    at: Option<String>,
    /// This many consecutive epochs, beginning with that of --at, or else with the next.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=MAX_HORIZON))]
    epochs: Option<u64>,
}

impl EpochOptions {
    /// `None` without either option.
    pub(super) fn given(&self, desk: &Desk<'_>) -> Result<Option<Epochs>, Failure> {
        if self.at.is_none() && self.epochs.is_none() {
            return Ok(None);
        }
        Ok(Some(Epochs::Run {
            first: epoch_at(self.at.as_deref(), desk)?,
            count: self.epochs.unwrap_or(1),
        }))
    }
}

/// The epoch that `--at` names; `None` for `next`, which is the default.
pub(super) fn epoch_at(at: Option<&str>, desk: &Desk<'_>) -> Result<Option<u64>, Failure> {
    let Some(at) = at.filter(|at| at.trim() != "next") else {
        return Ok(None);
    };
    match single_epoch(at, desk.calendar.zone(), desk.calendar.clock()) {
        Ok(period) => Ok(Some(period.first.get())),
        Err(failure) => Err(failure.reworded(|why| format!("{why}. This command also takes `next`"))),
    }
}

/// Reads an energy or a power as `ppa` does. A market takes no 0.
pub(super) fn positive_limit(text: &str) -> Result<Limit, String> {
    match Limit::parse(text).map_err(|error| error.to_string())? {
        Limit::WattHours(0) | Limit::Watts(0) => Err("expected more than 0".to_owned()),
        limit => Ok(limit),
    }
}
