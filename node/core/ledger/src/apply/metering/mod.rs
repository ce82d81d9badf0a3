//! Meters: their direction, their devices, their register readings and their marked totals.

mod marked;
mod meter;
mod reading;
