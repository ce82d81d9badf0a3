//! Integration tests of the ledger's public API.

#![allow(unreachable_pub, reason = "a test is no API")]

mod adoption;
mod affected_epochs;
mod approvals;
mod archive;
mod batches;
mod books;
mod caps;
mod certificates;
mod checkpoints;
mod common;
mod consent;
mod empty_blocks;
mod epoch_ranges;
mod generations;
mod hashing;
mod marked_totals;
mod market;
mod preparation;
mod read_copy;
mod readings;
mod replay;
mod resealing;
mod scripts;
mod strategies;
mod totals;
mod vectors;
