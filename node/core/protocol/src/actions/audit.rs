//! The actions that set audit rules and approve seals.

use ledger::{Action, PublicKey};

use crate::input::parse::{self, list, public_key, whole};
use crate::input::{Input, InputError};

/// The expected form of the parameter `auditors`.
pub const AUDITORS: &str = "a list of Ed25519 public keys, in hexadecimal or base64url";

/// Builds the action that sets an audit rule. The request must name the auditors unless there is a `default`.
pub fn rule(input: &Input, default: Option<Vec<PublicKey>>) -> Result<Action, InputError> {
    let keys = list(AUDITORS, public_key);
    let auditors = match input.params.optional("auditors", &keys)?.or(default) {
        Some(auditors) => auditors,
        None => input.params.required("auditors", &keys)?,
    };
    Ok(Action::SetAuditRule {
        asset: input.params.required("assetId", parse::asset)?,
        approvals: u32::try_from(input.params.required("approvals", whole(0, 1000))?).unwrap_or(u32::MAX),
        auditors: auditors.into_iter().collect(),
    })
}

/// The action of `audit.approve`.
pub fn approve(input: &Input) -> Result<Action, InputError> {
    let (asset, epoch) = input.params.asset_and_epoch()?;
    Ok(Action::Approve { asset, epoch })
}
