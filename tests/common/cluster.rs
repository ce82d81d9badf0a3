//! A cluster of real node processes, each of which can be killed, paused, partitioned and restarted.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::time::Duration;

use config::identity;
use gridseal_client::reader_token;
use local_cluster::{NodeAddresses, NodeProcess, NodeSpec, Proxy, cluster_file, free_address, read_log};
use rustix::process::{Pid, Signal};
use serde_json::Value;
use server::base::seams::{Clock as _, SystemClock};
use tokio::runtime::Runtime;

use super::http::{Request, Response};
use super::quiet::Counted;
pub use super::wait::SOON;
use super::{Output, binary, eventually, gridseal};

/// What kind of cluster to start.
#[derive(Debug, Clone)]
pub struct Plan {
    /// How many founders.
    pub nodes: u64,
    /// Whether peers reach each other through proxies.
    pub proxied: bool,
    /// Whether it takes unsigned calls, which its gateways sign.
    pub development: bool,
    /// Further lines of the cluster file, after the nodes (tables only).
    pub options: String,
    /// Further environment of single nodes.
    pub env: BTreeMap<u64, Vec<(String, OsString)>>,
    /// A node whose log can't be written.
    pub mute: Option<u64>,
    /// The `--rules` of `keys init`. `None` leaves the option out, which gives the newest rules.
    pub rules: Option<u32>,
    pub epoch_ms: u64,
    /// Whether the nodes keep the signed log. Most tests run without it, as clusters of earlier releases do.
    pub keeps_log: bool,
}

impl Plan {
    pub fn nodes(nodes: u64) -> Self {
        Self {
            nodes,
            proxied: false,
            development: true,
            options: String::new(),
            env: BTreeMap::new(),
            mute: None,
            rules: None,
            epoch_ms: 900_000,
            keeps_log: false,
        }
    }

    pub fn keeping_log(self) -> Self {
        Self {
            keeps_log: true,
            ..self
        }
    }

    pub fn proxied(self) -> Self {
        Self {
            proxied: true,
            ..self
        }
    }

    /// Only what its clients have signed is taken.
    pub fn in_production(self) -> Self {
        Self {
            development: false,
            ..self
        }
    }

    pub fn options(self, options: &str) -> Self {
        Self {
            options: options.to_owned(),
            ..self
        }
    }

    /// Starts with older rules than a new cluster gets by default.
    pub fn rules(self, rules: u32) -> Self {
        Self {
            rules: Some(rules),
            ..self
        }
    }

    pub fn mute(self, node: u64) -> Self {
        Self {
            mute: Some(node),
            ..self
        }
    }

    pub fn env(mut self, node: u64, key: &str, value: &str) -> Self {
        self.env
            .entry(node)
            .or_default()
            .push((key.to_owned(), value.into()));
        self
    }

    /// Starts the cluster and waits until every node is ready.
    pub fn start(self) -> Cluster {
        let mut cluster = self.prepare();
        for id in cluster.ids() {
            cluster.spawn(id);
        }
        for id in cluster.ids() {
            cluster.wait_ready(id);
        }
        cluster
    }

    /// Makes files and keys, starts nothing.
    pub fn prepare(self) -> Cluster {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let mut cluster = Cluster {
            dir,
            plan: self.clone(),
            nodes: BTreeMap::new(),
            running: BTreeMap::new(),
            _counted: Counted::begin(),
            proxy: self
                .proxied
                .then(|| (Proxy::default(), Runtime::new().expect("a runtime"))),
        };
        for id in 1..=self.nodes {
            cluster.add_node(id, true);
        }
        cluster.write_file();
        cluster.init_keys();
        cluster
    }
}

/// A running cluster. Dropping it kills every node.
#[derive(Debug)]
pub struct Cluster {
    dir: tempfile::TempDir,
    plan: Plan,
    nodes: BTreeMap<u64, NodeAddresses>,
    running: BTreeMap<u64, NodeProcess>,
    proxy: Option<(Proxy, Runtime)>,
    _counted: Counted,
}

