//! The options that name a period, for `bill`, `seal` and `book`.

use std::ops::RangeInclusive;
use std::time::Duration;

use causes::Failure;
use clap::{ArgGroup, Args};
use gridseal_client::Connector;
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use proofs::bill::Period;
use protocol::request::balancing::Bill;
use session::Session;
use session::epoch_clock::{EpochClock, LAST};
use session::sealing::EpochList;
use terminal::text;

use super::client::Connection;
use super::zone::ZoneOption;

/// The start of the year 2000 in Unix milliseconds. A year or a month that is read as an epoch lies before
/// it.
const YEAR_2000_MS: u64 = 946_684_800_000;
/// The numbers that look like a year, as in `ppa`.
const YEARS: RangeInclusive<u64> = 2000..=2099;

// This struct has no doc comment, because clap would put it at the top of the command's help.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("period").args(["month", "from", "at"]).required(true))]
pub(in crate::cli) struct PeriodOptions {
    /// A calendar month, such as 2026-11.
    #[arg(long, value_name = "YYYY-MM", conflicts_with_all = ["from", "to"])]
    month: Option<String>,
    /// The first day (2026-11-01) or epoch, or the time at which the period begins (2026-11-01T06:00). `last`
    /// is the newest epoch that has ended.
    #[arg(long, value_name = "WHEN", requires = "to")]
    from: Option<String>,
    /// The last day or epoch, or the time at which the period ends; or `last`.
    #[arg(long, value_name = "WHEN", requires = "from")]
    to: Option<String>,
    /// A single epoch: a time in it (2026-11-01T06:00), its number, or `last`.
    #[arg(long, value_name = "WHEN", conflicts_with_all = ["month", "from", "to"])]
    at: Option<String>,
    #[command(flatten)]
    zone: ZoneOption,
}

impl PeriodOptions {
    /// Replaces `last` and `--at` by numbers, so that the period stays the same while the command runs.
    /// `last` means the same as in `call`. A period that has no zone yet gets the cluster's.
    pub(in crate::cli) async fn resolve_last(
        &mut self,
        connection: &Connection,
        timeout: Duration,
        connector: &Connector,
    ) -> Result<(), Failure> {
        if self.zone.given().is_none() {
            let client = connection.connect(timeout, connector).await?;
            self.zone.default_to(client.zone().await?);
        }
        if let Some(at) = self.at.take() {
            let clock = EpochClock::fetch(&connection.connect(timeout, connector).await?).await?;
            self.from = Some(single_epoch(&at, self.zone.get(), clock)?.first.get().to_string());
            self.to.clone_from(&self.from);
        }

        let edges = [&mut self.from, &mut self.to].into_iter().flatten();
        let edges: Vec<&mut String> = edges.filter(|edge| edge.trim() == LAST).collect();
        if edges.is_empty() {
            return Ok(());
        }
        let last = EpochClock::fetch(&connection.connect(timeout, connector).await?)
            .await?
            .last();
        let last = last.ok_or_else(|| Failure::refused("no epoch has ended yet".to_owned()))?;
        edges.into_iter().for_each(|edge| *edge = last.to_string());
        Ok(())
    }

    /// The period in a cluster with epochs of this length.
    pub(in crate::cli) fn period(&self, epoch_ms: u64) -> Result<Period, Failure> {
        let range = (self.from.as_deref(), self.to.as_deref());
        Period::parse_in(self.month.as_deref(), range, self.zone.get(), epoch_ms)
            .map_err(|error| Failure::usage(format!("--{error}")))
    }

    /// The period as it would be in another zone; `None` if it needs the cluster's clock, or is malformed.
    pub(in crate::cli) fn period_in(&self, zone: &str, epoch_ms: u64) -> Option<Period> {
        let range = (self.from.as_deref(), self.to.as_deref());
        Period::parse(self.month.as_deref(), range, zone, epoch_ms).ok()
    }

    /// Takes this zone, unless `--zone` is given.
    pub(in crate::cli) fn default_to_zone(&mut self, zone: TimeZone) {
        self.zone.default_to(zone);
    }

    pub(in crate::cli) fn check_zone_fits_proof(&self) -> Result<(), Failure> {
        self.zone.name_for_proof().map(drop)
    }

