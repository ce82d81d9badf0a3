//! TODO

pub mod restored;
pub(crate) mod founding;
pub(crate) mod rules_announcer;
pub(crate) mod membership;
