//! How the API reports a refusal of the ledger: its message, its HTTP status and its further fields.

use axum::http::StatusCode;
use ledger::market::MarketRefusal;
use ledger::model::asset::MAX_METADATA;
use ledger::{ROOT, Refusal};
use serde_json::{Value, json};

/// The ledger's own message, with a hint where the API has one.
pub(super) fn refusal_message(refusal: &Refusal) -> String {
    match refusal {
        Refusal::RootHasNoRule {}
        | Refusal::RootIsNoMeter {}
        | Refusal::RootIsNoParty {}
        | Refusal::RootNotSealable {} => format!("{refusal}: `{}` balances all others", ROOT.as_str()),
        Refusal::InBatch { item, refusal } => {
            let hint = match **refusal {
                Refusal::ContractExists { .. } => ", in the ledger or earlier in the batch",
                _ => "",
            };
            format!(
                "item [{item}]: {}{hint}; no item was applied",
                refusal_message(refusal)
            )
        }
        Refusal::UnknownSigner {} => {
            format!(
                "{refusal}; sign with another key, or ask an admin to give this one a role with `access.grant`"
            )
        }
        _ => refusal.to_string(),
    }
}

/// The HTTP status of a refusal: 404 for a missing object, 403 for a signer without permission, 409 for a
/// conflict with the ledger's state.
pub(super) fn refusal_status(refusal: &Refusal) -> StatusCode {
    match refusal {
        Refusal::UnknownAsset { .. }
        | Refusal::UnknownContract { .. }
        | Refusal::UnknownNode { .. }
        | Refusal::UnknownRoster { .. }
        | Refusal::UnknownGrant { .. }
        | Refusal::UnknownKey {}
        | Refusal::KeyWithoutLimits {}
        | Refusal::UnknownPending { .. }
        | Refusal::UnknownBlock { .. } => StatusCode::NOT_FOUND,
        Refusal::Market { refusal } if refusal.code() == "unknown_market" => StatusCode::NOT_FOUND,
        Refusal::NotAdmin {}
        | Refusal::NotAuditor { .. }
        | Refusal::UnknownSigner {}
        | Refusal::MissingRole { .. }
        | Refusal::NotAParty { .. }
        | Refusal::NeedsBothSides { .. }
        | Refusal::SignerRevoked {}
        | Refusal::BadSignature {} => StatusCode::FORBIDDEN,
        Refusal::InBatch { refusal, .. } if refusal_status(refusal) == StatusCode::FORBIDDEN => {
            StatusCode::FORBIDDEN
        }
        _ if refusal.retry_after_seconds().is_some() => StatusCode::TOO_MANY_REQUESTS,
        _ => StatusCode::CONFLICT,
    }
}

/// The parameter that a market's refusal is about.
fn market_field(refusal: &MarketRefusal) -> Option<&str> {
    match refusal {
        MarketRefusal::UnknownMarket { .. } | MarketRefusal::AssetExists { .. } => Some("marketId"),
        MarketRefusal::NotAdmitted { .. } | MarketRefusal::Suspended { .. } => Some("assetId"),
        MarketRefusal::MarketClosed { .. }
        | MarketRefusal::GateClosed { .. }
        | MarketRefusal::BeyondHorizon { .. } => Some("epoch"),
        MarketRefusal::StaleRevision { .. } => Some("revision"),
        other => other.field(),
    }
}

