//! `gridseal status`: a summary of every node's state.

mod leadership;
mod links;
mod problems;
mod unknown_keys;

use std::path::PathBuf;
use std::time::Duration;

use billing::money::decimal;
use clap::Args;
use gridseal_client::{ApiRequest, ApiResponse, Client};
use protocol::request::cluster;
use protocol::response::node::status::{Actors, Status as NodeStatus};
use serde_json::{Value, json};
use tokio::time::timeout;

use self::problems::Problem;
use super::support::poll::Poll;
use super::support::{client, cluster_file, leader};
use super::{Failure, table, text};
use server::outln;

/// How long a node that is behind may apply nothing before it counts as stuck.
const STUCK: Duration = Duration::from_secs(5);
/// How long to wait for an election, or for a node to notice that a peer is back.
const REPROBE: Duration = Duration::from_secs(4);
/// The polling interval.
const PAUSE: Duration = Duration::from_millis(50);

/// Show each node's status: leader, log position, certified blocks, alarms, free disk, round trips, and what its actors recomputed.
///
/// Exit codes: 0 healthy; 1 an alarm, a key that isn't the registered one, [seal] settings that differ, a missing gateway key, an
/// overdue epoch, blocks that former voters left uncertified, or a wrong clock or ledger time;
/// 3 no leader is confirmed by a majority, or a node sent no readable response, isn't ready, can't reach a voter, is stuck behind,
/// has a hung disk, refuses new values, or was removed.
#[derive(Debug, Args)]
pub(super) struct Status {
    /// Nodes to contact, as host:port or https://host:port; by default those of the cluster file.
    #[arg(long, value_name = "URL")]
    node: Vec<String>,
    /// The cluster file that names the nodes.
    #[arg(long, value_name = "FILE")]
    cluster: Option<PathBuf>,
    /// Print JSON: a list with each node's response, its newest block, and its problems with their remedies.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    credentials: client::Credentials,
}

/// One node's response.
struct Report {
    address: String,
    /// The body of a successful response. `--json` prints it unchanged, including fields that this build doesn't know.
    body: Option<Value>,
    /// The decoded body, or why there is none.
    status: Result<NodeStatus, String>,
}

impl Status {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let nodes = client::addresses(&self.node, self.cluster.as_deref())?;
        let client = self.credentials.client(nodes, Duration::from_secs(2))?;
        let (reports, leadership) = survey(&client).await?;
        // A node that doesn't respond can be identified only through the cluster file.
        let listed: Vec<u64> = match self.node.is_empty() {
            true => {
                let (cluster, _) = cluster_file::find(self.cluster.as_deref())?;
                cluster.nodes.iter().map(|node| node.id).collect()
            }
            false => Vec::new(),
        };
        let statuses = statuses(&reports);
        let mut problems = problems::find(&statuses, &listed, &stuck(&client, &reports).await);
        problems.extend(links::problems(&statuses));
        problems.extend(leadership);
        if self.json {
            let with_problems = |(place, report): (usize, &Report)| {
                let node = report.status.as_ref().ok().map(|status| status.node);
                let node = node.or(listed.get(place).copied());
                let own = problems.iter().filter(|problem| Some(problem.node) == node);
                report.to_json(
                    own.map(|problem| problem.text.clone())
                        .chain(report.unreadable())
                        .collect(),
                )
            };
            let list: Vec<Value> = reports.iter().enumerate().map(with_problems).collect();
            client::print(&Value::Array(list), false)?;
        } else {
            let head = [
                "node",
                "api",
                "state",
                "leader",
                "term",
                "applied",
                "committed",
                "blocks to",
                "signatures",
                "alarms",
                "free disk",
                "round trips",
                "actors recomputed",
            ];
            let right = [
                true, false, false, true, true, true, true, true, true, false, true, false, false,
            ];
            let mut rows: Vec<_> = reports.iter().map(Report::row).collect();
            for (row, node) in rows.iter_mut().zip(&listed).filter(|(row, _)| row[0] == "?") {
                row[0] = node.to_string();
            }
            rows.extend(unasked_voters(&statuses, &listed));
            outln!("{}", table::render(&head, &right, &rows));
            if let Some(time) = problems::time(&statuses) {
                outln!("{time}");
            }
            for (node, why) in reports.iter().filter_map(|report| report.unready(&statuses)) {
                outln!("Node {node} isn't ready: {why}.");
            }
            for text in reports.iter().filter_map(Report::unreadable) {
                outln!("{text}");
            }
            for problem in &problems {
                outln!("{}", problem.text);
            }
            for note in notes(&statuses) {
                outln!("Note: {}.", text::printable(&note));
            }
            if let Some(newer) = problems::newer_rules(&statuses) {
                outln!("{}", newer.trim_start());
            }
        }
        verdict(&reports, &problems)
    }
}

