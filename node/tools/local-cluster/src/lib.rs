//! Building blocks for a cluster of `gridseal node` processes on one machine, shared by `gridseal up`,
//! `gridseal bench`, `sim chaos` and the end-to-end tests. Each of them polls for readiness itself, with its
//! own HTTP client.

mod cluster_file;
mod process;
mod proxy;
mod throttle;

pub use cluster_file::{NodeAddresses, cluster_file};
pub use ports::free_address;
pub use process::{NodeProcess, NodeSpec, last_log_line, read_log};
pub use proxy::Proxy;
