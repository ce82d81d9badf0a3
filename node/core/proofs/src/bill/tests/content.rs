//! What a bill shows, against figures computed by hand.

use phrases::{Says as _, phrase};

use super::*;

#[test]
fn both_sides_get_the_same_amount_and_the_signers_are_named() {
    let cluster = community();
    let (ann, house) = (cluster.bill("ann", (1, 2)), cluster.bill("house", (1, 2)));
    // 166,666.5 rounds to 166,667, plus 333,333.
    assert_eq!(traded(&ann.period), [["bought", "house", "1.500", "0.500000"]]);
    assert_eq!(traded(&house.period), [["sold", "ann", "1.500", "-0.500000"]]);
    assert_eq!(
        [&ann.period.drawn_kwh, &ann.period.fed_in_kwh, &ann.due_rounded],
        ["3.000", "0.000", "0.50"]
    );
    assert_eq!(
        [
            &house.period.drawn_kwh,
            &house.period.fed_in_kwh,
            &house.due_rounded
        ],
        ["0.000", "2.000", "-0.50"]
    );
    assert_eq!(cluster.bill("house", (1, 1)).due_rounded, "-0.17");
    let x = |seed| crate::keys::key_x(&public(&key(seed)));
    assert!(
        ann.render(Format::Text)
            .contains(&format!("proposed by {}, confirmed by {}", x(HOUSE), x(ANN)))
    );
    assert!(ann.confirmed && ann.period.remarks.is_empty());
    assert_eq!(
        cluster.proof("ann", (1, 1), &[]).chains[0].headers.len(),
        2,
        "a later block certifies it"
    );
}

#[test]
fn rules_1_round_each_delivery() {
    let mut cluster = Cluster::with_rules(3, 1);
    let terms = Terms {
        asset: id("ann"),
        partner: id("house"),
        direction: Direction::From,
        delivery: Delivery::AsAvailable,
        ..terms("ann")
    };
    cluster.act(
        ADMIN,
        Action::AddContract {
            terms,
            status: Status::Active,
            priority: 1,
        },
    );
    for _ in 0..2 {
        cluster.meter("ann", 1, 500);
        // A sealed partner gets nothing, so only the buyer is sealed.
        let action = match cluster.ledger.seals(&id("ann"), epoch(1)) {
            [] => Action::Seal {
                asset: id("ann"),
                epoch: epoch(1),
            },
            _ => Action::Correct {
                asset: id("ann"),
                epoch: epoch(1),
            },
        };
        cluster.act(ADMIN, action);
    }
    cluster.seal(1, TWO);
    let bill = cluster.bill("ann", (1, 1));
    assert_eq!(traded(&bill.period), [["bought", "house", "1.000", "0.333334"]]);
    assert!(bill.render(Format::Text).says(phrase!("made by one key")));
}

#[test]
fn every_epoch_that_is_not_covered_is_named() {
    let mut cluster = community();
    for at in [1, 2, 4, 5] {
        cluster.meter("ann", at, 300);
    }
    cluster.seal(2, &[]);
    cluster.seal(5, &[]);
    let bill = cluster.bill("ann", (1, 7));
    let expected = [
        (1, 1, Remark::Late),
        (2, 2, Remark::UncertifiedCorrection),
        (3, 3, Remark::Empty),
        (4, 4, Remark::Unsealed),
        (5, 5, Remark::Uncertified),
        (6, 7, Remark::Empty),
    ];
    assert_eq!(remarks(&bill.period), expected);
    assert_eq!((bill.period.covered, &*bill.due), (0, "0.500000"));
    let alone = community().proof("ann", (1, 2), &[1, 1, ANN]);
    let alone = cluster.verify(&alone).expect("valid");
    assert_eq!(
        (alone.confirmed, remarks(&alone.period)),
        (false, vec![(1, 2, Remark::TermsUnbound)])
    );
}

