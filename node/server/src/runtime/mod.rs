//! TODO

pub(crate) mod notices;
pub mod admin_command;
pub(crate) mod listen;
pub mod alarm;
pub mod events;
pub(crate) mod feed;
pub mod status;
pub(crate) mod supervisor;
