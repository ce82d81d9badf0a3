//! Prepares the files of a node that the admins of a jointly founded cluster have
//! added.
//!
//! The fingerprint vouches for the genesis, and the genesis for the founders' keys. A card that is signed
//! with such a key vouches for its node's certificate. Only those nodes are asked which keys are registered
//! now, because anybody can make a card and serve the genesis.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use causes::{Explain as _, Message};
use config::identity::card::{SignedCard, cluster_file_head};
use config::identity::{self, key_x};
use futures::future::join_all;
use gridseal_client::Connector;
use gridseal_client::address::is_dial_out;
use ledger::{Genesis, NodeId, PublicKey};
use protocol::request::cluster;
use protocol::response::node::status::{Status, TimingSettings};
use reporter::Reporter;
use serde_json::json;
use session::Session;
use session::leader;

use super::error::Error;
use crate::error::at;
use crate::member_files::{self, MemberFiles};
use crate::{cards, cluster_file, fixed_settings, local_nodes, reachability};

/// How long a call is retried.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The name under which the cards' certificates are trusted while joining.
const TRUST_SOURCE: &str = "--join";

/// A card and its file.
type CardFile = (PathBuf, SignedCard);

/// What a party has when it joins.
pub struct Joining<'a> {
    /// The files of the other members' cards, and perhaps of its own.
    pub cards: &'a [PathBuf],
    /// The cluster's fingerprint, in any number of groups.
    pub fingerprint: &'a [String],
    /// A file of further certificates to trust.
    pub ca: Option<&'a Path>,
    /// Its data directory.
    pub data: &'a Path,
    /// The cluster file to write or update.
    pub cluster_file: &'a Path,
    /// What it trusts besides the cards and that file.
    pub connector: &'a Connector,
    /// Where waits and changes to its files are reported.
    pub reporter: &'a Reporter,
}

/// A node that has just joined.
#[derive(Debug, PartialEq, Eq)]
pub struct Joined {
    /// Its id.
    pub node: NodeId,
    /// The voters that its cluster file lacks, because their cards weren't given.
    pub voters_without_card: Vec<NodeId>,
}

/// What the party knows of the cluster without the cards.
struct Known {
    /// Cards without a certificate rely on the CA that this trusts.
    connector: Connector,
    has_production_file: bool,
    reporter: Reporter,
}

