//! `gridseal market` on a development cluster. `parties::market_command` has it with own keys.

use std::fs;
use std::thread;

use local_cluster::read_log;
use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use super::up::UpDirectory;
use crate::common::cluster::SOON;
use crate::common::{Cluster, Output, Plan, eventually};

/// A market `m` with the participants `ann` and `roof`, whose epochs are so long that no test meets a gate.
struct SlowMarket {
    cluster: Cluster,
    /// An epoch whose gate is at least a quarter of an hour away.
    epoch: u64,
}

impl SlowMarket {
    fn open() -> SlowMarket {
        let mut market = SlowMarket {
            cluster: Plan::nodes(1).start(),
            epoch: 0,
        };
        market.ok("open m --max-energy 20kW --min-price -5ct --max-price 400EUR/MWh --horizon 8");
        market.ok("admit m ann roof");
        market.epoch = market.json("show m")["open"][1]["epoch"]
            .as_u64()
            .expect("an epoch");
        market
    }

    /// `EPOCH` in the line stands for the market's.
    fn run(&self, line: &str) -> Output {
        let line = format!("market {line}").replace("EPOCH", &self.epoch.to_string());
        self.cluster.cli(&Vec::from_iter(line.split(' ')))
    }

    #[track_caller]
    fn ok(&self, line: &str) -> String {
        let output = self.run(line);
        assert_eq!(output.code, 0, "{line}: {}", output.text());
        output.stdout
    }

    #[track_caller]
    fn json(&self, line: &str) -> Value {
        self.ok(&format!("{line} --json")).parse().expect("JSON")
    }

    /// The response of the API on Ann's orders, so many epochs after the market's.
    fn list(&self, later: u64) -> Value {
        let request = json!({"marketId": "m", "assetId": "ann", "epoch": self.epoch + later});
        self.cluster.ok(1, "market.orders", &request)
    }
}

fn order(side: &str, energy: i64, price: i64) -> Value {
    json!({"side": side, "energy": energy, "price": price})
}

#[test]
fn orders_add_up_until_they_are_replaced_or_cancelled() {
    let market = SlowMarket::open();
    let bid = order("bid", 1_500, 200_000);
    let offer = order("offer", 1_000, 300_000);

    let said = market.ok("bid m ann --energy 1,5kWh --price 20ct --at EPOCH --epochs 3");
    assert!(said.says(phrase!("The first gate closes at ")), "{said}");
    market.ok("offer m ann --energy 4kW --price 0.30EUR --at EPOCH --epochs 2");
    market.ok("bid m ann --energy 1500Wh --price 20ct --at EPOCH --epochs 3");
    assert_eq!(market.list(1)["orders"], json!([bid, offer]));
    assert_eq!(market.list(2)["orders"], json!([bid]));
    let revisions = [0, 1, 2, 3].map(|later| market.list(later)["revision"].clone());
    assert_eq!(revisions, [2, 2, 1, 0]);
    assert_eq!(market.json("orders m ann")[2]["orders"], json!([bid]));
    let table = market.ok("orders m ann");
    assert_eq!(table.matches("1.5 kWh  20 ct").count(), 2, "{table}");

    let said = market.ok("bid m ann --energy 2kWh --price -1ct --at EPOCH --replace");
    assert!(
        said.says(phrase!("replaces a bid for 1.5 kWh at up to 20 ct, an offer")),
        "{said}"
    );
    assert_eq!(market.list(0)["orders"], json!([order("bid", 2_000, -10_000)]));

    market.ok("cancel m ann --at EPOCH");
    assert_eq!(market.list(0)["orders"], json!([]));
    assert_eq!(market.list(1)["orders"], json!([bid, offer]));
    market.ok("cancel m ann --side bid");
    assert_eq!(market.list(1)["orders"], json!([offer]));
    market.ok("cancel m ann");
    market.ok("cancel m ann");
    assert_eq!(market.json("orders m ann"), json!([]));
}

#[test]
fn commands_at_once_lose_no_order() {
    let market = SlowMarket::open();
    let market = &market;

    thread::scope(|scope| {
        for cents in 1..=5 {
            scope.spawn(move || {
                market.ok(&format!(
                    "bid m ann --energy 1kWh --price {cents}ct --at EPOCH --epochs 2"
                ))
            });
        }
    });

    for later in [0, 1] {
        let list = market.list(later);
        let orders = list["orders"].as_array().expect("orders");
        let mut prices = Vec::from_iter(orders.iter().filter_map(|order| order["price"].as_i64()));
        prices.sort_unstable();
        assert_eq!(prices, [10_000, 20_000, 30_000, 40_000, 50_000]);
    }
}

