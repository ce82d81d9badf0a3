//! Names a signed action for the node's log.

use ledger::Action;
use ledger::model::contract::Change;

/// The API's name for an action, or one in the same style if it has no route. Single meter values and batches
/// are one action.
pub(crate) fn of(action: &Action) -> &'static str {
    match action {
        Action::UpsertAsset { .. } | Action::UpsertAssetFrom { .. } => "asset.upsert",
        Action::UpsertAssets { .. } => "asset.upsertMany",
        Action::AddRoster { .. } => "balancing.addRoster",
        Action::Settle { .. } | Action::SettleRoster { .. } => "balancing.addSettlements",
        Action::SetTotals { .. } | Action::SetRosterTotals { .. } | Action::SetMarkedTotals { .. } => {
            "balancing.setSettlements"
        }
        Action::Seal { .. } => "balancing.seal",
        Action::Correct { .. } => "balancing.correct",
        Action::SealEpoch { .. } => "balancing.sealEpoch",
        Action::SealEpochs { .. } => "balancing.sealEpochs",
        Action::UpdateReading { .. } => "metering.updateReading",
        Action::SetMeterDirection { .. } => "metering.setDirection",
        Action::ExchangeMeter { .. } => "metering.exchange",
        Action::AddContract { .. } => "contract.add",
        Action::AddContracts { .. } => "contract.addMany",
        Action::ProposeContract { .. } => "contract.propose",
        Action::ConfirmContract { .. } => "contract.confirm",
        Action::ReplaceContract { .. } => "contract.replace",
        Action::ChangeContract { change, .. } | Action::ChangeContractFrom { change, .. } => match change {
            Change::Confirm => "contract.confirm",
            Change::Suspend => "contract.suspend",
            Change::Activate => "contract.activate",
            Change::Cancel => "contract.cancel",
        },
        Action::SetMeritOrder { .. } | Action::SetMeritOrderFrom { .. } => "meritorder.set",
        Action::SetAuditRule { .. } => "audit.setRule",
        Action::Approve { .. } => "audit.approve",
        Action::RegisterNode { .. } => "cluster.registerNode",
        Action::PromoteNode { .. } => "cluster.promoteNode",
        Action::RevokeNode { .. } => "cluster.revokeNode",
        Action::KnowRules { .. } => "cluster.knowRules",
        Action::AdoptRules { .. } => "cluster.adoptRules",
        Action::Endorse { .. } => "cluster.endorse",
        Action::Grant { .. } => "access.grant",
        Action::Revoke { .. } => "access.revoke",
        Action::SetAdmins { .. } => "access.setAdmins",
        Action::ReplaceKey { .. } => "access.replaceKey",
        Action::SetSealPolicy { .. } => "access.setSealPolicy",
        Action::SetLimits { .. } => "access.setLimits",
        Action::Withdraw { .. } => "access.withdraw",
        Action::AllowValues { .. } => "access.allowValues",
        Action::Cosign { .. } => "access.cosign",
        Action::Record { .. } => "community.record",
        Action::OpenMarket { .. } => "market.open",
        Action::CloseMarket { .. } => "market.close",
        Action::AdmitMembers { .. } => "market.admit",
        Action::SuspendMembers { .. } => "market.suspend",
        Action::SetOrders { .. } => "market.setOrders",
    }
}
