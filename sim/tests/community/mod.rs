//! Tests scenarios with a community through the built binary, on four houses of the example and about an
//! hour.

mod inputs;
mod market;
mod outages;
mod results;

use std::path::{Path, PathBuf};
use std::process::Command;

use phrases::{Says as _, phrase};
use serde_json::Value;
use study::{MemberBill, Replay, Study};

/// A community of four houses, of which the first two have solar panels.
const COMMUNITY: &str = r#"
name = "Four <houses>"
time_zone = "Europe/Berlin"
files = [{ path = "street.csv" }]
member = [
    { name = "=Roof", meters = ["House_01"] },
    { name = "House_02" },
    { name = "House_08" },
    { name = "House_12" },
]
tariff = [{ name = "standard", buy = "22 ct", sell = "7 ct", grid = "11 ct", grid_community = "7 ct" }]
ppa = [{ seller = "=Roof", buyer = "House_12", price = "14 ct", at_most = "50 Wh" }]
sharing = { key = "dynamic", price = "12 ct" }

[[variant]]
name = "auction"
market = { kind = "uniform", forecast = "yesterday" }

[[variant]]
name = "battery"
sharing = { price = "supply-demand" }
battery = [{ name = "home", members = ["House_02"], capacity = "60 kWh", power = "1 kW", efficiency = "95 %", control = "own-use" }]
"#;

/// The members report through the nodes 1, 2, 3 and 2.
const SCENARIO: &str = r#"title = "Noon"
nodes = 3
[community]
file = "community.toml"
variant = "as agreed"
day = 2016-06-09
hours = "12:00 to 13:00"
grace = "15m"
quarter_hour = "2s"
members = { House_12 = 2 }
"#;

/// Isolates node 1. Its member can't report the quarter-hour from 12:00 before the seal, which is due at
/// 12:30, and can't bid for the quarter-hours from 12:30.
const PARTITION: &str = "[[fault]]\nat = \"12:10 to 12:55\"\ndo = \"partition\"\nnodes = [1]\n";
/// 9 June 2016, 12:00 in Berlin.
const NOON: u64 = 1_465_466_400 / 900;

struct Folder(tempfile::TempDir);

impl Folder {
    fn with(scenario: &str) -> Self {
        let folder = Folder(tempfile::tempdir().expect("a temporary directory"));
        folder.write("community.toml", COMMUNITY);
        folder.write("street.csv", study::EXAMPLE[1].1);
        folder.write("noon.toml", scenario);
        folder
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::write(self.path(name), text).expect("a file");
    }

    fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.path(name)).expect(name)
    }

    /// Runs a program in this folder, asserts its exit code, and returns its standard output and standard
    /// error.
    #[track_caller]
    fn call(&self, program: &Path, args: &str, code: i32) -> String {
        let mut command = Command::new(program);
        let output = command.args(args.split(' ')).current_dir(self.path("")).output();
        let output = output.expect("the simulator starts");
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert_eq!(output.status.code(), Some(code), "{args}\n{text}");
        text
    }

    #[track_caller]
    fn sim(&self, args: &str, code: i32) -> String {
        self.call(env!("CARGO_BIN_EXE_sim").as_ref(), args, code)
    }

    /// Runs the scenario, and returns its members' costs.
    #[track_caller]
    fn members(&self, options: &str) -> Vec<Value> {
        let result: Value =
            serde_json::from_str(&self.sim(&format!("scenario noon.toml {options}"), 0)).expect("JSON");
        result["costs"]["members"].as_array().expect("members").clone()
    }

    /// Returns the bills from 12:00 to 13:00 in a study of the files as they are now.
    fn study(&self) -> Vec<MemberBill> {
        let study = Study::run(&self.path("community.toml")).expect("a study");
        let replay = Replay::new(study.into(), 1, NOON..NOON + 4).expect("the period");
        replay.bills_in_study().members.clone()
    }
}

fn column(members: &[Value], name: &str) -> Value {
    members.iter().map(|member| member[name].clone()).collect()
}

fn json(value: impl serde::Serialize) -> Value {
    serde_json::json!(value)
}

