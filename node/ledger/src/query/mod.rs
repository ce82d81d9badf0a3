//! TODO

pub mod consistency;
pub mod certificate;
pub mod export;
pub mod listing;
pub mod overview;
pub mod read;
