//! The parts of a backup: how much of the log it needs, the host's other files, and its directory.

pub mod acknowledged;
pub mod choice;
pub mod copy;
mod error;
pub mod host_files;
pub mod repair;
pub mod staging;

pub use self::error::{Error, Unfit};