impl Joining<'_> {
    /// `None` if the node has joined before. Nothing is written until all checks
    /// have passed.
    pub async fn run(&self) -> Result<Option<Joined>, Error> {
        let data = self.data;
        let fingerprint = self.fingerprint()?;
        if identity::genesis_path(data).exists() {
            if identity::load_genesis(data)?.cluster().0 != fingerprint {
                return Err(Error::OtherGenesis {
                    path: identity::genesis_path(data),
                });
            }
            // A party may also have built the genesis as a customer, before it got a node.
            if !local_nodes::ids(data).is_empty() {
                return Ok(None);
            }
        }
        let key_path = cards::node_key(data).ok_or_else(|| Error::NoNodeKey {
            data: data.to_owned(),
        })?;
        let (own, others) = self.read_cards(data, identity::public(&identity::read_key(&key_path)?))?;
        let known = self.known()?;
        let reachable = reachable(&others)?;
        let genesis = fetch_genesis(&known, &reachable, fingerprint).await?;
        let statuses = ask_founders(&known, &reachable, &genesis).await?;
        let mut members = BTreeMap::new();
        for status in &statuses {
            members = identify(status, &own, &others)?;
        }
        let Some(status) = statuses.first() else {
            return Err(Error::Electing);
        };
        if identity::load_lineage(data, &genesis)?.number() != status.generation.number {
            return Err(Error::Recovered {
                generation_file: identity::generation_path(data),
            });
        }
        let id = members
            .iter()
            .find(|(_, card)| ***card == own.1)
            .map_or(0, |(id, _)| *id);
        let mut files = files(self.cluster_file, &genesis, status, &members)?;
        if let Some(ca) = self.ca {
            files.trust(&String::from_utf8_lossy(&std::fs::read(ca).map_err(at(ca))?))?;
        }
        let listening = files.bind_own_node(id, &own.1)?;

        files.write()?;
        for line in listening.iter().flat_map(|notice| notice.lines()) {
            self.reporter.note(line);
        }
        if let Some(zone) = statuses.iter().find_map(|status| status.time_zone.as_deref()) {
            identity::write_time_zone(data, zone)?;
        }
        if !identity::genesis_path(data).exists() {
            identity::write_genesis(data, &genesis)?;
        }
        // The genesis of an upgraded cluster doesn't say that snapshots are certified.
        if genesis.rules() < Some(ledger::checkpoint::RULES) && status.checkpoints.required {
            let mark = identity::node_dir(data, id).join("certified-only");
            identity::create_private_dir(&identity::node_dir(data, id))
                .and_then(|()| member_files::replace(&mark, ""))
                .map_err(at(&mark))?;
        }
        // This comes last, because it marks the node as one that has joined.
        cards::number_key(data, &key_path, id)?;

        let mut voters_without_card = status.voters.clone();
        voters_without_card.retain(|voter| !members.contains_key(voter));
        Ok(Some(Joined {
            node: id,
            voters_without_card,
        }))
    }

    fn known(&self) -> Result<Known, Error> {
        if !self.cluster_file.exists() {
            return Ok(Known {
                connector: self.connector.clone(),
                has_production_file: false,
                reporter: self.reporter.clone(),
            });
        }

        let found = cluster_file::find(Some(self.cluster_file), self.connector)?;
        Ok(Known {
            connector: found.connector,
            has_production_file: !found.cluster.development,
            reporter: self.reporter.clone(),
        })
    }

    fn fingerprint(&self) -> Result<[u8; 32], Error> {
        let digits: String = self.fingerprint.concat().split_whitespace().collect();
        let bytes = hex::decode(&digits).ok().and_then(|bytes| bytes.try_into().ok());
        bytes.ok_or(Error::MalformedFingerprint { found: digits })
    }

    /// This node's card, which may be among those given, and the others.
    fn read_cards(&self, data: &Path, key: PublicKey) -> Result<(CardFile, Vec<CardFile>), Error> {
        let read = |path: &PathBuf| Ok((path.clone(), cards::read(path)?));
        let all: Vec<CardFile> = self.cards.iter().map(read).collect::<Result<_, Error>>()?;
        let is_own = |(_, signed): &CardFile| signed.card.node_key == key;
        let (mut own, others): (Vec<_>, Vec<_>) = all.into_iter().partition(is_own);
        let copy = cards::own_card_path(data);
        if own.is_empty() && copy.exists() {
            own.extend(Some(read(&copy)?).filter(is_own));
        }
        match own.pop() {
            Some(_) if others.is_empty() => Err(Error::NoOtherCards),
            Some(own) => {
                cards::check_own_certificate(data, &own.1)?;
                Ok((own, others))
            }
            None => Err(Error::NoOwnCard),
        }
    }
}

/// The cards whose nodes can be asked.
fn reachable(cards: &[CardFile]) -> Result<Vec<&SignedCard>, Error> {
    let signed = cards.iter().map(|(_, signed)| signed);
    let reachable = Vec::from_iter(signed.filter(|signed| !is_dial_out(&signed.card.api)));
    if reachable.is_empty() {
        return Err(Error::NoReachableCard);
    }
    Ok(reachable)
}

/// A session with these cards' nodes, which trusts no other card's certificate.
async fn connect(known: &Known, cards: &[&SignedCard]) -> Result<Session, Error> {
    let certificates = cards
        .iter()
        .filter_map(|signed| Some(signed.certificate.as_ref()?.der().clone()));
    let connector = known
        .connector
        .with_certificates(Path::new(TRUST_SOURCE), certificates.collect());
    let nodes = reachability::Nodes {
        addresses: Vec::from_iter(cards.iter().map(|signed| signed.card.api.clone())),
        connector: connector.map_err(|why| Error::UnusableCertificates { why })?,
        has_production_file: known.has_production_file,
    };

    reachability::check_listening(&nodes).await?;
    Ok(Session::new(nodes.client(TIMEOUT), known.reporter.clone()))
}

/// The genesis with this fingerprint, from any node that has it.
async fn fetch_genesis(
    known: &Known,
    cards: &[&SignedCard],
    fingerprint: [u8; 32],
) -> Result<Genesis, Error> {
    let session = connect(known, cards).await?;
    let mut differs = false;
    let mut reasons = Vec::new();
    for response in session.fetch_local_all(&cluster::Genesis::new()).await? {
        let parse = |genesis| identity::parse_genesis(&json!(genesis).to_string()).map_err(Message::from);
        match response.map_err(|error| error.message()).and_then(parse) {
            Ok(genesis) if genesis.cluster().0 != fingerprint => differs = true,
            Ok(genesis) if genesis.is_joint() => return Ok(genesis),
            Ok(_) => {
                return Err(Error::NotJoint);
            }
            Err(why) => reasons.push(why),
        }
    }
    Err(if differs {
        Error::OtherFingerprint
    } else {
        Error::NoGenesisSent { reasons }
    })
}

