//! The limits of keys with roles: `access.setLimits` and `access.limits`.

use std::collections::BTreeSet;

use config::identity::key_x;
use ledger::{Ledger, Limit, PublicKey};
use protocol::actions::access::set_limits;
use protocol::request;
use protocol::response::node::access::{KeyLimits, Limits, ListedKey, Usage};

use crate::api::http::parse::public_key;
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Page, Route};
use crate::api::wire::outcome;

pub(crate) const ROUTES: &[Route] = &[
    Route::new::<request::access::SetLimits>(|request| Box::pin(outcome::write(request, set_limits)))
        .refusals(&["unknown_key", "not_admin", "rules_too_old"]),
    Route::new::<request::access::Limits>(|request| Box::pin(list(request))).scope(ReadScope::Filtered),
];

/// The limits of a key, or the defaults for `None` (docs/internals/rules.md, "Limits").
fn values(ledger: &Ledger, key: Option<&PublicKey>) -> Limits {
    Limit::ALL
        .iter()
        .map(|limit| (limit.as_str().to_owned(), ledger.limit(key, *limit)))
        .collect()
}

fn describe(ledger: &Ledger, key: &PublicKey) -> ListedKey {
    let usage = ledger.usage(key);
    let oldest_share = if usage.unsealed > 0 {
        ledger.unsealed_shares(key).next()
    } else {
        None
    };

    ListedKey {
        key: key_x(key),
        limits: values(ledger, Some(key)),
        usage: Usage {
            memory_bytes: usage.stored + usage.unsealed,
            unsealed_bytes: usage.unsealed,
            oldest_unsealed_epoch: oldest_share.map(|(epoch, _)| epoch.get()),
            outcome_bytes: usage.outcomes,
        },
    }
}

async fn list(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let wanted = request.params.optional("key", public_key)?;
    let page = Page::within(&request.params, 100, 1000)?;

    let ledger = request.ledger();
    let access = ledger.access();
    let reads_all = request.reader.reads_all(&ledger);
    let is_listed = |key: &&PublicKey| {
        let may_see = |own: &PublicKey| own == *key || access.admins().contains(own);
        wanted.is_none_or(|wanted| wanted == **key)
            && !access.is_unrestricted(key)
            && (reads_all || request.reader.passes(&ledger, may_see))
    };
    let holders = access.grants().iter().map(|grant| &grant.key);
    let keys: BTreeSet<&PublicKey> = holders.chain(ledger.budgeted_keys()).filter(is_listed).collect();
    let (keys, next) = page.take(keys.into_iter());

    let limits = KeyLimits {
        in_force: ledger.has_limits(),
        defaults: values(&ledger, None),
        keys: keys.into_iter().map(|key| describe(&ledger, key)).collect(),
        next,
    };
    Ok(ApiResponse::json(limits).with_next(next))
}
