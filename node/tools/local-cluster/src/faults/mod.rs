//! What the faults of the simulator, `sim chaos` and `gridseal break` have in common, and the faults that are in
//! force under `gridseal up`. No I/O.

mod duration;
pub(crate) mod in_force;
mod partition;
pub(crate) mod request;
mod target;

pub use duration::{duration, read_duration};
pub use partition::Partition;
pub use target::{NodeRef, Target};