#[test]
fn a_mistake_is_explained_and_changes_nothing() {
    let market = SlowMarket::open();
    market.ok("bid m ann --energy 4kWh --price 20ct --at EPOCH");
    let notes = market.cluster.path("notes.txt");
    fs::write(&notes, "mine").expect("written");
    let overwrite = format!("result m ann --wait --out {}", notes.display());

    for (line, code, expected) in [
        ("bid m ann --energy 1 --price 20ct", 2, "kWh"),
        ("bid m ann --energy 0kWh --price 20ct", 2, phrase!("more than 0")),
        ("bid m ann --energy 1kWh --price 20", 2, "20ct"),
        (
            "bid m ann --energy 1kWh --price 20ct --at 2027-01-01",
            2,
            "`next`",
        ),
        (
            "bid m ann --energy 1kWh --price 20ct --at last",
            1,
            phrase!("has closed"),
        ),
        (
            "bid m ann --energy 1kWh --price 21ct --epochs 9",
            1,
            phrase!("Lower --epochs to 7"),
        ),
        (
            "bid m ann --energy 1kWh --price 41ct",
            1,
            phrase!("from -5 ct to 40 ct, and not 41 ct"),
        ),
        (
            "bid m ann --energy 2kWh --price 9ct --at EPOCH --epochs 2",
            1,
            phrase!("add up to 6 kWh"),
        ),
        (
            "offer m ann --energy 1kWh --price 20ct --at EPOCH",
            1,
            phrase!("below its own offer"),
        ),
        (
            "bid m bob --energy 1kWh --price 20ct",
            1,
            "gridseal market admit m bob",
        ),
        ("admit n bob", 1, "gridseal market list"),
        ("suspend m ann bob", 1, phrase!("no participant bob")),
        ("cancel m ann --at last", 1, phrase!("has closed")),
        ("result m ann", 1, "--wait"),
        ("result m roof --wait", 1, phrase!("no open orders")),
        ("result m roof --wait --at EPOCH", 1, phrase!("no orders for")),
        (&overwrite, 2, "--out"),
        ("open n --max-price 40ct", 2, "--max-energy"),
        ("open m --max-price 50ct", 2, "--imbalance-buy"),
        ("open m --gate 30s", 2, "0.5"),
    ] {
        let output = market.run(line);
        assert!(
            output.code == code && output.stderr.says(expected),
            "{line}: {output:?}"
        );
    }

    let lists = market.json("orders m ann");
    assert_eq!(lists.as_array().map(Vec::len), Some(1));
    assert_eq!(lists[0]["orders"], json!([order("bid", 4_000, 200_000)]));
    assert_eq!(fs::read_to_string(notes).expect("the file"), "mine");
    assert_eq!(
        market
            .cluster
            .call(1, "asset.get", &json!({"assetId": "bob"}))
            .status,
        404
    );
}

#[test]
fn a_suspended_participant_can_only_cancel_until_it_is_admitted_again() {
    let market = SlowMarket::open();
    market.ok("bid m ann --energy 1kWh --price 20ct --at EPOCH --epochs 2");
    market.ok("suspend m ann");
    market.ok("suspend m ann");
    assert!(market.ok("show m").says(phrase!("roof, ann (suspended)")));

    let another = "bid m ann --energy 1kWh --price 10ct --at EPOCH";
    let refused = market.run(another);
    assert!(
        refused.code == 1 && refused.stderr.contains("gridseal market admit m ann"),
        "{refused:?}"
    );
    market.ok("cancel m ann --at EPOCH");
    assert_eq!(market.list(1)["orders"], json!([order("bid", 1_000, 200_000)]));

    market.ok("admit m ann");
    market.ok(another);
    assert_eq!(market.list(0)["orders"], json!([order("bid", 1_000, 100_000)]));
}

