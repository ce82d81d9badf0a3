//! The public names of release 0.1.0 that have since changed. New code doesn't use them.

pub use crate::attachments::{
    AttachmentError as Unreadable, AttachmentGuard as Hold, AttachmentReader as Reader,
};
pub use crate::error::{FatalError as Fault, FatalErrorKind as FaultKind};
pub use crate::threads::{
    Priority as Pace, block_in_place as aside, block_in_place_if as aside_if, spawn_background as elsewhere,
};
