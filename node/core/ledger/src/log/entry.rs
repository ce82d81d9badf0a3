//! Log entries, the unit that Raft orders. Their bytes are stored, replicated and hashed unchanged.

use crate::base::canonical::{Canonical, DecodeError, Decoder, Encoder, canonical_enum};
use crate::base::units::Timestamp;
use crate::crypto::key::PublicKey;
use crate::log::action::{ACCESS_VERSION, LIMITS_VERSION};
use crate::log::block::Attestation;
use crate::log::envelope::{Envelope, Nonce};
use crate::log::genesis::Genesis;

/// The layout version, which is an entry's first byte. Only entries that older builds can't read use a higher
/// one.
pub const VERSION: u8 = 1;
/// The newest entry version that this build supports. Every supported release reads version 10. A later
/// one may be written only to found a cluster, or once all members support it.
///
/// No entry has version 10. Builds with rules 6 announce it, so that a leader can tell whether the learners
/// support those rules.
pub const NEWEST: u8 = 10;
/// The entry version of [`Body::Jump`].
pub const JUMP_VERSION: u8 = 3;
/// The entry version of [`Body::EmptyBlock`], which is valid under all rules.
pub const EMPTY_BLOCK_VERSION: u8 = 7;
/// The entry version of [`Body::CompactArchive`], which is valid under all rules.
pub const COMPACT_ARCHIVE_VERSION: u8 = 9;

/// A log entry: the leader's timestamp and a body.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The leader's timestamp. Ledger time never runs backwards, regardless of this value.
    pub at: Timestamp,
    /// The entry's content.
    pub body: Body,
}

/// The content of a log entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Body {
    /// Founds the cluster. Valid only as the first entry.
    Genesis {
        /// The cluster's initial configuration.
        genesis: Genesis,
    },
    /// Client requests, executed in order.
    Envelopes {
        /// The envelopes, which are independent: refusing one doesn't affect the others.
        envelopes: Vec<Envelope>,
    },
    /// Nodes' signatures over blocks.
    Attestations {
        /// The attestations, each applied independently.
        attestations: Vec<Attestation>,
    },
    /// Advances the ledger's time, and clears the books that are due.
    Tick {},
    /// Founds the cluster with a rules version later than 1. Valid only as the first entry.
    GenesisWithRules {
        /// The cluster's initial configuration.
        genesis: Genesis,
        /// The rules that are in force from this entry on.
        rules: u32,
    },
    /// Advances the ledger's time after an outage. The skipped time doesn't count towards the expiry of
    /// nonces.
    Jump {},
    /// Has every node capture and sign its state ([`crate::checkpoint`]). To the ledger it is a tick that
    /// clears no book.
    Checkpoint {},
    /// Adds a block without seals if [one is needed](crate::Ledger::needs_empty_block). It clears no book.
    EmptyBlock {},
    /// Lets the small groups of epochs that are sealed from now on be archived as compact tables. It changes
    /// no result.
    CompactArchive {},
}

canonical_enum!(Body {
    0 => Genesis { genesis },
    1 => Envelopes { envelopes },
    2 => Attestations { attestations },
    3 => Tick {},
    4 => GenesisWithRules { genesis, rules },
    5 => Jump {},
    6 => Checkpoint {},
    7 => EmptyBlock {},
    8 => CompactArchive {},
});

impl Body {
    /// The first entry of a cluster: its genesis, with the rules that the genesis names.
    pub fn founding(genesis: Genesis) -> Body {
        match genesis.founding_rules() {
            1 => Body::Genesis { genesis },
            rules => Body::GenesisWithRules { genesis, rules },
        }
    }
}

impl Canonical for Entry {
    fn encode(&self, out: &mut Encoder) {
        out.byte(self.version());
        self.at.encode(out);
        self.body.encode(out);
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let invalid = DecodeError::Invalid {
            what: "version of an entry",
        };
        let version = from.byte()?;
        if !(VERSION..=NEWEST).contains(&version) {
            return Err(invalid);
        }
        let entry = Entry {
            at: Canonical::decode(from)?,
            body: Canonical::decode(from)?,
        };
        // The version byte must match the content, so that the encoding is unique and older builds recognise
        // newer entries.
        if entry.version() == version {
            Ok(entry)
        } else {
            Err(invalid)
        }
    }
}

impl Entry {
    /// The entry format version with which this is encoded.
    fn version(&self) -> u8 {
        match &self.body {
            Body::Envelopes { envelopes } => {
                let versions = envelopes.iter().map(|envelope| envelope.action.version());
                versions.fold(VERSION, u8::max)
            }
            Body::Genesis { genesis } | Body::GenesisWithRules { genesis, .. }
                if genesis.is_joint() || genesis.keeps_log() =>
            {
                ACCESS_VERSION
            }
            Body::GenesisWithRules { .. } => 3,
            Body::Jump {} => JUMP_VERSION,
            Body::Checkpoint {} => LIMITS_VERSION,
            Body::EmptyBlock {} => EMPTY_BLOCK_VERSION,
            Body::CompactArchive {} => COMPACT_ARCHIVE_VERSION,
            _ => VERSION,
        }
    }

    /// Encodes the entry.
    pub fn encode(&self) -> Vec<u8> {
        self.to_bytes()
    }

    /// The entry's version if this build doesn't support it; the caller must then stop. Versions are below
    /// 32; every build refuses other bytes as malformed.
    pub fn unknown_version(bytes: &[u8]) -> Option<u8> {
        bytes
            .first()
            .copied()
            .filter(|version| (NEWEST + 1..32).contains(version))
    }

    /// Decodes an entry.
    ///
    /// # Errors
    /// [`DecodeError`] if the bytes are not in canonical form.
    pub fn decode(bytes: &[u8]) -> Result<Entry, DecodeError> {
        Entry::from_bytes(bytes)
    }
}

/// The canonical tag of [`crate::Action::Settle`]; that of [`crate::Action::SettleRoster`] follows.
const SETTLE: u8 = 4;
const SETTLE_ROSTER: u8 = 14;

impl Envelope {
    /// The entry format version that this encoded envelope requires.
    pub fn version(bytes: &[u8]) -> u8 {
        let mut from = Decoder::new(bytes);
        let mut head = || {
            PublicKey::decode(&mut from)?;
            Nonce::decode(&mut from)?;
            Timestamp::decode(&mut from)?;
            from.byte()
        };
        match head() {
            // Settlements are frequent and large, so skip decoding them.
            Ok(SETTLE | SETTLE_ROSTER) => VERSION,
            _ => Envelope::from_bytes(bytes).map_or(VERSION, |envelope| envelope.action.version()),
        }
    }
}