#[test]
fn a_partition_distorts_the_first_bills_and_corrections_restore_them() {
    // The member misses the seals at 12:30 and 12:45, and has time to retry before the next.
    let folder = Folder::with(&format!("{SCENARIO}{PARTITION}").replace("12:55", "12:46"));
    let members = folder.members("--json --out first");
    let late = members[0]["late_values"].as_u64().unwrap();
    assert_eq!(late, 2);
    assert_eq!(column(&members, "late_values"), json([late, 0, 0, 0]));
    let waits = [0, 1].map(|n| members[n]["longest_wait_s"].as_u64().unwrap());
    assert!(
        waits[0] >= 31 * 60 && (15 * 60..waits[0]).contains(&waits[1]),
        "{waits:?}"
    );
    let fault_free = json(folder.study());
    assert_eq!(column(&members, "fault_free"), fault_free);
    assert_eq!(column(&members, "corrected"), fault_free);

    // The same seed gives the same bytes.
    let text = folder.sim("scenario noon.toml", 0);
    assert!(
        text.says(phrase!("every bill equals the fault-free one")),
        "{text}"
    );
    for name in ["report.html", "members.csv", "quarters.csv"] {
        assert!(
            folder.read(&format!("first/{name}")) == folder.read(&format!("noon-results/{name}")),
            "{name}"
        );
    }
    let page = folder.read("first/report.html");
    assert!(page.find("<h2>Timeline").unwrap() < page.find("<td>=Roof</td>").unwrap());
    assert!(page.contains("Four &lt;houses&gt;") && !page.contains("<houses>"));
    assert!(
        folder
            .read("first/members.csv")
            .contains(&format!("\n'=Roof,1,{late},"))
    );

    // The first seals equal those of a study in which the late member's meters recorded zero.
    let mut rows: Vec<Vec<&str>> = study::EXAMPLE[1]
        .1
        .lines()
        .map(|line| line.split(',').collect())
        .collect();
    let is_late = |row: &[&str]| {
        row[0]
            .parse()
            .is_ok_and(|s: u64| (NOON..NOON + late).contains(&(s / 900)))
    };
    for row in rows.iter_mut().filter(|row| is_late(row)) {
        (row[1], row[21]) = ("0", "0");
    }
    folder.write(
        "street.csv",
        &rows.iter().map(|row| row.join(",") + "\n").collect::<String>(),
    );
    let without = json(folder.study());
    assert_ne!(without, fault_free);
    assert_eq!(column(&members, "first_seal"), without);
}

#[test]
fn bids_that_miss_the_gate_change_the_bills_permanently() {
    let scenario = SCENARIO.replace("as agreed", "auction");
    let fault_free = Folder::with(&scenario).members("--json");
    assert_eq!(column(&fault_free, "missed_bids"), json([0; 4]));
    assert_eq!(
        column(&fault_free, "first_seal"),
        column(&fault_free, "fault_free")
    );

    let members = Folder::with(&format!("{scenario}{PARTITION}")).members("--json");
    assert_eq!(column(&members, "missed_bids"), json([2, 0, 0, 0]));
    // With one seller fewer the price rises, and the largest buyer pays it although its own node had no
    // fault.
    let bill = |stage: &str| members[2][stage]["amount"].as_i64().unwrap();
    assert!(bill("corrected") > bill("fault_free"), "{}", members[2]);
}

#[test]
fn the_books_survive_drawn_faults_and_a_power_cut_of_all_nodes() {
    let scenario = SCENARIO
        .replace("as agreed", "battery")
        .replace("nodes = 3", "nodes = 3\ndrawn = true\nrough = true");
    let cut = "[[fault]]\nat = \"12:20\"\nfor = \"40m\"\ndo = \"power-cut\"\nnodes = [1, 2, 3]\n";
    let members = Folder::with(&format!("{scenario}{cut}")).members("--json --grace 0m");
    assert_eq!(column(&members, "corrected"), column(&members, "fault_free"));
    assert!(
        members
            .iter()
            .all(|member| member["longest_wait_s"].as_u64() >= Some(30 * 60))
    );
}

#[test]
fn the_bills_survive_a_lost_disk_and_its_replacement_by_a_new_node() {
    let faults = r#"nodes = 3
expect = ["at least 1 of a node was removed", "at least 1 of a learner was promoted", "at least 1 of a snapshot installed"]
fault = [
    { at = "12:05", do = "empty-disk", node = 1 },
    { at = "12:10", do = "snapshot", nodes = [2, 3] },
    { at = "12:35", do = "remove", node = 1 },
    { at = "12:40", do = "join", node = 4 },
    { at = "12:50", do = "promote", node = 4 },
]"#;
    let members = Folder::with(&SCENARIO.replace("nodes = 3", faults)).members("--json");
    assert_eq!(column(&members, "corrected"), column(&members, "fault_free"));
    assert!(members[0]["late_values"].as_u64() >= Some(1), "{}", members[0]);
}

