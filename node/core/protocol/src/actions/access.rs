//! The actions that change grants, admins, keys, limits and the sealing policy.

use std::collections::{BTreeMap, BTreeSet};

use ledger::{Action, Grant, Limit, PublicKey, Role, SealPolicy};

use crate::input::field::Optional;
use crate::input::parse::{self, LAST_EPOCH, public_key, whole, word};
use crate::input::{Input, InputError, Params};
use crate::request::access::{self as request, ReplaceKey, SetAdmins, SetLimits, SetSealPolicy, Withdraw};

/// Reads the parameters that `access.grant` and `access.revoke` share.
fn read_grant(params: &Params) -> Result<Grant, InputError> {
    let fields = request::Grant::FIELDS;
    Ok(Grant {
        key: fields.key.read(params, public_key)?,
        role: fields.role.read(params, word(Role::ALL, Role::as_str))?,
        scope: fields.scope.read(params, parse::scope)?,
    })
}

/// The action of `access.grant`.
pub fn grant(input: &Input) -> Result<Action, InputError> {
    read_grant(&input.params).map(|grant| Action::Grant { grant })
}

/// The action of `access.revoke`.
pub fn revoke(input: &Input) -> Result<Action, InputError> {
    read_grant(&input.params).map(|grant| Action::Revoke { grant })
}

/// The action of `access.setAdmins`.
pub fn set_admins(input: &Input) -> Result<Action, InputError> {
    const KEYS: &str = "a list of Ed25519 public keys, in hexadecimal or base64url";
    let params = &input.params;
    let field = SetAdmins::FIELDS.admins;

    let listed = field.read(params, parse::list(KEYS, public_key))?;
    let admins: BTreeSet<PublicKey> = listed.iter().copied().collect();

    // A repeated key would lower the threshold unnoticed.
    if admins.is_empty() || admins.len() < listed.len() {
        return Err(field.invalid(params, "at least one key, and each only once"));
    }
    Ok(Action::SetAdmins { admins })
}

/// The action of `access.replaceKey`.
pub fn replace_key(input: &Input) -> Result<Action, InputError> {
    let params = &input.params;
    let fields = ReplaceKey::FIELDS;

    let old = fields.old.read(params, public_key)?;
    // Treating `undefined` as absent would permanently revoke the key without a successor.
    let new = fields.successor.read_strictly(params, public_key)?;
    Ok(Action::ReplaceKey { old, new })
}

/// The action of `access.setSealPolicy`.
pub fn set_policy(input: &Input) -> Result<Action, InputError> {
    let params = &input.params;
    let fields = SetSealPolicy::FIELDS;
    let epochs = whole(0, LAST_EPOCH);

    let policy = SealPolicy {
        auto: fields.auto.read(params, parse::flag)?,
        grace_epochs: fields.grace_epochs.read(params, &epochs)?.unsigned_abs(),
        correction_epochs: fields.correction_epochs.read(params, &epochs)?.unsigned_abs(),
    };
    Ok(Action::SetSealPolicy { policy })
}

/// The action of `access.withdraw`.
pub fn withdraw(input: &Input) -> Result<Action, InputError> {
    let action = Withdraw::FIELDS.digest.read(&input.params, parse::digest)?;
    Ok(Action::Withdraw { action })
}

/// The action of `access.setLimits`.
pub fn set_limits(input: &Input) -> Result<Action, InputError> {
    let params = &input.params;
    let fields = SetLimits::FIELDS;

    // Treating `undefined` as absent would change the limits of all keys.
    let key = fields.key.read_strictly(params, public_key)?;
    let reset = fields.reset.read(params, parse::flag)?.unwrap_or(false);

    let mut limits = BTreeMap::new();
    for &limit in Limit::ALL {
        let (min, max) = limit.range().into_inner();
        let allowed = whole(min.cast_signed(), max.cast_signed());
        if let Some(value) = field_of(limit).read(params, allowed)? {
            limits.insert(limit, value.unsigned_abs());
        }
    }

    if limits.is_empty() && !reset {
        let expected = "true, or at least one limit such as `memory_bytes`";
        return Err(fields.reset.invalid(params, expected));
    }
    Ok(Action::SetLimits { key, reset, limits })
}

/// The parameter of `access.setLimits` that sets a limit.
fn field_of(limit: Limit) -> Optional {
    let fields = SetLimits::FIELDS;
    match limit {
        Limit::BytesPerSecond => fields.bytes_per_second,
        Limit::HorizonEpochs => fields.horizon_epochs,
        Limit::MemoryBytes => fields.memory_bytes,
        Limit::OutcomeBytes => fields.outcome_bytes,
        Limit::RequestsPerSecond => fields.requests_per_second,
    }
}
