//! Signs actions and orders with the admin's key.

use std::path::Path;

use causes::{Command, Message, message};
use config::identity::{self, sign_envelope};
use ed25519_dalek::{Signer as _, SigningKey};
use gridseal_client::ApiRequest;
use ledger::base::canonical::Canonical as _;
use ledger::crypto::jws::base64url;
use ledger::{ClusterId, Timestamp};
use protocol::Call as _;
use protocol::request::cluster::Order;
use protocol::request::envelope::Submit;
use protocol::response::books::write::{Pending, Written};
use server::runtime::admin_command::{self, AdminCommand, AdminTask};
use session::leader;
use session::{Response, Session};

use crate::error::Error;

/// How long a signed change stays valid.
const LIFETIME_MS: u64 = 60_000;

/// The warning for the signer of an action that can take a key off the list of admins.
pub const BACKUP_WARNING: &str = "warning: a backup can be restored only with the admin keys of its time. If this replaces or \
    removes an admin's key, take a new backup once the change is in force, before you destroy the old key.";

/// Signs the action with the admin's key and submits it once there is a leader. Retries send the same
/// envelope, so it applies once.
pub async fn submit(session: &Session, data: &Path, action: ledger::Action) -> Result<Response, Error> {
    let genesis = identity::load_genesis(data)?;
    let key = identity::read_key(&identity::admin_key_path(data))?;
    let view = leader::wait(session).await?;
    let here = genesis.cluster();
    let there = view.status.cluster.0;
    if here != there {
        return Err(Error::OtherNodes {
            data: data.to_owned(),
            here,
            there,
        });
    }
    let mut nonce = [0; 16];
    identity::os_entropy(&mut nonce).map_err(Error::Entropy)?;
    let send = async |now: u64| {
        let not_after = Timestamp::ZERO.plus(now.saturating_add(LIFETIME_MS));
        let envelope = sign_envelope(&key, genesis.cluster(), nonce, not_after, action.clone());
        let request = Submit::new().envelope(base64url(&envelope.to_bytes()));
        session.call(view.position, &ApiRequest::of(&request)).await
    };
    let mut response = send(view.now).await?;
    // The ledger's time has jumped since the node reported it.
    if let ("expired", Some(now)) = (response.code(), response.now) {
        response = send(now).await?;
    }
    response.clone().parse::<Written>(Submit::NAME)?;
    Ok(response)
}

/// A signed command to the node that gave this view.
pub(crate) fn order(
    key: &SigningKey,
    cluster: ClusterId,
    view: &leader::View,
    task: AdminTask,
) -> Result<ApiRequest, Error> {
    let mut nonce = [0; 16];
    identity::os_entropy(&mut nonce).map_err(Error::Entropy)?;
    let order = AdminCommand {
        cluster,
        node: view.status.node,
        order: task,
        not_after: Timestamp::ZERO.plus(view.now.saturating_add(admin_command::LIFETIME_MS)),
        nonce: base64url(&nonce),
    };

    let sign = |message: &[u8]| ledger::Signature(key.sign(message).to_bytes());
    let token = admin_command::issue(&order, &identity::public(key), sign);
    Ok(ApiRequest::of(&Order::new(token)))
}

/// What to tell an admin whose signature was recorded without completing the change; `None` if the change was
/// made.
pub fn pending_notice(response: &Response) -> Result<Option<Message>, Error> {
    if response.pending().is_none() {
        return Ok(None);
    }
    let Pending { pending, missing, .. } = response.decode()?;
    Ok(Some(message!(
        "Signed, but not in force yet: {} more admin(s) must run the same command, or: {approve}",
        missing.admins;
        approve = Command::new("approve").operand(pending).option("key", "data/admin.key")
    )))
}
