//! Finds problems by comparing the nodes' `cluster.status` responses, and suggests remedies.

use causes::{Command, Kind, Message, message};
use protocol::response::node::status::{PresentedKey, RulesStatus, SealSettings, Status};

use super::{too_old, unknown_keys};

/// A clock further than this from the majority's is wrong.
const SKEW_MS: i64 = 10_000;
/// A ledger time further than this from the majority's clocks is wrong. An idle leader lets it lag by a third
/// of this.
const LAG_MS: i64 = 60_000;

/// A problem that makes `status` fail.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// The node that has it, or that reports it.
    pub node: u64,
    /// What is wrong, and the remedy.
    pub text: String,
    /// The commands in `text`.
    pub mentions: Vec<Command>,
    /// What is wrong, as a clause without the remedy.
    pub summary: String,
    /// Who or what is at fault.
    pub kind: Kind,
}

impl Problem {
    pub(super) fn new(node: u64, kind: Kind, what: &str, remedy: impl Into<Message>) -> Problem {
        let Message {
            text: remedy,
            mentions,
        } = remedy.into();

        // The text may quote other nodes, which must not be able to send escape sequences to the terminal.
        let printable = |text: String| text.replace(char::is_control, " ");
        Problem {
            node,
            text: printable(format!("Node {node} {what}: {remedy}.")),
            mentions,
            summary: printable(format!("node {node} {what}")),
            kind,
        }
    }

    /// The text with its commands.
    pub fn message(&self) -> Message {
        Message::from(&self.text).mentioning(&self.mentions)
    }
}

/// All problems of the nodes with these `statuses`. `listed` are the nodes of the cluster file, `stuck` those
/// that apply no entries, and `cut_off` those for which another problem explains that.
pub fn find(statuses: &[&Status], listed: &[u64], stuck: &[u64], cut_off: &[u64]) -> Vec<Problem> {
    let is_removed = |node: u64| {
        statuses
            .iter()
            .any(|status| (status.node == node && status.removed) || status.former_members.contains(&node))
    };
    let members: Vec<&Status> = statuses
        .iter()
        .copied()
        .filter(|status| !is_removed(status.node))
        .collect();
    let reference = reference(&members);
    let mut problems = Vec::from_iter(too_old::members(&members).into_iter().map(old_release));
    for status in &members {
        problems.extend(hung_disk(status));
        problems.extend(reference.and_then(|reference| key(status, reference)));
        problems.extend(skew(status));
        problems.extend(awaited_file(status).or_else(|| damaged_files(status)));
        problems.extend(unknown_key(status, &members));
    }
    problems.extend(members.iter().copied().find_map(refusing_values));
    problems.extend(time_zones(&members));
    // The sealing policy may come from a log entry that a lagging node lacks.
    let mut current = members.clone();
    current.retain(|status| status.applied != 0 && !stuck.contains(&status.node));
    problems.extend(sealing(&current));
    problems.extend(current.iter().copied().filter_map(gateway_key));
    problems.extend(overdue(&current));
    problems.extend(current.iter().copied().find_map(uncertified));
    problems.extend(
        reference
            .filter(|status| !stuck.contains(&status.node))
            .and_then(lag),
    );
    let is_stuck = |status: &&&Status| {
        stuck.contains(&status.node)
            && !cut_off.contains(&status.node)
            && !status.disk_hung
            && status.awaited_file.is_none()
            && !unknown_keys::explain(status, &members)
    };
    problems.extend(
        members
            .iter()
            .filter(is_stuck)
            .map(|status| behind(status, &members)),
    );
    let mut asked: Vec<u64> = statuses
        .iter()
        .map(|status| status.node)
        .chain(listed.iter().copied())
        .collect();
    asked.sort_unstable();
    asked.dedup();
    problems.extend(asked.into_iter().filter(|node| is_removed(*node)).map(|node| {
        let remedy = "stop it and delete its [[node]] from the cluster files";
        Problem::new(node, Kind::Unavailable, "was removed from the cluster", remedy)
    }));
    problems
}

