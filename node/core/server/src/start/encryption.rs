//! How a node encrypts: TLS between peers, and HTTPS.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

use config::https::HttpsIdentity;
use config::{Cluster, PeerTlsMode};
use ed25519_dalek::SigningKey;
use ledger::log::generation::Lineage;
use ledger::{Genesis, NodeId, PublicKey};
use raft::{KeyRegistry, NodeKey, PeerTls, Secret};
use tokio::sync::watch;

use crate::runtime::notices::Notices;

/// How often the notice about peers without TLS is updated.
const NOTICE_INTERVAL: Duration = Duration::from_secs(1);

/// A node's encryption. The default is none, except between the peers of a jointly founded cluster.
#[derive(Clone, Debug, Default)]
pub struct Encryption {
    /// Whether peer connections use TLS. Ignored in a jointly founded cluster, which always requires TLS.
    pub peers: PeerTlsMode,
    /// Node keys that are accepted unless the ledger has revoked them.
    pub pinned: BTreeMap<NodeId, PublicKey>,
    /// After a recovery, the keys of its members. Until the node has a ledger they count in place of the
    /// genesis's.
    pub generation_keys: BTreeMap<NodeId, PublicKey>,
    /// This node's previous and next key, for peers that don't accept the one it was started with.
    pub spare_keys: Option<watch::Receiver<Vec<SigningKey>>>,
    /// If set, the API serves HTTPS only.
    pub https: Option<HttpsIdentity>,
}

impl Encryption {
    /// Whether other hosts may connect in plain text only until all of them have TLS.
    pub(super) fn is_rolling_out(&self, cluster: &Cluster, genesis: &Genesis) -> bool {
        let is_preferred = self.peers == PeerTlsMode::Preferred && !genesis.is_joint();
        is_preferred && cluster.remote_peer().is_some() && !cluster.accepts_plain_text()
    }

    /// The peers' TLS, with the keys that count before the ledger has any; `None` if it is off.
    pub(super) fn peer_tls(
        &self,
        key: &SigningKey,
        genesis: &Genesis,
        lineage: &Lineage,
    ) -> io::Result<Option<PeerTls>> {
        let required = genesis.is_joint() || self.peers == PeerTlsMode::Required;
        if !required && self.peers == PeerTlsMode::Off {
            return Ok(None);
        }

        let initial_keys = if lineage.number() == 0 {
            raw_keys(&genesis.nodes.iter().copied().collect())
        } else {
            raw_keys(&self.generation_keys)
        };
        let tls = PeerTls::new(&Secret(key.to_bytes()), required)?;
        tls.set_registry(KeyRegistry {
            keys: initial_keys,
            ..KeyRegistry::default()
        });
        tls.pin(raw_keys(&self.pinned));
        if let Some(keys) = &self.spare_keys {
            set_spare_keys(&tls, &keys.borrow())?;
        }
        Ok(Some(tls))
    }
}

fn raw_keys(keys: &BTreeMap<NodeId, PublicKey>) -> BTreeMap<NodeId, NodeKey> {
    keys.iter().map(|(node, key)| (*node, key.0)).collect()
}

fn set_spare_keys(tls: &PeerTls, keys: &[SigningKey]) -> io::Result<()> {
    let seeds: Vec<Secret> = keys.iter().map(|key| Secret(key.to_bytes())).collect();
    tls.set_spare_keys(&seeds)
}

/// Passes on each change of the spare keys.
pub(super) async fn follow_spare_keys(tls: PeerTls, mut keys: watch::Receiver<Vec<SigningKey>>) {
    while keys.changed().await.is_ok() {
        if let Err(error) = set_spare_keys(&tls, &keys.borrow_and_update()) {
            tracing::warn!(%error, "can't use this node's other keys for TLS");
        }
    }
}

/// Keeps a notice about the peers that still talk in plain text.
pub(super) async fn report_plain_peers(tls: PeerTls, notices: Notices) {
    let mut reported = BTreeSet::new();
    loop {
        tokio::time::sleep(NOTICE_INTERVAL).await;
        let plain = tls.plain_peers();
        if plain == reported {
            continue;
        }

        let notice = if plain.is_empty() {
            tracing::info!("no peer connects in plain text any more");
            None
        } else {
            let ids: Vec<String> = plain.iter().map(ToString::to_string).collect();
            Some(format!(
                "peers that still connect in plain text: {}; set tls.peers = \"preferred\" there and restart them",
                ids.join(", ")
            ))
        };
        notices.set("plain peers", notice);
        reported = plain;
    }
}
