//! Three parties share a roof without any mistake, so no bill tells them to change a PPA or a meter value.

use std::fs;
use std::ops::Range;

use ledger::{Action, Epoch, GramsCo2, Role, Settlement, Wh};
use phrases::{Says as _, phrase};
use rand_xoshiro::SplitMix64;
use rand_xoshiro::rand_core::{Rng as _, SeedableRng as _};
use serde_json::{Value, json};

use super::ppa_invoices::{approve_all, json, millionths, says, signed};
use crate::common::Output;
use crate::common::parties::{Parties, Party};

/// An epoch is a day. These are the first days of July 2021 and of the twelve months after it.
const MONTH_STARTS: [u64; 13] = [
    18_809, 18_840, 18_871, 18_901, 18_932, 18_962, 18_993, 19_024, 19_052, 19_083, 19_113, 19_144, 19_174,
];
/// The roof's usual surplus on a day of each month, in kWh. It has none in December.
const SURPLUS_KWH: [i64; 12] = [40, 36, 26, 16, 6, -2, 1, 9, 20, 30, 38, 42];

/// Each meter, and the place of its party.
const METERS: [(&str, usize); 5] = [
    ("coop/roof", 0),
    ("factory/flat", 1),
    ("grid/flat", 2),
    ("factory/shed", 1),
    ("grid/depot", 2),
];

struct Street {
    parties: Parties,
}

impl Street {
    fn found() -> Street {
        let mut parties = Parties::found_with("", &["--epoch-minutes", "1440"]);
        parties.all.iter_mut().for_each(Party::spawn);
        parties.all.iter_mut().for_each(Party::wait_ready);
        for (party, scope) in parties.all.iter().zip(["coop/", "factory/", "grid/"]) {
            for role in [Role::Operator, Role::Metering] {
                parties.grant(&party.key("own.key"), role, scope);
            }
            fs::create_dir(party.dir.join("sent")).expect("a folder");
        }

        let street = Street { parties };
        for (meter, _) in METERS {
            signed(street.owner(meter), &format!("asset add {meter}"));
        }
        street
    }

    fn owner(&self, meter: &str) -> &Party {
        let (_, place) = METERS.iter().find(|(id, _)| *id == meter).expect("a meter");
        &self.parties.all[*place]
    }

    fn approve_all(&self) {
        approve_all(&Vec::from_iter(&self.parties.all));
    }

    /// Returns what the seller is told.
    fn sell(&self, id: &str, buyer: &str, terms: &str) -> String {
        let add = format!(
            "ppa add {id} --seller coop/roof --buyer {buyer} --energy 90kWh --price 10ct {terms} --key own.key"
        );
        let said = says(self.owner("coop/roof"), &add, 0, phrase!("Proposed"));
        signed(self.owner(buyer), &format!("approve {id}"));
        self.approve_all();
        said
    }

    fn book(&self, meter: &str, days: Range<u64>, mut drawn_wh: impl FnMut() -> i64) {
        let value = |day| json!({"meterId": meter, "epoch": day, "drawn": drawn_wh(), "label": "meter"});
        let values = Value::from_iter(days.map(value));
        let owner = self.owner(meter);
        fs::write(owner.dir.join("values.json"), values.to_string()).expect("a file");

        signed(owner, "call balancing.setSettlements @values.json");

        // Those who consent can't see the values, so their owner signs last.
        let mut signers = Vec::from_iter(&self.parties.all);
        signers.sort_by_key(|party| party.id == owner.id);
        approve_all(&signers);
    }

    /// The amount due, in millionths.
    fn bill(&self, meter: &str, month: usize) -> i64 {
        let days = days(month);
        let name = meter.replace('/', "-");
        let line = format!(
            "bill {meter} --from {} --to {} --wait --timeout 60 --complete --json --since sent --out sent/{name}-{month} --key own.key",
            days.start,
            days.end - 1
        );
        let Output { code, stdout, stderr } = self.owner(meter).run(&Vec::from_iter(line.split(' ')));

        let advises = [
            "gridseal ppa",
            "gridseal book",
            "gridseal import",
            phrase!("swapped"),
            "direction",
        ];
        assert!(
            code == 0 && !advises.iter().any(|words| stderr.says(words)),
            "{line}: {stderr}"
        );
        millionths(&stdout.parse::<Value>().expect("JSON")["due"])
    }
}

