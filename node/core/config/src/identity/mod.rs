//! A node's identity: the shared genesis and its secret keys.
//!
//! ```text
//! DATA/genesis.json         the genesis, human-readable; new nodes get a copy
//! DATA/generation.json      the generation, once the cluster has been recovered
//! DATA/time-zone            the cluster's time zone; new nodes get a copy
//! DATA/gateway.key          signs automatic seals, and unsigned requests in a development cluster
//! DATA/admin.key            signs changes of membership and of audit rules
//! DATA/peers.key            the shared secret that authenticates peers
//! DATA/https.key            the private key and the certificate of a card that names a host
//! DATA/node-<id>/node.key   signs that node's block headers
//! DATA/node-<id>/https.key  the same as DATA/https.key, in a cluster that one operator founded
//! DATA/node-<id>/founding-permit   lets that node found the cluster, once
//! ```
//!
//! [`init`] never overwrites and writes `genesis.json` last, so a data directory is either complete or can be
//! completed. A key file that others can read is refused. A cluster file that disagrees with the genesis is
//! refused with both values.
//!
//! Logs and messages show only public keys and thumbprints. All randomness comes from the caller.

pub mod card;
mod generation;
pub mod host_certificate;
mod key_file;
mod permit;
mod time_zone;

use std::path::{Path, PathBuf};
use std::{fs, io};

use causes::{Command, Explain, Failure, Message, message};
use ed25519_dalek::SigningKey;
use ledger::crypto::jws::thumbprint;
use ledger::{Genesis, PublicKey, Timestamp};
pub use proofs::genesis::parse as parse_genesis;
pub use proofs::keys::{key_x, parse_key_x, public, sign_envelope};

pub use self::generation::{
    generation_path, load_generation_keys, load_lineage, load_recovery, write_generation,
};
use self::key_file::write_new;
pub use self::key_file::{
    Fill, create_private_dir, earlier_key_paths, ensure_key, os_entropy, read_key, renew_key,
};
pub use self::permit::{PERMIT, ensure_node_key, has_permit, permit_path};
pub use self::time_zone::{load_time_zone, time_zone_path, write_time_zone};
use crate::cluster::Cluster;

/// A node's id and keys, and its cluster's genesis.
#[derive(Debug, Clone)]
pub struct Identity {
    /// This node's id.
    pub node: u64,
    /// The first entry of the log; its digest is the cluster's id.
    pub genesis: Genesis,
    /// The key that signs block headers.
    pub node_key: SigningKey,
    /// The key that signs this node's automatic sealing and, in a development cluster, unsigned client
    /// requests.
    pub gateway_key: Option<SigningKey>,
    /// The shared secret that authenticates peers.
    pub peers_secret: raft::Secret,
}

/// An error loading or creating a node's identity.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// The genesis file is missing.
    #[error("{}: no such file; check the working directory, or copy it from a node of the cluster. Only a new cluster needs `{}`", .0.display(), Command::new("keys init"))]
    NoGenesis(PathBuf),
    /// The peers' key file is missing.
    #[error("{}: no such file; copy it from another node of the cluster: all have the same (`{}` made it)", .0.display(), Command::new("keys init"))]
    NoPeersKey(PathBuf),
    /// A file can't be read, written or parsed.
    #[error("{}: {what}", path.display())]
    File {
        /// The path of the file.
        path: PathBuf,
        /// A description of the error.
        what: String,
    },
    /// A file or a folder is wrong, and a command helps.
    #[error("{}: {what}", path.display())]
    Advised {
        /// The path of the file or folder.
        path: PathBuf,
        /// A description of the error, with that command.
        what: Message,
    },
    /// A secret key file is readable by other users.
    #[error("{}: others can read this key (mode {mode:o}); run: chmod 600 {}", path.display(), path.display())]
    Exposed {
        /// The key file.
        path: PathBuf,
        /// The file's permission bits.
        mode: u32,
    },
    /// The cluster file and the genesis disagree.
    #[error("{cluster}: {field} is {here}, but {} says {there}; a genesis never changes, so correct the cluster file", genesis.display())]
    Disagreement {
        /// The cluster file.
        cluster: String,
        /// The genesis file.
        genesis: PathBuf,
        /// The field's name in the cluster file.
        field: String,
        /// The cluster file's value.
        here: String,
        /// The genesis's value.
        there: String,
    },
    /// The key in a key file differs from the one in the genesis.
    #[error("{}: holds the key {found}, but genesis.json names {expected} for {role}", path.display())]
    WrongKey {
        /// The key file.
        path: PathBuf,
        /// The role of the expected key.
        role: String,
        /// Thumbprint of the key in the file.
        found: String,
        /// Thumbprint of the key in the genesis.
        expected: String,
    },
}

