//! What the commands of a cluster's operators find, decide and write, without their arguments.
//!
//! | module | job |
//! | --- | --- |
//! | [`status`] | finds problems by comparing the nodes' responses |
//! | [`backup`] | decides what a backup needs, and writes it so that an interruption shows |
//! | [`recovery`] | plans a new generation, finds what it would give up, and replaces the disks |
//! | [`founding`] | finds nodes that would found a second ledger |
//! | [`member_files`] | edits the cluster file and its bundle of certificates |
//! | [`members`] | joins a cluster, follows changes of its members, and sends orders to nodes |
//! | [`certificates`] | decides which of one operator's nodes get a new certificate |
//! | [`cluster_file`] | finds the cluster file that a command uses |
//! | [`grants`] | finds the grants that a revoked key may have made |
//!
//! The other modules are what these share, and fail with an [`Error`]. Backups, recoveries and changes of members
//! have errors of their own, which wrap it. Nothing here prints: warnings go to the caller's reporter.
//!
//! This crate is internal to GridSeal, and its interface may change in any release.

pub mod adoption;
pub mod backup;
pub mod cards;
pub mod certificates;
pub mod cluster_file;
pub mod dial_out;
pub mod disk_source;
pub mod drafts;
mod error;
pub mod fixed_settings;
pub mod founding;
pub mod grants;
pub mod local_nodes;
pub mod member_files;
pub mod members;
pub mod ownership;
pub mod plain_text;
pub mod reachability;
pub mod recovery;
pub mod signing;
pub mod status;
pub mod time_zone;

pub use self::error::Error;
