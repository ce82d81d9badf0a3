//! The crate `community-manager`.
