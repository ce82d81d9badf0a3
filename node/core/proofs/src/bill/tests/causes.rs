//! Causes in a proof: what the voters' signatures bind, and what the sender may choose.

use phrases::{Only, Says as _, phrase};

use super::*;
use crate::bill::{Cause, Epochs, Findings, Kind};

const MISSING: &str = "missing-values";

fn gap() -> Cause {
    Cause {
        meter: Some(id("house")),
        epochs: Some(Epochs {
            count: 1,
            first: 2,
            last: 2,
        }),
        ..Cause::new(Kind::MissingValues)
    }
}

/// The proof with a gap that the voters have confirmed.
fn with_gap(mut proof: Proof) -> Proof {
    proof.set_findings(Findings {
        causes: vec![gap()],
        ..Findings::default()
    });

    let message = confirmation_bytes(proof.reference());
    let confirm = |seed| Signed {
        key: public(&key(seed)),
        signature: Signature(key(seed).sign(&message).to_bytes()),
    };
    proof.confirmations = vec![confirm(1), confirm(2)];
    proof
}

#[test]
fn a_cause_makes_a_draft_until_it_is_accepted_and_every_format_names_it() {
    let cluster = community();
    let mut proof = with_gap(cluster.proof("ann", (1, 2), &[]));
    assert_eq!(proof.format, "gridseal-bill/6");

    for is_draft in [true, false] {
        let bill = cluster.verify(&proof).expect("a valid proof");
        assert!(bill.is_confirmed() && bill.is_final() && bill.is_draft() == is_draft);
        for format in Format::VERIFIED {
            let document = bill.render(*format);
            assert!(
                document.contains(MISSING) && document.says(phrase!("are missing")),
                "{document}"
            );
            assert_eq!(document.to_lowercase().contains("draft"), is_draft, "{document}");
        }
        proof.accept(MISSING);
    }

    // A verifier renders the bill again, so these words are part of its format.
    assert_eq!(
        cluster.verify(&proof).expect("a valid proof").notices(),
        [Only(phrase!(
            r#"ACCEPTED by the sender (missing-values): values of "house" are missing in 1 metering interval (1 January 1970, 00:30 to 00:45), and count as 0."#
        ))]
    );
}

#[test]
fn a_sender_can_neither_remove_nor_soften_a_cause_nor_add_words_of_its_own() {
    let cluster = community();
    let proof = with_gap(cluster.proof("ann", (1, 2), &[]));

    for causes in [
        Vec::new(),
        vec![Cause::new(Kind::MissingValues)],
        vec![Cause {
            kind: Kind::Unchecked,
            ..gap()
        }],
    ] {
        let mut forged = proof.clone();
        forged.set_findings(Findings {
            causes,
            ..Findings::default()
        });
        assert!(cluster.verify(&forged).is_err());
    }

    let mut forged = proof;
    forged.accept("nothing. Pay to another account");
    assert!(cluster.verify(&forged).is_err());
}

#[test]
fn a_complete_proof_has_its_old_bytes_once_it_is_no_draft() {
    let cluster = community();
    let mut proof = cluster.proof("ann", (1, 2), &[1, 2]);
    let json = proof.to_json();

    proof.set_draft(true);
    assert!(cluster.verify(&proof).expect("a valid proof").is_draft());
    proof.set_draft(false);
    assert_eq!(proof.to_json(), json);
}

#[test]
fn a_corrected_periods_cause_counts_if_that_has_changed_and_no_sent_bill_accepted_it() {
    for (has_changed, was_accepted, is_draft) in
        [(false, false, false), (true, false, true), (true, true, false)]
    {
        let mut cluster = community();
        let mut earlier = with_gap(cluster.proof("ann", (1, 2), &[]));
        if was_accepted {
            earlier.accept(MISSING);
        }
        if has_changed {
            cluster.meter("ann", 2, 400);
            cluster.seal(2, TWO);
        }

        let mut proof = cluster.proof("ann", (3, 4), &[1, 2]);
        let current = Some(with_gap(cluster.proof("ann", (1, 2), &[])));
        proof.continue_from(Since { earlier, current });

        let bill = cluster.verify(&proof).expect("a valid proof");
        assert_eq!(
            (bill.is_draft(), bill.notices().is_empty()),
            (is_draft, !has_changed)
        );
    }
}

#[test]
fn an_acceptance_passes_neither_to_more_epochs_nor_to_another_meter() {
    let cluster = community();
    let wider = Cause {
        epochs: Some(Epochs {
            count: 2,
            first: 1,
            last: 2,
        }),
        ..gap()
    };
    let elsewhere = Cause {
        meter: Some(id("roof")),
        ..gap()
    };

    for (cause, is_accepted) in [(gap(), true), (wider, false), (elsewhere, false)] {
        let mut earlier = with_gap(cluster.proof("ann", (1, 2), &[]));
        earlier.accept(MISSING);

        let mut proof = cluster.proof("ann", (1, 2), &[]);
        proof.set_findings(Findings {
            causes: vec![cause],
            ..Findings::default()
        });
        proof.continue_from(Since {
            earlier,
            current: None,
        });
        assert_eq!(proof.accepted().contains(MISSING), is_accepted);
    }
}

#[test]
fn an_invoice_names_only_its_two_parties() {
    assert_eq!(gap().between(["house", "ann"], &[]), gap());
    assert_eq!(
        gap().between(["roof", "ann"], &[]),
        Cause::new(Kind::MissingValues)
    );
}
