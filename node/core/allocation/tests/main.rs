//! Tests of the allocation's public interface.

extern crate gridseal_allocation as allocation;

mod common;
mod examples;
mod laws;
mod random;
mod vectors;
