//! Warnings for the operator that don't stop the node. They are logged and listed in `cluster.status`.

use std::collections::BTreeMap;
use std::sync::Arc;

use causes::Message;
use parking_lot::Mutex;

/// The current notices, at most one for each topic. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Notices(Arc<Mutex<BTreeMap<&'static str, Message>>>);

impl Notices {
    /// Sets or clears the notice of a topic, and logs it if it is new.
    pub(crate) fn set(&self, topic: &'static str, notice: Option<String>) {
        self.advise(topic, notice.map(Message::from));
    }

    /// The same for a notice that may mention commands.
    pub(crate) fn advise(&self, topic: &'static str, notice: Option<Message>) {
        let mut notices = self.0.lock();
        match notice {
            Some(notice) if notices.get(topic) == Some(&notice) => {}
            Some(notice) => {
                tracing::warn!(mentions = notice.logged_mentions(), "{notice}");
                notices.insert(topic, notice);
            }
            None => drop(notices.remove(topic)),
        }
    }

    pub(crate) fn list(&self) -> Vec<Message> {
        self.0.lock().values().cloned().collect()
    }
}
