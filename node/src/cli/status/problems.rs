//! Finds problems by comparing the nodes' `cluster.status` responses, and suggests remedies.
//!
//! Older builds lack most of the fields that are read here; nothing is concluded from a missing field.

use serde_json::Value;

use crate::cli::Failure;

/// A clock further than this from the majority's is wrong.
const SKEW_MS: i64 = 10_000;
/// An idle leader lets the ledger's time lag by a third of this.
const LAG_MS: i64 = 60_000;

/// One thing to repair.
#[derive(Debug)]
pub(super) struct Problem {
    /// The node that has it, or that reports it.
    pub(super) node: u64,
    /// What is wrong, and the remedy.
    pub(super) text: String,
    /// How the command ends.
    pub(super) failure: Failure,
}

impl Problem {
    pub(super) fn new(node: u64, failure: fn(String) -> Failure, what: &str, remedy: &str) -> Problem {
        // Parts of it are other nodes' words.
        let printable = |text: String| text.replace(char::is_control, " ");
        Problem {
            node,
            text: printable(format!("Node {node} {what}: {remedy}.")),
            failure: failure(printable(format!("node {node} {what}"))),
        }
    }
}

/// All problems of the nodes with these `statuses`. `listed` are the nodes of the cluster file, `stuck` those that apply no entries.
pub(super) fn find(statuses: &[&Value], listed: &[u64], stuck: &[u64]) -> Vec<Problem> {
    let is_removed = |node: u64| {
        statuses.iter().any(|status| {
            (id(status) == node && status["removed"] == true)
                || items(&status["former_members"]).any(|former| *former == node)
        })
    };
    let members: Vec<&Value> = statuses
        .iter()
        .copied()
        .filter(|status| !is_removed(id(status)))
        .collect();
    let reference = reference(&members);
    let mut problems = Vec::new();
    for status in &members {
        problems.extend(hung_disk(status));
        problems.extend(reference.and_then(|reference| key(status, reference)));
        problems.extend(skew(status));
    }
    problems.extend(members.iter().copied().find_map(refusing_values));
    // The sealing policy may come from a log entry that a lagging node lacks.
    let mut current = members.clone();
    current.retain(|status| status["applied"] != 0 && !stuck.contains(&id(status)));
    problems.extend(sealing(&current));
    problems.extend(
        reference
            .filter(|status| !stuck.contains(&id(status)))
            .and_then(lag),
    );
    let is_stuck = |status: &&&Value| stuck.contains(&id(status)) && status["disk_hung"] != true;
    problems.extend(
        members
            .iter()
            .filter(is_stuck)
            .map(|status| behind(status, &members)),
    );
    let mut asked: Vec<u64> = statuses
        .iter()
        .map(|status| id(status))
        .chain(listed.iter().copied())
        .collect();
    asked.sort_unstable();
    asked.dedup();
    problems.extend(asked.into_iter().filter(|node| is_removed(*node)).map(|node| {
        let remedy = "stop it and delete its [[node]] from the cluster files";
        Problem::new(node, Failure::Unavailable, "was removed from the cluster", remedy)
    }));
    problems
}

/// Lag and skew in one line.
pub(super) fn time(statuses: &[&Value]) -> Option<String> {
    let lag_ms = reference(statuses)?["time"]["lag_ms"].as_i64()?;
    let skews = statuses.iter().filter_map(|status| {
        let skew_ms = status["time"]["skew_ms"].as_i64()?;
        Some(format!(
            "node {} {}{}",
            id(status),
            if skew_ms <= -50 { '-' } else { '+' },
            span(skew_ms)
        ))
    });
    Some(format!(
        "The ledger's time is {} the majority's clocks. Clock skew: {}.",
        offset(-lag_ms),
        skews.collect::<Vec<_>>().join(", ")
    ))
}

/// Advice on newer rules. Nodes that have not applied the rules in force are ignored.
pub(super) fn newer_rules(statuses: &[&Value]) -> Option<String> {
    let started = statuses.iter().filter(|status| status["applied"] != 0);
    let reported = started.map(|status| &status["rules"]);
    let in_force = reported.clone().map(|rules| rules["in_force"].as_u64()).max()?;
    reported
        .filter(|rules| rules["in_force"].as_u64() == in_force)
        .map(crate::cli::rules::hint)
        .find(|hint| !hint.is_empty())
}

/// The ready node that knows most.
fn reference<'a>(statuses: &[&'a Value]) -> Option<&'a Value> {
    let knows = |status: &&Value| status["members"].is_array() && items(&status["missing"]).next().is_none();
    let informed = statuses.iter().copied().filter(knows);
    informed.max_by_key(|status| (status["applied"].as_u64(), status["leader"] == status["node"]))
}

fn refusing_values(status: &Value) -> Option<Problem> {
    let why = status["refusing_values"].as_str()?;
    Some(Problem::new(
        id(status),
        Failure::Unavailable,
        "refuses new values",
        why,
    ))
}

