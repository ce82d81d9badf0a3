//! What a partition does to ranked PPAs, and what compressed time does to that result.

use std::fmt::Write as _;

use phrases::{Says as _, phrase};
use serde_json::json;

use super::market::costs;
use super::results::{numbers, table};
use super::{Folder, column};

const COMMUNITY: &str = "name = 'Hollow'
time_zone = 'UTC'
files = [{ path = 'values.csv' }]
tariff = [{ name = 'plain', buy = '30 ct', sell = '8 ct' }]
member = [{ name = 'Weir' }, { name = 'Roof' }, { name = 'Mill' }]
ppa = [{ seller = 'Weir', buyer = 'Mill', price = '12 ct' }, { seller = 'Roof', buyer = 'Mill', price = '20 ct' }]
operation = { from = '2025-08-11' }
";

/// The partition ends three minutes after the first seal is due, so only that seal lacks values.
const SCENARIO: &str = "title = 'Cut off'
nodes = 3
parameters = { cut = 1, end = '12:33' }
community = { file = 'community.toml', day = 2025-08-11, hours = '12:00 to 12:45', quarter_hour = '2s' }
[[fault]]
at = '12:05 to {end}'
do = 'partition'
nodes = ['{cut}']
";

/// In each quarter-hour, the mill on node 3 needs 1,000 Wh. The weir on node 1 has 900 Wh. The roof has 900
/// Wh, and 800 Wh a day later.
fn hollow(scenario: &str) -> Folder {
    let mut values = "meter,start,consumption (Wh),production (Wh)\n".to_owned();
    for (day, roof) in [(11, 900), (12, 800)] {
        for quarter in 0..96 {
            let start = format!("2025-08-{day}T{:02}:{:02}:00Z", quarter / 4, quarter % 4 * 15);
            writeln!(
                values,
                "Weir,{start},0,900\nRoof,{start},0,{roof}\nMill,{start},1000,0"
            )
            .unwrap();
        }
    }

    let folder = Folder::with(scenario);
    folder.write("community.toml", COMMUNITY);
    folder.write("values.csv", &values);
    folder
}

#[test]
fn the_second_seller_steps_in_whatever_the_compression() {
    for quarter_hour in ["2s", "5s"] {
        let costs = costs(&hollow(&SCENARIO.replace("2s", quarter_hour)), "");
        let members = costs["members"].as_array().unwrap();
        assert_eq!(column(members, "late_values"), json!([1, 0, 0]));
        assert_eq!(members[1]["first_seal"]["sold"], 900 + 2 * 100);
        assert_eq!(members[1]["corrected"]["sold"], 3 * 100);
        assert_eq!(costs["depends_on_quarter_hour"], false);

        let quarters = costs["quarters"].as_array().unwrap();
        assert_eq!(quarters[0]["first_sealed"], "12:30");
        assert_eq!(quarters[2]["first_sealed"], "13:00");
    }
}

#[test]
fn the_oracle_replays_a_community_without_a_market_or_a_program() {
    let output = hollow(SCENARIO).sim("scenario noon.toml --json", 0);
    let result: serde_json::Value = serde_json::from_str(output.lines().next().unwrap()).unwrap();

    let guarantees = result["guarantees"].as_array().unwrap();
    for name in ["oracle", "replay"] {
        let guarantee = guarantees.iter().find(|guarantee| guarantee["what"] == name);
        assert_eq!(guarantee.expect(name)["status"], "met");
    }
    assert!(result["agreement"]["deliveries_compared"].as_u64() > Some(0));
}

#[test]
fn the_final_seal_waits_for_the_values_of_the_member_that_is_cut_off() {
    let on_clock = |limit| format!("final seals within {limit} on the community's clock");
    let keys = format!("nodes = 3\nexpect = {:?}", [on_clock("2m"), on_clock("15m")]);
    let folder = hollow(&SCENARIO.replace("nodes = 3", &keys));

    let output = folder.sim("scenario noon.toml", 1);
    assert!(output.contains(&format!("✗ {}", on_clock("2m"))), "{output}");
    assert!(output.contains(&format!("✓ {}", on_clock("15m"))), "{output}");
    assert!(
        output.says(phrase!("the one from 12:00 waited longest")),
        "{output}"
    );
}

#[test]
fn firm_ppas_and_a_lost_majority_are_announced() {
    // The majority is back before any seal is due.
    let folder = hollow(
        &SCENARIO
            .replace("partition", "power-cut")
            .replace("['{cut}']", "['{cut}', 2]"),
    );
    folder.write(
        "community.toml",
        &COMMUNITY.replace("'12 ct'", "'12 ct', share = '50 %'"),
    );

    for command in ["scenario", "sweep"] {
        let output = folder.sim(&format!("{command} noon.toml --parameter end=12:15"), 0);
        assert!(
            output.says(phrase!(
                "as agreed: faults can't touch the PPAs, because a PPA has a `share`"
            )),
            "{output}"
        );
        assert!(output.says(phrase!("lost its majority")), "{output}");
    }
    let page = folder.read("noon-results/report.html");
    assert!(page.says(phrase!("touch the PPAs")) && page.says(phrase!("lost its majority")));
    assert_eq!(
        table(&folder, "noon-sweep/sweep.csv")[0]["depends_on_quarter_hour"],
        "1"
    );
}

