//! Scenarios in which the cluster clears the community's market. The Python package tests them with agents.

use phrases::{Says as _, phrase};
use serde_json::Value;
use study::{Replay, Study};

use super::{COMMUNITY, Folder, NOON, PARTITION, SCENARIO, column, json};

const VARIANT: &str = r#"
[[variant]]
name = "market"
market = { kind = "uniform", price_rule = "last-pair", k = "30 %" }
sharing = false
"#;

/// The four houses, whose gates are at 11:55, 12:10, 12:25 and 12:40.
pub(super) fn folder(rest: &str) -> Folder {
    let scenario = SCENARIO.replace("as agreed", "market");
    let folder = Folder::with(&format!("{scenario}market = 'cluster'\ngate = '5m'\n{rest}"));
    folder.write("community.toml", &format!("{COMMUNITY}{VARIANT}"));
    folder
}

#[track_caller]
pub(super) fn costs(folder: &Folder, options: &str) -> Value {
    let output = folder.sim(format!("scenario noon.toml --json {options}").trim(), 0);
    let result: Value = serde_json::from_str(output.lines().next().unwrap()).unwrap();
    result["costs"].clone()
}

fn list(value: &Value) -> &[Value] {
    value.as_array().unwrap()
}

fn number(value: &Value) -> i64 {
    value.as_i64().unwrap()
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_fault_free_day_of_the_street_has_the_studys_fills_payments_and_imbalance() {
    let folder = Folder::with(
        "title = 'A day'\nnodes = 3\ncommunity = { file = 'community.toml', day = 2016-06-09, quarter_hour = '2s', market = 'cluster' }",
    );
    let names = Vec::from_iter((1..=20).map(|n| format!("House_{n:02}")));
    let members = String::from_iter(names.iter().map(|name| format!("[[member]]\nname = '{name}'\n")));
    let terms = "name = 'Street'\ntime_zone = 'Europe/Berlin'\nfiles = [{ path = 'street.csv' }]
        tariff = [{ name = 'one', buy = '30 ct', sell = '8 ct', imbalance_buy = '45 ct', imbalance_sell = '1 ct' }]
        market = { kind = 'uniform', bids = { file = 'bids.csv' } }\n";
    folder.write("community.toml", &format!("{terms}{members}"));
    // On this day only, everybody orders half as much again as it needs or has left.
    let (day, mut bids) = (
        NOON - 48..NOON + 48,
        "epoch,member,side,energy_wh,price\n".to_owned(),
    );
    for line in study::EXAMPLE[1].1.lines().skip(1) {
        let row: Vec<i64> = line.split(',').map(|cell| cell.parse().unwrap()).collect();
        let epoch = row[0].unsigned_abs() / 900;
        for (n, name) in names.iter().enumerate().filter(|_| day.contains(&epoch)) {
            let need = row[1 + n] - row.get(21 + n).unwrap_or(&0);
            let (side, cents) = if need > 0 {
                ("bid", 20 + n % 7)
            } else {
                ("offer", 10 + n % 3)
            };
            bids += &format!("{epoch},{name},{side},{},0.{cents}\n", need.abs() * 3 / 2);
        }
    }
    folder.write("bids.csv", &bids);

    let costs = costs(&folder, "");
    let study = Study::run(&folder.path("community.toml")).unwrap();
    let accounts = study.variants[1].1.accounts.clone();
    // This replay has the study's own fills and imbalance, as firm deliveries.
    let replay = Replay::new(study.into(), 1, day.clone()).unwrap();
    let (mut payments, mut imbalances) = ([0; 20], Vec::new());
    assert_eq!(list(&costs["quarters"]).len(), 96);
    for (epoch, quarter) in day.zip(list(&costs["quarters"])) {
        let deliveries = replay.firm_deliveries(epoch);
        for (n, part) in list(&quarter["auction"]["members"]).iter().enumerate() {
            let delivered = |what: &str| {
                let suffix = format!("{what} member {}", n + 1);
                let found = deliveries
                    .iter()
                    .find(|firm| firm["contractId"].as_str().unwrap().ends_with(&suffix));
                found.map_or(0, |firm| number(&firm["energy"]))
            };
            let [fill, payment, imbalance] =
                ["fill_wh", "payment", "imbalance_wh"].map(|name| number(&part["with_faults"][name]));
            assert_eq!(
                fill,
                delivered("auction to") - delivered("auction from"),
                "{epoch} {n}"
            );
            assert_eq!(
                imbalance,
                delivered("imbalance from") - delivered("imbalance to"),
                "{epoch} {n}"
            );
            payments[n] += payment;
            imbalances.push(imbalance);
        }
    }
    assert!(imbalances.iter().any(|wh| *wh > 0) && imbalances.iter().any(|wh| *wh < 0));
    for (n, member) in list(&costs["members"]).iter().enumerate() {
        assert_eq!(payments[n], accounts[n].paid - accounts[n].received);
        // Whole cents per kWh leave nothing to round.
        assert_eq!(member["corrected"], json(replay.bills_in_study().members[n]));
    }
    let traded = list(&costs["quarters"])
        .iter()
        .map(|quarter| number(&quarter["traded_wh"][2]));
    assert_eq!(Vec::from_iter(traded), replay.bills_in_study().traded);
    assert_eq!(costs["market"]["late_auctions"], 0);
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_partition_is_compared_with_a_run_without_it() {
    let calm = costs(&folder(""), "");
    assert_eq!(calm["market"]["difference_from_study"], 0);
    // Each traded kWh saves the supplier's 22 + 11 ct, less the fee of 7 ct and the 7 ct for feeding it in.
    let volume = |costs: &Value| number(&costs["market"]["volume_wh"]["with_faults"]);
    assert_eq!(calm["market"]["welfare"]["with_faults"], 190 * volume(&calm));
    assert_eq!(
        calm["market"]["mean_price"]["with_faults"],
        70_000 + 190_000 * 3 / 10
    );

    // The largest buyer is cut off.
    let folder = folder(&PARTITION.replace("[1]", "[3]"));
    let cut = costs(&folder, "--out out");
    let members = list(&cut["members"]);
    assert_eq!(column(members, "missed_bids"), json([0, 0, 2, 0]));
    assert_eq!(
        column(members, "fault_free"),
        column(list(&calm["members"]), "corrected")
    );
    for total in ["volume_wh", "mean_price", "imbalance_wh", "welfare"] {
        assert_eq!(
            cut["market"][total]["fault_free"],
            calm["market"][total]["with_faults"]
        );
    }
    assert!(volume(&cut) < volume(&calm));
    assert_eq!(cut["market"]["welfare"]["with_faults"], 190 * volume(&cut));
    // Until its value arrives, its first purchase is imbalance, which goes to the grid.
    let [first_seal, corrected] = ["first_seal", "corrected"].map(|stage| &members[2][stage]);
    assert_eq!(first_seal["bought"], corrected["bought"]);
    assert!(number(&first_seal["to_grid"]) > number(&corrected["to_grid"]));
    for stage in ["fault_free", "first_seal", "corrected"] {
        let sum = |side: &str| {
            members
                .iter()
                .map(|member| number(&member[stage][side]))
                .sum::<i64>()
        };
        assert_eq!(sum("bought"), sum("sold"), "{stage}");
    }
    assert!(
        folder
            .read("out/fills.csv")
            .contains(",12:30,House_08,true,false,")
    );
    assert!(
        folder
            .read("out/report.html")
            .says(phrase!("<td>welfare, EUR</td>"))
    );
}

#[test]
fn batteries_and_chains_of_agreements_give_the_studys_bills() {
    let folder = folder("");
    let terms = "battery = [{ name = 'b', members = ['House_02'], capacity = '60 kWh', power = '1 kW', efficiency = '95 %', control = 'own-use' }]
        ppa = [{ seller = '=Roof', buyer = 'House_12', price = '9 ct' }, { seller = 'House_12', buyer = 'House_08', price = '14 ct' }]";
    let variant = VARIANT.replace("uniform", "pay-as-bid");
    folder.write("community.toml", &format!("{COMMUNITY}{variant}{terms}"));
    let market = &costs(&folder, "")["market"];
    assert_eq!(market["difference_from_study"], 0);
    // The market keeps all gains.
    let volume = number(&market["volume_wh"]["with_faults"]);
    assert!(
        volume > 0 && market["welfare"]["with_faults"] == 190 * volume,
        "{market}"
    );
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_sweep_shows_that_an_early_gate_clears_before_delivery_despite_a_blackout() {
    // Both gates fall at 12:15, after the members have ordered, and at 12:30, when they can't.
    let folder = folder("[[fault]]\nat = '12:10 to 12:31'\ndo = 'power-cut'\nnodes = [1, 2, 3]\n");
    folder.write("noon.toml", &folder.read("noon.toml").replace("13:00", "13:30"));
    let output = folder.sim("sweep noon.toml --gate 45m,0m", 0);
    assert!(
        output.says(phrase!("with the gate 45m, a fault ends after the last auction")),
        "{output}"
    );
    let table = folder.read("noon-sweep/sweep.csv");
    let rows = Vec::from_iter(table.lines().map(|row| Vec::from_iter(row.split(','))));
    for (name, expected) in [
        ("gate_minutes", ["0", "45"]),
        ("late_auctions", ["1", "1"]),
        ("missed_auctions", ["1", "1"]),
        ("cleared_after_start", ["1", "0"]),
    ] {
        let n = rows[0].iter().position(|heading| *heading == name).unwrap();
        assert_eq!([rows[1][n], rows[2][n]], expected, "{name}\n{table}");
    }
    assert!(
        folder
            .read("noon-sweep/sweep.svg")
            .says(phrase!("gate before delivery"))
    );
}

#[test]
#[ignore = "needs curl: run by `.ci/run`"]
fn external_an_order_binds_a_program_that_gave_up_waiting() {
    // Node 3 takes the order, but can't commit it before the timeout.
    let folder = folder(
        "[[program]]\nmember = 'House_08'\ncommand = ['sh', 'order.sh']\ntimeout = '100ms'
        [[program]]\nmember = 'House_12'\ncommand = ['true']
        [[fault]]\nat = '12:02 to 12:04'\ndo = 'pause'\nnode = 1
        [[fault]]\nat = '12:02 to 12:04'\ndo = 'pause'\nnode = 2",
    );
    let script = r#"curl -s $GRIDSEAL_SIM/sim/sleep -d ms=3000
        curl -s $GRIDSEAL_NODES/api/market/setOrders -H 'content-type: application/json' -d '{"revision": 1,
            "marketId": "'$GRIDSEAL_MARKET'", "assetId": "'$GRIDSEAL_MEMBER'", "epoch": '$GRIDSEAL_LAST_EPOCH',
            "orders": [{"side": "bid", "energy": 7, "price": 300000}]}' || true"#;
    folder.write("order.sh", script);
    let costs = costs(&folder, "--history history.jsonl");
    assert_eq!(
        column(list(&costs["members"]), "unanswered_orders"),
        json([0, 0, 1, 0])
    );
    assert_eq!(
        costs["quarters"][3]["auction"]["members"][2]["with_faults"]["fill_wh"],
        7
    );
    assert_eq!(costs["idle_agents"], serde_json::json!(["House_12"]));
    // The history has nothing of the fault-free run.
    assert_eq!(
        folder.read("history.jsonl").matches("\"market.admit\"").count(),
        1
    );
}

#[test]
fn unsuitable_settings_are_refused_before_the_run() {
    const PROGRAM: &str = "[[program]]\nmember = 'House_02'\ncommand = ['true']\n";
    let twice = PROGRAM.repeat(2);
    for (valid, invalid, line, message) in [
        (
            "'cluster'",
            "'nodes'",
            11,
            phrase!("expected `study` or `cluster`"),
        ),
        ("variant = \"market\"", "", 11, phrase!("has no auction")),
        ("sharing = false", "", 11, phrase!("set `sharing = false`")),
        (
            "sell = ",
            "imbalance_sell = '9 ct', sell = ",
            11,
            phrase!("the price 0.07, but"),
        ),
        ("'5m'", "'90s'", 12, phrase!("expected whole minutes")),
        ("'cluster'", "'study'", 12, phrase!("a gate needs")),
        (
            "market = 'cluster'\ngate = '5m'",
            "\n",
            13,
            phrase!("`member` needs"),
        ),
        ("'House_02'", "'Ann'", 13, phrase!("unknown member \"Ann\"")),
        (PROGRAM, twice.as_str(), 16, phrase!("two programs place")),
    ] {
        let folder = folder(PROGRAM);
        for file in ["noon.toml", "community.toml"] {
            folder.write(file, &folder.read(file).replace(valid, invalid));
        }
        let error = folder.sim("scenario noon.toml", 2);
        assert!(
            error.contains(&format!("noon.toml:{line}: ")) && error.says(message),
            "{error}"
        );
    }
}
