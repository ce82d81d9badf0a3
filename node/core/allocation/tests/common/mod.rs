//! Helpers shared by the allocation's tests.

pub(crate) mod generate;
pub(crate) mod oracle;
pub(crate) mod vectors;
