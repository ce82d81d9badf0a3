//! A local cluster in the background: `up --detach`, `down`, and nodes that come and go.

use std::fs::{self, File};
use std::net::TcpStream;
use std::process::Stdio;

use config::Cluster;
use local_cluster::{NodeAddresses, read_log};
use phrases::{Says as _, phrase};
use rustix::process::{FlockType, Signal, fcntl_getlk, kill_process};
use serde_json::{Value, json};

use super::up::UpDirectory;
use crate::common::cluster::SOON;
use crate::common::eventually;
use crate::common::http::Request;

/// A directory in which no detached `up` outlives the test.
struct Lab(UpDirectory);

impl Drop for Lab {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("--- up.log\n{}", read_log(&self.0.path("data/up.log")));
        }
        self.0.run_inside("down --data data");
    }
}

impl Lab {
    fn with_nodes(count: u64) -> Lab {
        Lab(UpDirectory::with_nodes(count))
    }

    /// Returns what the command has printed, which must end with this code.
    #[track_caller]
    fn ends(&self, code: i32, line: &str) -> String {
        let output = self.0.run_inside(line);
        assert_eq!(output.code, code, "{line}: {}", output.text());
        output.text()
    }

    #[track_caller]
    fn ok(&self, line: &str) -> String {
        self.ends(0, line)
    }

    #[track_caller]
    fn json(&self, line: &str) -> Value {
        let output = self.0.run_inside(line);
        assert_eq!(output.code, 0, "{line}: {}", output.text());
        output.parse().json
    }

    fn cluster(&self, file: &str) -> Cluster {
        Cluster::read(&self.0.path(file)).expect("a cluster file")
    }

    /// The nodes whose disks some process holds.
    fn running(&self) -> Vec<u64> {
        let is_running = |node: &u64| {
            let lock = File::open(self.0.path(&format!("data/node-{node}/disk/lock")));
            lock.is_ok_and(|lock| lock.try_lock_shared().is_err())
        };
        (1..10).filter(is_running).collect()
    }

    fn kill_up(&self) {
        let file = File::open(self.0.path("data/up.lock")).expect("the lock file");
        let lock = fcntl_getlk(&file, &FlockType::WriteLock.into()).expect("its state");
        let process = lock.and_then(|lock| lock.pid).expect("a running up");
        kill_process(process, Signal::KILL).expect("the signal is sent");
    }

    #[track_caller]
    fn await_log(&self, line: &str) {
        eventually(line, SOON, || {
            read_log(&self.0.path("data/up.log")).says(line).then_some(())
        });
    }
}

#[test]
fn no_node_outlives_down_or_a_killed_up_and_the_next_up_works() {
    let lab = Lab::with_nodes(3);
    let said = lab.ok("up --detach --no-demo --epoch 5s");
    assert!(said.contains("data/up.log"), "{said}");
    assert_eq!(lab.running(), [1, 2, 3]);
    assert_eq!(lab.cluster("data/nodes.toml").epoch_ms, 5_000);
    lab.ok("book ann --drawn 600Wh --at 7 --seal");

    lab.ends(2, "up --detach");
    assert!(
        !lab.0.path("data/up.old").exists(),
        "the running one keeps its log"
    );

    lab.ok("down");
    assert!(lab.running().is_empty());
    lab.ok("down");
    let said = lab.ends(2, "up --detach --epoch 1m");
    assert!(said.says(phrase!("founded with epochs of 5s")), "{said}");
    assert!(!lab.0.path("data/up.old").exists(), "a refusal keeps the log");

    lab.ok("up --detach --no-demo");
    lab.kill_up();
    eventually("the nodes end with their parent", SOON, || {
        lab.running().is_empty().then_some(())
    });

    lab.ok("up --detach --no-demo --epoch 5s");
    let said = lab.ok("status --wait");
    assert!(said.says(phrase!("are the same on nodes 1, 2 and 3.")), "{said}");
}

#[test]
fn a_cluster_that_is_not_ready_is_not_left_in_the_background() {
    let lab = Lab::with_nodes(2);
    lab.ok("keys init");
    fs::write(lab.0.path("data/node-2/node.key"), "no key").expect("writable");

    let starter = lab.0.start_inside("up --detach --no-demo");
    eventually("node 1 runs", SOON, || (lab.running() == [1]).then_some(()));
    drop(starter);
    eventually("it ends with the command that waited", SOON, || {
        let is_over = !local_cluster::up_lock::is_held(&lab.0.path("data"));
        is_over.then_some(())
    });
    assert!(lab.running().is_empty());

    fs::write(lab.0.path("data/node-1/node.key"), "no key").expect("writable");
    let said = lab.ends(4, "up --detach --no-demo");
    assert!(
        said.contains("node.key") && said.contains("data/up.log"),
        "{said}"
    );
}

#[test]
fn down_stops_an_up_in_another_terminal_and_deletes_only_when_told_which() {
    let lab = Lab::with_nodes(1);
    lab.ok("keys init --data other");
    let mut up = lab.0.start_inside("up --demo-epochs 2");
    let screen = up.lines_until(phrase!("Ctrl-C stops the nodes"));
    let from_address = screen
        .iter()
        .skip_while(|line| !line.says(phrase!("in a browser")));
    assert!((20..30).contains(&from_address.count()), "{screen:#?}");
    lab.ok("member snapshot --id 1");

    let said = lab.ends(2, "down --delete --yes");
    assert!(said.contains("down --delete --data other"), "{said}");
    lab.ends(2, "down --delete --data data");
    assert_eq!(lab.running(), [1]);

    lab.ok("down --delete --data data --yes");
    assert!(up.exit_status().success());
    assert!(!lab.0.path("data").exists(), "it knows all files of a cluster");
    lab.ok("down --delete --data data --yes");
    assert!(lab.0.path("other/genesis.json").exists());
}

