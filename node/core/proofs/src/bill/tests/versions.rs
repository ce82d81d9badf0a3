//! A bill across a change of price.

use ledger::model::contract::ppa::Replacement;

use super::proof::ContractProof;
use super::*;

/// Both sides change the price of epoch 2, which is sealed, to 0.20.
fn repriced() -> Cluster {
    let mut cluster = community();
    let replacement = Replacement {
        contract: terms("ann").id,
        new_id: "sun@2".parse().expect("an id"),
        price: MicroCurrency::new(200_000).expect("a price"),
        energy: terms("ann").energy,
        valid_from: Some(epoch(2)),
        drop_later: false,
    };
    let action = Action::ReplaceContract { replacement };
    cluster.act(ANN, action.clone());
    cluster.act(HOUSE, action);
    assert!(!cluster.bill("ann", (1, 2)).is_final());
    cluster.seal(2, TWO);
    cluster
}

#[test]
fn each_version_has_its_line_and_only_such_a_bill_has_the_new_format() {
    let cluster = repriced();
    let bill = cluster.bill("ann", (1, 2));
    assert!(bill.is_final() && bill.is_confirmed());
    assert_eq!(
        traded(&bill.period),
        [
            ["bought", "house", "0.500", "0.166667"],
            ["bought", "house", "1.000", "0.200000"]
        ]
    );
    assert_eq!(bill.signatures[1].proposed_by, bill.signatures[0].confirmed_by);
    let [before, after] = [1, 2].map(|at| cluster.proof("ann", (at, at), &[1, 2]));
    assert_eq!([&before.format, &after.format], [FORMAT, "gridseal-bill/5"]);
    assert_eq!(after.delivering_contracts(), Ok(vec![terms("ann").id]));
}

#[test]
fn the_envelopes_bind_a_version_and_the_reference_binds_them() {
    let cluster = repriced();
    let fails = |confirmers: &[u8], forge: fn(&mut ContractProof)| {
        let mut proof = cluster.proof("ann", (1, 2), confirmers);
        forge(&mut proof.contracts[1]);
        cluster.verify(&proof).is_err()
    };
    assert!(!fails(&[], |_| {}));
    assert!(fails(&[], |version| version.terms.0.energy = Wh::ZERO));
    assert!(fails(&[], |version| version.terms.0.valid_from = Some(epoch(1))));
    assert!(fails(&[], |version| version.confirmation = None));
    assert!(fails(&[], |version| version.confirmation = version.proposal.clone()));
    assert!(fails(&[], |version| version
        .confirmation
        .as_mut()
        .expect("signed")
        .0
        .nonce[0] ^= 1));
    assert!(fails(&[], |version| version.ppa = None));
    assert!(fails(&[1, 2], |version| version.ppa = "other".parse().ok()));
    assert!(fails(&[1, 2], |version| (
        version.proposal,
        version.confirmation
    ) = (None, None)));
}
