//! Building blocks for a cluster of `gridseal node` processes on one machine, shared by `gridseal up`,
//! `gridseal bench`, `sim chaos` and the end-to-end tests.
//!
//! [`Children`] keeps the nodes of `up` running, and carries out the faults that the [`FaultController`] has
//! in force. `sim chaos` and the tests start each [`NodeProcess`] themselves, and cut its links in a [`Proxy`].
//! Other commands reach a running `up` through [`up_lock`] and [`control`], and [`deletion`] removes its files.

mod children;
mod cluster_file;
pub mod control;
pub mod deletion;
mod fault_controller;
pub mod faults;
mod live_switch;
mod process;
mod proxy;
pub mod readiness;
mod recipes;
mod throttle;
pub mod up_lock;

pub use children::{Children, CrashLoops, rotate_log};
pub use cluster_file::{NodeAddresses, cluster_file};
pub use fault_controller::{FaultController, Imminent};
pub use live_switch::LiveSwitch;
pub use ports::free_address;
pub use process::{NodeProcess, NodeSpec, last_log_line, read_log};
pub use proxy::Proxy;
pub use recipes::{log_path, recipes};
