//! The simulated environment: hosts with their clocks, disks, entropy and network.

pub(crate) mod clock;
pub(crate) mod disk;
pub(crate) mod entropy;
mod executor;
pub(crate) mod host;
pub(crate) mod network;
pub(crate) mod world;
