//! `gridseal ppa` on a development cluster. The guide has the ordinary life of a PPA, and `ppa_offers` those
//! between two keys.

use phrases::{Says as _, phrase};
use serde_json::json;

use super::invoices::run;
use crate::common::{Cluster, Output, Plan};

#[track_caller]
pub(super) fn says(cluster: &Cluster, line: &str, code: i32, expected: &str) -> String {
    let Output {
        code: got,
        stdout,
        stderr,
    } = run(cluster, line);
    assert!(
        got == code && format!("{stdout}{stderr}").says(expected),
        "{line}: {got}: {stdout}{stderr}"
    );
    stdout + &stderr
}

/// The command on a line of its own that begins with these words.
#[track_caller]
pub(super) fn printed<'a>(message: &'a str, words: &str) -> &'a str {
    let mut commands = message.lines().filter(|line| line.starts_with("  "));
    let found = commands.find_map(|line| Some(&line[line.find(&format!(" {words} "))? + 1..]));
    found.expect(message)
}

pub(super) fn book(cluster: &Cluster, meter: &str, epoch: u64, drawn: i64) {
    let value = json!({"meterId": meter, "epoch": epoch, "drawn": drawn, "label": "meter"});
    cluster.ok(1, "balancing.setSettlement", &value);
}

/// What a PPA has delivered once epoch 100 is sealed again.
fn delivered(cluster: &Cluster, id: &str) -> Option<i64> {
    cluster.ok(1, "balancing.sealEpoch", &json!({"epoch": 100}));
    cluster.ok(1, "contract.get", &json!({"contractId": id}))["balanced"].as_i64()
}

/// The command is refused without a change, works with `--force`, and can then be repeated without it.
#[track_caller]
fn needs_force(cluster: &Cluster, line: &str, reason: &str) {
    let history = || cluster.ok(1, "contract.history", &json!({}));
    let before = history();
    says(cluster, line, 1, reason);
    assert_eq!(history(), before);
    says(cluster, &format!("{line} --force"), 0, phrase!("From "));
    let after = history();
    assert_ne!(after, before);
    says(cluster, line, 0, phrase!("Nothing was changed"));
    assert_eq!(history(), after);
}

fn add(id: &str, seller: &str, buyer: &str) -> String {
    format!("ppa add {id} --seller {seller} --buyer {buyer} --energy 1kWh --price 20ct --from 100")
}

#[test]
fn what_would_undo_an_earlier_decision_needs_force() {
    let cluster = &Plan::nodes(1).start();
    let sun = add("sun", "roof", "ann");
    says(cluster, &sun.replace("20ct", "20"), 2, phrase!("such as 20ct"));
    says(cluster, &sun, 0, phrase!("sun delivers"));
    says(cluster, "ppa change sun --price 1ct --from 2027", 2, "2027-01-01");
    says(cluster, "ppa end sun --from 2028", 2, "2028-01-01");
    says(cluster, &sun.replace("20ct", "21ct"), 1, "ppa change sun");
    needs_force(
        cluster,
        &add("sun@2", "roof", "ann"),
        phrase!("both would deliver"),
    );
    says(
        cluster,
        "ppa change sun --price 22ct --from 110",
        0,
        phrase!("keep 20 ct"),
    );
    needs_force(
        cluster,
        "ppa change sun --energy 2kWh --from 105",
        phrase!("later change"),
    );
    says(
        cluster,
        "ppa order roof sun@2 --from 110",
        0,
        phrase!("sun@2, sun."),
    );
    needs_force(cluster, "ppa order roof sun --from 105", phrase!("later order"));
    says(cluster, "ppa end sun --from 120", 0, phrase!("delivers nothing"));
    needs_force(cluster, "ppa end sun --from 130", phrase!("deliver again"));
    says(cluster, "ppa end sun", 0, phrase!("Nothing was changed"));
    says(
        cluster,
        "ppa change sun --price 1ct",
        1,
        phrase!("before this change"),
    );

    says(cluster, &add("wind", "mill", "ann"), 0, "wind");
    says(cluster, &add("gust", "mill", "ben"), 0, "gust");
    needs_force(
        cluster,
        "ppa order mill gust --from 100",
        phrase!("whether ann buys first"),
    );
    for (id, owner, partner, direction) in [
        ("a", "barn", "x", "to"),
        ("b", "barn", "y", "to"),
        ("c", "z", "barn", "from"),
    ] {
        let terms = json!({"contractId": id, "assetId": owner, "partnerId": partner, "direction": direction, "energy": 9,
            "delivery": "shared"});
        cluster.ok(1, "contract.add", &terms);
    }
    says(
        cluster,
        "ppa order barn b --from 100 --force",
        1,
        phrase!("split the pool"),
    );
    cluster.ok(
        1,
        "contract.cancel",
        &json!({"contractId": "a", "valid_from": 100}),
    );
    says(
        cluster,
        "ppa order barn b --from 100",
        0,
        phrase!("c keeps priority 1"),
    );
    says(cluster, "ppa order barn c", 1, phrase!("its buyer owns it"));
    cluster.ok(1, "asset.upsert", &json!({"assetId": "elm/community"}));
    says(
        cluster,
        &add("own", "roof", "elm/member/ann"),
        1,
        "community apply",
    );
}

