//! The properties of each action, in tables without a wildcard, so that a new action doesn't compile until it
//! has its rows.

use crate::log::action::{
    ACCESS_VERSION, Action, BATCH_VERSION, EPOCH_RANGE_VERSION, LIMITS_VERSION, REPLACEMENT_VERSION,
    RULES_5_VERSION, SAFEGUARDS_VERSION,
};
use crate::model::contract::{Delivery, LAST_PRIORITY, POOL_PRIORITY};
use crate::model::record::Record;

/// One row of the table.
struct Properties {
    /// The lowest version of a log entry that can hold the action.
    version: u8,
    /// The oldest rules that accept the action. The items of a batch may need newer ones.
    rules: u32,
    /// Whether the action books meter values.
    books_values: bool,
}

impl Action {
    #[deny(clippy::wildcard_enum_match_arm)]
    fn properties(&self) -> Properties {
        let (version, rules, books_values) = match self {
            Action::Settle { .. } | Action::SettleRoster { .. } => (1, 1, true),
            Action::UpsertAsset { .. }
            | Action::ChangeContract { .. }
            | Action::SetMeritOrder { .. }
            | Action::AddRoster { .. }
            | Action::Seal { .. }
            | Action::Correct { .. }
            | Action::SealEpoch { .. }
            | Action::SetAuditRule { .. }
            | Action::Approve { .. }
            | Action::RegisterNode { .. }
            | Action::PromoteNode { .. }
            | Action::RevokeNode { .. } => (1, 1, false),
            Action::AddContract { terms, .. } => match terms.delivery {
                Delivery::Shared { .. } => (2, 2, false),
                Delivery::AsAvailable | Delivery::Matched | Delivery::Firm => (1, 1, false),
            },
            Action::KnowRules { .. } | Action::AdoptRules { .. } => (2, 1, false),
            Action::SetTotals { .. } | Action::SetRosterTotals { .. } | Action::UpdateReading { .. } => {
                (2, 2, true)
            }
            Action::SetMarkedTotals { .. } => (RULES_5_VERSION, 5, true),
            Action::UpsertAssetFrom { .. }
            | Action::ChangeContractFrom { .. }
            | Action::SetMeritOrderFrom { .. } => (2, 2, false),
            Action::UpsertAssets { .. } | Action::AddContracts { .. } => (BATCH_VERSION, 1, false),
            Action::Endorse { .. } => (ACCESS_VERSION, 1, false),
            Action::ProposeContract { .. }
            | Action::ConfirmContract { .. }
            | Action::Grant { .. }
            | Action::Revoke { .. }
            | Action::SetAdmins { .. }
            | Action::ReplaceKey { .. }
            | Action::SetSealPolicy { .. }
            | Action::Withdraw { .. } => (ACCESS_VERSION, 2, false),
            Action::SetMeterDirection { .. }
            | Action::ExchangeMeter { .. }
            | Action::AllowValues { .. }
            | Action::Record { .. }
            | Action::Cosign { .. } => (SAFEGUARDS_VERSION, 3, false),
            Action::SetLimits { .. }
            | Action::OpenMarket { .. }
            | Action::CloseMarket { .. }
            | Action::AdmitMembers { .. }
            | Action::SetOrders { .. } => (LIMITS_VERSION, 4, false),
            Action::SuspendMembers { .. } => (RULES_5_VERSION, 5, false),
            Action::ReplaceContract { .. } => (REPLACEMENT_VERSION, 3, false),
            Action::SealEpochs { .. } => (EPOCH_RANGE_VERSION, 1, false),
        };
        Properties {
            version,
            rules,
            books_values,
        }
    }

    /// The lowest version of a log entry that can hold the action.
    pub fn version(&self) -> u8 {
        self.properties().version
    }

    /// Whether the action books meter values, which reopen an epoch that was archived.
    pub fn books_values(&self) -> bool {
        self.properties().books_values
    }

    /// Whether the action contains meter values or their sums.
    pub fn has_values(&self) -> bool {
        self.books_values() || matches!(self, Action::AllowValues { .. })
    }

    /// Whether the action adds data that sealing, billing, ending a contract and administration can do
    /// without.
    #[deny(clippy::wildcard_enum_match_arm)]
    pub fn adds_data(&self) -> bool {
        match self {
            // An empty list cancels a market member's orders, which must always be possible.
            Action::SetOrders { lists } => lists.iter().any(|list| !list.orders.is_empty()),
            Action::Record { record, .. } => matches!(record, Record::Document { .. }),
            Action::Settle { .. }
            | Action::SettleRoster { .. }
            | Action::SetTotals { .. }
            | Action::SetRosterTotals { .. }
            | Action::UpdateReading { .. }
            | Action::SetMarkedTotals { .. }
            | Action::AllowValues { .. }
            | Action::UpsertAsset { .. }
            | Action::UpsertAssetFrom { .. }
            | Action::UpsertAssets { .. }
            | Action::AddContract { .. }
            | Action::AddContracts { .. }
            | Action::ProposeContract { .. }
            | Action::ReplaceContract { .. }
            | Action::SetMeritOrder { .. }
            | Action::SetMeritOrderFrom { .. }
            | Action::AddRoster { .. }
            | Action::OpenMarket { .. }
            | Action::AdmitMembers { .. } => true,
            Action::ChangeContract { .. }
            | Action::Seal { .. }
            | Action::Correct { .. }
            | Action::SealEpoch { .. }
            | Action::SealEpochs { .. }
            | Action::SetAuditRule { .. }
            | Action::Approve { .. }
            | Action::RegisterNode { .. }
            | Action::PromoteNode { .. }
            | Action::RevokeNode { .. }
            | Action::KnowRules { .. }
            | Action::AdoptRules { .. }
            | Action::ChangeContractFrom { .. }
            | Action::Endorse { .. }
            | Action::ConfirmContract { .. }
            | Action::Grant { .. }
            | Action::Revoke { .. }
            | Action::SetAdmins { .. }
            | Action::ReplaceKey { .. }
            | Action::SetSealPolicy { .. }
            | Action::Withdraw { .. }
            | Action::SetMeterDirection { .. }
            | Action::ExchangeMeter { .. }
            | Action::Cosign { .. }
            | Action::SetLimits { .. }
            | Action::CloseMarket { .. }
            | Action::SuspendMembers { .. } => false,
        }
    }

    /// Whether the action creates a contract with [`LAST_PRIORITY`].
    pub fn ranks_last(&self) -> bool {
        match self {
            Action::AddContract { priority, .. } | Action::ProposeContract { priority, .. } => {
                *priority == LAST_PRIORITY
            }
            Action::AddContracts { contracts } => contracts.iter().any(|item| item.priority == LAST_PRIORITY),
            _ => false,
        }
    }

    /// Whether the action creates one contract, with [`POOL_PRIORITY`].
    pub fn joins_pool(&self) -> bool {
        matches!(
            self,
            Action::AddContract { priority, .. } | Action::ProposeContract { priority, .. }
                if *priority == POOL_PRIORITY
        )
    }

    /// The oldest rules that accept this kind of action.
    pub(crate) fn oldest_rules(&self) -> u32 {
        self.properties().rules
    }

    /// Whether the action is refused under rules 1.
    pub(crate) fn needs_rules_2(&self) -> bool {
        self.properties().rules > 1 || self.items().any(|item| item.needs_rules_2())
    }
}
