//! Decides what an import of meter files books. It does no I/O, and words nothing.
//!
//! [`Files`] merges the files' values into a [`Window`]. A [`Planner`] compares each meter and epoch with what
//! is [`Stored`] in the ledger, and returns the [`Change`]s to send. Where a change would replace a value that
//! nothing ranks below it, the planner also finds a [`Cause`], for which the import stops.
//!
//! This crate is internal to GridSeal, and its interface may change in any release.

mod cause;
pub mod clearing;
mod conflicts;
mod files;
mod plan;
mod registers;
mod shares;
pub mod single_value;
mod stored;
#[cfg(test)]
mod tests;
mod window;

pub use cause::{Cause, Extent, Findings, Reversal};
pub use conflicts::Conflicts;
pub use files::{Counts, Files, Namesakes, Overruled, Precedence, are_namesakes, ranges};
pub use plan::{Change, LabelFate, Planner, Question, Source};
pub use shares::{Adjoining, PartialChange, Shares};
pub use stored::{Stored, Total};
pub use window::{Entry, Window, tidy};
