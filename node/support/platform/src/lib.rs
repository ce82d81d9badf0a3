//! Everything that GridSeal uses of Linux alone: `/proc`, a socket's user, a thread's own priority, a signal at
//! the parent's death, and two file system calls.
//!
//! On other Unix systems the functions come from `portable.rs`. There, what a node needs degrades harmlessly,
//! and measurements and disk faults fail with [`std::io::ErrorKind::Unsupported`].
//!
//! This crate is internal to GridSeal, and its interface may change in any release.

#[cfg(target_os = "linux")]
mod linux;
#[cfg(any(test, not(target_os = "linux")))]
mod portable;

#[cfg(target_os = "linux")]
use linux as system;
#[cfg(not(target_os = "linux"))]
use portable as system;

pub use system::{
    allocate, client_user, continue_when_parent_dies, cpu_seconds, describe_machine, is_in_memory,
    is_port_used_by, is_stopped, lower_thread_priority, memory, peak_rss, reset_peak_rss, rss,
    shut_down_file_system, thread_cpu_seconds,
};

/// The size of a disk or of memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Capacity {
    /// The bytes that are still available.
    pub free: u64,
    /// All bytes.
    pub total: u64,
}

/// The hardware and its current load. What the system doesn't tell is `None`.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Machine {
    /// The processor's model name.
    pub cpu: Option<String>,
    /// The installed memory.
    pub memory_bytes: Option<u64>,
    /// The kernel's release.
    pub kernel: Option<String>,
    /// The file system and device of the given directory, such as `ext4 on /dev/sda1`.
    pub disk: Option<String>,
    /// The number of runnable processes, averaged over the last minute.
    pub load: Option<f64>,
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    /// Only Linux is tested, so nothing else would notice a fallback that no longer compiles in its place.
    #[test]
    fn each_fallback_has_the_signature_of_its_function() {
        macro_rules! same_signatures {
            ($($name:ident)+) => { $(let _ = [linux::$name, portable::$name];)+ };
        }
        same_signatures!(
            allocate client_user cpu_seconds describe_machine is_in_memory is_port_used_by is_stopped
            continue_when_parent_dies
            lower_thread_priority memory peak_rss reset_peak_rss rss shut_down_file_system thread_cpu_seconds
        );
        let error = portable::cpu_seconds(std::process::id()).expect_err("no made-up measurement");
        assert_eq!(error.kind(), std::io::ErrorKind::Unsupported);
    }
}
