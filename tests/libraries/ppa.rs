//! The crate `ppa`.