#[test]
fn the_report_has_the_users_names() {
    let folder = Folder::with(
        &SCENARIO
            .replace("13:00", "12:15")
            .replace("nodes = 3", "nodes = 2"),
    );
    let named = COMMUNITY.replace("[{ seller", "[{ name = 'sun', seller");
    folder.write("community.toml", &named.replace("sharing = {", "# {"));

    let text = folder.sim("scenario noon.toml", 0);
    assert!(
        text.says(phrase!("  sun: =Roof delivered ")) && text.says(phrase!(" Wh to House_12\n")),
        "{text}"
    );
}

#[test]
fn a_node_with_wrong_seals_raises_an_alarm_and_changes_no_bill() {
    let wrong = "nodes = 3\ncorrupt = [{ node = 1, from_entry = 1 }]\nexpect = ['alarm on node 1']";
    let members = Folder::with(&SCENARIO.replace("nodes = 3", wrong)).members("--json");
    assert_eq!(column(&members, "corrected"), column(&members, "fault_free"));
}

#[test]
fn a_scenario_continues_past_midnight() {
    let scenario = format!("{SCENARIO}{PARTITION}")
        .replace(
            "hours = \"12:00 to 13:00\"",
            "days = 3\nhours = 'day 2 23:30 to day 3 00:30'",
        )
        .replace("12:10 to 12:55", "day 2 23:40 to day 3 00:25");
    let result: Value =
        serde_json::from_str(&Folder::with(&scenario).sim("scenario noon.toml --json", 0)).unwrap();
    let quarters = result["costs"]["quarters"].as_array().unwrap();
    assert_eq!(
        column(quarters, "start"),
        json(["day 2 23:30", "day 2 23:45", "day 3 00:00", "day 3 00:15"])
    );
    assert_eq!(quarters[0]["epoch"], NOON + 96 + 46);
    assert_eq!(quarters[0]["late_values"], 1);
}

