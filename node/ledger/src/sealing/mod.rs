//! TODO

pub(crate) mod v2;
pub(crate) mod v1;
