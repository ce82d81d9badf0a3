//! Names of release 0.1.0 that have been replaced.

#[doc(hidden)]
pub use crate::base::number::DecimalMark as Mark;
#[doc(hidden)]
pub use crate::base::timestamp::IntervalLabel as Names;
#[doc(hidden)]
pub use crate::options::RegisterKind as Says;
#[doc(hidden)]
pub use crate::output::coverage::Coverage as Covered;
