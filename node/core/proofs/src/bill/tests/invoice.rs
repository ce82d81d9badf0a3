//! The page that one sends.

use phrases::{Says as _, phrase};

use super::*;

/// The page's text, with a line for each paragraph or row, and `|` between cells.
fn text(bill: &Bill) -> String {
    let page = bill
        .render(Format::Invoice)
        .replace("</td><td", "|<td")
        .replace("</th><th", "|<th");
    let (_, body) = page.rsplit_once("</style>").expect("a style");
    body.split('<')
        .filter_map(|part| Some(part.split_once('>')?.1))
        .collect()
}

#[track_caller]
fn assert_shows(bill: &Bill, shown: &[&str], absent: &[&str]) {
    let text = text(bill);
    for part in shown {
        assert!(text.says(part), "{part:?} is missing from {text}");
    }
    for part in absent {
        assert!(text.omits(part), "{part:?} is in {text}");
    }
}

impl Cluster {
    /// The house sells to a buyer in a range of epochs.
    fn sell(&mut self, contract: &str, buyer: &str, price: i64, (first, last): (u64, u64)) {
        let terms = Terms {
            id: contract.try_into().expect("an id"),
            price: MicroCurrency::new(price).expect("a price"),
            valid_from: Some(epoch(first)),
            valid_until: Some(epoch(last)),
            ..terms(buyer)
        };
        self.act(
            ADMIN,
            Action::AddContract {
                terms,
                status: Status::Active,
                priority: 1,
            },
        );
    }

    fn supply(&mut self, at: u64, buyers: &[&str], wh: i64) {
        self.meter("house", at, -20_000);
        buyers.iter().for_each(|buyer| self.meter(buyer, at, wh));
        self.seal(at, TWO);
    }
}

/// Ann buys 1 kWh in the last epoch of each of four days, at three prices.
fn repriced(rules: u32) -> Cluster {
    let mut cluster = Cluster::with_rules(3, rules);
    cluster.sell("sun", "ann", 200_000, (0, 191));
    cluster.sell("sun@2", "ann", 225_000, (192, 287));
    cluster.sell("sun@10", "ann", 245_000, (288, 383));
    (1..=4).for_each(|day| cluster.supply(day * 96 - 1, &["ann"], 1_000));
    cluster
}

#[test]
fn both_sides_read_the_same_debt_and_each_price_with_its_days() {
    let cluster = repriced(NEWEST);
    for (asset, trade, head) in [
        ("ann", "bought from house", phrase!("to pay")),
        ("house", "sold to ann", phrase!("to receive")),
    ] {
        let lines = format!(
            "sun|{trade}|1 to 2 Jan 1970|2.000|20.00|0.40\nsun@2|{trade}|3 Jan 1970|1.000|22.50|0.23\n\
             sun@10|{trade}|4 Jan 1970|1.000|24.50|0.25\nrounding|||||-0.01\ntotal|||||0.87\n"
        );
        let shown = [
            phrase!("Period: 1 to 4 January 1970 (UTC) · Status: final"),
            "\nann owes 0.87 to house\n",
            &lines,
            head,
            phrase!("In 380 of 384 metering intervals, nothing was recorded"),
            phrase!("signed by nodes 1 and 2, a quorum"),
            "gridseal verify",
        ];
        assert_shows(&cluster.bill(asset, (0, 383)), &shown, &["NOT ", "rules 1"]);
    }
}

#[test]
fn the_chart_has_the_days_of_the_bills_zone_and_needs_two() {
    let cluster = repriced(NEWEST);
    let mut proof = cluster.proof("ann", (0, 35_000), &[]);
    let [first, fifth] = [
        phrase!("1970-01-01: 1.000 kWh bought"),
        phrase!("1970-01-05: 1.000 kWh bought"),
    ];
    assert_shows(&cluster.verify(&proof).expect("valid"), &[first], &[fifth]);
    proof.period.zone = "Europe/Berlin".to_owned();
    assert_shows(
        &cluster.verify(&proof).expect("valid"),
        &[fifth, phrase!("2 to 3 Jan")],
        &[first],
    );
    assert_shows(
        &cluster.bill("ann", (0, 95)),
        &[phrase!("ann owes 0.20 to house")],
        &[phrase!("each day")],
    );
    assert_shows(
        &cluster.bill("ann", (400, 900)),
        &[phrase!("Nothing is due")],
        &[phrase!("each day")],
    );
}

#[test]
fn every_table_adds_up_to_the_amount_due_whatever_the_prices() {
    let prices = [-205_000, 0, 4_000, 205_000];
    for (ann, ben) in prices.into_iter().flat_map(|ann| prices.map(|ben| (ann, ben))) {
        let mut cluster = Cluster::new();
        cluster.sell("a", "ann", ann, (1, 1));
        cluster.sell("b", "ben", ben, (1, 1));
        cluster.supply(1, &["ann", "ben"], 1_000);
        let bill = cluster.bill("house", (1, 1));
        let (text, cents) = (text(&bill), |cell: &str| {
            cell.replace('.', "").parse::<i64>().ok()
        });
        let due = cents(&bill.due_rounded).expect("an amount");
        let tables = Vec::from_iter(text.split("|to ").skip(1));
        assert_eq!(tables.len(), 1 + usize::from(ann != 0 && ben != 0), "{text}");
        for table in tables {
            let (rows, total) = table.split_once("\ntotal").expect("a total");
            let last_cell = |row: &str| cents(row.rsplit_once('|')?.1);
            let signed = if table.starts_with("pay") { due } else { -due };
            assert_eq!(rows.lines().filter_map(last_cell).sum::<i64>(), signed, "{text}");
            assert_eq!(total.lines().next().and_then(last_cell), Some(signed), "{text}");
        }
        let owes_ann = text.says(phrase!("house owes ann|")) || text.says(phrase!("house owes 0.21 to ann"));
        assert_eq!(owes_ann, ann < 0, "{text}");
    }
}

