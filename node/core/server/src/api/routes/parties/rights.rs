//! Grants, admins, keys and the sealing policy: `access.list`, and the actions that change what it shows.

use std::collections::BTreeSet;

use config::identity::key_x;
use ledger::{Grant, PublicKey, Role};
use protocol::actions::access::{grant, replace_key, revoke, set_admins, set_policy, withdraw};
use protocol::request;
use protocol::response::node::access::{ListedGrant, Policy, Rights};

use crate::api::http::parse::public_key;
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Page, Route};
use crate::api::reader::Reader;
use crate::api::wire::outcome;

pub(crate) const ROUTES: &[Route] = &[
    Route::new::<request::access::Grant>(|request| Box::pin(outcome::write(request, grant))).refusals(&[
        "key_taken",
        "not_admin",
        "rules_too_old",
        "member_too_old",
        "member_version_unknown",
    ]),
    Route::new::<request::access::Revoke>(|request| Box::pin(outcome::write(request, revoke))).refusals(&[
        "unknown_grant",
        "not_admin",
        "rules_too_old",
        "member_too_old",
        "member_version_unknown",
    ]),
    Route::new::<request::access::SetAdmins>(|request| Box::pin(outcome::write(request, set_admins)))
        .refusals(&[
            "last_admin",
            "key_taken",
            "not_admin",
            "rules_too_old",
            "member_too_old",
            "member_version_unknown",
        ]),
    Route::new::<request::access::ReplaceKey>(|request| Box::pin(outcome::write(request, replace_key)))
        .refusals(&[
            "unknown_key",
            "key_taken",
            "last_admin",
            "not_admin",
            "rules_too_old",
            "member_too_old",
            "member_version_unknown",
        ]),
    Route::new::<request::access::SetSealPolicy>(|request| Box::pin(outcome::write(request, set_policy)))
        .refusals(&[
            "not_admin",
            "rules_too_old",
            "member_too_old",
            "member_version_unknown",
        ]),
    Route::new::<request::access::Withdraw>(|request| Box::pin(outcome::write(request, withdraw))).refusals(
        &[
            "unknown_pending",
            "already_deferred",
            "rules_too_old",
            "member_too_old",
            "member_version_unknown",
        ],
    ),
    Route::new::<request::access::List>(|request| Box::pin(list(request))).scope(ReadScope::Filtered),
];

async fn list(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let key = request.params.optional("key", public_key)?;
    let page = Page::within(&request.params, 1000, 10_000)?;
    let ledger = request.ledger();
    let access = ledger.access();

    // Grants reveal asset ids and business relations, so they are filtered by the reader.
    let reads_all = request.reader.reads_all(&ledger);
    let may_see = |grant: &&Grant| {
        reads_all
            || request.reader.passes(&ledger, |own| {
                grant.key == *own
                    || access.admins().contains(own)
                    || access.holds_on(own, Role::Operator, &grant.scope)
            })
    };
    let selected = access
        .grants()
        .iter()
        .filter(|grant| key.is_none_or(|key| grant.key == key));
    let (grants, next) = page.take(selected.filter(may_see));
    let grants = grants.into_iter().map(|grant| ListedGrant {
        key: key_x(&grant.key),
        role: grant.role.as_str().to_owned(),
        scope: grant.scope.to_string(),
    });

    let texts = |keys: &BTreeSet<PublicKey>| keys.iter().map(key_x).collect();
    Ok(ApiResponse::json(Rights {
        joint: access.is_joint(),
        filtered: request.reader != Reader::Unrestricted,
        admins: texts(access.admins()),
        threshold: access.threshold(),
        gateways: texts(access.gateways()),
        grants: grants.collect(),
        policy: access.policy().map(|policy| Policy {
            auto: policy.auto,
            grace_epochs: policy.grace_epochs,
            correction_epochs: policy.correction_epochs,
        }),
        next,
    })
    .with_next(next))
}
