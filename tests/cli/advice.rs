//! The commands that `gridseal` prints, pasted into a shell, and what it says while it waits.

use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::json;

use super::up::UpDirectory;
use crate::common::cluster::SOON;
use crate::common::{Cluster, Plan, eventually, gridseal, installed};

const NOON: &str = "--at 2025-06-01T12:00";

/// Runs a line in a shell, and returns all that it printed.
#[track_caller]
fn paste(directory: &Path, line: &str) -> String {
    let output = Command::new("sh")
        .args(["-c", line])
        .envs([installed()])
        .current_dir(directory)
        .stdin(Stdio::null())
        .output()
        .expect("a shell");
    let said = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(output.status.success(), "{line}: {said}");
    said
}

fn in_backticks(message: &str) -> Vec<&str> {
    let quotations = message.split('`');
    quotations.filter(|part| part.starts_with("gridseal ")).collect()
}

/// A user whose directory has no cluster file.
struct Laptop {
    directory: tempfile::TempDir,
    connection: String,
}

impl Laptop {
    fn of(cluster: &Cluster) -> Laptop {
        Laptop {
            directory: tempfile::tempdir().expect("a temporary directory"),
            connection: format!("--node {}", cluster.api(1)),
        }
    }

    #[track_caller]
    fn run(&self, subcommand: &str, rest: &str) -> String {
        self.paste(&format!("gridseal {subcommand} {} {rest}", self.connection))
    }

    /// Pastes a command, unless it would go to the default ports, where another cluster may run.
    #[track_caller]
    fn paste(&self, line: &str) -> String {
        assert!(line.contains(&self.connection), "{line}");
        paste(self.directory.path(), line)
    }
}

#[test]
fn the_advice_of_a_zero_bill_mends_it() {
    let cluster = Plan::nodes(1).start();
    let laptop = Laptop::of(&cluster);
    let cases: [(&[&str], &str, &str); 5] = [
        (&["--drawn 2kWh"], "--drawn 0.8kWh", "had no surplus"),
        (
            &["--drawn 2kWh", "--fed-in 2kWh"],
            "--drawn 0.8kWh",
            "had no surplus",
        ),
        (&["--drawn 2kWh --label=-day"], "--drawn 0.8kWh", "had no surplus"),
        (&["--fed-in 2kWh"], "--fed-in 0.8kWh", "had no need"),
        (&["--drawn 20kWh"], "--fed-in 0.8kWh", "had no need"),
    ];

    for (case, (seller_values, buyer_value, finding)) in cases.into_iter().enumerate() {
        let seller = format!(r#""-Jo's \$barn {case}""#);
        let buyer = format!("cafe{case}");
        let terms = "--energy 4kWh --price 25ct --from 2025-06-01";
        laptop.run(
            "ppa add",
            &format!("glow{case} --seller={seller} --buyer {buyer} {terms}"),
        );
        for value in seller_values {
            laptop.run("book", &format!("{value} {NOON} -- {seller}"));
        }
        laptop.run("book", &format!("{buyer} {buyer_value} {NOON} --seal"));

        let bill = format!("{buyer} {NOON} --wait");
        let zero = laptop.run("bill", &bill);
        assert!(zero.contains(finding), "{zero}");
        for command in in_backticks(&zero) {
            laptop.paste(command);
        }

        let mended = laptop.run("bill", &bill);
        assert!(
            mended.contains("due: 0.20") && !mended.contains("warning"),
            "{zero}{mended}"
        );
    }
}

#[test]
fn only_a_key_that_may_seal_is_told_to() {
    let cluster = Plan::nodes(1).start();
    let laptop = Laptop::of(&cluster);
    laptop.run("book", &format!("mill/roof --fed-in 2kWh {NOON}"));

    for (name, scope) in [("mill", "mill/"), ("all", "*")] {
        let file = laptop.directory.path().join(format!("{name} key"));
        let (_, key, _) = gridseal(&["keys", "new", &file.display().to_string()]);
        let grant = json!({"key": key.trim(), "role": "operator", "scope": scope});
        cluster.ok(1, "access.grant", &grant);
    }
    let bill = format!("mill/roof {NOON}");

    let advice = laptop.run("bill", &format!("{bill} --key 'mill key'"));
    assert!(
        advice.contains("ask a party") && !advice.contains("gridseal seal"),
        "{advice}"
    );

    let advice = laptop.run("bill", &format!("{bill} --key 'all key' --token secret"));
    let [seal] = in_backticks(&advice)[..] else {
        panic!("{advice}");
    };
    assert!(
        seal.ends_with("--key 'all key'") && !advice.contains("secret"),
        "{advice}"
    );
    laptop.paste(seal);
    laptop.run("bill", &format!("{bill} --wait"));
}

#[test]
fn a_script_waits_for_up_and_follows_its_hints() {
    let place = UpDirectory::new();
    let directory = place.path("");
    let (code, said) = place.run_inside("status --wait --timeout 1");
    assert!(code == 3 && said.contains("no answer"), "{said}");

    let mut up = place.start_inside("up --no-demo");
    assert!(paste(&directory, "gridseal status --wait").contains("leader"));

    let printed = up.lines_until("Ctrl-C stops the nodes");
    let hints = printed.iter().filter(|line| line.starts_with("  gridseal "));
    // On a busy machine, a single `status` may see an election.
    let hints = hints.filter(|line| line.trim() != "gridseal status");
    let said: String = hints.map(|hint| paste(&directory, hint)).collect();
    assert!(
        said.contains("due: 0.12") && said.contains("No faults are injected"),
        "{said}"
    );

    // This election is the user's own.
    paste(&directory, "gridseal break kill leader && gridseal break mend");
    eventually("status explains the election", SOON, || {
        let (_, said) = place.run_inside("status");
        said.contains("in which faults were injected").then_some(())
    });
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_book_without_a_majority_says_what_it_waits_for_and_that_nothing_was_booked() {
    let mut cluster = Plan::nodes(2).start();
    cluster.kill9(2);
    cluster.status_shows(3, &["no majority"]);

    let line = format!("gridseal book ann --drawn 1kWh {NOON}; test $? = 3");
    let said = paste(&cluster.path(""), &line);
    assert!(
        said.contains("needs a majority") && said.contains("nothing was booked"),
        "{said}"
    );
}
