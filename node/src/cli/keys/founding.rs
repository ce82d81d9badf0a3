//! `gridseal keys card` and `keys genesis`: several parties found a cluster, and no secret leaves its machine.

use std::fs;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use clap::Args;
use ledger::state::rules_version::NEWEST;
use ledger::{Genesis, NodeId};

use crate::cli::support::fixed_settings;
use crate::cli::support::local_nodes::at;
use crate::cli::support::program_name::as_called;
use crate::cli::{ClusterPaths, Failure, table};
use server::base::config::Cluster;
use server::base::seams::{Clock as _, SystemClock};
use server::keys::identity::card::{Card, Founders};
use server::keys::identity::{self, key_x, os_entropy};
use server::{errln, outln};

/// The maximum number of bytes read from a card's file. Valid cards are much shorter.
const MOST_BYTES: u64 = 16 << 10;
/// The default length of an epoch.
const EPOCH_SECONDS: u64 = 900;

#[derive(Debug, Args)]
pub(super) struct MakeCard {
    /// What the other parties call you.
    #[arg(long)]
    name: String,
    /// Where clients reach your node.
    #[arg(long, value_name = "HOST:PORT")]
    api: String,
    /// Where the other nodes reach it.
    #[arg(long, value_name = "HOST:PORT")]
    peer: String,
    /// The rules to found the cluster with. If the cards differ, the oldest rules apply.
    #[arg(long, value_name = "N", default_value_t = NEWEST, value_parser = clap::value_parser!(u32).range(2..=i64::from(NEWEST)))]
    rules: u32,
    /// The directory for your secret keys.
    #[arg(long, value_name = "DIR", default_value = "data")]
    pub(super) data: PathBuf,
}

#[derive(Debug, Args)]
pub(super) struct MakeGenesis {
    /// Every party's card, including your own, in any order.
    #[arg(value_name = "CARD", required = true)]
    cards: Vec<PathBuf>,
    /// The length of an epoch, by default 15. All parties must give the same, and it can't be changed later.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=1440))]
    epoch_minutes: Option<u64>,
    /// The length of an epoch in seconds instead, to try out a market.
    #[arg(long, value_name = "N", conflicts_with = "epoch_minutes", value_parser = clap::value_parser!(u64).range(1..=86_400))]
    epoch_seconds: Option<u64>,
    /// Don't keep the whole log, which saves disk space and rules out `gridseal audit`. All parties must give this, or none.
    #[arg(long)]
    no_log: bool,
    #[command(flatten)]
    pub(super) place: ClusterPaths,
}

/// Where the node's key is stored until the genesis gives the node its id.
fn unnumbered_key_path(data: &Path) -> PathBuf {
    data.join("node.key")
}

impl MakeCard {
    pub(super) fn run(self) -> Result<(), Failure> {
        if identity::genesis_path(&self.data).exists() {
            return Err(at(&self.data)(
                "already belongs to a cluster; name a new directory with --data",
            ));
        }
        let issue = |keys| {
            Card::issue_with_rules(
                &self.name,
                (&self.api, &self.peer),
                SystemClock.now(),
                keys,
                self.rules,
            )
            .map_err(Failure::Usage)
        };
        // Validate a trial card with dummy keys first, so that invalid arguments leave no key files behind.
        let [node, admin] = [1, 2].map(|seed| ed25519_dalek::SigningKey::from_bytes(&[seed; 32]));
        let trial = Card::parse(&issue([&node, &admin])?).map_err(Failure::Usage)?;
        if trial.api == trial.peer {
            return Err(Failure::Usage("--api and --peer need different ports".to_owned()));
        }
        let trial = Founders::new(vec![trial]).map_err(Failure::Usage)?;
        Cluster::parse("--api and --peer", &trial.cluster_file(1000))
            .map_err(|error| Failure::Usage(format!("--api or --peer: {}", error.message)))?;

        let node_path = node_keys(&self.data)
            .next()
            .unwrap_or_else(|| unnumbered_key_path(&self.data));
        let node = identity::ensure_key(&node_path, &mut os_entropy)?;
        let admin = identity::ensure_key(&identity::admin_key_path(&self.data), &mut os_entropy)?;
        outln!("{}", issue([&node, &admin])?);
        errln!(
            "Send this card to the other parties. Your secret keys stay in {}.",
            self.data.display()
        );
        Ok(())
    }
}

impl MakeGenesis {
    pub(super) fn cluster_file(&self) -> PathBuf {
        self.place
            .cluster
            .clone()
            .unwrap_or_else(|| "cluster.toml".into())
    }

