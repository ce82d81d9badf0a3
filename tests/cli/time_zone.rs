//! A cluster gets a time zone when it is founded, and commands read dates in it.

use std::fs;
use std::path::Path;

use phrases::{Says as _, phrase};
use serde_json::json;

use crate::common::{Cluster, Output, Plan, program};

const AUCKLAND: &str = "Pacific/Auckland";
/// The first quarter-hour of 1 July 2025 in Auckland, and in UTC.
const LOCAL_MIDNIGHT: u64 = 1_945_872;
const UTC_MIDNIGHT: u64 = LOCAL_MIDNIGHT + 48;

/// Runs a command line on a machine in this zone.
fn run_in(zone: &str, directory: &Path, line: &str) -> Output {
    let mut command = program();
    command
        .args(line.split(' '))
        .env("TZ", zone)
        .current_dir(directory);
    let output = command.output().expect("it runs");

    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    Output {
        code: output.status.code().expect("an exit code"),
        stdout: text(&output.stdout),
        stderr: text(&output.stderr),
    }
}

fn stored(directory: &Path) -> Option<String> {
    let text = fs::read_to_string(directory.join("data/time-zone")).ok()?;
    Some(text.trim().to_owned())
}

#[track_caller]
fn ok(cluster: &Cluster, line: &str) -> String {
    let Output { code, stdout, stderr } = cluster.cli(&Vec::from_iter(line.split(' ')));
    assert_eq!(code, 0, "{line}: {stderr}");
    stdout
}

#[test]
fn a_new_cluster_gets_the_machines_zone_once_and_an_old_one_only_on_request() {
    let folder = tempfile::tempdir().expect("a folder");
    let folder = folder.path();
    assert_eq!(run_in("CET-1CEST,M3.5.0,M10.5.0/3", folder, "keys init").code, 2);
    assert!(!folder.join("data/genesis.json").exists());

    assert!(run_in(AUCKLAND, folder, "keys init").stderr.contains(AUCKLAND));
    assert_eq!(run_in("Asia/Tokyo", folder, "keys init").code, 0);
    assert_eq!(run_in("UTC", folder, "keys init --zone Asia/Tokyo").code, 2);
    assert_eq!(stored(folder).as_deref(), Some(AUCKLAND));

    // Earlier releases stored none.
    fs::remove_file(folder.join("data/time-zone")).expect("the file");
    assert_eq!(run_in(AUCKLAND, folder, "keys init").code, 0);
    assert_eq!(stored(folder), None);
    assert_eq!(run_in(AUCKLAND, folder, "keys init --zone Asia/Tokyo").code, 0);
    assert_eq!(stored(folder).as_deref(), Some("Asia/Tokyo"));
}

#[test]
fn parties_get_the_same_fingerprint_only_with_the_same_zone() {
    let folder = tempfile::tempdir().expect("a folder");
    let folder = folder.path();
    let card = run_in("UTC", folder, "keys card --name coop --api a:1 --peer a:2").stdout;
    fs::write(folder.join("coop.card"), card).expect("written");
    let genesis = |machine: &str, options: &str| {
        let customer = tempfile::tempdir_in(folder).expect("a folder");
        let Output { code, stderr, .. } = run_in(
            machine,
            customer.path(),
            &format!("keys genesis ../coop.card{options}"),
        );
        assert_eq!(code, 0, "{stderr}");
        fs::read(customer.path().join("data/genesis.json")).expect("a genesis")
    };

    assert_eq!(run_in(AUCKLAND, folder, "keys genesis coop.card").code, 2);
    assert_eq!(
        run_in(AUCKLAND, folder, "keys genesis coop.card --zone Europe/Berlin").code,
        0
    );
    assert_eq!(
        run_in(AUCKLAND, folder, "keys genesis coop.card").code,
        0,
        "it is founded already"
    );
    assert_eq!(stored(folder).as_deref(), Some("Europe/Berlin"));

    let founded = fs::read(folder.join("data/genesis.json")).expect("a genesis");
    assert_eq!(genesis("UTC", " --zone europe/berlin"), founded);
    assert_ne!(genesis("UTC", ""), founded);
    assert_eq!(genesis(AUCKLAND, ""), genesis("UTC", " --zone UTC"));
}

#[test]
fn commands_use_the_zone_that_any_node_reports() {
    let mut cluster = Plan::nodes(2).start();
    let file = cluster.path("data/time-zone");
    let restart = |cluster: &mut Cluster, node| {
        cluster.kill9(node);
        cluster.restart(node);
    };
    let epochs = |cluster: &Cluster, meter: &str| {
        let course = cluster.ok(1, "balancing.course", &json!({"assetId": meter}));
        Vec::from_iter(
            course
                .as_array()
                .expect("a list")
                .iter()
                .map(|listed| listed["epoch"].clone()),
        )
    };

    fs::remove_file(&file).expect("the file");
    restart(&mut cluster, 1);
    ok(&cluster, "book old --drawn 1kWh --at 2025-07-01T00:00");
    assert_eq!(epochs(&cluster, "old"), [UTC_MIDNIGHT]);

    fs::write(&file, AUCKLAND).expect("written");
    restart(&mut cluster, 2);
    ok(
        &cluster,
        "ppa add flow --seller weir --buyer inn --energy 9kWh --price 20ct --from 2025-06-30",
    );
    ok(&cluster, "ppa change flow --price 30ct --from 2025-07-01");
    ok(&cluster, "book inn --drawn 1kWh --at 2025-07-01T00:00");
    ok(
        &cluster,
        "call balancing.setSettlement meterId=weir drawn=-1kWh label=feed-in epoch=2025-07-01T00:00",
    );
    ok(
        &cluster,
        "book other --drawn 1kWh --at 2025-07-01T00:00 --zone UTC",
    );
    assert_eq!(
        [epochs(&cluster, "inn"), epochs(&cluster, "weir")],
        [[LOCAL_MIDNIGHT]; 2]
    );
    assert_eq!(epochs(&cluster, "other"), [UTC_MIDNIGHT]);

    ok(&cluster, "seal --at 2025-07-01T00:00");
    let bill = ok(&cluster, "bill inn --at 2025-07-01T00:00 --wait");
    assert!(
        bill.contains(AUCKLAND) && bill.says(phrase!("Amount due: 0.30")),
        "{bill}"
    );
    let cleared = ok(&cluster, "import --clear inn --from 2025-07-01 --to 2025-07-01");
    assert!(cleared.says_first(phrase!("Cleared 1 value")), "{cleared}");

    let status = cluster.cli(&["status"]);
    assert!(
        status.code == 1 && status.stdout.says(phrase!("Node 1 has the time zone UTC")),
        "{}",
        status.stdout
    );
}