impl IdentityError {
    fn file(path: &Path, what: impl std::fmt::Display) -> Self {
        Self::File {
            path: path.to_owned(),
            what: what.to_string(),
        }
    }
}

impl Identity {
    /// Reads node `node`'s identity from `data` and checks it against the cluster file.
    ///
    /// # Errors
    /// A file is missing, exposed, damaged or from another cluster, or `cluster` disagrees with the genesis.
    pub fn load(data: &Path, node: u64, cluster: &Cluster) -> Result<Self, IdentityError> {
        refuse_backup(data)?;
        refuse_backup(&node_dir(data, node).join("disk"))?;
        let genesis = load_genesis(data)?;
        agree(cluster, &genesis, &genesis_path(data))?;

        let path = node_key_path(data, node);
        let node_key = read_key(&path)?;
        // The key may have been renewed since the genesis, which only the log shows. So only another
        // founder's key is refused here.
        let held = public(&node_key);
        let of = |id: u64| genesis.nodes.iter().find(|(founder, _)| *founder == id);
        let anothers = genesis.nodes.iter().any(|(id, key)| *id != node && *key == held);
        if anothers && let Some((_, expected)) = of(node) {
            return Err(wrong_key(path, format!("node {node}"), &node_key, expected));
        }

        let path = gateway_key_path(data);
        let gateway_key = if path.exists() {
            Some(read_key(&path)?)
        } else {
            None
        };
        if let (Some(key), Some(expected)) = (&gateway_key, genesis.gateways.first())
            && !genesis.gateways.contains(&public(key))
        {
            return Err(wrong_key(path, "the gateways".to_owned(), key, expected));
        }
        let path = peers_key_path(data);
        let peers_secret = match genesis.is_joint() {
            // The nodes of a jointly founded cluster share no secret: TLS identifies them by their node keys.
            true => raft::Secret(genesis.cluster().0),
            false if path.exists() => raft::Secret(read_key(&path)?.to_bytes()),
            false => return Err(IdentityError::NoPeersKey(path)),
        };
        Ok(Self {
            node,
            genesis,
            node_key,
            gateway_key,
            peers_secret,
        })
    }
}

/// Creates the missing parts of a new cluster's identity in `data` and returns the genesis: the founders',
/// gateways', admin's and peers' keys, and finally `genesis.json`. If a genesis exists, adds only the peers'
/// key, which old data directories lack.
///
/// A genesis that is made here names `rules` as the cluster's first, and says whether it keeps its log.
///
/// # Errors
/// A file can't be written, an existing file is unusable, or `fill` fails.
pub fn init(
    data: &Path,
    cluster: &Cluster,
    created: Timestamp,
    rules: u32,
    keeps_log: bool,
    fill: Fill<'_>,
) -> Result<Genesis, IdentityError> {
    refuse_backup(data)?;
    let path = genesis_path(data);
    if path.exists() {
        let genesis = load_genesis(data)?;
        agree(cluster, &genesis, &path)?;
        if !genesis.is_joint() {
            ensure_key(&peers_key_path(data), fill)?;
        }
        return Ok(genesis);
    }
    if cluster.founders().next().is_none() {
        let what = "expected at least one [[node]] without genesis = false to found the cluster, found none";
        return Err(IdentityError::file(Path::new(&cluster.source), what));
    }
    let mut nodes = Vec::new();
    for id in cluster.founders() {
        nodes.push((id, public(&ensure_node_key(&node_key_path(data, id), fill)?)));
    }
    let gateway = public(&ensure_key(&gateway_key_path(data), fill)?);
    let admin = public(&ensure_key(&admin_key_path(data), fill)?);
    ensure_key(&peers_key_path(data), fill)?;
    let mut salt = [0; 32];
    fill(&mut salt).map_err(|error| IdentityError::file(&path, error))?;
    let genesis = Genesis {
        salt,
        created,
        epoch_ms: cluster.epoch_ms,
        nodes,
        admins: vec![admin],
        gateways: vec![gateway],
        development: cluster.development,
    };
    let genesis = genesis.with_rules(rules).keeping_log(keeps_log);
    write_genesis(data, &genesis)?;
    Ok(genesis)
}

