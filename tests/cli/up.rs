//! `gridseal up`: the demonstration, a second start, and a crash in the middle.

use std::fs::File;
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};

use crate::common::cluster::SOON;
use crate::common::http::Request;
use crate::common::quiet::Counted;
use crate::common::{Output, eventually, gridseal};
use local_cluster::{NodeAddresses, cluster_file, read_log};
use phrases::{Says as _, phrase};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;

/// The standard error of the last `up` that was left running.
const ERRORS: &str = "up.errors";

/// A directory with a cluster file on free ports, of three nodes by default.
pub struct UpDirectory {
    dir: tempfile::TempDir,
    apis: Vec<String>,
    _counted: Counted,
}

impl UpDirectory {
    pub fn new() -> Self {
        Self::with_nodes(3)
    }

    pub fn with_nodes(count: u64) -> Self {
        Self::with(count, true)
    }

    /// With a cluster that takes only what its clients have signed.
    pub fn in_production() -> Self {
        Self::with(3, false)
    }

    /// Where a node takes calls.
    pub fn api(&self, node: usize) -> String {
        self.apis[node - 1].clone()
    }

    fn with(count: u64, development: bool) -> Self {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let nodes = Vec::from_iter((1..=count).map(|id| NodeAddresses::free(id).expect("free ports")));
        let text = cluster_file(900_000, development, &nodes);
        let apis = nodes.into_iter().map(|node| node.api).collect();
        std::fs::write(dir.path().join("cluster.toml"), text).expect("the cluster file");
        Self {
            dir,
            apis,
            _counted: Counted::begin(),
        }
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn arguments(&self, more: &[&str]) -> Vec<String> {
        let path = |name: &str| self.path(name).display().to_string();
        let mut all: Vec<String> = vec!["up".to_owned(), "--cluster".to_owned(), path("cluster.toml")];
        all.extend(["--data".to_owned(), path("data")]);
        all.extend(more.iter().map(|&argument| argument.to_owned()));
        all
    }

    /// Runs `up` to its end.
    pub fn up(&self, more: &[&str]) -> Output {
        let arguments = self.arguments(more);
        gridseal(&arguments.iter().map(String::as_str).collect::<Vec<_>>())
    }

    /// Starts `up` and leaves it running.
    pub fn start(&self, more: &[&str]) -> UpProcess {
        self.start_with(more, File::create(self.path(ERRORS)).expect("a file").into())
    }

    pub fn start_with(&self, more: &[&str], stderr: Stdio) -> UpProcess {
        let child = crate::common::program()
            .args(self.arguments(more))
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(stderr)
            .spawn()
            .expect("the binary runs");
        UpProcess(child)
    }

    /// The binary in this directory, with only the words of `line` as its arguments.
    pub fn inside(&self, line: &str) -> Command {
        let mut command = crate::common::program();
        command
            .args(line.split(' '))
            .current_dir(self.dir.path())
            .stdin(Stdio::null());
        command
    }

    /// Starts a command in this directory, and leaves it running.
    pub fn start_inside(&self, line: &str) -> UpProcess {
        let errors = File::create(self.path(ERRORS)).expect("a file");
        let child = self.inside(line).stdout(Stdio::piped()).stderr(errors).spawn();
        UpProcess(child.expect("the binary runs"))
    }

    /// Runs a command in this directory.
    pub fn run_inside(&self, line: &str) -> Output {
        self.inside(line).output().expect("the binary runs").into()
    }

    /// Kills `up` with -9, and waits until its nodes have ended by themselves.
    pub fn kill(&self, up: UpProcess) {
        drop(up);
        eventually("the nodes end with their parent", SOON, || {
            self.nobody_answers().then_some(())
        });
    }

    fn nobody_answers(&self) -> bool {
        self.apis
            .iter()
            .all(|api| std::net::TcpStream::connect(api).is_err())
    }
}

impl Drop for UpDirectory {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("--- up, standard error\n{}", read_log(&self.path(ERRORS)));
        }
    }
}

/// `up`, killed when the test ends; its nodes then end by themselves.
pub struct UpProcess(Child);

impl Drop for UpProcess {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl UpProcess {
    /// Reads what it prints until a line contains `text`.
    pub fn until(&mut self, text: &str) {
        self.lines_until(text);
    }

