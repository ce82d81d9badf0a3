//! The faults that the simulator, `sim chaos` and `gridseal break` have in common.

mod duration;
mod partition;
mod target;

pub use duration::{duration, read_duration};
pub use partition::Partition;
pub use target::{NodeRef, Target};
