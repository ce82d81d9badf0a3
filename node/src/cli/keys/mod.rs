//! `gridseal keys`: creates a cluster's identity or a node's key, and shows public keys.

mod card;
mod certificates;
mod founding;

use std::path::PathBuf;
use std::time::Duration;

use admin::fixed_settings::Founding;
use admin::{cards, cluster_file, fixed_settings, member_files, plain_text, reachability};
use books::InputLimit;
use books::verify::seals;
use causes::Failure;
use clap::{Args, Subcommand};
use config::Tls;
use config::identity::{self, key_x, os_entropy};
use ed25519_dalek::SigningKey;
use gridseal_client::Connector;
use ledger::PublicKey;
use ledger::crypto::jws::thumbprint;
use proofs::jwks::{self, jwk};
use proofs::table;
use protocol::request;
use serde_json::json;
use terminal::{errln, outln};

use super::ClusterPaths;
use super::support::first_rules::FirstRules;
use super::support::founding_zone::FoundingZone;
use super::support::{client, cluster_paths};
use crate::cli::printed_commands::{Printed as _, printed};
use crate::cli::support::client::keyless;

/// How long the nodes may take to answer.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Create and show keys. Secret keys never leave their files (mode 0600).
#[derive(Debug, Args)]
pub(super) struct Keys {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Create a new cluster's identity: keys of the founding nodes, the gateways and the admin, peers.key and
    /// genesis.json.
    ///
    /// It prints the settings that can't be changed later, and overwrites nothing; `up` does this
    /// automatically. If nodes run on several machines, give each one genesis.json, time-zone, peers.key,
    /// its own node-<id>/ and, if it seals automatically or accepts unsigned development calls, gateway.key.
    /// Nodes that other hosts can reach also get a certificate, and an https:// address in the cluster file.
    /// One machine creates all keys, so parties that don't trust each other use `keys card` and
    /// `keys genesis` instead.
    Init(Init),
    /// Make or renew the HTTPS certificates of a cluster of `keys init`, and say which files go where.
    ///
    /// Run it beside genesis.json and the cluster file, after you have added, moved or removed a node there,
    /// and when certificates are about to expire or have expired. It updates the cluster file and
    /// certificates.pem. If the nodes may still run without TLS, it also prepares the change to TLS.
    Certificates(certificates::Certificates),
    /// Found or join a cluster with other parties, step 1: create your secret keys, and print your public
    /// card.
    Card(card::MakeCard),
    /// Step 2: make genesis.json, cluster.toml and certificates.pem from all parties' cards, and print the
    /// fingerprint to compare. Every party gets the same genesis.
    Genesis(founding::MakeGenesis),
    /// Show the public keys in the genesis; --jwks prints the founders' as a JWK set. For the current voters,
    /// use `keys voters`.
    Show(Show),
    /// Print the voters' keys as a JWK set, for `verify --keys`. A verifier must get this list from a trusted
    /// source, not from the sender of the proof.
    Voters(Voters),
    /// Create a key and print its public key: in FILE for a person or program that will get a role, or with
    /// --id for a node that will join (`gridseal member add`). An existing key is only printed.
    New(NewKey),
    /// Replace a node's key (run this on its machine) and print the new public key.
    ///
    /// Register that with `gridseal member key`, then restart the node; until both are done its signatures
    /// don't count. The old key is kept as node.old, and earlier ones as node.old-1, node.old-2 and so on.
    Renew(New),
}

#[derive(Debug, Args)]
struct Init {
    #[command(flatten)]
    place: ClusterPaths,
    #[command(flatten)]
    rules: FirstRules,
    #[command(flatten)]
    zone: FoundingZone,
    /// Don't keep the signed log. That saves disk space, but `gridseal log` and `gridseal audit` will never
    /// work.
    #[arg(long, conflicts_with = "keep_log")]
    no_log: bool,
    /// Keep the signed log on every node, which is the default, and fail if an existing cluster doesn't.
    #[arg(long)]
    keep_log: bool,
}