    /// The request for an asset's bill of this period.
    pub(in crate::cli) fn bill_request(&self, asset: &str) -> Result<Bill, Failure> {
        let mut request = Bill::new(asset).zone(self.zone.name_for_proof()?);
        request.month = self.month.clone();
        request.from = self.from.clone();
        request.to = self.to.clone();
        Ok(request)
    }
}

/// The epoch that `--at` names. A time means the epoch that contains it, as in `call`.
pub(in crate::cli) fn single_epoch(at: &str, zone: &TimeZone, clock: EpochClock) -> Result<Period, Failure> {
    let at = at.trim();
    let usage = |error| Failure::usage(format!("--{error}"));
    let malformed = || {
        Failure::usage(format!(
            "--at {at}: expected one epoch, as a time (2026-11-01T06:00), a number or `last`"
        ))
    };

    // A date without a time would silently stand for only the day's first epoch.
    let is_time = at.contains(':') && (at.parse::<Timestamp>().is_ok() || at.parse::<DateTime>().is_ok());
    let epoch = if is_time {
        // With epochs of a millisecond, the edge is the time itself.
        Period::parse_edge_in("at", at, zone, 1).map_err(usage)? / clock.epoch_ms
    } else if at == LAST {
        clock
            .last()
            .ok_or_else(|| Failure::refused("no epoch has ended yet".to_owned()))?
    } else {
        at.parse().map_err(|_| malformed())?
    };

    let epoch = epoch.to_string();
    Period::parse_in(None, (Some(&epoch), Some(&epoch)), zone, clock.epoch_ms).map_err(|_| malformed())
}

/// Refuses a period such as `--from 2026 --to 2027`, and warns of any other that begins before the year 2000,
/// unless the cluster really has values in those epochs.
pub(in crate::cli) async fn check_epoch_numbers(
    client: &Session,
    period: &Period,
    epoch_ms: u64,
) -> Result<(), Failure> {
    let advice = "a time as 2026-11-01T06:00, a day as 2026-11-01, or a month as --month 2026-11";
    check_used(client, period, epoch_ms, advice).await
}

/// Like [`check_epoch_numbers`], for a command that takes only `--at`.
pub(in crate::cli) async fn check_single_epoch(
    client: &Session,
    period: &Period,
    epoch_ms: u64,
) -> Result<(), Failure> {
    check_used(client, period, epoch_ms, "a time as --at 2026-11-01T06:00").await
}

async fn check_used(client: &Session, period: &Period, epoch_ms: u64, advice: &str) -> Result<(), Failure> {
    let first = period.first.get();
    if first.saturating_mul(epoch_ms) >= YEAR_2000_MS {
        return Ok(());
    }

    // If the read fails, it isn't known whether there are values.
    if let Ok(list) = EpochList::read(client, &Vec::from_iter(period.range())).await
        && list.used.is_empty()
        && let Ok(clock) = period.clock(epoch_ms)
    {
        let message = format!(
            "this period begins at {}, and the cluster has no values in it. A plain number such as {first} is an epoch; write {advice}",
            clock.show(first)
        );
        if YEARS.contains(&first) {
            return Err(Failure::usage(message));
        }
        text::note(&format!("warning: {message}"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn at_names_exactly_one_epoch_or_is_refused() {
        const NOON: u64 = 1_943_088;
        let clock = EpochClock {
            epoch_ms: 900_000,
            now: (NOON + 2) * 900_000 - 1,
        };
        let zone = TimeZone::get("Europe/Berlin").expect("a zone");
        let epochs = |at| single_epoch(at, &zone, clock).map(|period| period.range());

        for at in [
            "2025-06-01T14:00",
            "2025-06-01 14:14:59",
            "2025-06-01T12:07Z",
            "2025-06-01T13:00+01:00",
            "1943088",
            "last",
        ] {
            assert_eq!(epochs(at), Ok(NOON..NOON + 1), "{at}");
        }
        for at in [
            "",
            "2025-06-01",
            "20250601",
            "12:00",
            "1748779200",
            "1969-01-01T00:00",
            "2025-10-26T02:30",
            "2025-03-30T02:30",
        ] {
            assert!(
                matches!(epochs(at), Err(Failure { kind: causes::Kind::Usage, message, .. }) if message.starts_with("--at")),
                "{at}"
            );
        }
    }
}
