//! The status known only to a node's process: free disk space and memory, its certificate, and its log
//! output.

use causes::{Command, Message, message};
use ledger::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The free disk space in bytes that counts as low. The log alone may grow by this much between two
/// snapshots.
const LOW_DISK_BYTES: u64 = 500_000_000;
const RENEW_WITHIN_MS: u64 = 14 * 86_400_000;

/// Something that a node can run out of.
// Nodes send this to each other: add variants at the end only.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(inline)]
#[allow(missing_docs, reason = "self-explanatory variants")]
pub enum Resource {
    Disk,
    Memory,
}

impl Resource {
    pub(crate) fn shortage_of(self, node: u64) -> String {
        match self {
            Resource::Disk => format!("node {node} is low on disk space: free some, or enlarge its disk"),
            Resource::Memory => format!("node {node} is low on memory: seal open epochs, or give it more"),
        }
    }
}

/// The state of a node's machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(inline)]
pub struct HostStatus {
    /// The disk space available to the node in its data directory, in bytes.
    pub disk_free_bytes: Option<u64>,
    /// The memory available to the node on its machine and in its control group, in bytes.
    pub memory_free_bytes: Option<u64>,
    /// The resource of which the node has only its reserve left, if any.
    pub low_on: Option<Resource>,
    /// The expiry time of the node's HTTPS certificate, in Unix milliseconds.
    pub certificate_expires: Option<u64>,
    /// The number of log lines that were dropped because standard error was blocked.
    pub dropped_log_lines: u64,
}

impl HostStatus {
    pub(crate) fn disk_notice(&self, node: u64) -> Option<String> {
        (self.disk_free_bytes? < LOW_DISK_BYTES).then(|| {
            format!("node {node} has less than 500 MB of free disk space, and stops when that is used up")
        })
    }

    pub(crate) fn certificate_notice(&self, node: u64, now: Timestamp) -> Option<Message> {
        let expires = self
            .certificate_expires
            .filter(|at| *at < now.plus(RENEW_WITHIN_MS).get())?;
        let verb = if expires < now.get() { "expired" } else { "expires" };
        let at = jiff::Timestamp::from_millisecond(expires.cast_signed()).ok()?;
        Some(message!(
            "the HTTPS certificate of node {node} {verb} at {at}; renew it with `{certificates}`. If it is from a card, \
             repeat that `{card}` command with --renew. After renewing one of your own, send the node SIGHUP";
            certificates = Command::new("keys certificates"),
            card = Command::new("keys card")
        ))
    }
}

#[cfg(test)]
mod tests {
    use phrases::{Says as _, phrase};

    use super::*;

    #[test]
    fn notices_begin_at_their_thresholds() {
        let host = |free| HostStatus {
            disk_free_bytes: Some(free),
            certificate_expires: Some(RENEW_WITHIN_MS),
            ..HostStatus::default()
        };
        assert_eq!(host(LOW_DISK_BYTES).disk_notice(1), None);
        assert!(host(LOW_DISK_BYTES - 1).disk_notice(1).is_some());
        let notice = |ms| {
            host(0)
                .certificate_notice(1, Timestamp::ZERO.plus(ms))
                .unwrap_or_default()
        };
        assert_eq!(notice(0).text, "");
        assert!(notice(1).says(phrase!("expires at 1970-01-15T00:00:00Z")));
        assert!(notice(RENEW_WITHIN_MS + 1).says(phrase!("expired at")));
    }
}
