//! The deal as its callers see it.

mod common;
mod random;
mod vectors;
