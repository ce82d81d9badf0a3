//! The crate `history`.
