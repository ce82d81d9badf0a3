//! `gridseal ppa add --delivery shared` on a development cluster.

use phrases::{Says as _, phrase};
use serde_json::json;

use super::ppa::{book, says};
use crate::common::{Cluster, Plan};

fn add(buyer: &str, terms: &str) -> String {
    format!("ppa add {buyer} --seller roof --buyer {buyer} --energy 9kWh --price 20ct {terms}")
}

/// What these PPAs deliver in an epoch in which the roof has 3 kWh, and their buyers need 1, 2, 3 … kWh.
fn deliveries<const N: usize>(cluster: &Cluster, epoch: u64, ids: [&str; N]) -> [i64; N] {
    let totals = || {
        ids.map(|id| {
            cluster.ok(1, "contract.get", &json!({"contractId": id}))["balanced"]
                .as_i64()
                .expect("a sum")
        })
    };
    let before = totals();

    book(cluster, "roof", epoch, -3000);
    for (id, need_kwh) in ids.iter().zip(1..) {
        book(cluster, id, epoch, need_kwh * 1000);
    }
    cluster.ok(1, "balancing.sealEpoch", &json!({"epoch": epoch}));

    let after = totals();
    std::array::from_fn(|place| after[place] - before[place])
}

#[test]
fn a_newcomer_joins_the_pool_and_no_advice_splits_it() {
    let cluster = &Plan::nodes(1).start();
    let shared = "--delivery shared --from 100";
    says(
        cluster,
        &add("ann", shared),
        0,
        phrase!("sharing the surplus by need"),
    );
    says(
        cluster,
        &add("ben", shared),
        0,
        phrase!("reduces what the others get"),
    );

    let said = says(
        cluster,
        &add("dan", "--from 100"),
        0,
        phrase!("would split the pool"),
    );
    assert!(!said.contains("order roof"), "{said}");
    let said = says(
        cluster,
        &add("cyd", "--delivery shared --from 101"),
        0,
        phrase!("served before dan"),
    );
    assert!(said.omits(phrase!("served after")), "{said}");

    assert_eq!(deliveries(cluster, 100, ["ann", "ben", "cyd"]), [1000, 2000, 0]);
    assert_eq!(deliveries(cluster, 101, ["ann", "ben", "cyd"]), [500, 1000, 1500]);
    says(cluster, "ppa list", 0, phrase!("needs: ann, ben, cyd."));
    says(cluster, "ppa order roof dan", 1, phrase!("split the pool"));
    says(
        cluster,
        &add("eve", &format!("{shared} --share 10% --force")),
        1,
        phrase!("Leave out --share"),
    );
    says(
        cluster,
        "ppa order roof dan --from 200 --force",
        1,
        phrase!("split the pool"),
    );
}

#[test]
fn a_pool_that_broke_under_rules_5_stops_its_bills_in_those_epochs() {
    let cluster = &Plan::nodes(1).rules(5).start();
    let share = |buyer, terms| add(buyer, &format!("--delivery shared --share {terms}"));
    says(cluster, &share("ann", "60% --from 100"), 0, "");
    says(cluster, &share("ben", "40% --from 100"), 0, "");
    says(cluster, "ppa end ann --from 101", 0, "");
    says(cluster, &share("cyd", "60% --from 101"), 0, "");
    says(cluster, "ppa end ann --from 102 --force", 0, "");

    says(
        cluster,
        "ppa order roof cyd --from 103",
        1,
        phrase!("split the pool"),
    );
    let order = json!({"assetId": "roof", "mol": ["cyd", "ben"], "valid_from": 103});
    let ranked = cluster.ok(1, "meritorder.set", &order).to_string();
    assert!(ranked.says(phrase!("splits the pool")), "{ranked}");
    says(
        cluster,
        &share("eve", "1% --from 110"),
        1,
        phrase!("add up to 101 %"),
    );

    for epoch in 100..104 {
        deliveries(cluster, epoch, ["ann", "ben", "cyd"]);
    }
    let check_bills = || {
        says(cluster, "bill ben --at 100 --wait", 0, "0.24");
        says(cluster, "bill ben --at 101 --wait", 1, "excess-shares");
        says(cluster, "bill ben --at 102 --wait", 0, "0.24");
        says(cluster, "bill ben --at 103 --wait", 1, "split-pool");
    };
    check_bills();
    cluster.adopt_rules(6);
    check_bills();

    says(cluster, "ppa end ann --from 101", 0, "");
    cluster.ok(1, "balancing.sealEpoch", &json!({"epoch": 101}));
    says(cluster, "bill ben --at 101 --wait", 0, "0.24");
}

#[test]
fn pools_that_were_ranked_on_purpose_are_billed_and_offer_no_place_to_join() {
    let cluster = &Plan::nodes(1).start();
    for (buyer, priority) in [("ann", 1), ("ben", 2)] {
        let terms = json!({"contractId": buyer, "assetId": "roof", "partnerId": buyer, "direction": "to", "energy": 9000,
            "price": 200_000, "delivery": "shared", "priority": priority, "valid_from": 100});
        cluster.ok(1, "contract.add", &terms);
    }

    assert_eq!(deliveries(cluster, 100, ["ann", "ben"]), [1000, 2000]);
    says(cluster, "bill ben --at 100 --wait", 0, "0.40");
    says(
        cluster,
        &add("eve", "--delivery shared"),
        1,
        phrase!("no single pool"),
    );
}

#[test]
fn fixed_shares_never_exceed_the_whole_in_any_epoch() {
    let cluster = &Plan::nodes(1).start();
    let share = |buyer, terms| add(buyer, &format!("--delivery shared --share {terms}"));
    says(
        cluster,
        &add("ann", "--share 20%"),
        2,
        phrase!("needs --delivery shared"),
    );
    for wrong in ["0.2", "20", "0%", "-5%", "100.1%", "33.33333%", "%", "1e1%"] {
        says(cluster, &share("ann", wrong), 2, phrase!("such as 60%"));
    }

    says(
        cluster,
        &share("ann", "20% --from 100"),
        0,
        phrase!("a share of 20 %"),
    );
    says(
        cluster,
        &share("ann", "20% --from 100"),
        0,
        phrase!("Nothing was changed"),
    );
    says(
        cluster,
        &share("ann", "30% --from 100"),
        1,
        phrase!("other terms"),
    );
    says(
        cluster,
        &share("ben", "50,5% --from 100 --to 109"),
        0,
        phrase!("keep their shares"),
    );
    says(
        cluster,
        &share("dan", "60% --from 110"),
        0,
        phrase!("in a pool with ann."),
    );
    says(
        cluster,
        &share("cyd", "29.5% --from 100 --force"),
        1,
        phrase!("add up to 109.5 %"),
    );
    says(cluster, &share("cyd", "29.5% --from 100 --to 109"), 0, "");
    says(
        cluster,
        &add("eve", "--delivery shared"),
        1,
        phrase!("Add --share"),
    );

    assert_eq!(deliveries(cluster, 100, ["ann", "ben", "cyd"]), [600, 1515, 885]);
    says(cluster, "ppa list", 0, phrase!("shared 50.5 %"));

    says(cluster, "ppa end dan --from 120", 0, "");
    says(cluster, &share("eve", "60% --from 120"), 0, "");
    says(
        cluster,
        "ppa end dan --from 121 --force",
        1,
        phrase!("more than 100 %"),
    );
}
