//! Tests of the meter reader's public API.

mod accounted;
mod assumed;
mod cases;
mod companions;
mod days;
mod every_column;
mod formats;
mod fuzz;
mod guesses;
mod houses;
mod layouts;
mod once;
mod portals;
mod property;
mod rounding;
mod stated;
mod steps;
mod strict;
mod suggested;
mod support;
