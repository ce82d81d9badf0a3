//! Changes a cluster's members: joining, promotions and removals, endorsements, and orders to single nodes.

pub mod admission;
pub mod change;
pub mod endorsement;
mod error;
pub mod join;
pub mod orders;

use std::time::Duration;

pub use self::error::Error;

/// How long a change may take.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// The polling interval.
pub(crate) const PAUSE: Duration = Duration::from_millis(100);

/// How long to wait for a starting or busy node to respond.
pub(crate) const RESPONSE: Duration = Duration::from_secs(3);
