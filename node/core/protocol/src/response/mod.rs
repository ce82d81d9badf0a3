//! The bodies of successful responses.

pub mod books;
pub mod node;
mod scalars;

pub use scalars::{Hex, Object, Sum, Text};

/// The oldest release whose nodes send the responses that these types describe.
#[doc(hidden)]
pub const OLDEST_RELEASE: &str = "0.13.0";
