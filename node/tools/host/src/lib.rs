//! Connects a node to the machine that it runs on: its disk, sockets, file descriptors, certificates and log.
//!
//! The server doesn't know whether its environment is real. This crate supplies the real one, as the
//! simulator supplies the other.
//!
//! This crate is internal to GridSeal, and its interface may change in any release.

pub mod disk_location;
pub mod encryption;
pub mod fd_reserve;
pub mod file_monitor;
pub mod host_monitor;
pub mod listen;
pub mod log_filter;
pub mod log_format;
pub mod log_queue;
pub mod owners;
mod resources;
pub mod startup;
