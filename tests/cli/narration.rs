//! What the terminal of `gridseal up` says about a running cluster. The unit tests cover the wording.

use std::io::Write as _;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;

use local_cluster::read_log;
use phrases::{Says as _, phrase};
use rustix::process::Signal;

use super::up::UpDirectory;
use crate::common::cluster::SOON;
use crate::common::eventually;

#[track_caller]
fn run(place: &UpDirectory, line: &str) -> String {
    let output = place.run_inside(line);
    let said = output.text();
    assert_eq!(output.code, 0, "{line}: {said}");
    said
}

#[test]
fn a_partition_and_a_miscalculation_are_reported_and_heal_ends_only_the_partition() {
    let place = UpDirectory::new();
    let mut up = place.start_inside("up --no-demo");
    up.until(phrase!("Ctrl-C stops the nodes"));
    let shows = |text: &str| {
        eventually(text, SOON, || {
            read_log(&place.path("up.errors")).says(text).then_some(())
        });
    };

    run(&place, "break partition 3");
    shows(phrase!("Node 3 is cut off from the others (injected)."));
    shows(phrase!(" writes"));
    run(&place, "book ann --drawn 1kWh --at 2025-06-01T12:00 --seal");
    shows(phrase!("behind."));
    run(&place, "break heal");
    shows(phrase!("caught up, and all nodes agree"));

    let said = run(&place, "break wrong 3");
    assert!(said.says(phrase!("Node 3 has an alarm")), "{said}");
    shows(phrase!(
        "ALARM on node 3: its actors and its ledger disagree, so it has stopped signing. See data/node-3/log."
    ));

    run(&place, "break partition 1 2");
    assert!(run(&place, "break heal").says_first(phrase!("Node 3 has injected faults: wrong.\n")));
    for (nodes, code) in [("", 2), (" 1 2 3", 2), (" 1 9", 1)] {
        assert_eq!(place.run_inside(&format!("break partition{nodes}")).code, code);
    }
}

#[test]
fn a_standard_error_that_is_full_or_closed_blocks_neither_restarts_nor_the_exit() {
    for is_closed in [false, true] {
        let place = UpDirectory::with_nodes(1);
        let (reader, mut writer) = UnixStream::pair().expect("a socket");
        let errors = OwnedFd::from(writer.try_clone().expect("a copy"));
        let mut up = place.start_with(&["--no-demo"], errors.into());
        up.until(phrase!("Ctrl-C stops the nodes"));

        writer.set_nonblocking(true).expect("a socket");
        while writer.write(b".").is_ok() {}
        writer.set_nonblocking(false).expect("a socket");
        if is_closed {
            drop(reader);
        }

        run(&place, "break wrong 1 --json");
        run(&place, "break mend --json");
        up.signal(Signal::INT);
        assert!(up.exit_status().success());
    }
}

#[test]
fn quiet_omits_the_lines() {
    let place = UpDirectory::with_nodes(1);
    let mut up = place.start_inside("up --no-demo --quiet");
    up.until(phrase!("Ctrl-C stops the nodes"));

    // Without --quiet, the first fault is reported before the second command returns.
    run(&place, "break lose 1");
    run(&place, "break mend");
    up.signal(Signal::INT);
    assert!(up.exit_status().success());
    assert!(!read_log(&place.path("up.errors")).contains("injected"));
}

#[test]
fn a_valid_rust_log_reaches_the_nodes_unless_their_own_variable_is_set() {
    let place = UpDirectory::with_nodes(1);
    for (own, general, is_passed) in [
        ("", "off", true),
        ("info", "off", false),
        ("", "raft=loud", false),
    ] {
        let mut command = place.inside("up --no-demo --once");
        let output = command
            .env("GRIDSEAL_LOG", own)
            .env("RUST_LOG", general)
            .output()
            .expect("it runs");
        let said = String::from_utf8_lossy(&output.stderr);

        assert!(output.status.success(), "{said}");
        assert_eq!(said.says(phrase!("use the filter RUST_LOG")), is_passed, "{said}");
        assert_eq!(read_log(&place.path("data/node-1/log")).is_empty(), is_passed);
    }
}