    /// Like [`UpProcess::until`], and returns the earlier lines.
    pub fn lines_until(&mut self, text: &str) -> Vec<String> {
        let stdout = self.0.stdout.take().expect("a pipe");
        let mut lines = BufReader::new(stdout).lines();
        let mut earlier = Vec::new();
        while let Some(Ok(line)) = lines.next() {
            if line.says(text) {
                // Whatever it prints further must not block it.
                std::thread::spawn(move || lines.for_each(drop));
                return earlier;
            }
            earlier.push(line);
        }
        panic!("it never said {text:?}");
    }

    /// Waits for it to exit.
    pub fn exit_status(&mut self) -> ExitStatus {
        eventually("it ends", SOON, || self.0.try_wait().expect("a child"))
    }

    pub fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.0), signal).expect("the signal is sent");
    }
}

/// The three lines of figures, and the number of seals and blocks; signatures go on coming in.
fn figures(out: &str) -> Vec<&str> {
    let words = [
        phrase!("consumption "),
        phrase!("from the grid "),
        phrase!("used in the street "),
    ];
    let lines = out.lines().map(str::trim).filter(|line| {
        words.iter().any(|word| line.says_first(word)) || line.says(phrase!("have the same chain"))
    });
    lines
        .map(|line| line.split(" blocks").next().unwrap_or(line))
        .collect()
}