/// Lag and skew in one line.
pub fn time(statuses: &[&Status]) -> Option<String> {
    let lag_ms = reference(statuses)?.time.lag_ms?;
    let skews = statuses.iter().filter_map(|status| {
        let skew_ms = status.time.skew_ms?;
        Some(format!(
            "node {} {}{}",
            status.node,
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

/// The rules of the best-informed node that knows newer ones. Nodes that have not applied the rules in force are ignored.
pub fn newer_rules<'a>(statuses: &[&'a Status]) -> Option<&'a RulesStatus> {
    let in_force = statuses.iter().map(|status| status.rules_in_force()).max()?;
    statuses
        .iter()
        .filter(|status| status.applied != 0 && status.rules_in_force() == in_force)
        .filter(|status| status.rules.newest > in_force)
        .max_by_key(|status| status.applied)
        .map(|status| &status.rules)
}

/// The ready node that has applied the most entries, with which the others are compared.
fn reference<'a>(statuses: &[&'a Status]) -> Option<&'a Status> {
    let ready = statuses.iter().copied().filter(|status| status.is_ready());
    ready.max_by_key(|status| (status.applied, status.leads()))
}

fn refusing_values(status: &Status) -> Option<Problem> {
    let why = status.refusing_values.as_deref()?;
    Some(Problem::new(
        status.node,
        Kind::Unavailable,
        "refuses new values",
        why,
    ))
}

fn key(status: &Status, reference: &Status) -> Option<Problem> {
    let key = &status.key;
    let node = status.node;
    let held = key.x.as_str();
    let Some(registered) = reference.member(node) else {
        let add = Command::new("member add")
            .option("id", node)
            .option("peer", "HOST:PORT")
            .separate_option("key", held);
        let remedy = message!("run `{add}`"; add = add);
        return Some(Problem::new(node, Kind::Refused, "is not a member", remedy));
    };
    let remedy = match key.revoked {
        _ if registered.key == held => return None,
        true => message!(
            "that key is revoked; restart the node if its node.key is already the registered one, else run `{renew}` \
             on its machine, register the new key with `{register}` and restart it";
            renew = Command::new("keys renew").option("id", node),
            register = Command::new("member key")
        ),
        false => message!(
            "register it with `{register}`, or restart the node with the registered key in its node.key";
            register = Command::new("member key").option("id", node).separate_option("key", held)
        ),
    };
    let what = "signs with a key that isn't the registered one, so its signatures don't count";
    Some(Problem::new(node, Kind::Refused, what, remedy))
}

/// Advises pinning only a key that the newest log confirms. One pin is enough, because the node then asks
/// that peer for the others.
fn unknown_key(status: &Status, all: &[&Status]) -> Option<Problem> {
    let newest = all.iter().max_by_key(|other| other.applied)?;
    let is_registered = |peer: &PresentedKey| {
        newest
            .member(peer.node)
            .is_some_and(|member| member.key == peer.key)
    };
    let peer = unknown_keys::of(status, all)
        .into_iter()
        .min_by_key(|peer| !is_registered(peer))?;
    let PresentedKey { node, key } = peer;
    let (what, remedy) = match is_registered(peer) {
        true => (
            format!("lacks a pinned key, and refuses node {node} because it hasn't seen that node's key registered"),
            format!("in its cluster file, add public_key = \"{key}\" to the [[node]] with id = {node}, and restart it").into(),
        ),
        false if newest.members.is_empty() => (
            format!("refuses the key {key} of node {node}, which is not the one in its genesis"),
            format!("put the key with which the cluster was founded into node-{node}/node.key on that node's host, and restart the node").into(),
        ),
        false => (
            format!("refuses the key {key} of node {node}, which is neither registered nor pinned"),
            message!(
                "if that node's operator confirms the key, register it with `{register}`; without a majority, first pin it as \
                 public_key in the cluster files";
                register = Command::new("member key")
            ),
        ),
    };
    Some(Problem::new(status.node, Kind::Unavailable, &what, remedy))
}

