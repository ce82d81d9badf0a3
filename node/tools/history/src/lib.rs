//! A cluster's kept log, for `audit`, `log` and `recover`. The [`reader`] fetches it from the nodes or from a
//! disk, and replays it. [`lines`] says what each action that passes the [`filter`] did.
//!
//! This crate is internal to GridSeal, and its interface may change in any release.

mod effects;
mod error;
pub mod filter;
pub mod lines;
pub mod reader;
pub mod wording;

pub use self::error::Error;
