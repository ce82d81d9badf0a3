//! The limits of keys with roles: `access.setLimits` and `access.limits`.

use std::collections::{BTreeMap, BTreeSet};

use ledger::{Action, Ledger, Limit, PublicKey};
use protocol::response::books::write::Written;
use protocol::response::node::access::{KeyLimits, Limits, ListedKey, Usage};

use crate::api::http::paging::OFFSET;
use crate::api::http::parse::{self, public_key, whole};
use crate::api::http::spec::{ReadScope, limit_param, optional, schema};
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Input, Page, Route};
use crate::api::wire::outcome;
use crate::keys::identity::key_x;

pub(crate) const ROUTES: &[Route] = &[
    Route {
        name: "access.setLimits",
        about: "Changes the limits of one key with roles, or the defaults for all. Omitted limits stay as they are. Admins only.",
        params: &[
            optional("key", schema::KEY, "the key; omit it to change the defaults"),
            optional("reset", schema::FLAG, "first drop what was set earlier"),
            optional(
                "horizon_epochs",
                schema::COUNT,
                "how many epochs ahead a key may book",
            ),
            optional(
                "memory_bytes",
                schema::COUNT,
                "the budget for assets, terms and unsealed epochs",
            ),
            optional(
                "outcome_bytes",
                schema::COUNT,
                "the budget for outcomes kept for retries",
            ),
            optional(
                "requests_per_second",
                schema::COUNT,
                "the sustained rate of writes",
            ),
            optional(
                "bytes_per_second",
                schema::COUNT,
                "the sustained rate of their bytes",
            ),
        ],
        response: schema::of::<Written>,
        refusals: &["unknown_key", "not_admin", "rules_too_old"],
        to_action: Some(set_limits),
        handler: |request| Box::pin(outcome::write(request, set_limits)),
        ..Route::WRITE
    },
    Route {
        name: "access.limits",
        scope: ReadScope::Filtered,
        about: "The default limits, and the limits and usage of each key with roles. Admins and readers of `*` see all keys, others their own.",
        params: &[
            optional("key", schema::KEY, "only this key"),
            limit_param("maximum number of keys; default 100, at most 1000"),
            OFFSET,
        ],
        response: schema::of::<KeyLimits>,
        handler: |request| Box::pin(list(request)),
        ..Route::READ
    },
];

fn set_limits(input: &Input) -> Result<Action, ApiError> {
    let params = &input.params;
    // Only an absent `key` means the defaults. Text such as "undefined" from a faulty script is refused.
    let key = match params.optional("key", |_| Ok(()))? {
        Some(()) => Some(params.required("key", public_key)?),
        None => None,
    };
    let reset = params.optional("reset", parse::flag)?.unwrap_or(false);
    let mut limits = BTreeMap::new();
    for &limit in Limit::ALL {
        let (least, most) = limit.range().into_inner();
        let value = params.optional(limit.as_str(), whole(least.cast_signed(), most.cast_signed()))?;
        limits.extend(value.map(|value| (limit, value.unsigned_abs())));
    }
    if limits.is_empty() && !reset {
        return Err(params.invalid("reset", "true, or at least one limit such as `memory_bytes`"));
    }
    Ok(Action::SetLimits { key, reset, limits })
}

fn values(ledger: &Ledger, key: Option<&PublicKey>) -> Limits {
    Limit::ALL
        .iter()
        .map(|limit| (limit.as_str().to_owned(), ledger.limit(key, *limit)))
        .collect()
}

async fn list(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let only = request.params.optional("key", public_key)?;
    let page = Page::within(&request.params, 100, 1000)?;
    let ledger = request.ledger();
    let (access, reads_all) = (ledger.access(), request.reader.reads_all(&ledger));
    let is_listed = |key: &&PublicKey| {
        let may_see = |own: &PublicKey| own == *key || access.admins().contains(own);
        only.is_none_or(|only| only == **key)
            && !access.is_unrestricted(key)
            && (reads_all || request.reader.passes(&ledger, may_see))
    };
    let holders = access.grants().iter().map(|grant| &grant.key);
    let keys: BTreeSet<&PublicKey> = holders.chain(ledger.budgeted_keys()).filter(is_listed).collect();
    let (keys, next) = page.take(keys.into_iter());
    let describe = |key| {
        let usage = ledger.usage(key);
        let oldest = (usage.unsealed > 0).then(|| ledger.unsealed_shares(key).next());
        ListedKey {
            key: key_x(key),
            limits: values(&ledger, Some(key)),
            usage: Usage {
                memory_bytes: usage.stored + usage.unsealed,
                unsealed_bytes: usage.unsealed,
                oldest_unsealed_epoch: oldest.flatten().map(|(epoch, _)| epoch.get()),
                outcome_bytes: usage.outcomes,
            },
        }
    };
    let limits = KeyLimits {
        in_force: ledger.has_limits(),
        defaults: values(&ledger, None),
        keys: keys.into_iter().map(describe).collect(),
        next,
    };
    Ok(ApiResponse::json(limits).with_next(next))
}