#[test]
fn a_reversal_is_a_negative_correction() {
    let (cluster, proof) = corrected();
    let bill = cluster.verify(&proof).expect("valid");
    let changes = &bill.corrections.as_ref().expect("corrections").changes;
    // 400 Wh cost 133,333 in place of 333,333; epoch 3's 100 Wh cost 33,333.
    assert_eq!(traded(changes), [["bought", "house", "-0.600", "-0.200000"]]);
    assert_eq!(
        (&*changes.drawn_kwh, remarks(changes)),
        ("-0.600", vec![(2, 2, Remark::Corrected)])
    );
    assert_eq!([&bill.period.amount, &bill.due], ["0.033333", "-0.166667"]);

    let mut inflated = proof.clone();
    let earlier = &mut inflated.since.as_mut().expect("since").earlier;
    earlier.epochs.pop();
    earlier.confirmations.clear();
    assert!(!cluster.verify(&inflated).expect("sealed").confirmed);

    let Since { earlier, current } = *proof.since.expect("since");
    let (mut again, mut backwards) = (current.expect("current"), earlier.clone());
    backwards.since = Some(Box::new(Since {
        earlier: again.clone(),
        current: None,
    }));
    again.since = Some(Box::new(Since {
        earlier,
        current: None,
    }));
    let bill = cluster.verify(&again).expect("valid");
    assert_eq!([&bill.period.amount, &bill.due], ["0.300000", "-0.200000"]);
    assert!(
        cluster
            .verify(&backwards)
            .expect_err("newer")
            .0
            .says(phrase!("is newer"))
    );
}

#[test]
fn periods_follow_the_local_clock() {
    let parse = |month, from, to| Period::parse(month, (from, to), "Europe/Berlin", QUARTER);
    let month = |month| parse(Some(month), None, None).expect("a month");
    let range = |from, to| parse(None, Some(from), Some(to)).map(|period| period.epochs());
    assert_eq!(
        ["2026-03", "2026-10", "2026-11"].map(|name| month(name).epochs()),
        [2_972, 2_980, 2_880]
    );
    // 2026-10-31T23:00Z is 1,793,487,600 seconds after 1970.
    assert_eq!(
        (month("2026-10").last, month("2026-11").first),
        (epoch(1_992_763), epoch(1_992_764))
    );
    let clock = month("2026-10").clock(QUARTER).expect("a clock");
    assert_eq!(
        [1_992_096, 1_992_100].map(|at| clock.show(at)),
        ["2026-10-25 02:00+02:00", "2026-10-25 02:00+01:00"]
    );
    assert_eq!(range("2026-10-25", "2026-10-25"), Ok(100));
    assert_eq!(range("2026-10-25T02:30+01:00", "2026-10-25T04:00"), Ok(6));
    assert_eq!(range("7", "7"), Ok(1));
    for (from, to, field) in [
        ("2026-10-25T02:30", "2026-10-26", "from"),
        ("2026-01-01", "2026-03-29T02:30", "to"),
        ("2026-11-02", "2026-11-01", "to"),
        ("2026-01-01", "2027-06-01", "to"),
        ("20261101", "20261130", "from"),
        ("1960-01-01", "1960-01-02", "from"),
        ("1099511627775", "1099511627775", "to"),
        ("0", "18446744073709551615", "to"),
    ] {
        assert_eq!(
            range(from, to).map_err(|error| error.field),
            Err(field),
            "{from} to {to}"
        );
    }
    assert!(
        ["2026-13", "2026-1", "9999-12", "", "ää-11"]
            .iter()
            .all(|name| parse(Some(name), None, None).is_err())
    );
    assert!(Period::parse(Some("2026-11"), (None, None), "Mars/Base", QUARTER).is_err());
}

#[test]
fn markup_in_names_is_escaped() {
    let (mut cluster, name) = (Cluster::new(), "=1+1,\"<b>&\u{202e}");
    cluster.act(
        ADMIN,
        Action::AddContract {
            terms: terms(name),
            status: Status::Active,
            priority: 1,
        },
    );
    cluster.meter("house", 1, -10);
    cluster.meter(name, 1, 10);
    cluster.seal(1, TWO);
    for bill in [cluster.bill("house", (1, 1)), cluster.bill(name, (1, 1))] {
        let [text, csv, html] = [Format::Text, Format::Csv, Format::Html].map(|format| bill.render(format));
        assert!(text.contains(r#"=1+1,"<b>&\u202e"#), "{text}");
        assert!(
            csv.contains(r#","'=1+1,""<b>&\u202e","#) && !csv.contains("\"=1"),
            "{csv}"
        );
        assert!(
            html.contains(r#"=1+1,"&lt;b&gt;&amp;\u202e"#) && !html.contains("<b>"),
            "{html}"
        );
    }
}
