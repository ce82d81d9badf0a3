//! Clearings in proofs, snapshots, the archive and recoveries.

use super::*;
use crate::common::genesis;
use ledger::Ledger;
use ledger::base::canonical::Canonical;
use ledger::invariant::InvariantChecker;
use ledger::market::{BookState, Cleared};
use ledger::query::certificate::{ClearingProof, verify_clearing};
use ledger::state::archive::EvictionPolicy;
use loggen::Archiving;

/// Checks the invariants, and that preparing seals, restarting and archiving change nothing. Returns the
/// number of evictions.
pub fn replay(cluster: &Cluster) -> usize {
    let (mut prepared, mut archiving) = (Ledger::new(), Archiving::default());
    let mut invariants = InvariantChecker::new();
    let digest = |ledger: &Ledger| Some(ledger.checkpoint()?.digest(&[], &mut Default::default()));
    for (index, bytes) in &cluster.log {
        let applied = prepared.apply_raw(*index, bytes);
        invariants.observe(&prepared, &applied).expect("they hold");
        assert_eq!(archiving.apply(*index, bytes), applied);
        while let Some(step) = prepared.next_preparation() {
            step.run();
        }
        while archiving.evict() {}
        archiving.restart().expect("the same");
        archiving.ledger.check_derived().expect("consistent");
    }
    assert_eq!(digest(&archiving.ledger), digest(&cluster.ledger));
    assert!(archiving.ledger.epochs().eq(prepared.epochs()));
    let traded = epoch(TRADED);
    archiving.cache_archived(traded);
    let proof = |ledger: &Ledger| ledger.clearing_proof(&id("m"), traded, Some(&id("b")));
    assert_eq!(proof(&archiving.ledger), proof(&prepared));
    archiving.evicted
}

#[test]
fn a_member_proves_its_fill_and_nothing_else() {
    let cluster = &mut market(TERMS, &["s", "b"]);
    run(cluster, [pair(TRADED), line("total s 1 5")]);
    // The block has the clearing and another epoch's seal.
    cluster.now = GATE;
    run(cluster, [line("epoch 1")]);
    let proof = |cluster: &Cluster| {
        json!(
            cluster
                .ledger
                .clearing_proof(&id("m"), epoch(TRADED), Some(&id("b")))
        )
    };
    let verifies = |proof: Value| {
        let proof: ClearingProof = from_value(proof).expect("a proof");
        verify_clearing(&proof, &genesis(3).nodes).is_ok()
    };
    assert!(!verifies(proof(cluster)));
    certify(cluster);
    let proof = proof(cluster);
    assert!(verifies(proof.clone()));
    assert_eq!(proof["member"]["fill"]["payment"], 150_000);
    assert!(!proof.to_string().contains(r#""s""#));
    for field in [
        "/member/fill/payment",
        "/member/fill/sold",
        "/clearing/price",
        "/clearing/terms/imbalance_buy",
    ] {
        let mut forged = proof.clone();
        *forged.pointer_mut(field).expect("a field") = json!(1);
        assert!(!verifies(forged), "{field}");
    }
    replay(cluster);
    let cleared = &cluster
        .ledger
        .clearing(&id("m"), epoch(TRADED))
        .expect("cleared")
        .cleared;
    for bit in 0..8 * cleared.to_bytes().len() {
        let mut bytes = cleared.to_bytes();
        bytes[bit / 8] ^= 1 << (bit % 8);
        assert!(
            Cleared::from_bytes(&bytes)
                .ok()
                .is_none_or(|other| other.to_bytes() == bytes)
        );
    }
}

#[test]
fn epochs_that_are_never_sealed_are_archived_by_age() {
    let cluster = &mut market(TERMS, &["s", "b"]);
    for at in 1..=9 {
        run(cluster, [pair(at)]);
        tick(cluster, at * EPOCH_MS);
        certify(cluster);
    }
    let policy = EvictionPolicy {
        after_epochs: 4,
        keep_seals: usize::MAX,
        keep_statements: usize::MAX,
    };
    assert_eq!(
        cluster.ledger.due_for_archive(&policy.into()),
        [[1, 2, 3].map(epoch)]
    );
    assert_eq!(
        cluster.ledger.fill_epochs(&id("s"), 8..20),
        [8, 9].map(epoch).into()
    );
    run(cluster, ["total s 3 -600", "epoch 3"].map(line));
    assert_eq!(cluster.ledger.backed(&id("s"), epoch(3), None), Some(600));
    assert_eq!(replay(cluster), 8);
}

#[test]
fn a_recovery_voids_only_the_open_books() {
    let backup = &mut market(TERMS, &["s", "b"]);
    run(backup, [pair(3), pair(4)]);
    tick(backup, GATE);
    let cluster = &mut crate::generations::recovered(backup, 1, &[1, 2, 3]);
    let states = [3, 4, 5].map(|at| cluster.ledger.book_state(&id("m"), epoch(at)));
    assert_eq!(states, [BookState::Cleared, BookState::Void, BookState::Open]);
    assert_eq!([4, 5].map(|at| code(cluster, pair(at))), ["market_closed", "ok"]);
    assert_eq!(tick(cluster, 4 * EPOCH_MS).block, None);
}

#[test]
fn a_sealed_epoch_stays_in_memory_until_its_orders_have_cleared() {
    let cluster = &mut market(TERMS, &["s", "b"]);
    run(cluster, [line("total s 3 -5"), line("epoch 3")]);
    certify(cluster);
    assert!(cluster.ledger.snapshot_epoch(epoch(TRADED)).is_some());

    run(cluster, [pair(TRADED)]);
    assert!(cluster.ledger.snapshot_epoch(epoch(TRADED)).is_none());

    tick(cluster, GATE);
    run(cluster, [line("epoch 3")]);
    certify(cluster);
    assert!(cluster.ledger.snapshot_epoch(epoch(TRADED)).is_some());
    replay(cluster);
}
