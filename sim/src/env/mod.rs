//! TODO

pub mod network;
pub mod entropy;
pub mod disk;
pub mod clock;
pub mod host;
pub mod world;
