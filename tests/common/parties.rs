//! A cluster that three parties found together, each in a directory of its own, with real processes.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use config::identity;
use ed25519_dalek::SigningKey;
use gridseal_client::reader_token;
use ledger::base::canonical::Canonical as _;
use ledger::{Action, Genesis, Grant, Role, Timestamp};
use local_cluster::{NodeProcess, NodeSpec, free_address, read_log};
use serde_json::{Value, json};

use super::cluster::SOON;
use super::http::{Request, Response};
use super::quiet::Counted;
use super::{Output, binary, eventually};

/// The parties in the order of their nodes, 1 to 3.
pub const NAMES: [&str; 3] = ["coop", "factory", "grid"];

/// One party's machine.
pub struct Party {
    /// Its working directory, with `cluster.toml` and `data/`.
    pub dir: PathBuf,
    pub id: u64,
    pub api: String,
    process: Option<NodeProcess>,
    _counted: Counted,
}

impl Party {
    pub fn new(dir: PathBuf, id: u64) -> Party {
        std::fs::create_dir_all(&dir).expect("a directory");
        let api = free_address().expect("a free port");
        Party {
            dir,
            id,
            api,
            process: None,
            _counted: Counted::begin(),
        }
    }

    /// Runs the binary in its directory.
    pub fn run(&self, arguments: &[&str]) -> Output {
        let mut command = crate::common::program();
        let output = command
            .args(arguments)
            .current_dir(&self.dir)
            .stdin(Stdio::null())
            .output();
        output.expect("the binary runs").into()
    }

    /// The standard output of a command that must succeed.
    #[track_caller]
    pub fn ok(&self, arguments: &[&str]) -> String {
        let Output { code, stdout, stderr } = self.run(arguments);
        assert_eq!(code, 0, "{arguments:?}: {stdout}{stderr}");
        stdout
    }

    /// The key in this file of its directory, which is created if necessary. The admin's is `data/admin.key`.
    pub fn key(&self, file: &str) -> SigningKey {
        self.ok(&["keys", "new", file]);
        identity::read_key(&self.dir.join(file)).expect("a key")
    }

    pub fn admin(&self) -> SigningKey {
        self.key("data/admin.key")
    }

    pub fn log(&self) -> String {
        read_log(&self.dir.join("node.log"))
    }

    pub fn spawn(&mut self) {
        let (file, data) = (self.dir.join("cluster.toml"), self.dir.join("data"));
        let spec = NodeSpec::new(
            Path::new(&binary()),
            self.id,
            Some(&file),
            &data,
            self.dir.join("node.log"),
        );
        self.process = Some(spec.spawn(&[]).expect("the node starts"));
    }

    #[track_caller]
    pub fn wait_ready(&mut self) {
        let request = Request::get(&self.api, "/readyz").within(Duration::from_secs(2));
        eventually(&format!("node {} is ready", self.id), SOON, || {
            if let Some(status) = self.process.as_mut().expect("it was started").exit_status() {
                panic!("node {} exited with {status}:\n{}", self.id, self.log());
            }
            request.send().filter(Response::is_ok)
        });
    }

    pub fn kill9(&mut self) {
        self.process = None;
    }

    pub fn genesis(&self) -> Genesis {
        identity::load_genesis(&self.dir.join("data")).expect("the genesis")
    }

    /// The ledger's time at its node.
    pub fn now(&self) -> Timestamp {
        let response = Request::post(&self.api, "cluster.genesis", &json!({}))
            .send()
            .expect("a response");
        Timestamp::ZERO.plus(
            response
                .header("gridseal-now")
                .expect("the time")
                .parse()
                .expect("milliseconds"),
        )
    }

    /// Adds a reader token of this key.
    pub fn with_token(&self, key: &SigningKey, request: Request) -> Request {
        let token = reader_token::issue(key, self.genesis().cluster(), self.now().plus(600_000));
        request.header("authorization", format!("Bearer {token}"))
    }

    /// Reads from its node with this key's token.
    pub fn read(&self, key: &SigningKey, action: &str, parameters: &Value) -> Response {
        self.with_token(key, Request::post(&self.api, action, parameters))
            .outcome()
    }

