//! The findings of `gridseal status`: problems that show when the nodes' responses are compared.

pub mod agreement;
pub mod causes;
pub mod clocks;
mod error;
pub mod findings;
pub mod leadership;
pub mod links;
pub mod problems;
pub mod quarantine;
pub mod report;
pub mod stalemate;
pub mod targets;
pub mod tls_rollout;
mod too_old;
pub mod unknown_keys;

pub use self::error::Unhealthy;

/// A response for tests: that of a ready leader of three nodes, with these `fields` replaced.
#[cfg(test)]
fn example_status(fields: &serde_json::Value) -> protocol::response::node::status::Status {
    let minimal = include_str!("../../../../core/protocol/src/response/node/minimal_status.json");
    let mut status: serde_json::Value = serde_json::from_str(minimal).expect("JSON");
    for (name, value) in fields.as_object().expect("an object") {
        status[name] = value.clone();
    }
    serde_json::from_value(status).expect("a status")
}
