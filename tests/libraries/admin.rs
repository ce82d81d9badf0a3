//! The crate `admin`.
