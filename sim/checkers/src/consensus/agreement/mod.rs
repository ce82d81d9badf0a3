//! Agreement: all honest nodes have the same blocks, seals and states.
//!
//! This folder has the comparisons between nodes, as pure types and functions. Each kind of run only collects
//! the nodes' values, and passes them in. The callers' paths below are in `sim/src`.
//!
//! # Blocks and seals
//!
//! A block's digest covers its seals and all earlier blocks, so nodes that have the same digest at a log
//! index agree on every seal up to there. [`BlockDigests`], in `blocks.rs`, compares each node's digest with
//! that of the first node that had the block:
//!
//! - in simulated runs, including communities and forged logs, after each step in which a node has applied
//!   entries (`harness/observer/blocks.rs`);
//! - on real processes, whenever a poll shows a new block (`chaos/scenario/watch.rs`).
//!
//! # The other comparisons
//!
//! | what | when | file | caller |
//! | --- | --- | --- | --- |
//! | the state digests at one log index | at each sample of a simulated node, or poll of a real one | `states.rs` | `harness/cluster.rs`, `chaos/monitor.rs` |
//! | the same, as `state machine safety` | at each status that the observer passes on | `states.rs` | [`crate::monitor`] |
//! | the journals, contracts and seal digests that clients received | after the run | `responses.rs` | [`crate::check`] |
//! | a trade's bills | after the run | `responses.rs` | `outcome/trade` |
//! | a certified block and the forger's true one, as `forgery` | every 50 ms of a run with a forger | `blocks.rs` | `harness/dishonest.rs` |
//! | the chains of signed and certified blocks, as `one chain` and `one history` | every 50 ms of a run with a forged log | `chains.rs` | `harness/dishonest.rs` |
//! | all seals that were ever certified, as `one history` | after a disaster | `digests.rs` | `harness/disaster/certificates.rs` |
//! | the nodes' newest states or blocks, to tell when they have converged | after the faults | `digests.rs` | [`super::recovery`], `harness/observer/rest.rs`, `report` |
//!
//! Violations have the name `agreement`, unless the table gives another. The callers leave out the nodes that
//! were deliberately damaged or made to compute wrongly, and name them in the [evidence](crate::evidence).
//!
//! # What is not here
//!
//! Nodes can agree on a wrong result. [`super::replay`] therefore compares their states, blocks and seals
//! with a replay of the log, and [`crate::clients::answers`] compares their responses with the oracle.
//!
//! The logs themselves are compared by [`super::raft`], and in runs without a ledger by
//! `harness/raft_only.rs`.

mod blocks;
mod chains;
mod digests;
mod responses;
mod states;

pub use self::blocks::{BlockComparison, BlockDigests, forged_block};
pub use self::chains::Chains;
pub use self::digests::{FirstDigests, MajorityDigests, all_equal, contested};
pub(crate) use self::responses::check;
pub use self::responses::differing_bills;
pub use self::states::{StateDigests, States};
