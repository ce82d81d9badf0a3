//! Meter files as their readers' callers see them.

mod accounted;
mod assumed;
mod cases;
mod companions;
mod formats;
mod fuzz;
mod houses;
mod layouts;
mod once;
mod portals;
mod property;
mod rounding;
mod suggested;
mod support;