fn key(status: &Value, reference: &Value) -> Option<Problem> {
    let (node, held) = (id(status), status["key"]["x"].as_str()?);
    let Some(registered) = member(reference, node) else {
        let remedy = format!("run `gridseal member add --id {node} --peer HOST:PORT --key {held}`");
        return Some(Problem::new(node, Failure::Refused, "is not a member", &remedy));
    };
    let remedy = match status["key"]["revoked"] == true {
        _ if registered["key"] == held => return None,
        true => format!(
            "that key is revoked; restart the node if its node.key is already the registered one, else run `gridseal keys renew --id \
             {node}` on its machine, register the new key with `gridseal member key` and restart it"
        ),
        false => format!(
            "register it with `gridseal member key --id {node} --key {held}`, or restart the node with the registered key in its node.key"
        ),
    };
    let what = "signs with a key that isn't the registered one, so its signatures don't count";
    Some(Problem::new(node, Failure::Refused, what, &remedy))
}

fn hung_disk(status: &Value) -> Option<Problem> {
    let wait_ms = status["disk_wait_ms"]
        .as_i64()
        .filter(|_| status["disk_hung"] == true)?;
    let what = format!("has waited {} for its disk", span(wait_ms));
    let remedy = "it counts as failed until the disk responds, so stop no other node; check its volume and the kernel's log, or replace it";
    Some(Problem::new(id(status), Failure::Unavailable, &what, remedy))
}

fn skew(status: &Value) -> Option<Problem> {
    let skew_ms = status["time"]["skew_ms"]
        .as_i64()
        .filter(|ms| ms.abs() > SKEW_MS)?;
    let what = format!(
        "has a clock that is {} the time that a majority's clocks have reached",
        offset(skew_ms)
    );
    let remedy = "synchronise the clocks of all nodes, with NTP for example";
    Some(Problem::new(id(status), Failure::Refused, &what, remedy))
}

fn lag(status: &Value) -> Option<Problem> {
    let lag_ms = status["time"]["lag_ms"].as_i64().filter(|ms| ms.abs() > LAG_MS)?;
    let blockers: Vec<String> = items(&status["time"]["jump_blocked_by"])
        .map(Value::to_string)
        .collect();
    let remedy = match &blockers[..] {
        _ if lag_ms < 0 => {
            "it never runs backwards, so it stands still until they reach it; check the clocks".to_owned()
        }
        [] => "check that the leader reaches this node".to_owned(),
        nodes => format!(
            "it catches up only at double speed until all members have run this build; upgrade, start or remove node {}",
            nodes.join(", ")
        ),
    };
    let what = format!(
        "has a ledger whose time is {} the majority's clocks",
        offset(-lag_ms)
    );
    Some(Problem::new(id(status), Failure::Refused, &what, &remedy))
}

/// The nodes whose settings are not the most common ones.
fn sealing(statuses: &[&Value]) -> Vec<Problem> {
    let known = || statuses.iter().filter(|status| status["seal"].is_object());
    let alike = |one: &Value| known().filter(|other| other["seal"] == one["seal"]).count();
    let Some(usual) = known().rev().max_by_key(|status| alike(status)) else {
        return Vec::new();
    };
    let settings = |status: &Value| {
        let seal = &status["seal"];
        format!("auto = {}, grace_epochs = {}", seal["auto"], seal["grace_epochs"])
    };
    let problem = |status: &&Value| {
        let what = format!(
            "has [seal] {}, but node {} has {}",
            settings(status),
            id(usual),
            settings(usual)
        );
        let remedy = "sealing depends on which node leads; make [seal] the same in all cluster files and restart the nodes whose file \
                      changed";
        Problem::new(id(status), Failure::Refused, &what, remedy)
    };
    known()
        .filter(|status| status["seal"] != usual["seal"])
        .map(problem)
        .collect()
}

fn behind(status: &Value, all: &[&Value]) -> Problem {
    let node = id(status);
    let leader = all
        .iter()
        .find(|other| other["leader"] == other["node"] && id(other) != node);
    let unreachable = leader.and_then(|leader| member(leader, node)?["unreachable"].as_str());
    let remedy = match unreachable {
        Some(why) => format!(
            "the leader reports \"{why}\"; check the network and its peer address; if it has moved, run `gridseal member address --id \
             {node} --peer HOST:PORT`; if it has lost its disk, remove it and add a node with a new id"
        ),
        None if status["applied"].as_u64() < status["committed"].as_u64() => {
            "it has entries that it hasn't applied; unless it is sealing a large epoch, check its log and its disk".to_owned()
        }
        None => "no entries arrive; unless it is receiving a large snapshot, check its log, its disk, and that it is a member that the \
                 leader reaches"
            .to_owned(),
    };
    let committed = all.iter().filter_map(|other| other["committed"].as_u64()).max();
    let what = format!(
        "is stuck at entry {} of {}",
        status["applied"],
        committed.unwrap_or(0)
    );
    Problem::new(node, Failure::Unavailable, &what, &remedy)
}

pub(super) fn id(status: &Value) -> u64 {
    status["node"].as_u64().unwrap_or(0)
}

