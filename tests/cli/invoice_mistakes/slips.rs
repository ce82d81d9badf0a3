//! One slip at a time. Each month costs `ann` 100.00 and the fee, and `ben` 50.00.

use std::fs;

use proofs::bill::Proof;
use serde_json::json;

use super::{Fixture, bill_command, days, invoice, preview};
use crate::cli::bill_chain::remedy;

use phrases::{Says as _, phrase};

#[test]
fn no_number_and_no_epoch_is_used_twice_but_a_command_can_be_repeated() {
    let fixture = Fixture::with_months(1);
    fixture.quietly(&bill_command(1, "jan"));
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
        phrase!("sent/1.html (number N1, to ann) is another invoice"),
    );
    fixture.says(
        &invoice("jan", "ann", 2),
        1,
        phrase!("If it was sent, nothing more is due"),
    );
    fixture.says(
        &format!("{} --amend", invoice("jan", "ann", 2)),
        1,
        phrase!("no difference"),
    );
    fixture.says(
        &format!("{} --amend", invoice("jan", "ben", 2)),
        1,
        phrase!("no page"),
    );
    fixture.says(&preview("jan", "ann", 2), 0, "\"draft\": true");
    fixture.says(
        "bill roof --from 2021-01-01 --to 2021-01-09 --wait --since none --out sent/part",
        0,
        "",
    );
    fixture.says(&invoice("part", "ann", 2), 1, phrase!("overlaps"));
    assert!(!fixture.cluster.path("sent/2.html").exists());
    fixture.remove("sent/part.proof.json");

    // A page that is replaced doesn't count, and a damaged one may have charged anything.
    fixture.quietly(&format!("{} --out sent/1.html --force", preview("jan", "ann", 2)));
    fs::write(
        fixture.cluster.path("sent/1.html"),
        page.replace("110.00", "11.00"),
    )
    .expect("a file");
    fixture.stops(&invoice("jan", "ann", 3), &["unreadable-invoice"]);
    fixture.quietly(&format!("{first} --force"));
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
    fixture.says(&bill_command(2, "feb"), 2, phrase!("If you sent that bill"));
    fixture.quietly(&format!("{} --force", bill_command(2, "feb")));

    fixture.says(
        &invoice("feb", "ann", 12),
        2,
        phrase!("--number and --out, and add --amend"),
    );
    fixture.says(
        &invoice("feb", "ann", 1),
        1,
        phrase!("If it was sent, add --amend"),
    );
    let amend = |buyer, number| format!("{} --amend", invoice("feb", buyer, number));
    let said = fixture.says(&amend("ann", 1), 0, "\"net\": \"-20.00\"");
    assert!(
        said.says(phrase!("corrects only one period")) && said.says(phrase!("from it too: ben")),
        "{said}"
    );
    assert_eq!(fixture.quietly(&amend("ann", 2))["net"], "-10.00");
    assert_eq!(fixture.quietly(&amend("ann", 1))["net"], "-20.00");
    fixture.says(&amend("ann", 3), 1, phrase!("no difference"));

    // The proof no longer has this buyer.
    for _ in 0..2 {
        assert_eq!(fixture.quietly(&amend("ben", 3))["net"], "-50.00");
    }
    fixture.quietly("bill ben --month 2021-02 --wait --out own");
    fixture.says(
        "verify own.proof.json sent/3.html --genesis data/genesis.json",
        0,
        phrase!("agrees"),
    );
}

#[test]
fn a_draft_is_never_invoiced_and_never_counts_as_sent() {
    let fixture = Fixture::with_months(1);
    let day = days(1).start;
    fixture.book(day..day + 1, &[("ann", 101_000)]);
    for name in ["first", "jan"] {
        fixture.says(
            &format!("bill roof --month 2021-01 --draft --out sent/{name}"),
            0,
            "DRAFT",
        );
    }
    fixture.says(&invoice("first", "ann", 1), 1, phrase!("is a draft"));

    fixture.seal(day..day + 1);
    fixture.quietly(&bill_command(1, "jan"));
    assert_eq!(fixture.quietly(&invoice("jan", "ann", 1))["net"], "111.00");
}

