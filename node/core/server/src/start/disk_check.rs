//! Checks that a node is started on its own disk.

use std::sync::Arc;

use ledger::NodeId;
use ledger::log::generation::Lineage;
use raft::Disk;
use raft::offline::Owner;

use super::error::StartError;
use crate::cluster::founding::RunRecord;

/// Refuses a disk of another generation, and any disk but the one that the node has run with.
pub(super) async fn check_disk(
    id: NodeId,
    record: &RunRecord,
    lineage: &Lineage,
    disk: &Arc<dyn Disk>,
) -> Result<(), StartError> {
    let owner = match Owner::of(Arc::clone(disk)).await {
        Ok(Some(owner)) if owner.group != record.group => {
            return match raft::generation_of(&owner.group, &record.group) {
                Some(found) => Err(StartError::OtherGeneration {
                    found,
                    expected: lineage.number(),
                }),
                None => Ok(()),
            };
        }
        Ok(owner) if owner.is_none_or(|owner| owner.node == id) => owner,
        // A damaged disk, or another node's, is reported later when the log is opened, with the file and offset.
        _ => return Ok(()),
    };
    match record.read().await.map_err(StartError::Provenance)? {
        Some(known) if owner.and_then(|owner| owner.disk) != Some(known) => Err(StartError::LostDisk(id)),
        _ => Ok(()),
    }
}
