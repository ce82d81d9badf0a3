//! The actions that change grants, admins, keys, limits and the sealing policy.

use std::collections::{BTreeMap, BTreeSet};

use ledger::{Action, Grant, Limit, PublicKey, Role, SealPolicy};

use crate::input::parse::{self, LAST_EPOCH, public_key, whole, word};
use crate::input::{Input, InputError};

fn read_grant(input: &Input) -> Result<Grant, InputError> {
    Ok(Grant {
        key: input.params.required("key", public_key)?,
        role: input.params.required("role", word(Role::ALL, Role::as_str))?,
        scope: input.params.required("scope", parse::scope)?,
    })
}

/// The action of `access.grant`.
pub fn grant(input: &Input) -> Result<Action, InputError> {
    read_grant(input).map(|grant| Action::Grant { grant })
}

/// The action of `access.revoke`.
pub fn revoke(input: &Input) -> Result<Action, InputError> {
    read_grant(input).map(|grant| Action::Revoke { grant })
}

/// The action of `access.setAdmins`.
pub fn set_admins(input: &Input) -> Result<Action, InputError> {
    let keys = parse::list(
        "a list of Ed25519 public keys, in hexadecimal or base64url",
        public_key,
    );
    let listed = input.params.required("admins", keys)?;
    let admins: BTreeSet<PublicKey> = listed.iter().copied().collect();
    // A repeated key would lower the threshold unnoticed.
    if admins.is_empty() || admins.len() < listed.len() {
        return Err(input
            .params
            .invalid("admins", "at least one key, and each only once"));
    }
    Ok(Action::SetAdmins { admins })
}

/// The action of `access.replaceKey`.
pub fn replace_key(input: &Input) -> Result<Action, InputError> {
    let old = input.params.required("old", public_key)?;
    // Refuse the string `undefined` here: treating it as absent would permanently revoke the key without a
    // successor.
    let new = match input.params.optional("new", |_| Ok(()))? {
        Some(()) => Some(input.params.required("new", public_key)?),
        None => None,
    };
    Ok(Action::ReplaceKey { old, new })
}

/// The action of `access.setSealPolicy`.
pub fn set_policy(input: &Input) -> Result<Action, InputError> {
    let epochs = |name| {
        input
            .params
            .required(name, whole(0, LAST_EPOCH))
            .map(i64::unsigned_abs)
    };
    let policy = SealPolicy {
        auto: input.params.required("auto", parse::flag)?,
        grace_epochs: epochs("grace_epochs")?,
        correction_epochs: epochs("correction_epochs")?,
    };
    Ok(Action::SetSealPolicy { policy })
}

/// The action of `access.withdraw`.
pub fn withdraw(input: &Input) -> Result<Action, InputError> {
    let action = input.params.required("digest", parse::digest)?;
    Ok(Action::Withdraw { action })
}

/// The action of `access.setLimits`.
pub fn set_limits(input: &Input) -> Result<Action, InputError> {
    let params = &input.params;
    // Refuse the string `undefined` here: treating it as absent would change the limits of all keys.
    let key = match params.optional("key", |_| Ok(()))? {
        Some(()) => Some(params.required("key", public_key)?),
        None => None,
    };
    let reset = params.optional("reset", parse::flag)?.unwrap_or(false);
    let mut limits = BTreeMap::new();
    for &limit in Limit::ALL {
        let (min, max) = limit.range().into_inner();
        let value = params.optional(limit.as_str(), whole(min.cast_signed(), max.cast_signed()))?;
        limits.extend(value.map(|value| (limit, value.unsigned_abs())));
    }
    if limits.is_empty() && !reset {
        return Err(params.invalid("reset", "true, or at least one limit such as `memory_bytes`"));
    }
    Ok(Action::SetLimits { key, reset, limits })
}
