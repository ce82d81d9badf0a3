//! The fallbacks for systems other than Linux.

#![cfg_attr(
    target_os = "linux",
    allow(unreachable_pub, reason = "compiled only for a test")
)]

use std::fs::File;
use std::io;
use std::net::SocketAddr;
use std::path::Path;

use crate::{Capacity, Machine};

fn needs_linux<T>(what: &str) -> io::Result<T> {
    Err(io::Error::new(
        io::ErrorKind::Unsupported,
        format!("{what} needs Linux"),
    ))
}

/// Does nothing: the priority belongs to the whole process here.
pub fn lower_thread_priority(_niceness: i32) {}

/// Does nothing. A suspended process still gets SIGCONT if its parent's death orphans its process group.
pub fn continue_when_parent_dies() {}

/// Always false: a socket's process is unknown.
#[must_use]
pub fn is_port_used_by(_port: u16, _programs: &[&str]) -> bool {
    false
}

/// Always unknown.
pub fn client_user(_client: SocketAddr, _server: SocketAddr) -> io::Result<Option<u32>> {
    Ok(None)
}

/// Always true, so that nobody waits for it.
#[must_use]
pub fn is_stopped(_pid: u32) -> bool {
    true
}

/// Always false: the kind of file system is unknown.
pub fn is_in_memory(dir: &Path) -> io::Result<bool> {
    dir.metadata().map(|_| false)
}

/// Always unknown.
#[must_use]
pub fn memory() -> Option<Capacity> {
    None
}

/// Describes nothing.
#[must_use]
pub fn describe_machine(_dir: &Path) -> Machine {
    Machine::default()
}

/// Unsupported.
pub fn cpu_seconds(_pid: u32) -> io::Result<f64> {
    needs_linux("measuring CPU time")
}

/// Unsupported.
pub fn thread_cpu_seconds() -> io::Result<f64> {
    needs_linux("measuring CPU time")
}

/// Unsupported.
pub fn rss(_pid: u32) -> io::Result<u64> {
    needs_linux("measuring memory")
}

/// Unsupported.
pub fn peak_rss(_pid: u32) -> io::Result<u64> {
    needs_linux("measuring memory")
}

/// Unsupported.
pub fn reset_peak_rss(_pid: u32) -> io::Result<()> {
    needs_linux("measuring memory")
}

/// Unsupported.
pub fn allocate(_file: &File, _offset: u64, _bytes: u64) -> io::Result<()> {
    needs_linux("filling a disk")
}

/// Unsupported.
pub fn shut_down_file_system(_dir: &Path) -> io::Result<()> {
    needs_linux("cutting a disk's power")
}