#[test]
fn a_sweep_pairs_cutting_off_the_seller_with_cutting_off_the_buyer() {
    let folder = hollow(SCENARIO);
    let output = folder.sim(
        "sweep noon.toml --parameter cut=1,3 --day 2025-08-11..2025-08-12 --out out",
        0,
    );
    assert!(
        !output.contains("quarter_hour") && output.omits(phrase!("can't touch")),
        "{output}"
    );

    let runs = table(&folder, "out/sweep.csv");
    assert_eq!(
        numbers(&runs, &[], "first_seal_traded_wh"),
        [2_900.0, 2_800.0, 2_000.0, 2_000.0]
    );
    assert_eq!(numbers(&runs, &[], "final_traded_wh"), [3_000.0; 4]);
    assert_eq!(
        numbers(&runs, &[], "corrected_wh"),
        [100.0, 200.0, 1_000.0, 1_000.0]
    );
    let waits_s = numbers(&runs, &[], "final_seal_s");
    assert!(waits_s.iter().all(|s| (180.0..900.0).contains(s)), "{waits_s:?}");
    // Without the weir, 800 Wh less are fed in at 8 ct, and 100 Wh are bought at 30 ct; a day later, 700 and
    // 200 Wh. Without the mill, 1,000 Wh more are fed in.
    assert_eq!(
        numbers(&runs, &[], "first_seal_net_loss"),
        [0.094, 0.116, -0.08, -0.08]
    );
    assert_eq!(numbers(&runs, &[], "net_loss"), [0.0; 4]);

    // Each run's quarter-hours add up to its totals.
    let quarters = table(&folder, "out/quarters.csv");
    for run in &runs {
        let of_run = ["parameter_cut", "day"].map(|name| (name, run[name].as_str()));
        let traded: f64 = numbers(&quarters, &of_run, "first_seal_traded_wh").iter().sum();
        assert_eq!(traded.to_string(), run["first_seal_traded_wh"]);
    }

    // The days' differences are -900 and -800 Wh, so the margin is 12.706 times 50 Wh.
    let differences = table(&folder, "out/differences.csv");
    let cells = [("setting", "parameter_cut"), ("figure", "first_seal_traded_wh")];
    assert_eq!(numbers(&differences, &cells, "mean"), [-850.0]);
    assert!(output.contains("-0.85 ± 0.64"), "{output}");
}

#[test]
fn a_fault_with_an_invalid_parameter_is_refused_before_any_run() {
    for (placeholder, values, message) in [
        ("{cut}", "1,4", "noon.toml:5: "),
        (
            "{cut}",
            "1,Mill",
            phrase!("noon.toml:8: invalid value: string \"Mill\", expected a node id"),
        ),
        ("{node}", "1", phrase!("noon.toml:8: unknown parameter \"node\"")),
    ] {
        let folder = hollow(&SCENARIO.replace("{cut}", placeholder));
        let error = folder.sim(&format!("sweep noon.toml --parameter cut={values}"), 2);
        assert!(error.says(message), "{error}");
        assert!(!folder.path("noon-sweep").exists());
    }
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_too_few_sound_voters_leave_safety_checked_and_a_sweep_its_other_combinations() {
    let (community, _) = SCENARIO.split_once("[[fault]]").unwrap();
    let folder = hollow(&format!(
        "{}fault = [{{ at = '12:20', do = 'wrong', nodes = [2, 3] }}]",
        community.replace("nodes = 3\nparameters = { cut = 1, end = '12:33' }", "nodes = 5")
    ));

    let result: serde_json::Value =
        serde_json::from_str(&folder.sim("scenario noon.toml --json", 1)).unwrap();
    assert_eq!(result["report"]["violations"], json!([]));
    let guarantees = result["guarantees"].as_array().unwrap();
    for (name, status) in [
        ("agreement", "met"),
        ("durability", "met"),
        ("liveness", "not checked"),
    ] {
        let guarantee = guarantees
            .iter()
            .find(|guarantee| guarantee["what"] == name)
            .unwrap();
        assert_eq!(guarantee["status"], status, "{guarantee}");
    }

    let output = folder.sim("sweep noon.toml --nodes 5,7 --out out", 0);
    assert!(
        output.says(phrase!("A combination is left out")) && output.contains("--nodes=5"),
        "{output}"
    );
    assert_eq!(numbers(&table(&folder, "out/sweep.csv"), &[], "nodes"), [7.0]);

    let output = folder.sim("sweep noon.toml --out out", 1);
    assert!(output.says(phrase!("no combination has bills")), "{output}");
    assert!(!folder.path("out/sweep.csv").exists());
}
