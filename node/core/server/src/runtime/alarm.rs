//! Alarms: the recomputation or a quorum contradicts this node's ledger, or a supervised task has exited.
//!
//! An alarm stays until the process ends. The node then signs nothing, gives up leadership, sends no
//! snapshots and refuses sealed reads. After a contradiction the node must be replaced (empty disk, new id);
//! after a task's exit a restart is enough.

use std::sync::Arc;

use parking_lot::Mutex;
use serde::Serialize;
use tokio::sync::watch;

/// An alarm raised by this node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Alarm {
    /// The log index at which the problem was detected.
    pub index: u64,
    /// A description of the mismatch, or of the component that stopped.
    pub message: String,
}

/// A handle for raising and observing alarms. Clones share its state.
#[derive(Clone, Debug)]
pub struct Alarms {
    list: Arc<Mutex<Vec<Alarm>>>,
    raised: Arc<watch::Sender<bool>>,
    is_private: bool,
}

/// The maximum number of alarms kept. Further alarms add no information.
const MAX_LISTED: usize = 16;

impl Default for Alarms {
    fn default() -> Self {
        Alarms::new(false)
    }
}

impl Alarms {
    /// Creates an empty set of alarms. With private reads their text is only logged: it may quote statements,
    /// and alarms are public.
    pub(crate) fn new(is_private: bool) -> Alarms {
        Alarms {
            list: Arc::default(),
            raised: Arc::new(watch::Sender::new(false)),
            is_private,
        }
    }

    /// Raises an alarm.
    pub(crate) fn raise(&self, index: u64, message: impl Into<String>) {
        let message = message.into();
        {
            let mut list = self.list.lock();
            if list.len() < MAX_LISTED {
                let message = if self.is_private {
                    format!("a check failed at entry {index}; the details are in the node's log")
                } else {
                    message.clone()
                };
                list.push(Alarm { index, message });
            }
        }
        self.raised.send_replace(true);
        // Log last, so that the alarm takes effect even if logging blocks or panics.
        tracing::error!(index, message, "ALARM");
    }

    /// Whether any alarm was raised.
    pub fn raised(&self) -> bool {
        *self.raised.borrow()
    }

    /// The raised alarms, oldest first; at most 16 are kept.
    pub fn list(&self) -> Vec<Alarm> {
        self.list.lock().clone()
    }

    /// A receiver whose value changes to `true` at the first alarm.
    pub fn watch(&self) -> watch::Receiver<bool> {
        self.raised.subscribe()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_private_cluster_lists_an_alarm_without_its_figures() {
        for is_private in [false, true] {
            let alarms = Alarms::new(is_private);
            alarms.raise(7, "home drew 4321 Wh");
            assert!(alarms.raised());
            assert_eq!(alarms.list()[0].message.contains("4321"), !is_private);
        }
    }
}
