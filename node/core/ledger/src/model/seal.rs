//! Seals: the immutable balance of `(asset, epoch)` over a prefix of its journal.
//!
//! [`close`] implements the six steps of sealing under rules 1 as a pure function that returns the statements
//! to book. The ledger and the actors each call it on their own state.

use crate::base::canonical::{Canonical, DecodeError, Decoder, Encoder, canonical_struct};
use crate::base::units::{Epoch, GramsCo2, MicroCurrency, OutOfRange, Wh};
use crate::crypto::digest::{ClusterId, Digest, digest_one, write_domain};
use crate::crypto::key::PublicKey;
use crate::crypto::merkle::{self, Frontier};
use crate::model::asset::AssetId;
use crate::model::balance::{Balance, Flow};
use crate::model::contract::{Contract, ContractId, Direction};
use crate::model::merit_order::{PartnerView, Reason, intensity, take, value};
use crate::model::statement::{Kind, Statement, StatementId};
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
    #[doc(hidden)]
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

/// A contract's turn in the merit order.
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

/// The input for sealing one asset in one epoch.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub struct Opening<'a> {
    pub cluster: ClusterId,
    pub asset: AssetId,
    pub epoch: Epoch,
    /// The version of the new seal.
    pub version: u32,
    /// The digest of the previous version; zeros for version 0.
    pub previous: Digest,
    /// The upstream that covers a deficit.
    pub upstream_from: AssetId,
    /// The upstream that takes a surplus.
    pub upstream_to: AssetId,
    /// The balance of the journal up to the watermark.
    pub sealed: Balance,
    /// The balance of the journal past the watermark.
    pub open: Balance,
    /// The Merkle frontier over the whole journal so far, sealed and open.
    pub frontier: Frontier,
    /// The asset's own contracts that are active and valid in the epoch, in merit order, each with what it
    /// booked in this epoch already.
    pub contracts: Vec<(&'a Contract, i128)>,
    /// The auditors who approved, sorted.
    pub approvals: Vec<PublicKey>,
    /// The id of the first statement to be booked.
    pub first: StatementId,
}

/// The result of sealing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Closed {
    /// The seal's content.
    pub seal: Seal,
    /// The seal's digest.
    pub digest: Digest,
    /// The residual statement (step 3 of sealing).
    pub residual: Option<Statement>,
    /// The contracts' turns (step 5 of sealing).
    pub turns: Vec<Turn>,
    /// The balance up to the new watermark.
    pub sealed: Balance,
    /// The frontier up to the new watermark.
    pub frontier: Frontier,
}

impl Closed {
    /// The statements to book, in order.
    pub fn statements(&self) -> impl Iterator<Item = &Statement> {
        let traded = self.turns.iter().filter_map(|turn| turn.booked.as_ref());
        self.residual
            .iter()
            .chain(traded.flat_map(|(contract, counter)| [contract, counter]))
    }
}

/// Access to the contract partners' state during a sealing.
pub trait Partners {
    /// Records a statement of this sealing, which may involve any asset.
    fn booked(&mut self, statement: &Statement);

    /// The Merkle leaf hash of the statement just booked, for callers that need it for its other journal.
    fn hashed(&mut self, _leaf: Digest) {}

    /// The current state of the partner of `contract`, including the [`Partners::booked`] statements.
    fn view(&mut self, contract: &Contract) -> PartnerView;
}

