//! Events: the changes that an entry made, in execution order. The actors rebuild their own journals from
//! them and never read the ledger's.

use crate::base::units::Epoch;
use crate::crypto::digest::Digest;
use crate::crypto::key::PublicKey;
use crate::crypto::merkle::Frontier;
use crate::market::{Cleared, MarketTerms, Placed};
use crate::model::asset::AssetId;
use crate::model::audit::AuditRule;
use crate::model::balance::Balance;
use crate::model::balancing_rule::Rule;
use crate::model::by_epoch::ByEpoch;
use crate::model::contract::{Contract, ContractId, Status, Terms};
use crate::model::reading::{MeterDirection, Reading};
use crate::model::roster::{BatchChecksum, RosterId};
use crate::model::seal::{Seal, Turn};
use crate::model::statement::{Statement, StatementId};
use std::sync::Arc;

/// A change of the ledger's state.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub enum Event {
    /// An asset was created, without a rule.
    AssetAdded { asset: AssetId },
    /// An asset's rule was replaced.
    RuleSet {
        asset: AssetId,
        /// The new rule.
        rule: Rule,
    },
    /// A contract was added, or changed other than by a booking. Carries its full new state.
    ContractSet {
        /// The contract after the change.
        contract: Contract,
    },
    /// Under rules 2: an asset's rule was replaced from an epoch on.
    RuleSetFrom {
        asset: AssetId,
        /// The new rule.
        rule: Rule,
        /// The first epoch to which the rule applies.
        valid_from: Epoch,
    },
    /// Under rules 2: a contract was added, or its status or priority changed from an epoch on.
    ContractSetFrom {
        /// The contract's state in that epoch.
        contract: Contract,
        /// The first epoch to which the change applies.
        valid_from: Epoch,
    },
    /// A new rules version is in force from this event on.
    RulesAdopted { rules: u32 },
    /// An asset's audit rule was replaced.
    AuditRuleSet {
        asset: AssetId,
        /// The new audit rule.
        rule: AuditRule,
    },
    /// An auditor approved the next seal.
    Approved {
        asset: AssetId,
        epoch: Epoch,
        auditor: PublicKey,
    },
    /// A settlement was booked. (Residual, contract and counter statements come within [`Event::Sealed`].)
    Booked {
        /// The metered statement.
        statement: Statement,
    },
    /// A meter reading was recorded. The energy since the previous reading follows as settlements.
    Read {
        meter: AssetId,
        /// The previous reading.
        last: Option<Reading>,
        reading: Reading,
        /// The epoch length in milliseconds.
        epoch_ms: u64,
    },
    /// A roster was registered.
    RosterAdded {
        /// The roster's id.
        roster: RosterId,
        /// The roster's meters, in order.
        meters: Arc<[AssetId]>,
    },
    /// A batch of a roster's settlements was booked: the statements `index.first` up to
    /// `index.(first + count − 1)`. Their contents are those of the batch in the log.
    RosterBooked {
        epoch: Epoch,
        /// The entry's index.
        index: u64,
        /// The position of the first statement.
        first: u32,
        count: u32,
        /// The booked totals: absolute energy in watt-hours, and CO2 in grams.
        sums: (i128, i128),
    },
    /// `(asset, epoch)` was sealed. The approvals it used are spent.
    Sealed(Arc<Sealed>),
    /// Emitted only by [`crate::Ledger::export`]: a contract's status and priority, if they differ between
    /// epochs. Follows the contract's [`Event::ContractSet`].
    CourseRestored {
        contract: ContractId,
        status: ByEpoch<Status>,
        /// The first epoch in which the contract is cancelled.
        end: Option<Epoch>,
        priority: ByEpoch<i64>,
    },
    /// Emitted only by [`crate::Ledger::export`]: the rules of a sealed epoch, from rules 3 on. It follows
    /// the epoch's journal images.
    EpochRulesRestored { epoch: Epoch, rules: u32 },
    /// Emitted only by [`crate::Ledger::export`]: a contract's bookings at the time of the export.
    ContractRestored {
        /// The contract's id (its `balanced` came with [`Event::ContractSet`]).
        contract: ContractId,
        /// The energy booked in each epoch, in watt-hours.
        booked: Vec<(Epoch, i128)>,
    },
    /// Emitted only by [`crate::Ledger::export`]: a PPA's lifetime cap goes to the earliest epochs.
    CapUseRestored {
        contract: ContractId,
        /// The energy booked in each epoch, archived or not, in watt-hours.
        booked: Vec<(Epoch, i128)>,
    },
    /// Emitted only by [`crate::Ledger::export`]: the sealed part of a journal at the time of the export.
    JournalRestored(Box<JournalImage>),
    /// Emitted only by [`crate::Ledger::export`]: a statement that was open at the time of the export, or any
    /// statement of an epoch under rules 2. These follow the sealed parts of their epoch, in booking order.
    OpenRestored {
        /// The statement, of any kind.
        statement: Statement,
        /// Whether the statement is past the watermark of its `from` and of its `to`. Always false for the
        /// root.
        open: [bool; 2],
    },
    /// A meter's direction no longer follows its rule.
    DirectionSet {
        meter: AssetId,
        direction: MeterDirection,
        /// The epoch whose rule determined the direction, if the meter's first value fixed it.
        by_rule_of: Option<Epoch>,
    },
    /// A meter's device was replaced.
    Exchanged {
        meter: AssetId,
        /// The initial reading of the new device.
        reading: Reading,
    },
    /// The role `member` was revoked: from an epoch on, an asset's rules name the root instead of this
    /// upstream.
    LinkEnded {
        asset: AssetId,
        upstream: AssetId,
        valid_from: Epoch,
    },
    /// The checksum of the preceding [`Event::RosterBooked`] batch. It detects errors that cancel out in the
    /// sums.
    RosterChecksum(BatchChecksum),
    /// A market's terms were replaced or removed from an epoch on.
    MarketSet {
        market: AssetId,
        terms: Option<MarketTerms>,
        valid_from: Epoch,
        epoch_ms: u64,
    },
    /// These assets became members of a market, in this order.
    Admitted { market: AssetId, assets: Vec<AssetId> },
    /// A book was cleared. These events precede all others of their entry.
    Cleared(Arc<Cleared>),
    /// Emitted only by [`crate::Ledger::export`]: a list of orders in an uncleared book.
    OrdersRestored {
        market: AssetId,
        epoch: Epoch,
        placed: Placed,
    },
    /// Emitted only by [`crate::Ledger::export`]: a cleared book, after the other events of its epoch.
    ClearingRestored(Arc<Cleared>),
    /// A PPA got a new version, which is in force from the `valid_from` of its terms on.
    ContractReplaced { ppa: ContractId, terms: Terms },
}

