//! The bodies of successful responses. They also deserialise the responses of older nodes.

pub mod books;
pub mod node;
mod scalars;

pub use scalars::{Hex, Object, Sum, Text};
