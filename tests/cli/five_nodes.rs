//! Clusters of `gridseal up` with more than three nodes, and commands that run beside them without options.

use phrases::{Says as _, phrase};
use serde_json::Value;

use super::up::{UpDirectory, UpProcess};
use crate::common::cluster::SOON;
use crate::common::eventually;

fn start(place: &UpDirectory, line: &str) -> UpProcess {
    let mut up = place.start_inside(line);
    up.until(phrase!("Ctrl-C stops the nodes"));
    up
}

/// Repeats a command until it ends with this code and prints all these parts, and returns what it printed.
#[track_caller]
fn says(place: &UpDirectory, line: &str, expected: i32, parts: &[&str]) -> String {
    eventually(
        &format!("`{line}` ends with {expected} and says {parts:?}"),
        SOON,
        || {
            let output = place.run_inside(line);
            let said = output.text();
            println!("{line}: {} {said}", output.code);
            (output.code == expected && parts.iter().all(|part| said.says(part))).then_some(said)
        },
    )
}

fn book(place: &UpDirectory, wh: u32) {
    let value = format!("call balancing.setSettlement meterId=ann epoch=7 drawn={wh}Wh label=meter");
    says(place, &value, 0, &[]);
    says(place, "seal --from 7 --to 7", 0, &[]);
}

fn listed_nodes(place: &UpDirectory) -> usize {
    let list: Value = serde_json::from_str(&says(place, "status --json", 0, &[])).expect("JSON");
    list.as_array().expect("a list").len()
}

#[test]
fn with_two_of_five_cut_off_every_command_names_the_missing_signatures() {
    let place = UpDirectory::with_nodes(5);
    std::fs::rename(place.path("cluster.toml"), place.path("five.toml")).expect("it is renamed");
    let _up = start(&place, "up --cluster five.toml --data five --no-demo");
    book(&place, 600);
    let all_agree = phrase!("are the same on nodes 1, 2, 3, 4 and 5.\n");
    says(&place, "break", 0, &[all_agree]);

    says(&place, "break cut 4", 0, &[]);
    says(&place, "break cut 5", 0, &[]);
    book(&place, 900);
    let missing = phrase!("it has 3 of 4 signatures, and those of nodes 4 and 5 are missing");
    let behind = [
        phrase!("is the same on nodes 1, 2 and 3."),
        phrase!("Node 4 is behind"),
        phrase!("Node 5 is behind"),
        missing,
    ];
    says(&place, "break", 0, &behind);
    says(&place, "bill ann --from 7 --to 7 --strict", 1, &[missing]);
    says(&place, "member snapshot --id 3", 3, &[missing]);
    let status = says(
        &place,
        "status",
        3,
        &[
            missing,
            phrase!("Node 4 has injected faults (cut)"),
            phrase!("break mend 5"),
        ],
    );
    assert!(
        !status.contains("firewall") && !status.contains("network"),
        "{status}"
    );
    let mut table = status.lines().take_while(|line| !line.ends_with('.'));
    assert!(
        table.clone().count() > 10 && table.all(|line| line.len() <= 100),
        "{status}"
    );

    says(
        &place,
        "break mend",
        0,
        &[phrase!("No faults are injected"), all_agree],
    );
    says(&place, "bill ann --from 7 --to 7 --strict", 0, &["0.900"]);
    assert_eq!(listed_nodes(&place), 5);
}

#[test]
fn the_number_of_nodes_is_given_once_and_kept_with_the_data() {
    let place = UpDirectory::with_nodes(5);
    let up = start(&place, "up --nodes 4 --no-demo");
    assert_eq!(listed_nodes(&place), 4);
    place.kill(up);

    says(
        &place,
        "up --nodes 5 --no-demo --once",
        2,
        &[phrase!("founded with 4"), "--data"],
    );
    says(&place, "up --nodes 0", 2, &["1..=9"]);

    let file = place.path("cluster.toml");
    let text = std::fs::read_to_string(&file).expect("the cluster file");
    std::fs::write(&file, format!("{text}\n[actors]\nbalancing = 0\n")).expect("a stated default");
    let said = says(&place, "up --no-demo --once", 0, &[phrase!("4 nodes are ready")]);
    assert!(said.omits(phrase!("isn't used")), "{said}");

    std::fs::write(file, text + "\n[actors]\nbalancing = 3\n").expect("an edit");
    let parts = [
        phrase!("4 nodes are ready"),
        phrase!("cluster.toml has other options"),
        phrase!("changes in data/nodes.toml"),
    ];
    says(&place, "up --nodes 4 --no-demo --once", 0, &parts);
}

#[test]
fn a_cluster_file_with_other_addresses_stays_the_default_beside_up() {
    let (place, trial) = (UpDirectory::with_nodes(1), UpDirectory::with_nodes(1));
    std::fs::copy(trial.path("cluster.toml"), place.path("trial.toml")).expect("a copy");
    let _up = start(&place, "up --cluster trial.toml --data trial --no-demo");
    says(&place, "call asset.upsert assetId=real", 3, &[&place.api(1)]);
    says(&place, "status --cluster trial.toml", 0, &[&trial.api(1)]);
}

#[test]
fn a_command_on_the_data_directory_follows_up_or_says_that_it_does_not() {
    let place = UpDirectory::with_nodes(1);
    // Without a log, `audit` refuses, and names the genesis that it read.
    let up = start(&place, "up --nodes 1 --data trial --no-demo --no-log");
    let restore = "recover --from friday --data trial";
    says(&place, "backup friday", 0, &[restore]);
    assert!(place.path("friday/cluster.toml").exists());
    says(&place, "audit", 2, &["trial/genesis.json"]);

    says(&place, "keys init --no-log", 0, &[]);
    let warning = phrase!("For that cluster, add --data trial");
    for command in ["audit", "log"] {
        says(
            &place,
            command,
            2,
            &[
                phrase!("Using trial/genesis.json"),
                phrase!("gridseal: trial/genesis.json"),
            ],
        );
        for option in [
            "--data data",
            "--cluster cluster.toml",
            "--genesis data/genesis.json",
        ] {
            says(
                &place,
                &format!("{command} {option}"),
                2,
                &[phrase!("gridseal: data/genesis.json")],
            );
        }
    }
    says(
        &place,
        "log --from friday",
        2,
        &[phrase!("gridseal: data/genesis.json")],
    );
    says(
        &place,
        "audit --from friday",
        2,
        &[phrase!("belongs to another cluster")],
    );
    for line in ["keys show", "keys new --id 2", "keys renew --id 1"] {
        says(&place, line, 0, &[warning]);
        let said = says(&place, &format!("{line} --data ./data"), 0, &[]);
        assert!(said.omits(warning), "{said}");
    }

    place.kill(up);
    says(
        &place,
        &format!("{restore} --yes"),
        0,
        &[phrase!("up --data trial`")],
    );
}
