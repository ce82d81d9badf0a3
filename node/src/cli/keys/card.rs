//! `gridseal keys card`: creates a party's secret keys, and prints the card with which it founds or joins a
//! cluster.

use std::path::PathBuf;

use admin::member_files::{self, MemberFiles};
use admin::{cards, cluster_file, dial_out, local_nodes};
use causes::{Command, Failure, at};
use clap::Args;
use config::identity::card::{Card, Founders, SignedCard};
use config::identity::host_certificate::{HostCertificate, https_files};
use config::identity::{self, os_entropy};
use config::{Cluster, Tls};
use ed25519_dalek::SigningKey;
use ledger::state::rules_version::NEWEST;
use server::base::seams::{Clock as _, SystemClock};
use terminal::{errln, outln};

use crate::cli::printed_commands::Printed as _;

#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("address").required(true).args(["host", "dial_out", "api"]))]
pub(super) struct MakeCard {
    /// What the other parties call you.
    #[arg(long)]
    name: String,
    /// Your host's DNS name or IP address. The node then serves HTTPS, with a certificate that is in the card
    /// and lasts two years.
    #[arg(long, conflicts_with_all = ["api", "peer"], value_parser = host)]
    host: Option<String>,
    /// Instead of --host, if other hosts can't connect to yours, as behind a home router. Your node then
    /// opens all of its connections itself, and serves HTTPS only to this host. At least one other party
    /// needs --host.
    #[arg(long, conflicts_with_all = ["host", "api", "peer"])]
    dial_out: bool,
    /// With --host or --dial-out: the port for clients.
    #[arg(long, value_name = "PORT", default_value_t = 3000, conflicts_with = "api")]
    api_port: u16,
    /// With --host or --dial-out: the port for the other nodes.
    #[arg(long, value_name = "PORT", default_value_t = 4000, conflicts_with = "api")]
    peer_port: u16,
    /// With --host or --dial-out: replace the certificate and its key. A running node switches to them at
    /// once.
    #[arg(long, conflicts_with = "api")]
    renew: bool,
    /// Instead of --host, for a card without a certificate: where clients reach your node.
    #[arg(long, value_name = "HOST:PORT", requires = "peer")]
    api: Option<String>,
    /// Where the other nodes reach it.
    #[arg(long, value_name = "HOST:PORT", requires = "api")]
    peer: Option<String>,
    /// The rules to found the cluster with. Only tests have a reason to choose older ones than the newest.
    #[arg(long, hide = true, value_name = "N", default_value_t = NEWEST, value_parser = clap::value_parser!(u32).range(2..=i64::from(NEWEST)))]
    rules: u32,
    /// The directory for your secret keys.
    #[arg(long, value_name = "DIR", default_value = "data")]
    data: PathBuf,
    /// The cluster file that --renew updates.
    #[arg(long, value_name = "FILE", default_value = cluster_file::HERE)]
    cluster: PathBuf,
}

/// A host as it is written in an address.
fn host(text: &str) -> Result<String, String> {
    let bare = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    match bare.unwrap_or(text).parse::<std::net::Ipv6Addr>() {
        Ok(address) => Ok(format!("[{address}]")),
        Err(_) if config::check_address(&format!("{text}:1")).is_ok() => Ok(text.to_owned()),
        Err(_) => Err(
            "expected a DNS name or an IP address, without https:// or a port; --api-port sets the port"
                .to_owned(),
        ),
    }
}

impl MakeCard {
    pub(super) fn written_paths(&self) -> Vec<PathBuf> {
        let renewed = self.renew.then(|| member_files::paths(&self.cluster));
        [vec![self.data.clone()], renewed.unwrap_or_default()].concat()
    }

    /// Whether the card carries a certificate.
    fn is_certified(&self) -> bool {
        self.host.is_some() || self.dial_out
    }