#[derive(Debug, Args)]
#[command(group(clap::ArgGroup::new("whose").required(true)))]
struct NewKey {
    /// The file for the secret key.
    #[arg(value_name = "FILE", group = "whose")]
    file: Option<PathBuf>,
    /// The node's id.
    #[arg(long, value_name = "ID", group = "whose", value_parser = clap::value_parser!(u64).range(1..))]
    id: Option<u64>,
    /// The node's data directory.
    #[arg(long, value_name = "DIR", default_value = "data", conflicts_with = "file")]
    data: PathBuf,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
struct Show {
    /// The directory with genesis.json.
    #[arg(long, value_name = "DIR", default_value = "data")]
    data: PathBuf,
    /// The nodes' keys as a JWK set (RFC 7517, RFC 8037).
    #[arg(long, conflicts_with = "json")]
    jwks: bool,
    /// All keys and the cluster's id as JSON.
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
struct Voters {
    /// A proof from balancing.proof: print the list that was in force when it was signed. Members and keys
    /// may have changed since.
    #[arg(long, value_name = "FILE")]
    proof: Option<PathBuf>,
    /// Nodes to contact, as host:port or https://host:port; by default those of the cluster file.
    #[arg(long, value_name = "URL")]
    node: Vec<String>,
    /// The cluster file that names the nodes.
    #[arg(long, value_name = "FILE")]
    cluster: Option<PathBuf>,
}

#[derive(Debug, Args)]
struct New {
    /// The node's id.
    #[arg(long, value_name = "ID", value_parser = clap::value_parser!(u64).range(1..))]
    id: u64,
    /// The node's data directory.
    #[arg(long, value_name = "DIR", default_value = "data")]
    data: PathBuf,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

impl Keys {
    /// The data directory and other files of a node that the command may write.
    pub(super) fn written_paths(&self) -> Vec<PathBuf> {
        match &self.action {
            Action::Init(init) => certificates::written_paths(&init.place),
            Action::Certificates(certificates) => certificates.written_paths(),
            Action::Card(card) => card.written_paths(),
            Action::Genesis(genesis) => [
                vec![genesis.place.data.clone()],
                member_files::paths(&genesis.cluster_file()),
            ]
            .concat(),
            // A key outside a data directory remains owned by the user who created it, not by the node's
            // user.
            Action::New(NewKey { file: Some(file), .. }) => {
                let is_in_data = file
                    .ancestors()
                    .skip(1)
                    .take(2)
                    .any(|directory| identity::genesis_path(directory).exists());
                // A joining party creates data/admin.key before its data directory has a genesis.
                let is_in_data = is_in_data || file.ends_with("data/admin.key");
                Vec::from_iter(is_in_data.then(|| file.clone()))
            }
            Action::New(NewKey { data, .. }) | Action::Renew(New { data, .. }) => vec![data.clone()],
            Action::Show(_) | Action::Voters(_) => Vec::new(),
        }
    }

    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        if let Action::Show(Show { data, .. })
        | Action::New(NewKey { file: None, data, .. })
        | Action::Renew(New { data, .. }) = &self.action
        {
            cluster_paths::warn_of_other_data(data);
        }
        match self.action {
            Action::Init(init) => {
                let cluster_file::Found { cluster, file, .. } = cluster_paths::of(&init.place, connector)?;
                let tls = file.as_deref().map_or(Ok(Tls::default()), Tls::read)?;
                let peers = tls.peers.and_then(|mode| plain_text::of_peers(&cluster, mode));
                cluster_file::openness::check(&cluster, Vec::from_iter(peers), "nothing was written")?;
                let data = init.place.data;
                let is_new = !identity::genesis_path(&data).exists();
                let zone = init.zone.of_new_cluster(&data)?;
                // The genesis comes last, because it marks the founding as complete.
                let mut certified = None;
                if is_new && let Some(file) = &file {
                    certified = certificates::found(file, &data)?;
                }
                let Founding { genesis, notices } = fixed_settings::found(
                    &data,
                    &cluster,
                    init.rules.number(),
                    !init.no_log,
                    zone.as_deref(),
                )?;
                for notice in notices.into_iter().chain(certified) {
                    errln!("{notice}");
                }
                if is_new && cluster.is_shipped() {
                    errln!(
                        "warning: there is no cluster.toml here, so epoch_ms, development and the three local nodes are the defaults \
                         of `{}`. For a cluster of your own, write that file, and found it in a new directory with --data DIR.",
                        printed("up")
                    );
                }
                if init.keep_log && !genesis.keeps_log() {
                    return Err(Failure::usage(format!(
                        "--keep-log: {} exists, and its cluster was founded without keeping the log; create a new cluster with --data DIR",
                        identity::genesis_path(&data).display()
                    )));
                }
                if init.no_log && genesis.keeps_log() {
                    errln!("--no-log is for a new cluster; this one keeps its log.");
                }
                init.rules.check(&data, genesis.rules().unwrap_or(1))?;
                init.zone.apply(&data)?;
                outln!("cluster {} in {}", genesis.cluster(), data.display());
                Ok(())
            }
            Action::Certificates(certificates) => certificates.run(),
            Action::Show(show) => show.run(),
            Action::Voters(voters) => voters.run(connector).await,
            Action::Card(card) => card.run(),
            Action::Genesis(genesis) => genesis.run(),
            Action::New(new) => new.run(),
            Action::Renew(renew) => renew.renew(),
        }
    }
}

impl Voters {
    async fn run(self, connector: &Connector) -> Result<(), Failure> {
        let mut request = request::cluster::Voters::new();
        if let Some(file) = &self.proof {
            let proof = seals::parse(&InputLimit::DEFAULT.read(file, 0)?)?;
            let signed = proof.chain.last().unwrap_or(&proof.header);
            request.block = Some(signed.index);
        }
        let nodes = client::addresses(&self.node, self.cluster.as_deref(), connector)?;
        reachability::check_listening(&nodes).await?;
        let keys = keyless(nodes.client(TIMEOUT)).fetch(0, &request).await?;
        client::print(&keys, false)?;
        errln!("A verifier must get this list from a trusted source, not from the sender of the proof.");
        Ok(())
    }
}

impl NewKey {
    fn run(self) -> Result<(), Failure> {
        let NewKey { file, id, data, json } = self;
        let Some(file) = file else {
            let new = New {
                id: id.unwrap_or_default(),
                data,
                json,
            };
            let path = identity::node_key_path(&new.data, new.id);
            return new.print(&identity::ensure_node_key(&path, &mut os_entropy)?);
        };
        let file = std::path::Path::new(".").join(file);
        let public = identity::public(&identity::ensure_key(&file, &mut os_entropy)?);
        if json {
            client::print(&jwk(None, &public), true)?;
        } else {
            outln!("{}", key_x(&public));
        }
        Ok(())
    }
}

impl New {
    fn renew(&self) -> Result<(), Failure> {
        let path = identity::node_key_path(&self.data, self.id);
        let key = identity::renew_key(&path, &mut os_entropy)?;
        self.print(&key)?;
        let earlier = identity::earlier_key_paths(&path);
        let earlier = Vec::from_iter(earlier.iter().map(|file| file.display().to_string()));
        let register = ::causes::Command::new("member key")
            .option("id", self.id)
            .separate_option("key", key_x(&identity::public(&key)));
        let steps = format!(
            "Register it with `{}`, and restart the node. Once `{status}` shows no problem, \
             delete the earlier keys: {}",
            register.printed(),
            earlier.join(" "),
            status = printed("status")
        );
        errln!("{steps}");
        Ok(())
    }

