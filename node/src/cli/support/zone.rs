//! The option `--zone`, which every command reads as the meter reader does, and its default.

use std::collections::BTreeSet;
use std::time::Duration;

use clap::Args;
use futures::future::join_all;
use gridseal_client::{Client, simulated_nodes};
use jiff::tz::TimeZone;
use protocol::request::cluster;
use protocol::response::node::status::Status;

use super::Failure;

/// How long the other nodes may take to report their zones.
const OTHERS_TIMEOUT: Duration = Duration::from_secs(1);

// This struct has no doc comment, because clap would put it at the top of the command's help.
#[derive(Debug, Args)]
pub(super) struct ZoneOption {
    /// The time zone of dates and times, such as Europe/Berlin, or UTC+1 for one without summer time. By
    /// default the cluster's.
    #[arg(long, visible_alias = "time-zone", value_name = "ZONE")]
    #[arg(allow_hyphen_values = true, value_parser = parse)]
    zone: Option<TimeZone>,
}

impl ZoneOption {
    pub(super) fn given(&self) -> Option<&TimeZone> {
        self.zone.as_ref()
    }

    /// The given zone, or else the cluster's.
    pub(super) async fn or_of_cluster(&self, client: &Client) -> Result<TimeZone, Failure> {
        match &self.zone {
            Some(zone) => Ok(zone.clone()),
            None => of_cluster(client).await,
        }
    }

    /// Takes this zone, unless one is given.
    pub(super) fn default_to(&mut self, zone: TimeZone) {
        self.zone.get_or_insert(zone);
    }

    /// The zone, once it has a [default](Self::default_to).
    pub(super) fn get(&self) -> &TimeZone {
        static UTC: TimeZone = TimeZone::UTC;
        self.zone.as_ref().unwrap_or(&UTC)
    }

    /// The name that a proof gets. Released verifiers know only IANA zones.
    pub(super) fn name_for_proof(&self) -> Result<&str, Failure> {
        self.get().iana_name().ok_or_else(|| {
            Failure::Usage(
                "--zone: a bill's proof can't have this offset; expected a zone such as Asia/Kolkata, or whole hours such as UTC+1"
                    .to_owned(),
            )
        })
    }
}

/// The zone that the nodes report, or UTC if none does. A node that was set up or upgraded later than the
/// others may lack it.
pub(super) async fn of_cluster(client: &Client) -> Result<TimeZone, Failure> {
    // A simulated cluster has none, and its runs must not depend on this machine's timers.
    if simulated_nodes().is_some() {
        return Ok(TimeZone::UTC);
    }

    // Only this call waits for a node and reports its errors.
    let first = client.fetch(0, &cluster::Status::new()).await?;
    let others = all_statuses(client).await;
    let Some(name) = agreed_name(others.into_iter().chain([first]))? else {
        return Ok(TimeZone::UTC);
    };
    parse(&name).map_err(|_| {
        Failure::Usage(format!(
            "this build doesn't know the cluster's time zone {name:?}; name another with --zone"
        ))
    })
}

/// The statuses of the nodes that respond in time. A client of a single node asks that one for the others'.
async fn all_statuses(client: &Client) -> Vec<Status> {
    if client.len() == 1 {
        let request = cluster::Nodes::new();
        let survey = tokio::time::timeout(OTHERS_TIMEOUT, client.fetch_local_from(0, &request)).await;
        let nodes = survey.into_iter().flatten().flat_map(|survey| survey.nodes);
        return nodes.filter_map(|node| node.status).collect();
    }

    let request = cluster::Status::new();
    let ask = |node| tokio::time::timeout(OTHERS_TIMEOUT, client.fetch_local_from(node, &request));
    let answers = join_all((0..client.len()).map(ask)).await;
    answers.into_iter().flatten().flatten().collect()
}

/// While a zone is being changed node by node, a date would otherwise depend on who answers.
fn agreed_name(statuses: impl IntoIterator<Item = Status>) -> Result<Option<String>, Failure> {
    let mut names = BTreeSet::from_iter(statuses.into_iter().filter_map(|status| status.time_zone));
    if names.len() > 1 {
        let quoted = formatting::list(names.iter().map(|name| format!("{name:?}")));
        return Err(Failure::Refused(format!(
            "the nodes have different time zones ({quoted}), so nothing was done; choose one with --zone, or give all nodes the same \
             file `time-zone` and restart them"
        )));
    }
    Ok(names.pop_first())
}

/// Reads an IANA zone or an offset. An offset of whole hours becomes an IANA zone too, such as `Etc/GMT-1`.
pub(super) fn parse(text: &str) -> Result<TimeZone, &'static str> {
    let zone = formatting::zone::named(text);
    zone.ok_or("expected a time zone such as Europe/Berlin, or an offset such as UTC+1")
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;
    use serde_json::json;

    use super::*;
    use crate::cli::support::leader::example_status;

    #[test]
    fn nodes_without_a_zone_follow_the_others_which_must_agree() {
        let agreed = |zones: &[Option<&str>]| {
            let status = |zone| example_status(&json!({ "time_zone": zone }));
            agreed_name(zones.iter().map(status)).ok()
        };
        let berlin = Some("Europe/Berlin");

        assert_eq!(agreed(&[None, None]), Some(None));
        assert_eq!(agreed(&[None, berlin, berlin]), Some(berlin.map(str::to_owned)));
        assert_eq!(agreed(&[berlin, None, Some("Pacific/Auckland")]), None);
    }

    #[test]
    fn every_offset_keeps_its_sign_and_only_whole_hours_fit_a_proof() {
        for minutes in (-12 * 60..=14 * 60_i32).step_by(15) {
            let sign = if minutes < 0 { '-' } else { '+' };
            let text = format!("UTC{sign}{}:{:02}", minutes.abs() / 60, minutes.abs() % 60);
            let zone = parse(&text).expect(&text);

            assert_eq!(zone.to_offset(Timestamp::UNIX_EPOCH).seconds(), minutes * 60);
            assert_eq!(
                ZoneOption { zone: Some(zone) }.name_for_proof().is_ok(),
                minutes % 60 == 0
            );
        }
        for text in ["", "--dry-run", "Berlin", "UTC+15", "Etc/Unknown"] {
            assert!(parse(text).is_err(), "{text}");
        }
    }
}
