//! Actions: the operations that a client can submit in an envelope.

use crate::base::canonical::{Canonical, Encoder, canonical_enum};
use crate::base::units::{Epoch, Timestamp, Wh};
use crate::crypto::digest::{Digest, digest_one, write_domain};
use crate::crypto::key::PublicKey;
use crate::log::batch::{AssetUpsert, NewContract};
use crate::log::epoch_range::EpochRange;
use crate::log::voters::{NodeId, Voter};
use crate::market::{MarketTerms, OrderList};
use crate::model::allowance::Allowance;
use crate::model::asset::AssetId;
use crate::model::balancing_rule::Rule;
use crate::model::contract::ppa::Replacement;
use crate::model::contract::{Change, ContractId, Status, Terms};
use crate::model::flow::Flow;
use crate::model::limit::Limit;
use crate::model::record::Record;
use crate::model::role::Grant;
use crate::model::roster::RosterBatch;
use crate::model::seal_policy::SealPolicy;
use crate::model::settlement::Settlement;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// An action on the ledger, applied atomically.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub enum Action {
    /// Creates or updates an asset.
    UpsertAsset {
        asset: AssetId,
        /// The asset's type; `None` keeps the current one.
        kind: Option<String>,
        /// The new rule; `None` keeps the current one.
        rule: Option<Rule>,
        /// The fields to merge into the asset's metadata: name → JSON text.
        metadata: BTreeMap<String, String>,
    },
    /// Adds a contract.
    AddContract {
        /// The contract's terms.
        terms: Terms,
        /// The initial status.
        status: Status,
        /// The contract's priority in the merit order.
        priority: i64,
    },
    /// Confirms, suspends, activates or cancels a contract.
    ChangeContract {
        contract: ContractId,
        /// The status change.
        change: Change,
    },
    /// Gives the listed contracts of an asset the priorities 1, 2, 3…; others keep theirs.
    SetMeritOrder {
        asset: AssetId,
        /// The contracts in their new order.
        contracts: Vec<ContractId>,
    },
    /// Books settlements atomically, then creates the seals that their `autoseal` requests.
    Settle {
        /// The settlements, in booking order.
        settlements: Vec<Settlement>,
    },
    /// Registers a list of meters for batches to refer to.
    AddRoster {
        /// The meters, which batches refer to by zero-based index.
        meters: Arc<[AssetId]>,
    },
    /// Atomically books settlements of one epoch whose meters are given by roster index.
    SettleRoster { batch: RosterBatch },
    /// Creates version 0 of a seal.
    Seal { asset: AssetId, epoch: Epoch },
    /// Creates the next version of a seal.
    Correct { asset: AssetId, epoch: Epoch },
    /// Seals all open journals of an epoch.
    SealEpoch {
        epoch: Epoch,
        /// Restricts sealing to this asset and its downstream assets.
        under: Option<AssetId>,
    },
    /// Sets the auditors and the number of approvals that an asset's seals need. Zero approvals and no
    /// auditors remove the rule.
    SetAuditRule {
        /// The audited asset.
        asset: AssetId,
        approvals: u32,
        /// The keys that may approve.
        auditors: BTreeSet<PublicKey>,
    },
    /// An auditor (the signer) approves the next seal of `(asset, epoch)`.
    Approve { asset: AssetId, epoch: Epoch },
    /// Registers a node's signing key; a new key rotates the old one. If an address is given and the node is
    /// not a member yet, it joins as a learner, which receives the log but doesn't vote.
    RegisterNode {
        node: NodeId,
        key: PublicKey,
        /// The node's peer address.
        peer: Option<String>,
    },
    /// Promotes a node to voter once it is a Raft member.
    PromoteNode { node: NodeId },
    /// Permanently revokes a node's key, vote and membership, because an id belongs to one disk.
    RevokeNode { node: NodeId },
    /// Under rules 2: [`Action::UpsertAsset`] whose rule applies from `valid_from`.
    UpsertAssetFrom {
        asset: AssetId,
        /// The asset's type; `None` keeps the current one.
        kind: Option<String>,
        /// The new rule from that epoch on; `None` keeps the current one.
        rule: Option<Rule>,
        /// The fields to merge into the asset's metadata: name → JSON text.
        metadata: BTreeMap<String, String>,
        /// The first epoch to which the change applies.
        valid_from: Epoch,
    },
    /// Under rules 2: [`Action::ChangeContract`] from an epoch on.
    ChangeContractFrom {
        contract: ContractId,
        /// The status change.
        change: Change,
        /// The first epoch to which the change applies.
        valid_from: Epoch,
    },
    /// Under rules 2: [`Action::SetMeritOrder`] from an epoch on.
    SetMeritOrderFrom {
        asset: AssetId,
        /// The contracts in their new order.
        contracts: Vec<ContractId>,
        /// The first epoch to which the change applies.
        valid_from: Epoch,
    },
    /// Under rules 2: atomically sets meters' totals per label and epoch (negative for feed-in), and books
    /// the differences.
    SetTotals {
        /// The totals, in booking order; `consumption` is the energy drawn.
        totals: Vec<Settlement>,
    },
    /// Under rules 2: sets totals whose meters are given by roster index.
    SetRosterTotals {
        /// The totals; `consumption` is the energy drawn.
        batch: RosterBatch,
    },
    /// Under rules 5: [`Action::SetTotals`], some of which are marked as their meters' own flow.
    SetMarkedTotals {
        /// The totals, in booking order; `consumption` is the energy drawn.
        totals: Vec<Settlement>,
        /// The mark of each total, in the same order.
        flows: Vec<Option<Flow>>,
    },
    /// Records a meter reading and books the energy since the previous one.
    UpdateReading {
        meter: AssetId,
        /// The time of the reading. Defaults to the entry's timestamp.
        time: Option<Timestamp>,
        /// The meter reading, in watt-hours.
        reading: Wh,
        /// Whether this is an interpolated step towards a reading that spans too many epochs for one entry.
        stage: bool,
    },
    /// Announces the newest rules version that a node supports. Signed with the node's own key.
    KnowRules {
        node: NodeId,
        /// The newest rules version that the node supports.
        rules: u32,
    },
    /// Adopts a rules version for all epochs that have no seal yet.
    AdoptRules { rules: u32 },
    /// Atomically creates or updates assets, in order.
    UpsertAssets { assets: Vec<AssetUpsert> },
    /// Atomically creates contracts, in order.
    AddContracts { contracts: Vec<NewContract> },
    /// Creates a contract that awaits the other side's [`Action::ConfirmContract`].
    ProposeContract {
        terms: Terms,
        /// The contract's priority in the owner's merit order.
        priority: i64,
        /// The notice period in epochs, counted from the next epoch. It delays a one-sided suspension or
        /// cancellation.
        notice: u64,
    },
    /// Accepts a contract that the other side proposed.
    ConfirmContract {
        contract: ContractId,
        /// The [`Terms::digest`] of the accepted terms, or under rules 6 its alias.
        terms: Digest,
    },
    /// Gives a key a role.
    Grant { grant: Grant },
    /// Revokes exactly this grant.
    Revoke { grant: Grant },
    /// Replaces the set of admins.
    SetAdmins { admins: BTreeSet<PublicKey> },
    /// Revokes a key permanently. Its grants and its place as an admin or gateway go to the new key, if there
    /// is one.
    ReplaceKey { old: PublicKey, new: Option<PublicKey> },
    /// Replaces the sealing policy.
    SetSealPolicy { policy: SealPolicy },
    /// Withdraws the signer's signature from a pending action.
    Withdraw {
        /// The [`Action::digest`] of the pending action.
        action: Digest,
    },
    /// Endorses the current admins and a current or past set of voters, linking them to the genesis. Signed
    /// by a node or an admin.
    Endorse {
        /// The voters of one configuration, sorted by node id.
        voters: Vec<Voter>,
        /// All admins.
        admins: BTreeSet<PublicKey>,
    },
    /// Under rules 3: sets whether a meter's later readings and positive added settlements are fed in or
    /// drawn.
    SetMeterDirection { meter: AssetId, fed_in: bool },
    /// Under rules 3: records the replacement of a meter's device. Later readings count from its initial
    /// reading.
    ExchangeMeter {
        meter: AssetId,
        /// The time of the exchange. Defaults to the entry's timestamp.
        time: Option<Timestamp>,
        /// The initial reading of the new device, in watt-hours.
        reading: Wh,
    },
    /// Under rules 3: permits totals of any age within these bounds for the next 30 days.
    AllowValues { allowances: Vec<Allowance> },
    /// Under rules 3: consents to a pending action with meter values, which the signer need not be able to
    /// read.
    Cosign {
        /// The [`Action::digest`] of the pending action.
        action: Digest,
    },
    /// Under rules 3: adds terms, prices or a billing run to a community's asset.
    Record { asset: AssetId, record: Record },
    /// Under rules 4: changes the limits of keys with roles.
    SetLimits {
        /// The key; `None` changes the defaults.
        key: Option<PublicKey>,
        /// Whether to drop first what was set earlier.
        reset: bool,
        limits: BTreeMap<Limit, u64>,
    },
    /// Under rules 4: creates a market, or replaces its terms beyond the horizon.
    OpenMarket { market: AssetId, terms: MarketTerms },
    /// Under rules 4: ends a market's auctions beyond the horizon.
    CloseMarket { market: AssetId },
    /// Under rules 4: lets assets place orders in a market.
    AdmitMembers { market: AssetId, assets: Vec<AssetId> },
    /// Under rules 4: atomically replaces members' orders.
    SetOrders { lists: Vec<OrderList> },
    /// Under rules 5: refuses these members' new orders until they are admitted again.
    SuspendMembers { market: AssetId, assets: Vec<AssetId> },
    /// Under rules 3: gives a PPA a new price and energy from an epoch on, as its next version.
    ReplaceContract { replacement: Replacement },
    /// Seals all open journals of consecutive epochs, one epoch after the other.
    SealEpochs { range: EpochRange },
}

