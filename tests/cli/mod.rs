//! The commands of `gridseal`.

mod bench;
mod commands;
mod fault_injection;
mod live;
mod study;
pub mod up;
