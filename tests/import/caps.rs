//! A lifetime cap goes to the earliest epochs, however late values come and whatever is sealed in between.

use std::collections::BTreeMap;

use phrases::{Says as _, phrase};
use rand_xoshiro::SplitMix64;
use rand_xoshiro::rand_core::{Rng as _, SeedableRng as _};
use serde_json::{Value, json};

use super::{FIRST, Node, table};
use crate::common::Plan;

impl Node {
    /// The bill of some quarter-hours from [`FIRST`] on, whatever its causes.
    fn draft(&self, asset: &str, first: u64, last: u64) -> Value {
        self.0.certified(&[1], 0);
        let request = json!({"assetId": asset, "from": FIRST + first, "to": FIRST + last, "draft": true});
        self.0.ok(1, "balancing.bill", &request)["bill"].take()
    }

    /// The amount of the mill's bill, which must need no option.
    fn due(&self, first: u64, last: u64) -> Value {
        let line = format!(
            "bill mill --from {} --to {} --wait --json",
            FIRST + first,
            FIRST + last
        );
        self.command(&line).stdout.parse::<Value>().expect("a bill")["due"].take()
    }

    /// Sells the mill 10 kWh in four quarter-hours, at 20 ct in the first two and at 30 ct later.
    fn sell_with_a_cap(&self) {
        self.command(&format!(
            "call contract.add contractId=sun assetId=roof partnerId=mill direction=to delivery=matched energy=10kWh \
             energy_total=10kWh price=20ct valid_from={FIRST}"
        ));
        self.command(&format!(
            "call contract.replace contractId=sun newId=sun@2 energy=10kWh price=30ct valid_from={}",
            FIRST + 2
        ));
        self.import(&["--meter", "roof"], &[&table("Einspeisung (kWh)", &["9"; 4])]);
        self.import(
            &["--meter", "mill", "--seal"],
            &[&table("Verbrauch (kWh)", &["2", "2", "4", "4"])],
        );
        assert_eq!(self.due(0, 3), "2.600000");
    }
}

#[test]
fn an_import_that_seals_a_correction_moves_the_cap_in_archived_epochs() {
    let node = Node(Plan::nodes(1).options("[archive]\nafter_epochs = 0\n").start());
    node.sell_with_a_cap();
    node.await_archived(2);

    for (kwh, due) in [("4", "2.200000"), ("1", "2.800000")] {
        node.import(
            &["--meter", "mill", "--seal"],
            &[&table("Verbrauch (kWh)", &[kwh; 2])],
        );
        assert_eq!(node.due(0, 3), due);
    }
}

#[test]
fn a_bill_awaits_an_earlier_epoch_which_sealing_its_own_period_includes() {
    let node = Node::start();
    node.sell_with_a_cap();

    // The cap ignores a larger surplus.
    node.import(&["--meter", "roof"], &[&table("Einspeisung (kWh)", &["12"])]);
    assert_eq!(node.draft("mill", 3, 3)["final"], true);

    node.import(&["--meter", "mill"], &[&table("Verbrauch (kWh)", &["3"])]);
    assert_eq!(node.draft("mill", 3, 3)["final"], false);

    let said = node.command(&format!("seal --at {}", FIRST + 3)).stdout;
    assert!(
        said.says(phrase!("1 of 1 epochs")) && said.says(phrase!("So did 1 epoch outside")),
        "{said}"
    );
    assert_eq!(node.due(3, 3), "0.300000");
}

#[test]
fn the_nodes_move_a_cap_by_themselves() {
    let node = Node(Plan::nodes(1).options("[seal]\nauto = true\n").start());
    node.sell_with_a_cap();

    node.import(&["--meter", "mill"], &[&table("Verbrauch (kWh)", &["4"; 2])]);
    assert_eq!(node.due(2, 3), "0.600000");
}

const EPOCHS: u64 = 5;
const METERS: [&str; 4] = ["roof", "ann", "ben", "shop"];

/// A pool of two capped PPAs and a capped rival, with assets and epochs of their own.
struct Street<'a> {
    node: &'a Node,
    number: u64,
}

