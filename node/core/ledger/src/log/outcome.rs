//! Outcomes: the results of actions. They are stored for retries, so they are compact: an outcome refers to
//! seals and statements, which are immutable, and doesn't copy them.

use crate::base::canonical::{canonical_enum, canonical_struct};
use crate::base::units::Epoch;
use crate::crypto::digest::{ClusterId, Digest};
use crate::log::epoch_range::EpochRange;
use crate::log::refusal::Refusal;
use crate::model::asset::AssetId;
use crate::model::contract::Contract;
use crate::model::reading::Reading;
use crate::model::roster::RosterId;
use crate::model::seal::SealRef;
use std::sync::Arc;

/// The result of an action. `index` is the log index of the entry that applied it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub enum Outcome {
    /// The action was refused and had no effect.
    Refused { refusal: Refusal },
    /// The cluster was founded.
    Began { cluster: ClusterId, index: u64 },
    /// An asset was created or updated.
    Asset {
        index: u64,
        /// Whether the asset was created.
        created: bool,
    },
    /// A contract was added or changed.
    Contract {
        index: u64,
        /// The contract after the action.
        contract: Contract,
    },
    /// A merit order was set.
    MeritOrder {
        index: u64,
        /// The listed contracts after the change, in order.
        contracts: Vec<Contract>,
    },
    /// Settlements were booked: the statements `index.first` up to `index.(first + count − 1)`, one per
    /// settlement.
    Settled {
        index: u64,
        /// The position of the first statement.
        first: u32,
        count: u32,
        /// The result of each `autoseal`, in order.
        autoseals: Vec<Autoseal>,
    },
    /// A roster was registered, or already existed.
    Roster {
        /// The log index.
        index: u64,
        /// The roster's id.
        roster: RosterId,
    },
    /// `(asset, epoch)` was sealed or corrected.
    Sealed {
        /// The log index, which is also the block's index.
        index: u64,
        seal: SealRef,
    },
    /// An epoch was sealed, except for the assets in `held`.
    EpochSealed {
        /// The log index, which is also the block's index if any seal was made.
        index: u64,
        /// The seals, in order.
        seals: Arc<[SealRef]>,
        /// The assets that remain open, with the reasons, in id order.
        held: Vec<Held>,
    },
    /// An audit rule was set.
    AuditRule { index: u64 },
    /// An approval was recorded.
    Approved {
        index: u64,
        /// The number of valid approvals so far.
        approvals: u32,
    },
    /// Under rules 2: an asset was created or updated.
    AssetFrom {
        index: u64,
        /// Whether the asset was created.
        created: bool,
        /// The first epoch to which the change applies.
        valid_from: Epoch,
    },
    /// Under rules 2: a contract was added or changed.
    ContractFrom {
        index: u64,
        /// The contract in that epoch, after the action.
        contract: Contract,
        /// The first epoch to which the change applies.
        valid_from: Epoch,
    },
    /// Under rules 2: a merit order was set.
    MeritOrderFrom {
        index: u64,
        /// The listed contracts in that epoch after the change, in order.
        contracts: Vec<Contract>,
        /// The first epoch to which the change applies.
        valid_from: Epoch,
    },
    /// Totals were booked: the statements `index.first` up to `index.(first + count − 1)`.
    Totals {
        index: u64,
        /// The position of the first statement.
        first: u32,
        /// The number of statements booked.
        count: u32,
        /// The number of totals that changed.
        booked: u32,
        /// The number of changed totals that were late for either side.
        late: u32,
    },
    /// A meter reading was processed.
    Reading {
        index: u64,
        meter: AssetId,
        /// The meter's last reading: the previous one if the submitted reading changed nothing.
        reading: Reading,
        /// Whether the reading was recorded: it was newer and not lower.
        processed: bool,
    },
    /// Rules were adopted, or a node announced the version it supports.
    Rules {
        index: u64,
        /// The rules version in force.
        rules: u32,
    },
    /// A node's key was registered or revoked.
    Node { index: u64 },
    /// A batch of assets or contracts was applied.
    Batch {
        index: u64,
        /// The number of items in the batch.
        count: u32,
    },
    /// Roles, keys or the sealing policy were changed, or a signature was withdrawn.
    Access { index: u64 },
    /// The signature was recorded, and the action takes effect once others have signed it too.
    Pending {
        index: u64,
        /// The action's digest.
        action: Digest,
        missing: Missing,
    },
    /// A change of terms applies from a later epoch than usual. It stays pending, and the missing signatures
    /// bring it forward.
    Deferred {
        index: u64,
        /// The action's digest.
        action: Digest,
        valid_from: Epoch,
        missing: Missing,
    },
    /// A market's terms were set or removed from an epoch on.
    Market { index: u64, valid_from: Epoch },
    /// The first epochs of a range were sealed, usually all of them.
    EpochsSealed {
        index: u64,
        /// The range that was asked for.
        range: EpochRange,
        /// The number of seals in each epoch that had its turn.
        seals: Vec<u32>,
        /// The assets that remain open in the last of these epochs.
        held: Vec<Held>,
    },
}