#[test]
fn expectations_cover_bills_deliveries_and_times_on_the_clock() {
    let expected = [
        ("bill of ann is 0.48", "met"),
        ("bill of ann is 0.47", "violated"),
        ("bill of ann is at most 0.479", "violated"),
        ("bill of the roof is at least -0.48 EUR", "met"),
        ("delivery from the roof to ann is 2.4 kWh", "met"),
        (
            "delivery from the roof to ann is 1200 Wh between 12:15 and 12:45",
            "met",
        ),
        ("delivery from the roof to ann is at most 2399 Wh", "violated"),
        ("node 1 acknowledges no writes between 12:15 and 12:50", "met"),
        ("node 1 acknowledges writes between 12:15 and 12:50", "violated"),
        ("writes resume within 15m on the community's clock", "met"),
        ("writes resume within 0s", "violated"),
        ("at most 0 of missed bids", "met"),
        ("at most 0 of late values", "violated"),
        ("at most 0 of typos", "not checked"),
    ];
    let sentences = expected.map(|(sentence, _)| sentence);
    let folder = Folder::with(&format!(
        "title = 'Bills'\nnodes = 3\nexpect = {sentences:?}\n\
         community = {{ file = 'community.toml', quarter_hour = '2s', members = {{ 'the roof' = 2, ann = 1 }} }}\n{PARTITION}"
    ));
    let rows = ["00", "15", "30", "45"].map(|minute| format!("2026-06-01 12:{minute},1500,600\n"));
    folder.write("m.csv", &format!("start,a (Wh),b (Wh)\n{}", rows.concat()));
    folder.write(
        "community.toml",
        r#"name = "Hamlet"
time_zone = "Europe/Berlin"
tariff = [{ name = "none", buy = "0 ct", sell = "0 ct" }]
member = [{ name = "the roof" }, { name = "ann" }]
ppa = [{ seller = "the roof", buyer = "ann", price = "20 ct" }]
[[files]]
path = "m.csv"
layout.stamp = "start"
layout.columns = { "a (Wh)" = { flow = "fed-in", meter = "the roof" }, "b (Wh)" = { flow = "drawn", meter = "ann" } }
"#,
    );
    let result: Value = serde_json::from_str(&folder.sim("scenario noon.toml --json", 1)).unwrap();
    let verdicts = &result["expectations"].as_array().unwrap()[1..];
    assert_eq!(column(verdicts, "what"), json(sentences));
    assert_eq!(
        column(verdicts, "status"),
        json(expected.map(|(_, status)| status)),
        "{verdicts:#?}"
    );

    let missed_deadline = verdicts.iter().find(|verdict| verdict["limit_ms"] == 0).unwrap();
    let why = missed_deadline["why"].as_str().unwrap();
    assert!(why.says(phrase!(" on the community's clock), from 1")), "{why}");
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_sweep_shows_that_waiting_avoids_corrections_and_delays_certificates() {
    let folder = Folder::with(&format!("{SCENARIO}{PARTITION}"));
    folder.sim("sweep noon.toml --seeds 4..5 --grace 1h,0m", 0);
    let table = folder.read("noon-sweep/sweep.csv");
    let number = |cell: &str| cell.parse::<f64>().unwrap();
    let rows: Vec<Vec<f64>> = table
        .lines()
        .skip(1)
        .map(|row| row.split(',').map(number).collect())
        .collect();
    let [no_grace, long_grace] = &rows[..] else {
        panic!("{table}")
    };
    assert_eq!(
        (&no_grace[..3], &long_grace[..3]),
        (&[3., 0., 4.][..], &[3., 60., 4.][..])
    );
    assert!(
        no_grace[3] >= 2. && no_grace[5] > 0. && no_grace[7] < long_grace[7],
        "{table}"
    );
    assert!(
        long_grace[3] == 0. && long_grace[5] == 0. && long_grace[7] >= 3_600.,
        "{table}"
    );
    assert!(folder.read("noon-sweep/sweep.svg").says(phrase!(">3 nodes<")));

    let error = folder.sim("sweep noon.toml --nodes 3,1", 2);
    assert!(
        error.says(phrase!("noon.toml:11: `nodes` has all nodes")),
        "{error}"
    );
    assert!(
        folder
            .sim("sweep noon.toml --seeds 0..99999999999", 2)
            .says(phrase!("expected 1 to 10000"))
    );
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_errors_are_reported_with_the_line_and_the_remedy() {
    let folder = Folder::with("");
    for (valid, invalid, line, message) in [
        (
            "community.toml",
            "none.toml",
            4,
            phrase!("no community file none.toml; `file` is relative"),
        ),
        ("community.toml", "street.csv", 4, "street.csv"),
        (
            "as agreed",
            "agreed",
            5,
            phrase!("expected one of \"no community\", \"as agreed\""),
        ),
        (
            "2016-06-09",
            "2017-06-09",
            6,
            phrase!("the values cover 6 June 2016 00:00 to 13 June"),
        ),
        (
            "2016-06-09",
            "\"Thursday\"",
            6,
            phrase!("expected a date such as"),
        ),
        (
            "12:00 to 13:00",
            "12:10 to 13:00",
            7,
            phrase!("expected whole quarter-hours"),
        ),
        ("15m", "20m", 8, phrase!("expected whole quarter-hours")),
        ("2s", "1ms", 9, phrase!("expected `2s` to `60s`")),
        (
            "House_12 = 2",
            "House_12 = 4",
            10,
            phrase!("node 4, which doesn't exist; choose a node from 1 to 3"),
        ),
        (
            "House_12 = 2",
            "House_13 = 2",
            10,
            phrase!("unknown member \"House_13\"; expected one of \"=Roof\""),
        ),
        ("12:10 to 12:55", "5s", 11, phrase!("expected a time of day")),
        (
            "12:10 to 12:55",
            "12:55 to 12:10",
            11,
            phrase!("doesn't end after it starts"),
        ),
        (
            "12:10 to 12:55",
            "12:10 to 15:00",
            11,
            phrase!("15:00 is outside the simulated hours; expected 12:00 to 13:00"),
        ),
        (
            " to 12:55\"",
            "\"\nfor = \"3h\"",
            11,
            phrase!("expected it to end by 13:00"),
        ),
        (
            "partition",
            "bandwidth\"\nby = \"2Mbit/s",
            11,
            phrase!("not available with a community"),
        ),
        (
            "hours",
            "days = 9\nhours",
            7,
            phrase!("end on 13 June 2016 00:00; expected `days` up to 4"),
        ),
        ("hours", "days = 0\nhours", 7, phrase!("expected 1 to 31")),
        (
            "to 12:55",
            "to day 2 12:55",
            11,
            phrase!("day 2 12:55 is outside the simulated hours"),
        ),
        (
            "nodes = 3",
            "corrupt = [{ node = 1, from_entry = 9, what = 'books' }]",
            2,
            phrase!("expected `seals`"),
        ),
        (
            "nodes = 3",
            "expect = ['bill of Ann is 1']",
            2,
            phrase!("unknown member \"Ann\""),
        ),
        (
            "nodes = 3",
            "expect = ['bill of =Roof is 1 kWh']",
            2,
            phrase!("invalid amount `1 kWh`"),
        ),
        (
            "nodes = 3",
            "expect = ['delivery from House_12 to =Roof is 1 Wh']",
            2,
            phrase!("one of \"=Roof to House_12\""),
        ),
        (
            "nodes = 3",
            "expect = ['writes resume within 10m']",
            2,
            phrase!("add `on the community's clock`"),
        ),
        ("nodes = 3", "clients = 3", 2, phrase!("unknown field `clients`")),
    ] {
        folder.write(
            "noon.toml",
            &format!("{SCENARIO}{PARTITION}").replace(valid, invalid),
        );
        let error = folder.sim("scenario noon.toml", 2);
        assert!(
            error.contains(&format!("noon.toml:{line}: ")) && error.says(message),
            "{invalid}: {error}"
        );
    }
    assert!(!folder.path("noon-results").exists());
}

#[test]
fn an_installed_program_writes_examples_and_knows_its_name() {
    let folder = Folder::with("");
    // The program is a copy because a link would resolve into the checkout. `cp` makes the copy because, if
    // this process wrote it, children spawned by other threads could inherit the open file and keep it from
    // being executed.
    let program = folder.path("gridseal-sim");
    assert!(
        Command::new("cp")
            .arg(env!("CARGO_BIN_EXE_sim"))
            .arg(&program)
            .status()
            .unwrap()
            .success()
    );
    for (args, code, start) in [
        ("--example", 0, phrase!("Start with")),
        ("--example outrage", 2, "gridseal-sim: "),
    ] {
        let text = folder.call(&program, args, code);
        assert!(
            text.says_first(start) && text.says(phrase!(" outage ")) && text.contains(" isolated-leader "),
            "{text}"
        );
    }
    let text = folder.call(&program, "--example outage", 0);
    assert!(
        text.contains("/gridseal-sim scenario outage/scenario.toml"),
        "{text}"
    );
    assert_eq!(folder.read("outage/street.csv"), study::EXAMPLE[1].1);
    folder.write("outage/community.toml", "mine");
    assert!(
        folder
            .call(&program, "--example outage", 2)
            .says(phrase!("outage/community.toml exists"))
    );
    assert_eq!(folder.read("outage/community.toml"), "mine");
    assert!(
        folder
            .call(&program, "mutants", 2)
            .says(phrase!("needs a checkout"))
    );
    let missing = folder.path("gridseal").display().to_string();
    assert!(
        folder
            .call(&program, "chaos", 2)
            .says(phrase!("no gridseal at {missing}", missing))
    );
}

#[test]
fn a_studys_cause_stops_a_scenario_and_is_shown_once_accepted() {
    let stale = phrase!("saved: the saved trades were made for other inputs");
    let scenario = SCENARIO
        .replace("nodes = 3", "nodes = 1")
        .replace("members = { House_12 = 2 }", "")
        .replace("13:00", "12:15");
    let folder = Folder::with(&scenario);
    let variant = "[[variant]]\nname = 'saved'\ntrades = { file = 'trades.csv' }\n";
    folder.write("community.toml", &format!("{COMMUNITY}{variant}"));
    let trades = format!("epoch,seller,buyer,energy_wh,price,made_for\n{NOON},House_02,House_08,1,0.1,x0\n");
    folder.write("trades.csv", &trades);
    folder.write("noon.toml", &scenario.replace("as agreed", "saved"));
    assert!(folder.sim("scenario noon.toml", 2).says(stale));

    let accepting = format!("accept = ['stale-trades']\n{COMMUNITY}{variant}");
    folder.write("community.toml", &accepting);
    for command in [
        "scenario noon.toml",
        "scenario noon.toml --json",
        "sweep noon.toml",
    ] {
        let output = folder.sim(command, 0);
        assert!(output.says(stale), "{output}");
        assert!(
            output.says(phrase!("faults can't touch the [trades]")),
            "{output}"
        );
    }
    assert!(folder.read("noon-results/report.html").says(stale));
}
