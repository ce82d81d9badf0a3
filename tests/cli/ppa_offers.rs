//! `gridseal ppa` between parties with their own keys: requests that wait, and what others see of them.

use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use super::invoices::run;
use super::log::{log, start_keeping_log};
use super::ppa::{book, printed, says};
use crate::common::{Cluster, Plan};

/// A weir sells to a mill and then to a forge, under PPAs that are named after the buyers.
fn trading() -> Cluster {
    let cluster = start_keeping_log(Plan::nodes(1));
    for party in ["weir", "mill", "forge"] {
        let key = run(&cluster, &format!("keys new {party}.key")).stdout;
        cluster.ok(
            1,
            "access.grant",
            &json!({"key": key.trim(), "role": "operator", "scope": format!("{party}/")}),
        );
        cluster.ok(1, "asset.upsert", &json!({"assetId": format!("{party}/site")}));
    }
    for buyer in ["mill", "forge"] {
        let add = format!(
            "ppa add {buyer} --seller weir/site --buyer {buyer}/site --energy 5kWh --price 20ct --notice 96"
        );
        let offer = weir(&cluster, &add, 0, phrase!("Proposed"));
        assert!(offer.omits(phrase!("at once")), "{offer}");
        says(&cluster, &approval(&offer, buyer), 0, phrase!("and in effect"));
    }
    cluster
}

#[track_caller]
fn weir(cluster: &Cluster, line: &str, code: i32, expected: &str) -> String {
    says(cluster, &format!("{line} --key weir.key"), code, expected)
}

fn approval(message: &str, party: &str) -> String {
    printed(message, "approve").replace("FILE", &format!("{party}.key"))
}

#[test]
fn a_corrected_request_can_no_longer_be_approved() {
    let cluster = &trading();
    let price = |ct: u32| format!("ppa change mill --price {ct}ct --from 2090-01-01");
    let own_use = |ct: u32| {
        format!(
            "ppa add own --seller weir/site --buyer weir/shed --energy 1kWh --price {ct}ct --from 2020-01-01"
        )
    };
    let order = |from: &str| format!("ppa order weir/site forge --from {from}");
    let end = |from: &str| format!("ppa end forge --from {from}");
    for (wrong, right) in [
        (price(2), price(20)),
        (price(2), price(22)),
        (own_use(2), own_use(22)),
        (order("2020-01-01"), order("2090-01-01")),
        (end("2020-01-01"), end("2091-01-01")),
    ] {
        let mistake = approval(&weir(cluster, &wrong, 0, phrase!("not in effect yet")), "mill");
        assert_eq!(
            approval(&weir(cluster, &wrong, 0, phrase!("not in effect yet")), "mill"),
            mistake
        );
        assert_eq!(
            approval(&weir(cluster, &right, 1, "access.withdraw"), "mill"),
            mistake
        );

        weir(cluster, &format!("{right} --force"), 0, phrase!("is withdrawn"));
        says(cluster, &mistake, 1, phrase!("was withdrawn"));
    }

    // The second of two price steps follows the approval of the first, and survives its repetition.
    let step = "ppa change mill --price 23ct --from 2091-01-01";
    let first = weir(cluster, step, 1, phrase!("change mill to 22 ct"));
    says(cluster, &approval(&first, "mill"), 0, phrase!("and in effect"));
    let second = weir(cluster, step, 0, phrase!("not in effect yet"));
    weir(
        cluster,
        &price(22),
        0,
        phrase!("Your earlier request to change mill to 23 ct"),
    );
    let waits =
        phrase!("to 23 ct and 5 kWh from 2091-01-01 00:00 UTC waits for the operators of `mill/site`");
    assert_eq!(weir(cluster, "ppa list", 0, waits).matches(waits).count(), 1);
    says(cluster, &approval(&second, "mill"), 0, phrase!("and in effect"));

    let history = cluster.ok(1, "contract.history", &json!({"contractId": "mill"}));
    let versions = history[0]["versions"].as_array().expect("versions");
    let prices: Vec<_> = versions.iter().map(|version| version["price"].clone()).collect();
    assert_eq!(prices, [200_000, 220_000, 230_000]);
}

