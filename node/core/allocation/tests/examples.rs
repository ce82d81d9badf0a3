//! Small markets under rules 3, with results that follow from what their contracts mean.

use crate::common::oracle;
use allocation::{Contract, Delivery, Direction, Flow, Network, ROOT, Rules, Terms, Values, allocate};

/// Checks the energy of each contract, in several epochs.
///
/// An asset is `name drawn [upstream]`. A contract is `owner to|from partner`, followed by the terms in which
/// it differs from a matched contract of priority 1.
#[track_caller]
fn check(assets: &str, contracts: &str, expected: &[i64]) {
    let [assets, contracts] = [assets, contracts].map(|text| {
        Vec::from_iter(
            text.split(',')
                .map(|item| Vec::from_iter(item.split_whitespace())),
        )
    });
    let index = |name: &str| {
        assets
            .iter()
            .position(|asset| asset[0] == name)
            .expect("an asset") as u32
    };
    let (mut terms, mut values) = (Terms::default(), Values::default());
    for asset in &assets {
        let drawn: i64 = asset[1].parse().expect("a number");
        values.made.push(Flow {
            energy: (-drawn).max(0),
            co2: 0,
        });
        values.used.push(Flow {
            energy: drawn.max(0),
            co2: 0,
        });
        terms
            .upstream_to
            .push(asset.get(2).map_or(ROOT, |name| index(name)));
    }
    terms.upstream_from = terms.upstream_to.clone();
    for (words, age) in contracts.iter().zip(0..) {
        let term = |key: &str| {
            words
                .iter()
                .find_map(|word| word.strip_prefix(key)?.parse::<u32>().ok())
        };
        terms.contracts.push(Contract {
            owner: index(words[0]),
            partner: index(words[2]),
            direction: if words[1] == "to" {
                Direction::To
            } else {
                Direction::From
            },
            delivery: match term("share=") {
                Some(share) => Delivery::SharedByKey(share),
                None if words.contains(&"shared") => Delivery::SharedByNeed,
                None if words.contains(&"as_available") => Delivery::AsAvailable,
                None => Delivery::Matched,
            },
            priority: term("priority=").unwrap_or(1).into(),
            age,
            load_min: term("min=").unwrap_or(0).into(),
            price: term("price=").unwrap_or(0).into(),
        });
        values.caps.push(5000);
    }
    for epoch in 0..8 {
        values.epoch = epoch;
        let delivered =
            allocate(Rules::Three, &Network::new(&terms).expect("terms"), &values).expect("values");
        assert_eq!(
            Vec::from_iter(delivered.iter().map(|delivered| delivered.energy)),
            expected,
            "epoch {epoch}"
        );
        assert_eq!(delivered, oracle::allocate(Rules::Three, &terms, &values));
    }
}

#[test]
fn a_neighbour_buys_only_what_he_draws() {
    for kind in ["shared", "share=500000", "matched"] {
        let contracts = format!("ann to ben {kind}, ann to cat {kind}, ben to cat {kind}");
        let assets = "ann -3000, ben 100, cat 1000";
        check(assets, &contracts, &[100, 1000, 0]);
        check(
            assets,
            &format!("{contracts}, ben to ann {kind}"),
            &[100, 1000, 0, 0],
        );
    }
    check(
        "ann -550, ben 100, cat 1000",
        "ann to ben shared, ann to cat shared, ben to cat shared",
        &[50, 500, 0],
    );
}

#[test]
fn a_better_priority_goes_before_another_owners_pool() {
    check(
        "ann -1000, cat 1000, dan 1000, pool 0",
        "ann to cat, pool from ann shared priority=2, pool to ann shared priority=2,
         pool to cat shared priority=2, pool to dan shared priority=2",
        &[1000, 0, 0, 0, 0],
    );
}

#[test]
fn a_pool_buys_only_what_its_key_lets_it_sell() {
    check(
        "a -600, b -200, c 100, d 900, p 0",
        "p from a shared, p from b shared, p to c share=500000, p to d share=500000",
        &[375, 125, 100, 400],
    );
}

#[test]
fn use_goes_before_resale_only_at_equal_priority() {
    let assets = "r -1000, c 800, d 800, t 0";
    check(assets, "r to t, r to d, t to c", &[200, 800, 200]);
    check(assets, "r to t, r to d priority=2, t to c", &[800, 200, 800]);
}

#[test]
fn a_group_buys_from_its_member_what_it_sells_outside() {
    for contracts in [
        "g from m, g to c",
        "m to g, c from g",
        "g from m shared, g to c priority=2",
        "g from m priority=2, g to c",
    ] {
        check("g 0, m -1000 g, c 700", contracts, &[700, 700]);
    }
    check("g -200, m -1000 g, c 700", "g from m, g to c", &[500, 700]);
    check(
        "g 0, m -300 g, r -900, c 700",
        "g from m, g from r, g to c",
        &[300, 400, 700],
    );
    check(
        "g 0, h 0 g, m -1000 h, c 700",
        "h from m, g from h, g to c",
        &[700; 3],
    );
}

#[test]
fn energy_that_arrives_later_is_passed_on() {
    check(
        "r -900, g 0, h 0 g, m 700 h",
        "h to m, g to h, g from r priority=2",
        &[700; 3],
    );
    check(
        "r -900, s 0, t 0, c 700",
        "t from s, t to c, r to s as_available priority=2",
        &[700, 700, 900],
    );
}

#[test]
fn fixed_buying_shares_refer_to_the_customers_demand() {
    check(
        "r -2000, t 0, c 1000, x 0",
        "t from r share=500000, t to c, t to x priority=2, t from x priority=3",
        &[500, 500, 0, 0],
    );
    check(
        "a -900, b -900, c -900, t 0, d 400, e 500",
        "t from a share=333333, t from b share=333333, t from c share=333333, t to d, t to e",
        &[300, 300, 300, 400, 500],
    );
}

#[test]
fn a_minimum_stops_only_the_resale_that_misses_it() {
    let assets = "r -1000, s -150, t 0, c 200, d 200";
    check(assets, "t from r min=1, t to c min=1", &[200, 200]);
    check(assets, "t from r min=300, t to c, t to d", &[400, 200, 200]);
    check(
        assets,
        "t from r min=500, t from s, t to c, t to d",
        &[0, 150, 150, 0],
    );
    check(assets, "t from s, t to c min=200", &[0, 0]);
}

#[test]
fn nothing_is_bought_for_a_customer_who_pays_less() {
    for kind in ["matched", "shared"] {
        let contracts = format!("t from r price=10, t to c {kind} price=5, t to d {kind} price=20");
        check("r -1000, t 0, c 0, d 600", &contracts, &[600, 0, 600]);
        check("r -1000, t 0, c 300, d 600", &contracts, &[600, 0, 600]);
    }
}
