//! Seals: the immutable balance of `(asset, epoch)` over a prefix of its journal.

use crate::base::canonical::{Canonical, DecodeError, Decoder, Encoder, canonical_struct};
use crate::base::units::{Epoch, GramsCo2, Wh};
use crate::crypto::digest::{ClusterId, Digest, digest_one, write_domain};
use crate::crypto::key::PublicKey;
use crate::model::asset::AssetId;
use crate::model::contract::ContractId;
use crate::model::merit_order::{PartnerView, Reason};
use crate::model::statement::Statement;
use serde::{Deserialize, Serialize};

/// A contract's result in a seal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Served {
    /// The contract's id.
    pub contract: ContractId,
    /// The energy booked, in watt-hours.
    pub energy: Wh,
    /// Under rules 2: the contract's total in the epoch, whereas `energy` is the amount booked since the
    /// previous version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub total: Option<Wh>,
    /// The reason, if the contract delivers nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<Reason>,
}

/// The content of a seal: everything that its digest covers.
///
/// The digest is `SHA-256("gridseal/seal/v1\0" ‖ canonical bytes)`, with the fields encoded in declaration
/// order. The JSON form has the same fields and names. Under rules 2 the prefix has `v2`, and the bytes
/// include the fields of rules 2. In storage, such seals are preceded by 32 zeros, which are never a cluster
/// id.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub struct Seal {
    pub cluster: ClusterId,
    pub asset: AssetId,
    pub epoch: Epoch,
    /// The version, starting at 0 and incremented by each correction.
    pub version: u32,
    /// The number of journal statements that the seal covers.
    pub watermark: u64,
    /// The digest of the previous version; zeros for version 0.
    pub previous: Digest,
    /// The RFC 6962 root over the digests of the covered statements.
    pub root: Digest,
    /// The upstream that covers a deficit.
    pub upstream_from: AssetId,
    /// The upstream that takes a surplus.
    pub upstream_to: AssetId,
    /// The residual (step 2) of the statements past the previous watermark, before any contract is served.
    pub residual: Wh,
    /// The position (step 4) of the statements past the previous watermark, before any contract is served.
    pub position: Wh,
    /// Under rules 2: the position of all statements up to the watermark.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub standing: Option<Wh>,
    /// The incoming energy in watt-hours up to the watermark, including own consumption.
    pub energy_in: Wh,
    /// The outgoing energy in watt-hours up to the watermark, including own production.
    pub energy_out: Wh,
    /// The incoming CO2, in grams.
    pub co2_in: GramsCo2,
    /// The outgoing CO2, in grams.
    pub co2_out: GramsCo2,
    /// The result of every contract that had a turn, in order.
    pub contracts: Vec<Served>,
    /// The auditors who approved, sorted.
    pub approvals: Vec<PublicKey>,
}

impl Seal {
    /// Encodes the bytes that are hashed.
    fn content(&self, out: &mut Encoder) {
        self.cluster.encode(out);
        self.asset.encode(out);
        self.epoch.encode(out);
        self.version.encode(out);
        self.watermark.encode(out);
        self.previous.encode(out);
        self.root.encode(out);
        self.upstream_from.encode(out);
        self.upstream_to.encode(out);
        self.residual.encode(out);
        self.position.encode(out);
        if let Some(standing) = self.standing {
            standing.encode(out);
        }
        self.energy_in.encode(out);
        self.energy_out.encode(out);
        self.co2_in.encode(out);
        self.co2_out.encode(out);
        out.count(self.contracts.len());
        for served in &self.contracts {
            served.contract.encode(out);
            served.energy.encode(out);
            if self.standing.is_some() {
                served.total.unwrap_or_default().encode(out);
            }
            served.reason.encode(out);
        }
        self.approvals.encode(out);
    }
}

impl Canonical for Seal {
    fn encode(&self, out: &mut Encoder) {
        if self.standing.is_some() {
            Digest::ZERO.encode(out);
        }
        self.content(out);
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let first = ClusterId::decode(from)?;
        let by_two = first == Digest::ZERO;
        Ok(Seal {
            cluster: if by_two { ClusterId::decode(from)? } else { first },
            asset: Canonical::decode(from)?,
            epoch: Canonical::decode(from)?,
            version: Canonical::decode(from)?,
            watermark: Canonical::decode(from)?,
            previous: Canonical::decode(from)?,
            root: Canonical::decode(from)?,
            upstream_from: Canonical::decode(from)?,
            upstream_to: Canonical::decode(from)?,
            residual: Canonical::decode(from)?,
            position: Canonical::decode(from)?,
            standing: by_two.then(|| Canonical::decode(from)).transpose()?,
            energy_in: Canonical::decode(from)?,
            energy_out: Canonical::decode(from)?,
            co2_in: Canonical::decode(from)?,
            co2_out: Canonical::decode(from)?,
            contracts: {
                let mut contracts = Vec::new();
                for _ in 0..from.count()? {
                    contracts.push(Served {
                        contract: Canonical::decode(from)?,
                        energy: Canonical::decode(from)?,
                        total: by_two.then(|| Canonical::decode(from)).transpose()?,
                        reason: Canonical::decode(from)?,
                    });
                }
                contracts
            },
            approvals: Canonical::decode(from)?,
        })
    }
}

impl Seal {
    /// The digest of the content: a leaf of its block's Merkle tree.
    pub fn digest(&self) -> Digest {
        digest_one(|out| self.write_preimage(out))
    }

    /// Writes the bytes that [`Seal::digest`] hashes.
    pub fn write_preimage(&self, out: &mut Encoder) {
        write_domain("seal", if self.standing.is_some() { 2 } else { 1 }, out);
        self.content(out);
    }

    /// The seal's id.
    pub fn id(&self) -> SealRef {
        SealRef {
            asset: self.asset.clone(),
            epoch: self.epoch,
            version: self.version,
        }
    }
}

/// The id of a seal.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub struct SealRef {
    pub asset: AssetId,
    pub epoch: Epoch,
    pub version: u32,
}

canonical_struct!(SealRef {
    asset,
    epoch,
    version
});

impl std::fmt::Display for SealRef {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{} v{}", self.asset, self.epoch, self.version)
    }
}

/// A contract's turn in the merit order, under rules 1.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Turn {
    /// The contract's id.
    pub contract: ContractId,
    /// The partner's state at this turn, including all earlier bookings.
    pub partner: PartnerView,
    /// The energy allocated to the contract, in watt-hours.
    pub taken: Wh,
    /// The reason, if nothing was booked.
    pub reason: Option<Reason>,
    /// The contract statement and its counter statement, if anything was booked.
    pub booked: Option<(Statement, Statement)>,
}
