//! Finds the grants that a key may have made, before it loses its rights.
//!
//! The ledger doesn't record who made a grant, and revoking a key leaves its grants in force. Whoever had a
//! stolen key could therefore go on reading through another.

use causes::{Accepted, Cause, Command, Remedy, Report};
use config::identity::key_x;
use ledger::{Action, PublicKey, Role, Scope};
use protocol::Call as _;
use protocol::input::{Json, parse};
use protocol::request::access;
use protocol::response::node::access::{ListedGrant, Rights};
use serde::Serialize;
use serde_json::Value;
use session::Session;

use crate::error::Error;

/// A grant that stays in force, although the key that may have made it is revoked.
#[derive(Serialize)]
pub struct KeptGrant<'a>(&'a ListedGrant);

impl Cause for KeptGrant<'_> {
    const NAMES: &'static [&'static str] = &["kept-grants"];

    fn name(&self) -> &'static str {
        "kept-grants"
    }
}

/// The admins, and all grants that the session's key may see.
pub async fn all(session: &Session) -> Result<Rights, Error> {
    let mut rights = session.fetch(0, &access::List::new()).await?;
    while let Some(offset) = rights.next {
        let page = session.fetch(0, &access::List::new().offset(offset)).await?;
        rights.grants.extend(page.grants);
        rights.next = page.next;
    }
    Ok(rights)
}

/// A key's loss of the right to grant.
pub struct Revocation {
    key: PublicKey,
    /// If the key stays valid: the scope on which it loses the role `operator`.
    only_scope: Option<Scope>,
}

impl Revocation {
    /// `None` unless the action replaces a key, or revokes the role `operator`.
    pub fn of(action: &Action) -> Option<Revocation> {
        let (key, only_scope) = match action {
            Action::ReplaceKey { old, .. } => (*old, None),
            Action::Revoke { grant } if grant.role == Role::Operator => {
                (grant.key, Some(grant.scope.clone()))
            }
            _ => return None,
        };
        Some(Revocation { key, only_scope })
    }

    /// `None` also for malformed parameters, which the request itself will report.
    pub fn of_call(action: &str, parameters: &Value) -> Option<Revocation> {
        let text = |name: &str| Some(Json::Text(parameters[name].as_str()?.to_owned()));
        let (key, only_scope) = match action {
            access::ReplaceKey::NAME => (text("old")?, None),
            access::Revoke::NAME if parameters["role"] == Role::Operator.as_str() => {
                (text("key")?, Some(parse::scope(&text("scope")?).ok()?))
            }
            _ => return None,
        };
        let key = parse::public_key(&key).ok()?;
        Some(Revocation { key, only_scope })
    }

    /// Stops the command until the user has decided on what the key may have granted. Returns the causes that
    /// the user has accepted.
    pub async fn check(&self, session: &Session, accepted: &Accepted) -> Result<Vec<Report>, Error> {
        let rights = all(session).await?;
        let key = key_x(&self.key);
        let reports = Vec::from_iter(possibly_made_by(&rights, &key, self.only_scope.as_ref()).map(report));

        let open = accepted.open(&reports);
        if open.is_empty() {
            return Ok(reports);
        }
        Err(Error::KeptGrants { open })
    }
}

/// Other keys' grants that this key can make alone. With `only_scope`, just those that its role `operator` on
/// that scope allows.
fn possibly_made_by<'a>(
    rights: &'a Rights,
    key: &'a str,
    only_scope: Option<&Scope>,
) -> impl Iterator<Item = &'a ListedGrant> {
    let is_among = |keys: &[String]| only_scope.is_none() && keys.iter().any(|other| other == key);
    let decides_alone = is_among(&rights.admins) && rights.threshold <= 1;

    let own = rights.grants.iter().filter(|grant| grant.key == key);
    let operated = own.filter(|grant| grant.role == Role::Operator.as_str());
    let mut scopes = Vec::from_iter(operated.filter_map(|grant| grant.scope.parse::<Scope>().ok()));
    scopes.retain(|scope| only_scope.is_none_or(|only| only == scope));
    scopes.extend(is_among(&rights.gateways).then_some(Scope::All {}));

    let is_operators_gift = move |grant: &ListedGrant| {
        let is_role = |role: &Role| role.is_granted_by_operator() && role.as_str() == grant.role;
        let is_covered = |scope: Scope| scopes.iter().any(|operated| operated.covers(&scope));
        Role::ALL.iter().any(is_role) && grant.scope.parse().is_ok_and(is_covered)
    };
    let others = rights.grants.iter().filter(move |grant| grant.key != key);
    others.filter(move |grant| decides_alone || is_operators_gift(grant))
}

fn report(grant: &ListedGrant) -> Report {
    let ListedGrant { key, role, scope } = grant;
    let message = format!("{key} keeps the role {role} on {scope}, which the revoked key may have granted");
    let revoke = Command::new("role revoke")
        .operand(role)
        .option("from", key)
        .option("on", scope);
    Report::of(&KeptGrant(grant), message)
        .remedy(Remedy::new("Unless you know this grant, revoke it").run(revoke))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_asked_about_exactly_the_grants_that_it_can_make_alone() {
        let grants = [
            "lost operator coop/",
            "lost operator barn/roof",
            "lost reader coop/",
            "lost metering mill/",
            "ann reader coop/flat",
            "ben member barn/roof",
            "cat reader barn/",
            "dan metering coop/",
            "eve reader mill/",
        ];
        let listed = |line: &str| {
            let [key, role, scope] =
                [0, 1, 2].map(|word| line.split(' ').nth(word).expect("a word").to_owned());
            ListedGrant { key, role, scope }
        };

        for (key, threshold, only_scope, expected) in [
            ("lost", 1, None, "ann ben"),
            ("lost", 1, Some("coop/"), "ann"),
            ("lost", 1, Some("mill/"), ""),
            ("ann", 1, None, ""),
            ("gateway", 1, None, "lost ann ben cat eve"),
            ("admin", 1, None, "lost lost lost lost ann ben cat dan eve"),
            ("admin", 2, None, ""),
        ] {
            let rights = Rights {
                joint: threshold > 1,
                filtered: false,
                admins: vec!["admin".to_owned()],
                threshold,
                gateways: vec!["gateway".to_owned()],
                grants: grants.map(listed).into(),
                policy: None,
                next: None,
            };
            let only_scope = only_scope.map(|scope: &str| scope.parse().expect("a scope"));
            let found = possibly_made_by(&rights, key, only_scope.as_ref());
            assert_eq!(
                Vec::from_iter(found.map(|grant| grant.key.as_str())).join(" "),
                expected
            );
        }
    }
}
