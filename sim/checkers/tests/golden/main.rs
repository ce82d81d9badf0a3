//! Golden histories: for each checker, valid ones that it accepts and ones with a single defect that it must detect.

mod agree;
mod answers;
mod archive;
mod attestation;
mod certificates;
mod clients;
#[allow(
    dead_code,
    unreachable_pub,
    unused_imports,
    reason = "the ledger's tests use all of it"
)]
#[path = "../../../../node/ledger/tests/common/mod.rs"]
mod common;
mod invariants;
mod limits;
mod log;
mod metrics;
mod odd;
#[path = "../../../src/harness/product.rs"]
mod product;
mod raft;
mod reads;
mod small;
mod tokens;
mod wal;
mod watch;
