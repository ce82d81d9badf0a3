//! The tables, charts and sweeps of scenarios with the cluster's market.

use std::collections::{BTreeMap, BTreeSet};

use phrases::{Says as _, phrase};

use super::market::{costs, folder};
use super::{Folder, PARTITION};

type Row = BTreeMap<String, String>;

/// A program that notes each of its runs in a file.
const PROGRAM: &str = "[parameters]\nsize = 1
[[program]]\nmember = 'House_12'\ncommand = ['sh', '-c', 'echo {size} >> runs.txt']\n";

pub(super) fn table(folder: &Folder, name: &str) -> Vec<Row> {
    let mut reader = csv::Reader::from_path(folder.path(name)).expect(name);
    reader.deserialize::<Row>().map(Result::unwrap).collect()
}

/// Returns a column of the rows that have the given cells.
pub(super) fn numbers(rows: &[Row], cells: &[(&str, &str)], column: &str) -> Vec<f64> {
    let rows = rows
        .iter()
        .filter(|row| cells.iter().all(|(name, value)| row[*name] == *value));
    rows.map(|row| row[column].parse::<f64>().unwrap()).collect()
}

/// Cuts off House_08, the largest buyer.
fn partitioned(rest: &str) -> Folder {
    folder(&format!("{}{rest}", PARTITION.replace("[1]", "[3]")))
}

