//! Decides, before anything is booked, whether the import can seal whole epochs with the client's key.

use serde_json::{Value, json};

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
    let ask = ApiRequest::new("access.list", &json!({"key": key, "limit": 10_000}));
    let answer = client.call(0, &ask).await?;
    // An older node has no roles.
    if answer.code() == "unknown_action" {
        return Ok(Sealer::Client);
    }
    let rights = answer.ok(&ask.action)?;
    let has = |list: &str, item: Value| rights[list].as_array().is_some_and(|list| list.contains(&item));
    let is_unrestricted =
        rights["joint"] == false && (has("admins", json!(key)) || has("gateways", json!(key)));
    if is_unrestricted || has("grants", json!({"key": key, "role": "operator", "scope": "*"})) {
        return Ok(Sealer::Client);
    }
    Ok(match rights["policy"]["auto"] == true {
        true => Sealer::Nodes {
            grace: rights["policy"]["grace_epochs"].as_u64().unwrap_or(0),
        },
        false => Sealer::Nobody,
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
        "--seal needs the role `operator` on `*`, which the admins can grant with `access.grant`; nothing was booked. Import without \
             --seal, and let each operator seal its assets or the admins turn on automatic sealing with `access.setSealPolicy`"
            .to_owned(),
    ))
}
}
