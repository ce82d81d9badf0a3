//! One node's response, as `gridseal status` judges it.

use causes::Message;
use config::split_scheme;
use gridseal_client::with_own_advice;
use protocol::response::OLDEST_RELEASE;
use protocol::response::node::status::Status as NodeStatus;
use serde::Deserialize as _;
use serde_json::Value;
use session::Response;

use super::causes::Causes;
use super::{links, unknown_keys};

/// One node's response.
pub struct Report {
    /// The node's API.
    pub address: String,
    /// The node's position in the session, unless the response came through another node.
    pub position: Option<usize>,
    /// The body of a successful response. `--json` prints it unchanged, including fields that this build
    /// doesn't know.
    pub body: Option<Value>,
    /// The decoded body, or why there is none.
    pub status: Result<NodeStatus, String>,
    /// Why the node's own API gave no response, if it was called and the response then came through another
    /// node.
    pub direct_failure: Option<String>,
    /// Whether the node belongs to another cluster than most, so that nothing in its status can be compared.
    pub is_foreign: bool,
}

impl Report {
    /// The report of a node that was called directly.
    pub fn new(address: &str, position: Option<usize>, response: Result<Response, String>) -> Report {
        let (status, body) = match response {
            Ok(response) if response.is_ok() => (
                response.decode().map_err(|error| error.to_string()),
                Some(response.into_body()),
            ),
            Ok(response) => {
                let remedy = match response.status {
                    401 => "; pass --key FILE or a valid --token",
                    _ => "",
                };
                let refusal = format!("{address}: {} {}{remedy}", response.status, response.code());
                (Err(refusal), None)
            }
            Err(silence) => (Err(silence), None),
        };
        Report {
            address: address.to_owned(),
            position,
            direct_failure: None,
            body,
            status,
            is_foreign: false,
        }
    }

    /// The report of a node that only dials out, from the status that another node has passed on.
    pub(crate) fn relayed(address: &str, body: &Value, direct_failure: Option<String>) -> Report {
        Report {
            address: address.to_owned(),
            position: None,
            direct_failure,
            body: Some(body.clone()),
            status: NodeStatus::deserialize(body).map_err(|error| {
                format!("{address}: {error}; the node must run release {OLDEST_RELEASE} or later")
            }),
            is_foreign: false,
        }
    }

    /// The status, unless the node belongs to another cluster.
    pub(crate) fn own_status(&self) -> Option<&NodeStatus> {
        self.status.as_ref().ok().filter(|_| !self.is_foreign)
    }

    /// A note if the node's API was called in vain, although the node runs.
    pub fn detour(&self) -> Option<Message> {
        let why = self.direct_failure.as_ref()?;
        let node = self.status.as_ref().ok()?.node;
        Some(with_own_advice(format!(
            "the status of node {node} came through another node, because its API failed ({why})"
        )))
    }

    /// The problem and its remedy, if the node's response can't be decoded.
    pub fn unreadable(&self) -> Option<String> {
        let why = self.status.as_ref().err().filter(|_| self.body.is_some())?;
        Some(format!(
            "A node's status is unknown ({}): check the address, and use a build that is at least as new as the node's.",
            formatting::printable(why)
        ))
    }

    /// Why a node gave no answer over HTTPS. The table can't tell a refused certificate from a node that is
    /// down.
    pub fn https_failure(&self) -> Option<Message> {
        let why = self
            .status
            .as_ref()
            .err()
            .filter(|_| split_scheme(&self.address).0)?;
        Some(with_own_advice(format!(
            "No status from {}.",
            formatting::printable(why)
        )))
    }

    /// The node's id and the reasons why it isn't ready. If an unknown key or another known cause explains
    /// that, only its alarms remain.
    pub fn unready(&self, all: &[&NodeStatus], causes: &Causes) -> Option<(u64, String)> {
        let status = self.status.as_ref().ok().filter(|status| !status.removed)?;
        let is_explained = self.is_foreign
            || unknown_keys::explain(status, all)
            || (causes.cut_off(all).contains(&status.node) && !status.disk_hung);
        let alarms = status.alarms.iter().map(|alarm| format!("alarm: {alarm}"));
        let reasons: Vec<String> = if is_explained {
            alarms.collect()
        } else {
            match links::apart_from_leader(status, all, causes) {
                Some(why) if !status.is_ready() && !status.disk_hung && status.awaited_file.is_none() => {
                    [why].into_iter().chain(alarms).collect()
                }
                _ => status.missing.clone(),
            }
        };
        (!reasons.is_empty()).then(|| (status.node, reasons.join("; ")))
    }
}

/// The statuses of this cluster's nodes.
pub fn statuses(reports: &[Report]) -> Vec<&NodeStatus> {
    reports.iter().filter_map(Report::own_status).collect()
}