canonical_enum!(Outcome {
    0 => Refused { refusal },
    1 => Began { cluster, index },
    2 => Asset { index, created },
    3 => Contract { index, contract },
    4 => MeritOrder { index, contracts },
    5 => Settled { index, first, count, autoseals },
    6 => Sealed { index, seal },
    7 => EpochSealed { index, seals, held },
    8 => AuditRule { index },
    9 => Approved { index, approvals },
    10 => Node { index },
    11 => Roster { index, roster },
    12 => AssetFrom { index, created, valid_from },
    13 => ContractFrom { index, contract, valid_from },
    14 => MeritOrderFrom { index, contracts, valid_from },
    15 => Totals { index, first, count, booked, late },
    16 => Rules { index, rules },
    17 => Reading { index, meter, reading, processed },
    18 => Batch { index, count },
    19 => Access { index },
    20 => Pending { index, action, missing },
    21 => Deferred { index, action, valid_from, missing },
    22 => Market { index, valid_from },
    23 => EpochsSealed { index, range, seals, held },
});

impl Outcome {
    /// The refusal, if the action was refused.
    pub fn refusal(&self) -> Option<&Refusal> {
        match self {
            Outcome::Refused { refusal } => Some(refusal),
            _ => None,
        }
    }

    /// The index of the entry in which the action took effect.
    pub fn index(&self) -> Option<u64> {
        match self {
            Outcome::Refused { .. } => None,
            Outcome::Began { index, .. }
            | Outcome::Asset { index, .. }
            | Outcome::Contract { index, .. }
            | Outcome::MeritOrder { index, .. }
            | Outcome::Settled { index, .. }
            | Outcome::Sealed { index, .. }
            | Outcome::EpochSealed { index, .. }
            | Outcome::EpochsSealed { index, .. }
            | Outcome::AuditRule { index }
            | Outcome::Approved { index, .. }
            | Outcome::Node { index }
            | Outcome::Batch { index, .. }
            | Outcome::Access { index }
            | Outcome::Pending { index, .. }
            | Outcome::Deferred { index, .. }
            | Outcome::Market { index, .. }
            | Outcome::Roster { index, .. }
            | Outcome::AssetFrom { index, .. }
            | Outcome::ContractFrom { index, .. }
            | Outcome::MeritOrderFrom { index, .. }
            | Outcome::Totals { index, .. }
            | Outcome::Reading { index, .. }
            | Outcome::Rules { index, .. } => Some(*index),
        }
    }
}

impl From<Refusal> for Outcome {
    fn from(refusal: Refusal) -> Outcome {
        Outcome::Refused { refusal }
    }
}

/// The signatures that a pending action lacks.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Missing {
    /// Assets whose operators have yet to sign, in id order; an outcome lists at most [`Missing::LISTED`].
    pub parties: Vec<AssetId>,
    /// The number of further admin signatures that would complete the action, in place of `parties` if there
    /// are any; 0 if admins can't complete it.
    pub admins: u32,
}

canonical_struct!(Missing { parties, admins });

impl Missing {
    /// The maximum number of parties listed in an outcome.
    pub const LISTED: usize = 16;
}

/// An asset that a whole-epoch sealing left open.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Held {
    /// The asset left open.
    pub asset: AssetId,
    /// The reason it could not be sealed.
    pub refusal: Refusal,
}

canonical_struct!(Held { asset, refusal });

/// The result of a settlement's `autoseal`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Autoseal {
    /// The settlement's index in its batch.
    pub settlement: u32,
    /// The seal, or the reason why sealing was refused. A refusal never undoes the settlement.
    pub result: Result<SealRef, Refusal>,
}

canonical_struct!(Autoseal { settlement, result });
