//! Tests of the meter reader's public API.

mod accounted;
mod assumed;
mod batteries;
mod cases;
mod companions;
mod counters;
mod days;
mod drafts;
mod every_column;
mod first_rows;
mod formats;
mod fuzz;
mod guesses;
mod houses;
mod layouts;
mod once;
mod one_edit;
mod portals;
mod property;
mod rounding;
mod stated;
mod steps;
mod strict;
mod suggested;
mod support;
mod times;