fn gateway_key(status: &Status) -> Option<Problem> {
    let what = "has no valid gateway key, so nothing is sealed automatically while it leads";
    let remedy = "copy gateway.key into its data directory and restart it, or have the admin call access.setSealPolicy, with which nodes \
                  seal under their own keys";
    status
        .needs_gateway_key
        .then(|| Problem::new(status.node, Kind::Refused, what, remedy))
}

/// An epoch that is overdue. A leader that seals knows best, because a restarted follower may not know which
/// assets are held.
fn overdue(statuses: &[&Status]) -> Option<Problem> {
    let sealer = statuses.iter().find(|status| status.leads() && status.seal.auto);
    let status = sealer.or_else(|| statuses.iter().find(|status| status.overdue_epoch.is_some()))?;
    let what = format!(
        "reports that epoch {} is overdue for its automatic seal",
        status.overdue_epoch?
    );
    let remedy = message!(
        "unless another problem explains that, read the leader's log, or choose another leader with `{lead}`; \
         a key with the role `operator` on `*` can seal a period by hand";
        lead = Command::new("member lead")
    );
    Some(Problem::new(status.node, Kind::Refused, &what, remedy))
}

fn uncertified(status: &Status) -> Option<Problem> {
    let why = Message::from(status.certification_blocked.as_deref()?).mentioning(&status.mentions);
    let what = "can't get the blocks of the former voters certified";
    Some(Problem::new(status.node, Kind::Refused, what, why))
}

/// Why a leader has no snapshot to send, if the rules require a certified one.
fn snapshot_obstacle(leader: &Status) -> Option<Message> {
    let checkpoints = &leader.checkpoints;
    if !checkpoints.required || checkpoints.certified.is_some() {
        return None;
    }

    if leader.unendorsed > 0 {
        return Some(message!(
            "the voters lack an endorsement; the admins run `{endorse}`";
            endorse = Command::new("member endorse")
        ));
    }
    Some(Message::from(checkpoints.problem.as_deref()?).mentioning(&leader.mentions))
}

fn hung_disk(status: &Status) -> Option<Problem> {
    if !status.disk_hung {
        return None;
    }

    let what = format!(
        "has waited {} for its disk",
        span(i64::try_from(status.disk_wait_ms).unwrap_or(i64::MAX))
    );
    let remedy = "it counts as failed until the disk responds, so stop no other node; check its volume and the kernel's log, or replace it";
    Some(Problem::new(status.node, Kind::Unavailable, &what, remedy))
}

fn awaited_file(status: &Status) -> Option<Problem> {
    let file = status.awaited_file.as_ref()?;
    let what = format!("waits for the archive file {file}, which its next log entry needs");
    let remedy = format!(
        "start the nodes that may have the file or have applied that entry, or copy the file from a backup into \
         node-{}/disk/archive in its data directory. It then goes on by itself",
        status.node
    );
    Some(Problem::new(status.node, Kind::Unavailable, &what, &remedy))
}

fn damaged_files(status: &Status) -> Option<Problem> {
    let count = status.damaged_files;
    if count == 0 {
        return None;
    }

    let what = format!("has {count} damaged or missing archive file(s) that no other node could supply");
    let remedy = format!(
        "their epochs can't be billed or corrected there. Its log names the files; start the nodes that may have them, or copy them from \
         a backup into node-{}/disk/archive in its data directory",
        status.node
    );
    Some(Problem::new(status.node, Kind::Refused, &what, &remedy))
}

fn skew(status: &Status) -> Option<Problem> {
    let skew_ms = status.time.skew_ms.filter(|ms| ms.abs() > SKEW_MS)?;
    let what = format!(
        "has a clock that is {} the time that a majority's clocks have reached",
        offset(skew_ms)
    );
    let remedy = "synchronise the clocks of all nodes, with NTP for example";
    Some(Problem::new(status.node, Kind::Refused, &what, remedy))
}

