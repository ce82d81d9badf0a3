//! One slip at a time. Each month costs `ann` 100.00 and the fee, and `ben` 50.00.

use std::fs;

use serde_json::Value;

use super::{Fixture, MONTH_STARTS, bill_command, days, warnings};
use crate::cli::ppa::says;
use crate::common::Output;

impl Fixture {
    fn with_months(months: usize) -> Fixture {
        let fixture = Fixture::new();
        let term = MONTH_STARTS[0]..MONTH_STARTS[months];
        fixture.write_letterhead("roof.toml", 19, "Standard rate.");
        for buyer in ["ann", "ben"] {
            fixture.add_ppa(buyer, 1_000_000, term.clone());
        }

        fixture.book(term, &[("roof", -900_000), ("ann", 0), ("ben", 0)]);
        for month in 1..=months {
            let day = days(month).start;
            fixture.book(day..day + 1, &[("ann", 100_000), ("ben", 50_000)]);
            fixture.seal(days(month));
        }
        fixture
    }

    #[track_caller]
    fn says(&self, line: &str, code: i32, expected: &str) -> String {
        says(&self.cluster, line, code, expected)
    }

    /// Runs a command that must succeed without a warning, and returns its JSON.
    #[track_caller]
    fn quietly(&self, line: &str) -> Value {
        let Output { code, stdout, stderr } = self.run(line);
        assert!(code == 0 && warnings(&stderr).is_empty(), "{line}: {stderr}");
        stdout.parse().unwrap_or_default()
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.cluster.path(file)).expect("the file exists")
    }
}

fn preview(proof: &str, buyer: &str, number: u32) -> String {
    format!("invoice sent/{proof}.proof.json --to {buyer} --letterhead roof.toml --number N{number} --json")
}

fn invoice(proof: &str, buyer: &str, number: u32) -> String {
    format!("{} --out sent/{number}.html", preview(proof, buyer, number))
}

#[test]
fn no_number_and_no_epoch_is_used_twice_but_a_command_can_be_repeated() {
    let fixture = Fixture::with_months(1);
    fixture.says(
        &bill_command(1, "jan"),
        0,
        "nothing before this period is charged",
    );
    let first = invoice("jan", "ann", 1);
    fixture.quietly(&format!("{first} --date 2021-02-03"));
    let page = fixture.read("sent/1.html");

    // Neither a copy nor any other file is in the way.
    fs::write(fixture.cluster.path("sent/copy"), &page).expect("a copy");
    fs::write(fixture.cluster.path("sent/binary.html"), [0xff, 0]).expect("a file");
    for line in [
        first.clone(),
        format!("{first} --force"),
        preview("jan", "ann", 1),
    ] {
        assert_eq!(fixture.quietly(&line)["date"], "2021-02-03");
    }
    assert_eq!(fixture.read("sent/1.html"), page);
    fixture.remove("sent/copy");

    let same_number = format!("{} --out 1.html", preview("jan", "ben", 1));
    fixture.says(
        &same_number,
        1,
        "sent/1.html (number N1, to ann) is another invoice",
    );
    fixture.says(
        &invoice("jan", "ann", 2),
        1,
        "If it was sent, nothing more is due",
    );
    fixture.says(
        &format!("{} --amend", invoice("jan", "ann", 2)),
        1,
        "no difference",
    );
    fixture.says(&format!("{} --amend", invoice("jan", "ben", 2)), 1, "no page");
    fixture.says(&preview("jan", "ann", 2), 0, "warning: sent/1.html");
    fixture.says(
        "bill roof --from 2021-01-01 --to 2021-01-09 --wait --out sent/part",
        0,
        "",
    );
    fixture.says(&invoice("part", "ann", 2), 1, "overlaps");
    assert!(!fixture.cluster.path("sent/2.html").exists());

    // A page that is replaced or damaged doesn't count.
    fixture.quietly(&format!("{} --out sent/1.html --force", preview("jan", "ann", 2)));
    fs::write(
        fixture.cluster.path("sent/1.html"),
        page.replace("110.00", "11.00"),
    )
    .expect("a file");
    fixture.says(
        &invoice("jan", "ann", 3),
        0,
        "warning: sent/1.html: it was changed",
    );
}

