//! Finds a cluster's time zone, and reads the names of zones as the meter reader does.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::join_all;
use gridseal_client::simulated_nodes;
use jiff::tz::TimeZone;
use protocol::request::cluster;
use protocol::response::node::status::Status;

use crate::{Error, Session};

/// How long the other nodes may take to report their zones.
const OTHERS_TIMEOUT: Duration = Duration::from_secs(1);

impl Session {
    /// The zone of the user's dates and times: the [chosen one](Session::with_zone), or else the cluster's.
    pub async fn zone(&self) -> Result<TimeZone, Error> {
        match self.chosen_zone() {
            Some(zone) => Ok(zone.clone()),
            None => of_cluster(self).await,
        }
    }
}

/// The zone that the nodes report, or UTC if none does. A node that was set up or upgraded later than the
/// others may lack it.
async fn of_cluster(session: &Session) -> Result<TimeZone, Error> {
    // A simulated cluster has none, and its runs must not depend on this machine's timers.
    if simulated_nodes().is_some() {
        return Ok(TimeZone::UTC);
    }

    // Only this call waits for a node and reports its errors.
    let first = session.fetch(0, &cluster::Status::new()).await?;
    let others = all_statuses(session).await;
    let Some(name) = agreed_name(others.into_iter().chain([first]))? else {
        return Ok(TimeZone::UTC);
    };
    parse(&name).map_err(|_| Error::UnknownZone { name })
}

/// The statuses of the nodes that respond in time. A client of a single node asks that one for the others'.
async fn all_statuses(session: &Session) -> Vec<Status> {
    if session.len() == 1 {
        let request = cluster::Nodes::new();
        let survey = tokio::time::timeout(OTHERS_TIMEOUT, session.fetch_local_from(0, &request)).await;
        let nodes = survey.into_iter().flatten().flat_map(|survey| survey.nodes);
        return nodes.filter_map(|node| node.status).collect();
    }

    let request = cluster::Status::new();
    let ask = |node| tokio::time::timeout(OTHERS_TIMEOUT, session.fetch_local_from(node, &request));
    let answers = join_all((0..session.len()).map(ask)).await;
    answers.into_iter().flatten().flatten().collect()
}

/// While a zone is being changed node by node, a date would otherwise depend on who answers.
fn agreed_name(statuses: impl IntoIterator<Item = Status>) -> Result<Option<String>, Error> {
    let mut names = BTreeSet::from_iter(statuses.into_iter().filter_map(|status| status.time_zone));
    if names.len() > 1 {
        return Err(Error::ZonesDiffer {
            names: Vec::from_iter(names),
        });
    }
    Ok(names.pop_first())
}

/// Reads an IANA zone or an offset. An offset of whole hours becomes an IANA zone too, such as `Etc/GMT-1`.
pub fn parse(text: &str) -> Result<TimeZone, &'static str> {
    let zone = formatting::zone::named(text);
    zone.ok_or("expected a time zone such as Europe/Berlin, or an offset such as UTC+1")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::leader::example_status;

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
}
