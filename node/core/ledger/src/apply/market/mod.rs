//! Markets: their terms and members, orders, and gates.

mod gate;
mod orders;
mod setup;
