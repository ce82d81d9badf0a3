//! Why a command stops before it writes, books or discards anything, and how to get past that.
//!
//! A library returns its own type of [`Cause`]. A command or a node puts each into a [`Report`], with words
//! and remedies, and goes on only if the user has [accepted](Accepted) all of them by name.
//! `docs/reference/causes.md` lists the names.
//!
//! This crate is internal to GridSeal, and its interface may change in any release.

mod accepted;
mod command;
mod report;

pub use accepted::{Accepted, UnknownName};
pub use command::Command;
pub use report::{Cause, Remedy, Report};
