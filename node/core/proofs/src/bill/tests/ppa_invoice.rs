//! A seller's invoice to one buyer, and its comparison with the buyer's proof.

use ledger::crypto::jws::base64url_decode;
use phrases::{Says as _, phrase};

use super::*;
use crate::bill::ppa_invoice::{
    Difference, Invoice, Letterhead, Line, Malformed, PageError, Sum, Supply, buyers, is_page,
};

const MARKUP: &str = "<script>\"&</script>";

fn invoice(proof: &Proof) -> Invoice {
    Invoice {
        number: format!("14{MARKUP}"),
        date: "2027-01-04".to_owned(),
        letterhead: Letterhead {
            issuer: vec![MARKUP.to_owned()],
            recipient: vec![MARKUP.to_owned()],
            payment: vec![MARKUP.to_owned()],
            vat_notes: vec![MARKUP.to_owned()],
            currency: "EUR".to_owned(),
            vat_rate: 190_000,
            monthly_fee: 10_000_000,
        },
        supply: Supply::sold(proof, "ann").expect("valid"),
        correction_vat_rate: None,
        accepted: Default::default(),
        shows_offsets: false,
    }
}

/// The house's and Ann's proofs of a period, after Ann's 1,000 Wh in epoch 2 became 400, and she bought 100
/// Wh in epoch 3.
fn proofs(period: (u64, u64)) -> [Proof; 2] {
    let mut cluster = community();
    let earlier = ["house", "ann"].map(|asset| cluster.proof(asset, (1, 2), &[1, 2]));
    for (meter, at, drawn) in [("ann", 2, 400), ("ann", 3, 100), ("house", 3, -900)] {
        cluster.meter(meter, at, drawn);
    }
    cluster.seal(2, &[]);
    cluster.seal(3, TWO);

    earlier.map(|earlier| {
        let asset = earlier.asset.to_string();
        let mut proof = cluster.proof(&asset, period, &[1, 2]);
        let current = (period != (1, 2)).then(|| cluster.proof(&asset, (1, 2), &[1, 2]));
        proof.since = Some(Box::new(Since { earlier, current }));
        proof
    })
}

fn is_accepted(page: &str, proof: &Proof) -> bool {
    Invoice::of_page(page).is_ok_and(|invoice| invoice.supply.compare(proof).is_ok())
}

#[test]
fn vat_is_due_on_the_rounded_energy_and_fee() {
    let mut invoice = invoice(&community().proof("house", (0, 2), &[1, 2]));
    let line = &mut invoice.supply.billed.as_mut().expect("a period").lines[0];
    line.price = 140_000;
    line.after = Sum {
        energy: 1_200_000,
        amount: 168_000_000,
    };
    assert_eq!(invoice.to_json().expect("valid")["total"], "211.82");
    assert!(
        invoice
            .page()
            .expect("valid")
            .says(phrase!("You pay 211.82 EUR."))
    );

    invoice.letterhead.currency = "JPY".to_owned();
    assert_eq!(invoice.to_json().expect("valid")["total"], "212");
}

#[test]
fn a_period_that_is_billed_again_has_only_its_changes_and_no_fee() {
    let [house, ann] = proofs((1, 2));
    let mut invoice = invoice(&house);
    assert_eq!(Vec::from_iter(buyers(&house).expect("valid")), ["ann"]);
    assert!(buyers(&ann).expect("valid").is_empty());
    assert_eq!(invoice.supply.compare(&ann), Ok(Default::default()));

    // With epoch 0, the period has the first day of a month.
    invoice.supply.corrected.as_mut().expect("a period").period.first = epoch(0);
    let json = invoice.to_json().expect("valid");
    assert_eq!(
        [&json["document"], &json["net"], &json["total"]],
        ["credit_note", "-0.20", "-0.24"]
    );
    assert!(
        invoice
            .page()
            .expect("valid")
            .says(phrase!("1.500 kWh before, 0.900 kWh now"))
    );
}

