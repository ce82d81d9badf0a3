//! TODO

pub mod retention;
pub mod failstop;
pub mod archive;
