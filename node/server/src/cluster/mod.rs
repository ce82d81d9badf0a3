//! Tasks that keep the cluster itself in order: founding, membership, restored disks and the rules version.

pub(crate) mod founding;
pub(crate) mod membership;
pub mod recovery;
pub mod restored;
pub(crate) mod rules_announcer;
