//! Read-only views of the state, and the certificates that prove seals to third parties.

pub mod archive_rows;
pub mod cap_dependencies;
pub mod certificate;
pub mod consistency;
pub mod export;
mod flows;
pub mod listing;
mod markets;
mod meter_coverage;
pub mod overview;
mod ppas;
pub mod read;
mod resealing;
pub mod trust;