fn statuses(reports: &[Report]) -> Vec<&NodeStatus> {
    reports.iter().flat_map(|report| &report.status).collect()
}

/// Asks all nodes, and has a majority confirm the leader. Returns the reports and the problems with the leader. It retries for a few
/// seconds while there are such problems, or broken links although all nodes respond, because a node may just have started.
async fn survey(client: &Client) -> Result<(Vec<Report>, Vec<Problem>), Failure> {
    let poll = Poll::new(4 * PAUSE, REPROBE);
    loop {
        let responses = client
            .request_all(&ApiRequest::of(&cluster::Status::new()).local())
            .await?;
        let reports = responses.into_iter().enumerate();
        let reports: Vec<Report> = reports
            .map(|(node, response)| Report::new(client.address(node), response))
            .collect();
        let answered = statuses(&reports);
        let leadership = leadership::problems(&answered, confirmed_leader(client, &reports).await);
        let is_reconnecting = answered.len() == reports.len() && !links::problems(&answered).is_empty();
        // Nodes look up unknown keys and endorse new voters by themselves if they can.
        let may_resolve = answered.iter().any(|status| {
            status.certification_blocked.is_some() || !unknown_keys::of(status, &answered).is_empty()
        });
        if (leadership.is_empty() && !is_reconnecting && !may_resolve) || !poll.again().await {
            return Ok((reports, leadership));
        }
    }
}

/// The leader that the best-informed node names, if a majority confirms it.
async fn confirmed_leader(client: &Client, reports: &[Report]) -> Option<u64> {
    let statuses = reports
        .iter()
        .enumerate()
        .filter_map(|(position, report)| Some((position, report.status.as_ref().ok()?)));
    let (position, best) = statuses.max_by_key(|(_, status)| leader::rank(status))?;
    leader::confirm(client, position, best).await?.status.leader
}

/// A row for each voter of the log that the cluster file lacks.
fn unasked_voters(statuses: &[&NodeStatus], listed: &[u64]) -> Vec<Vec<String>> {
    let newest = statuses.iter().max_by_key(|status| status.applied);
    let voters = newest.into_iter().flat_map(|status| &status.voters);
    let unlisted = voters.filter(|node| !listed.is_empty() && !listed.contains(node));
    unlisted
        .map(|node| short_row([&node.to_string(), "not in the cluster file", "not asked"]))
        .collect()
}

fn short_row(cells: [&str; 3]) -> Vec<String> {
    cells.into_iter().chain([""; 10]).map(str::to_owned).collect()
}

/// Summarizes the work of a node's actors.
fn actors(actors: Actors) -> String {
    let (seals, clearings) = (actors.seals, actors.clearings);
    let count = |count: u64, noun: &str| format!("{count} {noun}{}", if count == 1 { "" } else { "s" });
    let result = match actors.mismatch_at {
        Some(index) => format!(", MISMATCH at {index}"),
        None if (seals, clearings) == (0, 0) => String::new(),
        None => ", matched".to_owned(),
    };
    let (seals, clearings) = (count(seals, "seal"), count(clearings, "clearing"));
    format!("{seals}, {clearings}, lag {}{result}", actors.lag)
}

