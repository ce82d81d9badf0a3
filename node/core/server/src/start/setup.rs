//! The first phase of a start: validates the configuration and finds out where the disk comes from.

use std::sync::Arc;

use raft::{MonitoredDisk, PeerTls};

use super::disk_check::check_disk;
use super::{Encryption, Home, NodeConfig, StartError};
use crate::base::seal_events::SealObserver;
use crate::base::seams::Seams;
use crate::cluster::founding::RunRecord;
use crate::cluster::{recovery, restored};

/// The inputs of all later phases.
pub(super) struct Setup {
    pub(super) config: NodeConfig,
    pub(super) home: Home,
    pub(super) encryption: Encryption,
    /// The environment, whose disk is `monitored_disk`.
    pub(super) seams: Seams,
    pub(super) seal_observer: SealObserver,
    pub(super) monitored_disk: Arc<MonitoredDisk>,
    pub(super) bind_peer: String,
    pub(super) bind_api: String,
    /// The id of the Raft group, which changes with each recovery.
    pub(super) group: [u8; 32],
    pub(super) tls: Option<PeerTls>,
    pub(super) run_record: Option<RunRecord>,
    /// Present if the disk is marked as a copy.
    pub(super) copy: Option<restored::State>,
}

impl Setup {
    /// Fails if the cluster file doesn't list the node, or if the node must not run on this disk.
    pub(super) async fn check(
        home: Home,
        encryption: Encryption,
        config: NodeConfig,
        seams: Seams,
        seal_observer: SealObserver,
    ) -> Result<Setup, StartError> {
        let Some(member) = config.cluster.node(config.id) else {
            return Err(StartError::UnknownNode {
                file: config.cluster.source.clone(),
                id: config.id,
            });
        };
        let bind_peer = member.bind_peer.clone();
        let bind_api = member.bind_api.clone();

        let group = recovery::group_id(&config.genesis, &home.lineage);
        let tls = encryption
            .peer_tls(&config.node_key, &config.genesis, &home.lineage)
            .map_err(StartError::Tls)?;

        let monitored_disk = Arc::new(MonitoredDisk::new(seams.disk));
        let seams = Seams {
            disk: Arc::<MonitoredDisk>::clone(&monitored_disk),
            ..seams
        };

        let run_record = home.directory.clone().map(|directory| RunRecord {
            home: directory,
            group,
        });
        if let Some(record) = &run_record {
            check_disk(config.id, record, &home.lineage, &seams.disk).await?;
        }
        let copy = restored::state(&*seams.disk)
            .await
            .map_err(StartError::Provenance)?;

        Ok(Setup {
            config,
            home,
            encryption,
            seams,
            seal_observer,
            monitored_disk,
            bind_peer,
            bind_api,
            group,
            tls,
            run_record,
            copy,
        })
    }

    /// Whether the node forms the group when its log is empty. After a recovery none does, because the group
    /// exists already.
    pub(super) fn is_founder(&self) -> bool {
        let NodeConfig { id, genesis, .. } = &self.config;
        self.home.lineage.number() == 0 && genesis.nodes.iter().any(|(founder, _)| founder == id)
    }

    /// Whether the node, if its log is empty, neither forms the group nor votes until it has found a leader.
    pub(super) fn may_only_join(&self) -> bool {
        self.is_founder() && self.home.lacks_permit
    }
}