impl<'a> Street<'a> {
    fn new(node: &'a Node, number: u64) -> Self {
        let street = Street { node, number };
        let terms = [
            ("ann", "shared", 1, 110, 2),
            ("ben", "shared", 1, 150, 3),
            ("shop", "matched", 0, 90, 5),
        ];
        let ppas = terms.map(|(buyer, delivery, priority, total_wh, price)| {
            json!({"contractId": street.id(buyer), "assetId": street.id("roof"), "partnerId": street.id(buyer),
                "direction": "to", "delivery": delivery, "priority": priority, "energy": 60, "energy_total": total_wh,
                "price": price * 100_000, "valid_from": FIRST + street.epoch(0), "valid_until": FIRST + street.epoch(EPOCHS - 1)})
        });
        node.0.ok(1, "contract.addMany", &json!(ppas));
        street
    }

    fn id(&self, name: &str) -> String {
        format!("{name}-{}", self.number)
    }

    /// Counts from [`FIRST`].
    fn epoch(&self, at: u64) -> u64 {
        self.number * EPOCHS + at
    }

    fn book(&self, values: &BTreeMap<(&str, u64), i64>) {
        let totals = values.iter().map(|((meter, at), wh)| {
            json!({"meterId": self.id(meter), "epoch": FIRST + self.epoch(*at), "drawn": wh, "label": "meter"})
        });
        self.node.0.ok(1, "balancing.setSettlements", &totals.collect());
    }

    fn seal(&self, at: u64) {
        self.node.0.ok(
            1,
            "balancing.sealEpoch",
            &json!({"epoch": FIRST + self.epoch(at)}),
        );
    }

    /// The amount of a meter's bill for one epoch, if it is final.
    fn final_due(&self, meter: &str, at: u64) -> Option<Value> {
        let mut bill = self.node.draft(&self.id(meter), self.epoch(at), self.epoch(at));
        (bill["final"] == true).then(|| bill["due"].take())
    }
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_every_final_bill_is_that_of_sealing_in_order_of_time() {
    const ROUNDS: u64 = 3;
    let node = Node(Plan::nodes(1).options("[archive]\nafter_epochs = 0\n").start());
    let mut compared = 0;
    let mut awaited = 0;
    for seed in 0..test_size::quick_or_full(1, 5) {
        let mut random = SplitMix64::seed_from_u64(seed);
        let mut below = |bound: u64| random.next_u64() % bound;
        let street = Street::new(&node, seed * (ROUNDS + 1));

        // The roof reports first, and its epochs are archived before any buyer's value comes.
        let mut values = BTreeMap::from_iter((0..EPOCHS).map(|at| (("roof", at), -100)));
        street.book(&values);
        (0..EPOCHS).for_each(|at| street.seal(at));
        node.await_archived(street.epoch(EPOCHS - 2));

        for round in 1..=ROUNDS {
            // Values come late, are corrected, and are sealed in any order.
            for _ in 0..8 {
                let at = below(EPOCHS);
                let mut batch = BTreeMap::new();
                for meter in METERS {
                    let sign = if meter == "roof" { -2 } else { 1 };
                    if below(2) == 0 || meter == "roof" {
                        batch.insert((meter, at), sign * (10 + below(70)).cast_signed());
                    }
                }
                street.book(&batch);
                values.append(&mut batch);
                street.seal(if below(4) == 0 { below(EPOCHS) } else { at });
            }

            // In the last round, sealing only the last epoch must bring its bills up to date.
            let is_last = round == ROUNDS;
            if is_last {
                node.command(&format!("seal --at {}", FIRST + street.epoch(EPOCHS - 1)));
            }

            let twin = Street::new(&node, street.number + round);
            twin.book(&values);
            (0..EPOCHS).for_each(|at| twin.seal(at));
            for at in 0..EPOCHS {
                let meter = METERS[below(4) as usize];
                let Some(due) = street.final_due(meter, at) else {
                    assert!(!is_last || at < EPOCHS - 1, "seed {seed}: {meter}");
                    awaited += 1;
                    continue;
                };
                assert_eq!(
                    Some(due),
                    twin.final_due(meter, at),
                    "seed {seed}, round {round}: {meter} in {at}"
                );
                compared += 1;
            }
        }
    }
    assert!(
        compared > 0 && awaited > 0,
        "{compared} bills were final, and {awaited} weren't"
    );
}
