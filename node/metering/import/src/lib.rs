//! Decides what an import of meter files books. It does no I/O, and words nothing.
//!
//! [`Files`] merges the files' values into a [`Window`]. A [`Planner`] compares each meter and epoch with what
//! is [`Stored`] in the ledger, and returns the [`Change`]s to send. Where a change would replace a value that
//! nothing ranks below it, or book one that can't be right, the planner also finds a [`Cause`], for which the
//! import stops. Some causes depend on other epochs than the files', which an [`Inquiry`] asks for.
//!
//! This crate is internal to GridSeal, and its interface may change in any release.

mod cause;
mod change;
pub mod clearing;
mod conflicts;
mod files;
mod findings;
mod plan;
mod registers;
mod resolution;
mod shares;
pub mod single_value;
mod stored;
#[cfg(test)]
mod tests;
mod window;

pub use cause::{Cause, Extent, Reversal, Sums};
pub use change::Change;
pub use conflicts::Conflicts;
pub use files::{Counts, Files, Namesakes, Overruled, Precedence, are_namesakes, ranges};
pub use findings::{Findings, Inquiry};
pub use plan::{LabelFate, Planner, Question, Source};
pub use shares::{Adjoining, PartialChange, Shares};
pub use stored::{Excerpt, Stored, Total};
pub use window::{Entry, Window, tidy};
