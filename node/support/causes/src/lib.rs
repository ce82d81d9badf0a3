//! Why a command stops before it writes, books or discards anything, and how to get past that.
//!
//! A library returns its own type of [`Cause`]. A command or a node puts each into a [`Report`], with words
//! and remedies, and goes on only if the user has [accepted](Accepted) all of them by name.
//! `docs/reference/causes.md` lists the names.
//!
//! Any other advice is a [`Message`], which has the [`Command`]s that it mentions beside its text. A program
//! [completes](Message::completed) them so that they work when they are pasted.
//!
//! A library returns an enum of its errors, which can [`Explain`] itself as a [`Failure`]. Only a program prints
//! that, and chooses an exit code.
//!
//! This crate is internal to GridSeal, and its interface may change in any release.

mod accepted;
mod command;
mod failure;
mod message;
mod report;

pub use accepted::{Accepted, UnknownName};
pub use command::Command;
pub use failure::{Explain, Failure, Kind, at};
pub use message::{MENTIONS_FIELD, Mentions, Message};
pub use report::{Cause, Remedy, Report};