#[test]
fn corrections_are_due_once() {
    let (cluster, proof) = corrected();
    let change = phrase!("sun|bought from house|-0.600|33.3333|0.20");
    assert_shows(
        &cluster.verify(&proof).expect("valid"),
        &["\nhouse owes 0.17 to ann\n", change],
        &[],
    );
    let Since { earlier, current } = *proof.since.expect("corrections");
    let mut again = current.expect("another period");
    again.since = Some(Box::new(Since {
        earlier,
        current: None,
    }));
    assert_shows(
        &cluster.verify(&again).expect("valid"),
        &[
            "\nhouse owes 0.20 to ann\n",
            phrase!("only the corrections"),
            change,
        ],
        &[],
    );
}

#[test]
fn a_market_owes_and_is_owed() {
    let cluster = market::example();
    let shown = [
        phrase!("seller owes 0.03 to market"),
        phrase!("market: imbalance|bought from market||0.400|mean 45.00|0.18"),
        phrase!("1.000 kWh sold"),
    ];
    assert_shows(&cluster.bill("seller", (1, 100)), &shown, &[]);
    let shown = [
        phrase!("market receives 0.18 in total"),
        phrase!("buyer owes market|0.15\nseller owes market|0.03"),
    ];
    assert_shows(&cluster.bill("market", (1, 2)), &shown, &[]);
}

#[test]
fn a_bill_has_a_reason_exactly_if_a_verifier_refuses_it() {
    let (cluster, original) = corrected();
    // The key 13 is unknown to the cluster.
    let sets: [&[u8]; 3] = [&[1, 3], &[1], &[1, 13]];
    for choice in 0..27 {
        let [own, current, earlier] = [choice % 3, choice / 3 % 3, choice / 9].map(|place| sets[place]);
        let mut proof = cluster.proof("ann", (3, 4), own);
        let (earlier, current) = (
            cluster.proof("ann", (1, 2), earlier),
            Some(cluster.proof("ann", (1, 2), current)),
        );
        proof.since = Some(Box::new(Since { earlier, current }));
        let bill = cluster.verify(&proof).expect("valid");
        assert_eq!(
            (bill.why_unconfirmed().is_none(), bill.is_confirmed()),
            (choice == 0, choice == 0)
        );
        let advice = match choice {
            0 => "Status: final",
            1 | 3 => "signed by node 1, which is not enough. The other nodes were down",
            2 | 6 => "nodes or keys have changed",
            9 | 10 => "too few nodes signed the earlier bill",
            _ => "Status: not confirmed",
        };
        assert_shows(&bill, &[advice], &["release"]);
    }
    // A quorum of the founders confirms it, but a later key signed its seals.
    let mut proof = cluster.proof("ann", (3, 4), &[1, 3]);
    assert_eq!(
        Bill::of(&proof),
        Bill::of(&Proof {
            since: None,
            ..original
        })
    );
    proof.endorsements.clear();
    let bill = Bill::of(&proof).expect("consistent");
    assert!(bill.is_confirmed() && cluster.verify(&proof).is_err());
    assert_eq!(bill.why_unconfirmed(), Some(Unconfirmed::Unlinked));
}

#[test]
fn names_stay_text() {
    let (mut cluster, name) = (Cluster::new(), "</title><b>\u{202e}");
    cluster.sell(name, name, 1, (1, 1));
    cluster.supply(1, &[name], 1_000);
    for asset in ["house", name] {
        let page = cluster.bill(asset, (1, 200)).render(Format::Invoice);
        assert!(
            page.contains(r"&lt;b&gt;\u202e") && !page.contains("<b>") && !page.contains('\u{202e}'),
            "{page}"
        );
    }
}

/// Verifiers render the page again and compare it, so a change would refuse the pages that were sent.
#[test]
fn the_page_keeps_its_bytes() {
    // The pages contain digests, so they keep the rules under which they were first rendered.
    let (cluster, proof) = corrected_under(2);
    let bills = [
        repriced(3).bill("house", (0, 383)),
        repriced(3).bill("ann", (0, 9_000)),
        market::example_under(5).bill("market", (1, 100)),
        cluster.verify(&proof).expect("valid"),
        cluster
            .verify(&cluster.proof("ann", (1, 2), &[1]))
            .expect("valid"),
    ];
    let pages = bills.map(|bill| bill.render(Format::Invoice)).concat();
    assert_eq!(
        ledger::crypto::digest::digest("pages", pages.as_bytes()).to_string(),
        "580db59c51bfae1400c0ff726e770ac3d36163ef13873efafb75540f0b199d9f"
    );
}
