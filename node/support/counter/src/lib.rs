//! Decides which readings of a meter's register count. Meter files and live readings share this implementation.
//!
//! A [`History`] keeps the recent readings, and chooses their cheapest *explanation*: the one with the fewest lasting faults, then
//! the fewest false readings, then the least energy. A lasting fault is a restart, a step back or another meter. It divides the true
//! readings into *stretches*. Within a stretch the values never fall, and the energy is the difference between neighbours. Nothing is
//! counted between two stretches.
//!
//! | module | job |
//! | --- | --- |
//! | `pieces` | cuts the readings wherever two neighbours can't both be true readings of one stretch |
//! | `path` | finds the cheapest explanation, as a shortest path through the pieces |
//! | `thin` | drops the readings that neither the explanation nor the totals need |
//! | `history` | keeps the readings, and makes the explanation of old ones final |
//!
//! Values are watt-hours if there is a power limit, and may otherwise have any unit.

mod compat;
mod entry;
mod history;
mod path;
mod pieces;
#[cfg(test)]
mod tests;
mod thin;

#[doc(hidden)]
pub use compat::Counter;
pub use entry::{Event, Link, Reading};
#[doc(hidden)]
pub use history::{Explanation, History};
