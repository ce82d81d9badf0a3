//! `status` and the admin commands during elections. Scripted nodes produce the exact sequences that real
//! ones produce only sometimes.

use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::sync::{Arc, Mutex};

use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use crate::common::cluster::SOON;
use crate::common::{Output, Plan, eventually, gridseal};

/// The status of a healthy node in a cluster of three.
const STATUS: &str = include_str!("../../node/core/protocol/src/response/node/minimal_status.json");

/// The state that scripted nodes share.
#[derive(Default)]
struct Script {
    leader: u64,
    term: u64,
    /// The number of linearizable reads that fail before a majority confirms the leader.
    failing_reads: u32,
    /// The remaining responses to admin commands, each with the leader that is elected afterwards, if any.
    orders: Vec<((u16, Value), Option<u64>)>,
    /// A field that is left out of the status.
    omitted: &'static str,
}

fn error(status: u16, code: &str) -> (u16, Value) {
    (status, json!({"error": {"code": code, "message": "scripted"}}))
}

impl Script {
    fn respond(&mut self, node: u64, path: &str) -> (u16, Value) {
        match path {
            "/api/cluster/status" => {
                let mut status: Value = serde_json::from_str(STATUS).expect("JSON");
                status["node"] = json!(node);
                status["leader"] = json!(self.leader);
                status["term"] = json!(self.term);
                status["unknown_field"] = json!(7);
                status.as_object_mut().expect("an object").remove(self.omitted);
                (200, status)
            }
            "/api/cluster/voters" if self.failing_reads > 0 => {
                self.failing_reads -= 1;
                error(503, "no_leader")
            }
            "/api/cluster/voters" => (200, json!([])),
            "/api/cluster/order" => {
                assert_eq!(
                    (node, self.failing_reads),
                    (self.leader, 0),
                    "only a confirmed leader gets the command"
                );
                let (response, elected) = self.orders.remove(0);
                if let Some(leader) = elected {
                    (self.leader, self.term, self.failing_reads) = (leader, self.term + 1, 1);
                }
                response
            }
            _ => error(404, "unknown_action"),
        }
    }

    /// Runs a command against three nodes, of which node 1 leads at first. Checks that all scripted responses
    /// were used.
    fn run(self, arguments: &[&str]) -> Output {
        let script = Arc::new(Mutex::new(Script { leader: 1, ..self }));
        let nodes = [1, 2, 3].map(|node| format!("--node={}", serve(node, Arc::clone(&script))));
        let result = gridseal(&[arguments, &nodes.each_ref().map(String::as_str)].concat());
        assert!(
            script.lock().expect("no node panicked").orders.is_empty(),
            "{result:?}"
        );
        result
    }
}

/// Starts a scripted node, and returns its address.
fn serve(node: u64, script: Arc<Mutex<Script>>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = listener.local_addr().expect("an address").to_string();
    std::thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let mut line = String::new();
            let _ = BufReader::new(&client).read_line(&mut line);
            let Some(path) = line.split([' ', '?']).nth(1) else {
                continue;
            };
            let (status, body) = script.lock().expect("no node panicked").respond(node, path);
            let length = body.to_string().len();
            let response = format!(
                "HTTP/1.1 {status} X\r\nconnection: close\r\ngridseal-now: 1000\r\ncontent-type: application/json\r\n\
                 content-length: {length}\r\n\r\n{body}"
            );
            let _ = client.write_all(response.as_bytes());
            // Closing with unread data would reset the connection.
            let _ = io::copy(&mut client, &mut io::sink());
        }
    });
    address
}

#[test]
fn status_succeeds_only_once_a_majority_confirms_the_leader() {
    let status = |failing_reads| {
        Script {
            failing_reads,
            ..Script::default()
        }
        .run(&["status", "--json"])
    };
    let Output { code, stdout, stderr } = status(u32::MAX);
    assert!(
        code == 3 && stdout.says(phrase!("no leader that a majority has confirmed")),
        "{code} {stdout}{stderr}"
    );
    let Output { code, stdout, stderr } = status(1);
    assert!(
        code == 0 && stdout.contains("unknown_field"),
        "{code} {stdout}{stderr}"
    );
}

#[test]
fn a_status_without_a_required_field_is_a_problem() {
    for omitted in ["alarms", "leader", "applied"] {
        let Output { code, stdout, stderr } = Script {
            omitted,
            ..Script::default()
        }
        .run(&["status"]);
        assert!(
            code == 3 && stdout.contains("unreadable") && stderr.contains(omitted),
            "{code} {stdout}{stderr}"
        );
    }
}

#[test]
fn commands_say_that_a_node_before_release_0_13_is_too_old() {
    let keys = Plan::nodes(3).prepare();
    let data = keys.data();
    for command in [&["status"][..], &["member", "list", "--data", &data]] {
        // The status of an older release is valid JSON that lacks a field.
        let script = Script {
            omitted: "last_entry",
            ..Script::default()
        };
        let Output { code, stderr, .. } = script.run(command);
        assert!(
            code != 0 && stderr.says(phrase!("must run release 0.13.0 or later")),
            "{command:?}: {code} {stderr}"
        );
    }
}

#[test]
fn a_transfer_is_retried_after_an_election_but_not_after_a_refusal() {
    let keys = Plan::nodes(3).prepare();
    let won_by = |leader| ((200, json!({"leader": leader})), Some(leader));
    for (orders, expected) in [
        (vec![(error(409, "not_leader"), Some(2)), won_by(3)], 0),
        (vec![(error(409, "expired"), None), won_by(3)], 0),
        (vec![(error(504, "outcome_unknown"), Some(3))], 0),
        (vec![(error(409, "impossible"), None)], 1),
        (vec![won_by(2), won_by(1), won_by(2)], 1),
        (vec![(error(504, "outcome_unknown"), Some(1)); 3], 3),
    ] {
        let case = format!("{orders:?}");
        let script = Script {
            failing_reads: 2,
            orders,
            ..Script::default()
        };
        let Output { code, stdout, stderr } =
            script.run(&["member", "lead", "--id", "3", "--data", &keys.data()]);
        assert_eq!(
            (code, stdout == "node 3 leads\n"),
            (expected, expected == 0),
            "{case}: {stdout}{stderr}"
        );
    }
}

#[test]
fn admin_commands_wait_for_the_first_election_and_for_one_after_a_restart() {
    let mut cluster = Plan::nodes(2).prepare();
    let (file, data, peer) = (cluster.file(), cluster.data(), cluster.peer(2));
    for command in [
        &["rules", "adopt", "6"][..],
        &["member", "lead", "--id", "2"],
        &["member", "address", "--id", "2", "--peer", &peer],
    ] {
        cluster.spawn(1);
        eventually("node 1 responds", SOON, || cluster.status(1));
        let Output { code, stdout, stderr } = std::thread::scope(|scope| {
            let running =
                scope.spawn(|| gridseal(&[command, &["--cluster", &file, "--data", &data]].concat()));
            eventually("node 1 finds no majority", SOON, || {
                (cluster.status(1)?["majority"] == false).then_some(())
            });
            cluster.spawn(2);
            running.join().expect("the command runs")
        });
        assert_eq!(code, 0, "{command:?}: {stdout}{stderr}");
        [1, 2].into_iter().for_each(|id| cluster.kill9(id));
    }
}
