//! Responses about the nodes themselves: their status, the cluster, and who may do what.

pub mod access;
pub mod certificate;
pub mod cluster;
pub mod events;
pub mod keys;
pub mod pending;
pub mod status;
