//! `gridseal status`: a summary of every node's state.

mod links;
mod problems;

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout};

use self::problems::{Problem, items};
use super::support::{client, cluster_file};
use super::{Failure, table, text};
use server::client::{ApiRequest, ApiResponse, Client};
use server::outln;

/// How long a node that is behind may apply nothing before it counts as stuck.
const STUCK: Duration = Duration::from_secs(5);
/// How long a node may take to notice that a peer is back.
const REPROBE: Duration = Duration::from_secs(4);
/// Between two looks at it.
const PAUSE: Duration = Duration::from_millis(50);

/// Show each node's status: leader, log position, certified blocks, alarms, free disk, round trips, and what its actors recomputed.
///
/// Exit codes: 0 healthy; 1 an alarm, a key that isn't the registered one, [seal] settings that differ, or a wrong clock or ledger
/// time; 3 a node did not respond, can't reach a voter, is stuck behind, has a hung disk, refuses new values, or was removed.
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

/// What one node answered.
struct Report {
    address: String,
    status: Result<Value, String>,
}

impl Status {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let nodes = client::addresses(&self.node, self.cluster.as_deref())?;
        let client = self.credentials.client(nodes, Duration::from_secs(2))?;
        let reports = survey(&client).await?;
        // Only the cluster file tells which node a silent address is.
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
        if self.json {
            let with_problems = |(place, report): (usize, &Report)| {
                let mut json = report.to_json();
                let node = json["status"]["node"].as_u64().or(listed.get(place).copied());
                let own = problems.iter().filter(|problem| Some(problem.node) == node);
                json["problems"] = own.map(|problem| problem.text.as_str()).collect();
                json["notes"] = notes(&Vec::from_iter(&report.status)).into();
                json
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
            for (node, why) in reports.iter().filter_map(Report::unready) {
                outln!("Node {node} isn't ready: {why}.");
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

fn ask() -> ApiRequest {
    ApiRequest::new("cluster.status", &json!({})).local()
}

fn statuses(reports: &[Report]) -> Vec<&Value> {
    reports.iter().flat_map(|report| &report.status).collect()
}

/// Asks all nodes. If all answer and some report broken links, it asks again for a while: a node may just have started.
async fn survey(client: &Client) -> Result<Vec<Report>, Failure> {
    let started = Instant::now();
    loop {
        let answers = client.request_all(&ask()).await?;
        let reports = answers.into_iter().enumerate().map(|(node, answer)| Report {
            address: client.address(node).to_owned(),
            status: status(answer),
        });
        let reports: Vec<Report> = reports.collect();
        let answered = statuses(&reports);
        if answered.len() < reports.len()
            || links::problems(&answered).is_empty()
            || started.elapsed() > REPROBE
        {
            return Ok(reports);
        }
        sleep(4 * PAUSE).await;
    }
}

/// A row for each voter of the log that the cluster file lacks.
fn unasked_voters(statuses: &[&Value], listed: &[u64]) -> Vec<Vec<String>> {
    let newest = statuses.iter().max_by_key(|status| status["applied"].as_u64());
    let voters = newest
        .into_iter()
        .flat_map(|status| items(&status["voters"]))
        .filter_map(Value::as_u64);
    let unlisted = voters.filter(|node| !listed.is_empty() && !listed.contains(node));
    unlisted
        .map(|node| short_row([&node.to_string(), "not in the cluster file", "not asked"]))
        .collect()
}

fn short_row(cells: [&str; 3]) -> Vec<String> {
    cells.into_iter().chain([""; 10]).map(str::to_owned).collect()
}

/// The work of a node's actors; `None` for an older node, which doesn't report it.
fn actors(actors: &Value) -> Option<String> {
    let (seals, clearings) = (actors["seals"].as_u64()?, actors["clearings"].as_u64()?);
    let count = |count: u64, noun: &str| format!("{count} {noun}{}", if count == 1 { "" } else { "s" });
    let result = match actors["mismatch_at"].as_u64() {
        Some(index) => format!(", MISMATCH at {index}"),
        None if (seals, clearings) == (0, 0) => String::new(),
        None => ", matched".to_owned(),
    };
    let (seals, clearings) = (count(seals, "seal"), count(clearings, "clearing"));
    Some(format!(
        "{seals}, {clearings}, lag {}{result}",
        actors["lag"].as_u64()?
    ))
}

fn notes(statuses: &[&Value]) -> Vec<String> {
    let notices = statuses.iter().flat_map(|status| items(&status["notices"]));
    let mut notes: Vec<String> = notices.filter_map(Value::as_str).map(str::to_owned).collect();
    let mut seen = std::collections::BTreeSet::new();
    notes.retain(|note| seen.insert(note.clone()));
    // This one is listed as a problem.
    notes.retain(|note| statuses.iter().all(|status| status["refusing_values"] != **note));
    notes.extend(links::notes(statuses));
    if statuses
        .iter()
        .any(|status| status["unendorsed"].as_u64() > Some(0))
    {
        let note = "a change of voters or admins lacks its endorsement, so bills may not verify against the genesis; if this lasts, \
                    the admins run `gridseal member endorse`";
        notes.push(note.to_owned());
    }
    notes
}

/// The nodes that lack committed entries and apply none while they are watched.
async fn stuck(client: &Client, reports: &[Report]) -> Vec<u64> {
    let statuses = || reports.iter().map(|report| report.status.as_ref().ok());
    let committed = statuses()
        .flatten()
        .filter_map(|status| status["committed"].as_u64())
        .max();
    let watched = statuses().enumerate().map(|(place, first)| async move {
        let first =
            first.filter(|first| first["applied"].as_u64() < committed && first["removed"] != true)?;
        let progress = async {
            loop {
                sleep(PAUSE).await;
                if let Ok(Ok(now)) = client.request(place, &ask()).await
                    && now.body["applied"].as_u64() > first["applied"].as_u64()
                {
                    return;
                }
            }
        };
        timeout(STUCK, progress).await.err().and(first["node"].as_u64())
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
            && status["alarms"]
                .as_array()
                .is_some_and(|alarms| !alarms.is_empty())
        {
            return Err(Failure::Refused(format!(
                "{} raised an alarm: {}",
                report.address, status["alarms"]
            )));
        }
    }
    for report in reports {
        match &report.status {
            Ok(status) if status["removed"] == true || status["disk_hung"] == true => {}
            Err(silence) => return Err(Failure::Unavailable(silence.clone())),
            Ok(status) if status["majority"] == false => {
                let leader = statuses(reports)
                    .into_iter()
                    .find(|other| other["leader"] == other["node"]);
                let message = match leader {
                    Some(leader) => format!(
                        "{}: this node is cut off from the leader, node {}",
                        report.address,
                        problems::id(leader)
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

/// A node's own answer, or why there is none, in words.
fn status(answer: Result<ApiResponse, String>) -> Result<Value, String> {
    match answer? {
        answer if answer.is_ok() => Ok(answer.body),
        answer if answer.status == 401 => Err(format!(
            "{}: 401 {}; pass --key FILE or a valid --token",
            answer.node,
            answer.code()
        )),
        answer => Err(format!("{}: {} {}", answer.node, answer.status, answer.code())),
    }
}

impl Report {
    fn to_json(&self) -> Value {
        match &self.status {
            Ok(status) => {
                json!({"api": self.address, "status": status, "newest_block": status["newest_block"]})
            }
            Err(silence) => json!({"api": self.address, "error": silence}),
        }
    }

    /// What keeps a node from being ready, and its id.
    fn unready(&self) -> Option<(&Value, String)> {
        let status = self
            .status
            .as_ref()
            .ok()
            .filter(|status| status["removed"] != true)?;
        let missing = status["missing"].as_array()?.iter().filter_map(Value::as_str);
        let missing = missing.collect::<Vec<_>>().join("; ");
        (!missing.is_empty()).then_some((&status["node"], missing))
    }

    fn row(&self) -> Vec<String> {
        let Ok(status) = &self.status else {
            return short_row(["?", &self.address, "no answer"]);
        };
        let figure = |value: &Value| match value {
            Value::Null => "-".to_owned(),
            Value::String(text) => text.clone(),
            other => other.to_string(),
        };
        let alarms = match status["alarms"].as_array() {
            Some(alarms) if !alarms.is_empty() => status["alarms"].to_string(),
            _ => "none".to_owned(),
        };
        let role = match &status["leader"] {
            _ if status["removed"] == true => "removed",
            _ if status["disk_hung"] == true => "disk hung",
            Value::Null => "no leader",
            leader if *leader == status["node"] => "leader",
            _ => "follower",
        };
        let newest = &status["newest_block"];
        let certified = if newest["certified"] == true {
            ", certified"
        } else {
            ""
        };
        let signatures = match &newest["signatures"] {
            Value::Null => "-".to_owned(),
            count => format!("{count}{certified}"),
        };
        vec![
            figure(&status["node"]),
            self.address.clone(),
            role.to_owned(),
            figure(&status["leader"]),
            figure(&status["term"]),
            figure(&status["applied"]),
            figure(&status["committed"]),
            figure(&newest["index"]),
            signatures,
            alarms,
            status["host"]["disk_free_bytes"]
                .as_f64()
                .map_or("-".to_owned(), |bytes| format!("{:.1} GB", bytes / 1e9)),
            links::round_trips(status),
            actors(&status["actors"]).unwrap_or_else(|| "-".to_owned()),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reports(alarms: Value) -> Vec<Report> {
        let status = json!({
            "node": 1, "leader": 1, "term": 2, "applied": 9, "committed": 9, "alarms": alarms,
            "newest_block": {"index": 8, "signatures": 3, "certified": true},
            "actors": {"seals": 12, "clearings": 1, "lag": 2, "matched": true},
        });
        vec![
            Report {
                address: "a:1".to_owned(),
                status: Ok(status),
            },
            Report {
                address: "b:2".to_owned(),
                status: Err("b:2: refused".to_owned()),
            },
        ]
    }

    #[test]
    fn rows_are_complete_and_an_alarm_outweighs_silence() {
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
