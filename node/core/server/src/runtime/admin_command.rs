//! Signed admin commands to one node ("orders" on the wire). They change no replicated state, so they bypass
//! the log.
//!
//! A command is a compact JWS (RFC 7515, EdDSA per RFC 8037) with its own `typ`, so that no other signature
//! can pass for one:
//!
//! ```text
//! header   {"alg":"EdDSA","kid":<RFC 7638 thumbprint>,"typ":"gridseal-order+jws"}
//! payload  {"cluster": …, "node": 2, "order": {"do": "transfer", "to": 3}, "not_after": …, "nonce": …}
//! ```
//!
//! It is valid for one node of one cluster, until `not_after`, and once per process. It must be signed by any
//! one admin or, in a development cluster, by a gateway key. The node's own key may ask for a repair, because
//! `gridseal backup` runs where that key is, and an admin's may be kept elsewhere.

use causes::Message;
use ledger::crypto::jws::{base64url, base64url_decode, protected};
use ledger::{ClusterId, Digest, Genesis, NodeId, PublicKey, Refusal, Signature, Timestamp};
use serde::{Deserialize, Serialize};

/// The `typ` of an admin command.
const TYP_ORDER: &str = "gridseal-order+jws";
/// The maximum length of an admin command, in bytes.
const MAX_ORDER: usize = 2 << 10;
/// The maximum remaining lifetime of a command, in milliseconds.
pub const LIFETIME_MS: u64 = 60_000;

/// The task that an admin command requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "do", rename_all = "snake_case", deny_unknown_fields)]
pub enum AdminTask {
    /// Transfer leadership, if the node is the leader.
    Transfer {
        /// The voter that should become the leader.
        to: NodeId,
    },
    /// Take a snapshot, and drop the log that it covers.
    Snapshot {},
    /// Check an archive file of the newest snapshot, and fetch it from another node if it is damaged.
    Repair {
        /// The SHA-256 that the file should have.
        file: Digest,
    },
}

/// A command from an admin to one node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub struct AdminCommand {
    pub cluster: ClusterId,
    pub node: NodeId,
    pub order: AdminTask,
    /// The expiry, in ledger time.
    pub not_after: Timestamp,
    /// Any text that makes the command unique.
    pub nonce: String,
}

impl AdminCommand {
    /// The digest that identifies the command.
    pub fn digest(&self) -> Digest {
        ledger::crypto::digest::digest("order", &self.to_json())
    }

    fn to_json(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("a command has only strings and numbers")
    }
}

/// The result of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AdminOutcome {
    /// The given node is now the leader.
    Leads(NodeId),
    /// The snapshot covers the log up to this index; `None` where there was no log yet.
    Snapshot(Option<u64>),
    /// The file is intact, or the newest snapshot doesn't need it.
    Intact,
}

/// Why a command was not executed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AdminError {
    /// The command was already received.
    #[error("this admin command was already received")]
    Repeated,
    /// This node is not the leader, so it can't transfer leadership.
    #[error("this node does not lead{}", leader.map(|leader| format!("; node {leader} does")).unwrap_or_default())]
    NotLeader {
        /// The current leader, if known.
        leader: Option<NodeId>,
    },
    /// The command can't be carried out.
    #[error("{0}")]
    Impossible(Message),
    /// The outcome is unknown; check the status.
    #[error("the outcome is unknown: {0}")]
    Unknown(Message),
    /// The node is shutting down.
    #[error("the node is shutting down")]
    Stopping,
}

/// Signs an admin command.
pub fn issue(order: &AdminCommand, key: &PublicKey, sign: impl FnOnce(&[u8]) -> Signature) -> String {
    let payload = order.to_json();
    let header = base64url(protected(key, TYP_ORDER).as_bytes());
    let message = format!("{header}.{}", base64url(&payload));
    let signature = sign(message.as_bytes());
    format!("{message}.{}", base64url(&signature.0))
}

/// Parses and verifies an admin command for a node. `now` is the ledger's time.
///
/// # Errors
/// The command is not signed by an authorized key, has expired, or expires too far ahead. An inner `None`
/// means that it is not a command for this node.
pub fn read(
    token: &str,
    node: NodeId,
    genesis: &Genesis,
    now: Timestamp,
) -> Result<Option<AdminCommand>, Refusal> {
    read_from(token, node, genesis, [&genesis.admins, &genesis.gateways], now)
}

/// [`read`] for a repair that is signed with the node's `own` key. `None` if another key has signed the
/// command, or it has another task.
pub(crate) fn read_repair(
    token: &str,
    node: NodeId,
    genesis: &Genesis,
    own: PublicKey,
    now: Timestamp,
) -> Option<Result<Option<AdminCommand>, Refusal>> {
    match read_from(token, node, genesis, [&[own], &[]], now) {
        Err(Refusal::UnknownSigner {}) => None,
        Ok(Some(command)) if !matches!(command.order, AdminTask::Repair { .. }) => None,
        read => Some(read),
    }
}

