//! The bills in one folder add up to one of the whole time, or the command stops and says by how much they
//! don't.

use std::fs;

use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use super::invoices::run;
use super::ppa::{book, says};
use crate::common::{Cluster, Output, Plan};

/// 2020-01-01 00:00 UTC. The tests' epochs count from here.
const FIRST: u64 = 1_753_152;

/// A buyer of 1 kWh for 1.00 in each of eight epochs. All buyers' bills are in one folder.
struct Buyer<'a> {
    cluster: &'a Cluster,
    name: &'a str,
    /// The sum of its bills, in cents.
    paid: i64,
}

impl<'a> Buyer<'a> {
    fn new(cluster: &'a Cluster, name: &'a str) -> Self {
        fs::create_dir_all(cluster.path("sent")).expect("a folder");
        let terms = json!({"contractId": name, "assetId": "weir", "partnerId": name, "direction": "to", "delivery": "matched",
            "energy": 9000, "price": 1_000_000, "valid_from": FIRST});
        cluster.ok(1, "contract.add", &terms);
        for epoch in FIRST..FIRST + 8 {
            book(cluster, "weir", epoch, -99_000);
            book(cluster, name, epoch, 1000);
        }

        seal(cluster);
        Buyer {
            cluster,
            name,
            paid: 0,
        }
    }

    fn correct(&self, epoch: u64, drawn: i64) {
        book(self.cluster, self.name, FIRST + epoch, drawn);
        seal(self.cluster);
    }

    fn command(&self, first: u64, last: u64) -> String {
        format!(
            "bill {} --from {} --to {} --wait",
            self.name,
            FIRST + first,
            FIRST + last
        )
    }

    /// Sends a bill, which must need no warning.
    #[track_caller]
    fn pay(&mut self, command: &str) {
        let Output { code, stdout, stderr } = run(self.cluster, &format!("{command} --json"));
        assert!(code == 0 && !stderr.contains("warning"), "{command}: {stderr}");

        let bill: Value = stdout.parse().expect("JSON");
        let cents = bill["dueRounded"].as_str().expect("an amount").replace('.', "");
        self.paid += cents.parse::<i64>().expect("a number");
    }

    /// The usual command, which saves the bill in the folder.
    fn saving(&self, first: u64, last: u64) -> String {
        format!("{} --out sent/{}{first}", self.command(first, last), self.name)
    }

    #[track_caller]
    fn send(&mut self, first: u64, last: u64) {
        self.pay(&self.saving(first, last));
    }

    #[track_caller]
    fn stops(&self, command: &str, names: &[&str]) -> Vec<Value> {
        stops(self.cluster, &format!("{command} --json"), names)
    }

    /// Runs the first remedy of each cause.
    #[track_caller]
    fn obey(&mut self, causes: &[Value]) {
        for cause in causes {
            self.pay(&remedy(cause, 0));
        }
    }
}

/// Runs a command with `--json` that must stop for exactly these causes, and returns them.
#[track_caller]
pub(super) fn stops(cluster: &Cluster, line: &str, names: &[&str]) -> Vec<Value> {
    let Output { code, stdout, stderr } = run(cluster, line);
    assert_eq!(code, 1, "{line}: {stderr}");

    let json: Value = stdout.parse().expect(&stderr);
    let causes = json["causes"].as_array().expect(&stderr);
    assert_eq!(
        Vec::from_iter(causes.iter().map(|cause| &cause["name"])),
        names,
        "{line}: {stderr}"
    );
    causes.clone()
}

/// The command of one of a cause's remedies.
#[track_caller]
pub(super) fn remedy(cause: &Value, place: usize) -> String {
    let arguments = cause["remedies"][place]["commands"][0]
        .as_array()
        .expect("a command");
    Vec::from_iter(arguments.iter().filter_map(Value::as_str)).join(" ")
}

fn amounts(causes: &[Value]) -> Vec<&Value> {
    causes.iter().map(|cause| &cause["amount"]).collect()
}

fn seal(cluster: &Cluster) {
    cluster.ok(
        1,
        "balancing.sealEpochs",
        &json!({"epochs": Vec::from_iter(FIRST..FIRST + 8)}),
    );
}

#[test]
fn the_advised_bills_settle_old_corrections_and_gaps() {
    let cluster = &Plan::nodes(1).start();
    let mut ann = Buyer::new(cluster, "ann");
    for epoch in 0..3 {
        ann.send(epoch, epoch);
    }

    for (epoch, drawn) in [(0, 500), (1, 3000), (2, 2000)] {
        ann.correct(epoch, drawn);
    }
    let causes = ann.stops(
        &ann.saving(4, 4),
        &["unbilled-change", "unbilled-change", "unbilled-gap"],
    );
    assert_eq!(amounts(&causes), ["-0.500000", "2.000000", "1.000000"]);
    assert!(!cluster.path("sent/ann4.proof.json").exists());
    ann.obey(&causes[..2]);

    // The gap's bill has carried the previous period's correction.
    ann.obey(&causes[2..]);
    ann.send(4, 4);
    assert_eq!(ann.paid, 750);

    // Until they are sealed again, the old periods still have their old amounts.
    says(cluster, "ppa change ann --price 200ct --from start", 0, "");
    let draft = ann.command(5, 5).replace("--wait", "--since sent --draft");
    says(cluster, &draft, 0, phrase!("00:15+00:00 is not final"));
    seal(cluster);
    ann.obey(&ann.stops(&ann.saving(5, 5), &["unbilled-change"; 4]));
    ann.send(5, 5);
    assert_eq!(ann.paid, 1700);
}

