//! Grants, admins, keys and the sealing policy: `access.list`, and the actions that change what it shows.

use std::collections::BTreeSet;

use ledger::{Action, Grant, PublicKey, Role, SealPolicy};
use protocol::response::books::write::Written;
use protocol::response::node::access::{ListedGrant, Policy, Rights};

use crate::api::http::paging::OFFSET;
use crate::api::http::parse::{self, LAST_EPOCH, public_key, whole, word};
use crate::api::http::request::ToAction;
use crate::api::http::route::Handler;
use crate::api::http::spec::{Param, ReadScope, limit_param, optional, required, schema};
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Input, Page, Route};
use crate::api::wire::outcome;
use crate::keys::identity::key_x;

const GRANT: &[Param] = &[
    required("key", schema::KEY, "the public key that holds the role"),
    required(
        "role",
        r#"{"type":"string","enum":["operator","metering","member","reader","auditor"]}"#,
        "the role",
    ),
    required("scope", schema::ID, "the assets that it applies to"),
];

const fn write(name: &'static str, to_action: ToAction, handler: Handler) -> Route {
    Route {
        name,
        response: schema::of::<Written>,
        to_action: Some(to_action),
        handler,
        ..Route::WRITE
    }
}

pub(crate) const ROUTES: &[Route] = &[
    Route {
        about: "Gives a key a role on an asset, on a prefix (`coop/`, `meter-*`) or on every asset (`*`). The admins grant every \
                role; an operator grants `member` and `reader` on its own assets.",
        params: GRANT,
        refusals: &[
            "key_taken",
            "not_admin",
            "rules_too_old",
            "member_too_old",
            "member_version_unknown",
        ],
        ..write("access.grant", grant, |request| {
            Box::pin(outcome::write(request, grant))
        })
    },
    Route {
        about: "Takes back exactly this grant. Who may grant it may revoke it.",
        params: GRANT,
        refusals: &[
            "unknown_grant",
            "not_admin",
            "rules_too_old",
            "member_too_old",
            "member_version_unknown",
        ],
        ..write("access.revoke", revoke, |request| {
            Box::pin(outcome::write(request, revoke))
        })
    },
    Route {
        about: "Replaces the set of admins. Admins only.",
        params: &[required(
            "admins",
            r#"{"type":"array","minItems":1,"items":{"type":"string"}}"#,
            "the public keys of all admins",
        )],
        refusals: &[
            "last_admin",
            "key_taken",
            "not_admin",
            "rules_too_old",
            "member_too_old",
            "member_version_unknown",
        ],
        ..write("access.setAdmins", set_admins, |request| {
            Box::pin(outcome::write(request, set_admins))
        })
    },
    Route {
        about: "Revokes a key for good. Its grants and its place as an admin or gateway go to the new key, if one is given. Admins only.",
        params: &[
            required("old", schema::KEY, "the public key to revoke"),
            optional("new", schema::KEY, "the public key that takes its place"),
        ],
        refusals: &[
            "unknown_key",
            "key_taken",
            "last_admin",
            "not_admin",
            "rules_too_old",
            "member_too_old",
            "member_version_unknown",
        ],
        ..write("access.replaceKey", replace_key, |request| {
            Box::pin(outcome::write(request, replace_key))
        })
    },
    Route {
        about: "Replaces the sealing policy. Admins only.",
        params: &[
            required("auto", schema::FLAG, "whether the nodes seal due epochs"),
            required(
                "grace_epochs",
                schema::COUNT,
                "an epoch is due this many epochs after its end",
            ),
            required(
                "correction_epochs",
                schema::COUNT,
                "values older than this many epochs need the consent of the meter's counterparties",
            ),
        ],
        refusals: &[
            "not_admin",
            "rules_too_old",
            "member_too_old",
            "member_version_unknown",
        ],
        ..write("access.setSealPolicy", set_policy, |request| {
            Box::pin(outcome::write(request, set_policy))
        })
    },
    Route {
        about: "Takes the signer's signature off a pending action.",
        params: &[required("digest", schema::DIGEST, "the pending action")],
        refusals: &[
            "unknown_pending",
            "already_deferred",
            "rules_too_old",
            "member_too_old",
            "member_version_unknown",
        ],
        ..write("access.withdraw", withdraw, |request| {
            Box::pin(outcome::write(request, withdraw))
        })
    },
    Route {
        name: "access.list",
        scope: ReadScope::Filtered,
        about: "The admins, gateways, grants and sealing policy in force. Keys are in base64url.",
        params: &[
            optional("key", schema::KEY, "only this key's grants"),
            limit_param("maximum number of grants; default 1000, at most 10000"),
            OFFSET,
        ],
        response: schema::of::<Rights>,
        handler: |request| Box::pin(list(request)),
        ..Route::READ
    },
];

fn read_grant(input: &Input) -> Result<Grant, ApiError> {
    Ok(Grant {
        key: input.params.required("key", public_key)?,
        role: input.params.required("role", word(Role::ALL, Role::as_str))?,
        scope: input.params.required("scope", parse::scope)?,
    })
}

fn grant(input: &Input) -> Result<Action, ApiError> {
    read_grant(input).map(|grant| Action::Grant { grant })
}

fn revoke(input: &Input) -> Result<Action, ApiError> {
    read_grant(input).map(|grant| Action::Revoke { grant })
}

fn set_admins(input: &Input) -> Result<Action, ApiError> {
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

fn replace_key(input: &Input) -> Result<Action, ApiError> {
    let old = input.params.required("old", public_key)?;
    // Revoking without a successor can't be undone, so text such as "undefined" from a faulty script doesn't count as absent.
    let new = match input.params.optional("new", |_| Ok(()))? {
        Some(()) => Some(input.params.required("new", public_key)?),
        None => None,
    };
    Ok(Action::ReplaceKey { old, new })
}

fn set_policy(input: &Input) -> Result<Action, ApiError> {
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

fn withdraw(input: &Input) -> Result<Action, ApiError> {
    let action = input.params.required("digest", parse::digest)?;
    Ok(Action::Withdraw { action })
}

async fn list(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let key = request.params.optional("key", public_key)?;
    let page = Page::within(&request.params, 1000, 10_000)?;
    let ledger = request.ledger();
    let access = ledger.access();
    let texts = |keys: &BTreeSet<PublicKey>| keys.iter().map(key_x).collect();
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
    let meant = access
        .grants()
        .iter()
        .filter(|grant| key.is_none_or(|key| grant.key == key));
    let (grants, next) = page.take(meant.filter(may_see));
    let grants = grants.into_iter().map(|grant| ListedGrant {
        key: key_x(&grant.key),
        role: grant.role.as_str().to_owned(),
        scope: grant.scope.to_string(),
    });
    Ok(ApiResponse::json(Rights {
        joint: access.is_joint(),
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