/// The up-to-date statuses of the nodes whose cards are signed with a founder's key.
async fn ask_founders(known: &Known, cards: &[&SignedCard], genesis: &Genesis) -> Result<Vec<Status>, Error> {
    let is_founders = |signed: &&SignedCard| {
        genesis.admins.contains(&signed.card.admin_key)
            || genesis.nodes.iter().any(|(_, key)| *key == signed.card.node_key)
    };
    let founders = Vec::from_iter(cards.iter().copied().filter(is_founders));
    if founders.is_empty() {
        return Err(Error::NoFoundersCard);
    }
    let session = connect(known, &founders).await?;
    leader::wait_within(&session, TIMEOUT).await?;
    let views = Vec::from_iter(leader::views(&session).await?.into_iter().flatten());
    let confirmed = join_all(
        views
            .iter()
            .map(|view| leader::confirm(&session, view.position, &view.status)),
    )
    .await;
    let statuses = Vec::from_iter(confirmed.into_iter().flatten().map(|view| view.status));
    if statuses.is_empty() {
        Err(Error::NoFounderIsLed)
    } else {
        Ok(statuses)
    }
}

/// All cards by their nodes' ids, if a node confirms every one of them.
fn identify<'a>(
    status: &Status,
    own: &'a CardFile,
    others: &'a [CardFile],
) -> Result<BTreeMap<NodeId, &'a SignedCard>, Error> {
    let mut members = BTreeMap::new();
    for (path, signed) in others.iter().chain([own]) {
        let card = &signed.card;
        let key = key_x(&signed.card.node_key);
        let Some(member) = status.members.iter().find(|member| member.key == key) else {
            if *signed == own.1 {
                return Err(Error::NotAMember { card: path.clone() });
            }
            return Err(Error::UnregisteredCard { card: path.clone() });
        };
        if let Some(peer) = member.peer.as_ref().filter(|peer| **peer != card.peer) {
            return Err(Error::MovedNode {
                card: path.clone(),
                node: member.node,
                registered: peer.clone(),
                on_card: card.peer.clone(),
            });
        }
        if members
            .insert(member.node, signed)
            .is_some_and(|other| other != signed)
        {
            return Err(Error::TwoCards {
                card: path.clone(),
                node: member.node,
            });
        }
    }
    Ok(members)
}

fn files(
    path: &Path,
    genesis: &Genesis,
    status: &Status,
    members: &BTreeMap<NodeId, &SignedCard>,
) -> Result<MemberFiles, Error> {
    let mut files = if path.exists() {
        MemberFiles::read(path)?
    } else {
        MemberFiles::new(path, cluster_file_head(genesis.epoch_ms))
    };
    for (id, signed) in members {
        if path.exists() && files.has_newer_card(*id, signed)? {
            return Err(Error::OlderCard {
                cluster_file: path.to_owned(),
                node: *id,
            });
        }
        let founder = genesis.nodes.iter().find(|(founder, _)| founder == id);
        let mut options = String::new();
        if founder.is_none() {
            options += "genesis = false\n";
        }
        // Until it has the log, the node knows only the keys of the genesis.
        if founder.is_none_or(|(_, key)| *key != signed.card.node_key) {
            options += &format!("public_key = \"{}\"\n", key_x(&signed.card.node_key));
        }
        files.put(*id, signed, &options)?;
    }
    let cluster = files.cluster()?;
    let has_stranger = cluster
        .nodes
        .iter()
        .any(|node| status.member(node.id).is_none() && !status.former_members.contains(&node.id));
    if has_stranger || fixed_settings::contradiction(&cluster, genesis).is_some() {
        return Err(Error::OtherClusterFile {
            path: path.to_owned(),
        });
    }
    let own = TimingSettings {
        heartbeat_ms: cluster.timing.heartbeat_ms,
        election_min_ms: cluster.timing.election_min_ms,
        election_max_ms: cluster.timing.election_max_ms,
    };
    let timing = status.timing;
    if timing != own && !path.exists() {
        files.append(&format!(
            "\n# As on the other nodes.\n[timing]\nheartbeat_ms = {}\nelection_min_ms = {}\nelection_max_ms = {}\n",
            timing.heartbeat_ms, timing.election_min_ms, timing.election_max_ms
        ));
        files.cluster()?;
    }
    Ok(files)
}