#[test]
fn a_replaced_proof_is_amended_period_by_period() {
    let fixture = Fixture::with_months(2);
    for (month, name) in [(1, "jan"), (2, "feb")] {
        fixture.quietly(&bill_command(month, name));
        fixture.quietly(&invoice(name, "ann", 10 + month as u32));
        fixture.quietly(&invoice(name, "ben", 20 + month as u32));
    }
    fixture.correct("ann", 1, 90_000);
    fixture.correct("ann", 2, 80_000);
    fixture.correct("ben", 2, 0);
    fixture.says(&bill_command(2, "feb"), 2, "If you sent that bill");
    fixture.quietly(&format!("{} --force", bill_command(2, "feb")));

    fixture.says(
        &invoice("feb", "ann", 12),
        2,
        "--number and --out, and add --amend",
    );
    fixture.says(&invoice("feb", "ann", 1), 1, "If it was sent, add --amend");
    let amend = |buyer, number| format!("{} --amend", invoice("feb", buyer, number));
    let said = fixture.says(&amend("ann", 1), 0, "\"net\": \"-20.00\"");
    assert!(
        said.contains("corrects only one period") && said.contains("from it too: ben"),
        "{said}"
    );
    assert_eq!(fixture.quietly(&amend("ann", 2))["net"], "-10.00");
    assert_eq!(fixture.quietly(&amend("ann", 1))["net"], "-20.00");
    fixture.says(&amend("ann", 3), 1, "no difference");

    // The proof no longer has this buyer.
    for _ in 0..2 {
        assert_eq!(fixture.quietly(&amend("ben", 3))["net"], "-50.00");
    }
    fixture.quietly("bill ben --month 2021-02 --wait --out own");
    fixture.says(
        "verify own.proof.json sent/3.html --genesis data/genesis.json",
        0,
        "agrees",
    );
}

#[test]
fn a_draft_that_counts_as_sent_is_named() {
    let fixture = Fixture::with_months(1);
    let day = days(1).start;
    fixture.book(day..day + 1, &[("ann", 101_000)]);
    fixture.says(
        "bill roof --month 2021-01 --since sent --out sent/draft",
        0,
        "not final",
    );
    fixture.says(&invoice("draft", "ann", 1), 1, "the same --out and --force");

    fixture.seal(day..day + 1);
    fixture.says(
        &bill_command(1, "jan"),
        0,
        "warning: sent/draft.proof.json wasn't final",
    );
    fixture.says(
        &invoice("jan", "ann", 1),
        0,
        "warning: this proof continues sent/draft.proof.json",
    );
    fixture.says(&invoice("jan", "ben", 2), 1, "delete that draft");

    fixture.remove("sent/draft.proof.json");
    fixture.quietly(&format!("{} --force", bill_command(1, "jan")));
    fixture.says(&invoice("jan", "ann", 2), 1, "which this bill charges in full");
    assert_eq!(
        fixture.quietly(&format!("{} --force", invoice("jan", "ann", 1)))["net"],
        "111.00"
    );
}

#[test]
fn a_missing_invoice_is_named_unless_the_pages_are_kept_elsewhere() {
    let fixture = Fixture::with_months(2);
    fixture.quietly(&bill_command(1, "jan"));
    fixture.correct("ann", 1, 90_000);
    fixture.quietly(&bill_command(2, "feb"));
    let said = fixture.says(
        &invoice("feb", "ann", 2),
        0,
        "note: the correction has today's VAT rate",
    );
    assert_eq!(warnings(&said), [""; 0]);

    fixture.quietly(&invoice("jan", "ben", 1));
    let said = fixture.says(&invoice("feb", "ann", 2), 0, "takes 100.00 as invoiced to ann");
    assert!(said.contains("no invoice from sent/jan.proof.json"), "{said}");
    fixture.quietly(&invoice("jan", "ann", 3));
    fixture.quietly(&format!("{} --force", invoice("feb", "ann", 2)));
    assert!(fixture.read("sent/2.html").contains("amends invoice N3"));
}

#[test]
fn no_invoice_is_missed_from_before_the_folders_first_page() {
    let fixture = Fixture::with_months(4);
    fixture.quietly(&bill_command(1, "jan"));
    fixture.correct("ann", 1, 90_000);
    for (month, name) in [(2, "feb"), (3, "mar"), (4, "apr")] {
        fixture.quietly(&bill_command(month, name));
    }

    // The first page corrects January, whose pages are kept elsewhere.
    fixture.quietly(&invoice("feb", "ann", 1));
    fixture.quietly(&invoice("feb", "ben", 2));

    let said = fixture.says(
        &invoice("apr", "ann", 3),
        0,
        "no invoice from sent/mar.proof.json",
    );
    assert!(!said.contains("sent/jan"), "{said}");
}