impl Cluster {
    fn add_node(&mut self, id: u64, genesis: bool) {
        let mut node = NodeAddresses::free(id).expect("free ports");
        node.genesis = genesis;
        if let Some((proxy, runtime)) = &self.proxy {
            let listening = proxy.serve(id, Ipv4Addr::LOCALHOST.into(), node.bind_peer.clone());
            node.peer = runtime.block_on(listening).expect("the proxy listens");
        }
        self.nodes.insert(id, node);
    }

    fn write_file(&self) {
        let text =
            cluster_file(self.plan.epoch_ms, self.plan.development, self.nodes.values()) + &self.plan.options;
        std::fs::write(self.file(), text).expect("the cluster file");
    }

    /// Makes room for a node that joins later, and returns its key's `x`.
    pub fn join(&mut self, id: u64) -> String {
        self.add_node(id, false);
        self.write_file();
        let Output { code, stdout, stderr } = gridseal(&[
            "keys",
            "new",
            "--id",
            &id.to_string(),
            "--data",
            &self.data(),
            "--json",
        ]);
        assert_eq!(code, 0, "keys new: {stderr}");
        let jwk: Value = serde_json::from_str(&stdout).expect("a JWK");
        jwk["x"].as_str().expect("x").to_owned()
    }

    /// Gives a node that is down another peer address, and returns it. The cluster file has it too.
    pub fn relocate(&mut self, id: u64) -> String {
        let node = self.nodes.get_mut(&id).expect("a node");
        node.peer = free_address().expect("a free port");
        node.bind_peer.clone_from(&node.peer);
        self.write_file();
        self.peer(id)
    }

    /// Makes a node listen at a new peer address from its next start on. The other nodes don't find that
    /// address in the cluster file.
    pub fn move_listener(&mut self, id: u64) -> String {
        let address = free_address().expect("a free port");
        let node = self.nodes.get_mut(&id).expect("a node");
        node.bind_peer.clone_from(&address);
        self.write_file();
        address
    }

    /// Kills a node and deletes it from the cluster file.
    pub fn unlist(&mut self, id: u64) {
        self.kill9(id);
        self.nodes.remove(&id);
        self.write_file();
    }

    /// Replaces the cluster file's tables, for the nodes that start from now on.
    pub fn set_options(&mut self, options: &str) {
        options.clone_into(&mut self.plan.options);
        self.write_file();
    }

    pub fn ids(&self) -> Vec<u64> {
        self.nodes.keys().copied().collect()
    }

    /// `gridseal keys init`: makes the genesis and the keys that are missing.
    pub fn init_keys(&self) {
        let (data, rules) = (
            self.data(),
            self.plan.rules.map(|rules| format!("--rules={rules}")),
        );
        let mut arguments = vec!["keys", "init", "--data", &data];
        arguments.extend(rules.as_deref());
        if !self.plan.keeps_log {
            arguments.push("--no-log");
        }
        let Output { code, stderr, .. } = self.cli(&arguments);
        assert_eq!(code, 0, "keys init: {stderr}");
    }

    /// Path of the cluster file.
    pub fn file(&self) -> String {
        self.path("cluster.toml").display().to_string()
    }

