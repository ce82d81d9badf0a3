//! The six steps of sealing under rules 1, as a pure function that returns the statements to book.

use super::quantity::{intensity, take};
use crate::base::units::{Epoch, GramsCo2, MicroCurrency, OutOfRange, Wh};
use crate::crypto::digest::{ClusterId, Digest};
use crate::crypto::key::PublicKey;
use crate::crypto::merkle::{self, Frontier};
use crate::model::asset::AssetId;
use crate::model::balance::{Balance, Flow};
use crate::model::contract::{Contract, Direction};
use crate::model::merit_order::{PartnerView, value};
use crate::model::seal::{Seal, Served, Turn};
use crate::model::statement::{Kind, Statement, StatementId};

/// The input for sealing one asset in one epoch.
#[derive(Clone, Debug)]
pub(super) struct Opening<'a> {
    pub(super) cluster: ClusterId,
    pub(super) asset: AssetId,
    pub(super) epoch: Epoch,
    /// The version of the new seal.
    pub(super) version: u32,
    /// The digest of the previous version; zeros for version 0.
    pub(super) previous: Digest,
    /// The upstream that covers a deficit.
    pub(super) upstream_from: AssetId,
    /// The upstream that takes a surplus.
    pub(super) upstream_to: AssetId,
    /// The balance of the journal up to the watermark.
    pub(super) sealed: Balance,
    /// The balance of the journal past the watermark.
    pub(super) open: Balance,
    /// The Merkle frontier over the whole journal so far, sealed and open.
    pub(super) frontier: Frontier,
    /// The asset's own contracts that are active and valid in the epoch, in merit order, each with what it
    /// booked in this epoch already.
    pub(super) contracts: Vec<(&'a Contract, i128)>,
    /// The auditors who approved, sorted.
    pub(super) approvals: Vec<PublicKey>,
    /// The id of the first statement to be booked.
    pub(super) first: StatementId,
}

/// The result of sealing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Closed {
    /// The seal's content.
    pub(super) seal: Seal,
    /// The seal's digest.
    pub(super) digest: Digest,
    /// The residual statement (step 3 of sealing).
    pub(super) residual: Option<Statement>,
    /// The contracts' turns (step 5 of sealing).
    pub(super) turns: Vec<Turn>,
    /// The balance up to the new watermark.
    pub(super) sealed: Balance,
    /// The frontier up to the new watermark.
    pub(super) frontier: Frontier,
}

impl Closed {
    /// The statements to book, in order.
    pub(super) fn statements(&self) -> impl Iterator<Item = &Statement> {
        let traded = self.turns.iter().filter_map(|turn| turn.booked.as_ref());
        self.residual
            .iter()
            .chain(traded.flat_map(|(contract, counter)| [contract, counter]))
    }
}

/// Access to the contract partners' state during a sealing.
pub(super) trait Partners {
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
pub(super) fn close(opening: Opening<'_>, partners: &mut dyn Partners) -> Result<Closed, OutOfRange> {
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
