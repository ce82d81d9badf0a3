//! Reads an id on the command line.

use ledger::ContractId;
use protocol::input::ids::normalized;

/// Reads the id of a PPA or an asset, in the form in which a node stores it.
pub(in crate::cli) fn parse_id(text: &str) -> Result<String, String> {
    let id = normalized(text).unwrap_or_else(|| text.to_owned());
    match id.parse::<ContractId>() {
        Ok(_) => Ok(id),
        Err(_) => Err("expected 1 to 128 characters, without control characters".to_owned()),
    }
}

/// Reads the id of an asset that may be created. It refuses a role's scope, because assets can't be deleted.
pub(in crate::cli) fn parse_new_id(text: &str) -> Result<String, String> {
    if text.ends_with(['/', '*']) {
        return Err(
            "this is a scope of several assets; expected the id of one, such as barn/house".to_owned(),
        );
    }
    parse_id(text)
}
