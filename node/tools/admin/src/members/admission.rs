//! What a party checks before it signs for another party's card.

use std::path::Path;

use config::identity::card::Card;
use config::identity::{self, key_x};
use ledger::NodeId;
use protocol::request::cluster;
use protocol::response::books::write::Pending;
use protocol::response::node::status::Status;
use server::backend::ChangeRefusal;
use session::Session;

use super::error::Error;

/// Refuses a card that contradicts the cluster's members.
pub fn check_members(path: &Path, card: &Card, id: NodeId, status: &Status) -> Result<(), Error> {
    let key = key_x(&card.node_key);
    let member = status.member(id);
    if let Some(same) = status
        .members
        .iter()
        .find(|other| other.key == key && other.node != id)
    {
        return Err(Error::CardOfOtherNode {
            card: path.to_owned(),
            node: same.node,
        });
    } else if member.is_some_and(|member| member.key != key) {
        return Err(Error::Refused(ChangeRefusal::NodeExists { node: id }));
    } else if status.former_members.contains(&id) {
        return Err(Error::RemovedId { node: id });
    }
    Ok(())
}

/// Whether this host has the key of an admin in force. A party that has joined may not be one, or keep its
/// key elsewhere.
pub async fn is_admin(session: &Session, data: &Path) -> Result<bool, Error> {
    let path = identity::admin_key_path(data);
    if !path.exists() {
        return Ok(false);
    }
    let key = identity::public(&identity::read_key(&path)?);
    // This request also lists the admins, and unlike `access.list` it needs no token.
    Ok(session
        .fetch(0, &cluster::Unlinked::new())
        .await?
        .admins
        .contains(&key))
}

/// The number of admins who have yet to sign one of the actions.
pub fn missing_admins(responses: &[session::Response]) -> Result<u32, Error> {
    let mut pending = responses.iter().filter(|response| response.pending().is_some());
    pending.try_fold(0, |largest, response| {
        Ok(response.decode::<Pending>()?.missing.admins.max(largest))
    })
}
