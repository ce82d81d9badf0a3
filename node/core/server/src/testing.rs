//! Test fixtures: keys, and the genesis from which every test's cluster begins.

use ed25519_dalek::SigningKey;
use ledger::state::rules_version::NEWEST;
use ledger::{Genesis, PublicKey, Timestamp};

/// The key whose 32 bytes all equal `seed`.
fn seeded_key(seed: u8) -> SigningKey {
    SigningKey::from_bytes(&[seed; 32])
}

fn public(seed: u8) -> PublicKey {
    config::identity::public(&seeded_key(seed))
}

/// The keys of a development cluster, by their seeds.
pub(crate) struct Founders {
    /// How many there are. A node's seed is its id, counted from 1.
    pub(crate) nodes: u8,
    pub(crate) admin: u8,
    pub(crate) gateway: u8,
}

impl Founders {
    /// Their genesis, which names the newest rules. Apply it with [`ledger::Body::founding`], because
    /// `Body::Genesis` founds under rules 1.
    ///
    /// A test of older rules calls [`Genesis::with_rules`], and says why.
    pub(crate) fn genesis(self) -> Genesis {
        let genesis = Genesis {
            salt: [1; 32],
            created: Timestamp::ZERO,
            epoch_ms: 900_000,
            nodes: (1..=self.nodes).map(|node| (node.into(), public(node))).collect(),
            admins: vec![public(self.admin)],
            gateways: vec![public(self.gateway)],
            development: true,
        };
        genesis.with_rules(NEWEST)
    }
}

/// The only key pair of the cluster of [`genesis`].
pub(crate) fn key() -> (SigningKey, PublicKey) {
    (seeded_key(1), public(1))
}

/// The genesis of a one-node cluster whose only key has every role.
pub(crate) fn genesis() -> Genesis {
    let founders = Founders {
        nodes: 1,
        admin: 1,
        gateway: 1,
    };
    founders.genesis()
}