/// The entry version of asset and contract batches. A node must not propose one until all members read that
/// version.
pub const BATCH_VERSION: u8 = 3;

/// The entry version of roles, proposals and jointly founded clusters. All members must support it before it
/// is proposed.
pub const ACCESS_VERSION: u8 = 4;

/// The entry version of the actions of rules 3. Every build that supports those rules reads it.
pub const SAFEGUARDS_VERSION: u8 = 5;

/// The entry version of the actions of rules 4. Every build that supports those rules reads it.
pub const LIMITS_VERSION: u8 = 6;

/// The entry version of the actions and entries of rules 5. Every build that supports those rules reads it.
pub const RULES_5_VERSION: u8 = 7;

/// The entry version of [`Action::ReplaceContract`]. All members must support it before the first one is
/// proposed.
pub const REPLACEMENT_VERSION: u8 = 8;

/// The entry version of [`Action::SealEpochs`]. The switch to compact archive tables has it too.
pub(crate) const EPOCH_RANGE_VERSION: u8 = 9;

impl From<AssetUpsert> for Action {
    fn from(item: AssetUpsert) -> Action {
        let asset = item.asset;
        let kind = item.kind;
        let rule = item.rule;
        let metadata = item.metadata;
        match item.valid_from {
            None => Action::UpsertAsset {
                asset,
                kind,
                rule,
                metadata,
            },
            Some(valid_from) => Action::UpsertAssetFrom {
                asset,
                kind,
                rule,
                metadata,
                valid_from,
            },
        }
    }
}

