//! Which auditors' approvals count for a seal.

use ledger::{Ledger, Refusal};

use crate::common::{Cluster, script};

fn act(cluster: &mut Cluster, line: &str) -> Option<Refusal> {
    let action = script::parse(line).expect("an action");
    cluster.act(action).refusal().cloned()
}

fn approve(cluster: &mut Cluster, auditor: &str) {
    let action = script::parse("approve s 1").expect("an action");
    let envelope = cluster.signed(&script::auditor(auditor), action);
    assert_eq!(cluster.submit(envelope).refusal(), None);
}

#[test]
fn the_approval_of_a_replaced_auditor_does_not_count() {
    let cluster = &mut Cluster::newest();
    assert_eq!(act(cluster, "settle s 1 5"), None);
    assert_eq!(act(cluster, "audit s 1 a1"), None);
    approve(cluster, "a1");
    assert_eq!(act(cluster, "audit s 1 a2"), None);
    let refusal = act(cluster, "seal s 1");
    assert!(
        matches!(refusal, Some(Refusal::ApprovalMissing { have: 0, want: 1, .. })),
        "{refusal:?}"
    );
    approve(cluster, "a2");
    assert_eq!(act(cluster, "seal s 1"), None);
}

#[test]
fn the_approval_of_an_empty_epoch_survives_a_snapshot() {
    let cluster = &mut Cluster::newest();
    assert_eq!(act(cluster, "settle s 0 5"), None);
    assert_eq!(act(cluster, "audit s 1 a1"), None);
    approve(cluster, "a1");
    cluster.ledger = Ledger::restore(&cluster.ledger.snapshot()).expect("our own snapshot");
    assert_eq!(act(cluster, "settle s 1 5"), None);
    assert_eq!(act(cluster, "seal s 1"), None);
}