    pub(super) fn run(mut self) -> Result<(), Failure> {
        let data = &self.data;
        let is_member = identity::genesis_path(data).exists();
        if is_member {
            let genesis = identity::load_genesis(data)?;
            if !self.is_certified() || !genesis.is_joint() {
                return Err(at(data)(
                    "already belongs to a cluster; name a new directory with --data",
                ));
            }
            // The parties that haven't upgraded yet would refuse a card that names newer rules.
            self.rules = genesis.founding_rules();
        }

        let (api, peer) = match &self.host {
            Some(host) => (
                format!("https://{host}:{}", self.api_port),
                format!("{host}:{}", self.peer_port),
            ),
            None if self.dial_out => (
                format!("https://{}:{}", dial_out::api_host(&self.name), self.api_port),
                format!("{}:{}", dial_out::peer_host(&self.name), self.peer_port),
            ),
            None => self.api.clone().zip(self.peer.clone()).unwrap_or_default(),
        };
        // Check the arguments first, so that invalid ones leave no key files behind.
        self.check(&api, &peer)?;
        let mut certificate = None;
        let mut new = None;
        if self.is_certified() && !self.renew {
            certificate = HostCertificate::load(data, &api).map_err(Failure::usage)?;
        }
        if self.is_certified() && certificate.is_none() {
            if is_member && !self.renew {
                return Err(at(data)(
                    "belongs to a cluster, and has no certificate for this host. Add --renew to give its node one, or name a new directory \
                     with --data",
                ));
            }
            let made = HostCertificate::generate(&api, SystemClock.now());
            let made = made.map_err(|why| Failure::usage(format!("--host: {why}")))?;
            certificate = Some(made.certificate.clone());
            new = Some(made);
        }

        let node_path = cards::node_key(data).unwrap_or_else(|| cards::unnumbered_key_path(data));
        if !is_member {
            identity::ensure_node_key(&node_path, &mut os_entropy)?;
        }
        let key = |path| {
            if is_member {
                identity::read_key(path)
            } else {
                identity::ensure_key(path, &mut os_entropy)
            }
        };
        let admin_path = identity::admin_key_path(data);
        let text = self.issue(
            &api,
            &peer,
            [&key(&node_path)?, &key(&admin_path)?],
            certificate.as_ref(),
        )?;
        let signed = Card::parse(&text).map_err(Failure::usage)?;
        let renewal = (is_member && self.renew)
            .then(|| self.renewal(&signed))
            .transpose()?;
        if let Some(new) = new {
            new.store(data)?;
        }
        if let Some((files, _)) = &renewal {
            files.write()?;
        }
        if certificate.is_some() {
            let copy = cards::own_card_path(data);
            member_files::replace(&copy, &format!("{text}\n")).map_err(at(&copy))?;
        }
        outln!("{text}");
        for warning in cards::address_warnings(&signed, []) {
            errln!("warning: {warning}.");
        }
        errln!(
            "Send this card to the other parties. Your secret keys stay in {}.",
            data.display()
        );
        if let Some((_, steps)) = renewal {
            errln!("{steps}");
        }
        Ok(())
    }

    fn issue(
        &self,
        api: &str,
        peer: &str,
        keys: [&SigningKey; 2],
        certificate: Option<&HostCertificate>,
    ) -> Result<String, Failure> {
        // The fingerprint covers a card's time, so a repeated command must print the card that the others may
        // already have.
        let earlier = cards::read(&cards::own_card_path(&self.data)).ok();
        // Any other card gets a new time, by which its recipients tell which one is newer.
        let earlier = earlier.filter(|earlier| {
            let card = &earlier.card;
            earlier.certificate.as_ref() == certificate
                && card.api == api
                && card.peer == peer
                && [card.node_key, card.admin_key] == keys.map(identity::public)
        });
        Card::issue(
            &self.name,
            (api, peer),
            earlier.map_or_else(|| SystemClock.now(), |earlier| earlier.card.created),
            keys,
            self.rules,
            certificate,
        )
        .map_err(Failure::usage)
    }

    /// Validates a trial card with dummy keys.
    fn check(&self, api: &str, peer: &str) -> Result<(), Failure> {
        let [node, admin] = [1, 2].map(|seed| SigningKey::from_bytes(&[seed; 32]));
        let trial = Card::parse(&self.issue(api, peer, [&node, &admin], None)?)
            .map_err(Failure::usage)?
            .card;
        let [first, second] = if self.is_certified() {
            ["--api-port", "--peer-port"]
        } else {
            ["--api", "--peer"]
        };
        let shares_port = self.is_certified() && self.api_port == self.peer_port;
        if shares_port || config::split_scheme(api).1 == peer {
            return Err(Failure::usage(format!(
                "{first} and {second} need different ports"
            )));
        }
        let trial = Founders::new(vec![trial]).map_err(Failure::usage)?;
        Cluster::parse("the card", &trial.cluster_file(1000))
            .map(drop)
            .map_err(|error| Failure::usage(format!("{first} or {second}: {}", error.message)))
    }

    /// This party's files with its new card, and the remaining steps.
    fn renewal(&self, signed: &SignedCard) -> Result<(MemberFiles, String), Failure> {
        let mut files = MemberFiles::read(&self.cluster)?;
        let cluster = files.cluster()?;
        let ids = local_nodes::ids(&self.data);
        let own = ids.first().and_then(|id| cluster.node(*id));
        let own = own
            .ok_or_else(|| at(&self.cluster)(format!("doesn't list the node of {}", self.data.display())))?;
        if Tls::read(&self.cluster)?.https.contains_key(&own.id) {
            return Err(at(&self.cluster)(
                "gives your node a certificate of your own. Renew that one, or first delete https_cert and https_key",
            ));
        }

        let listening = files.put_own(own.id, signed, "")?;
        let renewed = files.cluster()?;
        dial_out::check_change(&cluster, &renewed)?;

        let mut steps = String::new();
        if let Some(notice) = listening {
            steps += &format!("{notice}\n");
        }
        if let Some(warning) = dial_out::warning(&renewed) {
            steps += &format!("warning: {warning}.\n");
        }
        let effect = if self.dial_out {
            "Their files are up to date"
        } else {
            "Their commands reach your node again"
        };
        steps += &format!(
            "{effect} once they have run: {}",
            Command::new("member add CARD").option("id", own.id).printed()
        );
        if (&own.api, &own.peer) != (&signed.card.api, &signed.card.peer) {
            steps += "\nThe node's addresses have changed, so restart it. A majority of the admins, which may include you, must run that command.";
        }
        steps += &format!(
            "\nYour customers need the card too. {} is new, so replace your safe copy of it, and take a new backup.",
            https_files(&self.data).key.display()
        );
        Ok((files, steps))
    }
}