#[test]
fn an_earlier_releases_unfinished_proof_stops_the_bill_and_its_invoice() {
    let fixture = Fixture::with_months(1);
    let day = days(1).start;
    fixture.book(day..day + 1, &[("ann", 101_000)]);
    fixture.says("bill roof --month 2021-01 --draft --out sent/old", 0, "");
    let mut unmarked = Proof::parse(&fixture.read("sent/old.proof.json")).expect("a proof");
    unmarked.set_draft(false);
    fs::write(fixture.cluster.path("sent/old.proof.json"), unmarked.to_json()).expect("a file");
    fixture.says(
        &invoice("old", "ann", 1),
        1,
        phrase!("the same --out and --force"),
    );

    fixture.seal(day..day + 1);
    let again = format!("{} --since sent", bill_command(1, "jan"));
    fixture.stops(&again, &["unfinished-proof"]);
    fixture.quietly(&format!("{again} --accept unfinished-proof"));
    let causes = fixture.stops(
        &invoice("jan", "ann", 1),
        &["unknown-vat-rate", "unfinished-proof"],
    );
    assert_eq!(causes[1]["proof"], "sent/old.proof.json");
    fixture.says(&invoice("jan", "ben", 2), 1, phrase!("delete that draft"));

    fixture.remove("sent/old.proof.json");
    fixture.quietly(&format!("{} --force", bill_command(1, "jan")));
    assert_eq!(fixture.quietly(&invoice("jan", "ann", 1))["net"], "111.00");
}

#[test]
fn a_missing_invoice_stops_the_buyers_next_one() {
    let fixture = Fixture::with_months(2);
    fixture.quietly(&bill_command(1, "jan"));
    fixture.correct("ann", 1, 90_000);
    fixture.quietly(&bill_command(2, "feb"));
    // January's pages may be kept elsewhere, but its VAT rate is needed.
    fixture.stops(&invoice("feb", "ann", 2), &["unknown-vat-rate"]);

    fixture.quietly(&invoice("jan", "ben", 1));
    let causes = fixture.stops(
        &invoice("feb", "ann", 2),
        &["unknown-vat-rate", "missing-invoice"],
    );
    assert_eq!(causes[1]["proof"], "sent/jan.proof.json");
    fixture.quietly(&invoice("feb", "ben", 4));

    fixture.quietly(&invoice("jan", "ann", 3));
    fixture.quietly(&invoice("feb", "ann", 2));
    assert!(fixture.read("sent/2.html").says(phrase!("amends invoice N3")));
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
    let first = fixture.quietly(&format!("{} --accept unknown-vat-rate", invoice("feb", "ann", 1)));
    assert_eq!(first["accepted"], json!(["unknown-vat-rate"]));
    assert!(
        fixture
            .read("sent/1.html")
            .says(phrase!("ACCEPTED by the seller: unknown-vat-rate"))
    );
    fixture.quietly(&invoice("feb", "ben", 2));

    let causes = fixture.stops(&invoice("apr", "ann", 3), &["missing-invoice"]);
    assert_eq!(causes[0]["proof"], "sent/mar.proof.json");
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
        phrase!("<p>Reduced rate."),
        phrase!("amends invoice N1"),
        phrase!("For the correction: Standard rate."),
    ] {
        assert!(page.says(words), "{words}: {page}");
    }

    // February's correction inherits only February's own note, and one rate needs only the first format.
    fixture.write_letterhead("roof.toml", 20, "New rate.");
    fixture.correct("ann", 2, 90_000);
    fixture.quietly(&format!("{} --since sent", bill_command(2, "again")));
    assert_eq!(fixture.quietly(&invoice("again", "ann", 3))["total"], "-10.70");
    let page = fixture.read("sent/3.html");
    for words in [
        "invoice/1",
        phrase!("<p>Reduced rate."),
        phrase!("amends invoice N2"),
    ] {
        assert!(page.says(words), "{words}: {page}");
    }
    for words in [
        phrase!("New rate."),
        "Standard rate.",
        phrase!("amends invoice N1"),
    ] {
        assert!(page.omits(words), "{words}: {page}");
    }
}

