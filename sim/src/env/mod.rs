//! The simulated environment: hosts with their clocks, disks, entropy and network.

pub mod clock;
pub mod disk;
pub mod entropy;
mod executor;
pub mod host;
pub mod network;
pub mod world;