fn notes(statuses: &[&NodeStatus]) -> Vec<String> {
    let mut notes: Vec<String> = statuses
        .iter()
        .flat_map(|status| &status.notices)
        .cloned()
        .collect();
    let mut seen = std::collections::BTreeSet::new();
    notes.retain(|note| seen.insert(note.clone()));
    // The reason for refusing values is already listed as a problem.
    notes.retain(|note| {
        statuses
            .iter()
            .all(|status| status.refusing_values.as_ref() != Some(note))
    });
    notes.extend(links::notes(statuses));
    if statuses.iter().any(|status| status.unendorsed > Some(0)) {
        let note = "a change of voters or admins lacks its endorsement, so bills may not verify against the genesis; if this lasts, \
                    the admins run `gridseal member endorse`";
        notes.push(note.to_owned());
    }
    notes
}

/// The nodes that lack committed entries and apply none while they are watched.
async fn stuck(client: &Client, reports: &[Report]) -> Vec<u64> {
    let statuses = || reports.iter().map(|report| report.status.as_ref().ok());
    let committed = statuses().flatten().map(|status| status.committed).max();
    let watched = statuses().enumerate().map(|(place, first)| async move {
        let first = first.filter(|first| Some(first.applied) < committed && !first.removed)?;
        let progress = async {
            // The timeout below ends the loop, and also interrupts a request that hangs.
            let poll = Poll::new(PAUSE, Duration::MAX);
            while poll.again().await {
                let now = client.fetch_local_from(place, &cluster::Status::new()).await;
                if now.is_ok_and(|now| now.applied > first.applied) {
                    return;
                }
            }
        };
        timeout(STUCK, progress).await.is_err().then_some(first.node)
    });
    futures::future::join_all(watched)
        .await
        .into_iter()
        .flatten()
        .collect()
}

fn verdict(reports: &[Report], problems: &[Problem]) -> Result<(), Failure> {
    for report in reports {
        if let Ok(status) = &report.status
            && !status.alarms.is_empty()
        {
            return Err(Failure::Refused(format!(
                "{} raised an alarm: {}",
                report.address,
                json!(status.alarms)
            )));
        }
    }
    for report in reports {
        match &report.status {
            Ok(status) if status.removed || status.disk_hung => {}
            Ok(status) if !unknown_keys::of(status, &statuses(reports)).is_empty() => {}
            Err(silence) => return Err(Failure::Unavailable(silence.clone())),
            Ok(status) if status.majority == Some(false) => {
                let leader = statuses(reports).into_iter().find(|other| other.leads());
                let message = match leader {
                    Some(leader) => format!(
                        "{}: this node is cut off from the leader, node {}",
                        report.address, leader.node
                    ),
                    None => format!("{}: this node can't reach a majority", report.address),
                };
                return Err(Failure::Unavailable(message));
            }
            Ok(_) => {}
        }
    }
    problems
        .first()
        .map_or(Ok(()), |problem| Err(problem.failure.clone()))
}

impl Report {
    fn new(address: &str, response: Result<ApiResponse, String>) -> Report {
        let (status, body) = match response {
            Ok(response) if response.is_ok() => (
                response.decode().map_err(|error| error.to_string()),
                Some(response.body),
            ),
            Ok(response) => {
                let remedy = match response.status {
                    401 => "; pass --key FILE or a valid --token",
                    _ => "",
                };
                let refusal = format!("{address}: {} {}{remedy}", response.status, response.code());
                (Err(refusal), None)
            }
            Err(silence) => (Err(silence), None),
        };
        Report {
            address: address.to_owned(),
            body,
            status,
        }
    }

    fn to_json(&self, problems: Vec<String>) -> Value {
        let (api, notes) = (&self.address, notes(&Vec::from_iter(&self.status)));
        match &self.status {
            Ok(status) => json!({
                "api": api, "status": self.body, "newest_block": status.newest_block, "problems": problems, "notes": notes,
            }),
            Err(error) => json!({"api": api, "error": error, "problems": problems, "notes": notes}),
        }
    }