#[test]
fn an_hour_has_four_quarters_and_its_versions_outlast_a_restart() {
    let mut cluster = Plan::nodes(1).start();
    let zone = "--zone Europe/Berlin";
    let hour = format!("2025-06-02T14:00 --to 2025-06-02T15:00 {zone} --delivery firm");
    says(
        &cluster,
        &add("band", "desk", "mill").replace("100", &hour),
        0,
        phrase!("until 2025-06-02 15:00 CEST"),
    );
    let change = "ppa change band --price 30ct --from";
    says(
        &cluster,
        &format!("{change} 2025-06-02T14:30 {zone}"),
        0,
        phrase!("add --from start"),
    );
    cluster.kill9(1);
    cluster.restart(1);
    let advice = says(&cluster, &format!("{change} start"), 0, " seal --from");
    assert!(
        advice.says(phrase!("save your next bill in their folder")),
        "{advice}"
    );
    says(&cluster, printed(&advice, "seal"), 0, phrase!("4 of 4"));
    says(
        &cluster,
        "bill mill --from 2025-06-02 --to 2025-06-02 --wait",
        0,
        phrase!("Amount due: 1.20"),
    );
    says(&cluster, "ppa list mill", 0, "band@3");
}

#[test]
fn the_printed_order_gives_a_replacement_the_place_of_the_wrong_ppa() {
    let cluster = &Plan::nodes(1).start();
    // The wrong PPA's seller and buyer, and those of a rival that can take all of the energy.
    let cases = [
        ["roof", "ann", "roof", "ben"],
        ["ann", "roof", "roof", "ben"],
        ["roof", "stray", "roof", "ben"],
        ["roof", "ann", "mill", "ann"],
    ];
    for (case, [seller, buyer, rival_seller, rival_buyer]) in cases.into_iter().enumerate() {
        let own = |name: &str| format!("{name}{case}");
        let sell = |id, seller, buyer| says(cluster, &add(&own(id), &own(seller), &own(buyer)), 0, "");
        for (meter, drawn) in [("roof", -1000), ("mill", -1000), ("ann", 1000), ("ben", 1000)] {
            book(cluster, &own(meter), 100, drawn);
        }
        sell("wrong", seller, buyer);
        assert!(sell("rival", rival_seller, rival_buyer).omits(phrase!("that place")));

        let void = format!("ppa end wrong{case} --from start");
        says(cluster, &format!("ppa end wrong{case}"), 0, &void);
        says(cluster, &void, 0, phrase!("never billed"));
        let advice = sell("right", "roof", "ann");
        assert_eq!(delivered(cluster, &own("right")), Some(0));

        says(cluster, printed(&advice, "ppa order"), 0, phrase!("From "));
        assert_eq!(delivered(cluster, &own("right")), Some(1000));
        assert!(!sell("right", "roof", "ann").contains("ppa order"));
    }
}

#[test]
fn a_new_ppa_names_those_before_it_and_the_advice_puts_it_first() {
    let cluster = &Plan::nodes(1).start();
    for (meter, drawn) in [("roof", -1000), ("barn", -1000), ("ann", 1000), ("ben", 1000)] {
        book(cluster, meter, 100, drawn);
    }
    assert!(!says(cluster, &add("dear", "barn", "ann"), 0, phrase!("From ")).contains("served"));

    let advice = says(
        cluster,
        &add("cheap", "roof", "ann"),
        0,
        phrase!("cheap is served after dear."),
    );
    assert_eq!(delivered(cluster, "cheap"), Some(0));
    let (_, rest) = advice.split_once("ppa end ID").expect(&advice);
    says(
        cluster,
        &format!("ppa end dear{}", rest.split_once('`').expect(rest).0),
        0,
        "",
    );
    says(
        cluster,
        &add("dear2", "barn", "ann"),
        0,
        phrase!("dear2 is served after cheap."),
    );
    assert_eq!(delivered(cluster, "cheap"), Some(1000));

    let advice = says(
        cluster,
        &add("rest", "roof", "ben"),
        0,
        phrase!("rest is served after cheap."),
    );
    says(cluster, printed(&advice, "ppa order"), 0, phrase!("rest, cheap."));
    assert_eq!(delivered(cluster, "rest"), Some(1000));
}

