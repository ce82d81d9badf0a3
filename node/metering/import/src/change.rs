//! What an import sends to the ledger.

use std::sync::Arc;

use ledger::model::flow::Flow;

use crate::window::{Entry, Window};

/// One total to send.
pub struct Change<'a> {
    /// The files' value, or one of the same meter and epoch.
    pub entry: &'a Entry,
    /// A label to set to 0 for the entry's meter and epoch, instead of booking the entry: a replaced value's,
    /// or a mark.
    pub clear: Option<Arc<str>>,
    /// The total that it replaces.
    pub old: i64,
    /// The mark of a value that is the meter's own flow.
    pub flow: Option<Flow>,
}

impl Change<'_> {
    /// The label to send.
    pub fn label<'a>(&'a self, window: &'a Window) -> &'a str {
        self.clear.as_deref().unwrap_or(&window.channel(self.entry).label)
    }

    /// The watt-hours to send.
    pub fn drawn(&self) -> i64 {
        if self.clear.is_some() { 0 } else { self.entry.drawn }
    }
}
