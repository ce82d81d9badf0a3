//! The commands of `gridseal`.

mod bench;
mod commands;
mod fault_injection;
mod signing;
mod study;
pub mod up;