    /// Path of the data directory.
    pub fn data(&self) -> String {
        self.path("data").display().to_string()
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// `host:port` of a node's API.
    pub fn api(&self, id: u64) -> String {
        self.nodes[&id].api.clone()
    }

    /// `host:port` at which peers reach a node.
    pub fn peer(&self, id: u64) -> String {
        self.nodes[&id].peer.clone()
    }

    /// What a node has logged so far.
    pub fn log(&self, id: u64) -> String {
        read_log(&self.log_path(id))
    }

    fn log_path(&self, id: u64) -> PathBuf {
        self.path(&format!("node-{id}.log"))
    }

    /// The last lines of a node's log.
    fn tail(&self, id: u64) -> String {
        let text = self.log(id);
        let lines: Vec<&str> = text.lines().collect();
        lines[lines.len().saturating_sub(25)..].join("\n")
    }

    /// Runs the binary on this cluster: `--cluster FILE` is appended, unless a printed command already has
    /// it.
    pub fn cli(&self, arguments: &[&str]) -> Output {
        let file = self.file();
        let mut all = arguments.to_vec();
        if !all.contains(&"--cluster") {
            all.extend(["--cluster", &file]);
        }
        gridseal(&all)
    }

    /// The header `Authorization` for the key `data/NAME.key`, which is created if necessary.
    pub fn bearer(&self, name: &str) -> String {
        const HOUR_MS: u64 = 3_600_000;

        let path = self.path(&format!("data/{name}.key"));
        let key = identity::ensure_key(&path, &mut identity::os_entropy).expect("a key");
        let genesis = identity::load_genesis(&self.path("data")).expect("the genesis");
        let token = reader_token::issue(&key, genesis.cluster(), SystemClock.now().plus(HOUR_MS));
        format!("Bearer {token}")
    }

    /// Adds the admin's token to a read, if the cluster needs one.
    pub fn with_access(&self, read: Request) -> Request {
        if self.plan.development {
            return read;
        }
        read.header("authorization", self.bearer("admin"))
    }

    // Processes.

    /// Starts a node's process.
    pub fn spawn(&mut self, id: u64) {
        let log = match self.plan.mute == Some(id) {
            true => "/dev/full".into(),
            false => self.log_path(id),
        };
        let (file, data) = (self.path("cluster.toml"), self.path("data"));
        let spec = NodeSpec::new(Path::new(&binary()), id, Some(&file), &data, log);
        let mut env = self.plan.env.get(&id).cloned().unwrap_or_default();
        env.push(super::installed());
        self.running
            .insert(id, spec.spawn(&env).expect("the node starts"));
    }

    #[track_caller]
    pub fn wait_ready(&mut self, id: u64) {
        let request = Request::get(&self.api(id), "/readyz").within(Duration::from_secs(2));
        eventually(&format!("node {id} is ready"), SOON, || {
            if let Some(status) = self.running.get_mut(&id).expect("it was started").exit_status() {
                panic!("node {id} exited with {status}:\n{}", self.tail(id));
            }
            request.send().filter(Response::is_ok)
        });
    }

    /// Starts a node again and waits until it is ready.
    #[track_caller]
    pub fn restart(&mut self, id: u64) {
        self.spawn(id);
        self.wait_ready(id);
    }

    /// Restarts a node with a cluster file that accepts this cause.
    #[track_caller]
    pub fn restart_accepting(&mut self, id: u64, cause: &str) {
        let text = std::fs::read_to_string(self.file()).expect("the cluster file");
        std::fs::write(self.file(), format!("accept = [{cause:?}]\n{text}")).expect("written");
        self.kill9(id);
        self.restart(id);
    }

    /// kill -9.
    pub fn kill9(&mut self, id: u64) {
        self.running.remove(&id);
    }

    /// SIGTERM, and how the node ended.
    #[track_caller]
    pub fn terminate(&mut self, id: u64) -> ExitStatus {
        self.running[&id].signal(Signal::TERM);
        self.wait_exit(id)
    }

    /// Waits until a node's process has ended.
    #[track_caller]
    pub fn wait_exit(&mut self, id: u64) -> ExitStatus {
        let mut process = self.running.remove(&id).expect("it runs");
        eventually(&format!("node {id} exits"), SOON, || process.exit_status())
    }

    /// SIGSTOP.
    pub fn pause(&self, id: u64) {
        self.running[&id].signal(Signal::STOP);
    }

    /// SIGCONT.
    pub fn resume(&self, id: u64) {
        self.running[&id].signal(Signal::CONT);
    }

    pub fn pid(&self, id: u64) -> Pid {
        self.running[&id].pid()
    }

    /// Cuts these nodes off from all others.
    pub fn cut_off(&self, these: &[u64]) {
        for &other in self.nodes.keys().filter(|id| !these.contains(id)) {
            these.iter().for_each(|&id| self.proxy().disconnect(id, other));
        }
    }

    pub fn heal(&self) {
        self.proxy().heal();
    }

    pub fn proxy(&self) -> &Proxy {
        &self.proxy.as_ref().expect("a proxied cluster").0
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.running.clear();
        if std::thread::panicking() {
            for id in self.ids() {
                eprintln!("--- node {id}, last lines\n{}", self.tail(id));
            }
        }
    }
}
