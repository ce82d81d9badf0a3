//! Tests of the study crate's public interface.

#![allow(unreachable_pub, reason = "a test is no API")]

mod files;
mod folder;
mod keys;
mod limits;
mod names;
mod overlaps;
mod prices;
mod random;
mod ratios;
mod seals;
mod street;
mod sweeps;