#[test]
fn a_page_with_two_rates_has_the_second_format_and_taxes_each_sum() {
    let [house, ann] = proofs((3, 4));
    let mut invoice = invoice(&house);
    let first_format = invoice.page().expect("valid");
    invoice.correction_vat_rate = Some(500_000);

    let json = invoice.to_json().expect("valid");
    let rates = [0, 1].map(|line| &json["lines"][line]["vatPercent"]);
    assert_eq!(rates, ["19", "50"]);
    assert_eq!([&json["net"], &json["vat"]], ["-0.17", "-0.09"]);

    let page = invoice.page().expect("valid");
    assert!(page.says(phrase!("VAT of 19 % on 0.03")) && page.says(phrase!("VAT of 50 % on -0.20")));
    assert!(is_accepted(&page, &ann));
    assert!(!is_accepted(&page.replace("invoice/2", "invoice/1"), &ann));
    assert!(!is_accepted(
        &first_format.replace("invoice/1", "invoice/2"),
        &ann
    ));

    invoice.correction_vat_rate = Some(1_000_001);
    assert_eq!(invoice.page(), Err(Malformed::TooLarge));
}

#[test]
fn however_the_time_is_split_each_month_has_one_fee() {
    let mut supply = invoice(&community().proof("house", (1, 2), &[1, 2])).supply;
    let mut months = |first, last| {
        supply.billed.as_mut().expect("a period").period = Period {
            first: epoch(first),
            last: epoch(last),
            zone: "Europe/Berlin".to_owned(),
        };
        Vec::from_iter(
            supply
                .fee_months()
                .expect("valid")
                .iter()
                .map(ToString::to_string),
        )
    };

    // 2020 begins in Berlin.
    let midnight = 1_753_148;
    for split in midnight - 3..midnight + 3 {
        assert_eq!(
            [months(midnight - 9, split), months(split + 1, midnight + 200)].concat(),
            ["2020-01"]
        );
    }
    assert_eq!(months(midnight + 1, midnight + 96 * 60), ["2020-02", "2020-03"]);
}

#[test]
fn any_changed_digit_or_cut_of_a_page_is_refused() {
    let [house, ann] = proofs((3, 4));
    let page = invoice(&house).page().expect("valid");
    assert!(is_page(&page) && !page.contains("<script"));
    assert!(is_accepted(&page, &house) && is_accepted(&page.replace('\n', "\r\n"), &ann));

    let embedded = page.split("name=\"invoice\" content=\"").nth(1).expect("a tag");
    let embedded = embedded.split('"').next().expect("its content");
    assert!(base64url_decode(embedded).is_some());
    let start = page.find(embedded).expect("it is there");
    let visible = |(place, _): &(usize, &str)| !(start..start + embedded.len()).contains(place);
    for (place, digit) in page.match_indices(|c: char| c.is_ascii_digit()).filter(visible) {
        let mut changed = page.clone();
        changed.replace_range(place..=place, if digit == "1" { "2" } else { "1" });
        assert!(!is_accepted(&changed, &ann), "{changed}");
        assert!(!is_accepted(&page[..place], &ann));
    }

    let newer = page.replace("invoice/1", "invoice/9");
    assert!(is_page(&newer) && matches!(Invoice::of_page(&newer), Err(PageError::Format(_))));
}

/// The JSON pointers of a value's numbers and strings.
fn leaves(value: &Value, pointer: &str) -> Vec<String> {
    match value {
        Value::Object(fields) => fields
            .iter()
            .flat_map(|(name, field)| leaves(field, &format!("{pointer}/{name}")))
            .collect(),
        Value::Array(items) => (0..items.len())
            .flat_map(|place| leaves(&items[place], &format!("{pointer}/{place}")))
            .collect(),
        _ => vec![pointer.to_owned()],
    }
}

#[test]
fn a_page_that_is_rendered_from_other_figures_is_refused() {
    let [house, ann] = proofs((3, 4));
    let right = json!(invoice(&house));

    let mut unnoticed = std::collections::BTreeSet::new();
    for pointer in leaves(&right, "") {
        let values = match right.pointer(&pointer).and_then(Value::as_i64) {
            Some(number) => [number + 20_000, number - 20_000, i64::MAX, i64::MIN].map(Value::from),
            None => ["", "ann", "house", "\u{202e}"].map(Value::from),
        };
        for value in values {
            let mut forged = right.clone();
            *forged.pointer_mut(&pointer).expect("a leaf") = value;
            let invoice = serde_json::from_slice::<Invoice>(forged.to_string().as_bytes());
            let Some(page) = invoice.ok().and_then(|invoice| invoice.page().ok()) else {
                continue;
            };
            if forged != right && is_accepted(&page, &ann) && pointer.starts_with("/supply") {
                unnoticed.insert(pointer.replace("/supply/", ""));
            }
        }
    }

    // These only say when the seller made its proof.
    assert_eq!(
        Vec::from_iter(unnoticed),
        [
            "billed/block",
            "billed/generation",
            "corrected/block",
            "corrected/generation"
        ]
    );
}