fn old_release(node: u64) -> Problem {
    let what = "runs a release older than 0.13.0, and stops at the first log entry that it can't read";
    let remedy = "install this release on it and start it again; it keeps its data";
    Problem::new(node, Kind::Refused, what, remedy)
}

fn lag(status: &Status) -> Option<Problem> {
    let lag_ms = status.time.lag_ms.filter(|ms| ms.abs() > LAG_MS)?;
    let remedy = if lag_ms < 0 {
        "it never runs backwards, so it stands still until they reach it; check the clocks"
    } else {
        "check that the leader reaches this node"
    };
    let what = format!(
        "has a ledger whose time is {} the majority's clocks",
        offset(-lag_ms)
    );
    Some(Problem::new(status.node, Kind::Refused, &what, remedy))
}

/// The nodes whose settings are not the most common ones.
fn sealing(statuses: &[&Status]) -> Vec<Problem> {
    let known = || statuses.iter().map(|status| (status.node, status.seal));
    let alike = |seal: &SealSettings| known().filter(|(_, other)| other == seal).count();
    let Some((example, usual)) = known().rev().max_by_key(|(_, seal)| alike(seal)) else {
        return Vec::new();
    };
    let settings = |seal: SealSettings| format!("auto = {}, grace_epochs = {}", seal.auto, seal.grace_epochs);
    let problem = |(node, seal)| {
        let what = format!(
            "has [seal] {}, but node {example} has {}",
            settings(seal),
            settings(usual)
        );
        let remedy = "sealing depends on which node leads; make [seal] the same in all cluster files and restart the nodes whose file \
                      changed";
        Problem::new(node, Kind::Refused, &what, remedy)
    };
    known().filter(|(_, seal)| *seal != usual).map(problem).collect()
}

/// The nodes whose time zone is not the most common one of those that have any.
fn time_zones(statuses: &[&Status]) -> Vec<Problem> {
    let alike = |zone: &str| {
        statuses
            .iter()
            .filter(|status| status.time_zone.as_deref() == Some(zone))
            .count()
    };
    let named = statuses
        .iter()
        .filter_map(|status| Some((status.node, status.time_zone.as_deref()?)));
    let Some((example, usual)) = named.rev().max_by_key(|(_, zone)| alike(zone)) else {
        return Vec::new();
    };

    let mut problems = Vec::new();
    for status in statuses {
        let zone = status.time_zone.as_deref().unwrap_or("UTC");
        if zone != usual {
            let what = format!("has the time zone {zone}, but node {example} has {usual}");
            let remedy = "dates depend on which node answers; give all nodes the same file `time-zone` in their data directory, and \
                          restart those whose file changed";
            problems.push(Problem::new(status.node, Kind::Refused, &what, remedy));
        }
    }
    problems
}

fn behind(status: &Status, all: &[&Status]) -> Problem {
    let node = status.node;
    let leader = all.iter().find(|other| other.leads() && other.node != node);
    let unreachable = leader.and_then(|leader| leader.member(node)?.unreachable.as_deref());
    let remedy = match unreachable {
        Some(why) => message!(
            "the leader reports \"{why}\"; check the network and its peer address; if it has moved, run \
             `{address}`; if it has lost its disk, remove it and add a node with a new id";
            address = Command::new("member address").option("id", node).option("peer", "HOST:PORT")
        ),
        None if let Some(why) = leader.copied().and_then(snapshot_obstacle) => {
            message!("the leader has no certified snapshot to send it, because {why}"; why = why)
        }
        None if status.applied < status.committed => {
            "it has entries that it hasn't applied; unless it is sealing a large epoch, check its log and its disk".into()
        }
        None => "no entries arrive; unless it is receiving a large snapshot, check its log, its disk, the MTU of its path to the leader, \
                 and that it is a member that the leader reaches".into(),
    };
    let committed = all.iter().map(|other| other.committed).max();
    let what = format!(
        "is stuck at entry {} of {}",
        status.applied,
        committed.unwrap_or(0)
    );
    Problem::new(node, Kind::Unavailable, &what, remedy)
}