/// [`read`] with the admins and gateways that are in force instead of the genesis's.
pub(crate) fn read_from(
    token: &str,
    node: NodeId,
    genesis: &Genesis,
    [admins, gateways]: [&[PublicKey]; 2],
    now: Timestamp,
) -> Result<Option<AdminCommand>, Refusal> {
    let Some((signed, signature)) = token.rsplit_once('.').filter(|_| token.len() <= MAX_ORDER) else {
        return Ok(None);
    };
    let Some((header, payload)) = signed.split_once('.') else {
        return Ok(None);
    };
    let by = |key: &&PublicKey| base64url(protected(key, TYP_ORDER).as_bytes()) == header;
    let key = match (admins.iter().find(by), gateways.iter().find(by)) {
        (Some(admin), _) => admin,
        (None, Some(gateway)) if genesis.development => gateway,
        (None, Some(_)) => return Err(Refusal::NotAdmin {}),
        (None, None) => return Err(Refusal::UnknownSigner {}),
    };
    let fits = base64url_decode(signature)
        .and_then(|bytes| <[u8; 64]>::try_from(bytes).ok())
        .is_some_and(|bytes| key.verify(signed.as_bytes(), &Signature(bytes)));
    if !fits {
        return Err(Refusal::BadSignature {});
    }
    let order =
        base64url_decode(payload).and_then(|bytes| serde_json::from_slice::<AdminCommand>(&bytes).ok());
    let is_ours = |order: &AdminCommand| order.cluster == genesis.cluster() && order.node == node;
    let Some(order) = order.filter(is_ours) else {
        return Ok(None);
    };
    let not_after = order.not_after;
    if not_after < now {
        return Err(Refusal::Expired { not_after, now });
    }
    if not_after > now.plus(LIFETIME_MS) {
        return Err(Refusal::NotAfterTooFar { not_after, now });
    }
    Ok(Some(order))
}

#[cfg(test)]
mod tests {
    use ed25519_dalek::{Signer as _, SigningKey};

    use super::*;
    use crate::testing::Founders;

    fn key(n: u8) -> SigningKey {
        SigningKey::from_bytes(&[n; 32])
    }

    fn public(key: &SigningKey) -> PublicKey {
        PublicKey(key.verifying_key().to_bytes())
    }

    fn genesis(development: bool) -> Genesis {
        let founders = Founders {
            nodes: 2,
            admin: 8,
            gateway: 9,
        };
        Genesis {
            development,
            ..founders.genesis()
        }
    }

    fn order(genesis: &Genesis) -> AdminCommand {
        AdminCommand {
            cluster: genesis.cluster(),
            node: 2,
            order: AdminTask::Transfer { to: 3 },
            not_after: Timestamp::ZERO.plus(LIFETIME_MS),
            nonce: "n".into(),
        }
    }

    fn token(order: &AdminCommand, by: &SigningKey) -> String {
        issue(order, &public(by), |message| {
            Signature(by.sign(message).to_bytes())
        })
    }

    #[test]
    fn only_an_admins_unexpired_command_for_this_node_is_accepted() {
        let genesis = genesis(false);
        let good = order(&genesis);
        let now = Timestamp::ZERO;
        let read = |token: &str| read(token, 2, &genesis, now);
        assert_eq!(read(&token(&good, &key(8))), Ok(Some(good.clone())));
        assert_eq!(read(&token(&good, &key(9))), Err(Refusal::NotAdmin {}));
        assert_eq!(read(&token(&good, &key(7))), Err(Refusal::UnknownSigner {}));

        let other = |change: fn(&mut AdminCommand)| {
            let mut order = good.clone();
            change(&mut order);
            read(&token(&order, &key(8)))
        };
        assert_eq!(other(|order| order.node = 3), Ok(None));
        assert_eq!(other(|order| order.cluster = ledger::Digest([0; 32])), Ok(None));
        let not_after = now.plus(LIFETIME_MS + 1);
        assert_eq!(
            other(|order| order.not_after = Timestamp::ZERO.plus(LIFETIME_MS + 1)),
            Err(Refusal::NotAfterTooFar { not_after, now })
        );
        let late = now.plus(LIFETIME_MS + 1);
        let not_after = good.not_after;
        assert_eq!(
            super::read(&token(&good, &key(8)), 2, &genesis, late),
            Err(Refusal::Expired { not_after, now: late })
        );
    }

    #[test]
    fn the_nodes_own_key_may_only_ask_for_a_repair() {
        let genesis = genesis(false);
        let read = |token: &str| read_repair(token, 2, &genesis, public(&key(2)), Timestamp::ZERO);
        let mut command = order(&genesis);
        for task in [AdminTask::Transfer { to: 3 }, AdminTask::Snapshot {}] {
            command.order = task;
            assert_eq!(read(&token(&command, &key(2))), None);
        }

        command.order = AdminTask::Repair {
            file: Digest([5; 32]),
        };
        assert_eq!(read(&token(&command, &key(2))), Some(Ok(Some(command.clone()))));
        let of_stranger = token(&command, &key(7));
        assert_eq!(read(&of_stranger), None);
        assert_eq!(
            super::read(&of_stranger, 2, &genesis, Timestamp::ZERO),
            Err(Refusal::UnknownSigner {})
        );
    }

    #[test]
    fn an_altered_command_and_a_token_of_another_type_are_rejected() {
        let genesis = genesis(true);
        let good = token(&order(&genesis), &key(9));
        let read = |token: &str| read(token, 2, &genesis, Timestamp::ZERO);
        assert!(
            matches!(read(&good), Ok(Some(_))),
            "a development gateway may everything"
        );
        let (signed, signature) = good.rsplit_once('.').expect("three parts");
        let (header, _) = signed.split_once('.').expect("three parts");
        let mut changed = order(&genesis);
        changed.order = AdminTask::Snapshot {};
        let payload = base64url(&serde_json::to_vec(&changed).expect("JSON"));
        assert_eq!(
            read(&format!("{header}.{payload}.{signature}")),
            Err(Refusal::BadSignature {})
        );
        let token = good.replacen(
            header,
            &base64url(protected(&public(&key(9)), "JWT").as_bytes()),
            1,
        );
        assert_eq!(read(&token), Err(Refusal::UnknownSigner {}));
        for nonsense in ["", ".", "..", "a.b.c"] {
            assert!(!matches!(read(nonsense), Ok(Some(_))), "{nonsense}");
        }
    }
}