impl From<NewContract> for Action {
    fn from(item: NewContract) -> Action {
        Action::AddContract {
            terms: item.terms,
            status: item.status,
            priority: item.priority,
        }
    }
}

impl Action {
    /// The items of an asset or contract batch, each as the single action with the same effect. Other actions
    /// have none.
    pub fn items(&self) -> impl Iterator<Item = Action> {
        let (assets, contracts): (&[AssetUpsert], &[NewContract]) = match self {
            Action::UpsertAssets { assets } => (assets, &[]),
            Action::AddContracts { contracts } => (&[], contracts),
            _ => (&[], &[]),
        };
        let assets = assets.iter().cloned().map(Action::from);
        assets.chain(contracts.iter().cloned().map(Action::from))
    }

    /// For a proposal or a confirmation, the action that changes the contract in the same way.
    pub fn contract_effect(&self) -> Option<Action> {
        match self {
            Action::ProposeContract { terms, priority, .. } => Some(Action::AddContract {
                terms: terms.clone(),
                status: Status::Proposed,
                priority: *priority,
            }),
            Action::ConfirmContract { contract, .. } => Some(Action::ChangeContract {
                contract: contract.clone(),
                change: Change::Confirm,
            }),
            _ => None,
        }
    }

    /// The epochs that an [`Action::SealEpoch`] or [`Action::SealEpochs`] names. Other actions have none.
    pub fn epochs_to_seal(&self) -> impl Iterator<Item = Epoch> + use<> {
        let range = match self {
            Action::SealEpoch { epoch, .. } => Some(EpochRange::of(*epoch)),
            Action::SealEpochs { range } => Some(*range),
            _ => None,
        };
        range.into_iter().flat_map(EpochRange::epochs)
    }

