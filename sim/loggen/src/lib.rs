//! Logs for the ledger, drawn from a seed: denser and odder than any cluster writes.
//!
//! A [`Log`] is made of [`style`]'s actions, signed with the keys of a [`cluster`]; an [`Archiving`] ledger applies it while its
//! epochs come and go. Tests of the ledger and of the checkers use them, and so does every run of the simulator, for what a
//! cluster seldom comes to: a majority that changes under a signature, an approval that comes too late, an epoch that is fetched
//! back for a batch that is refused.
//!
//! Absent on purpose: any opinion on what is right. The oracle has that.

pub mod archiving;
pub mod cluster;
pub mod rng;
pub mod log;
mod market;
pub mod actions;

pub use archiving::Archiving;
pub use rng::Dice;
pub use log::Log;
pub use actions::Style;