    /// The problem and its remedy, if the node's response can't be decoded.
    fn unreadable(&self) -> Option<String> {
        let why = self.status.as_ref().err().filter(|_| self.body.is_some())?;
        Some(format!(
            "A node's status is unknown ({}): check the address, and use a build that is at least as new as the node's.",
            text::printable(why)
        ))
    }

    /// The node's id and the reasons why it isn't ready, unless an unknown key explains that.
    fn unready(&self, all: &[&NodeStatus]) -> Option<(u64, String)> {
        let status = self
            .status
            .as_ref()
            .ok()
            .filter(|status| !status.removed && unknown_keys::of(status, all).is_empty())?;
        let missing = status.missing.as_ref()?.join("; ");
        (!missing.is_empty()).then_some((status.node, missing))
    }

    fn row(&self) -> Vec<String> {
        let Ok(status) = &self.status else {
            let state = if self.body.is_some() {
                "unreadable"
            } else {
                "no answer"
            };
            return short_row(["?", &self.address, state]);
        };
        let or_dash = |cell: Option<String>| cell.unwrap_or_else(|| "-".to_owned());
        let alarms = match status.alarms.is_empty() {
            true => "none".to_owned(),
            false => json!(status.alarms).to_string(),
        };
        let role = match status.leader {
            _ if status.removed => "removed",
            _ if status.disk_hung => "disk hung",
            None => "no leader",
            Some(_) if status.leads() => "leader",
            Some(_) => "follower",
        };
        let newest = status.newest_block.as_ref();
        let signatures = newest.map(|block| match block.certified {
            true => format!("{}, certified", block.signatures),
            false => block.signatures.to_string(),
        });
        let free_bytes = status.host.as_ref().and_then(|host| host.disk_free_bytes);
        let gigabytes = |bytes: u64| decimal((i128::from(bytes) + 50_000_000) / 100_000_000, 1) + " GB";
        vec![
            status.node.to_string(),
            self.address.clone(),
            role.to_owned(),
            or_dash(status.leader.map(|leader| leader.to_string())),
            status.term.to_string(),
            status.applied.to_string(),
            status.committed.to_string(),
            or_dash(newest.map(|block| block.index.to_string())),
            or_dash(signatures),
            alarms,
            or_dash(free_bytes.map(gigabytes)),
            links::round_trips(status),
            or_dash(status.actors.map(actors)),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reports(alarms: Value) -> Vec<Report> {
        let zeros = ledger::Digest::ZERO;
        let status = leader::example_status(&json!({
            "alarms": alarms,
            "newest_block": {
                "index": 8, "signatures": 3, "certified": true, "count": 1, "root": zeros, "previous": zeros, "state": zeros, "digest": zeros,
            },
            "actors": {"seals": 12, "clearings": 1, "lag": 2, "matched": true, "mismatch_at": null},
        }));
        vec![
            Report {
                address: "a:1".to_owned(),
                body: Some(json!(status)),
                status: Ok(status),
            },
            Report::new("b:2", Err("b:2: refused".to_owned())),
        ]
    }

    #[test]
    fn rows_are_complete_and_an_alarm_takes_precedence_over_an_unresponsive_node() {
        let calm = reports(json!([]));
        assert_eq!(
            calm[0].row(),
            [
                "1",
                "a:1",
                "leader",
                "1",
                "2",
                "9",
                "9",
                "8",
                "3, certified",
                "none",
                "-",
                "",
                "12 seals, 1 clearing, lag 2, matched"
            ]
        );
        assert_eq!(calm[1].row().len(), 13);
        assert_eq!(
            verdict(&calm, &[]),
            Err(Failure::Unavailable("b:2: refused".to_owned()))
        );
        assert!(matches!(
            verdict(&reports(json!(["diverged"])), &[]),
            Err(Failure::Refused(_))
        ));
        assert_eq!(verdict(&calm[..1], &[]), Ok(()));
    }
}
