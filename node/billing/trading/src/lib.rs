//! Runs a market, and trades in it.
//!
//! A [`Desk`] is one command's view of a market. The market's operator changes its [`settings`] and its
//! [`participants`]. A participant's operator changes its [`orders`], which [`placing`] sends, and awaits their
//! [`results`].
//!
//! This crate is internal to GridSeal, and its interface may change in any release.

mod desk;
mod error;
pub mod orders;
pub mod participants;
pub mod placing;
pub mod results;
pub mod settings;

pub use desk::{Desk, Outcome};
pub use error::{Contradiction, Error};
