//! The GridSeal node: parties who don't trust one machine agree on the seals of off-grid trades.
//!
//! A request is parsed at the edge ([`api`]), signed and ordered through the [`gateway`], replicated by the crate
//! `raft`, and applied by the crate `ledger` inside the state machine. What was applied feeds the balancing
//! actors, which recompute every seal on their own memory; the node signs what they agree on, and a quorum's
//! signatures in the log make it final.
//!
//! One way in (the log), one mutation (`Ledger::apply`), one way out (its events). [`start::start`] joins the
//! parts over the [`seams`], the same in production and in the simulator.

pub(crate) mod actors;
pub mod alarm;
pub mod api;
pub mod archive;
pub mod backend;
pub mod breaking;
pub mod client;
pub mod config;
pub mod events;
pub mod falsify;
pub(crate) mod feed;
pub(crate) mod founding;
pub mod gateway;
pub mod glance;
pub mod identity;
pub mod jwks;
pub mod jwt;
pub(crate) mod listen;
pub(crate) mod machine;
pub(crate) mod membership;
pub mod metrics;
pub(crate) mod notices;
pub mod order;
pub(crate) mod parts;
pub mod recovery;
pub mod restored;
pub(crate) mod rules;
pub mod say;
pub mod seams;
pub(crate) mod signed;
pub mod start;
pub mod stream;
pub(crate) mod waiters;

#[cfg(test)]
mod testing;
