//! Checks the names of meters and PPAs, and suggests one for a misspelling.

use checkers::wording::list;
use protocol::input::ids::normalized;

/// It leaves room for a version's number within the ledger's limit.
const MAX_CHARS: usize = 100;

/// Checks that the ledger would store a name as it is written.
pub(super) fn check(name: &str) -> Result<(), String> {
    let fits = (1..=MAX_CHARS).contains(&name.chars().count());
    if !fits || name.trim().is_empty() || name.contains(char::is_control) {
        return Err(format!(
            "invalid name {name:?}; expected 1 to {MAX_CHARS} printable characters"
        ));
    }
    match normalized(name) {
        Some(stored) => Err(format!(
            "the ledger would change the name {name:?}; write {stored:?}"
        )),
        None => Ok(()),
    }
}

/// Returns the position of a name among the `known` ones of its `kind`.
pub(super) fn find<'a>(
    kind: &str,
    name: &str,
    known: impl Iterator<Item = &'a String>,
) -> Result<usize, String> {
    let known = Vec::from_iter(known);
    if let Some(position) = known.iter().position(|known| *known == name) {
        return Ok(position);
    }

    let nearest = known.iter().max_by_key(|known| common_ends(known, name));
    match nearest {
        Some(nearest) if 2 * common_ends(nearest, name) >= nearest.chars().count() => {
            Err(format!("unknown {kind} {name:?}; did you mean {nearest:?}?"))
        }
        _ => Err(format!("unknown {kind} {name:?}; the file has {}", list(known))),
    }
}

/// Counts the characters with which two names begin and end alike. One typing error leaves all the others.
fn common_ends(a: &str, b: &str) -> usize {
    let is_alike = |(a, b): &(char, char)| a.eq_ignore_ascii_case(b);
    let at_start = a.chars().zip(b.chars()).take_while(is_alike);
    let at_end = a.chars().rev().zip(b.chars().rev()).take_while(is_alike);
    at_start.count() + at_end.count()
}
