//! Checkers of disk use: the archive and its repair, file retention, and stopping on disk errors.

pub mod archive;
pub mod failstop;
pub mod repair;
pub mod retention;