    pub(super) fn run(self) -> Result<(), Failure> {
        let (cards, named): (Vec<Card>, Vec<u32>) = self
            .cards
            .iter()
            .map(|path| read_card(path))
            .collect::<Result<_, _>>()?;
        let rules = named.iter().copied().min().unwrap_or(NEWEST);
        if named.iter().any(|other| *other != rules) {
            let oldest = cards.iter().zip(&named).filter(|(_, named)| **named == rules);
            errln!(
                "The cards name different rules, so the cluster starts with the oldest, rules {rules}. For newer ones, get new cards from: {}.",
                Vec::from_iter(oldest.map(|(card, _)| card.name.as_str())).join(", ")
            );
        }
        let founders = Founders::new(cards).map_err(Failure::Usage)?;
        let seconds = self
            .epoch_seconds
            .or(self.epoch_minutes.map(|minutes| minutes * 60));
        let (data, epoch_ms) = (&self.place.data, seconds.unwrap_or(EPOCH_SECONDS) * 1000);
        let genesis = founders.genesis(epoch_ms, rules).keeping_log(!self.no_log);
        let file = self.cluster_file();
        let text = founders.cluster_file(epoch_ms);
        let cluster = Cluster::parse("the cards", &text)?;

        let founded = identity::genesis_path(data).exists();
        if founded && identity::load_genesis(data)? != genesis {
            return Err(at(&identity::genesis_path(data))(format!(
                "exists and has another fingerprint. If no node has been started with it, delete it and {} and try again",
                file.display()
            )));
        }
        let addresses =
            |cluster: &Cluster| Vec::from_iter(cluster.nodes.iter().map(|node| (node.id, node.peer.clone())));
        let fits = |found: Cluster| {
            (addresses(&found), found.epoch_ms, found.development) == (addresses(&cluster), epoch_ms, false)
        };
        if file.exists() && !Cluster::read(&file).is_ok_and(fits) {
            return Err(at(&file)(
                "exists and describes another cluster; move it away, or name a new file with --cluster",
            ));
        }
        let own = own_node(data, &founders)?;

        if let Some((id, path)) = &own {
            let numbered = identity::node_key_path(data, *id);
            if numbered.exists() && identity::read_key(&numbered)? != identity::read_key(path)? {
                return Err(at(&numbered)(format!(
                    "holds another key than your card's, which is in {}; move away the one that you don't use",
                    path.display()
                )));
            }
            identity::create_private_dir(&identity::node_dir(data, *id)).map_err(at(data))?;
            fs::rename(path, &numbered).map_err(at(path))?;
            fs::File::open(identity::node_dir(data, *id))
                .and_then(|dir| dir.sync_all())
                // Undo the rename, so that a retry repeats it. After a failed fsync, a second one may succeed without writing anything.
                .inspect_err(|_| drop(fs::rename(&numbered, path)))
                .map_err(at(data))?;
        }
        if !file.exists() {
            fs::write(&file, text).map_err(at(&file))?;
        }
        if !founded {
            identity::write_genesis(data, &genesis)?;
            errln!("{}", fixed_settings::notice(&genesis));
            if seconds.is_none() {
                errln!(
                    "warning: that epoch length is the default. For another, every party deletes {} and {} before it starts its node, and \
                     repeats this command with --epoch-minutes N.",
                    identity::genesis_path(data).display(),
                    file.display()
                );
            }
        }
        report(&founders, &genesis, own.map(|(id, _)| id));
        Ok(())
    }
}

fn read_card(path: &Path) -> Result<(Card, u32), Failure> {
    let mut text = String::new();
    let read = fs::File::open(path).and_then(|file| file.take(MOST_BYTES).read_to_string(&mut text));
    read.map_err(at(path))?;
    Card::parse_with_rules(&text).map_err(at(path))
}

/// The node keys in a data directory: a new one, or one that an earlier attempt has moved to `node-<id>/`.
fn node_keys(data: &Path) -> impl Iterator<Item = PathBuf> {
    let numbered = fs::read_dir(data)
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path().join("node.key"));
    [unnumbered_key_path(data)]
        .into_iter()
        .chain(numbered)
        .filter(|path| path.is_file())
}

/// This party's node and its key file. `None` for somebody without a node, such as a customer who only wants the genesis.
fn own_node(data: &Path, founders: &Founders) -> Result<Option<(NodeId, PathBuf)>, Failure> {
    let Some(path) = node_keys(data).next() else {
        return Ok(None);
    };
    let node_key = identity::public(&identity::read_key(&path)?);
    let admin_key = identity::public(&identity::read_key(&identity::admin_key_path(data))?);
    // A card with our node key but another admin would give away our vote.
    match founders
        .iter()
        .find(|(_, card)| (card.node_key, card.admin_key) == (node_key, admin_key))
    {
        Some((id, _)) => Ok(Some((id, path))),
        None => Err(at(data)(
            "none of the cards has this directory's keys; include your own card",
        )),
    }
}

fn report(founders: &Founders, genesis: &Genesis, own: Option<NodeId>) {
    let row = |(id, card): (NodeId, &Card)| {
        vec![
            id.to_string(),
            card.name.clone(),
            card.api.clone(),
            card.peer.clone(),
            key_x(&card.admin_key),
        ]
    };
    let rows: Vec<_> = founders.iter().map(row).collect();
    outln!(
        "{}",
        table::render(&["node", "party", "api", "peer", "admin key"], &[true], &rows)
    );
    outln!("\nFingerprint: {}", fingerprint(genesis));
    outln!("Compare it with every other party, by phone or in person, before you start or trust a node.");
    match own {
        Some(id) => outln!(
            "{}",
            as_called(&format!("Start your node with: gridseal node --id {id}"))
        ),
        None => outln!(
            "This directory has no node's key, so it can call the cluster and verify its bills, but runs no node."
        ),
    }
    if genesis.nodes.len() < 3 {
        errln!(
            "With fewer than three parties, the cluster stops whenever one node does, and no lost admin key can be replaced."
        );
    }
}

/// The cluster's id in groups that can be read aloud.
pub(super) fn fingerprint(genesis: &Genesis) -> String {
    Vec::from_iter(genesis.cluster().0.chunks(4).map(hex::encode)).join(" ")
}
