//! The product as its users see it: real processes of the real binary. One program, so that it is linked once.

#![allow(unreachable_pub, reason = "a test is no API")]

mod archive;
mod backup;
mod bench;
mod breaking;
mod browser;
mod catch_up;
mod certificates;
mod cli;
mod common;
mod compat;
mod descriptors;
mod divergence;
mod docs;
mod errors;
mod failover;
mod import;
mod layers;
mod lesson;
mod members;
mod pages;
mod partitions;
mod production;
mod recovery;
mod rules;
mod source;
mod stream;
mod study;
mod up;
mod vectors;
