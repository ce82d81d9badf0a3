//! What the programs need of a terminal: printing that survives a closed pipe, wrapped help, escaped text,
//! progress, and the causes for which a command stops.

pub mod causes;
pub mod events;
pub mod help;
pub mod output;
pub mod text;
