//! Tests of the allocation's public interface.

mod common;
mod random;
mod vectors;
