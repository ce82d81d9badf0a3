//! The cluster's life cycle: founding, membership, restored disks, disaster recovery and the rules version.

pub(crate) mod compact_archive;
pub mod disk_log;
pub(crate) mod empty_block;
pub(crate) mod endorser;
pub(crate) mod founding;
pub mod history;
pub(crate) mod membership;
pub mod recovery;
pub mod restored;
pub(crate) mod rules_announcer;
pub(crate) mod seal_monitor;
