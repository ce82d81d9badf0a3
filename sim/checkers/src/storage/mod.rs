//! Checkers of disk use: the archive, file retention, and stopping on disk errors.

pub mod archive;
pub mod failstop;
pub mod retention;
