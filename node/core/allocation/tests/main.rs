//! Tests of the allocation's public interface.

mod common;
mod examples;
mod laws;
mod random;
mod vectors;