#[test]
fn force_says_which_steps_and_offers_it_takes_back() {
    let cluster = &trading();
    let step = "ppa change mill --price 23ct --from 2091-01-01";
    let restated = "ppa change mill --price 20ct --force";
    let mistake = approval(&weir(cluster, step, 0, phrase!("not in effect yet")), "mill");
    weir(cluster, restated, 0, phrase!("is withdrawn"));
    says(cluster, &mistake, 1, phrase!("was withdrawn"));

    let offer = weir(cluster, step, 0, phrase!("not in effect yet"));
    says(cluster, &approval(&offer, "mill"), 0, phrase!("and in effect"));
    let earlier = "ppa change mill --price 21ct --from 2090-01-01 --force";
    weir(
        cluster,
        earlier,
        0,
        phrase!("Approving it drops the change to 23 ct and 5 kWh from 2091"),
    );
    says(
        cluster,
        "ppa list --key mill.key",
        0,
        phrase!("(this drops its later changes) waits"),
    );
}

#[test]
fn a_deferred_order_is_reported_alike_when_it_is_repeated() {
    let cluster = &trading();
    for _ in 0..2 {
        let said = weir(
            cluster,
            "ppa order weir/site forge",
            0,
            phrase!("Without approval it applies from"),
        );
        assert!(!said.contains("withdraw"), "{said}");
    }
}

#[test]
fn the_log_links_an_approval_to_the_request_that_still_stands() {
    let cluster = &trading();
    let order = |first| {
        let line = format!("ppa order weir/site {first} --force");
        weir(cluster, &line, 0, phrase!("Without approval it applies from"))
    };
    let superseded = approval(&order("forge"), "mill");
    order("mill");
    assert_eq!(approval(&order("forge"), "mill"), superseded);
    says(cluster, &superseded, 0, phrase!("It is signed"));

    let out = log(cluster, &["--json", "-n", "999"]);
    let lines = out.lines().map(|line| line.parse::<Value>().expect("JSON"));
    let lines = Vec::from_iter(lines.filter(|line| line["status"] != "repeated"));
    let [.., request, approval] = &lines[..] else {
        panic!("{out}");
    };
    assert_eq!(request["status"], "deferred", "{out}");
    assert_eq!(request["requested_in"], Value::Null, "{out}");
    assert_eq!(approval["requested_in"], request["index"], "{out}");
}

#[test]
fn the_approver_learns_of_an_inherited_limit() {
    let cluster = &trading();
    let terms = json!({"contractId": "capped", "assetId": "weir/shed", "partnerId": "mill/shed", "direction": "to",
        "energy": 25_000, "load_max": 20_000});
    cluster.ok(1, "contract.add", &terms);
    weir(
        cluster,
        "ppa change capped --energy 30kWh --from 2090-01-01",
        0,
        phrase!("not in effect yet"),
    );

    says(
        cluster,
        "ppa list --key mill.key",
        0,
        phrase!("(its load_max allows only 20 kWh) waits"),
    );
    let out = log(cluster, &["--ppa", "capped"]);
    assert!(
        out.says(phrase!("to 30 kWh (its load_max allows only 20 kWh)")),
        "{out}"
    );
}

#[test]
fn a_waiting_request_says_who_sees_it_and_what_it_will_do() {
    let cluster = &trading();
    let change = "ppa change mill --energy 4kWh";
    let said = weir(cluster, change, 0, phrase!("its price of 20 ct"));
    says(cluster, "pending --key forge.key", 0, "0.20");

    says(cluster, printed(&said, "call"), 0, "index");
    let date = said
        .split(' ')
        .skip_while(|word| *word != "--from")
        .nth(1)
        .expect("a date");
    let said = weir(
        cluster,
        &format!("{change} --from {date}"),
        0,
        phrase!("not in effect yet"),
    );
    says(cluster, "pending --key forge.key", 0, phrase!("Nothing waits"));
    says(cluster, &approval(&said, "mill"), 0, phrase!("and in effect"));

    weir(
        cluster,
        "ppa change forge --price 1ct --from 202702",
        0,
        phrase!("years from today"),
    );
    // A value of EAF's lesson is close to epoch 2028, and must not silence the note.
    book(cluster, "production1", 1338, -500);
    let replace = "call contract.replace contractId=forge newId=next price=22ct energy=5kWh valid_from=";
    weir(
        cluster,
        &format!("{replace}2028"),
        0,
        phrase!("note: `valid_from` 2028"),
    );
    assert!(!weir(cluster, &format!("{replace}2090-01-01"), 0, "pending").contains("note:"));

    let spare = "ppa add spare --seller weir/shed --buyer mill/site --energy 1kWh --price 2ct";
    weir(cluster, spare, 0, phrase!("either side can end it at once"));
    weir(
        cluster,
        &spare.replace("2ct", "22ct"),
        1,
        phrase!("can still be approved"),
    );
    weir(
        cluster,
        "ppa list",
        0,
        phrase!("The proposal spare waits for the operator of mill/site."),
    );
}
