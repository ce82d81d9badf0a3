//! `gridseal ppa add --delivery shared` on a development cluster.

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
    says(cluster, &add("ann", shared), 0, "sharing the surplus by need");
    says(cluster, &add("ben", shared), 0, "reduces what the others get");

    let said = says(cluster, &add("dan", "--from 100"), 0, "would split the pool");
    assert!(!said.contains("order roof"), "{said}");
    let said = says(
        cluster,
        &add("cyd", "--delivery shared --from 101"),
        0,
        "served before dan",
    );
    assert!(!said.contains("served after"), "{said}");

    assert_eq!(deliveries(cluster, 100, ["ann", "ben", "cyd"]), [1000, 2000, 0]);
    assert_eq!(deliveries(cluster, 101, ["ann", "ben", "cyd"]), [500, 1000, 1500]);
    says(cluster, "ppa list", 0, "needs: ann, ben, cyd.");
    says(cluster, "ppa order roof dan", 1, "split the pool");
    says(
        cluster,
        &add("eve", &format!("{shared} --share 10% --force")),
        1,
        "Leave out --share",
    );

    // After a forced order, there is no pool to join.
    says(cluster, "ppa order roof dan --from 200 --force", 0, "");
    says(cluster, &add("eve", shared), 1, "no single pool");
    says(
        cluster,
        &add("eve", &format!("{shared} --until 199")),
        0,
        "in a pool with ann, ben, cyd.",
    );
}

#[test]
fn fixed_shares_never_exceed_the_whole_in_any_epoch() {
    let cluster = &Plan::nodes(1).start();
    let share = |buyer, terms| add(buyer, &format!("--delivery shared --share {terms}"));
    says(cluster, &add("ann", "--share 20%"), 2, "needs --delivery shared");
    for wrong in ["0.2", "20", "0%", "-5%", "100.1%", "33.33333%", "%", "1e1%"] {
        says(cluster, &share("ann", wrong), 2, "such as 60%");
    }

    says(cluster, &share("ann", "20% --from 100"), 0, "a share of 20 %");
    says(cluster, &share("ann", "20% --from 100"), 0, "Nothing was changed");
    says(cluster, &share("ann", "30% --from 100"), 1, "other terms");
    says(
        cluster,
        &share("ben", "50,5% --from 100 --to 109"),
        0,
        "keep their shares",
    );
    says(cluster, &share("dan", "60% --from 110"), 0, "in a pool with ann.");
    says(
        cluster,
        &share("cyd", "29.5% --from 100 --force"),
        1,
        "add up to 109.5 %",
    );
    says(cluster, &share("cyd", "29.5% --from 100 --to 109"), 0, "");
    says(cluster, &add("eve", "--delivery shared"), 1, "Add --share");

    assert_eq!(deliveries(cluster, 100, ["ann", "ben", "cyd"]), [600, 1515, 885]);
    says(cluster, "ppa list", 0, "shared 50.5 %");
}
