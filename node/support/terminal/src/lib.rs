//! What the programs need of a terminal: printing that survives a closed pipe, wrapped help, escaped text,
//! progress, and the causes for which a command stops.

pub mod causes;
mod escape;
pub mod events;
pub mod help;
mod numbers;
pub mod output;
pub mod text;

pub use escape::printable;
pub use numbers::{cents, kwh, thousands, whole_kwh};
