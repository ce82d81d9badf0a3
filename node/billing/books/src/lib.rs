//! The books of those who send and receive bills. The cluster doesn't know what was sent, so a folder of files
//! is the record.
//!
//! | module | job |
//! | --- | --- |
//! | [`bills`] | makes the bills in one folder add up to what one bill for the whole time would charge |
//! | [`invoices`] | decides what a seller's next invoice charges, given the earlier ones |
//! | [`verify`] | checks proofs and their documents against trusted keys |
//!
//! The crate reads and writes files, but contacts no node, reads no clock and prints nothing. It returns
//! [causes](causes::Cause), which the commands put into words.
//!
//! It is internal to GridSeal, and its interface may change in any release.

pub mod bills;
pub mod files;
mod input;
pub mod invoices;
pub mod verify;

pub use input::InputLimit;