#[test]
fn advice_reaches_the_past_but_only_the_epochs_that_are_affected() {
    let cluster = &Plan::nodes(1).start();
    for (meter, epoch) in [
        ("roof", 100),
        ("roof", 107),
        ("roof", 90_000),
        ("stranger", 60),
        ("stranger", 300),
    ] {
        book(cluster, meter, epoch, -1000);
    }
    book(cluster, "ann", 100, 1000);
    book(cluster, "ben", 100, 1000);
    let advice = says(
        cluster,
        &add("sun", "roof", "ann").replace("100", "50"),
        0,
        "seal --from 1972-07-26T12:00Z --to 1972-07-26T12:15Z",
    );
    assert_eq!(
        printed(&advice, "seal"),
        "seal --from 1970-01-02T01:00Z --to 1970-01-02T03:00Z"
    );
    assert!(!advice.contains("warning"), "{advice}");
    assert!(!says(cluster, &add("idle", "shed", "barn"), 0, phrase!("From ")).contains(" seal "));

    for id in ["sun", "twin"] {
        says(cluster, &add(id, "roof", "ann"), 1, "ppa end sun --from start");
    }
    let undated = add("late", "roof", "cat").replace(" --from 100", "");
    says(cluster, &undated, 0, phrase!("its first day as --from"));

    says(cluster, &add("rest", "roof", "ben"), 0, phrase!("From "));
    let advice = says(cluster, "ppa order roof rest --time-zone Asia/Tokyo", 0, "JST");
    assert_eq!(delivered(cluster, "rest"), Some(0));
    says(
        cluster,
        printed(&advice, "ppa order"),
        0,
        phrase!("rest, sun, late."),
    );
    assert_eq!(delivered(cluster, "rest"), Some(1000));
}

#[test]
fn changes_and_lists_show_the_figures_that_count() {
    let cluster = &Plan::nodes(1).start();
    for (id, seller, buyer, load_max) in [
        ("field", "park", "shop", Some(20_000)),
        ("elm/1/river", "elm/sales/weir", "elm/member/mill", None),
        (
            "Oak 0123abcd / A / shared",
            "Oak 0123abcd",
            "Oak 0123abcd / A / drawn",
            None,
        ),
        (
            "Oak 4567cdef / A / shared",
            "Oak 4567cdef",
            "Oak 4567cdef / A / drawn",
            None,
        ),
    ] {
        let terms = json!({"contractId": id, "assetId": seller, "partnerId": buyer, "direction": "to", "energy": 1_u64 << 32,
            "load_max": load_max, "valid_from": 1_900_000});
        cluster.ok(1, "contract.add", &terms);
    }
    let change = "ppa change field --price 120EUR/MWh --energy 120kW --from 202702";
    let said = says(
        cluster,
        change,
        0,
        phrase!("costs 12 ct and delivers up to 20 kWh per epoch (not 30 kWh"),
    );
    assert!(
        said.says(phrase!(
            "warning: --from 202702 is read as the epoch that begins at 1975"
        )),
        "{said}"
    );
    let said = says(
        cluster,
        "ppa change field --energy 9kWh --from 2090-01-01",
        0,
        phrase!("From 2090"),
    );
    assert!(!said.contains("warning"), "{said}");
    assert!(said.says(phrase!("Earlier epochs keep 20 kWh;")), "{said}");

    let list = says(
        cluster,
        "ppa list",
        0,
        phrase!("The community elm has 1 contract.\nThe study Oak has 2 contracts."),
    );
    assert!(
        list.contains("20 kWh  12 ct") && !list.contains("river"),
        "{list}"
    );
    for line in ["ppa list --all", "ppa list elm/member/mill"] {
        let list = says(cluster, line, 0, phrase!("no limit"));
        let row = list.lines().find(|row| row.contains("river")).expect("a row");
        assert!(!row.contains(" ct") && !list.contains("4294967"), "{list}");
    }
    says(cluster, "ppa list --json", 0, "elm/1/river");
}
