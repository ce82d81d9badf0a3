//! Meter files as their readers' callers see them.

mod cases;
mod formats;
mod fuzz;
mod houses;
mod layouts;
mod portals;
mod rounding;