/// Writes `genesis.json`, which must not exist.
///
/// # Errors
/// If it exists or can't be written.
pub fn write_genesis(data: &Path, genesis: &Genesis) -> Result<(), IdentityError> {
    let text = proofs::genesis::to_json(genesis);
    write_new(&genesis_path(data), text.as_bytes(), 0o644)
}

/// Reads `genesis.json` of the data directory.
///
/// # Errors
/// The file is missing or isn't a valid genesis.
pub fn load_genesis(data: &Path) -> Result<Genesis, IdentityError> {
    read_genesis(&genesis_path(data))
}

/// Reads a genesis in its JSON form from any file.
///
/// # Errors
/// As [`load_genesis`].
pub fn read_genesis(path: &Path) -> Result<Genesis, IdentityError> {
    const MAX_BYTES: u64 = 1 << 20;
    let read = |file| io::read_to_string(io::Read::take(file, MAX_BYTES + 1));
    let text = match fs::File::open(path).and_then(read) {
        Ok(text) if text.len() as u64 > MAX_BYTES => {
            return Err(IdentityError::file(
                path,
                "not a genesis: it is larger than 1 MiB",
            ));
        }
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            return Err(IdentityError::NoGenesis(path.to_owned()));
        }
        Err(error) => return Err(IdentityError::file(path, error)),
    };
    parse_genesis(&text).map_err(|what| IdentityError::file(path, format!("not a genesis: {what}")))
}

/// The path `DATA/genesis.json`.
#[must_use]
pub fn genesis_path(data: &Path) -> PathBuf {
    data.join("genesis.json")
}

/// The directory `DATA/node-<id>`, which holds everything that one node writes.
#[must_use]
pub fn node_dir(data: &Path, node: u64) -> PathBuf {
    data.join(format!("node-{node}"))
}

/// The path `DATA/node-<id>/node.key`.
#[must_use]
pub fn node_key_path(data: &Path, node: u64) -> PathBuf {
    node_dir(data, node).join("node.key")
}

/// The path `DATA/gateway.key`.
#[must_use]
pub fn gateway_key_path(data: &Path) -> PathBuf {
    data.join("gateway.key")
}

/// The path `DATA/admin.key`.
#[must_use]
pub fn admin_key_path(data: &Path) -> PathBuf {
    data.join("admin.key")
}

/// The path `DATA/peers.key`.
#[must_use]
pub fn peers_key_path(data: &Path) -> PathBuf {
    data.join("peers.key")
}

/// `DIR/backup.json`, which marks a directory as written by `gridseal backup`.
#[must_use]
pub fn backup_manifest_path(dir: &Path) -> PathBuf {
    dir.join("backup.json")
}

/// Refuses a backup directory. Starting a node from it would continue the old generation from an earlier
/// state.
fn refuse_backup(dir: &Path) -> Result<(), IdentityError> {
    if backup_manifest_path(dir).exists() {
        let recover = Command::new("recover").option("from", dir.display());
        Err(IdentityError::Advised {
            path: dir.to_owned(),
            what: message!("this is a backup; restore it with `{recover}`"; recover = recover),
        })
    } else {
        Ok(())
    }
}

/// Checks that the cluster file is consistent with the genesis.
fn agree(cluster: &Cluster, genesis: &Genesis, path: &Path) -> Result<(), IdentityError> {
    let disagree = |field: &str, here: String, there: String| {
        Err(IdentityError::Disagreement {
            cluster: cluster.source.clone(),
            genesis: path.to_owned(),
            field: field.to_owned(),
            here,
            there,
        })
    };
    if cluster.epoch_ms != genesis.epoch_ms {
        return disagree(
            "epoch_ms",
            cluster.epoch_ms.to_string(),
            genesis.epoch_ms.to_string(),
        );
    }
    if cluster.development != genesis.development {
        return disagree(
            "development",
            cluster.development.to_string(),
            genesis.development.to_string(),
        );
    }
    let here: Vec<u64> = cluster.founders().collect();
    let mut there: Vec<u64> = genesis.nodes.iter().map(|(id, _)| *id).collect();
    there.sort_unstable();
    // A founder that was removed may be deleted from the file, but the file and the genesis must agree on
    // which nodes are founders.
    let mut listed = cluster.nodes.iter();
    if listed.any(|node| node.genesis != there.contains(&node.id)) {
        return disagree(
            "the list of [[node]] ids (without genesis = false)",
            format!("{here:?}"),
            format!("{there:?}"),
        );
    }
    Ok(())
}