#[test]
fn a_correction_has_the_vat_of_its_first_invoice() {
    let fixture = Fixture::with_months(2);
    // A user's note may begin with the character that marks the notes about a correction.
    fixture.write_letterhead("roof.toml", 19, "\u{2063}Standard rate.");
    fixture.quietly(&bill_command(1, "jan"));
    fixture.quietly(&invoice("jan", "ann", 1));

    fixture.write_letterhead("roof.toml", 7, "Reduced rate.");
    fixture.correct("ann", 1, 50_000);
    fixture.quietly(&bill_command(2, "feb"));
    let mixed = fixture.quietly(&invoice("feb", "ann", 2));
    assert_eq!([&mixed["vatPercent"], &mixed["total"]], ["7", "58.20"]);
    let page = fixture.read("sent/2.html");
    for words in [
        "invoice/2",
        "<p>Reduced rate.",
        "amends invoice N1",
        "For the correction: Standard rate.",
    ] {
        assert!(page.contains(words), "{words}: {page}");
    }

    // February's correction inherits only February's own note, and one rate needs only the first format.
    fixture.write_letterhead("roof.toml", 20, "New rate.");
    fixture.correct("ann", 2, 90_000);
    fixture.quietly(&bill_command(2, "again"));
    assert_eq!(fixture.quietly(&invoice("again", "ann", 3))["total"], "-10.70");
    let page = fixture.read("sent/3.html");
    for words in ["invoice/1", "<p>Reduced rate.", "amends invoice N2"] {
        assert!(page.contains(words), "{words}: {page}");
    }
    for words in ["New rate.", "Standard rate.", "amends invoice N1"] {
        assert!(!page.contains(words), "{words}: {page}");
    }
}

#[test]
fn a_fee_without_a_delivery_is_due_with_a_warning() {
    let fixture = Fixture::with_months(1);
    fixture.correct("ann", 1, 0);
    fixture.quietly(&bill_command(1, "jan"));

    fixture.says(&invoice("jan", "ben", 1), 0, "warning: ann owes the fee");
    let said = fixture.says(&invoice("jan", "ann", 2), 0, "remove its `monthly_fee`");
    assert!(
        said.contains("11.90 EUR") && !said.contains("from it too"),
        "{said}"
    );
    fixture.says(&invoice("jan", "ann", 3), 1, "has already charged");
}

impl Fixture {
    fn edit_letterhead(&self, old: &str, new: &str) {
        let text = self.read("roof.toml").replace(old, new);
        fs::write(self.cluster.path("roof.toml"), text).expect("a file");
    }
}

#[test]
fn a_former_tenants_correction_gets_a_warning_whose_advice_keeps_it_apart() {
    let fixture = Fixture::with_months(2);
    fixture.quietly(&bill_command(1, "jan"));
    fixture.quietly(&invoice("jan", "ann", 1));
    fixture.correct("ann", 1, 130_000);
    fixture.quietly(&bill_command(2, "feb"));

    fixture.edit_letterhead("Mill Road", "Mill Lane");
    fixture.quietly(&preview("feb", "ann", 2));
    fixture.edit_letterhead("'Ann'", "'Dora'");
    fixture.says(
        &invoice("feb", "ann", 2),
        0,
        "which sent/1.html charged to \"Ann\"",
    );

    fixture.remove("sent/2.html");
    fixture.remove("sent/feb.proof.json");
    fixture.says(&bill_command(1, "again"), 0, "");
    fixture.edit_letterhead("'Dora'", "'Ann'");
    assert_eq!(fixture.quietly(&invoice("again", "ann", 2))["net"], "30.00");
    fixture.edit_letterhead("'Ann'", "'Dora'");
    fixture.quietly(&format!("{} --force", bill_command(2, "feb")));
    assert_eq!(fixture.quietly(&invoice("feb", "ann", 3))["net"], "110.00");
}

#[test]
fn a_changed_letterhead_is_named_beside_a_page_of_the_same_period() {
    let fixture = Fixture::with_months(1);
    fixture.quietly(&bill_command(1, "jan"));
    fixture.quietly(&invoice("jan", "ann", 1));

    for (old, new, difference) in [
        ("'10.00'", "'1.00'", "the monthly fee 10.00 instead of 1.00"),
        ("19 %", "7 %", "the VAT rate 19 % instead of 7 %"),
        ("Mill Road", "Mill Lane", "instead of \"Ann, Mill Lane\""),
    ] {
        fixture.edit_letterhead(old, new);
        for option in ["", " --amend"] {
            let said = fixture.says(&(invoice("jan", "ann", 2) + option), 1, difference);
            assert!(
                said.contains("credit note") && !said.contains("nothing more"),
                "{said}"
            );
        }
        fixture.edit_letterhead(new, old);
    }

    fixture.edit_letterhead("19 %", "7 %");
    fixture.says(&invoice("jan", "ben", 2), 0, "but sent/1.html has 19 %");
    fixture.edit_letterhead("7 %", "19 %");
    fixture.quietly(&format!("{} --force", invoice("jan", "ben", 2)));
}

#[test]
fn the_inherited_rate_of_an_idle_months_page_is_no_change_of_the_letterhead() {
    let fixture = Fixture::with_months(2);
    fixture.correct("ben", 2, 0);
    fixture.quietly(&bill_command(1, "jan"));
    fixture.quietly(&invoice("jan", "ben", 1));

    fixture.edit_letterhead("19 %", "7 %");
    fixture.correct("ben", 1, 60_000);
    fixture.quietly(&bill_command(2, "feb"));
    assert_eq!(fixture.quietly(&invoice("feb", "ben", 2))["total"], "11.90");
    fixture.says(&invoice("feb", "ben", 3), 1, "nothing more is due");
}
