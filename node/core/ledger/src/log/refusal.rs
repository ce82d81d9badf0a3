//! Refusals: the reasons for which an action is rejected, one variant each. A refused action changes nothing.

use causes::Command;
use formatting::list;

use super::remedies;
use crate::base::canonical::canonical_enum;
use crate::base::id::NodeId;
use crate::base::units::{Epoch, Timestamp, Wh};
use crate::crypto::digest::Digest;
use crate::market::MarketRefusal;
use crate::model::asset::{AssetId, Assets, Handle};
use crate::model::contract::ppa::Contracts;
use crate::model::contract::{ContractId, Status};
use crate::model::flow::Flow;
use crate::model::role::{Role, Scope};
use crate::model::roster::RosterId;
use crate::model::seal::SealRef;
use crate::model::statement::Label;
use std::sync::Arc;

/// The reason why an action was refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "self-explanatory fields")]
pub enum Refusal {
    /// The asset doesn't exist.
    #[error("asset `{asset}` is unknown")]
    UnknownAsset { asset: AssetId },
    /// The contract doesn't exist.
    #[error("contract `{contract}` is unknown")]
    UnknownContract { contract: ContractId },
    /// The rule would make an asset its own upstream.
    #[error("the rule of `{asset}` would close a cycle through `{through}`")]
    RuleCycle {
        /// The asset whose rule was to be set.
        asset: AssetId,
        /// The upstream that closes the cycle.
        through: AssetId,
    },
    /// The root has no rule.
    #[error("the root has no balancing rule")]
    RootHasNoRule {},
    /// The root reports no settlements.
    #[error("the root can't be a meter")]
    RootIsNoMeter {},
    /// The root can't be a party to a contract.
    #[error("the root can't be a party to a contract")]
    RootIsNoParty {},
    /// The root is never sealed.
    #[error("the root can't be sealed")]
    RootNotSealable {},
    /// A contract with this id already exists.
    #[error("contract `{contract}` already exists")]
    ContractExists { contract: ContractId },
    /// The owner and the partner are the same asset.
    #[error("`{asset}` can't have a contract with itself")]
    SameParty { asset: AssetId },
    /// The contract's status doesn't allow the change.
    #[error("contract `{contract}` is {status}")]
    ContractStatus { contract: ContractId, status: Status },
    /// The contract belongs to another asset.
    #[error("contract `{contract}` does not belong to `{asset}`")]
    ForeignContract {
        contract: ContractId,
        /// The asset whose merit order was to be set.
        asset: AssetId,
    },
    /// A contract is listed twice in a merit order.
    #[error("contract `{contract}` is listed twice")]
    RepeatedContract { contract: ContractId },
    /// A value is out of range.
    #[error("{figure} is out of range")]
    OutOfRange { figure: String },
    /// The journal is empty.
    #[error("`{asset}` has no statements in epoch {epoch}")]
    NothingToSeal { asset: AssetId, epoch: Epoch },
    /// The journal is already sealed.
    #[error("{seal} already exists, digest {digest}")]
    AlreadySealed {
        /// The newest seal.
        seal: SealRef,
        digest: Digest,
    },
    /// Downstream assets have unsealed statements.
    #[error("downstream of `{asset}` epoch {epoch} is still open: {}", list(assets))]
    DownstreamOpen {
        /// The asset to be sealed.
        asset: AssetId,
        epoch: Epoch,
        /// Up to 16 of the open assets, in id order.
        assets: Vec<AssetId>,
    },
    /// An audit rule requires more approvals.
    #[error("`{asset}` epoch {epoch} has {have} of {want} approvals")]
    ApprovalMissing {
        /// The asset to be sealed.
        asset: AssetId,
        epoch: Epoch,
        /// The number of valid approvals.
        have: u32,
        /// The number of approvals required.
        want: u32,
    },
    /// There is no seal to correct.
    #[error("`{asset}` epoch {epoch} is not sealed")]
    NotSealed { asset: AssetId, epoch: Epoch },
    /// No statement was booked after the newest seal.
    #[error("`{asset}` epoch {epoch} has no late statements")]
    NothingLate { asset: AssetId, epoch: Epoch },
    /// An asset's metadata is too large.
    #[error("the metadata would take {bytes} bytes; at most 4096 are allowed")]
    MetadataTooLarge {
        /// The metadata's size in bytes, after merging.
        bytes: u64,
    },
    /// An audit rule requires more approvals than it names auditors.
    #[error("an audit rule can't require {approvals} approvals from {auditors} auditors")]
    AuditRuleUnsatisfiable { approvals: u32, auditors: u32 },
    /// The signer is not an auditor of this asset.
    #[error("the signer is not an auditor of `{asset}`")]
    NotAuditor {
        /// The asset whose seal was to be approved.
        asset: AssetId,
    },
    /// The node doesn't exist.
    #[error("node {node} is unknown")]
    UnknownNode { node: NodeId },
    /// A key was revoked or belongs to another node.
    #[error("the key can't be used: it is or was registered to another party, or was revoked")]
    KeyTaken {},
    /// Only an admin may do this.
    #[error("only an admin may do this; the admins appoint admins with `access.setAdmins`")]
    NotAdmin {},
    /// The signer's key is not registered.
    #[error("the signer is unknown to this cluster")]
    UnknownSigner {},
    /// The envelope's signature is not valid for its signer.
    #[error("the signature is invalid")]
    BadSignature {},
    /// The envelope has expired.
    #[error("the envelope expired at {not_after}; the ledger time is {now}")]
    Expired {
        /// The envelope's expiry time.
        not_after: Timestamp,
        /// The ledger's time.
        now: Timestamp,
    },
    /// The envelope's expiry is too far in the future.
    #[error("not_after is {not_after}, more than 15 minutes after {now}")]
    NotAfterTooFar {
        /// The envelope's expiry time.
        not_after: Timestamp,
        /// The ledger's time.
        now: Timestamp,
    },
    /// The nonce was used for another action.
    #[error("the nonce was used for another action")]
    NonceReused {},
    /// The log already has a genesis.
    #[error("the ledger already has a genesis")]
    GenesisExists {},
    /// The genesis is inconsistent.
    #[error("the genesis is invalid: {fault}")]
    GenesisInvalid { fault: String },
    /// The log must begin with a genesis.
    #[error("the ledger has no genesis yet")]
    NoGenesis {},
    /// The bytes can't be decoded as an entry.
    #[error("undecodable log entry: {fault}")]
    Undecodable { fault: String },
    /// The attested block doesn't exist.
    #[error("entry {index} produced no block")]
    UnknownBlock { index: u64 },
    /// The attested header differs from the ledger's: the nodes computed different results.
    #[error("node {node} signed {signed} for entry {index}, but the header is {header}")]
    HeaderDiffers {
        node: NodeId,
        /// The block's index.
        index: u64,
        signed: Digest,
        /// The digest of this ledger's header.
        header: Digest,
    },
    /// The attesting node was not a voter at that index, or had no key.
    #[error("node {node} was not a voter with a registered key at entry {index}")]
    NotAVoter { node: NodeId, index: u64 },
    /// The attestation was signed with a revoked key.
    #[error("the key of node {node} was revoked")]
    KeyRevoked { node: NodeId },
    /// The node has already attested this block.
    #[error("node {node} has already attested entry {index}")]
    AlreadyAttested {
        node: NodeId,
        /// The block's index.
        index: u64,
    },
    /// A removed node can't rejoin with the same id.
    #[error("node {node} was removed; a node id belongs to one disk, so use a new id")]
    NodeRemoved { node: NodeId },
    /// The roster doesn't exist.
    #[error("roster {roster} is unknown; register its list of meters first")]
    UnknownRoster { roster: RosterId },
    /// The rules version can't be downgraded.
    #[error("rules {rules} are in force; older rules can't be adopted")]
    RulesGoForward {
        /// The rules version in force.
        rules: u32,
    },
    /// Not every voter's build supports the rules.
    #[error(
        "nodes {} have not announced support for rules {rules}; upgrade them first",
        numbers(nodes)
    )]
    RulesUnknownTo {
        /// The requested rules version.
        rules: u32,
        /// The voters that have not announced support for it.
        nodes: Vec<NodeId>,
    },
    /// The action requires a later rules version.
    #[error("this needs rules {needed}; an admin adopts them with `cluster.adoptRules`")]
    RulesTooOld { needed: u32 },
    /// The allocation rejected the epoch's terms. No valid action causes this, so the ledger is damaged and
    /// nodes raise an alarm.
    #[error("the allocation of epoch {epoch} failed, so nothing was sealed: {fault}")]
    DealFailed {
        epoch: Epoch,
        /// A description of the error in the terms.
        fault: String,
    },
    /// The last voter can't be removed.
    #[error("node {node} is the last voter")]
    LastVoter { node: NodeId },
    /// An item of an asset or contract batch was refused, and with it the batch. It has the code of the
    /// item's refusal.
    #[error("item {item} of the batch: {refusal}")]
    InBatch {
        /// The position of the first refused item, from 0.
        item: u32,
        refusal: Arc<Refusal>,
    },
    /// The signer lacks a role.
    #[error(
        "this needs the role `{role}` on `{scope}`; {} can grant it with `access.grant`",
        role.grantors()
    )]
    MissingRole { role: Role, scope: Scope },
    /// The signer operates neither side of a contract. The sides are not disclosed.
    #[error(
        "this needs the role `operator` on a party of contract `{contract}`; the admins can grant it with `access.grant`"
    )]
    NotAParty { contract: ContractId },
    /// One side tried to make or confirm a contract alone.
    #[error(
        "contract `{contract}` needs both sides: one sends `contract.propose`, and the `operator` of `{other}` confirms its terms"
    )]
    NeedsBothSides {
        contract: ContractId,
        /// The side that the signer doesn't operate.
        other: AssetId,
    },
    /// The digest in a confirmation doesn't match the contract's terms.
    #[error("these are not the terms of contract `{contract}`; read them again with `contract.get`")]
    TermsDiffer { contract: ContractId },
    /// The signer's key was revoked.
    #[error("the signer's key was revoked; the admins can grant roles to a new key with `access.grant`")]
    SignerRevoked {},
    /// An operator tried to seal an epoch before its end.
    #[error("epoch {epoch} has not ended; the current epoch is {now}")]
    EpochNotEnded { epoch: Epoch, now: Epoch },
    /// A node tried to seal an epoch that the policy doesn't let it seal.
    #[error("epoch {epoch} is not due under the sealing policy")]
    NotDue { epoch: Epoch },
    /// There is no such grant to revoke.
    #[error("the key has no grant of `{role}` on exactly `{scope}`; `access.list` shows the grants")]
    UnknownGrant { role: Role, scope: Scope },
    /// The key to be replaced has no rights.
    #[error(
        "the key is no admin or gateway and has no grant; a node's key is replaced with `{}`",
        remedies::replace_node_key()
    )]
    UnknownKey {},
    /// Nobody would be left to administer the cluster.
    #[error("the cluster would have no admin left")]
    LastAdmin {},
    /// There is no signature to withdraw.
    #[error("the signer has not signed a pending action {action}")]
    UnknownPending { action: Digest },
    /// The signer has too many pending actions.
    #[error(
        "a key may have 256 pending actions with 16 MiB in all; withdraw some, or wait for the other signatures"
    )]
    TooManyPending {},
    /// The endorsed admins are not the current ones, or the voters are neither the current ones nor those of
    /// any block.
    #[error("these voters are not in force and never were at a block, or these are not the current admins")]
    NotInForce {},
    /// A proposal can no longer be confirmed.
    #[error(
        "the proposal `{contract}` has lapsed: it is older than 30 days, its key lost the role, or terms that it depends on changed; it must be proposed again under a new id"
    )]
    ProposalLapsed { contract: ContractId },
    /// A contract's id has another operator's prefix.
    #[error(
        "the id `{contract}` is reserved for the operator of `{scope}`; choose one under your own prefix, or under none"
    )]
    ForeignId { contract: ContractId, scope: Scope },
    /// A contract could make a seal's figures overflow.
    #[error(
        "contract `{contract}` is too large to seal; lower its `energy` or `price`. Per epoch, it may be worth 2^52 millionths; your firm contracts together may have that value and 2^40 Wh, and the as-available ones among your assets 2^50 Wh"
    )]
    ContractTooLarge { contract: ContractId },
    /// A meter's device can't be exchanged before its first reading.
    #[error("`{meter}` has no reading yet; send its first one with `metering.updateReading`")]
    NoReading { meter: AssetId },
    /// An exchange is dated before the last reading, or in the future.
    #[error("the `time` of an exchange must be between the last reading's, {earliest}, and a day from now")]
    ExchangeTime { earliest: Timestamp },
    /// Withdrawing the author's signature would not undo a deferred change.
    #[error(
        "this change applies from epoch {valid_from} on, whoever signs; to undo it, set the old terms again or cancel the new contract"
    )]
    AlreadyDeferred { valid_from: Epoch },
    /// A seller tried to confirm a buyer's proposal, which disclosed nothing of the seller's supply.
    #[error(
        "your supply for `{contract}` includes firm purchases from your own assets, which no meter needs to back; propose the contract yourself, so that the buyer is told"
    )]
    UndisclosedSupply { contract: ContractId },
    /// A document's version is not the next one.
    #[error(
        "the document's next version is {next}; somebody may have changed it meanwhile, so read it again"
    )]
    DocumentConflict { next: u32 },
    /// A billing run doesn't follow the newest one.
    #[error(
        "the next billing run is number {next} and must continue the last one; somebody may have billed this period meanwhile"
    )]
    RunConflict { next: u32 },
    /// A document was added between computing a run and recording it.
    #[error("terms or prices have changed since this billing run was computed; compute it again")]
    RunOutdated {},
    /// A run's signatures are invalid or too few.
    #[error("the billing run is not signed by a quorum of the current voters; compute it again")]
    RunUnconfirmed {},
    /// A key with roles named an epoch that is too far ahead.
    #[error(
        "epoch {epoch} is too far ahead: this key may book up to epoch {last}. Check the sender's clock and epoch length, or have the admins raise `horizon_epochs` with `access.setLimits`"
    )]
    BeyondHorizon { epoch: Epoch, last: Epoch },
    /// The action doesn't fit into its author's memory budget.
    #[error(
        "this needs {needed} bytes of the key's memory budget, of which {used} of {budget} are in use (see `access.limits`). Seal its open epochs (`{}`, or import with --seal), send less at once, or have the admins raise `memory_bytes` with `access.setLimits`",
        remedies::seal()
    )]
    OverBudget { used: u64, needed: u64, budget: u64 },
    /// The action will fit once the nodes have sealed the epochs that are due.
    #[error(
        "this needs {needed} bytes of the key's memory budget, of which {used} of {budget} are in use until the nodes have sealed its epochs; retry shortly. If this persists, look for held assets in `{}`, or have the admins raise `memory_bytes` with `access.setLimits`",
        remedies::status()
    )]
    AwaitingSeals { used: u64, needed: u64, budget: u64 },
    /// The signer's budget for outcomes is used up.
    #[error(
        "the outcomes kept for this key's retries fill its budget; retry in {seconds} s, use batches, or have the admins raise `outcome_bytes` with `access.setLimits`"
    )]
    TooManyOutcomes { seconds: u64 },
    /// Limits were to be set for a key that they don't apply to.
    #[error(
        "limits apply to keys with roles, and this key has no grant or needs none; `access.list` shows the grants"
    )]
    KeyWithoutLimits {},
    /// The rules of markets forbid the action.
    #[error("{refusal}")]
    Market { refusal: MarketRefusal },
    /// A reading spans epochs with marked totals of its direction.
    #[error(
        "`{meter}` already has imported or forwarded totals from epoch {first} to {last}, which this reading would bill again. To continue from this reading, run `{}`. That books nothing, so import any time before it that has no totals",
        remedies::continue_from(meter, *time, *reading)
    )]
    CoveredByTotals {
        meter: AssetId,
        first: Epoch,
        last: Epoch,
        /// The time of the refused reading.
        time: Timestamp,
        reading: Wh,
    },
    /// A marked total is for an epoch that readings of its direction have booked.
    #[error(
        "register readings (`metering.updateReading`) have already booked epoch {epoch} of `{meter}`, so this total would bill the same energy again. To replace them, import with `--replace-label {label}`, or first run `{}`, for each epoch that the reading was spread over",
        remedies::clear_readings(meter, *epoch, label, *flow)
    )]
    CoveredByReadings {
        meter: AssetId,
        epoch: Epoch,
        label: Label,
        flow: Flow,
    },
    /// A marked total is for the rest of a reading of which only some stages are booked.
    #[error(
        "a register reading of `{meter}` is only partly booked, and its rest may include epoch {epoch}. Send it again with `{}`, or give it up with `{}`",
        remedies::update_reading(),
        remedies::exchange()
    )]
    ReadingUnfinished { meter: AssetId, epoch: Epoch },
    /// A replacement names a version that is no longer the most recently created one.
    #[error(
        "`{contract}` was changed meanwhile, and its newest version is `{newest}`; check the terms with `contract.history`, and replace that version"
    )]
    ContractChanged {
        contract: ContractId,
        newest: ContractId,
    },
    /// A replacement would begin when its PPA has ended.
    #[error(
        "contract `{contract}` has ended by epoch {epoch}; choose an earlier `valid_from`, or add a new contract"
    )]
    ContractEnded { contract: ContractId, epoch: Epoch },
    /// A replacement would drop a version that begins later.
    #[error(
        "this would drop the version `{contract}`, which begins later, with epoch {epoch}; if that is meant, set `drop_later`"
    )]
    LaterChange { contract: ContractId, epoch: Epoch },
    /// A merit order, or a later end, would put a shared contract at another place than its pool.
    #[error(
        "this would split the pool of `{contract}` from epoch {epoch} on, so that its contracts no longer share; to take one out of the pool, end it and add another"
    )]
    PoolSplit { contract: ContractId, epoch: Epoch },
    /// A new contract asked for the place of its owner's pool, which has several, or the other kind of key.
    #[error(
        "`{contract}` has no single pool to join: while it runs, its owner's shared contracts must have one priority, and either all have a `share` or none, like it"
    )]
    NoSinglePool { contract: ContractId },
    /// The fixed shares of a pool would add up to more than 100 %.
    #[error(
        "with `{contract}`, the shares of its pool would add up to more than 100 % in epoch {epoch}; end another contract of the pool by then"
    )]
    SharesExceeded { contract: ContractId, epoch: Epoch },
}

