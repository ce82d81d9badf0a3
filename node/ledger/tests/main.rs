//! The ledger as its callers see it.

#![allow(unreachable_pub, reason = "a test is no API")]

mod adoption;
mod books;
mod certificates;
mod common;
mod frozen;
mod generations;
mod oracle;
mod readings;
mod replay;
mod scripts;
mod totals;
mod vectors;