#[test]
fn an_accepted_difference_stops_no_later_bill_until_it_changes() {
    let cluster = &Plan::nodes(1).start();
    let mut ann = Buyer::new(cluster, "ann");
    ann.send(0, 0);
    ann.pay(&format!("{} --accept unbilled-gap", ann.saving(2, 2)));
    let page = fs::read_to_string(cluster.path("sent/ann2.invoice.html")).expect("the page");
    assert!(
        page.says(phrase!("ACCEPTED by the sender: unbilled-gap")),
        "{page}"
    );
    ann.send(3, 3);

    // Neither another gap nor a change of this one was accepted.
    assert_eq!(
        amounts(&ann.stops(&ann.saving(6, 6), &["unbilled-gap"])),
        ["2.000000"]
    );
    ann.correct(1, 5000);
    assert_eq!(
        amounts(&ann.stops(&ann.saving(4, 4), &["unbilled-gap"])),
        ["5.000000"]
    );
}

#[test]
fn a_billed_period_under_another_name_stops_with_both_remedies() {
    let cluster = &Plan::nodes(1).start();
    for (name, last, cause, place, total) in [
        ("sent", 1, "repeated-period", 0, 800),
        ("unsent", 1, "repeated-period", 1, 1000),
        ("longer", 3, "overlapping-period", 0, 800),
        ("wrong", 3, "overlapping-period", 1, 1000),
    ] {
        let mut buyer = Buyer::new(cluster, name);
        buyer.send(0, 1);

        let again = format!("{}-again", buyer.saving(0, last));
        let causes = buyer.stops(&again, &[cause]);
        buyer.pay(&remedy(&causes[0], place));
        buyer.send(last + 1, 7);
        // The total includes a replaced bill, which was never sent.
        assert_eq!(buyer.paid, total, "{name}");
    }

    // A bill that another continues was sent.
    let mut ann = Buyer::new(cluster, "ann");
    ann.send(0, 1);
    ann.send(2, 3);
    let causes = ann.stops(&format!("{}-again", ann.saving(0, 1)), &["repeated-period"]);
    assert_eq!(causes[0]["remedies"].as_array().map(Vec::len), Some(1));
    says(cluster, &ann.saving(0, 1), 0, phrase!("Amount due: 2.00"));
    ann.correct(0, 3000);
    says(
        cluster,
        &format!("{} --force", ann.saving(0, 1)),
        2,
        phrase!("builds on"),
    );
}

#[test]
fn energy_that_moves_between_sellers_of_equal_price_is_a_difference() {
    let cluster = &Plan::nodes(1).start();
    let mut ann = Buyer::new(cluster, "ann");
    let terms = json!({"contractId": "spare", "assetId": "roof", "partnerId": "ann", "direction": "to", "delivery": "matched",
        "energy": 9000, "price": 1_000_000, "valid_from": FIRST, "valid_until": FIRST, "priority": "last"});
    cluster.ok(1, "contract.add", &terms);
    book(cluster, "roof", FIRST, -500);
    seal(cluster);
    for epoch in 0..2 {
        ann.send(epoch, epoch);
    }

    book(cluster, "weir", FIRST, -500);
    seal(cluster);
    let causes = ann.stops(&ann.saving(2, 2), &["unbilled-change"]);
    let parts = phrase!("changed by 0.00 (0.50 for purchases from `roof`, -0.50 for purchases from `weir`)");
    says(cluster, &ann.saving(2, 2), 1, parts);
    ann.obey(&causes);
    ann.send(2, 2);
    assert_eq!(ann.paid, 300);
}

#[test]
fn a_bill_refunds_no_cleared_values_of_the_previous_period() {
    let cluster = &Plan::nodes(1).start();
    let mut ann = Buyer::new(cluster, "ann");
    ann.send(0, 1);
    says(
        cluster,
        &format!("import --clear ann --from {FIRST} --to {FIRST} --seal"),
        0,
        "",
    );

    says(
        cluster,
        &ann.saving(2, 3),
        1,
        phrase!("cleared-values: in the corrected period"),
    );

    ann.correct(0, 2000);
    ann.send(2, 3);
    assert_eq!(ann.paid, 500);
}

