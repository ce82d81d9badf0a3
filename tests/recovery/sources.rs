//! Restores production clusters of each shape from each kind of source, with default options. Every attempt
//! keeps the seal that was confirmed last, or stops.

use std::fs;
use std::path::PathBuf;

use local_cluster::{NodeAddresses, cluster_file, free_address};
use phrases::{Says as _, phrase};

use super::*;
use crate::common::parties::Party;

#[derive(Clone, Copy, Debug)]
enum Source {
    /// An early backup of node 2, whose disk is lost.
    Backup,
    /// The disk of node 3, which has everything. The others are lost.
    Survivor,
    /// The disk of node 1, which has missed the last seal.
    LaggingSurvivor,
    /// Early copies of all nodes, which are simply started.
    PlainCopy,
    /// The keys and the genesis, with which the nodes are simply started.
    KeysAlone,
}

/// The words with which each attempt must stop, unless it keeps everything.
fn attempts() -> [(Source, Option<[&'static str; 2]>); 5] {
    [
        (
            Source::Backup,
            Some(["lost-actions: ", phrase!("Book 2 kWh drawn by flat")]),
        ),
        (Source::Survivor, None),
        (
            Source::LaggingSurvivor,
            Some(["lost-actions: ", "data/node-3/disk"]),
        ),
        (
            Source::PlainCopy,
            Some([phrase!("stopped for good"), "node-2/disk/copy"]),
        ),
        (
            Source::KeysAlone,
            Some(["gridseal recover", "--accept new-cluster"]),
        ),
    ]
}

const EARLY: &str = "2024-06-01T12:00";
const LATE: &str = "2024-06-01T12:15";

/// The hosts of nodes 1 to 3, whose folders are in `hosts`. Those of one operator share a folder.
struct Site {
    nodes: [Party; 3],
    dir: tempfile::TempDir,
}

fn run_line(host: &Party, line: &str) -> Output {
    host.run(&Vec::from_iter(line.split(' ')))
}

#[track_caller]
fn ok(host: &Party, line: &str) -> String {
    host.ok(&Vec::from_iter(line.split(' ')))
}

impl Site {
    fn with_folders(names: [&str; 3]) -> Site {
        let dir = tempfile::tempdir().expect("a directory");
        let nodes =
            [0, 1, 2].map(|place| Party::new(dir.path().join("hosts").join(names[place]), place as u64 + 1));
        Site { nodes, dir }
    }

    fn of_one_operator() -> Site {
        let site = Site::with_folders(["coop"; 3]);
        let addresses = [1, 2, 3].map(|id| NodeAddresses::free(id).expect("free ports"));
        let text = cluster_file(900_000, false, &addresses);
        fs::write(site.nodes[0].dir.join("cluster.toml"), text).expect("the cluster file");
        ok(&site.nodes[0], "keys init");
        site
    }

    /// Node 2 is reachable, and the others have cards with this option.
    fn of_parties(others: &str) -> Site {
        let names = ["barn", "coop", "villa"];
        let site = Site::with_folders(names);
        for (host, name) in site.nodes.iter().zip(names) {
            let address = if host.id == 2 { "--host 127.0.0.1" } else { others };
            let [api, peer] =
                [(); 2].map(|()| free_address().expect("a free port").replace("127.0.0.1:", ""));
            let card = ok(
                host,
                &format!("keys card --name {name} {address} --api-port {api} --peer-port {peer}"),
            );
            fs::write(host.dir.join(format!("../{name}.card")), card).expect("the card");
        }
        for host in &site.nodes {
            ok(host, "keys genesis ../barn.card ../coop.card ../villa.card");
        }
        site
    }

    fn node(&self, id: usize) -> &Party {
        &self.nodes[id - 1]
    }

    fn is_joint(&self) -> bool {
        self.node(1).dir != self.node(2).dir
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn start(&mut self) {
        self.nodes.iter_mut().for_each(Party::spawn);
    }

    fn stop(&mut self) {
        self.nodes.iter_mut().for_each(Party::kill9);
    }

    /// Replaces all hosts' folders with a copy that was saved under this name.
    fn go_back_to(&self, name: &str) {
        fs::remove_dir_all(self.path("hosts")).expect("the hosts");
        copy(&self.path(name), &self.path("hosts"));
    }

    fn delete(&self, id: usize, folder: &str) {
        fs::remove_dir_all(self.node(id).dir.join(format!("data/node-{id}/{folder}"))).expect(folder);
    }

    fn seal(&self, at: &str, energy: &str) -> Value {
        ok(
            self.node(2),
            &format!("book flat --drawn {energy} --at {at} --seal --key work.key"),
        );
        self.proof(at)
    }

    fn proof(&self, at: &str) -> Value {
        let line = format!("call balancing.proof assetId=flat epoch={at} --key work.key");
        eventually("the seal is certified", SOON, || {
            let Output { code, stdout, .. } = run_line(self.node(2), &line);
            (code == 0).then(|| serde_json::from_str(&stdout).expect("a proof"))
        })
    }

    /// Saves the states `early` and `late`. Returns the proof of the seal that only nodes 2 and 3 of `late` have.
    fn run_for_a_while(&mut self) -> Value {
        self.start();
        ok(self.node(2), "status --wait");
        let key = ok(self.node(2), "keys new work.key");
        let admins = if self.is_joint() { 2 } else { 1 };
        for admin in &self.nodes[..admins] {
            ok(
                admin,
                &format!("role grant operator,metering --to {} --on *", key.trim()),
            );
        }
        self.seal(EARLY, "1kWh");
        ok(self.node(2), "backup backup");
        self.stop();
        copy(&self.path("hosts"), &self.path("early"));

        self.nodes[1..].iter_mut().for_each(Party::spawn);
        eventually("nodes 2 and 3 have a leader", SOON, || {
            run_line(self.node(2), "member list")
                .stdout
                .contains("leads")
                .then_some(())
        });
        let proof = self.seal(LATE, "2kWh");
        self.stop();
        copy(&self.path("hosts"), &self.path("late"));
        proof
    }

    /// Recovers on the host of node `id`, and starts all nodes. The error is the output of a step that stopped.
    fn recover(&mut self, id: usize, from: &str, signer: usize) -> Result<(), Output> {
        let step = |host: &Party, line: &str| {
            let output = run_line(host, line);
            if output.code == 0 { Ok(()) } else { Err(output) }
        };
        let host = self.node(id);
        let recover = format!("recover --from {from} --yes");
        step(host, &recover)?;

        if self.is_joint() {
            let request = host.dir.join("data/recovery.json");
            fs::copy(&request, self.path("hosts/recovery.json")).expect("the request");
            step(self.node(signer), "recover --sign ../recovery.json --yes")?;
            step(host, &format!("{recover} --signed ../recovery.json"))?;
            for other in self.nodes.iter().filter(|other| other.id != host.id) {
                copy(&host.dir.join("data/generation.json"), &other.dir.join("data"));
            }
        }
        self.start();
        Ok(())
    }

    /// Starts all nodes. The error is the status of a cluster that has no leader after the usual time.
    fn start_as_they_are(&mut self) -> Result<(), Output> {
        self.start();
        eventually("node 2 responds", SOON, || {
            run_line(self.node(2), "status")
                .stdout
                .says(phrase!("Note: node 2"))
                .then_some(())
        });
        let status = run_line(self.node(2), "status");
        if status.code == 0 { Ok(()) } else { Err(status) }
    }

    fn attempt(&mut self, source: Source) -> Result<(), Output> {
        self.go_back_to("late");
        match source {
            Source::Backup => {
                self.delete(2, "disk");
                self.recover(2, "backup", 3)
            }
            Source::Survivor => {
                self.delete(1, "disk");
                self.delete(2, "disk");
                self.recover(3, "data/node-3", 2)
            }
            Source::LaggingSurvivor => self.recover(1, "data/node-1", 3),
            Source::PlainCopy => {
                self.go_back_to("early");
                self.start_as_they_are()
            }
            Source::KeysAlone => {
                for id in 1..=3 {
                    self.delete(id, "disk");
                    self.delete(id, "has-run");
                }
                self.start_as_they_are()
            }
        }
    }

    fn check_each_source(mut self) {
        let confirmed = self.run_for_a_while();
        for (source, refusal) in attempts() {
            println!("Restoring from {source:?}");
            match (self.attempt(source), refusal) {
                (Ok(()), None) => self.assert_keeps(&confirmed),
                (Err(output), Some(words)) => {
                    let waits = matches!(source, Source::PlainCopy | Source::KeysAlone);
                    assert_says(output, if waits { 3 } else { 1 }, &words);
                    assert!(
                        self.nodes
                            .iter()
                            .all(|host| !host.dir.join("data/generation.json").exists())
                    );
                }
                (outcome, _) => panic!("{source:?}: {:?}", outcome.map_err(|output| output.text())),
            }
            self.stop();
        }
    }

    /// The running cluster has this seal, and its proofs contradict none from before.
    fn assert_keeps(&self, confirmed: &Value) {
        let host = self.node(2);
        ok(host, "status --wait");
        let current = self.proof(LATE);
        assert_eq!(current["seal"], confirmed["seal"]);

        let new = self.seal("2024-06-01T12:30", "5kWh");
        fs::write(
            host.dir.join("proofs.ndjson"),
            format!("{confirmed}\n{current}\n{new}\n"),
        )
        .expect("written");
        let verdict = run_line(host, "verify proofs.ndjson --genesis data/genesis.json");
        assert_says(verdict, 0, &[phrase!("all 3 seals")]);
    }
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_one_operator_loses_nothing_from_any_source() {
    Site::of_one_operator().check_each_source();
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_three_parties_lose_nothing_from_any_source() {
    Site::of_parties("--host 127.0.0.1").check_each_source();
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_server_with_homes_loses_nothing_from_any_source() {
    Site::of_parties("--dial-out").check_each_source();
}
