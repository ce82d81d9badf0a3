//! Decides which readings of a meter's register count. Meter files and live readings share this
//! implementation.
//!
//! Values are watt-hours, and a register has a power limit. Where it falls, or rises faster than the limit
//! allows, one of two things has happened:
//!
//! - In a *glitch*, some readings are false, and the register then returns to its count. No energy is lost:
//!   500, 510, 0, 530 gives 30.
//! - After a *lasting fault*, such as a restart, a step back or another meter, it counts on from the new
//!   value. Only that step is lost: 500, 510, 0, 5 gives 15.
//!
//! An *explanation* says which readings are false and where the lasting faults are. These divide the true
//! readings into *stretches*, within which the energy is the difference between neighbours. The cheapest
//! explanation wins: the one with the fewest lasting faults, then the fewest counted rises that mirror a
//! fall, then the fewest false readings, then the least energy.
//!
//! | module, in reading order | job |
//! | --- | --- |
//! | `limit` | says whether a rise is plausible |
//! | `pieces` | cuts the readings wherever two neighbours can't both be true readings of one stretch |
//! | `path` | finds the cheapest explanation, as a shortest path through the pieces |
//! | `explanation` | turns that path into a verdict on each reading |
//! | `file` | for files: derives the limit and the routine restarts from the readings |
//! | `history` | for live meters: keeps the readings, and makes the explanation of old ones final |
//! | `thin` | for live meters: drops the readings that neither the explanation nor the totals need |

mod entry;
mod explanation;
pub mod file;
mod history;
mod limit;
mod path;
mod pieces;
#[cfg(test)]
mod tests;
mod thin;

pub use entry::{Event, Link, Reading};
pub use history::{Explanation, History};
pub use limit::catches_up;