canonical_enum!(Refusal {
    0 => UnknownAsset { asset },
    1 => UnknownContract { contract },
    2 => RuleCycle { asset, through },
    3 => RootHasNoRule {},
    4 => RootIsNoMeter {},
    5 => RootIsNoParty {},
    6 => RootNotSealable {},
    7 => ContractExists { contract },
    8 => SameParty { asset },
    9 => ContractStatus { contract, status },
    10 => ForeignContract { contract, asset },
    11 => RepeatedContract { contract },
    12 => OutOfRange { figure },
    13 => NothingToSeal { asset, epoch },
    14 => AlreadySealed { seal, digest },
    15 => DownstreamOpen { asset, epoch, assets },
    16 => ApprovalMissing { asset, epoch, have, want },
    17 => NotSealed { asset, epoch },
    18 => NothingLate { asset, epoch },
    19 => MetadataTooLarge { bytes },
    20 => AuditRuleUnsatisfiable { approvals, auditors },
    21 => NotAuditor { asset },
    22 => UnknownNode { node },
    23 => KeyTaken {},
    24 => NotAdmin {},
    25 => UnknownSigner {},
    26 => BadSignature {},
    27 => Expired { not_after, now },
    28 => NotAfterTooFar { not_after, now },
    29 => NonceReused {},
    30 => GenesisExists {},
    31 => GenesisInvalid { fault },
    32 => NoGenesis {},
    33 => Undecodable { fault },
    34 => UnknownBlock { index },
    35 => HeaderDiffers { node, index, signed, header },
    36 => NotAVoter { node, index },
    37 => KeyRevoked { node },
    38 => AlreadyAttested { node, index },
    39 => NodeRemoved { node },
    40 => LastVoter { node },
    41 => UnknownRoster { roster },
    42 => RulesGoForward { rules },
    43 => RulesUnknownTo { rules, nodes },
    44 => RulesTooOld { needed },
    45 => DealFailed { epoch, fault },
    46 => InBatch { item, refusal },
    47 => MissingRole { role, scope },
    48 => NotAParty { contract },
    49 => NeedsBothSides { contract, other },
    50 => TermsDiffer { contract },
    51 => SignerRevoked {},
    52 => EpochNotEnded { epoch, now },
    53 => NotDue { epoch },
    54 => UnknownGrant { role, scope },
    55 => UnknownKey {},
    56 => LastAdmin {},
    57 => UnknownPending { action },
    58 => TooManyPending {},
    59 => NotInForce {},
    60 => ProposalLapsed { contract },
    61 => ForeignId { contract, scope },
    62 => ContractTooLarge { contract },
    63 => NoReading { meter },
    64 => ExchangeTime { earliest },
    65 => AlreadyDeferred { valid_from },
    66 => UndisclosedSupply { contract },
    67 => DocumentConflict { next },
    68 => RunConflict { next },
    69 => RunOutdated {},
    70 => RunUnconfirmed {},
    71 => BeyondHorizon { epoch, last },
    72 => OverBudget { used, needed, budget },
    73 => AwaitingSeals { used, needed, budget },
    74 => TooManyOutcomes { seconds },
    75 => KeyWithoutLimits {},
    76 => Market { refusal },
    77 => CoveredByTotals { meter, first, last, time, reading },
    78 => CoveredByReadings { meter, epoch, label, flow },
    79 => ReadingUnfinished { meter, epoch },
    80 => ContractChanged { contract, newest },
    81 => ContractEnded { contract, epoch },
    82 => LaterChange { contract, epoch },
    83 => PoolSplit { contract, epoch },
    84 => NoSinglePool { contract },
    85 => SharesExceeded { contract, epoch },
});

