//! The files that a host needs besides its ledger: public certificates, which a backup includes, and secret
//! keys, which it only names.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Component, Path, PathBuf};

use config::Tls;
use config::identity::{self, host_certificate};
use reporter::Reporter;

use super::error::Error;
use crate::{local_nodes, member_files};

/// The backup's directory for certificates that can't keep their path relative to the cluster file.
const ELSEWHERE: &str = "other-certificates";
/// The names that have a meaning in a backup.
const RESERVED: [&str; 13] = [
    "archive",
    "backup.incomplete",
    "backup.json",
    "backup.partial",
    "cluster.toml",
    "disk",
    "genesis.json",
    "log",
    "lost+found",
    "manifest",
    "snapshot",
    "time-zone",
    ELSEWHERE,
];

/// The public part of a PEM file that the cluster file names.
pub struct CertificateFile {
    /// Its path on this host.
    pub original: PathBuf,
    /// Its path within the backup.
    pub name: PathBuf,
    /// Its certificates, without any key.
    pub text: String,
}

/// The files of one host.
pub struct HostFiles {
    /// What the backup includes.
    pub certificates: Vec<CertificateFile>,
    /// What it only names.
    pub private: BTreeSet<PathBuf>,
}

impl HostFiles {
    /// `cluster_file` is `None` for the built-in one.
    pub fn find(data: &Path, cluster_file: Option<&Path>, reporter: &Reporter) -> Result<HostFiles, Error> {
        let tls = cluster_file.map_or(Ok(Tls::default()), Tls::read)?;
        let local = local_nodes::ids(data);
        let mut private = keys_in(data);
        let mut public = BTreeSet::from_iter(tls.ca);
        for (node, files) in tls.https {
            // The files of other nodes are usually on their own hosts.
            if local.contains(&node) || files.cert.exists() {
                public.insert(files.cert);
            }
            if local.contains(&node) || files.key.exists() {
                private.insert(files.key);
            }
        }

        let directory = cluster_file.and_then(Path::parent).unwrap_or(Path::new(""));
        let mut certificates = Vec::new();
        // A file with both a key and its certificate is left out, because restoring its public part would
        // overwrite the key.
        for original in public.difference(&private) {
            match fs::read(original) {
                Ok(bytes) => certificates.push(CertificateFile {
                    original: original.clone(),
                    name: name_in_backup(original, directory, certificates.len() + 1),
                    text: member_files::public_part(&String::from_utf8_lossy(&bytes)),
                }),
                Err(error) => reporter.note(format!(
                    "Warning: the backup lacks {}, which the cluster file names: {error}. Keep a copy of it.",
                    original.display()
                )),
            }
        }

        Ok(HostFiles {
            certificates,
            private,
        })
    }
}

fn keys_in(data: &Path) -> BTreeSet<PathBuf> {
    let mut keys = BTreeSet::from([
        identity::gateway_key_path(data),
        identity::peers_key_path(data),
        host_certificate::https_files(data).key,
    ]);
    keys.retain(|key| key.exists());
    // A recovery needs this key even if it is kept on another machine.
    keys.insert(identity::admin_key_path(data));

    for node in local_nodes::ids(data) {
        let key = identity::node_key_path(data, node);
        // An earlier key may still be the registered one.
        keys.extend(identity::earlier_key_paths(&key));
        keys.insert(key);

        let certificate = host_certificate::https_files(&identity::node_dir(data, node)).key;
        if certificate.exists() {
            keys.insert(certificate);
        }
    }
    keys
}

/// The file's path relative to the cluster file's `directory`, if that is free and inside the backup.
/// Otherwise `number` makes it unique.
fn name_in_backup(original: &Path, directory: &Path, number: usize) -> PathBuf {
    if let Ok(relative) = original.strip_prefix(directory) {
        let relative = relative.strip_prefix(".").unwrap_or(relative);
        let is_inside = relative
            .components()
            .all(|part| matches!(part, Component::Normal(_)));
        if is_inside && !RESERVED.iter().any(|name| relative.starts_with(name)) {
            return relative.to_owned();
        }
    }
    let name = original.file_name().unwrap_or_default();
    Path::new(ELSEWHERE).join(format!("{number}-{}", name.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_stays_inside_the_backup_and_replaces_none_of_its_files() {
        for directory in ["", ".", "site", "../site", "/srv/site"].map(Path::new) {
            for (named, expected) in [
                ("ca.pem", "ca.pem"),
                ("./tls/ca.pem", "tls/ca.pem"),
                ("../ca.pem", "other-certificates/2-ca.pem"),
                ("tls/../../ca.pem", "other-certificates/2-ca.pem"),
                ("/etc/ca.pem", "other-certificates/2-ca.pem"),
                ("./archive/ca.pem", "other-certificates/2-ca.pem"),
                ("genesis.json", "other-certificates/2-genesis.json"),
            ] {
                let name = name_in_backup(&directory.join(named), directory, 2);
                assert_eq!(name, Path::new(expected), "{named} in {directory:?}");
            }
        }
    }
}