    fn print(&self, key: &SigningKey) -> Result<(), Failure> {
        let public = identity::public(key);
        if self.json {
            return client::print(&jwk(Some(self.id), &public), true);
        }
        outln!(
            "node {}  x {}  kid {}",
            self.id,
            key_x(&public),
            thumbprint(&public)
        );
        Ok(())
    }
}

impl Show {
    fn run(self) -> Result<(), Failure> {
        let genesis = identity::load_genesis(&self.data)?;
        if self.jwks {
            return client::print(&jwks::set(genesis.nodes.iter().copied()), false);
        }
        let others = |keys: &[PublicKey]| keys.iter().map(|key| jwk(None, key)).collect::<Vec<_>>();
        if self.json {
            let nodes = Vec::from_iter(genesis.nodes.iter().map(|(id, key)| jwk(Some(*id), key)));
            let all = json!({"cluster": genesis.cluster().to_string(), "nodes": nodes,
                "admins": others(&genesis.admins), "gateways": others(&genesis.gateways)});
            return client::print(&all, false);
        }
        let row = |who: String, key: &PublicKey| vec![who, key_x(key), thumbprint(key)];
        let mut rows: Vec<_> = genesis
            .nodes
            .iter()
            .map(|(id, key)| row(format!("node {id}"), key))
            .collect();
        rows.extend(genesis.gateways.iter().map(|key| row("gateways".to_owned(), key)));
        rows.extend(genesis.admins.iter().map(|key| row("admin".to_owned(), key)));
        outln!("cluster {}", genesis.cluster());
        if genesis.is_joint() {
            outln!(
                "founded jointly, with the fingerprint {}",
                cards::fingerprint(&genesis)
            );
        }
        outln!(
            "{}",
            table::render(&["who", "x (public key)", "kid (thumbprint)"], &[], &rows)
        );
        Ok(())
    }
}
