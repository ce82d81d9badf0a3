//! The table `[archive]` as written. Its keys go into two types, because programs construct [`Archiving`]
//! from its fields.

use serde::Deserialize;

use super::{Archiving, Retention};

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ArchiveTable {
    after_epochs: Option<u64>,
    correctable_seals: Option<usize>,
    keep_seals: Option<usize>,
    keep_statements: Option<usize>,
    most_seals: Option<usize>,
    most_statements: Option<usize>,
    cache_statements: Option<usize>,
}

impl ArchiveTable {
    pub(super) fn archiving(&self) -> Archiving {
        let default = Archiving::default();
        Archiving {
            after_epochs: self.after_epochs.unwrap_or(default.after_epochs),
            keep_seals: self.keep_seals.unwrap_or(default.keep_seals),
            keep_statements: self.keep_statements.unwrap_or(default.keep_statements),
            most_seals: self.most_seals.unwrap_or(default.most_seals),
            most_statements: self.most_statements.unwrap_or(default.most_statements),
            cache_statements: self.cache_statements.unwrap_or(default.cache_statements),
        }
    }

    pub(super) fn retention(&self) -> Retention {
        Retention {
            correctable_seals: self.correctable_seals.unwrap_or_default(),
        }
    }
}