#[test]
fn a_double_charge_stops_one_bill_with_its_amount() {
    let cluster = &Plan::nodes(1).start();
    // A wrong bill after a correction of 2.00 has been billed, and how much it charges again.
    for (name, first, last, since, excess) in [
        ("twice", 0, 1, " --since none", 4),
        ("overlap", 1, 2, " --since none", 1),
        ("outdated", 2, 2, " --since sent/outdated0.proof.json", 2),
    ] {
        let mut buyer = Buyer::new(cluster, name);
        buyer.send(0, 1);
        buyer.correct(0, 3000);
        buyer.pay(&format!(
            "{} --since sent --out sent/{name}-again",
            buyer.command(0, 1)
        ));
        buyer.pay(&format!(
            "{}{since} --out sent/{name}-wrong",
            buyer.command(first, last)
        ));

        let next = buyer.saving(last + 1, 6);
        assert_eq!(
            amounts(&buyer.stops(&next, &["billed-twice"])),
            [&format!("{excess}.000000")]
        );
        buyer.pay(&format!("{next} --accept billed-twice"));
        buyer.send(7, 7);
        assert_eq!(buyer.paid, 1000 + 100 * excess);
    }
}

#[test]
fn the_folder_survives_repetitions_copies_and_mistakes() {
    let cluster = &Plan::nodes(1).start();
    let file = |name: &str| cluster.path(&format!("sent/{name}.json"));
    let mut ann = Buyer::new(cluster, "ann");
    ann.send(0, 1);
    fs::copy(file("ann0.proof"), file("copy")).expect("a copy");
    fs::write(file("unrelated"), [0xff, 0]).expect("a file");
    ann.send(2, 3);

    for (first, last, options, code, expected) in [
        (
            2,
            3,
            "sent --out ./sent/ann2",
            0,
            phrase!("with corrections: 2.00"),
        ),
        (
            0,
            1,
            "sent --out sent/ann0",
            0,
            phrase!("Kept sent/ann0.proof.json"),
        ),
        (0, 0, "sent --out sent/ann0 --force", 2, phrase!("builds on")),
        (1, 2, "sent", 2, phrase!("doesn't overlap")),
        (4, 5, "sent --out elsewhere", 0, phrase!("charged again")),
        (4, 5, "snet", 2, phrase!("no such proof or folder")),
    ] {
        says(
            cluster,
            &format!("{} --since {options}", ann.command(first, last)),
            code,
            expected,
        );
    }

    ann.send(4, 5);
    fs::write(file("ann2.proof"), "").expect("a file");
    says(
        cluster,
        &format!("{} --since sent", ann.command(6, 7)),
        2,
        "ann2.proof.json",
    );
    fs::remove_file(file("ann2.proof")).expect("a file");
    ann.stops(&ann.saving(6, 7), &["missing-proof"]);
    ann.pay(&format!("{} --accept missing-proof", ann.saving(6, 7)));
    assert_eq!(ann.paid, 800);
}

#[test]
fn a_proof_and_its_packed_copy_are_one_bill() {
    let cluster = &Plan::nodes(1).start();
    let mut ann = Buyer::new(cluster, "ann");
    let first = ann.saving(0, 1);
    says(cluster, &format!("{first} --gzip"), 0, "ann0.proof.json.gz");
    assert!(!cluster.path("sent/ann0.proof.json").exists());
    let verify = "verify sent/ann0.proof.json.gz sent/ann0.invoice.html --genesis data/genesis.json";
    says(cluster, verify, 0, "VALID:");

    // The command replaces both forms, so neither is left as an earlier bill.
    says(cluster, &first, 0, phrase!("Amount due: 2.00"));
    ann.correct(0, 3000);
    says(cluster, &first, 2, "--force");
    ann.pay(&format!("{first} --force"));
    says(cluster, verify, 0, phrase!("Amount due: 4.00"));

    ann.send(2, 3);
    fs::remove_file(cluster.path("sent/ann0.proof.json")).expect("a file");
    ann.send(4, 7);
    assert_eq!(ann.paid, 1000);
}

#[test]
fn only_a_file_that_may_be_the_assets_proof_blocks_its_bill() {
    let cluster = &Plan::nodes(1).start();
    let mut ann = Buyer::new(cluster, "ann");
    ann.send(0, 1);
    let next = format!("{} --since sent --max-input-mb 1", ann.command(2, 3));
    let own = fs::read_to_string(cluster.path("sent/ann0.proof.json")).expect("a proof");
    let other = own.replace("\"asset\":\"ann\"", "\"asset\":\"ben\"");

    let padding = " ".repeat(1_000_000);
    for (proof, code) in [(&other, 0), (&own, 2)] {
        for content in [proof[..proof.len() - 9].to_owned(), format!("{proof}{padding}")] {
            fs::write(cluster.path("sent/more.proof.json"), content).expect("a file");
            says(cluster, &next, code, "");
        }
    }
    says(
        cluster,
        &next.replace("-mb 1", "-mb 2"),
        0,
        phrase!("with corrections: 2.00"),
    );

    fs::write(cluster.path("sent/cut.proof.json.gz"), [0x1f, 0x8b, 8]).expect("a file");
    says(
        cluster,
        &next,
        2,
        phrase!("cut.proof.json.gz: it can't be unpacked"),
    );
}
