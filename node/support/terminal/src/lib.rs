//! What the programs need of a terminal: printing that survives a closed pipe, wrapped help, escaped text,
//! and progress.

mod escape;
pub mod help;
mod numbers;
pub mod output;
pub mod progress;

pub use escape::printable;
pub use numbers::{thousands, whole_kwh};
