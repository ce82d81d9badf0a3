//! The crate `upload`.
