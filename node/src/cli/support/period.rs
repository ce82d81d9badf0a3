//! The options that name a period, for `bill` and `seal`.

use std::time::Duration;

use clap::Args;
use protocol::request::balancing::Bill;

use super::client::Connection;
use super::epoch_clock::{EpochClock, LAST};
use crate::cli::Failure;
use server::bill::Period;

// This struct has no doc comment, because clap would put it at the top of the command's help.
#[derive(Debug, Args)]
pub(in crate::cli) struct PeriodOptions {
    /// A calendar month, such as 2026-11.
    #[arg(long, value_name = "YYYY-MM", conflicts_with_all = ["from", "to"], required_unless_present = "from")]
    month: Option<String>,
    /// The first day (2026-11-01) or epoch, or the time at which the period begins (2026-11-01T06:00). `last` is the newest epoch that
    /// has ended.
    #[arg(long, value_name = "WHEN", requires = "to")]
    from: Option<String>,
    /// The last day or epoch, or the time at which the period ends; or `last`.
    #[arg(long, value_name = "WHEN", requires = "from")]
    to: Option<String>,
    /// The time zone of the period, such as Europe/Berlin.
    #[arg(long, visible_alias = "time-zone", value_name = "ZONE", default_value = "UTC")]
    zone: String,
}

impl PeriodOptions {
    /// Replaces `last` by its number, so that the period stays the same while the command runs. It means the same as in `call`.
    pub(in crate::cli) async fn resolve_last(
        &mut self,
        connection: &Connection,
        patience: Duration,
    ) -> Result<(), Failure> {
        let edges = [&mut self.from, &mut self.to].into_iter().flatten();
        let edges: Vec<&mut String> = edges.filter(|edge| edge.trim() == LAST).collect();
        if edges.is_empty() {
            return Ok(());
        }
        let last = EpochClock::fetch(&connection.connect(patience).await?)
            .await?
            .last();
        let last = last.ok_or_else(|| Failure::Refused("no epoch has ended yet".to_owned()))?;
        edges.into_iter().for_each(|edge| *edge = last.to_string());
        Ok(())
    }

    /// The period in a cluster with epochs of this length.
    pub(in crate::cli) fn period(&self, epoch_ms: u64) -> Result<Period, Failure> {
        let range = (self.from.as_deref(), self.to.as_deref());
        Period::parse(self.month.as_deref(), range, &self.zone, epoch_ms)
            .map_err(|error| Failure::Usage(format!("--{error}")))
    }

    /// The request for an asset's bill of this period.
    pub(in crate::cli) fn bill_request(&self, asset: &str) -> Bill {
        let mut request = Bill::new(asset).zone(&self.zone);
        (request.month, request.from, request.to) = (self.month.clone(), self.from.clone(), self.to.clone());
        request
    }
}
