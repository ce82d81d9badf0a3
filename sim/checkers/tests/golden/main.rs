//! Golden histories: for each checker, valid ones that it accepts and ones with a single defect that it must
//! detect.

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
#[path = "../../../../node/core/ledger/tests/common/mod.rs"]
mod common;
mod deliveries;
mod faulty_ledgers;
mod histories;
mod invariants;
mod limits;
mod liveness;
mod log;
mod market;
mod metrics;
mod monitor;
mod oracle;
mod parties;
mod pools;
#[path = "../../../src/harness/product.rs"]
mod product;
mod programs;
mod raft;
mod reads;
mod rights;
mod services;
mod tokens;
mod wal;
