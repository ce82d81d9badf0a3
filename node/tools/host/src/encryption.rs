//! The encryption settings of `gridseal node`, from its flags, the cluster file and the key files.

use std::path::{Path, PathBuf};
use std::time::Duration;

use admin::cluster_file::openness;
use admin::member_files::{MemberFiles, all_addresses};
use admin::plain_text;
use causes::{Command, Failure, Message, message};
use config::https::HttpsIdentity;
use config::identity::host_certificate::{HostCertificate, generated_files, https_files};
use config::identity::{
    Identity, earlier_key_paths, load_generation_keys, node_dir, node_key_path, read_key,
};
use config::{Cluster, HttpsFiles, Member, PeerTlsMode, Tls, split_scheme};
use ed25519_dalek::SigningKey;
use gridseal_client::address::is_dial_out;
use server::start::Encryption;
use tokio::sync::watch;

/// How often the key files are read again.
const REREAD: Duration = Duration::from_millis(250);

/// The settings that replace those of the cluster file.
pub struct Overrides {
    /// Whether connections between nodes use TLS.
    pub peer_tls: Option<PeerTlsMode>,
    /// The certificate with which the API is served.
    pub https: Option<HttpsFiles>,
}

impl Overrides {
    /// `file` is the cluster file, unless the built-in one is used. Also returns the files of the HTTPS
    /// certificate.
    pub fn load(
        &self,
        (cluster, file): (&Cluster, Option<&Path>),
        data: &Path,
        identity: &Identity,
    ) -> Result<(Encryption, Option<HttpsFiles>), Failure> {
        let mut tls = file.map_or(Ok(Tls::default()), Tls::read)?;
        let joint = identity.genesis.is_joint();
        if joint && self.peer_tls.is_some_and(|mode| mode != PeerTlsMode::Required) {
            let why = "--peer-tls: a jointly founded cluster always requires TLS";
            return Err(Failure::usage(why.to_owned()));
        }
        let peers = self.peer_tls.or(tls.peers);
        let peers = peers.unwrap_or_else(|| cluster.default_peer_tls());
        let mut open = Vec::new();
        if !joint {
            open.extend(plain_text::of_peers(cluster, peers));
        }

        let mut files = self.https.clone().or(tls.https.remove(&identity.node));
        if let Some(member) = cluster.node(identity.node) {
            let generated = generated_files(data, member.id);
            let (is_https, _) = split_scheme(&member.api);
            if files.is_none() && is_https && generated.key.exists() {
                warn_of_other_host(member, data);
                files = Some(generated);
            }

            if files.is_none() {
                if joint && file.is_some_and(|file| serves_certificate_of_card(member, file)) {
                    return Err(Failure::usage(message!(
                        "{}: no such file; it holds the certificate of this node's card. Put your copy back, or repeat `{card}` with --renew. \
                         If a proxy serves that certificate, give the node another bind_api, such as a port of 127.0.0.1",
                        https_files(data).key.display();
                        card = Command::new("keys card")
                    )));
                }
                open.extend(plain_text::of_api(cluster, member, data));
            }
            if open.is_empty() {
                let checked = check_scheme(member, files.is_some());
                checked.map_err(|why| Failure::usage(message!("{}: {why}", cluster.source; why = why)))?;
            }
        }
        openness::check(cluster, open, "the node was not started")?;

        let https = files.as_ref().map(HttpsIdentity::load).transpose();
        let key_file = node_key_path(data, identity.node);
        let encryption = Encryption {
            peers,
            pinned: tls.pinned,
            generation_keys: load_generation_keys(data, &identity.genesis)?,
            spare_keys: (joint || peers != PeerTlsMode::Off).then(|| watch_key_files(key_file)),
            https: https.map_err(Failure::usage)?,
        };
        Ok((encryption, files))
    }
}

/// Warns if the node has moved without its new certificate. It still starts, because the majority may need it.
fn warn_of_other_host(member: &Member, data: &Path) {
    let directory = node_dir(data, member.id);
    let key = https_files(&directory).key;
    if key.exists() && HostCertificate::load(&directory, &member.api) == Ok(None) {
        let warning = message!(
            "{} is for another host than {}, so clients will refuse this node. Run `{certificates}` on the admin's \
             machine, and copy the files that it names",
            key.display(),
            member.api;
            certificates = Command::new("keys certificates")
        );
        tracing::warn!(mentions = warning.logged_mentions(), "{warning}");
    }
}

/// Whether the node listens where the commands for cards put it, so that no proxy serves its card's
/// certificate for it.
fn serves_certificate_of_card(member: &Member, cluster_file: &Path) -> bool {
    let (is_https, authority) = split_scheme(&member.api);
    let Ok(files) = MemberFiles::read(cluster_file) else {
        return false;
    };
    if !is_https || files.stored_certificate(member.id).is_none() {
        return false;
    }

    // An operator who chose `[::]` may have a proxy on another host, at the same port.
    let is_default = files.has_direct_listeners(member.id) && member.bind_api == all_addresses(&member.api);
    is_default || member.bind_api == authority || is_dial_out(&member.api)
}

/// Checks that the API address's scheme matches what the node serves. With a different bind address, a proxy
/// may terminate TLS.
fn check_scheme(member: &Member, serves_https: bool) -> Result<(), Message> {
    let id = member.id;
    let (https, authority) = split_scheme(&member.api);
    match (https, serves_https) {
        _ if authority != member.bind_api => Ok(()),
        (true, false) => Err(message!(
            "node {id} has an https:// address but no certificate; copy the node-{id}/https.key that `{certificates}` \
             makes, set https_cert and https_key in its [[node]], or pass --https-cert and --https-key";
            certificates = Command::new("keys certificates")
        )),
        (false, true) => Err(format!(
            "node {id} has a certificate, so its address must be api = \"https://{authority}\""
        )
        .into()),
        _ => Ok(()),
    }
}

/// The key in `node.key` and the earlier ones, any of which may be the registered one. `gridseal keys renew`
/// changes them while the node runs.
fn watch_key_files(path: PathBuf) -> watch::Receiver<Vec<SigningKey>> {
    let read = move || -> Vec<SigningKey> {
        let files = [path.clone()].into_iter().chain(earlier_key_paths(&path));
        files.filter_map(|file| read_key(&file).ok()).collect()
    };
    let (keys, watched) = watch::channel(read());
    tokio::spawn(async move {
        while !keys.is_closed() {
            tokio::time::sleep(REREAD).await;
            let Ok(now) = tokio::task::spawn_blocking(read.clone()).await else {
                return;
            };
            if *keys.borrow() != now {
                keys.send_replace(now);
            }
        }
    });
    watched
}
