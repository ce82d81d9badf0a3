//! Decides whether the client's key may seal whole epochs, before a command tries or advises that.

use causes::{Message, message};
use config::identity::key_x;
use proofs::bill::MOST_EPOCHS;
use proofs::epoch_text;
use protocol::request::{access, cluster};
use protocol::response::node::access::ListedGrant;

use crate::{Error, Session};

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
pub async fn sealer(session: &Session) -> Result<Sealer, Error> {
    let Some(key) = session.signer().map(|key| key_x(&key)) else {
        return Ok(Sealer::Client);
    };
    let rights = session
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
pub async fn may_seal(session: &Session) -> bool {
    if session.signer().is_none() {
        let genesis = session.fetch(0, &cluster::Genesis::new()).await;
        return genesis.map_or(true, |genesis| genesis.development);
    }
    !matches!(sealer(session).await, Ok(Sealer::Nodes { .. } | Sealer::Nobody))
}

/// A clause that follows a condition, and says how to get these epochs sealed.
pub fn how_to_seal(may_seal: bool, first: u64, last: u64, epoch_ms: u64) -> Message {
    if !may_seal {
        return format!(
            "ask {SEALING_PARTY} to seal the epochs from {} to {}",
            epoch_text::start(first, epoch_ms),
            epoch_text::end(last, epoch_ms)
        )
        .into();
    }

    // One command takes only a limited period, and an import may span years.
    let commands = (first..=last).step_by(MOST_EPOCHS as usize).map(|from| {
        let to = last.min(from + MOST_EPOCHS - 1);
        message!("`{seal}`"; seal = epoch_text::seal_command(from, to, epoch_ms))
    });
    message!("run {commands}"; commands = Message::join(commands, " and "))
}

/// Whether `--seal` should seal. If the key may not and the nodes seal by themselves, it reports that and returns
/// false.
pub async fn check(session: &Session) -> Result<bool, Error> {
    match sealer(session).await? {
        Sealer::Client => Ok(true),
        Sealer::Nodes { grace } => {
            session.reporter().note(format!(
                "--seal is ignored: this key may not seal whole epochs, and the nodes seal each one {grace} epochs after its end"
            ));
            Ok(false)
        }
        Sealer::Nobody => Err(Error::MayNotSeal),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_period_is_split_into_those_that_seal_takes() {
        assert_eq!(
            how_to_seal(true, 0, 35_999, 1_000).text,
            "run `gridseal seal --from 1970-01-01T00:00Z --to 1970-01-01T10:00Z`"
        );
        assert_eq!(
            how_to_seal(true, 0, 36_000, 1_000).text,
            "run `gridseal seal --from 1970-01-01T00:00Z --to 1970-01-01T10:00Z` and \
             `gridseal seal --from 1970-01-01T10:00Z --to 1970-01-01T10:00:01Z`"
        );
    }
}