pub(super) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn member(status: &Value, node: u64) -> Option<&Value> {
    items(&status["members"]).find(|member| member["node"] == node)
}

/// As `3.0 days behind`.
fn offset(ms: i64) -> String {
    format!("{} {}", span(ms), if ms > 0 { "ahead of" } else { "behind" })
}

/// The magnitude of a duration, to a tenth of its unit.
fn span(ms: i64) -> String {
    let ms = ms.unsigned_abs();
    let units = [(86_400_000, "days"), (3_600_000, "h"), (60_000, "min")];
    let (unit, name) = units
        .into_iter()
        .find(|(unit, _)| ms >= 2 * unit)
        .unwrap_or((1_000, "s"));
    let tenths = (ms + unit / 20) / (unit / 10);
    format!("{}.{} {name}", tenths / 10, tenths % 10)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn healthy() -> Vec<Value> {
        let members: Vec<Value> = (1..=3)
            .map(|node| json!({"node": node, "key": format!("k{node}")}))
            .collect();
        let status = |node: u64| {
            json!({
                "node": node, "leader": 1, "applied": 9, "committed": 9, "missing": [], "members": members,
                "key": {"x": format!("k{node}"), "revoked": false}, "seal": {"auto": false, "grace_epochs": 1},
                "time": {"lag_ms": 19_000, "skew_ms": 0, "jump_blocked_by": []},
            })
        };
        (1..=3).map(status).collect()
    }

    fn texts(statuses: &[Value], stuck: &[u64]) -> String {
        let problems = find(&Vec::from_iter(statuses), &[], stuck);
        let texts: Vec<String> = problems.into_iter().map(|problem| problem.text).collect();
        texts.join("\n")
    }

    #[test]
    fn older_builds_and_an_idle_cluster_are_no_problem() {
        let mut statuses = healthy();
        statuses[0] = json!({"node": 1, "leader": 1, "applied": 10, "committed": 10, "missing": []});
        assert_eq!(texts(&statuses, &[]), "");
    }

    #[test]
    fn a_hung_disk_is_one_problem_whether_or_not_the_node_is_behind() {
        let mut statuses = healthy();
        statuses[2]["disk_wait_ms"] = json!(7_500);
        statuses[2]["disk_hung"] = json!(true);
        assert!(texts(&statuses, &[]).starts_with("Node 3 has waited 7.5 s for its disk"));
        assert_eq!(texts(&statuses, &[3]), texts(&statuses, &[]));
    }

    #[test]
    fn a_lagging_node_causes_no_advice_on_rules_or_sealing() {
        let mut statuses = healthy();
        statuses[0]["rules"] = json!({"in_force": 1, "newest": 3, "unknown_to": []});
        statuses[0]["seal"]["auto"] = json!(true);
        assert!(newer_rules(&[&statuses[0]]).is_some_and(|hint| hint.ends_with("adopt 3")));
        assert!(texts(&statuses, &[]).contains("[seal]"));

        statuses[1]["rules"] = json!({"in_force": 3, "newest": 3, "unknown_to": []});
        assert_eq!(newer_rules(&Vec::from_iter(&statuses)), None);
        assert!(!texts(&statuses, &[1]).contains("[seal]"));

        statuses[0]["applied"] = json!(0);
        assert_eq!(newer_rules(&[&statuses[0]]), None);
        assert_eq!(texts(&statuses, &[]), "");
    }

    #[test]
    fn lag_and_skew_are_shown_and_too_much_of_them_has_a_remedy() {
        let mut statuses = healthy();
        statuses[1]["time"]["skew_ms"] = json!(-3 * 86_400_000);
        assert_eq!(
            time(&Vec::from_iter(&statuses)).expect("it is known"),
            "The ledger's time is 19.0 s behind the majority's clocks. Clock skew: node 1 +0.0 s, node 2 -3.0 days, node 3 +0.0 s."
        );
        assert!(texts(&statuses, &[]).starts_with("Node 2 has a clock that is 3.0 days behind"));
        for (lag_ms, part) in [
            (7_200_000, "2.0 h behind"),
            (7_200_000, "remove node 3"),
            (-61_000, "stands still"),
        ] {
            statuses[0]["time"] = json!({"lag_ms": lag_ms, "jump_blocked_by": [3]});
            assert!(texts(&statuses, &[]).contains(part), "{part}");
        }
    }

    #[test]
    fn a_stuck_node_is_told_apart_by_why_and_no_peer_writes_to_the_terminal() {
        let mut statuses = healthy();
        statuses[2]["applied"] = json!(4);
        assert!(texts(&statuses, &[3]).starts_with("Node 3 is stuck at entry 4 of 9: it has entries"));
        statuses[2]["committed"] = json!(4);
        assert!(texts(&statuses, &[3]).contains("no entries arrive"));
        statuses[0]["members"][2]["unreachable"] = json!("refused\u{1b}[2J");
        assert!(texts(&statuses, &[3]).contains("the leader reports \"refused [2J\""));
    }
}
