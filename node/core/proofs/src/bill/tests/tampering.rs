//! A changed proof fails, or its bill names what is unproved.

use phrases::{Says as _, phrase};

use super::*;

#[test]
fn an_older_seal_a_missing_epoch_or_another_price_never_passes_silently() {
    let (cluster, proof) = corrected();
    let Since { earlier, current } = *proof.since.expect("since");
    let current = current.expect("current");
    let (mut older, mut shorter, mut dearer) = (current.clone(), current.clone(), current);
    (older.epochs, older.chains) = (earlier.epochs, earlier.chains);
    shorter.epochs.pop();
    dearer.contracts[0].terms.0.price = MicroCurrency::new(400_000).expect("a price");
    (dearer.contracts[0].proposal, dearer.contracts[0].confirmation) = (None, None);
    for proof in [&mut older, &mut shorter, &mut dearer] {
        assert!(
            cluster
                .verify(proof)
                .expect_err("changed")
                .0
                .says(phrase!("confirmed another bill"))
        );
        proof.confirmations.clear();
    }
    for proof in [older, shorter] {
        assert!(
            cluster
                .verify(&proof)
                .expect("sealed")
                .render(Format::Csv)
                .says(phrase!("missing or outdated"))
        );
    }
    assert!(
        cluster
            .verify(&dearer)
            .expect_err("dearer")
            .0
            .says(phrase!("price times the energy"))
    );
    let other = Genesis {
        salt: [8; 32],
        ..cluster.genesis
    };
    assert!(
        Bill::verify(&dearer, &other)
            .expect_err("foreign")
            .0
            .says(phrase!("belongs to cluster"))
    );
}

/// Changes, removes or repeats one value somewhere.
fn mutate(value: &mut Value, below: &mut impl FnMut(usize) -> usize) {
    match value {
        Value::Object(fields) if !fields.is_empty() => {
            let name = fields
                .keys()
                .nth(below(fields.len()))
                .cloned()
                .unwrap_or_default();
            match below(10) {
                0 => drop(fields.remove(&name)),
                _ => mutate(&mut fields[&name], below),
            }
        }
        Value::Array(items) if !items.is_empty() => match (below(items.len()), below(8)) {
            (at, 0) => drop(items.remove(at)),
            (at, 1) => items.insert(at, items[at].clone()),
            (at, _) => mutate(&mut items[at], below),
        },
        Value::Number(number) => {
            let old = number.as_i64().unwrap_or_default();
            *value = [
                json!(old + 1),
                json!(old - 1),
                json!((1u64 << 40) - 1),
                json!(u64::MAX),
            ][below(4)]
            .clone();
        }
        Value::String(text) if !text.is_empty() => {
            let at = below(text.len());
            text.replace_range(at..=at, ["0", "a", "B", ""][below(4)]);
        }
        _ => *value = json!("x"),
    }
}

#[test]
fn a_mutated_proof_fails_or_says_nothing_false() {
    let (cluster, with_since) = corrected();
    let market = market::example();
    let mut state = 54u64;
    let mut below = |bound: usize| {
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) as usize % bound
    };
    let (mut invalid, mut unconfirmed) = (0, 0);
    // An unconfirmed proof shows what the seals and envelopes protect by themselves.
    for proof in [
        cluster.proof("ann", (1, 4), &[1, 12]),
        cluster.proof("ann", (1, 4), &[]),
        with_since,
        market.proof("seller", (1, 2), &[1, 2]),
        market.proof("market", (1, 2), &[]),
    ] {
        let (true_bill, original) = (cluster.verify(&proof).expect("valid"), json!(proof));
        for _ in 0..1_200 {
            let mut json = original.clone();
            mutate(&mut json, &mut below);
            let Ok(mutated) = serde_json::from_value::<Proof>(json.clone()) else {
                continue;
            };
            let Ok(bill) = Bill::verify(&mutated, &cluster.genesis) else {
                invalid += 1;
                continue;
            };
            Format::VERIFIED
                .iter()
                .for_each(|format| drop(bill.render(*format)));
            let is_same =
                bill.period == true_bill.period && (bill.corrections.is_none() || bill.due == true_bill.due);
            assert!(is_same || !bill.confirmed, "{json}");
            let is_named = bill.period.covered < true_bill.period.covered;
            assert!(
                is_named || traded(&bill.period) == traded(&true_bill.period),
                "{json}"
            );
            assert!(
                is_named
                    || (&bill.period.metered, &bill.period.markets)
                        == (&true_bill.period.metered, &true_bill.period.markets),
                "{json}"
            );
            unconfirmed += usize::from(true_bill.confirmed && !bill.confirmed);
        }
    }
    assert!(
        invalid > 1_000 && unconfirmed > 10,
        "{invalid} invalid, {unconfirmed} unconfirmed"
    );
}
