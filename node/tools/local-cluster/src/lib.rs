//! Building blocks for a cluster of `gridseal node` processes on one machine, shared by `gridseal up`,
//! `gridseal bench`, `sim chaos` and the end-to-end tests.
//!
//! [`Children`] keeps the nodes of `up` running, and carries out the faults that the [`FaultController`] has
//! in force. `sim chaos` and the tests start each [`NodeProcess`] themselves, and cut its links in a [`Proxy`].

mod children;
mod cluster_file;
mod fault_controller;
pub mod faults;
mod live_switch;
mod process;
mod proxy;
pub mod readiness;
mod recipes;
mod throttle;

pub use children::{Children, rotate_log};
pub use cluster_file::{NodeAddresses, cluster_file};
pub use fault_controller::{FaultController, Observer};
pub use live_switch::LiveSwitch;
pub use ports::free_address;
pub use process::{NodeProcess, NodeSpec, last_log_line, read_log};
pub use proxy::Proxy;
pub use recipes::{log_path, recipes};