#[test]
fn new_settings_keep_the_others_and_spare_the_open_epochs() {
    let market = SlowMarket::open();
    let terms_in = |later: u64| {
        let request = json!({"marketId": "m", "epoch": market.epoch + later});
        market.cluster.ok(1, "market.get", &request)["terms"].clone()
    };

    market.ok("open m --max-price 30ct --k 25% --gate 0.5");
    assert_eq!(terms_in(0)["max_price"], 400_000);
    let mut new = terms_in(20);
    new["valid_from"].take();
    let expected = json!({
        "valid_from": null, "kind": "uniform", "price_rule": "range", "k": 0.25, "gate": 0.5, "horizon": 8, "max_energy": 5_000,
        "min_price": -50_000, "max_price": 300_000, "imbalance_buy": 400_000, "imbalance_sell": -50_000,
    });
    assert_eq!(new, expected);
    assert!(
        market
            .ok("open m --k 25%")
            .says_first(phrase!("Nothing was changed"))
    );
    assert_eq!(market.ok("show m").matches("--max-price").count(), 2);

    market.ok("close m");
    assert_eq!(terms_in(20), Value::Null);
    market.ok("bid m ann --energy 1kWh --price 35ct --at EPOCH");
    assert!(market.ok("list").says(phrase!("-5 ct to 40 ct")));
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_trade_during_a_partition_is_reported_proved_and_billed() {
    let place = UpDirectory::new();
    let text = fs::read_to_string(place.path("cluster.toml")).expect("the cluster file");
    fs::write(place.path("cluster.toml"), text.replace("900000", "2000")).expect("written");
    let mut up = place.start_inside("up --no-demo");
    up.until(phrase!("Ctrl-C stops the nodes"));
    let run = |line: &str| {
        let output = place.run_inside(line);
        assert_eq!(output.code, 0, "{line}: {}", output.text());
        output.stdout
    };

    // Commands ask the first node first. The offer stands for so long that the bid meets it in any epoch.
    run(
        "market open m --max-energy 5kWh --max-price 40ct --imbalance-buy 45ct --imbalance-sell -2ct --horizon 150",
    );
    run("market admit m roof ann");
    run("break partition 1");
    run("market offer m roof --energy 2kWh --price 10ct --epochs 120");
    run("market bid m ann --energy 1.5kWh --price 20ct");

    // The offer is only partly filled, so it sets the price: 1.5 kWh at 10 ct are 0.15.
    let said = run("market result m ann --wait --out fill.json");
    assert!(said.says(phrase!("ann bought 1.5 kWh for 0.15,")), "{said}");
    let verdict = run("verify fill.json --genesis data/genesis.json");
    assert!(
        verdict.says(phrase!("ann bought 1500 Wh for 0.150000")),
        "{verdict}"
    );
    run("market cancel m roof");
    run("break heal");

    let epoch: u64 = run("market result m ann --wait --print-epoch")
        .trim_end()
        .parse()
        .expect("a number");
    run(&format!("book roof --fed-in 1.1kWh --at {epoch}"));
    run(&format!("book ann --drawn 1kWh --at {epoch}"));
    run(&format!("seal --at {epoch}"));

    // The roof buys its missing 0.4 kWh at 45 ct, and Ann sells her unused 0.5 kWh back at -2 ct.
    for (asset, imbalance_payment, due) in [("roof", 180_000, "0.030000"), ("ann", 10_000, "0.160000")] {
        let bill = run(&format!("bill {asset} --at {epoch} --wait"));
        assert!(bill.says(phrase!("(exactly {due})", due)), "{bill}");
        let fill: Value = run(&format!("market result m {asset} --at {epoch} --json"))
            .parse()
            .expect("JSON");
        assert_eq!(fill["imbalance_payment"], imbalance_payment);
    }

    let late = place.run_inside(&format!("market cancel m ann --at {epoch}"));
    assert!(
        late.code == 1 && late.stderr.says(phrase!("has closed")),
        "{late:?}"
    );

    let log = run("log -n 999");
    for expected in [
        phrase!(": an offer of 2 kWh at 10 ct or more."),
        phrase!(": a bid for 1.5 kWh at up to 20 ct."),
        phrase!(": 1.5 kWh at 10 ct."),
        phrase!("Cancel the orders of roof in m from "),
    ] {
        assert!(log.says(expected), "{log}");
    }
    let reported = phrase!(
        "(epoch {epoch}): 1.5 kWh at 10 ct. roof sold 1.5 kWh, with an offer of 2 kWh at 10 ct or more. ann bought 1.5 kWh,",
        epoch
    );
    eventually("the first terminal has the auction", SOON, || {
        read_log(&place.path("up.errors")).says(reported).then_some(())
    });
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_node_without_a_majority_takes_no_order_and_a_waiting_result_outlasts_the_outage() {
    let mut plan = Plan::nodes(3).proxied();
    plan.epoch_ms = 2_000;
    let cluster = plan.start();
    let run = |line: &str| cluster.cli(&Vec::from_iter(line.split(' ')));
    for line in [
        "market open m --max-energy 5kWh --max-price 40ct --gate 0",
        "market admit m ann",
        "market bid m ann --energy 1kWh --price 20ct --epochs 30",
    ] {
        assert_eq!(run(line).code, 0, "{line}");
    }

    cluster.cut_off(&[1]);
    cluster.cut_off(&[2]);
    let (refused, result) = thread::scope(|scope| {
        let waiting = scope.spawn(|| run("market result m ann --wait --json"));
        let refused = run(&format!(
            "market bid m ann --energy 1kWh --price 5ct --node {}",
            cluster.api(1)
        ));
        cluster.heal();
        (refused, waiting.join().expect("no panic"))
    });

    assert_eq!(refused.code, 3, "{refused:?}");
    assert_eq!(result.code, 0, "{result:?}");
    assert_eq!(result.parse().json["revision"], 1);
}
