//! The words and remedies of `plain-text`. The remedy that encrypts comes first.

use std::path::Path;

use causes::{Command, Remedy, Report};
use config::identity::host_certificate::https_files;
use config::identity::{load_genesis, node_dir};
use config::{Cluster, Exposure, Member, split_scheme};
use gridseal_client::address::on_loopback;

use crate::cluster_file;

fn report(address: &str, message: String) -> Report {
    let address = address.to_owned();
    Report::of(&Exposure::PlainText { address }, message)
}

fn make_certificates() -> Command {
    Command::new("keys certificates")
}

/// A client would send its token to a node without HTTPS.
pub(crate) fn token(address: &str) -> Report {
    report(address, format!("your token would reach {address} unencrypted, and whoever sees it can read your data"))
        .remedy(Remedy::new(
            "Use the node's https:// address, with the cluster's current cluster.toml and certificates.pem. If the node has \
             none, ask its operator to set up HTTPS",
        ))
        .remedy(Remedy::new(
            "If a VPN encrypts the connection, accept the cause. A cluster file, a forwarder's file and Python's Client take \
             accept = [\"plain-text\"]",
        ))
}

/// The forwarder would send its password to a broker without TLS.
pub fn password(broker: &str) -> Report {
    report(broker, format!("the password would reach the broker {broker} unencrypted"))
        .remedy(Remedy::new(
            "Switch on TLS at the broker, and begin the `url` with mqtts://. Name its certificate as `ca`, unless the system \
             trusts it",
        ))
        .remedy(Remedy::new(
            "If nobody else can read that network, write accept = [\"plain-text\"] at the top of the forwarder's file",
        ))
}

/// The nodes would replicate the ledger without TLS.
pub(crate) fn peers(address: &str) -> Report {
    report(address, format!("TLS between the nodes is off, so the whole ledger would reach {address} unencrypted"))
        .remedy(Remedy::new(
            "Unless other nodes are running without TLS, delete `peers = \"off\"` from the cluster file, and omit --peer-tls",
        ))
        .remedy(
            Remedy::new("If they are, prepare the change to TLS on the admin's machine, and follow the steps that this prints")
                .run(make_certificates()),
        )
}

/// A node would serve plain HTTP to other hosts.
pub(crate) fn api(cluster: &Cluster, node: &Member, data: &Path) -> Report {
    let message = format!(
        "node {} has no certificate, so it would serve data and receive tokens unencrypted at {}",
        node.id, node.bind_api
    );
    let proxy = format!(
        "If a proxy on this host serves HTTPS, set bind_api = \"{}\" in the node's section",
        on_loopback(&node.bind_api)
    );
    report(&node.bind_api, message)
        .remedy(get_certificate(cluster, node, data))
        .remedy(Remedy::new(proxy))
}

fn get_certificate(cluster: &Cluster, node: &Member, data: &Path) -> Remedy {
    let with_paths = |mut command: Command| {
        if cluster.source != cluster_file::HERE {
            command = command.option("cluster", &cluster.source);
        }
        if data != Path::new(cluster_file::DATA) {
            command = command.option("data", data.display());
        }
        command
    };

    let Ok(genesis) = load_genesis(data) else {
        let advice = "First found the cluster with this command, which makes the certificates";
        return Remedy::new(advice).run(with_paths(Command::new("keys init")));
    };
    if genesis.is_joint() {
        return Remedy::new(
            "Make your card again with --host and --renew in place of --api and --peer, and send it to the other parties",
        );
    }

    let make = with_paths(make_certificates());
    let (is_https, _) = split_scheme(&node.api);
    if is_https {
        let key = https_files(&node_dir(data, node.id)).key;
        let advice = format!(
            "Copy {} from the admin's machine. If that file is lost, make a new one there",
            key.display()
        );
        return Remedy::new(advice).run(make.flag("renew").option("id", node.id));
    }
    Remedy::new("Make the certificates on the admin's machine, and copy the files that this names").run(make)
}
