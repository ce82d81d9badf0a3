//! Options and errors that are alike in all commands.

use std::fs::{self, File};

use phrases::{Says as _, phrase};

use super::ppa::says;
use super::up::UpDirectory;
use crate::common::{Output, Plan};

#[test]
fn all_commands_read_an_offset_as_a_zone() {
    let cluster = &Plan::nodes(1).start();
    // Each time is 10:00 UTC on its day.
    for (day, time, zone) in [
        (1, "11:00", "UTC+1"),
        (2, "04:00", "-06:00"),
        (3, "15:30", "UTC+5:30"),
    ] {
        let at = format!("2025-07-0{day}T{time} --zone {zone}");
        for line in [
            format!(
                "ppa add p{day} --seller roof{day} --buyer b{day} --energy 4kWh --price 20ct --from {at}"
            ),
            format!("book roof{day} --fed-in 1kWh --at {at}"),
            format!("book b{day} --drawn 1kWh --at {at}"),
            format!("seal --at {at}"),
            format!("ppa list --zone {zone}"),
            format!("import --clear roof{day} --month 2025-01 --zone {zone}"),
        ] {
            let Output { code, stderr, .. } = super::invoices::run(cluster, &line);
            assert!(code != 2, "{line}: {stderr}");
        }
        says(
            cluster,
            &format!("bill b{day} --at 2025-07-0{day}T10:00 --wait"),
            0,
            phrase!("due: 0.20"),
        );
    }

    says(
        cluster,
        "bill b1 --at 2025-07-01T11:00 --zone UTC+1 --wait --json",
        0,
        "Etc/GMT-1",
    );
    says(
        cluster,
        "bill b3 --at last --zone UTC+5:30",
        2,
        phrase!("whole hours"),
    );
    for command in ["import a.csv", "log", "ppa list", "seal --at last"] {
        says(
            cluster,
            &format!("{command} --zone Berlin"),
            2,
            phrase!("or an offset such as UTC+1"),
        );
    }
}

#[test]
fn a_bill_continues_in_the_earlier_zone_and_a_refusal_gives_times() {
    let cluster = &Plan::nodes(1).start();
    fs::create_dir(cluster.path("sent")).expect("a folder");
    says(
        cluster,
        "book ann --drawn 1kWh --at 2025-05-09T12:00 --seal",
        0,
        "",
    );
    let bill = |month: &str, rest: &str| {
        format!("bill ann --month 2025-{month} --wait --since sent --out sent/{month}{rest}")
    };
    let berlin = " --zone Europe/Berlin";

    says(cluster, &bill("05", berlin), 0, "");
    says(
        cluster,
        &bill("06", ""),
        0,
        phrase!("2025-06-01 00:00+02:00 to 2025-07-01 00:00+02:00"),
    );
    says(cluster, &bill("07", " --zone UTC"), 0, "");
    says(
        cluster,
        &bill("08", berlin),
        2,
        phrase!("to 2025-08-01 00:00+00:00, and this one from 2025-08-01 00:00+02:00"),
    );

    for line in [bill("07", " --force"), bill("08", berlin)] {
        let said = says(cluster, &line, 0, "+02:00 (Europe/Berlin)");
        assert!(!said.contains("warning"), "{said}");
    }
}

#[test]
fn a_misplaced_option_leads_to_the_right_form() {
    let cluster = &Plan::nodes(1).start();
    says(
        cluster,
        "break partition --node 3",
        2,
        "`gridseal break partition 3`",
    );
    says(
        cluster,
        "break delay 1 --node 2 --ms 9",
        2,
        "`gridseal break delay 1 2 --ms 9`",
    );

    says(
        cluster,
        "ppa add ray --seller a --buyer b --energy 1kWh --price 9ct --from 2025-02-01",
        0,
        "",
    );
    says(
        cluster,
        "ppa end ray --to 2025-06-30",
        2,
        "`gridseal ppa end ray --from 2025-07-01T00:00:00Z`",
    );
}

#[test]
fn status_without_a_cluster_says_how_to_start_one() {
    let output = UpDirectory::new().run_inside("status");
    let said = output.text();
    assert!(output.code == 3 && said.contains("`gridseal up`"), "{said}");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn output_to_a_full_disk_is_one_line_of_error() {
    let place = UpDirectory::new();
    let mut simulator = std::process::Command::new(env!("CARGO_BIN_EXE_gridseal-sim"));
    simulator.arg("--example");

    for (mut command, code) in [
        (place.inside("--help"), 4),
        (place.inside("study --example street"), 4),
        (simulator, 2),
    ] {
        let full = File::create("/dev/full").expect("the device");
        let output = command.stdout(full).output().expect("the binary runs");
        let said = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(code), "{said}");
        assert_eq!(
            said.times_said(phrase!("standard output: No space left")),
            1,
            "{said}"
        );
    }
}