#[test]
fn truthful_bids_are_fully_efficient_until_orders_go_missing() {
    let folder = partitioned("");
    let market = &costs(&folder, "--out out")["market"];
    let welfare = |run: &str| market["welfare"][run].as_i64().unwrap();
    assert_eq!(market["efficiency"]["fault_free"], 1_000_000);
    assert_eq!(
        market["efficiency"]["with_faults"],
        welfare("with_faults") * 1_000_000 / welfare("fault_free")
    );
    let bids = |file: &str| {
        numbers(
            &table(&folder, file),
            &[("member", "House_08"), ("side", "bid")],
            "price",
        )
    };
    assert_eq!(bids("out/fault_free_orders.csv"), [0.26; 4]);
    assert_eq!(bids("out/orders.csv"), [0.26; 2]);
    assert_eq!(folder.read("out/report.html").matches("shaded-fault").count(), 3);
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_seeds_draw_other_bids_and_give_each_member_an_interval() {
    let folder = partitioned("");
    let community = folder
        .read("community.toml")
        .replace("k = \"30 %\"", "bids = { random = 1 }");
    folder.write("community.toml", &community);
    folder.sim("sweep noon.toml --seeds 0..2 --fault-length 0m,45m --out out", 0);
    let runs = table(&folder, "out/sweep.csv");
    assert_eq!(
        BTreeSet::from_iter(runs.iter().map(|run| &run["fault_free_mean_price"])).len(),
        2
    );
    assert_eq!(
        numbers(&runs, &[("fault_minutes", "0")], "lost_welfare"),
        [0.0; 2]
    );

    // This market keeps nothing and has no batteries, so the members bear all the lost welfare.
    assert_eq!(
        numbers(&runs, &[], "net_loss"),
        numbers(&runs, &[], "lost_welfare")
    );

    // The last run has the file's fault and bids. Here it computes its own fault-free run.
    folder.sim("scenario noon.toml --seed 1 --out alone", 0);
    let (members, alone) = (
        table(&folder, "out/members.csv"),
        table(&folder, "alone/members.csv"),
    );
    assert_eq!((members.len(), alone.len()), (16, 4));
    for (swept, alone) in members[12..].iter().zip(&alone) {
        assert!(
            alone.iter().all(|(name, value)| swept[name] == *value),
            "{swept:?}\n{alone:?}"
        );
    }

    let cells = [
        ("member", "House_08"),
        ("fault_minutes", "45"),
        ("figure", "final_bill"),
    ];
    let (bills, summary) = (
        numbers(&members, &cells[..2], "final_bill"),
        table(&folder, "out/summary.csv"),
    );
    let (mean, margin) = (
        (bills[0] + bills[1]) / 2.0,
        12.7062 * (bills[0] - bills[1]).abs() / 2.0,
    );
    assert!(margin > 0.001);
    for (column, expected) in [
        ("mean", mean),
        ("ci95_low", mean - margin),
        ("ci95_high", mean + margin),
    ] {
        assert!(
            f64::abs(numbers(&summary, &cells, column)[0] - expected) < 1e-5,
            "{column}"
        );
    }
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_sweep_over_days_counts_each_day_once_and_pairs_the_variants() {
    let folder = folder("");
    let random = "[[variant]]\nname = 'random'\nmarket = { kind = 'uniform', bids = { random = 1 } }\nsharing = false\n";
    folder.write("community.toml", &(folder.read("community.toml") + random));
    let scenario = folder.read("noon.toml").replace("members = { House_12 = 2 }", "");
    folder.write("noon.toml", &scenario.replace("13:00", "12:15"));
    let options =
        "--nodes 1 --day 2016-06-08..2016-06-09,2016-06-09 --seeds 0..2 --variant market --variant random";
    let output = folder.sim(&format!("sweep noon.toml {options} --out out"), 0);
    assert!(
        output.says(phrase!("means over 2 days")) && output.says(phrase!("Differences between variants")),
        "{output}"
    );

    let runs = table(&folder, "out/sweep.csv");
    assert_eq!(runs.len(), 8);
    let by_day = |variant| {
        let welfare = |day| numbers(&runs, &[("variant", variant), ("day", day)], "welfare");
        ["2016-06-08", "2016-06-09"].map(|day| welfare(day).iter().sum::<f64>() / 2.0)
    };
    let (market, random) = (by_day("market"), by_day("random"));
    let cells = [
        ("variant", "random"),
        ("figure", "welfare"),
        ("days", "2"),
        ("seeds", "2"),
    ];
    for (file, [first, second]) in [
        ("out/summary.csv", random),
        ("out/differences.csv", [0, 1].map(|day| random[day] - market[day])),
    ] {
        let (rows, mean, margin) = (
            table(&folder, file),
            (first + second) / 2.0,
            12.7062 * (first - second).abs() / 2.0,
        );
        assert!(margin > 0.001, "{file}");
        for (column, expected) in [("mean", mean), ("ci95_high", mean + margin)] {
            assert!(
                f64::abs(numbers(&rows, &cells, column)[0] - expected) < 1e-5,
                "{file} {column}"
            );
        }
    }
    let differences = table(&folder, "out/differences.csv");
    assert!(
        differences
            .iter()
            .all(|row| row["setting"] == "variant" && row["baseline"] == "market")
    );
}

#[test]
fn a_sweep_refuses_a_day_that_the_meter_values_cover_in_part() {
    let folder = folder("");
    let values = Vec::from_iter(study::EXAMPLE[1].1.lines());
    folder.write("street.csv", &(values[..values.len() - 48].join("\n") + "\n"));
    folder.write(
        "noon.toml",
        &folder.read("noon.toml").replace("hours = \"12:00 to 13:00\"", ""),
    );
    let error = folder.sim("sweep noon.toml --day 2016-06-11..2016-06-12", 2);
    assert!(error.says(phrase!("only a part of 2016-06-12")), "{error}");
}

#[test]
fn a_report_across_midnight_has_a_chart_of_the_charge_and_room_for_its_labels() {
    let folder = folder("");
    let battery = "battery = [{ name = 'b', members = ['House_02'], capacity = '9 kWh', power = '1 kW', efficiency = '95 %', control = 'own-use' }]";
    folder.write("community.toml", &(folder.read("community.toml") + battery));
    let scenario = folder
        .read("noon.toml")
        .replace("members = { House_12 = 2 }", "days = 2");
    folder.write(
        "noon.toml",
        &scenario.replace("12:00 to 13:00", "22:00 to day 2 02:00"),
    );
    costs(&folder, "--nodes 1 --out out");
    let page = folder.read("out/report.html");
    assert!(
        page.says(phrase!("Charge of all batteries")) && page.says(phrase!("<td>stored value, EUR</td>"))
    );
    let (_, timeline) = page.split_once("<h2>Timeline").unwrap();
    let labels = timeline
        .split("<text x=\"")
        .filter(|text| text.contains("fill=\"#59616b\">day "));
    let positions =
        Vec::from_iter(labels.map(|text| text.split('"').next().unwrap().parse::<f64>().unwrap()));
    // `day 1 22:00` is about 65 pixels wide.
    assert!(
        positions.len() > 4 && positions.windows(2).all(|pair| pair[1] - pair[0] > 70.0),
        "{positions:?}"
    );
}

#[test]
fn a_sweep_with_lines_shows_the_unserved_energy_beside_the_welfare() {
    let folder = folder("");
    // Only the variant with the market has a line, and House_08 gets nothing through it.
    let lines = "line = [{ name = 'root' }, { name = 'lane', parent = 'root', members = ['House_08'], import = '0 W' }]";
    folder.write("community.toml", &(folder.read("community.toml") + lines));
    let output = folder.sim("sweep noon.toml --gate 5m,15m --out out", 0);
    assert!(output.says(phrase!("unserved, kWh")), "{output}");
    let runs = table(&folder, "out/sweep.csv");
    let members = table(&folder, "out/members.csv");
    let unserved = numbers(&members, &[("member", "House_08")], "unserved_wh");
    assert!(unserved[0] > 0.0);
    assert_eq!(numbers(&runs, &[], "unserved_wh"), unserved);
    assert_eq!(numbers(&runs, &[], "added_unserved_wh"), [0.0; 2]);
    let figure = folder.read("out/sweep.svg");
    assert!(figure.says(phrase!("Unserved energy beyond no market, kWh")));
    assert!(figure.says(phrase!("Unserved energy added by the faults, kWh")));
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn each_value_of_a_parameter_has_one_fault_free_run() {
    let folder = partitioned(PROGRAM);
    folder.sim(
        "sweep noon.toml --parameter size=-2,3 --fault-length 15m,45m --jobs 4 --out out",
        0,
    );
    let noted = folder.read("runs.txt");
    assert_eq!(["-2", "3"].map(|size| noted.matches(size).count()), [3, 3]);
    let runs = table(&folder, "out/sweep.csv");
    assert_eq!(numbers(&runs, &[], "parameter_size"), [-2.0, -2.0, 3.0, 3.0]);
    let lost = numbers(&runs, &[], "lost_welfare");
    assert!(lost[0] < lost[1], "{lost:?}");
    let figure = folder.read("out/sweep.svg");
    assert!(figure.contains(">size=3<") && figure.says(phrase!(">length of the fault<")));

    // The cached fault-free runs are gone.
    let entries = std::fs::read_dir(folder.path("out")).unwrap();
    let mut files = Vec::from_iter(entries.map(|entry| entry.unwrap().file_name()));
    files.sort();
    let results =
        ".gridseal-sim-outputs.json differences.csv members.csv quarters.csv summary.csv sweep.csv sweep.svg";
    assert_eq!(files, Vec::from_iter(results.split(' ')));
}

#[test]
#[ignore = "needs curl: run by `.ci/run`"]
fn external_an_agent_that_remembers_earlier_runs_is_not_mistaken_for_a_fault() {
    let folder = partitioned("[[program]]\nmember = 'House_12'\ncommand = ['sh', 'order.sh']\n");
    let script = r#"echo >> runs.txt
        curl -s $GRIDSEAL_NODES/api/market/setOrders -H 'content-type: application/json' -d '{"revision": 1,
            "marketId": "'$GRIDSEAL_MARKET'", "assetId": "'$GRIDSEAL_MEMBER'", "epoch": '$((GRIDSEAL_LAST_EPOCH - 3))',
            "orders": [{"side": "bid", "energy": '$(wc -l < runs.txt)', "price": 300000}]}'"#;
    folder.write("order.sh", script);
    let output = folder.sim("scenario noon.toml", 0);
    assert!(
        output.says(phrase!("\"House_12\" decided differently for 12:00")),
        "{output}"
    );
    assert!(
        output.says(phrase!("House_12 (agent)")) && output.omits(phrase!("the faults cost")),
        "{output}"
    );
    assert!(
        folder
            .sim("sweep noon.toml --out out", 0)
            .says(phrase!("aren't repeatable"))
    );
    assert_eq!(table(&folder, "out/sweep.csv")[0]["lost_welfare"], "");
    assert_eq!(table(&folder, "out/members.csv")[0]["loss"], "");

    folder.write("order.sh", &script.replace(">>", ">"));
    assert!(
        folder
            .sim("scenario noon.toml", 0)
            .says(phrase!("the faults cost"))
    );
}

#[test]
fn settings_that_cannot_take_effect_are_refused_before_any_run() {
    let valid = format!("{PARTITION}{PROGRAM}");
    for (rest, command, message) in [
        (
            valid.as_str(),
            "sweep --parameter colour=1",
            phrase!("unknown parameter \"colour\""),
        ),
        (
            valid.as_str(),
            "sweep --parameter size=1 --parameter size=2",
            "twice",
        ),
        (
            valid.as_str(),
            "sweep --parameter size=1,",
            phrase!("a value is empty"),
        ),
        (
            valid.as_str(),
            "sweep --fault-length 5m,2h",
            phrase!("ends after the simulated hours"),
        ),
        (
            valid.as_str(),
            "sweep --variant market --variant other",
            phrase!("unknown variant"),
        ),
        (
            valid.as_str(),
            "scenario --bid-seed 1",
            phrase!("--bid-seed needs"),
        ),
        (valid.as_str(), "sweep --day 7", phrase!("expected a date")),
        (
            valid.as_str(),
            "sweep --day 2016-06-09..2016-06-08",
            phrase!("before the first"),
        ),
        (
            valid.as_str(),
            "sweep --day 2016-06-12..2016-06-13",
            phrase!("no meter values on 2016-06-13"),
        ),
        (
            valid.as_str(),
            "sweep --day 2016-06-06..2116-06-06",
            phrase!("expected 1 to 10000"),
        ),
        (PROGRAM, "sweep --fault-length 5m", phrase!("needs a [[fault]]")),
        (
            "[parameters]\nsize = 1",
            "scenario",
            phrase!("noon.toml:14: nothing uses"),
        ),
    ] {
        let folder = folder(rest);
        let error = folder.sim(&format!("{command} noon.toml"), 2);
        assert!(error.says(message), "{error}");
        assert!(!folder.path("runs.txt").exists());
    }
}