#[test]
fn a_production_cluster_is_stopped_but_neither_deleted_nor_extended() {
    let lab = Lab(UpDirectory::in_production());
    lab.ok("up --detach --no-demo");
    lab.ends(2, "member add");
    lab.ends(1, "down --delete --yes");
    assert_eq!(lab.running(), [1, 2, 3]);

    lab.ok("down");
    assert!(lab.running().is_empty());
}

#[test]
fn nodes_come_and_go_and_everything_follows() {
    let lab = Lab::with_nodes(2);
    let users_file = lab.cluster("cluster.toml");
    lab.ok("up --detach --no-demo");
    lab.ok("book ann --drawn 600Wh --at 7 --seal");

    let added = lab.json("member add --json");
    assert_eq!(added["node"], 3);
    assert_eq!(lab.json("member list --json")["voters"], json!([1, 2, 3]));
    let said = lab.ok("status --wait");
    assert!(said.says(phrase!("are the same on nodes 1, 2 and 3.")), "{said}");
    lab.await_log(phrase!("Node 3 has joined"));

    // The page shows what this action lists.
    let survey = Request::post(&lab.0.api(1), "cluster.nodes", &json!({}));
    assert_eq!(survey.outcome().ok()["nodes"][2]["api"], added["api"]);

    // Only the node that dials can block a single link, so the older ones must know the new one.
    lab.ok("member lead --id 1");
    lab.ok("break cut 1 3");
    lab.ok("break cut 2 3");
    lab.ok("book ann --drawn 900Wh --at 7 --seal");
    let newest_block = |api: &str| {
        let status = Request::get(api, "/api/cluster/status")
            .send()
            .expect("an answer");
        status.body["newest_block"]["index"].as_u64().expect("a block")
    };
    let newest = newest_block(&lab.0.api(1)).max(newest_block(&lab.0.api(2)));
    assert!(newest_block(added["api"].as_str().expect("an address")) < newest);
    lab.ok("break mend");

    for founder in [1, 2] {
        lab.ok("status --wait");
        lab.ok(&format!("member remove --id {founder}"));
        assert!(TcpStream::connect(lab.0.api(founder)).is_err());
    }
    lab.ok("member remove --id 2");
    lab.ends(1, "member remove --id 9");
    lab.await_log(phrase!("Node 2 has left"));
    assert_eq!(lab.running(), [3]);
    assert_eq!(lab.cluster("cluster.toml"), users_file);

    // One of two voters is no quorum, so only the admin can link the last one to the genesis.
    lab.ok("book ann --drawn 700Wh --at 8 --seal");
    lab.ok("bill ann --at 8 --wait --timeout 60 --out ann");
    lab.ok("verify ann.proof.json --genesis data/genesis.json");

    for up in ["up", "up --cluster cluster.toml"] {
        lab.ok("down");
        lab.ok(&format!("{up} --detach --no-demo"));
        assert_eq!(lab.running(), [3]);
        lab.ok("status --wait");
    }
    lab.ok("down --delete --yes");
    assert!(!lab.0.path("data").exists());
}

#[test]
fn an_interrupted_addition_is_finished_or_undone() {
    let lab = Lab::with_nodes(1);
    lab.ok("up --detach --no-demo");
    let interrupt = |node: u64| {
        let _adding = lab.0.start_inside("member add");
        eventually("the node is listed", SOON, || {
            let copy = Cluster::read(&lab.0.path("data/nodes.toml")).ok()?;
            copy.node(node).map(drop)
        });
    };

    interrupt(2);
    lab.ok("member remove --id 2");
    assert_eq!(lab.running(), [1]);

    interrupt(3);
    lab.ok("down");
    lab.ok("up --detach --no-demo");
    // If this thread has stalled, the addition was complete before the interruption.
    if lab.0.path("data/node-3/joining").exists() {
        assert_eq!(lab.json("member add --json")["node"], 3);
    }
    assert_eq!(lab.json("member list --json")["voters"], json!([1, 3]));
}

#[test]
fn a_member_that_up_did_not_start_is_explained_and_hides_no_fault() {
    let lab = Lab::with_nodes(2);
    lab.ok("up --detach --no-demo");

    let NodeAddresses { api, peer, .. } = NodeAddresses::free(3).expect("free ports");
    let file = lab.0.path("cluster.toml");
    let text = fs::read_to_string(&file).expect("the cluster file");
    let section = format!("[[node]]\nid = 3\napi = \"{api}\"\npeer = \"{peer}\"\ngenesis = false\n");
    fs::write(file, text + &section).expect("an edit");
    let printed = lab.0.run_inside("keys new --id 3").stdout;
    let key = printed.split_whitespace().nth(3).expect("its public key");
    lab.ok(&format!("member add --id 3 --peer {peer} --key={key}"));

    let mut command = lab.0.inside("node --id 3 --until-stdin-ends");
    let node = command.stdin(Stdio::piped()).stderr(Stdio::null()).spawn();
    let mut node = node.expect("the binary runs");
    lab.ok("status --wait");
    lab.ok("member promote --id 3");

    let said = lab.ends(1, "break partition 3");
    assert!(
        said.says(phrase!("didn't start it")) && said.contains("member remove --id 3"),
        "{said}"
    );
    lab.ok("break cut 2");
    let said = lab.ends(3, "status");
    assert!(said.says(phrase!("Node 2 has injected faults (cut)")), "{said}");

    let said = lab.ends(1, "down --delete --yes");
    assert!(said.says(phrase!("node 3 still uses")), "{said}");
    assert!(lab.0.path("data/node-1/node.key").exists());

    // This closes its standard input.
    node.wait().expect("it ends");
}