fn days(month: usize) -> Range<u64> {
    MONTH_STARTS[month]..MONTH_STARTS[month + 1]
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn a_year_with_a_dark_winter_a_pool_and_a_cap_gets_no_advice_to_change_anything() {
    const DECEMBER: usize = 5;
    let street = Street::found();
    street.sell("ann", "factory/flat", "--delivery shared --from 2021-07-01");
    street.sell("ben", "grid/flat", "--delivery shared --from 2021-07-01");
    street.sell("depot", "grid/depot", "--total 400kWh --from 2021-07-01");
    street.sell("shed", "factory/shed", "--delivery shared --from 2021-12-01");

    let mut random = SplitMix64::seed_from_u64(1);
    let mut depot_paid = 0;
    for (month, surplus_kwh) in SURPLUS_KWH.into_iter().enumerate() {
        // The parties send their values in any order, and the nodes seal in between.
        let mut meters = METERS.map(|(meter, _)| (random.next_u64(), meter));
        meters.sort_unstable();
        for (_, meter) in meters {
            let usual_wh = if meter == "coop/roof" {
                -surplus_kwh * 1000
            } else {
                8000
            };
            street.book(meter, days(month), || {
                usual_wh * (50 + (random.next_u64() % 100).cast_signed()) / 100
            });
        }

        let mut due = [0; METERS.len()];
        for (place, (meter, _)) in METERS.into_iter().enumerate() {
            if meter != "factory/shed" || month >= DECEMBER {
                due[place] = street.bill(meter, month);
            }
        }
        assert_eq!(due.iter().sum::<i64>(), 0, "month {month}");
        assert_eq!(due[0] == 0, month == DECEMBER, "month {month}");
        depot_paid += due[4];
    }
    assert_eq!(depot_paid, 40_000_000, "the cap of 400 kWh at 10 ct");
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_pools_newcomer_needs_the_approvals_that_its_seller_is_told() {
    let street = Street::found();
    let [coop, factory, grid] = &street.parties.all;
    let terms = "--seller coop/roof --energy 9kWh --price 10ct --delivery shared --key own.key";
    says(
        factory,
        &format!("ppa add ann --buyer factory/flat {terms}"),
        1,
        phrase!("Let that seller's operator propose it"),
    );
    street.sell(
        "ann",
        "factory/flat",
        "--delivery shared --from 2021-07-01 --notice 90",
    );

    let said = says(
        coop,
        &format!("ppa add ben --buyer grid/flat {terms}"),
        0,
        phrase!("reduces what the others get"),
    );
    assert!(said.says(phrase!("don't have to approve")), "{said}");
    says(
        grid,
        "approve ben --key own.key",
        0,
        phrase!("Signed, and in effect"),
    );

    says(
        coop,
        &format!("ppa add cyd --buyer grid/depot --from 2021-08-01 {terms}"),
        0,
        phrase!("must approve it too"),
    );
    says(
        grid,
        "approve cyd --key own.key",
        0,
        phrase!("the operators of `coop/roof`, `factory/flat`"),
    );
    street.approve_all();

    let listed = json(coop, "ppa list --json --key own.key");
    let priorities = listed
        .as_array()
        .expect("a list")
        .iter()
        .map(|ppa| &ppa["priority"]);
    assert_eq!(Vec::from_iter(priorities), [1, 1, 1]);

    // The notice protects against the seller's own assets.
    let own = format!("ppa add own --buyer coop/hall {terms}");
    let said = says(
        coop,
        &own,
        0,
        phrase!("It waits for the operators of `factory/flat`"),
    );
    assert!(
        said.says(phrase!("reduces what")) && said.omits(phrase!("don't have to")),
        "{said}"
    );
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_request_that_waits_counts_as_a_member_of_its_pool() {
    let street = Street::found();
    let coop = street.owner("coop/roof");
    street.sell("ann", "factory/flat", "--from 2021-07-01");

    // These need the approval of the first buyer, because they begin in the past.
    let add = |id: &str, terms: &str| {
        format!(
            "ppa add {id} --seller coop/roof --buyer coop/{id} --energy 9kWh --price 10ct --from 2021-07-01 --delivery shared \
             --key own.key{terms}"
        )
    };
    for _ in 0..2 {
        says(
            coop,
            &add("hall", " --share 60%"),
            0,
            phrase!("not in effect yet"),
        );
    }
    says(coop, &add("barn", ""), 1, phrase!("Adding hall still waits"));
    says(coop, &add("barn", " --share 41%"), 1, phrase!("add up to 101 %"));
    says(
        coop,
        &add("hall", " --share 70% --force"),
        0,
        phrase!("is withdrawn"),
    );

    // This takes effect first, so the pool gets the place after it.
    signed(
        coop,
        "ppa add shop --seller coop/roof --buyer coop/shop --energy 1kWh --price 9ct",
    );
    says(
        coop,
        &add("barn", " --share 20%"),
        0,
        phrase!("in a pool with hall."),
    );
    says(coop, &add("silo", " --share 11%"), 1, phrase!("add up to 101 %"));
    says(
        coop,
        &add("silo", " --share 10%"),
        0,
        phrase!("not in effect yet"),
    );

    street.approve_all();
    let listed = json(coop, "ppa list --json --key own.key");
    let all = listed.as_array().expect("a list").iter();
    let shared = all.filter(|ppa| ppa["delivery"] == "shared");
    assert_eq!(Vec::from_iter(shared.map(|ppa| &ppa["priority"])), [3, 3, 3]);
}

#[test]
fn a_counterparty_can_approve_withheld_values_but_not_guess_them() {
    let street = Street::found();
    let [coop, factory, _] = &street.parties.all;
    street.sell("ann", "factory/flat", "--from 2021-07-01");
    let total = |energy_wh| Action::SetTotals {
        totals: vec![Settlement {
            meter: "factory/flat".parse().expect("an id"),
            epoch: Epoch::new(MONTH_STARTS[0]).expect("an epoch"),
            consumption: Wh::new(energy_wh).expect("small"),
            label: "meter".parse().expect("a label"),
            co2eq: GramsCo2::ZERO,
            autoseal: None,
        }],
    };
    let sent = factory.submit(&factory.key("own.key"), total(737));
    let alias = sent.body["pending"].as_str().expect("it waits");
    let digest = total(737).digest().to_string();

    let seller = &coop.key("own.key");
    let find =
        |name: &str| coop.read(seller, "access.pending", &json!({"digest": name})).body["actions"][0].clone();
    let shown = find(alias);
    assert_eq!([&shown["withheld"], &shown["salt"]], [&json!(true), &Value::Null]);
    assert_eq!(find(&digest), Value::Null);
    let guess = |energy_wh| coop.submit(seller, total(energy_wh)).body["error"].clone();
    assert_eq!(guess(737)["code"], "missing_role");
    assert_eq!(guess(737), guess(736));
    assert_eq!(json(coop, "call cluster.status")["state"], "00".repeat(32));

    // The meter's owner gets the salt, with which the command checks the alias.
    says(
        coop,
        &format!("approve {alias} --key own.key"),
        0,
        phrase!("Signed by all"),
    );
    says(
        factory,
        &format!("approve {alias} --key own.key"),
        0,
        phrase!("Signed, and in effect"),
    );
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_pending_warns_of_an_order_that_would_split_a_pool_and_drops_a_lapsed_proposal() {
    let street = Street::found();
    let [coop, factory, grid] = &street.parties.all;
    street.sell("shop", "factory/shed", "--from 2021-07-01");
    street.sell("ann", "factory/flat", "--delivery shared --from 2021-07-01");
    says(
        coop,
        "ppa order coop/roof ann --from 2021-07-01 --key own.key",
        0,
        "approve",
    );

    let add = "ppa add ben --seller coop/roof --buyer grid/flat --energy 9kWh --price 10ct --delivery shared --from 2021-07-01";
    signed(coop, add);
    says(
        factory,
        "pending --key own.key",
        0,
        phrase!("would split the pool"),
    );
    let order = json(factory, "pending --json --key own.key")["actions"][0]["digest"].clone();
    let approve = format!("approve {} --key own.key", order.as_str().expect("a digest"));
    says(factory, &approve, 1, phrase!("would split the pool"));

    // The confirmation waits for the others, and then its proposer loses the role.
    says(grid, "approve ben --key own.key", 0, phrase!("It is"));
    let grant = ledger::Grant {
        key: ledger::PublicKey(coop.key("own.key").verifying_key().to_bytes()),
        role: Role::Operator,
        scope: "coop/".parse().expect("a scope"),
    };
    street.parties.by_majority(&Action::Revoke { grant });
    says(grid, "pending --key own.key", 0, phrase!("Nothing waits"));
    says(grid, "pending --signed --key own.key", 0, phrase!("has lapsed"));
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_nodes_give_energy_that_returns_to_a_cap_to_the_next_day() {
    let street = Street::found();
    let [coop, _, grid] = &street.parties.all;
    let first = MONTH_STARTS[0];
    street.sell("depot", "grid/depot", "--total 10kWh --from 2021-07-01");
    street.book("coop/roof", first..first + 2, || -20_000);
    street.book("grid/depot", first..first + 2, || 8000);
    let period = "--from 2021-07-01 --to 2021-07-02 --wait --timeout 60 --complete --key own.key";
    says(
        coop,
        &format!("bill coop/roof {period}"),
        0,
        phrase!("due: -1.00"),
    );

    // The first day now leaves 7 kWh for the second, which got only 2.
    street.book("grid/depot", first..first + 1, || 3000);
    let second_day = "--from 2021-07-02 --to 2021-07-02 --wait --timeout 60 --key own.key";
    says(
        grid,
        &format!("bill grid/depot {second_day}"),
        0,
        phrase!("due: 0.70"),
    );
    says(
        coop,
        &format!("bill coop/roof {period}"),
        0,
        phrase!("due: -1.00"),
    );
    says(
        grid,
        &format!("bill grid/depot {period}"),
        0,
        phrase!("due: 1.00"),
    );
}
