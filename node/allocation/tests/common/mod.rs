//! What several tests of the deal use.

pub(crate) mod drawn;
pub(crate) mod text;
pub(crate) mod vectors;