fn wrong_key(path: PathBuf, role: String, found: &SigningKey, expected: &PublicKey) -> IdentityError {
    IdentityError::WrongKey {
        path,
        role,
        found: thumbprint(&public(found)),
        expected: thumbprint(expected),
    }
}

impl Explain for IdentityError {
    fn explain(&self) -> Failure {
        let text = Message::from(self.to_string());
        Failure::usage(match self {
            Self::NoGenesis(_) | Self::NoPeersKey(_) => text.mentioning(&Command::new("keys init")),
            Self::Advised { what, .. } => text.mentioning(what),
            // It may be the client's error about a key file.
            Self::File { .. } => gridseal_client::with_own_advice(text),
            _ => text,
        })
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use ledger::state::rules_version::NEWEST;
    use phrases::{Says as _, phrase};

    use super::*;

    /// A counter in place of randomness, so that keys are distinct and runs are reproducible.
    fn counting() -> impl FnMut(&mut [u8]) -> io::Result<()> {
        let mut next = 0u8;
        move |bytes| {
            next += 1;
            bytes.fill(next);
            Ok(())
        }
    }

    fn at(ms: u64) -> Timestamp {
        Timestamp::new(ms).expect("a small number")
    }

    fn cluster(text: &str) -> Cluster {
        Cluster::parse("cluster.toml", text).expect("the test's cluster file is valid")
    }

    fn two_nodes() -> Cluster {
        cluster(
            "epoch_ms = 900000\ndevelopment = true\n\
             [[node]]\nid = 1\napi = \"a:1\"\npeer = \"a:2\"\n[[node]]\nid = 2\napi = \"a:3\"\npeer = \"a:4\"\n",
        )
    }

    fn made() -> (tempfile::TempDir, Genesis) {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let genesis =
            init(dir.path(), &two_nodes(), at(7), NEWEST, false, &mut counting()).expect("init works");
        (dir, genesis)
    }

    #[test]
    fn every_node_loads_the_identity_that_init_created() {
        let (dir, genesis) = made();
        for id in [1, 2] {
            let identity = Identity::load(dir.path(), id, &two_nodes()).expect("it loads");
            assert_eq!(identity.genesis.cluster(), genesis.cluster());
            assert_eq!(
                genesis.nodes[usize::try_from(id).expect("small") - 1].1,
                public(&identity.node_key)
            );
            assert_eq!(
                genesis.gateways,
                [public(&identity.gateway_key.expect("the gateway key"))]
            );
        }
    }

    #[test]
    fn init_never_overwrites_and_resumes_after_a_crash() {
        let (dir, genesis) = made();
        let again = init(dir.path(), &two_nodes(), at(9), NEWEST, false, &mut |_| {
            Err(io::Error::other("not asked"))
        });
        assert_eq!(again.expect("nothing to do").cluster(), genesis.cluster());

        // Simulate a crash before genesis.json was written: the keys must be kept, and a temporary file
        // discarded.
        fs::remove_file(genesis_path(dir.path())).expect("remove");
        fs::write(dir.path().join("genesis.draft"), "half").expect("write");
        let finished =
            init(dir.path(), &two_nodes(), at(9), NEWEST, false, &mut counting()).expect("init finishes");
        assert_eq!(finished.nodes, genesis.nodes);
        assert_ne!(
            finished.cluster(),
            genesis.cluster(),
            "a new salt and time make another cluster"
        );
    }

    #[test]
    fn only_a_founders_key_comes_with_a_permit_and_only_once() {
        let (dir, genesis) = made();
        let key_file = node_key_path(dir.path(), 1);
        let may_found = || has_permit(&key_file, &genesis).expect("readable");
        assert!(may_found());

        fs::remove_file(permit_path(&key_file)).expect("the permit");
        init(dir.path(), &two_nodes(), at(9), NEWEST, false, &mut counting()).expect("nothing to do");
        ensure_node_key(&key_file, &mut counting()).expect("the old key");
        assert!(!may_found());

        fs::remove_file(&key_file).expect("the key");
        ensure_node_key(&key_file, &mut os_entropy).expect("a replacement");
        assert!(!may_found());
    }

    #[test]
    fn all_nodes_have_the_same_peers_key_and_an_older_directory_gets_one() {
        let (dir, _) = made();
        let secret = |id| Identity::load(dir.path(), id, &two_nodes()).map(|identity| identity.peers_secret);
        let first = secret(1).expect("it loads");
        assert_eq!(secret(2).expect("it loads"), first);
        fs::remove_file(peers_key_path(dir.path())).expect("remove");
        let error = secret(1).expect_err("no key").to_string();
        assert!(error.says(phrase!("copy it from another node")), "{error}");
        let mut other = |bytes: &mut [u8]| {
            bytes.fill(0x77);
            Ok(())
        };
        init(dir.path(), &two_nodes(), at(9), NEWEST, false, &mut other).expect("init adds it");
        assert_eq!(secret(1).expect("it loads"), raft::Secret([0x77; 32]));
    }

    #[test]
    fn a_key_that_others_can_read_is_refused_with_the_remedy() {
        let (dir, _) = made();
        let path = node_key_path(dir.path(), 1);
        assert_eq!(
            fs::metadata(&path).expect("it exists").permissions().mode() & 0o777,
            0o600
        );
        for mode in [0o640, 0o604, 0o644] {
            fs::set_permissions(&path, fs::Permissions::from_mode(mode)).expect("chmod");
            let error = Identity::load(dir.path(), 1, &two_nodes())
                .expect_err("exposed")
                .to_string();
            assert!(
                error.says(phrase!("chmod 600")) && error.contains("node.key"),
                "{error}"
            );
        }
    }

    #[test]
    fn a_cluster_file_that_disagrees_is_refused_with_both_values() {
        let (dir, _) = made();
        let base = "epoch_ms = 900000\ndevelopment = true\n[[node]]\nid = 1\napi = \"a:1\"\npeer = \"a:2\"\n";
        let second = "[[node]]\nid = 2\napi = \"a:3\"\npeer = \"a:4\"\n";
        let third = "[[node]]\nid = 3\napi = \"a:5\"\npeer = \"a:6\"\n";
        let cases = [
            (
                format!("{base}{second}").replace("900000", "3600000"),
                phrase!("epoch_ms is 3600000, but"),
            ),
            (
                format!("{base}{second}").replace("true", "false"),
                phrase!("development is false, but"),
            ),
            (
                format!("{base}{second}genesis = false\n"),
                phrase!("ids (without genesis = false) is [1], but"),
            ),
            (
                format!("{base}{second}{third}"),
                phrase!("ids (without genesis = false) is [1, 2, 3], but"),
            ),
        ];
        for (text, expected) in cases {
            let error = Identity::load(dir.path(), 1, &cluster(&text))
                .expect_err("it disagrees")
                .to_string();
            assert!(
                error.says(expected) && error.says(phrase!("genesis.json says")),
                "{error}"
            );
        }
        // A node that joined later may be listed in the cluster file, although the genesis doesn't name it.
        let joined = cluster(&format!("{base}{second}{third}genesis = false\n"));
        Identity::load(dir.path(), 1, &joined).expect("it agrees");
        Identity::load(dir.path(), 1, &cluster(base)).expect("a founder may have been removed");
    }

    #[test]
    fn an_altered_genesis_or_a_swapped_key_is_noticed() {
        let (dir, _) = made();
        let path = genesis_path(dir.path());
        let text = fs::read_to_string(&path).expect("genesis.json");
        fs::write(&path, text.replace("\"created\": 7", "\"created\": 8")).expect("write");
        let error = Identity::load(dir.path(), 1, &two_nodes())
            .expect_err("altered")
            .to_string();
        assert!(error.says(phrase!("one of them was changed")), "{error}");
        fs::write(&path, text).expect("write");

        fs::copy(node_key_path(dir.path(), 2), node_key_path(dir.path(), 1)).expect("copy");
        let error = Identity::load(dir.path(), 1, &two_nodes())
            .expect_err("swapped")
            .to_string();
        assert!(error.says(phrase!("for node 1")), "{error}");
    }

    #[test]
    fn a_node_loads_its_renewed_key_and_the_old_one_is_kept() {
        let (dir, _) = made();
        let path = node_key_path(dir.path(), 1);
        let old = read_key(&path).expect("a key");
        let new = renew_key(&path, &mut |bytes: &mut [u8]| {
            bytes.fill(0x77);
            Ok(())
        })
        .expect("renewed");
        assert_ne!(public(&new), public(&old));
        let loaded =
            Identity::load(dir.path(), 1, &two_nodes()).expect("it may have been replaced in the log");
        assert_eq!(public(&loaded.node_key), public(&new));
        let kept = read_key(&path.with_extension("old")).expect("the old key");
        assert_eq!(public(&kept), public(&old));
    }
}
