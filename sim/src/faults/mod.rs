//! What a run does to the cluster. A [`Step`] injects a [`Fault`], ends one, or gives an admin's [`Order`].
//! [`description`] has their properties, a [`Plan`] schedules them, and [`syntax`] reads and writes them in
//! scenario files. Each shape of [`Partition`] is defined in `local-cluster`, which `gridseal break` uses too.
//!
//! Nothing here injects a fault. The [world](crate::env::world) does that, and the [`timeline`] records it.

pub(crate) mod clock;
mod description;
pub(crate) mod duration;
mod fault;
pub(crate) mod in_force;
mod line;
pub(crate) mod moments;
mod named;
pub(crate) mod plan;
pub(crate) mod schedule;
pub(crate) mod shortage;
pub(crate) mod spans;
mod step;
pub(crate) mod syntax;
pub(crate) mod timeline;

pub(crate) use local_cluster::faults::{NodeRef, Partition, Target};

pub(crate) use self::description::Mechanism;
pub(crate) use self::fault::{
    BLINK_MS, Fault, FileKind, HANG_CUT_MS, LinkKind, Loss, STALLED_MS, STRAND_HEALS_MS, STRAND_MS,
};
pub(crate) use self::line::{LineProperty, scaled};
pub use self::plan::Plan;
pub(crate) use self::plan::joiners;
pub(crate) use self::step::{Ending, Order, Step};