#[test]
fn an_idle_customer_owes_the_fee_and_a_former_one_does_not() {
    let fixture = Fixture::with_months(3);
    fixture.says("ppa end ann --from 2021-03-01", 0, "");
    fixture.correct("ann", 2, 0);
    fixture.seal(days(3));
    for (month, name) in [(1, "jan"), (2, "feb"), (3, "mar")] {
        fixture.quietly(&bill_command(month, name));
    }

    fixture.quietly(&invoice("jan", "ann", 1));
    assert_eq!(fixture.quietly(&invoice("feb", "ann", 2))["net"], "10.00");
    let causes = fixture.stops(&invoice("mar", "ann", 3), &["fee-without-ppa"]);
    assert_eq!(causes[0]["months"], json!(["2021-03"]));
    assert_eq!(
        fixture.quietly(&preview("mar", "ben", 3))["otherBuyers"],
        json!([])
    );

    // Nor is the fee due for the last month of a longer bill.
    fixture.quietly("bill roof --from 2021-01-01 --to 2021-03-31 --wait --out quarter");
    let quarter =
        "invoice quarter.proof.json --to ann --letterhead roof.toml --number Q1 --json --out q1.html";
    assert_eq!(
        fixture.stops(quarter, &["fee-without-ppa"])[0]["months"],
        json!(["2021-03"])
    );
}

#[test]
fn no_fee_is_due_for_an_idle_month_whose_ppa_was_ended_afterwards() {
    let fixture = Fixture::with_months(2);
    fixture.quietly(&bill_command(1, "jan"));
    fixture.quietly(&invoice("jan", "ann", 1));
    fixture.correct("ann", 2, 0);

    // Nothing is delivered in February, so the end changes none of its seals.
    fixture.says("ppa end ann --from 2021-02-01", 0, "");
    fixture.seal(days(2));
    fixture.quietly(&bill_command(2, "feb"));

    let causes = fixture.stops(&invoice("feb", "ann", 2), &["fee-without-ppa"]);
    assert_eq!(causes[0]["months"], json!(["2021-02"]));
    fixture.quietly(&invoice("jan", "ben", 2));
    assert_eq!(fixture.quietly(&invoice("feb", "ben", 3))["net"], "50.00");
}

#[test]
fn a_former_tenants_correction_stops_the_invoice_and_the_remedy_keeps_it_apart() {
    let fixture = Fixture::with_months(2);
    fixture.quietly(&bill_command(1, "jan"));
    fixture.quietly(&invoice("jan", "ann", 1));
    fixture.correct("ann", 1, 130_000);
    fixture.quietly(&bill_command(2, "feb"));

    fixture.edit_letterhead("Mill Road", "Mill Lane");
    assert_eq!(fixture.quietly(&preview("feb", "ann", 2)).get("draft"), None);
    fixture.edit_letterhead("'Ann'", "'Dora'");
    let causes = fixture.stops(&invoice("feb", "ann", 2), &["other-recipient"]);
    assert!(!fixture.cluster.path("sent/2.html").exists());

    fixture.remove("sent/feb.proof.json");
    fixture.quietly(&remedy(&causes[0], 0));
    fixture.edit_letterhead("'Dora'", "'Ann'");
    assert_eq!(
        fixture.quietly(&invoice("roof-2021-01-correction1", "ann", 2))["net"],
        "30.00"
    );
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
        (
            "'10.00'",
            "'1.00'",
            phrase!("the monthly fee 10.00 instead of 1.00"),
        ),
        ("19 %", "7 %", phrase!("the VAT rate 19 % instead of 7 %")),
        ("Mill Road", "Mill Lane", phrase!("instead of \"Ann, Mill Lane\"")),
    ] {
        fixture.edit_letterhead(old, new);
        for option in ["", " --amend"] {
            let said = fixture.says(&(invoice("jan", "ann", 2) + option), 1, difference);
            assert!(
                said.says(phrase!("credit note")) && said.omits(phrase!("nothing more")),
                "{said}"
            );
        }
        fixture.edit_letterhead(new, old);
    }

    fixture.edit_letterhead("19 %", "7 %");
    let causes = fixture.stops(&invoice("jan", "ben", 2), &["other-vat-rate"]);
    assert_eq!([&causes[0]["rate"], &causes[0]["otherRate"]], [70_000, 190_000]);
    fixture.edit_letterhead("7 %", "70 %");
    fixture.stops(
        &invoice("jan", "ben", 2),
        &["implausible-vat-rate", "other-vat-rate"],
    );
    fixture.edit_letterhead("70 %", "19 %");
    fixture.quietly(&invoice("jan", "ben", 2));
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
    fixture.says(&invoice("feb", "ben", 3), 1, phrase!("nothing more is due"));
}