    /// The digest of the action's canonical bytes, which identifies it while it is pending.
    pub fn digest(&self) -> Digest {
        digest_one(|out| self.write_preimage(out))
    }

    /// Writes the bytes that [`Action::digest`] hashes.
    pub(crate) fn write_preimage(&self, out: &mut Encoder) {
        write_domain("action", 1, out);
        self.encode(out);
    }
}

canonical_enum!(Action {
    0 => UpsertAsset { asset, kind, rule, metadata },
    1 => AddContract { terms, status, priority },
    2 => ChangeContract { contract, change },
    3 => SetMeritOrder { asset, contracts },
    4 => Settle { settlements },
    5 => Seal { asset, epoch },
    6 => Correct { asset, epoch },
    7 => SealEpoch { epoch, under },
    8 => SetAuditRule { asset, approvals, auditors },
    9 => Approve { asset, epoch },
    10 => RegisterNode { node, key, peer },
    11 => RevokeNode { node },
    12 => PromoteNode { node },
    13 => AddRoster { meters },
    14 => SettleRoster { batch },
    15 => UpsertAssetFrom { asset, kind, rule, metadata, valid_from },
    16 => ChangeContractFrom { contract, change, valid_from },
    17 => SetMeritOrderFrom { asset, contracts, valid_from },
    18 => SetTotals { totals },
    19 => KnowRules { node, rules },
    20 => AdoptRules { rules },
    21 => SetRosterTotals { batch },
    22 => UpdateReading { meter, time, reading, stage },
    23 => UpsertAssets { assets },
    24 => AddContracts { contracts },
    25 => ProposeContract { terms, priority, notice },
    26 => ConfirmContract { contract, terms },
    27 => Grant { grant },
    28 => Revoke { grant },
    29 => SetAdmins { admins },
    30 => ReplaceKey { old, new },
    31 => SetSealPolicy { policy },
    32 => Withdraw { action },
    33 => Endorse { voters, admins },
    34 => SetMeterDirection { meter, fed_in },
    35 => ExchangeMeter { meter, time, reading },
    36 => AllowValues { allowances },
    37 => Cosign { action },
    38 => Record { asset, record },
    39 => SetLimits { key, reset, limits },
    40 => OpenMarket { market, terms },
    41 => CloseMarket { market },
    42 => AdmitMembers { market, assets },
    43 => SetOrders { lists },
    44 => SuspendMembers { market, assets },
    45 => SetMarkedTotals { totals, flows },
    46 => ReplaceContract { replacement },
    47 => SealEpochs { range },
});