    /// Signs an action and submits it to its node.
    pub fn submit(&self, key: &SigningKey, action: Action) -> Response {
        let mut nonce = [0; 16];
        identity::os_entropy(&mut nonce).expect("random bits");
        let envelope = identity::sign_envelope(
            key,
            self.genesis().cluster(),
            nonce,
            self.now().plus(300_000),
            action,
        );
        let request = Request {
            body: envelope.to_bytes(),
            content_type: "application/octet-stream",
            ..Request::post(&self.api, "envelope.submit", &Value::Null)
        };
        self.with_token(key, request).outcome()
    }
}

/// The three parties. Dropping them kills their nodes.
pub struct Parties {
    pub all: [Party; 3],
    pub dir: tempfile::TempDir,
}

impl Parties {
    /// Exchanges cards and makes each party's genesis. `options` are further tables of every cluster file.
    /// Starts nothing.
    pub fn found(options: &str) -> Parties {
        Parties::found_with(options, &[])
    }

    /// Likewise, with further flags of `keys genesis`.
    pub fn found_with(options: &str, flags: &[&str]) -> Parties {
        Parties::found_behind(options, flags, |_, address| address.to_owned())
    }

    /// Likewise, with a function from a node's id and listening address to the address at which its peers
    /// reach it.
    pub fn found_behind(options: &str, flags: &[&str], expose: impl Fn(u64, &str) -> String) -> Parties {
        Parties::found_from(&[], options, flags, expose)
    }

    /// Likewise, with these rules instead of the newest.
    pub fn found_under(rules: u32) -> Parties {
        Parties::found_from(&["--rules", &rules.to_string()], "", &[], |_, address| {
            address.to_owned()
        })
    }

    fn found_from(
        card_flags: &[&str],
        options: &str,
        flags: &[&str],
        expose: impl Fn(u64, &str) -> String,
    ) -> Parties {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let all = [0, 1, 2].map(|place| Party::new(dir.path().join(NAMES[place]), place as u64 + 1));
        let mut cards = NAMES.map(|name| format!("../{name}.card"));
        let mut addresses = Vec::new();
        for (party, (name, file)) in all.iter().zip(NAMES.iter().zip(&cards)) {
            let bound = free_address().expect("a free port");
            let peer = expose(party.id, &bound);
            let arguments = [
                "keys", "card", "--name", name, "--api", &party.api, "--peer", &peer,
            ];
            let card = party.ok(&[&arguments, card_flags].concat());
            std::fs::write(party.dir.join(file), card).expect("the card");
            addresses.push((peer, bound));
        }
        for (party, (peer, bound)) in all.iter().zip(addresses) {
            cards.rotate_left(1);
            party.ok(&[&["keys", "genesis", &cards[0], &cards[1], &cards[2]], flags].concat());
            let file = party.dir.join("cluster.toml");
            let mut text = std::fs::read_to_string(&file).expect("the cluster file");
            if peer != bound {
                text = text.replace(&format!("{peer:?}"), &format!("{peer:?}\nbind_peer = {bound:?}"));
            }
            std::fs::write(&file, text + options).expect("written");
        }
        Parties { all, dir }
    }

    /// Founds the cluster, starts it and waits until every node is ready.
    pub fn start(options: &str) -> Parties {
        let mut parties = Parties::found(options);
        parties.all.iter_mut().for_each(Party::spawn);
        parties.all.iter_mut().for_each(Party::wait_ready);
        parties
    }

    /// Has the first two admins sign an action.
    #[track_caller]
    pub fn by_majority(&self, action: &Action) -> Value {
        let [first, second, _] = &self.all;
        let waiting = first.submit(&first.admin(), action.clone()).ok();
        assert!(waiting["pending"].is_string(), "{waiting}");
        let done = second.submit(&second.admin(), action.clone()).ok();
        assert!(done["pending"].is_null(), "{done}");
        done
    }

    /// Has the admins grant a role.
    #[track_caller]
    pub fn grant(&self, key: &SigningKey, role: Role, scope: &str) {
        let (key, scope) = (identity::public(key), scope.parse().expect("a scope"));
        self.by_majority(&Action::Grant {
            grant: Grant { key, role, scope },
        });
    }
}
