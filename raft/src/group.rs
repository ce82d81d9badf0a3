//! Group ids of a cluster's generations.
//!
//! Each recovery makes a new Raft group, so that logs, snapshots and peers of the old one are refused.
//! Generation 0 uses the cluster's id. Later group ids keep its first half, which lets a node tell another
//! generation from another cluster:
//!
//! ```text
//! first 16 bytes of the cluster's id · "gen:" · number u32 · first 8 bytes of the generation's id
//! ```

const TAG: &[u8; 4] = b"gen:";

/// The value of [`crate::Config::cluster_id`] for a generation of a cluster.
pub fn group_id(cluster: [u8; 32], number: u32, generation: [u8; 32]) -> [u8; 32] {
    let mut id = cluster;
    if number > 0 {
        id[16..20].copy_from_slice(TAG);
        id[20..24].copy_from_slice(&number.to_be_bytes());
        id[24..].copy_from_slice(&generation[..8]);
    }
    id
}

/// The number of the generation with the id `group`, if it belongs to the same cluster as the group or
/// cluster id `related`.
pub fn generation_of(group: &[u8; 32], related: &[u8; 32]) -> Option<u32> {
    let number = if group[16..20] == *TAG {
        u32::from_be_bytes([group[20], group[21], group[22], group[23]])
    } else {
        0
    };
    (group[..16] == related[..16]).then_some(number)
}
