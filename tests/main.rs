//! End-to-end tests with real processes of the built binary. They form one program, so that it is linked
//! once.

#![allow(unreachable_pub, reason = "a test is no API")]

mod api;
mod cli;
mod cluster;
mod common;
mod compat;
mod docs;
mod forward;
mod import;
mod layers;
mod libraries;
mod parties;
mod recovery;
mod source;
#[cfg(target_os = "linux")]
mod timing;
