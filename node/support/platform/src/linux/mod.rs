//! The implementations for Linux.

mod file_system;
mod machine;
mod memory;
mod process;
mod socket_user;
mod sockets;

pub use file_system::{allocate, is_in_memory, shut_down_file_system};
pub use machine::describe_machine;
pub use memory::memory;
pub use process::{
    continue_when_parent_dies, cpu_seconds, is_stopped, lower_thread_priority, peak_rss, reset_peak_rss, rss,
    thread_cpu_seconds,
};
pub use socket_user::client_user;
pub use sockets::is_port_used_by;

/// The first number on the line that begins with `field`.
fn number_after(text: &str, field: &str) -> Option<u64> {
    let rest = text.lines().find_map(|line| line.strip_prefix(field))?;
    rest.split_ascii_whitespace().next()?.parse().ok()
}
