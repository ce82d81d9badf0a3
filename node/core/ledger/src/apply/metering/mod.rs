//! Meters: their direction, their devices and their register readings.

mod meter;
mod reading;
