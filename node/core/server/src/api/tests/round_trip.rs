//! Checks every response that the tests receive against the protocol's types, which clients decode it with.

use protocol::request::{self, balancing, community};
use protocol::{Call as _, ErrorBody};
use serde::Deserialize as _;
use serde_json::json;

use super::Got;

/// Asserts that an action's JSON response decodes into its type and encodes to the same JSON again.
pub(super) fn check(path: &str, got: &Got) {
    let name = path
        .trim_start_matches("/api/")
        .trim_end_matches('/')
        .replace('/', ".");
    let is_json = got
        .headers
        .get("content-type")
        .is_some_and(|media| media == "application/json");
    // With `format=proof`, these two actions return a proof file instead of their response type.
    let is_proof = [balancing::Bill::NAME, community::Invoice::NAME].contains(&&*name)
        && got.body.get("format").is_some();
    let is_head = got.body == "";
    if request::find(&name).is_none() || !is_json || is_proof || is_head {
        return;
    }
    let again = match got.status.is_success() {
        true => request::reencode(&name, &got.body).expect("a known action"),
        false => ErrorBody::deserialize(&got.body).map(|error| json!(error)),
    };
    let again = again.unwrap_or_else(|error| panic!("{name}: {error} in {}", got.body));
    assert_eq!(again, got.body, "{name} changed in a round trip through its type");
}
