//! Words the API's refusals of a key for the user of a command. A node's own messages name HTTP headers and
//! actions, which that user doesn't need.

use std::sync::OnceLock;

use causes::{Command, printed};
use config::identity::key_x;
use gridseal_client::ApiResponse;
use ledger::{PublicKey, Role, Scope};
use protocol::id_text::quoted_id;

/// What a user without a key is told.
pub const NEEDS_KEY: &str = "this needs your key: pass --key FILE or set GRIDSEAL_KEY";

const SCOPE_MEANS: &str = "where SCOPE is an asset's id, or a prefix such as barn/";

/// The role that a command needs.
struct Need {
    role: Role,
    /// `None` if it depends on the command's files, or on the ledger.
    scope: Option<String>,
}

/// The key of this process's command; `None` if it has a token or nothing.
static KEY: OnceLock<Option<PublicKey>> = OnceLock::new();
static NEED: OnceLock<Need> = OnceLock::new();

/// From now on, refusals are worded for a command that takes `--key`, and was given this one.
pub fn reword_for(key: Option<PublicKey>) {
    KEY.get_or_init(|| key);
    gridseal_client::reword_refusals(|response| reword(response, KEY.get()?.as_ref(), NEED.get()));
}

/// Declares the role that this command needs. Most commands read before they write, so a node would name only
/// `reader`, and to an unknown key it names no role at all.
pub fn needs(role: Role, scope: Option<&str>) {
    NEED.get_or_init(|| Need {
        role,
        scope: scope.map(str::to_owned),
    });
}

/// `None` if the node's message fits a command too.
fn reword(response: &ApiResponse, key: Option<&PublicKey>, need: Option<&Need>) -> Option<String> {
    match response.code() {
        "token_missing" | "unsigned_refused" if key.is_none() => Some(NEEDS_KEY.to_owned()),
        "reader_unknown" | "unknown_signer" => Some(unknown_key(key, need)),
        "reader_revoked" | "signer_revoked" => Some(format!(
            "this key was revoked. Make another with `{}`, and have the admins give it its roles with \
             `{}`",
            printed("keys new FILE"),
            printed("role grant")
        )),
        "missing_role" => missing_role(response, key, need),
        _ => None,
    }
}

fn unknown_key(key: Option<&PublicKey>, need: Option<&Need>) -> String {
    const FINDING: &str = "this key has no role in this cluster";

    let Some(Need { role, scope }) = need else {
        return format!(
            "{FINDING}. If it is the right key, the admins can grant it one with `{}`, {SCOPE_MEANS}. `{role_grant}` \
             lists the roles",
            grant_command("ROLE", None, key),
            role_grant = printed("role grant --help")
        );
    };
    let assets = scope
        .as_ref()
        .map_or(String::new(), |scope| format!(" on {}", quoted_id(scope)));
    format!(
        "{FINDING}, and needs the role `{role}`{assets}. If it is the right key, {}",
        how_to_grant(*role, scope.as_deref(), key)
    )
}

/// `None` for a refusal that no grant lifts, and which therefore names no role.
fn missing_role(response: &ApiResponse, key: Option<&PublicKey>, need: Option<&Need>) -> Option<String> {
    let error = &response.body["error"];
    let mut role = *Role::ALL.iter().find(|role| error["role"] == role.as_str())?;
    if let (Role::Reader, Some(need)) = (role, need) {
        role = need.role;
    }

    // One grant for all of the command's assets spares its user a refusal for each.
    let declared = need.and_then(|need| need.scope.as_deref());
    let scope = error["scope"].as_str().map(|named| match declared {
        Some(declared) if covers(declared, named) => declared,
        _ => named,
    });
    let assets = match scope {
        Some(scope) => quoted_id(scope),
        None => format!(
            "the seller or the buyer of {}, if there is such a contract",
            quoted_id(error["contractId"].as_str()?)
        ),
    };
    Some(format!(
        "this needs the role `{role}` on {assets}. If that id and your key are right, {}",
        how_to_grant(role, scope, key)
    ))
}

fn covers(wide: &str, narrow: &str) -> bool {
    matches!((wide.parse::<Scope>(), narrow.parse()), (Ok(wide), Ok(narrow)) if wide.covers(&narrow))
}

/// A clause that says who can give a key this role, and with which command.
pub fn how_to_grant(role: Role, scope: Option<&str>, key: Option<&PublicKey>) -> String {
    let grantors = if role.is_granted_by_operator() {
        "the asset's operator or the admins"
    } else {
        "the admins"
    };
    let command = grant_command(role.as_str(), scope, key);

    match scope {
        Some(_) => format!("{grantors} can grant it with `{command}`"),
        None => format!("{grantors} can grant it with `{command}`, {SCOPE_MEANS}"),
    }
}

fn grant_command(role: &str, scope: Option<&str>, key: Option<&PublicKey>) -> String {
    let key = key.map_or("PUBLIC_KEY".to_owned(), key_x);
    Command::new("role grant")
        .operand(role)
        .option("to", key)
        .option("on", scope.unwrap_or("SCOPE"))
        .printed()
}