#[test]
fn omitted_and_repeated_lines_are_refused() {
    let [house, ann] = proofs((3, 4));
    let forgeries: [fn(&mut Supply); 5] = [
        |supply| supply.billed.as_mut().expect("a period").lines.clear(),
        |supply| supply.corrected.as_mut().expect("a period").lines.clear(),
        |supply| {
            supply
                .billed
                .as_mut()
                .expect("a period")
                .lines
                .extend_from_within(..)
        },
        |supply| supply.corrected = supply.billed.clone(),
        |supply| std::mem::swap(&mut supply.seller, &mut supply.buyer),
    ];
    for forge in forgeries {
        let mut invoice = invoice(&house);
        forge(&mut invoice.supply);
        assert!(
            !invoice.page().is_ok_and(|page| is_accepted(&page, &ann)),
            "{invoice:?}"
        );
    }
}

#[test]
fn the_comparison_says_what_it_leaves_open() {
    let [house, mut ann] = proofs((3, 4));
    let mut supply = invoice(&house).supply;
    let refund = supply.corrected.take();
    let other = supply.compare(&ann).expect("no fault").other_correction;
    assert_eq!(
        other.map(|other| (other.charged, other.changed)),
        Some((0, -200_000))
    );

    supply.corrected = refund;
    let since = ann.since.take().expect("corrections");
    assert!(supply.compare(&ann).expect("no fault").uncompared.is_some());
    let other_period = supply.compare(&since.earlier).expect_err("nothing to compare");
    assert!(matches!(*other_period, Difference::Period { .. }));

    let outdated = invoice(&house.since.expect("corrections").earlier).supply;
    let difference = outdated
        .compare(&since.current.expect("a proof"))
        .expect_err("corrected");
    assert!(
        difference
            .to_string()
            .says(phrase!("a correction may lie between")),
        "{difference}"
    );
}

#[test]
fn the_next_periods_proof_warns_of_an_invoice_only_after_a_change() {
    let [house, mut ann] = proofs((3, 4));
    let previous = house.since.expect("corrections").current.expect("a proof");
    let supply = invoice(&previous).supply;
    assert!(supply.compare(&ann).expect("no fault").other_correction.is_some());

    let since = ann.since.as_mut().expect("corrections");
    since.earlier = since.current.clone().expect("a proof");
    assert_eq!(supply.compare(&ann), Ok(Default::default()));

    // A buyer that bills the same period again expects only its changes.
    let earlier = ann.since.expect("corrections").earlier;
    let mut again = earlier.clone();
    again.since = Some(Box::new(Since {
        earlier,
        current: None,
    }));
    assert!(
        supply
            .compare(&again)
            .expect("no fault")
            .other_correction
            .is_some()
    );
}

#[test]
fn an_unchanged_line_is_compared_but_is_no_correction() {
    let [house, ann] = proofs((3, 4));
    let mut invoice = invoice(&house);
    let amounts = invoice.to_json().expect("valid");

    let sum = Sum {
        energy: 1000,
        amount: 100_000,
    };
    let corrected = invoice.supply.corrected.as_mut().expect("a period");
    corrected.lines.push(Line {
        contract: "steady".to_owned(),
        price: 100_000,
        before: sum,
        after: sum,
    });

    let page = invoice.page().expect("valid");
    assert!(!page.contains("PPA steady"));
    assert_eq!(invoice.to_json().expect("valid"), amounts);
    assert!(!is_accepted(&page, &ann), "the proof lacks that PPA");
}

#[test]
fn a_correction_never_starts_from_negative_energy() {
    let [house, _] = proofs((1, 2));
    let mut invoice = invoice(&house);
    let line = &mut invoice.supply.corrected.as_mut().expect("a period").lines[0];
    line.before = Sum {
        energy: -line.before.energy,
        amount: -line.before.amount,
    };
    assert!(matches!(invoice.page(), Err(Malformed::Negative(_))));
}
