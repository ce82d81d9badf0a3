//! Whatever the trade, faults don't change its final deliveries and bills.

use std::ops::Range;

use sim::testing::Rng;

use crate::folder::Folder;

/// Short names, and ones that are special in a form, a regular expression or HTML.
const METERS: [&str; 4] = ["a", "Süd (1", "<b> & c", "street-light"];
const EPOCHS: u64 = 3;

/// The first two meters mostly feed in, and may also buy from each other.
fn draw_trade(rng: &mut Rng) -> String {
    let mut text = format!(
        "title = 't'\nnodes = 3\nduration = '5s'\nseed = {}\n",
        rng.below(1_000)
    );
    for (name, lowest) in METERS.into_iter().zip([-900, -700, -100, 0]) {
        let wh = Vec::from_iter((0..EPOCHS).map(|_| lowest + rng.below(1_000).cast_signed()));
        text += &format!(
            "[[meter]]\nname = '{name}'\nnode = {}\nwh = {wh:?}\n",
            rng.within(1..=3)
        );
    }

    for id in 0..4 {
        let seller = id % 2;
        let buyer = (seller + 1 + rng.index(3)) % METERS.len();
        text += &format!(
            "[[ppa]]\nid = 'p{id}'\nseller = '{}'\nbuyer = '{}'\nenergy = '{}Wh'\nprice = '{}.{}ct'\ndelivery = '{}'\n",
            METERS[seller],
            METERS[buyer],
            rng.within(100..=800),
            rng.below(40).cast_signed() - 5,
            rng.below(1_000),
            rng.pick(&["matched", "matched", "as_available", "firm"])
        );
        text += &draw_changes(rng, id);
    }
    text
}

/// Later changes have later epochs, and an end comes last.
fn draw_changes(rng: &mut Rng, id: usize) -> String {
    let mut text = String::new();
    for epoch in 1..=EPOCHS {
        let what = match rng.below(6) {
            0 => format!("ppa = 'p{id}'\nprice = '{}ct'", rng.below(40)),
            1 => format!("ppa = 'p{id}'\nenergy = '{}Wh'", rng.below(500)),
            2 => format!("order = ['p{id}']"),
            3 if epoch == EPOCHS => format!("ppa = 'p{id}'\nend = true"),
            _ => continue,
        };
        let at_ms = epoch * 1_000 + rng.below(1_000);
        text += &format!(
            "[[change]]\nat = '{at_ms}ms'\nnode = {}\nfrom_epoch = {epoch}\n{what}\n",
            rng.within(1..=3)
        );
    }
    text
}

fn draw_faults(rng: &mut Rng) -> String {
    let faults = ["partition", "kill", "pause", "power-cut"].map(|fault| {
        let at_ms = rng.below(3_500);
        let for_ms = rng.within(100..=5_000 - at_ms);
        format!(
            "[[fault]]\nat = '{at_ms}ms'\ndo = '{fault}'\nnodes = [{}]\nfor = '{for_ms}ms'\n",
            rng.within(1..=3)
        )
    });
    faults.concat()
}

fn assert_same_bills(seeds: Range<u64>) {
    let mut disturbed = 0;
    for seed in seeds {
        let rng = &mut Rng::new(seed);
        let trade = draw_trade(rng);
        let with_faults = trade.clone() + &draw_faults(rng);
        let [calm, faulty] = [&trade, &with_faults]
            .map(|text| Folder::with(&[("s.toml", text)]).json("scenario s.toml", 0)["trade"].take());

        assert_eq!(calm["ppas"], faulty["ppas"], "{with_faults}");
        assert_eq!(calm["bills"], faulty["bills"], "{with_faults}");
        let bills = METERS.map(|meter| calm["bills"][meter].as_i64().expect("a bill"));
        assert_eq!(
            bills.iter().sum::<i64>(),
            0,
            "the sellers get what the buyers pay: {trade}"
        );

        let [calm, faulty] = [&calm, &faulty].map(|trade| {
            let corrections = trade["corrections"].as_array().expect("a list");
            Vec::from_iter(corrections.iter().map(|epoch| &epoch["first"]))
        });
        disturbed += u64::from(calm != faulty);
    }
    assert!(disturbed > 0, "no fault changed what a first seal delivered");
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_faults_change_no_bill() {
    assert_same_bills(0..2);
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn faults_change_no_bill_of_many_trades() {
    assert_same_bills(2..40);
}
