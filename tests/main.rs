//! The product as its users see it: real processes of the real binary. One program, so that it is linked once.

#![allow(unreachable_pub, reason = "a test is no API")]

mod api;
mod cli;
mod cluster;
mod common;
mod compat;
mod docs;
mod import;
mod layers;
mod recovery;
mod source;
