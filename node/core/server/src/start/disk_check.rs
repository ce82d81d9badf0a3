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
    // A damaged disk, another cluster's and another node's pass here. Opening the log reports them later,
    // with more detail.
    let Ok(owner) = Owner::of(Arc::clone(disk)).await else {
        return Ok(());
    };
    if let Some(owner) = owner {
        if owner.group != record.group {
            let Some(found) = raft::generation_of(&owner.group, &record.group) else {
                return Ok(());
            };
            return Err(StartError::OtherGeneration {
                found,
                expected: lineage.number(),
            });
        }
        if owner.node != id {
            return Ok(());
        }
    }

    // Without a record of a run, any disk will do. An empty disk has no id, so it matches no record.
    let recorded_disk = record.read().await.map_err(StartError::Provenance)?;
    let present_disk = owner.and_then(|owner| owner.disk);
    if recorded_disk.is_some() && present_disk != recorded_disk {
        return Err(StartError::LostDisk(id));
    }
    Ok(())
}
