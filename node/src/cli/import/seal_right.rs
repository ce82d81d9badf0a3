//! Decides, before anything is booked, whether the import can seal whole epochs with the client's key.

use protocol::request::access;
use protocol::response::node::access::{ListedGrant, Rights};

use super::super::{Failure, text};
use server::client::{ApiRequest, Client};
use server::keys::identity::key_x;

/// Who can seal the imported epochs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Sealer {
    Client,
    /// The nodes seal each epoch automatically, `grace` epochs after its end.
    Nodes {
        grace: u64,
    },
    Nobody,
}

pub(super) async fn sealer(client: &Client) -> Result<Sealer, Failure> {
    let Some(key) = client.signer().map(|key| key_x(&key)) else {
        return Ok(Sealer::Client);
    };
    let ask = ApiRequest::of(&access::List::new().key(&key).limit(10_000));
    let answer = client.call(0, &ask).await?;
    // An older node has no roles.
    if answer.code() == "unknown_action" {
        return Ok(Sealer::Client);
    }
    let rights: Rights = answer.parse(&ask.action)?;
    let is_unrestricted = !rights.joint && (rights.admins.contains(&key) || rights.gateways.contains(&key));
    let operates_all =
        |grant: &ListedGrant| grant.key == key && grant.role == "operator" && grant.scope == "*";
    if is_unrestricted || rights.grants.iter().any(operates_all) {
        return Ok(Sealer::Client);
    }
    Ok(match rights.policy {
        Some(policy) if policy.auto => Sealer::Nodes {
            grace: policy.grace_epochs,
        },
        _ => Sealer::Nobody,
    })
}

/// Whether `--seal` should seal. If the key may not and the nodes seal by themselves, it says so and returns false.
pub(super) async fn check(client: &Client) -> Result<bool, Failure> {
    match sealer(client).await? {
        Sealer::Client => Ok(true),
        Sealer::Nodes { grace } => {
            text::note(&format!(
                "--seal is ignored: this key may not seal whole epochs, and the nodes seal each one {grace} epochs after its end"
            ));
            Ok(false)
        }
        Sealer::Nobody => Err(Failure::Refused(
        "--seal needs the role `operator` on `*`, which the admins can grant with `access.grant`; nothing was booked. Leave out \
             --seal, and let each operator seal its assets or the admins turn on automatic sealing with `access.setSealPolicy`"
            .to_owned(),
    ))
}
}