fn proof_holds(place: &Path) {
    let path = |name: &str| place.join("data").join(name).display().to_string();
    let Output {
        code,
        stdout: words,
        stderr: error,
    } = gridseal(&["verify", &path("proof.json"), "--genesis", &path("genesis.json")]);
    assert!(code == 0 && words.starts_with("VALID"), "{words}{error}");

    let proof = path("proof.json");
    let Output { code, stdout, stderr } = gridseal(&[
        "verify",
        &proof,
        "--genesis",
        &path("genesis.json"),
        "--since",
        &proof,
    ]);
    assert!(
        code == 2 && stdout.is_empty() && stderr.says(phrase!("--since applies to a bill")),
        "{code} {stdout}{stderr}"
    );
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_demonstration_runs_once_and_is_found_again() {
    let place = UpDirectory::new();
    let Output {
        code,
        stdout: first,
        stderr,
    } = place.up(&["--once", "--demo-epochs", "48"]);
    assert_eq!(code, 0, "{first}{stderr}");
    for expected in [
        "production1 → seller1     500 Wh  metered",
        "bigbalancer → seller1     200 Wh  counter",
        phrase!("8 160 meter values booked and 48 epochs sealed"),
        phrase!("All 3 nodes have the same chain"),
        phrase!("VALID: version 0"),
    ] {
        assert!(first.says(expected), "{expected:?} is missing in\n{first}");
    }
    assert_eq!(figures(&first).len(), 4, "{first}");
    proof_holds(place.dir.path());
    assert!(place.nobody_answers(), "--once leaves nothing behind");

    let Output {
        code,
        stdout: second,
        stderr,
    } = place.up(&["--once", "--demo-epochs", "48"]);
    assert_eq!(code, 0, "{second}{stderr}");
    assert!(second.says(phrase!("nothing was booked again")), "{second}");
    assert_eq!(figures(&second), figures(&first));
}

/// Runs the demonstration into the first morning, and returns the contracts and each seller's last journals.
fn demonstrated_books() -> Vec<serde_json::Value> {
    let place = UpDirectory::new();
    let mut running = place.start(&["--demo-epochs", "32"]);
    running.until(phrase!("Ctrl-C stops the nodes"));
    let ask = |action: &str, body| Request::post(&place.api(1), action, &body).outcome().ok();
    let contracts = ask("contract.list", json!({"limit": 1000}));
    let week = contracts.as_array().expect("contracts");
    assert!(week.len() > 50, "{contracts}");
    let newest = ask("balancing.latestBalances", json!({"assetId": "grid", "n": 1}))[0]["epoch"].as_u64();
    let newest = newest.expect("an epoch");
    let sellers: std::collections::BTreeSet<_> = week
        .iter()
        .filter_map(|contract| contract["assetId"].as_str())
        .collect();
    let mut books = week.clone();
    for seller in sellers {
        for epoch in newest - 3..=newest {
            let mut journal = ask("balancing.journal", json!({"assetId": seller, "epoch": epoch}));
            // An id is a position in the log, which depends on timing.
            for statement in journal["statements"].as_array_mut().expect("statements") {
                statement["id"].take();
            }
            books.push(journal);
        }
    }
    books
}

#[test]
fn two_runs_of_the_demonstration_give_the_same_books() {
    let (first, second) = (demonstrated_books(), demonstrated_books());
    assert_eq!(first.len(), second.len());
    for (first, second) in first.iter().zip(&second) {
        assert_eq!(first, second);
    }
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_killed_in_the_middle_it_takes_its_nodes_along_and_goes_on_later_without_booking_twice() {
    let place = UpDirectory::new();
    let mut running = place.start(&["--demo-epochs", "48"]);
    running.until(phrase!("The community week"));
    let api = place.api(1);
    eventually("something of the week is sealed", SOON, || {
        let blocks = Request::post(&api, "cluster.blocks", &json!({})).send()?;
        blocks.body.as_array().filter(|blocks| blocks.len() > 5).map(drop)
    });
    place.kill(running);

    // The figures are compared with the data meter by meter: a value booked twice would not fit.
    let Output { code, stdout, stderr } = place.up(&["--once", "--demo-epochs", "48"]);
    assert_eq!(code, 0, "{stdout}{stderr}");
    assert!(
        stdout.omits(phrase!("8 160 meter values booked")),
        "it began anew instead of going on:\n{stdout}"
    );
    assert_eq!(figures(&stdout).len(), 4, "{stdout}");
    proof_holds(place.dir.path());
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_an_interrupted_set_up_of_the_street_is_completed() {
    let place = UpDirectory::with_nodes(1);
    let mut running = place.start(&["--no-demo"]);
    running.until(phrase!("Ctrl-C stops the nodes"));
    // The group is among the first assets that the demonstration creates.
    let group = json!({"assetId": "LV3.101", "balancerule": {"from": "grid", "to": "grid"}});
    Request::post(&place.api(1), "asset.upsert", &group)
        .outcome()
        .ok();
    // Earlier releases gave this contract no start, under the same idempotency key.
    let old = json!({"contractId": "ppa-1-2", "assetId": "LV3.101_House_30", "partnerId": "LV3.101_House_110",
        "direction": "to", "delivery": "firm", "energy": 4, "price": 80_000, "priority": 2, "valid_from": 0,
        "valid_until": 1_627_961});
    Request::post(&place.api(1), "contract.add", &old)
        .key("demo-ppa-1-2")
        .outcome()
        .ok();
    running.signal(Signal::INT);
    running.0.wait().expect("a child");

    let [resumed, fresh] = [place, UpDirectory::with_nodes(1)].map(|place| {
        let Output { code, stdout, stderr } = place.up(&["--once", "--demo-epochs", "2"]);
        assert_eq!(code, 0, "{stdout}{stderr}");
        stdout
    });
    assert_eq!(figures(&resumed)[..3], figures(&fresh)[..3]);
}

#[test]
fn a_trade_of_a_house_of_the_street_leaves_the_demonstration_intact() {
    let place = UpDirectory::with_nodes(1);
    let mut running = place.start(&["--demo-epochs", "2"]);
    running.until(phrase!("Ctrl-C stops the nodes"));
    let ask = |action: &str, body| Request::post(&place.api(1), action, &body).outcome().ok();
    let (house, epoch) = ("LV3.101_House_60", 1_700_000);
    ask(
        "contract.add",
        json!({"assetId": house, "partnerId": "bakery", "direction": "to", "energy": 3000}),
    );
    ask(
        "balancing.setSettlement",
        json!({"meterId": house, "epoch": epoch, "drawn": -4000, "label": "meter"}),
    );
    ask("balancing.sealEpoch", json!({"epoch": epoch}));
    assert_eq!(
        ask("contract.list", json!({"partnerId": "bakery"}))[0]["balanced"],
        3000
    );
    running.signal(Signal::INT);
    running.0.wait().expect("a child");

    let Output { code, stdout, stderr } = place.up(&["--once", "--demo-epochs", "2"]);
    assert_eq!(code, 0, "{stdout}{stderr}");
}

#[test]
fn a_second_start_books_nothing_and_no_start_repeats_the_lessons_rules() {
    let place = UpDirectory::with_nodes(1);
    let ask = |action: &str| Request::post(&place.api(1), action, &json!({})).outcome().ok();
    let start = |more: &[&str]| {
        let mut up = place.start(more);
        up.until(phrase!("Ctrl-C stops the nodes"));
        up
    };
    let epochs = || ask("balancing.epochs").as_array().map(Vec::len);
    let lesson = || {
        let output = place.run_inside("log --asset seller1");
        let log = output.text();
        assert!(output.code == 0 && log.contains("seller1"), "{log}");
        log
    };

    let up = start(&["--demo-epochs", "1"]);
    let first = lesson();
    place.kill(up);

    let up = start(&[]);
    assert_eq!(epochs(), Some(2));
    let live = Request::get(&place.api(1), "/api/live")
        .send()
        .expect("an answer");
    assert_eq!(
        live.body["state"], "off",
        "live trading can continue the short demonstration"
    );
    place.kill(up);

    let _up = start(&["--demo-epochs", "1"]);
    assert_eq!(lesson(), first);
}

#[test]
fn it_comes_up_again_without_a_node_that_was_removed() {
    let place = UpDirectory::new();
    let mut running = place.start(&["--no-demo"]);
    running.until(phrase!("Ctrl-C stops the nodes"));
    let path = |name: &str| place.path(name).display().to_string();
    let (cluster, data) = (path("cluster.toml"), path("data"));
    let Output { code, stdout, stderr } = gridseal(&[
        "member",
        "--cluster",
        &cluster,
        "--data",
        &data,
        "remove",
        "--id",
        "3",
    ]);
    assert_eq!(code, 0, "{stdout}{stderr}");
    running.signal(Signal::INT);
    running.0.wait().expect("a child");

    // Without its own copy, the cluster runs on the user's file, which still lists the node.
    std::fs::remove_file(place.path("data/nodes.toml")).expect("the copy");
    let Output { code, stdout, stderr } = place.up(&["--no-demo", "--once"]);
    assert_eq!(code, 0, "{stdout}{stderr}");
    assert!(stdout.says(phrase!("2 nodes are ready")), "{stdout}");
    assert!(stderr.says(phrase!("Node 3 is not a member")), "{stderr}");
}

#[test]
fn a_node_that_refuses_its_disk_does_not_take_the_others_along() {
    let place = UpDirectory::new();
    let Output { code, stdout, stderr } = place.up(&["--no-demo", "--once"]);
    assert_eq!(code, 0, "{stdout}{stderr}");
    // Both others are needed for whatever is written from here on.
    let log = |node: u64| place.path(&format!("data/node-{node}/disk/log"));
    let aside = |node: u64| place.path(&format!("log of {node}"));
    let damage = |node: u64| {
        std::fs::rename(log(node), aside(node)).expect("its log");
        std::fs::create_dir(log(node)).expect("a directory");
        std::fs::write(log(node).join("0000000000000001.wal"), b"no segment").expect("writable");
    };
    damage(2);
    let mut running = place.start_with(&["--no-demo"], Stdio::piped());
    let said = BufReader::new(running.0.stderr.take().expect("a pipe")).lines();
    let given_up = said
        .map_while(Result::ok)
        .find(|line| line.says(phrase!("The others go on without it")));
    assert!(given_up.is_some_and(|line| line.says(phrase!("node 2 keeps stopping"))));
    let api = place.api(1);
    eventually("the others serve", SOON, || {
        let asked = Request::post(&api, "asset.upsert", &json!({ "assetId": "a" }));
        asked.send().filter(|answer| answer.status == 200).map(drop)
    });

    // What was damaged is mended, and the node comes back by itself.
    std::fs::remove_dir_all(log(2)).expect("the damaged log");
    std::fs::rename(aside(2), log(2)).expect("its log");
    let second = Request::get(&place.apis[1], "/readyz");
    eventually("the second is ready again", SOON, || {
        second.send().filter(|answer| answer.status == 200).map(drop)
    });
    assert!(running.0.try_wait().expect("a child").is_none());
}

#[test]
fn the_last_node_that_works_is_left_alone() {
    let place = UpDirectory::new();
    let Output { code, stdout, stderr } = place.up(&["--no-demo", "--once"]);
    assert_eq!(code, 0, "{stdout}{stderr}");
    for node in [2, 3] {
        let key = place.path(&format!("data/node-{node}/node.key"));
        std::fs::write(key, "no key").expect("writable");
    }
    let mut running = place.start_with(&["--no-demo"], Stdio::piped());
    let said = BufReader::new(running.0.stderr.take().expect("a pipe")).lines();
    let said = said
        .map_while(Result::ok)
        .filter(|line| line.says(phrase!("keeps stopping")));
    assert_eq!(said.take(2).count(), 2);
    let first = Request::get(&place.apis[0], "/healthz");
    eventually("the first answers", SOON, || {
        first.send().filter(|answer| answer.status == 200).map(drop)
    });
    assert!(running.0.try_wait().expect("a child").is_none());
}

#[test]
fn nodes_none_of_which_can_start_are_an_error() {
    let place = UpDirectory::new();
    let Output { code, stdout, stderr } = place.up(&["--no-demo", "--once"]);
    assert_eq!(code, 0, "{stdout}{stderr}");
    for node in 1..=3 {
        let key = place.path(&format!("data/node-{node}/node.key"));
        std::fs::write(key, "no key").expect("writable");
    }
    let Output { code, stderr, .. } = place.up(&["--no-demo"]);
    assert!(code == 4 && stderr.contains("node.key"), "{code} {stderr}");
}

#[test]
fn the_built_in_cluster_file_can_be_printed() {
    let Output { code, stdout, stderr } = gridseal(&["up", "--print-cluster"]);
    assert_eq!(
        (code, stdout.as_str()),
        (0, include_str!("../../node/core/config/cluster.toml")),
        "{stderr}"
    );
}

#[test]
fn ctrl_c_stops_every_node_and_a_second_cluster_is_refused() {
    let place = UpDirectory::new();
    let mut running = place.start(&["--no-demo"]);
    running.until(phrase!("Ctrl-C stops the nodes"));

    // A second one from the same directory is refused, and so is one whose ports are taken.
    let Output { code, stderr, .. } = place.up(&["--no-demo", "--once"]);
    assert!(
        code == 2 && stderr.says(phrase!("up` is running in this directory")),
        "{code} {stderr}"
    );
    let elsewhere = place.path("elsewhere").display().to_string();
    let cluster = place.path("cluster.toml").display().to_string();
    let Output { code, stderr, .. } = gridseal(&[
        "up",
        "--once",
        "--no-demo",
        "--cluster",
        &cluster,
        "--data",
        &elsewhere,
    ]);
    assert!(
        code == 2 && stderr.says(phrase!("API of node 1")),
        "{code} {stderr}"
    );

    running.signal(Signal::INT);
    let status = running.exit_status();
    assert!(status.success(), "{status}");
    assert!(place.nobody_answers());
    let logs: Vec<String> = (1..=3)
        .map(|id| {
            std::fs::read_to_string(place.path("data").join(format!("node-{id}/log"))).expect("its log")
        })
        .collect();
    assert!(logs.iter().all(|log| log.contains("started")), "{logs:?}");
}

#[test]
fn a_new_development_cluster_keeps_its_log_unless_told_otherwise() {
    // The second start changes nothing, whatever its option.
    for (first, second, keeps_log) in [("", " --no-log", true), (" --no-log", "", false)] {
        let dir = UpDirectory::with_nodes(1);
        assert_eq!(dir.run_inside(&format!("up --once --no-demo{first}")).code, 0);
        let output = dir.run_inside(&format!("up --once --no-demo{second}"));
        let said = output.text();
        assert_eq!(
            (output.code, said.says(phrase!("this one keeps its log"))),
            (0, keeps_log),
            "{said}"
        );

        let output = dir.run_inside("audit --from data/node-1/disk");
        let said = output.text();
        assert_eq!(output.code == 0, keeps_log, "{said}");
        assert_eq!(said.says(phrase!("doesn't keep its log")), !keeps_log, "{said}");
    }
}
