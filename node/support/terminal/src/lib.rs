//! What the programs need of a terminal: printing that survives a closed pipe, wrapped help, escaped text,
//! and progress.

pub mod events;
pub mod help;
pub mod output;
pub mod text;
