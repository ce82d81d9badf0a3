//! What a buyer gets, and what `gridseal verify` makes of it.

use std::os::unix::fs::PermissionsExt as _;

use phrases::phrase;
use serde_json::{Value, json};

use super::{Fixture, bill_command, days, invoice};

fn verify(files: &str) -> String {
    format!("verify {files} --json --genesis data/genesis.json")
}

impl Fixture {
    #[track_caller]
    fn is_valid(&self, files: &str) -> bool {
        let output = self.run(&verify(files));
        let verdict: Value = output.stdout.parse().expect(&output.stderr);
        assert_eq!(verdict["valid"], output.code == 0);
        assert!(output.code <= 1, "{output:?}");
        output.code == 0
    }
}

#[test]
fn an_invoice_is_valid_only_if_its_correction_is_compared_and_charged_once() {
    let fixture = Fixture::with_months(2);
    fixture.quietly(&bill_command(1, "jan"));
    fixture.quietly(&invoice("jan", "ann", 1));
    fixture.quietly("bill ann --month 2021-01 --wait --out early");
    fixture.correct("ann", 1, 130_000);
    fixture.quietly(&bill_command(2, "feb"));
    fixture.quietly(&invoice("feb", "ann", 2));

    fixture.quietly("bill ann --month 2021-02 --wait --since none --out sent/alone");
    assert!(!fixture.is_valid("sent/alone.proof.json sent/2.html"));
    fixture.quietly("bill ann --month 2021-02 --wait --out chained");
    assert!(fixture.is_valid("chained.proof.json sent/2.html"));

    // By this proof, January had its 130 kWh all along.
    fixture.quietly("bill ann --month 2021-01 --wait --since none --out late");
    fixture.quietly("bill ann --month 2021-02 --wait --since late.proof.json --out doubtful");
    let causes = fixture.stops(&verify("doubtful.proof.json sent/2.html"), &["excess-correction"]);
    assert_eq!([&causes[0]["charged"], &causes[0]["changed"]], [30_000_000, 0]);
    assert!(fixture.is_valid("doubtful.proof.json sent/2.html --accept excess-correction"));
}

#[test]
fn a_draft_is_not_valid_and_an_accepted_gap_is_named_without_other_buyers() {
    let fixture = Fixture::new();
    fixture.write_letterhead("roof.toml", 19, "");
    for buyer in ["ann", "ben"] {
        fixture.add_ppa(buyer, 1_000_000, days(1));
    }
    let last = days(1).end - 1;
    fixture.book(days(1), &[("roof", -900_000), ("ann", 1000)]);
    fixture.book(days(1).start..last, &[("ben", 1000)]);
    fixture.seal(days(1));

    fixture.quietly(&format!("{} --draft", bill_command(1, "jan")));
    assert!(!fixture.is_valid("sent/jan.proof.json sent/jan.invoice.html"));
    fixture.quietly(&format!("{} --accept missing-values", bill_command(1, "jan")));
    assert!(fixture.is_valid("sent/jan.proof.json sent/jan.invoice.html"));

    for (buyer, number, meter) in [("ann", 1, "other meters"), ("ben", 2, "\"ben\"")] {
        assert_eq!(
            fixture.quietly(&invoice("jan", buyer, number))["accepted"],
            json!(["missing-values"])
        );
        let verify = format!("verify sent/jan.proof.json sent/{number}.html --genesis data/genesis.json");
        let gap = phrase!(
            "ACCEPTED by the seller (missing-values), for 1 to 31 January 2021: values of {meter}",
            meter
        );
        fixture.says(&verify, 0, gap);
    }
    assert!(!fixture.read("sent/1.html").contains("ben&"));
}

#[test]
fn only_a_bill_that_a_recovery_has_kept_stays_valid() {
    let mut fixture = Fixture::with_months(2);
    fixture.quietly(&bill_command(1, "jan"));
    fixture.says("backup backup", 0, "");
    fixture.correct("ann", 2, 500_000);
    fixture.quietly(&bill_command(2, "feb"));
    fixture.quietly(&invoice("feb", "ann", 1));

    fixture.cluster.kill9(1);
    fixture.says("recover --from backup --yes --accept lost-actions", 0, "");
    assert!(fixture.is_valid("sent/jan.proof.json"));
    fixture.says(&verify("sent/feb.proof.json sent/1.html"), 1, "ABANDONED");

    fixture.cluster.restart(1);
    let refund = fixture.quietly(&format!("{} --since sent", bill_command(2, "again")));
    assert_eq!(refund["dueRounded"], "400.00");
    assert!(fixture.is_valid("sent/again.proof.json"));
}

#[test]
fn new_pages_show_an_offset_and_only_their_owner_can_read_them() {
    let fixture = Fixture::with_months(1);
    fixture.quietly("bill roof --from 2021-01-01 --to 2021-01-09 --zone UTC+1 --wait --out sent/jan");
    fixture.quietly(&invoice("jan", "ann", 1));

    for page in ["sent/jan.invoice.html", "sent/1.html"] {
        let text = fixture.read(page);
        assert!(text.contains("(UTC+1)") && !text.contains("GMT-1"), "{text}");
    }
    let as_before = fixture
        .read("sent/jan.invoice.html")
        .replace("(UTC+1)", "(Etc/GMT-1)");
    std::fs::write(fixture.cluster.path("old.html"), as_before).expect("a file");
    assert!(fixture.is_valid("sent/jan.proof.json sent/jan.invoice.html sent/1.html old.html"));

    for file in fixture.cluster.path("sent").read_dir().expect("the folder") {
        let metadata = file.and_then(|file| file.metadata()).expect("a file");
        assert_eq!(metadata.permissions().mode() & 0o077, 0);
    }
}
