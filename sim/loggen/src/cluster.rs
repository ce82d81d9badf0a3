//! A ledger together with the keys of its genesis, for signing and applying actions. It uses no clock and no
//! randomness.

use ed25519_dalek::{Signer, SigningKey};
use ledger::base::units::Timestamp;
use ledger::log::block::{Attestation, Header};
use ledger::log::envelope::signing_bytes;
use ledger::state::rules_version::NEWEST;
use ledger::{
    Action, Applied, Body, Entry, Envelope, Event, Genesis, Ledger, NodeId, Outcome, PublicKey, Signature,
    Statement,
};

/// The signing key whose 32 bytes all equal `seed`.
pub fn key(seed: u8) -> SigningKey {
    SigningKey::from_bytes(&[seed; 32])
}

/// The public key of a signing key.
pub fn public(key: &SigningKey) -> PublicKey {
    PublicKey(key.verifying_key().to_bytes())
}

/// The seed of the admin's key.
pub const ADMIN: u8 = 1;
/// The seed of the gateway's key.
pub const GATEWAY: u8 = 2;

/// A node's key, whose seed is 100 plus the node's id.
pub fn node_key(node: NodeId) -> SigningKey {
    key(100 + u8::try_from(node).expect("tests have few nodes"))
}

/// The genesis of a development cluster with nodes `1..=n`, which names the newest rules.
pub fn genesis(n: u64) -> Genesis {
    genesis_without_rules(n).with_rules(NEWEST)
}

/// The same genesis as the first releases wrote it. It names no rules, which means rules 1.
pub fn genesis_without_rules(n: u64) -> Genesis {
    Genesis {
        salt: [7; 32],
        created: Timestamp::ZERO,
        epoch_ms: 900_000,
        nodes: (1..=n).map(|node| (node, public(&node_key(node)))).collect(),
        admins: vec![public(&key(ADMIN))],
        gateways: vec![public(&key(GATEWAY))],
        development: true,
    }
}

/// A ledger, with the entries that it has applied and the statements that it has booked.
#[derive(Debug)]
pub struct Cluster {
    /// The ledger under test.
    pub ledger: Ledger,
    /// The newest log index.
    pub index: u64,
    /// The leader's clock, in milliseconds.
    pub now: u64,
    /// The newest nonce, as a number.
    pub nonce: u64,
    /// Every statement, in order.
    pub booked: Vec<Statement>,
    /// The encoded entries applied so far, with their indexes.
    pub log: Vec<(u64, Vec<u8>)>,
}

impl Cluster {
    /// Founds a cluster of three nodes under the newest rules.
    pub fn newest() -> Cluster {
        Cluster::begun(genesis(3))
    }

    /// Founds a cluster under the rules that this genesis names.
    pub fn begun(genesis: Genesis) -> Cluster {
        let mut cluster = Cluster {
            ledger: Ledger::new(),
            index: 0,
            now: 1_000,
            nonce: 0,
            booked: Vec::new(),
            log: Vec::new(),
        };
        cluster.apply(Body::founding(genesis));
        cluster
    }

    /// Founds a cluster of three nodes under these rules, for a test that is about them. The cluster's id
    /// depends on them.
    pub fn with_rules(rules: u32) -> Cluster {
        let cluster = Cluster::begun(match rules {
            1 => genesis_without_rules(3),
            _ => genesis(3).with_rules(rules),
        });
        assert_eq!(cluster.ledger.rules(), rules, "this build knows them");
        cluster
    }

    /// Nodes 1 to 3 announce that they support these rules, and an admin adopts them. Adoption is refused if
    /// there are other voters.
    pub fn adopt(&mut self, rules: u32) -> Outcome {
        for node in 1..=3 {
            let envelope = self.signed(&node_key(node), Action::KnowRules { node, rules });
            self.submit(envelope);
        }
        let envelope = self.signed(&key(ADMIN), Action::AdoptRules { rules });
        self.submit(envelope)
    }

    /// Encodes an entry with this body, and applies it at the next index.
    pub fn apply(&mut self, body: Body) -> Applied {
        let at = Timestamp::new(self.now).expect("in range");
        let bytes = Entry { at, body }.encode();
        self.apply_bytes(bytes)
    }

    /// Applies bytes at the next index. They need not be a valid entry.
    pub fn apply_bytes(&mut self, bytes: Vec<u8>) -> Applied {
        self.index += 1;
        let applied = self.ledger.apply_raw(self.index, &bytes);
        self.log.push((self.index, bytes));
        for event in &applied.events {
            match event {
                Event::Booked { statement } => self.booked.push(statement.clone()),
                Event::RosterBooked {
                    epoch,
                    index,
                    first,
                    count,
                    ..
                } => self
                    .booked
                    .extend(self.ledger.booked(*epoch, *index, *first, *count)),
                Event::Sealed(sealed) => self.booked.extend(sealed.statements().cloned()),
                _ => {}
            }
        }
        applied
    }

    /// An envelope by the gateway with a fresh nonce.
    pub fn envelope(&mut self, action: Action) -> Envelope {
        self.signed(&key(GATEWAY), action)
    }

    /// An envelope by `signer` with a fresh nonce.
    pub fn signed(&mut self, signer: &SigningKey, action: Action) -> Envelope {
        self.nonce += 1;
        let mut nonce = [0; 16];
        nonce[8..].copy_from_slice(&self.nonce.to_be_bytes());
        sign(&self.ledger, signer, nonce, self.now + 60_000, action)
    }

    /// Applies one action, signed by the gateway.
    pub fn act(&mut self, action: Action) -> Outcome {
        let envelope = self.envelope(action);
        self.submit(envelope)
    }

    /// Applies one envelope.
    pub fn submit(&mut self, envelope: Envelope) -> Outcome {
        let mut applied = self.apply(Body::Envelopes {
            envelopes: vec![envelope],
        });
        applied.answers.pop().expect("one envelope, one answer").outcome
    }
}

/// An envelope signed for this ledger's cluster.
pub fn sign(
    ledger: &Ledger,
    signer: &SigningKey,
    nonce: [u8; 16],
    not_after: u64,
    action: Action,
) -> Envelope {
    let not_after = Timestamp::new(not_after).expect("in range");
    let bytes = signing_bytes(ledger.cluster(), public(signer), nonce, not_after, &action);
    let signature = Signature(signer.sign(&bytes).to_bytes());
    Envelope {
        signer: public(signer),
        nonce,
        not_after,
        action,
        signature,
    }
}

/// An attestation of `header` in the name of `node`, signed with `signer`.
pub fn attestation(node: NodeId, signer: &SigningKey, header: &Header) -> Attestation {
    let input = header.signing_input(&public(signer));
    Attestation {
        node,
        index: header.index,
        header: header.digest(),
        signature: Signature(signer.sign(input.as_bytes()).to_bytes()),
    }
}
