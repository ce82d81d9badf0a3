//! The commands that `gridseal` prints, pasted into a shell, and what it says while it waits.

use std::path::Path;
use std::process::{Command, Stdio};

use phrases::{Says as _, phrase};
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
        .envs([installed(), crate::common::time_zone()])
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

/// The commands among the remedies of a refusal.
fn remedies(message: &str) -> Vec<&str> {
    let indented = message.lines().filter_map(|line| line.strip_prefix("    "));
    indented.filter(|line| line.starts_with("gridseal ")).collect()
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

    /// Runs a command that must exit with 1.
    #[track_caller]
    fn refused(&self, subcommand: &str, rest: &str) -> String {
        self.run(subcommand, &format!("{rest}; test $? = 1"))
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
    let cases: [(&[&str], &str, &str); 4] = [
        (&["--drawn 2kWh"], "--drawn 0.8kWh", phrase!("was really fed in")),
        (
            &["--drawn 2kWh", "--fed-in 2kWh"],
            "--drawn 0.8kWh",
            phrase!("was really fed in"),
        ),
        (
            &["--drawn 2kWh --label=-day"],
            "--drawn 0.8kWh",
            phrase!("was really fed in"),
        ),
        (&["--fed-in 2kWh"], "--fed-in 0.8kWh", phrase!("was really drawn")),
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
        let zero = laptop.refused("bill", &bill);
        assert!(zero.says(finding), "{zero}");
        for command in remedies(&zero) {
            laptop.paste(command);
        }

        let mended = laptop.run("bill", &bill);
        assert!(
            mended.says(phrase!("due: 0.20")) && !mended.contains("warning"),
            "{zero}{mended}"
        );
    }
}

/// Pastes the advice of a bill whose PPAs have swapped parties, and returns the next bill.
#[track_caller]
fn bill_after_replacing(laptop: &Laptop, bill: &str) -> String {
    let zero = laptop.refused("bill", bill);
    assert!(zero.says(phrase!("probably swapped")), "{zero}");
    for command in remedies(&zero) {
        assert!(
            !command.contains(" book ") && !command.contains(" import "),
            "{zero}"
        );
        laptop.paste(command);
    }

    let mended = laptop.run("bill", bill);
    assert!(!mended.contains("warning"), "{zero}{mended}");
    mended
}

#[test]
fn swapped_parties_are_told_to_replace_their_ppas_with_the_same_terms() {
    // 2025-06-01T12:00, and the five epochs after it.
    const EPOCHS: std::ops::Range<u64> = 1_943_088..1_943_094;
    let cluster = Plan::nodes(1).start();
    let laptop = Laptop::of(&cluster);

    let terms = "--energy 4kWh --price 25ct --from 2025-06-01 --to 2025-06-30 --total 90kWh";
    laptop.run(
        "ppa add",
        &format!("--seller cafe --buyer=-barn {terms} -- \"-Jo's\""),
    );
    laptop.run("ppa change", "--price 50ct --from 2025-06-01T12:30 -- \"-Jo's\"");
    for (id, asset, partner, terms) in [
        (
            "limited",
            "mill",
            "-barn",
            json!({"delivery": "matched", "load_max": 500, "valid_until": EPOCHS.end}),
        ),
        (
            "pool",
            "flat",
            "roof",
            json!({"delivery": "shared", "share": 0.125}),
        ),
    ] {
        let mut contract = json!({"contractId": id, "assetId": asset, "partnerId": partner, "direction": "to",
            "energy": 4000, "price": 100_000, "valid_from": EPOCHS.start});
        let terms = terms.as_object().expect("an object").clone();
        contract.as_object_mut().expect("an object").extend(terms);
        cluster.ok(1, "contract.add", &contract);
    }
    for (change, epoch) in [("suspend", EPOCHS.start + 1), ("activate", EPOCHS.start + 2)] {
        cluster.ok(
            1,
            &format!("contract.{change}"),
            &json!({"contractId": "limited", "valid_from": epoch}),
        );
    }

    let mut values = Vec::new();
    for epoch in EPOCHS {
        // The plants draw a little in the last epoch, as they do at night.
        let plant = if epoch + 1 == EPOCHS.end { 5 } else { -4000 };
        for (meter, drawn) in [
            ("-barn", plant),
            ("roof", plant),
            ("cafe", 1000),
            ("mill", 1000),
            ("flat", 1000),
        ] {
            values.push(json!({"meterId": meter, "epoch": epoch, "drawn": drawn, "label": "meter"}));
        }
    }
    cluster.ok(1, "balancing.setSettlements", &json!(values));
    let period = "--from 2025-06-01T14:00 --to 2025-06-01T15:30 --zone Europe/Berlin";
    laptop.run("seal", period);

    // The cafe pays 2 × 0.25 + 3 × 0.50, the mill 4 × 0.05, and the flat 5 × 0.05.
    for (asset, due) in [("-barn", "2.20"), ("flat", phrase!("due: 0.25"))] {
        let mended = bill_after_replacing(&laptop, &format!("{period} --wait -- {asset}"));
        assert!(mended.says(due), "{mended}");
    }
    let new = cluster.ok(1, "contract.get", &json!({"contractId": "-Jo's-2"}));
    let old = cluster.ok(1, "contract.get", &json!({"contractId": "-Jo's"}));
    for term in ["energy_total", "valid_until", "delivery"] {
        assert_eq!(new[term], old[term], "{term}");
    }
}

#[test]
fn a_bill_that_waits_for_a_seal_first_says_that_automatic_sealing_is_off() {
    let cluster = Plan::nodes(1).start();
    let laptop = Laptop::of(&cluster);
    laptop.run("book", &format!("ann --drawn 1kWh {NOON}"));

    let said = laptop.run("bill", &format!("ann {NOON} --wait --timeout 3; test $? = 1"));
    assert!(
        said.says(phrase!(
            "\nAutomatic sealing is off, so this bill waits until somebody seals its period.\nWaiting"
        )),
        "{said}"
    );
    assert!(
        said.contains("seal --from 2025-06-01T12:00Z --to 2025-06-01T12:15Z"),
        "{said}"
    );
}

#[test]
fn only_a_key_that_may_seal_is_told_to() {
    let cluster = Plan::nodes(1).start();
    let laptop = Laptop::of(&cluster);
    laptop.run("book", &format!("mill/roof --fed-in 2kWh {NOON}"));

    for (name, scope) in [("mill", "mill/"), ("all", "*")] {
        let file = laptop.directory.path().join(format!("{name} key"));
        let key = gridseal(&["keys", "new", &file.display().to_string()]).stdout;
        let grant = json!({"key": key.trim(), "role": "operator", "scope": scope});
        cluster.ok(1, "access.grant", &grant);
    }
    let bill = format!("mill/roof {NOON}");

    let advice = laptop.refused("bill", &format!("{bill} --key 'mill key'"));
    assert!(
        advice.says(phrase!("ask a party")) && !advice.contains("gridseal seal"),
        "{advice}"
    );

    let advice = laptop.refused("bill", &format!("{bill} --key 'all key' --token secret"));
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
    let output = place.run_inside("status --wait --timeout 1");
    let said = output.text();
    assert!(output.code == 3 && said.says(phrase!("no answer")), "{said}");

    let mut up = place.start_inside("up --no-demo");
    assert!(paste(&directory, "gridseal status --wait").contains("leader"));

    let printed = up.lines_until(phrase!("Ctrl-C stops the nodes"));
    let hints = printed.iter().filter(|line| line.starts_with("  gridseal "));
    // On a busy machine, a single `status` may see an election.
    let hints = hints.filter(|line| line.trim() != "gridseal status");
    let said: String = hints.map(|hint| paste(&directory, hint)).collect();
    assert!(
        said.says(phrase!("due: 0.12")) && said.says(phrase!("No faults are injected")),
        "{said}"
    );

    // This election is the user's own.
    paste(&directory, "gridseal break kill leader && gridseal break mend");
    eventually("status explains the election", SOON, || {
        let said = place.run_inside("status").text();
        said.says(phrase!("in which faults were injected")).then_some(())
    });
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_book_without_a_majority_says_what_it_waits_for_and_that_nothing_was_booked() {
    let mut cluster = Plan::nodes(2).start();
    cluster.kill9(2);
    cluster.status_shows(3, &[phrase!("no majority")]);

    let line = format!("gridseal book ann --drawn 1kWh {NOON}; test $? = 3");
    let said = paste(&cluster.path(""), &line);
    assert!(
        said.says(phrase!("needs a majority")) && said.says(phrase!("nothing was booked")),
        "{said}"
    );
}

#[test]
fn the_advice_to_swapped_parties_keeps_the_merit_order_and_the_pool() {
    let cluster = Plan::nodes(1).start();
    let laptop = Laptop::of(&cluster);
    let terms = "--energy 4kWh --price 25ct --from 2025-06-01";
    for ppa in [
        "first --seller cafe --buyer barn",
        "second --seller barn --buyer mill",
        "one --seller ann --buyer roof --delivery shared",
        "two --seller ben --buyer roof --delivery shared",
    ] {
        laptop.run("ppa add", &format!("{ppa} {terms}"));
    }
    for seller in ["barn", "roof"] {
        laptop.run("book", &format!("{seller} --fed-in 2kWh {NOON}"));
    }
    for buyer in ["cafe", "mill", "ann", "ben"] {
        laptop.run("book", &format!("{buyer} --drawn 2kWh {NOON} --seal"));
    }

    let mended = bill_after_replacing(&laptop, &format!("cafe {NOON} --wait"));
    assert!(mended.says(phrase!("due: 0.50")), "{mended}");
    bill_after_replacing(&laptop, &format!("roof {NOON} --wait"));
    let pooled = laptop.run("bill", &format!("ben {NOON} --wait"));
    assert!(pooled.says(phrase!("due: 0.25")), "{pooled}");
}

#[test]
fn a_dark_day_gets_no_command_for_a_right_ppa_or_meter() {
    let cluster = Plan::nodes(1).start();
    let laptop = Laptop::of(&cluster);
    let terms = "--seller house --energy 4kWh --price 25ct";
    laptop.run("ppa add", &format!("old --buyer shop {terms} --from 2025-06-01"));
    laptop.run("ppa add", &format!("new --buyer barn {terms} --from 2025-12-01"));
    let dark = "--at 2025-12-01T12:00";
    for (at, house) in [(NOON, "--fed-in"), (dark, "--drawn")] {
        for value in [&format!("house {house}"), "shop --drawn", "barn --drawn"] {
            laptop.run("book", &format!("{value} 1kWh {at} --seal"));
        }
    }

    let said = laptop.run("bill", &format!("house {dark} --wait --complete"));
    assert!(
        said.says(phrase!("note: the PPA `old` delivered nothing"))
            && said.says(phrase!("note: the PPA `new` delivered nothing")),
        "{said}"
    );
    assert!(in_backticks(&said).is_empty() && !said.contains("swap"), "{said}");
}

#[test]
fn the_advised_seal_covers_the_epochs_that_wait_in_both_periods() {
    let cluster = Plan::nodes(1).start();
    let laptop = Laptop::of(&cluster);
    laptop.run("book", &format!("ann --drawn 1kWh {NOON} --seal"));
    laptop.run("bill", "ann --month 2025-06 --wait --out june");
    laptop.run("book", &format!("ann --drawn 2kWh {NOON}"));
    laptop.run("book", "ann --drawn 2kWh --at 2025-07-09T08:00");

    let july = "ann --month 2025-07 --since june.proof.json";
    let said = laptop.refused("bill", july);
    let [older, newer] = in_backticks(&said)[..] else {
        panic!("{said}");
    };
    assert!(
        older.contains("--from 2025-06-01T12:00Z --to 2025-06-01T12:15Z"),
        "{said}"
    );
    assert!(!said.contains("send 0"), "{said}");

    laptop.paste(older);
    laptop.paste(newer);
    laptop.run("bill", &format!("{july} --wait --timeout 60"));
}