impl Event {
    /// The event for a contract that was added or changed, from an epoch on or for all epochs.
    pub(crate) fn contract_set(contract: &Contract, valid_from: Option<Epoch>) -> Event {
        let contract = contract.clone();
        match valid_from {
            None => Event::ContractSet { contract },
            Some(valid_from) => Event::ContractSetFrom { contract, valid_from },
        }
    }
}

/// The result of a sealing, as reported by the ledger. The actors recompute it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sealed {
    /// The seal's content.
    pub seal: Arc<Seal>,
    /// The seal's digest.
    pub digest: Digest,
    /// The id that the first statement of this sealing has, or would have.
    pub first: StatementId,
    /// The residual statement (step 3 of sealing).
    pub residual: Option<Statement>,
    /// The contracts' turns (step 5 of sealing), each with the partner's state at that point.
    pub turns: Vec<Turn>,
    /// Under rules 2: all statements that the sealing booked, in order. Replaces the residual and the turns.
    pub lines: Vec<Statement>,
}

impl Sealed {
    /// The statements that this sealing booked, in order.
    pub fn statements(&self) -> impl Iterator<Item = &Statement> {
        let traded = self.turns.iter().filter_map(|turn| turn.booked.as_ref());
        self.residual
            .iter()
            .chain(traded.flat_map(|(contract, counter)| [contract, counter]))
            .chain(&self.lines)
    }
}

/// A summary of a journal's sealed part, from which a balancing actor can resume.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JournalImage {
    /// The journal's asset.
    pub asset: AssetId,
    /// The journal's epoch.
    pub epoch: Epoch,
    /// The newest seal and its digest.
    pub newest: (Arc<Seal>, Digest),
    /// The balance up to the watermark.
    pub sealed: Balance,
    /// The frontier up to the watermark.
    pub frontier: Frontier,
}
