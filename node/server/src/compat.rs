//! The public names of release 0.1.0 that have since moved or changed. New code doesn't use them.

#![allow(missing_docs, reason = "hidden aliases")]

pub use crate::base::config;
pub use crate::base::output as say;
pub use crate::base::seams;
pub use crate::base::stream_protocol as stream;
pub use crate::byzantine as falsify;
pub use crate::cluster::recovery;
pub use crate::fault_injection as breaking;
pub use crate::keys::identity;
pub use crate::keys::jwks;
pub use crate::keys::jwt;
pub use crate::runtime::admin_command as order;
pub use crate::runtime::alarm;
pub use crate::runtime::events;
pub use crate::runtime::status as glance;