/// Runs the six steps of sealing.
///
/// # Errors
/// [`OutOfRange`] if any figure of the seal or of a statement would exceed 2^53 − 1.
pub fn close(opening: Opening<'_>, partners: &mut dyn Partners) -> Result<Closed, OutOfRange> {
    let mut draft = Draft {
        asset: &opening.asset,
        epoch: opening.epoch,
        next: opening.first,
        total: opening.sealed,
        frontier: opening.frontier,
        partners,
    };
    draft.total.merge(&opening.open);

    let residual = opening.open.residual();
    let upstream_from = &opening.upstream_from;
    let upstream_to = &opening.upstream_to;
    let closing = if residual.energy < 0 {
        Some(draft.book(upstream_from, &opening.asset, negated(residual), Kind::Residual)?)
    } else if residual.energy > 0 || residual.co2 != 0 {
        Some(draft.book(&opening.asset, upstream_to, residual, Kind::Residual)?)
    } else {
        None
    };

    let offered = opening.open.position();
    let mut position = offered.energy;
    let mut turns = Vec::with_capacity(opening.contracts.len());
    for (contract, booked_in_epoch) in &opening.contracts {
        let terms = &contract.terms;
        let partner = draft.partners.view(contract);
        let turn = take(terms, *booked_in_epoch, contract.balanced, position, partner);
        let taken = Wh::new(turn.energy)?;
        let booked = match (turn.energy, partner) {
            (0, _) | (_, PartnerView::Sealed {}) => None,
            (energy, PartnerView::Open { position: theirs }) => {
                let trade = Kind::Contract {
                    contract: terms.id.clone(),
                    value: MicroCurrency::new(value(terms, energy))?,
                };
                let mirror = Kind::Counter {
                    contract: terms.id.clone(),
                };
                Some(match terms.direction {
                    Direction::To => {
                        position -= energy;
                        let flow = Flow {
                            energy,
                            co2: intensity(offered, energy),
                        };
                        (
                            draft.book(&opening.asset, &terms.partner, flow, trade)?,
                            draft.book(upstream_to, &opening.asset, flow, mirror)?,
                        )
                    }
                    Direction::From => {
                        position += energy;
                        let flow = Flow {
                            energy,
                            co2: intensity(theirs, energy),
                        };
                        (
                            draft.book(&terms.partner, &opening.asset, flow, trade)?,
                            draft.book(&opening.asset, upstream_from, flow, mirror)?,
                        )
                    }
                })
            }
        };
        turns.push(Turn {
            contract: terms.id.clone(),
            partner,
            taken,
            reason: turn.reason,
            booked,
        });
    }

    let sealed = draft.total;
    let mut frontier = draft.frontier;
    // Free spare capacity, because every sealed asset keeps its Merkle frontier in memory.
    frontier.shrink();
    let all_in = sealed.total_in();
    let all_out = sealed.total_out();
    let contracts = turns
        .iter()
        .map(|turn| Served {
            contract: turn.contract.clone(),
            energy: turn.taken,
            total: None,
            reason: turn.reason,
        })
        .collect();
    let seal = Seal {
        cluster: opening.cluster,
        asset: opening.asset,
        epoch: opening.epoch,
        version: opening.version,
        watermark: frontier.len(),
        previous: opening.previous,
        root: frontier.root(),
        upstream_from: opening.upstream_from,
        upstream_to: opening.upstream_to,
        residual: Wh::new(residual.energy)?,
        position: Wh::new(offered.energy)?,
        standing: None,
        energy_in: Wh::new(all_in.energy)?,
        energy_out: Wh::new(all_out.energy)?,
        co2_in: GramsCo2::new(all_in.co2)?,
        co2_out: GramsCo2::new(all_out.co2)?,
        contracts,
        approvals: opening.approvals,
    };
    let digest = seal.digest();
    Ok(Closed {
        seal,
        digest,
        residual: closing,
        turns,
        sealed,
        frontier,
    })
}

fn negated(flow: Flow) -> Flow {
    Flow {
        energy: -flow.energy,
        co2: -flow.co2,
    }
}

/// A sealing in progress: all state that a new statement changes.
struct Draft<'a> {
    asset: &'a AssetId,
    epoch: Epoch,
    next: StatementId,
    total: Balance,
    frontier: Frontier,
    partners: &'a mut dyn Partners,
}

impl Draft<'_> {
    /// Creates a statement. All statements of a sealing involve its asset, so each is added to that asset's
    /// journal.
    fn book(
        &mut self,
        from: &AssetId,
        to: &AssetId,
        flow: Flow,
        kind: Kind,
    ) -> Result<Statement, OutOfRange> {
        let statement = Statement {
            id: self.next,
            from: from.clone(),
            to: to.clone(),
            epoch: self.epoch,
            energy: Wh::new(flow.energy)?,
            co2eq: GramsCo2::new(flow.co2)?,
            kind,
            back: false,
        };
        // An entry with 2^32 statements would not fit into any log.
        self.next.position = self.next.position.saturating_add(1);
        self.total.add(self.asset, &statement);
        let leaf = merkle::leaf(&statement.digest());
        self.frontier.push_leaf(leaf);
        self.partners.booked(&statement);
        self.partners.hashed(leaf);
        Ok(statement)
    }
}
