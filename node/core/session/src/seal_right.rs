//! Decides whether the client's key may seal whole epochs, before a command tries or advises that.

use causes::{Failure, printed};
use config::identity::key_x;
use gridseal_client::Client;
use proofs::bill::MOST_EPOCHS;
use proofs::epoch_text;
use protocol::request::{access, cluster};
use protocol::response::node::access::ListedGrant;
use terminal::text;

/// Whom a key that may not seal has to ask.
pub const SEALING_PARTY: &str = "a party with the role `operator` on `*`";

/// Who can seal whole epochs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Sealer {
    /// The client's key may.
    Client,
    /// The nodes seal each epoch automatically, `grace` epochs after its end.
    Nodes {
        /// The number of epochs that they wait.
        grace: u64,
    },
    /// The key may not, and automatic sealing is off.
    Nobody,
}

/// Finds out from the key's roles and the cluster's policy who would seal.
pub async fn sealer(client: &Client) -> Result<Sealer, Failure> {
    let Some(key) = client.signer().map(|key| key_x(&key)) else {
        return Ok(Sealer::Client);
    };
    let rights = client
        .fetch(0, &access::List::new().key(&key).limit(10_000))
        .await?;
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

/// Whether `gridseal seal` is good advice for this client. If the nodes don't tell, it is, since its refusal
/// names the missing role.
pub async fn may_seal(client: &Client) -> bool {
    if client.signer().is_none() {
        let genesis = client.fetch(0, &cluster::Genesis::new()).await;
        return genesis.map_or(true, |genesis| genesis.development);
    }
    !matches!(sealer(client).await, Ok(Sealer::Nodes { .. } | Sealer::Nobody))
}

/// A clause that follows a condition, and says how to get these epochs sealed.
pub fn how_to_seal(may_seal: bool, first: u64, last: u64, epoch_ms: u64) -> String {
    if !may_seal {
        return format!(
            "ask {SEALING_PARTY} to seal the epochs from {} to {}",
            epoch_text::start(first, epoch_ms),
            epoch_text::end(last, epoch_ms)
        );
    }

    // One command takes only a limited period, and an import may span years.
    let commands = (first..=last).step_by(MOST_EPOCHS as usize).map(|from| {
        let to = last.min(from + MOST_EPOCHS - 1);
        format!("`{}`", epoch_text::seal_command(from, to, epoch_ms).printed())
    });
    format!("run {}", Vec::from_iter(commands).join(" and "))
}

/// Whether `--seal` should seal. If the key may not and the nodes seal by themselves, it says so and returns
/// false.
pub async fn check(client: &Client) -> Result<bool, Failure> {
    match sealer(client).await? {
        Sealer::Client => Ok(true),
        Sealer::Nodes { grace } => {
            text::note(&format!(
                "--seal is ignored: this key may not seal whole epochs, and the nodes seal each one {grace} epochs after its end"
            ));
            Ok(false)
        }
        Sealer::Nobody => Err(Failure::Refused(format!(
            "--seal needs the role `operator` on `*`, which the admins can grant with `{}`; nothing was booked. Leave out \
             --seal, and let each operator seal its assets or the admins turn on automatic sealing with `access.setSealPolicy`",
            printed("role grant")
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_period_is_split_into_those_that_seal_takes() {
        assert_eq!(
            how_to_seal(true, 0, 35_999, 1_000),
            "run `gridseal seal --from 1970-01-01T00:00Z --to 1970-01-01T10:00Z`"
        );
        assert_eq!(
            how_to_seal(true, 0, 36_000, 1_000),
            "run `gridseal seal --from 1970-01-01T00:00Z --to 1970-01-01T10:00Z` and \
             `gridseal seal --from 1970-01-01T10:00Z --to 1970-01-01T10:00:01Z`"
        );
    }
}
