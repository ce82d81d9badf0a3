//! Recognises a repeated recovery: one that was interrupted and must be finished, or a signed request that
//! has been used.

use std::path::Path;
use std::sync::Arc;

use config::identity;
use ledger::log::generation::{Lineage, Recovery};
use ledger::{Genesis, NodeId, PublicKey};
use raft::FileDisk;
use reporter::Reporter;
use server::cluster::recovery::{Source, group_id, has_run};

use super::Options;
use super::error::Error;
use super::request::Request;
use super::swap::Swap;
use crate::error::at;
use crate::{disk_source, local_nodes};

/// A recovery that `generation.json` records, and whose draft remains.
pub struct Interrupted {
    /// What the admins have signed.
    pub recovery: Recovery,
    /// The generation that it begins.
    pub lineage: Lineage,
    /// Its directories.
    pub swap: Swap,
}

impl Interrupted {
    /// The unfinished recovery of a data directory, if there is one.
    pub fn find(data: &Path, genesis: &Genesis) -> Option<Interrupted> {
        // A damaged generation.json must not prevent the recovery that replaces it.
        let recovery = identity::load_recovery(data, genesis).ok()??;
        let swap = local_nodes::disks(data)
            .into_keys()
            .map(|node| Swap::new(data, node, &recovery))
            .find(|swap| swap.draft().exists())?;
        let lineage = identity::load_lineage(data, genesis).ok()?;
        Some(Interrupted {
            recovery,
            lineage,
            swap,
        })
    }

    /// Whether the command asks for this recovery. Otherwise, finishing it would report success for something
    /// else.
    pub async fn is_asked_for(
        &self,
        command: &Options<'_>,
        signed: Option<&Request>,
        genesis: &Genesis,
        reporter: &Reporter,
    ) -> bool {
        if let Some(request) = signed {
            return request.recovery == self.recovery;
        }
        if !self.has_voters_of(command) {
            return false;
        }
        match command.from {
            Some(from) if !is_being_replaced(from, command.data) => {
                self.has_source(from, genesis, reporter).await
            }
            _ => true,
        }
    }

    fn has_voters_of(&self, command: &Options<'_>) -> bool {
        let members = &self.recovery.members;
        let voters = Vec::from_iter(members.iter().map(|member| member.node));
        let has_key =
            |given: &(NodeId, PublicKey)| members.iter().any(|member| (member.node, member.key) == *given);
        let mut asked = command.nodes.to_vec();
        asked.sort_unstable();
        asked.dedup();

        (asked.is_empty() || asked == voters)
            && command.keys.iter().all(has_key)
            && command.id.is_none_or(|id| id == self.swap.node)
    }

    async fn has_source(&self, from: &Path, genesis: &Genesis, reporter: &Reporter) -> bool {
        let Ok((_, image)) = disk_source::open(from, genesis, reporter).await else {
            return false;
        };
        let Ok(source) = Source::load_knowing(image, genesis, self.lineage.clone()).await else {
            return false;
        };
        source.cut() == self.recovery.cut && source.ledger().state() == self.recovery.state
    }
}

/// Whether `from` is the data directory, one of its nodes or one of its disks.
fn is_being_replaced(from: &Path, data: &Path) -> bool {
    let mut places = vec![data.to_owned()];
    for (node, disk) in local_nodes::disks(data) {
        places.extend([identity::node_dir(data, node), disk]);
    }
    let Ok(from) = from.canonicalize() else {
        return false;
    };
    places
        .iter()
        .flat_map(|place| place.canonicalize())
        .any(|place| place == from)
}

/// Whether `generation.json` or a directory of old files shows that the recovery was carried out.
pub fn is_recorded(data: &Path, genesis: &Genesis, recovery: &Recovery) -> bool {
    let current = identity::load_lineage(data, genesis).unwrap_or_default();
    let mut swaps = recovery
        .members
        .iter()
        .map(|member| Swap::new(data, member.node, recovery));
    current.0.contains(&recovery.link()) || swaps.any(|swap| swap.has_kept_old_data())
}

/// Whether a node here has run in the generation that the recovery begins after `parent`. Unlike
/// `generation.json`, that record outlasts a second recovery from the same backup.
pub async fn has_been_run(
    data: &Path,
    genesis: &Genesis,
    parent: Lineage,
    recovery: &Recovery,
) -> Result<bool, Error> {
    let mut lineage = parent;
    lineage.0.push(recovery.link());
    let group = group_id(genesis, &lineage);

    for member in &recovery.members {
        let home = identity::node_dir(data, member.node);
        let files = Arc::new(FileDisk::read_only(&home));
        if has_run(files, group).await.map_err(at(&home))? {
            return Ok(true);
        }
    }
    Ok(false)
}
