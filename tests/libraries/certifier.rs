//! The crate `certifier`.