/// Formats a clock offset, as in `3.0 days behind`.
fn offset(ms: i64) -> String {
    format!("{} {}", span(ms), if ms > 0 { "ahead of" } else { "behind" })
}

/// The magnitude of a duration, to a tenth of its unit.
pub fn span(ms: i64) -> String {
    let ms = ms.unsigned_abs();
    let units = [(86_400_000, "days"), (3_600_000, "h"), (60_000, "min")];
    let (unit, name) = units
        .into_iter()
        .find(|(unit, _)| ms >= 2 * unit)
        .unwrap_or((1_000, "s"));
    let tenths = (ms + unit / 20) / (unit / 10);
    format!("{} {name}", formatting::decimal(tenths.into(), 1))
}

#[cfg(test)]
mod tests {
    use phrases::{Only, Says as _, phrase};
    use serde_json::{Value, json};

    use super::*;
    use crate::status::example_status;

    fn healthy() -> Vec<Value> {
        let members: Vec<Value> = (1..=3)
            .map(|node| json!({"node": node, "key": format!("k{node}"), "peer": null, "too_old": false, "unreachable": null}))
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

    fn parsed(statuses: &[Value]) -> Vec<Status> {
        statuses.iter().map(example_status).collect()
    }

    fn texts(statuses: &[Value], stuck: &[u64]) -> String {
        let problems = find(&Vec::from_iter(&parsed(statuses)), &[], stuck, &[]);
        let texts: Vec<String> = problems.into_iter().map(|problem| problem.text).collect();
        texts.join("\n")
    }

    #[test]
    fn an_idle_cluster_is_no_problem() {
        assert_eq!(texts(&healthy(), &[]), "");
    }

    #[test]
    fn an_overdue_epoch_is_reported_also_if_the_leader_is_not_set_to_seal() {
        let mut statuses = healthy();
        statuses[1]["overdue_epoch"] = json!(7);
        assert!(texts(&statuses, &[]).says_first(phrase!("Node 2 reports that epoch 7 is overdue")));
    }

    #[test]
    fn a_pin_is_advised_only_for_a_registered_key_on_a_broken_link() {
        let mut statuses = healthy();
        statuses[2]["unknown_keys"] = json!([{"node": 1, "key": "k1"}]);
        assert_eq!(texts(&statuses, &[]), "");
        statuses[0]["members"][2]["unreachable"] = json!("refused");
        assert!(texts(&statuses, &[]).says(phrase!("add public_key = \"k1\"")));
        assert_eq!(texts(&statuses, &[3]), texts(&statuses, &[]));
        statuses[2]["unknown_keys"][0]["key"] = json!("other");
        assert!(texts(&statuses, &[]).says(phrase!("neither registered nor pinned")));
    }

    #[test]
    fn a_wrong_key_is_named_before_the_first_election() {
        let new = |node: u64| json!({"node": node, "leader": null, "applied": 0, "committed": 0, "voters": [], "members": [], "missing": ["a leader"]});
        let mut statuses = [new(1), new(3)];
        statuses[0]["unknown_keys"] = json!([{"node": 3, "key": "wrong"}]);
        assert!(texts(&statuses, &[]).says_first(phrase!(
            "Node 1 refuses the key wrong of node 3, which is not the one in its genesis"
        )));
        let parsed = parsed(&statuses);
        assert!(
            parsed
                .iter()
                .all(|status| unknown_keys::explain(status, &Vec::from_iter(&parsed)))
        );
    }

    #[test]
    fn a_revoked_key_is_blamed_instead_of_the_network() {
        let mut statuses = healthy();
        statuses[2]["key"]["x"] = json!("old");
        statuses[2]["applied"] = json!(4);
        for status in &mut statuses[..2] {
            status["members"][2]["unreachable"] = json!("refused");
        }
        let found = texts(&statuses, &[3]);
        assert!(
            found.says_first(phrase!("Node 3 signs with a key that isn't the registered one"))
                && !found.contains("network"),
            "{found}"
        );
        let parsed = parsed(&statuses);
        let separate = |pair| unknown_keys::separate(pair, &Vec::from_iter(&parsed));
        assert!(separate([1, 3]) && !separate([1, 2]));
    }

    #[test]
    fn a_hung_disk_is_one_problem_whether_or_not_the_node_is_behind() {
        let mut statuses = healthy();
        statuses[2]["disk_wait_ms"] = json!(7_500);
        statuses[2]["disk_hung"] = json!(true);
        assert!(texts(&statuses, &[]).says_first(phrase!("Node 3 has waited 7.5 s for its disk")));
        assert_eq!(texts(&statuses, &[3]), texts(&statuses, &[]));
    }

    #[test]
    fn a_lagging_node_causes_no_advice_on_rules_or_sealing() {
        let mut statuses = healthy();
        statuses[0]["rules"] = json!({"in_force": 1, "newest": 3, "unknown_to": []});
        statuses[0]["seal"]["auto"] = json!(true);
        assert!(newer_rules(&[&example_status(&statuses[0])]).is_some_and(|rules| rules.newest == 3));
        assert!(texts(&statuses, &[]).contains("[seal]"));

        statuses[1]["rules"] = json!({"in_force": 3, "newest": 3, "unknown_to": []});
        statuses[2]["rules"] = statuses[1]["rules"].clone();
        assert_eq!(newer_rules(&Vec::from_iter(&parsed(&statuses))), None);
        assert!(!texts(&statuses, &[1]).contains("[seal]"));

        statuses[0]["applied"] = json!(0);
        assert_eq!(newer_rules(&[&example_status(&statuses[0])]), None);
        assert_eq!(texts(&statuses, &[]), "");
    }

    #[test]
    fn lag_and_skew_are_shown_and_large_values_are_problems() {
        let mut statuses = healthy();
        statuses[1]["time"]["skew_ms"] = json!(-3 * 86_400_000);
        assert_eq!(
            time(&Vec::from_iter(&parsed(&statuses))).expect("it is known"),
            Only(phrase!(
                "The ledger's time is 19.0 s behind the majority's clocks. Clock skew: node 1 +0.0 s, node 2 -3.0 days, node 3 +0.0 s."
            ))
        );
        assert!(texts(&statuses, &[]).says_first(phrase!("Node 2 has a clock that is 3.0 days behind")));
        for (lag_ms, part) in [
            (7_200_000, phrase!("2.0 h behind")),
            (7_200_000, phrase!("the leader reaches this node")),
            (-61_000, phrase!("stands still")),
        ] {
            statuses[0]["time"] = json!({"lag_ms": lag_ms, "skew_ms": null, "jump_blocked_by": []});
            assert!(texts(&statuses, &[]).says(part), "{part}");
        }
    }

    #[test]
    fn a_stuck_nodes_remedy_depends_on_the_cause_and_has_no_control_characters() {
        let mut statuses = healthy();
        statuses[2]["applied"] = json!(4);
        assert!(
            texts(&statuses, &[3]).says_first(phrase!("Node 3 is stuck at entry 4 of 9: it has entries"))
        );
        statuses[2]["committed"] = json!(4);
        assert!(texts(&statuses, &[3]).says(phrase!("no entries arrive")));
        statuses[0]["members"][2]["unreachable"] = json!("refused\u{1b}[2J");
        assert!(texts(&statuses, &[3]).says(phrase!("the leader reports \"refused [2J\"")));
    }
}