/// The fields that identify a refusal's subject.
pub(super) fn refusal_data(refusal: &Refusal) -> Value {
    match refusal {
        Refusal::MissingRole { role, scope } | Refusal::UnknownGrant { role, scope } => {
            json!({ "role": role.as_str(), "scope": scope.to_string() })
        }
        Refusal::UnknownAsset { asset } | Refusal::SameParty { asset } | Refusal::NotAuditor { asset } => {
            json!({ "assetId": asset })
        }
        Refusal::UnknownContract { contract }
        | Refusal::ContractExists { contract }
        | Refusal::TermsDiffer { contract }
        | Refusal::ProposalLapsed { contract }
        | Refusal::NoSinglePool { contract }
        | Refusal::ContractTooLarge { contract }
        | Refusal::ForeignId { contract, .. }
        | Refusal::RepeatedContract { contract } => json!({ "contractId": contract }),
        Refusal::NotAParty { contract } => json!({ "role": "operator", "contractId": contract }),
        Refusal::NeedsBothSides { contract, other } => json!({ "contractId": contract, "assetId": other }),
        Refusal::Market { refusal } => {
            market_field(refusal).map_or(json!({}), |field| json!({ "field": field }))
        }
        Refusal::CoveredByTotals {
            meter, first, last, ..
        } => json!({ "meterId": meter, "first": first, "last": last }),
        Refusal::CoveredByReadings { meter, epoch, .. } | Refusal::ReadingUnfinished { meter, epoch } => {
            json!({ "meterId": meter, "epoch": epoch })
        }
        Refusal::UnknownRoster { roster } => json!({ "roster": roster }),
        Refusal::RulesGoForward { rules } => json!({ "rules": rules }),
        Refusal::RulesUnknownTo { rules, nodes } => json!({ "rules": rules, "nodes": nodes }),
        Refusal::RulesTooOld { needed } => json!({ "needed": needed }),
        Refusal::BeyondHorizon { epoch, last } => json!({ "epoch": epoch, "last": last }),
        Refusal::OverBudget { used, needed, budget } | Refusal::AwaitingSeals { used, needed, budget } => {
            json!({ "used": used, "needed": needed, "budget": budget })
        }
        Refusal::RuleCycle { asset, through } => json!({ "assetId": asset, "through": through }),
        Refusal::ContractStatus { contract, status } => json!({ "contractId": contract, "status": status }),
        Refusal::ContractChanged { contract, newest } => json!({ "contractId": contract, "newest": newest }),
        Refusal::ContractEnded { contract, epoch }
        | Refusal::LaterChange { contract, epoch }
        | Refusal::PoolSplit { contract, epoch }
        | Refusal::SharesExceeded { contract, epoch } => {
            json!({ "contractId": contract, "epoch": epoch })
        }
        Refusal::ForeignContract { contract, asset } => json!({ "contractId": contract, "assetId": asset }),
        Refusal::OutOfRange { figure } => json!({ "figure": figure }),
        Refusal::NothingToSeal { asset, epoch }
        | Refusal::NotSealed { asset, epoch }
        | Refusal::NothingLate { asset, epoch } => json!({ "assetId": asset, "epoch": epoch }),
        Refusal::AlreadySealed { seal, digest } => json!({
            "assetId": seal.asset, "epoch": seal.epoch,
            "seal": { "assetId": seal.asset, "epoch": seal.epoch, "version": seal.version, "digest": digest },
        }),
        Refusal::DownstreamOpen { asset, epoch, assets } => {
            json!({ "assetId": asset, "epoch": epoch, "assets": assets })
        }
        Refusal::ApprovalMissing {
            asset,
            epoch,
            have,
            want,
        } => {
            json!({ "assetId": asset, "epoch": epoch, "have": have, "want": want })
        }
        Refusal::MetadataTooLarge { bytes } => json!({ "bytes": bytes, "limit": MAX_METADATA }),
        Refusal::AuditRuleUnsatisfiable { approvals, auditors } => {
            json!({ "field": "approvals", "approvals": approvals, "auditors": auditors })
        }
        Refusal::UnknownNode { node } | Refusal::KeyRevoked { node } => json!({ "node": node }),
        Refusal::Expired { not_after, .. } | Refusal::NotAfterTooFar { not_after, .. } => {
            json!({ "not_after": not_after })
        }
        Refusal::InBatch { item, refusal } => {
            let mut data = refusal_data(refusal);
            data["field"] = json!(item_path(*item, refusal));
            data
        }
        _ => json!({}),
    }
}

/// The path of a batch's refused item, down to the field if the refusal names one.
fn item_path(item: u32, refusal: &Refusal) -> String {
    let field = match refusal {
        Refusal::RuleCycle { .. } | Refusal::RootHasNoRule {} => Some("balancerule"),
        Refusal::ContractExists { .. } => Some("contractId"),
        Refusal::SameParty { .. } => Some("partnerId"),
        Refusal::SharesExceeded { .. } => Some("share"),
        Refusal::OutOfRange { figure } => Some(figure.as_str()),
        Refusal::Market { refusal } => market_field(refusal),
        _ => None,
    };
    match field {
        Some(field) => format!("[{item}].{field}"),
        None => format!("[{item}]"),
    }
}
