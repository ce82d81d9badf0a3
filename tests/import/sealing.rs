//! `import --seal`.

use phrases::{Says as _, phrase};
use serde_json::json;

use super::quantities::{Metered, SealCounts};
use super::{FIRST, Node};
use crate::common::cluster::SOON;
use crate::common::{Output, Plan, eventually};

/// A file in which `seller` feeds in and `buyer` draws so many kWh in each of 200 quarter-hours from
/// [`FIRST`] on.
pub(super) fn two_meters(energy: &str) -> String {
    let row = |quarter: u64| {
        let start = jiff::Timestamp::from_second((FIRST + quarter).cast_signed() * 900).expect("a time");
        format!("seller,{start},0,{energy}\nbuyer,{start},{energy},0\n")
    };
    (0..200).map(row).fold(
        "Zählpunkt,start,Verbrauch [kWh],Einspeisung [kWh]\n".to_owned(),
        |text, row| text + &row,
    )
}

impl Node {
    /// A node that archives an epoch as soon as it can.
    pub(super) fn archiving() -> Self {
        let cluster = Plan::nodes(1).options("[archive]\nafter_epochs = 1\n").start();
        Self(cluster)
    }

    /// Imports with `--seal`.
    pub(super) fn seal(&self, file: &str) -> SealCounts {
        let Output { code, stdout, stderr } = self.run(&["--seal"], &[file]);
        assert_eq!(code, 0, "{stderr}");
        serde_json::from_str(&stdout).expect("the counts")
    }

    fn add_contract(&self, cap: Option<u64>) {
        let contract = json!({
            "contractId": "ppa", "assetId": "seller", "partnerId": "buyer", "direction": "to", "energy": 60, "energy_total": cap,
            "valid_from": 0,
        });
        self.0.ok(1, "contract.add", &contract);
    }

    fn delivered(&self, quarter: u64) -> u64 {
        let epoch = self
            .0
            .ok(1, "balancing.epoch", &json!({"epoch": FIRST + quarter}));
        epoch["deliveries"][0]["energy"].as_u64().unwrap_or(0)
    }

    pub(super) fn await_archived(&self, quarter: u64) {
        let ask = json!({"before": FIRST + quarter + 1, "limit": 1});
        eventually("an archived epoch", SOON, || {
            (self.0.ok(1, "balancing.epochs", &ask)[0]["archived"] == true).then_some(())
        });
    }
}

#[test]
fn seals_and_their_corrections_share_blocks() {
    let node = Node::start();
    node.0.wait_until_rules_are_known();
    assert_eq!(node.seal(&two_meters("0.100")).sealed_epochs, 200);
    let first = node.0.certified(&[1], 1).len();
    assert!(first < 200, "{first} blocks");

    assert_eq!(node.seal(&two_meters("0.090")).sealed_epochs, 200);
    // A block stays within a day, and the file has three.
    let corrections = node.0.certified(&[1], 1).len() - first;
    assert!((3..20).contains(&corrections), "{corrections} blocks");
}

#[test]
fn a_lifetime_cap_is_spent_on_the_earliest_epochs() {
    let node = Node::start();
    node.add_contract(Some(100 * 60 + 7));
    assert_eq!(node.seal(&two_meters("0.100")).sealed_epochs, 200);
    let expected = [vec![60; 100], vec![7], vec![0; 99]].concat();
    assert_eq!(
        (0..200)
            .map(|quarter| node.delivered(quarter))
            .collect::<Vec<_>>(),
        expected
    );
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_repeated_import_seals_only_what_changed_since() {
    let node = Node::archiving();
    let file = two_meters("0.100");
    assert_eq!(node.seal(&file).sealed_epochs, 200);
    let blocks = node.0.certified(&[1], 200);
    assert!(
        blocks.iter().all(|block| block["count"] == 2),
        "a block for each epoch"
    );

    let applied = || {
        node.0.status(1).expect("a status")["applied"]
            .as_u64()
            .expect("an index")
    };
    let before = applied();
    assert_eq!(node.seal(&file), SealCounts::only_sealed(0));
    assert!(applied() < before + 10, "no epoch goes through the log again");

    // More archived epochs than one request may correct.
    node.await_archived(100);
    assert_eq!(node.import(&[], &[&two_meters("0.090")]).counts.changed, 400);
    assert_eq!(node.seal(&two_meters("0.090")), SealCounts::only_sealed(200));
    assert_eq!(
        node.seal(&two_meters("0.080")),
        SealCounts {
            new: 0,
            changed: 400,
            late: 400,
            sealed_epochs: 200
        }
    );

    node.add_contract(None);
    assert_eq!(node.seal(&two_meters("0.080")), SealCounts::only_sealed(200));
    assert_eq!([0, 199].map(|quarter| node.delivered(quarter)), [60, 60]);
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_meter_that_is_new_to_over_a_week_of_sealed_epochs_gets_advice() {
    const WEEK: u64 = 7 * 96;
    let node = Node::start();
    let advice = |meter: &str, quarters: u64, energy: &str| {
        let mut file = "start,consumption (kWh)\n".to_owned();
        for epoch in FIRST..FIRST + quarters {
            let start = jiff::Timestamp::from_second(epoch.cast_signed() * 900).expect("a time");
            file += &format!("{start},{energy}\n");
        }

        let options = ["--seal", "--meter", meter, "--accept", "overwritten-meter"];
        let notes = node.import(&options, &[&file]).notes;
        notes
            .lines()
            .find(|line| line.says(phrase!("seal once")))
            .map(str::to_owned)
    };

    assert_eq!(advice("ann", WEEK, "0.1"), None);
    assert_eq!(advice("ben", WEEK + 1, "0.1"), None, "only a week was sealed");
    assert_eq!(advice("ben", WEEK + 1, "0.2"), None, "the meter isn't new");

    let given = advice("cat", WEEK + 2, "0.1").expect("advice");
    assert!(
        given.says(phrase!("673 quarter-hours had been sealed without cat,")),
        "{given}"
    );
}

#[test]
fn an_import_that_stopped_at_a_held_epoch_can_be_repeated() {
    let node = Node::start();
    let set_rule = |approvals: u32| {
        node.0.ok(
            1,
            "audit.setRule",
            &json!({"assetId": "audited", "approvals": approvals}),
        )
    };
    let total = json!({"meterId": "audited", "epoch": FIRST + 70, "drawn": 1, "label": "x"});
    node.0.ok(1, "balancing.setSettlement", &total);
    set_rule(1);
    let file = two_meters("0.100");
    let Output { code, stderr, .. } = node.run(&["--seal"], &[&file]);
    let held = phrase!("the epoch at 2025-03-04T16:30Z could not be sealed completely");
    assert!(code == 1 && stderr.says(held), "{stderr}");
    set_rule(0);
    let repeated = node.seal(&file);
    assert_eq!(repeated.changed, 0);
    assert_eq!(repeated.late, 0);
    assert_eq!(repeated.sealed_epochs, 130);
    assert_eq!(
        [71, 199].map(|quarter| node.metered("buyer", quarter)),
        [Metered::only_drawn(100); 2]
    );
}
