//! Words the API's refusals of a key for the user of a command. A node's own messages name HTTP headers and
//! actions, which that user doesn't need.

use causes::{Command, Message, message};
use config::identity::key_x;
use gridseal_client::ApiResponse;
use ledger::{PublicKey, Role, Scope};
use protocol::id_text::quoted_id;

/// What a user without a key is told.
pub const NEEDS_KEY: &str = "this needs your key: pass --key FILE or set GRIDSEAL_KEY";

const SCOPE_MEANS: &str = "where SCOPE is an asset's id, or a prefix such as barn/";

/// The role that a command needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Need {
    pub(crate) role: Role,
    /// `None` if it depends on the command's files, or on the ledger.
    pub(crate) scope: Option<String>,
}

/// The user of a command that takes `--key`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct User {
    /// `None` if the command has a token or nothing.
    pub(crate) key: Option<PublicKey>,
    pub(crate) need: Option<Need>,
}

impl User {
    /// `None` if the node's message fits a command too.
    pub(crate) fn reword(&self, response: &ApiResponse) -> Option<Message> {
        let key = self.key.as_ref();
        let need = self.need.as_ref();

        match response.code() {
            "token_missing" | "unsigned_refused" if key.is_none() => Some(NEEDS_KEY.into()),
            "reader_unknown" | "unknown_signer" => Some(unknown_key(key, need)),
            "reader_revoked" | "signer_revoked" => Some(message!(
                "this key was revoked. Make another with `{new}`, and have the admins give it its roles with `{grant}`";
                new = Command::new("keys new FILE"),
                grant = Command::new("role grant"),
            )),
            "missing_role" => missing_role(response, key, need),
            _ => None,
        }
    }
}

fn unknown_key(key: Option<&PublicKey>, need: Option<&Need>) -> Message {
    const FINDING: &str = "this key has no role in this cluster";

    let Some(Need { role, scope }) = need else {
        return message!(
            "{FINDING}. If it is the right key, the admins can grant it one with `{grant}`, {SCOPE_MEANS}. `{help}` \
             lists the roles";
            grant = grant_command("ROLE", None, key),
            help = Command::new("role grant --help")
        );
    };
    let assets = scope
        .as_ref()
        .map_or(String::new(), |scope| format!(" on {}", quoted_id(scope)));
    message!(
        "{FINDING}, and needs the role `{role}`{assets}. If it is the right key, {remedy}";
        remedy = how_to_grant(*role, scope.as_deref(), key)
    )
}

/// `None` for a refusal that no grant lifts, and which therefore names no role.
fn missing_role(response: &ApiResponse, key: Option<&PublicKey>, need: Option<&Need>) -> Option<Message> {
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
    Some(message!(
        "this needs the role `{role}` on {assets}. If that id and your key are right, {remedy}";
        remedy = how_to_grant(role, scope, key)
    ))
}

fn covers(wide: &str, narrow: &str) -> bool {
    matches!((wide.parse::<Scope>(), narrow.parse()), (Ok(wide), Ok(narrow)) if wide.covers(&narrow))
}

/// A clause that says who can give a key this role, and with which command.
pub fn how_to_grant(role: Role, scope: Option<&str>, key: Option<&PublicKey>) -> Message {
    let grantors = if role.is_granted_by_operator() {
        "the asset's operator or the admins"
    } else {
        "the admins"
    };
    let command = grant_command(role.as_str(), scope, key);

    match scope {
        Some(_) => message!("{grantors} can grant it with `{command}`"; command = command),
        None => message!("{grantors} can grant it with `{command}`, {SCOPE_MEANS}"; command = command),
    }
}

fn grant_command(role: &str, scope: Option<&str>, key: Option<&PublicKey>) -> Command {
    let key = key.map_or("PUBLIC_KEY".to_owned(), key_x);
    Command::new("role grant")
        .operand(role)
        .option("to", key)
        .option("on", scope.unwrap_or("SCOPE"))
}