impl Refusal {
    /// The commands that its message mentions.
    pub fn mentions(&self) -> Vec<Command> {
        match self {
            Refusal::UnknownKey {} => vec![remedies::replace_node_key()],
            Refusal::OverBudget { .. } => vec![remedies::seal()],
            Refusal::AwaitingSeals { .. } => vec![remedies::status()],
            Refusal::CoveredByTotals {
                meter, time, reading, ..
            } => vec![remedies::continue_from(meter, *time, *reading)],
            Refusal::CoveredByReadings {
                meter,
                epoch,
                label,
                flow,
            } => vec![remedies::clear_readings(meter, *epoch, label, *flow)],
            Refusal::ReadingUnfinished { .. } => vec![remedies::update_reading(), remedies::exchange()],
            Refusal::InBatch { refusal, .. } => refusal.mentions(),
            _ => Vec::new(),
        }
    }

    /// The error code used in the specification and the API.
    pub fn code(&self) -> &'static str {
        match self {
            Refusal::UnknownAsset { .. } => "unknown_asset",
            Refusal::UnknownContract { .. } => "unknown_contract",
            Refusal::RuleCycle { .. } => "rule_cycle",
            Refusal::RootHasNoRule {} => "root_has_no_rule",
            Refusal::RootIsNoMeter {} => "root_is_no_meter",
            Refusal::RootIsNoParty {} => "root_is_no_party",
            Refusal::RootNotSealable {} => "root_not_sealable",
            Refusal::ContractExists { .. } => "contract_exists",
            Refusal::SameParty { .. } => "same_party",
            Refusal::ContractStatus { .. } | Refusal::ContractEnded { .. } => "contract_status",
            Refusal::ContractChanged { .. } => "contract_changed",
            Refusal::LaterChange { .. } => "later_change",
            Refusal::PoolSplit { .. } | Refusal::NoSinglePool { .. } => "pool_split",
            Refusal::SharesExceeded { .. } => "shares_exceeded",
            Refusal::ForeignContract { .. } => "foreign_contract",
            Refusal::RepeatedContract { .. } => "repeated_contract",
            Refusal::OutOfRange { .. } | Refusal::ContractTooLarge { .. } | Refusal::ExchangeTime { .. } => {
                "out_of_range"
            }
            Refusal::NothingToSeal { .. } => "nothing_to_seal",
            Refusal::AlreadySealed { .. } => "already_sealed",
            Refusal::DownstreamOpen { .. } => "downstream_open",
            Refusal::ApprovalMissing { .. } => "approval_missing",
            Refusal::NotSealed { .. } => "not_sealed",
            Refusal::NothingLate { .. } => "nothing_late",
            Refusal::MetadataTooLarge { .. } => "metadata_too_large",
            Refusal::AuditRuleUnsatisfiable { .. } => "audit_rule_unsatisfiable",
            Refusal::NotAuditor { .. } => "not_auditor",
            Refusal::UnknownNode { .. } => "unknown_node",
            Refusal::KeyTaken {} => "key_taken",
            Refusal::NotAdmin {} => "not_admin",
            Refusal::UnknownSigner {} => "unknown_signer",
            Refusal::BadSignature {} => "bad_signature",
            Refusal::Expired { .. } => "expired",
            Refusal::NotAfterTooFar { .. } => "not_after_too_far",
            Refusal::NonceReused {} => "nonce_reused",
            Refusal::GenesisExists {} => "genesis_exists",
            Refusal::GenesisInvalid { .. } => "genesis_invalid",
            Refusal::NoGenesis {} => "no_genesis",
            Refusal::Undecodable { .. } => "undecodable",
            Refusal::UnknownBlock { .. } => "unknown_block",
            Refusal::HeaderDiffers { .. } => "header_differs",
            Refusal::NotAVoter { .. } => "not_a_voter",
            Refusal::KeyRevoked { .. } => "key_revoked",
            Refusal::AlreadyAttested { .. } => "already_attested",
            Refusal::NodeRemoved { .. } => "node_removed",
            Refusal::LastVoter { .. } => "last_voter",
            Refusal::UnknownRoster { .. } => "unknown_roster",
            Refusal::RulesGoForward { .. } => "rules_go_forward",
            Refusal::RulesUnknownTo { .. } => "rules_unknown_to",
            Refusal::RulesTooOld { .. } => "rules_too_old",
            Refusal::DealFailed { .. } => "deal_failed",
            Refusal::InBatch { refusal, .. } => refusal.code(),
            Refusal::Market { refusal } => refusal.code(),
            Refusal::MissingRole { .. } | Refusal::NotAParty { .. } => "missing_role",
            Refusal::NeedsBothSides { .. } => "needs_both_sides",
            Refusal::TermsDiffer { .. } => "terms_differ",
            Refusal::SignerRevoked {} => "signer_revoked",
            Refusal::EpochNotEnded { .. } => "epoch_not_ended",
            Refusal::NotDue { .. } => "not_due",
            Refusal::UnknownGrant { .. } => "unknown_grant",
            Refusal::UnknownKey {} | Refusal::KeyWithoutLimits {} => "unknown_key",
            Refusal::LastAdmin {} => "last_admin",
            Refusal::UnknownPending { .. } => "unknown_pending",
            Refusal::TooManyPending {} => "too_many_pending",
            Refusal::NotInForce {} => "not_in_force",
            Refusal::ProposalLapsed { .. } => "proposal_lapsed",
            Refusal::ForeignId { .. } => "foreign_id",
            Refusal::NoReading { .. } => "no_reading",
            Refusal::CoveredByTotals { .. } => "covered_by_totals",
            Refusal::CoveredByReadings { .. } | Refusal::ReadingUnfinished { .. } => "covered_by_readings",
            Refusal::AlreadyDeferred { .. } => "already_deferred",
            Refusal::UndisclosedSupply { .. } => "undisclosed_supply",
            Refusal::DocumentConflict { .. } | Refusal::RunConflict { .. } | Refusal::RunOutdated {} => {
                "record_conflict"
            }
            Refusal::RunUnconfirmed {} => "run_unconfirmed",
            Refusal::BeyondHorizon { .. } => "beyond_horizon",
            Refusal::OverBudget { .. } => "over_budget",
            Refusal::AwaitingSeals { .. } | Refusal::TooManyOutcomes { .. } => "budget_busy",
        }
    }

    /// Whether a key has reached its horizon or a budget. Such a refusal uses up no nonce.
    pub fn is_limit(&self) -> bool {
        matches!(self, Refusal::BeyondHorizon { .. } | Refusal::OverBudget { .. })
            || self.retry_after_seconds().is_some()
    }

    /// When to send the envelope again, if waiting cures the refusal.
    pub fn retry_after_seconds(&self) -> Option<u64> {
        match self {
            Refusal::AwaitingSeals { .. } => Some(1),
            Refusal::TooManyOutcomes { seconds } => Some(*seconds),
            _ => None,
        }
    }

    /// Wraps this refusal as that of the batch item at index `item`.
    pub(crate) fn of_item(self, item: u32) -> Refusal {
        let refusal = Arc::new(self);
        Refusal::InBatch { item, refusal }
    }

    /// Adds the position of a list of orders, unless it is the action's only one.
    pub(crate) fn of_list(self, position: u32, lists: usize) -> Refusal {
        if lists > 1 { self.of_item(position) } else { self }
    }
}

impl From<MarketRefusal> for Refusal {
    fn from(refusal: MarketRefusal) -> Refusal {
        Refusal::Market { refusal }
    }
}

impl Assets {
    /// The asset's handle, or a refusal if the asset is unknown.
    pub(crate) fn known(&self, id: &AssetId) -> Result<Handle, Refusal> {
        self.handle(id.as_str())
            .ok_or_else(|| Refusal::UnknownAsset { asset: id.clone() })
    }
}

impl Contracts {
    /// The number of the PPA that has a version with this id, or a refusal if there is none.
    pub(crate) fn known(&self, id: &ContractId) -> Result<u32, Refusal> {
        self.number(id.as_str())
            .map(|version| self.ppa_of(version))
            .ok_or_else(|| Refusal::UnknownContract { contract: id.clone() })
    }
}

fn numbers(nodes: &[NodeId]) -> String {
    nodes.iter().map(NodeId::to_string).collect::<Vec<_>>().join(", ")
}
