//! `gridseal keys genesis`: several parties found a cluster, and no secret leaves its machine.

use std::path::{Path, PathBuf};

use admin::member_files::MemberFiles;
use admin::time_zone::{self, UTC};
use admin::{cards, dial_out, fixed_settings};
use causes::{Failure, at};
use clap::Args;
use config::Cluster;
use config::identity::card::{Card, Founders, SignedCard};
use config::identity::{self, key_x};
use ledger::state::rules_version::NEWEST;
use ledger::{Genesis, NodeId};
use proofs::table;
use terminal::{errln, outln};

use crate::cli::ClusterPaths;
use crate::cli::printed_commands::printed;

/// The default length of an epoch.
const EPOCH_SECONDS: u64 = 900;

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
    /// Don't keep the whole log, which saves disk space and rules out `gridseal audit`. All parties must give
    /// this, or none.
    #[arg(long)]
    no_log: bool,
    /// The cluster's time zone, such as Europe/Berlin, in which commands read dates. All parties must give
    /// the same. On a machine in UTC, that is the default.
    #[arg(long, visible_alias = "time-zone", value_name = "ZONE", value_parser = time_zone::parse_name)]
    zone: Option<String>,
    #[command(flatten)]
    pub(super) place: ClusterPaths,
}

impl MakeGenesis {
    pub(super) fn cluster_file(&self) -> PathBuf {
        self.place
            .cluster
            .clone()
            .unwrap_or_else(|| "cluster.toml".into())
    }

    pub(super) fn run(self) -> Result<(), Failure> {
        let signed: Vec<SignedCard> = self
            .cards
            .iter()
            .map(|path| cards::read(path))
            .collect::<Result<_, _>>()?;
        let (cards, named): (Vec<Card>, Vec<u32>) = signed
            .iter()
            .map(|signed| (signed.card.clone(), signed.rules))
            .unzip();
        let rules = named.iter().copied().min().unwrap_or(NEWEST);
        if named.iter().any(|other| *other != rules) {
            let oldest = cards.iter().zip(&named).filter(|(_, named)| **named == rules);
            errln!(
                "The cards name different rules, so the cluster starts with the oldest, rules {rules}. For newer ones, get new cards from: {}.",
                Vec::from_iter(oldest.map(|(card, _)| card.name.as_str())).join(", ")
            );
        }
        let founders = Founders::new(cards).map_err(Failure::usage)?;
        let seconds = self
            .epoch_seconds
            .or(self.epoch_minutes.map(|minutes| minutes * 60));
        let data = &self.place.data;
        let epoch_ms = seconds.unwrap_or(EPOCH_SECONDS) * 1000;
        let genesis_in = |zone: &str| founders.genesis(epoch_ms, rules, zone).keeping_log(!self.no_log);
        let file = self.cluster_file();
        let text = founders.cluster_file(epoch_ms);
        let cluster = Cluster::parse("the cards", &text)?;

        let founded = identity::genesis_path(data).exists();
        let existing = founded.then(|| identity::load_genesis(data)).transpose()?;
        let zone = match (&self.zone, &existing) {
            (Some(zone), _) => zone.clone(),
            // An operator may have set the stored zone after the founding.
            (None, Some(existing)) if *existing == genesis_in(UTC) => UTC.to_owned(),
            (None, Some(_)) => identity::load_time_zone(data)?.unwrap_or_else(|| UTC.to_owned()),
            (None, None) => default_zone(data)?,
        };
        let genesis = genesis_in(&zone);
        if existing.is_some_and(|existing| existing != genesis) {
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

        let mut files = if file.exists() {
            MemberFiles::read(&file)?
        } else {
            MemberFiles::new(&file, text)
        };
        let mut listening = None;
        for (id, card) in founders.iter() {
            let Some(signed) = signed.iter().find(|signed| signed.card == *card) else {
                continue;
            };
            for warning in cards::address_warnings(signed, &cluster.nodes) {
                errln!("warning: {warning}.");
            }
            if own.as_ref().is_some_and(|(own, _)| *own == id) {
                if !founded {
                    cards::check_own_certificate(data, signed)?;
                }
                listening = files.bind_own_node(id, signed)?;
            }
            if cards::has_expired(signed) {
                warn_of_card(card, id, "carries a certificate that has expired");
            }

            // Since the founding, certificates may have been renewed.
            if founded && file.exists() {
                continue;
            }
            if files.has_newer_card(id, signed)? {
                if file.exists() {
                    errln!("Your files have a newer card of {:?}, and keep it.", card.name);
                    continue;
                }
                warn_of_card(card, id, "replaces a newer one");
            }
            if signed.certificate.is_some() {
                files.put(id, signed, "")?;
            }
        }

        if let Some((id, path)) = &own {
            cards::number_key(data, path, *id)?;
        }
        files.write()?;
        if !founded {
            identity::write_time_zone(data, &zone)?;
            identity::write_genesis(data, &genesis)?;
            errln!("{}", fixed_settings::notice(&genesis));
            errln!("{}", time_zone::notice(&zone));
            if seconds.is_none() {
                errln!(
                    "warning: that epoch length is the default. For another, every party deletes {} and {} before it starts its node, and \
                     repeats this command with --epoch-minutes N.",
                    identity::genesis_path(data).display(),
                    file.display()
                );
            }
        }
        if let Some(notice) = listening {
            errln!("{notice}");
        }
        report(&founders, &genesis, own.map(|(id, _)| id));
        if let Some(warning) = dial_out::warning(&files.cluster()?) {
            errln!("warning: {warning}.");
        }
        Ok(())
    }
}

/// The zone of a founding without `--zone`. This machine's would differ from those of parties elsewhere, and
/// UTC would begin this party's days at the wrong hour.
fn default_zone(data: &Path) -> Result<String, Failure> {
    let local = time_zone::of_machine();
    let is_founder = cards::node_key(data).is_some();
    if !is_founder || local.as_deref() == Some(UTC) {
        return Ok(UTC.to_owned());
    }

    Err(Failure::usage(format!(
        "agree on the cluster's time zone with the other parties, and name it, as in --zone {}. If they founded it without one, give \
         --zone UTC",
        local.as_deref().unwrap_or("Europe/Berlin")
    )))
}

fn warn_of_card(card: &Card, id: NodeId, problem: &str) {
    errln!(
        "warning: the card of {:?} {problem}. To reach its node, get that party's renewed card, and run: {} CARD --id {id}",
        card.name,
        printed("member add")
    );
}

/// This party's node and its key file. `None` for somebody without a node, such as a customer who only wants
/// the genesis.
fn own_node(data: &Path, founders: &Founders) -> Result<Option<(NodeId, PathBuf)>, Failure> {
    let Some(path) = cards::node_key(data) else {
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
    outln!("\nFingerprint: {}", cards::fingerprint(genesis));
    outln!("Compare it with every other party, by phone or in person, before you start or trust a node.");
    match own {
        Some(id) => outln!("Start your node, which is node {id}, with: {}", printed("node")),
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
