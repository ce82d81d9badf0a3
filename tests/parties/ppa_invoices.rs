//! A seller invoices two buyers, each of which checks its invoices with its own key.

use std::fs;

use ledger::Role;
use ledger::crypto::jws::base64url_decode;
use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use crate::common::Output;
use crate::common::parties::{Parties, Party};

const LETTERHEAD: &str = r#"
currency = "EUR"
vat = "19 %"
issuer = { name = "Roof & <b>Sun</b>" }
customer."factory/plant" = { name = "<script>Mill</script>", address = "Weir Lane", monthly_fee = "10.00 EUR" }
customer."grid/depot" = { name = "Depot Ltd", address = "Rail Road" }
"#;

#[track_caller]
pub(super) fn says(party: &Party, command: &str, code: i32, expected: &str) -> String {
    let Output {
        code: got,
        stdout,
        stderr,
    } = party.run(&Vec::from_iter(command.split(' ')));
    let text = stdout + &stderr;
    assert!(got == code && text.says(expected), "{command}: {got}: {text}");
    text
}

#[track_caller]
pub(super) fn json(party: &Party, command: &str) -> Value {
    party
        .ok(&Vec::from_iter(command.split(' ')))
        .parse()
        .expect("JSON")
}

#[track_caller]
pub fn signed(party: &Party, command: &str) {
    says(party, &format!("{command} --key own.key"), 0, "");
}

/// Approves whatever waits for these parties.
pub fn approve_all(parties: &[&Party]) {
    for party in parties {
        let pending = json(party, "pending --json --key own.key");
        for action in pending["actions"].as_array().expect("a list") {
            signed(
                party,
                &format!("approve {}", action["digest"].as_str().expect("a digest")),
            );
        }
    }
}

/// Books a value in a month's first epoch. It is old, so all who trade in that epoch must agree.
fn book(parties: &Parties, meter: &str, month: u32, value: &str) {
    let [coop, factory, grid] = &parties.all;
    let command = format!("book {meter} --at 2021-0{month}-01T00:00 {value} --key own.key");
    grid.run(&Vec::from_iter(command.split(' ')));
    approve_all(&[coop, factory, grid]);
}

pub(super) fn millionths(amount: &Value) -> i64 {
    let digits = amount.as_str().expect("an amount").replace('.', "");
    digits.parse().expect("a number")
}

struct Buyer<'a> {
    party: &'a Party,
    asset: &'a str,
    /// The unrounded amounts for energy on its invoices, in millionths.
    charged: i64,
}

impl Buyer<'_> {
    /// Gets an invoice from the seller's bill of this name, verifies it against its own, and returns its
    /// total.
    #[track_caller]
    fn receive(&mut self, seller: &Party, month: u32, name: &str) -> String {
        let asset = self.asset;
        let page = self.party.dir.join(format!("{name}.html"));
        let command = format!(
            "invoice sent/{name}.proof.json --to {asset} --letterhead roof.toml --number {name}-{asset} --json"
        );
        let kept = format!("sent/{name}-{}.html", self.party.id);
        let invoice = json(seller, &format!("{command} --out {kept}"));
        fs::copy(seller.dir.join(kept), page).expect("the page");

        bill(self.party, asset, month, name);
        let verify = format!("verify sent/{name}.proof.json {name}.html --genesis data/genesis.json");
        let verdict = says(self.party, &verify, 0, phrase!("agrees with this proof"));
        assert!(
            verdict.omits(phrase!("NOT COMPARED")) && verdict.omits(phrase!("the invoice charges")),
            "{verdict}"
        );

        let lines = invoice["lines"].as_array().expect("lines");
        let energy = lines.iter().filter(|line| line["kind"] != "fee");
        self.charged += energy.map(|line| millionths(&line["exactAmount"])).sum::<i64>();
        invoice["total"].as_str().expect("a total").to_owned()
    }
}

#[track_caller]
fn bill(party: &Party, asset: &str, month: u32, name: &str) {
    fs::create_dir_all(party.dir.join("sent")).expect("a folder");
    signed(
        party,
        &format!("bill {asset} --month 2021-0{month} --wait --timeout 60 --since sent --out sent/{name}"),
    );
}

/// An epoch is a day, and from January to April 2021 the meters have energy only on each month's first.
fn trading() -> Parties {
    let mut parties = Parties::found_with("", &["--epoch-minutes", "1440"]);
    parties.all.iter_mut().for_each(Party::spawn);
    parties.all.iter_mut().for_each(Party::wait_ready);
    let [coop, factory, grid] = &parties.all;
    for (party, scope) in [(coop, "coop/"), (factory, "factory/"), (grid, "grid/")] {
        parties.grant(&party.key("own.key"), Role::Operator, scope);
    }
    parties.grant(&grid.key("own.key"), Role::Metering, "*");

    for (buyer, asset, ppa, price) in [
        (factory, "factory/plant", "sun", "14ct"),
        (grid, "grid/depot", "ray", "17.3333ct"),
    ] {
        signed(buyer, &format!("call asset.upsert assetId={asset}"));
        signed(
            coop,
            &format!(
                "ppa add {ppa} --seller coop/roof --buyer {asset} --energy 2000kWh --price {price} --from 2021-01-01"
            ),
        );
        signed(buyer, &format!("approve {ppa}"));
    }
    for (meter, label) in [
        ("coop/roof", "feed-in"),
        ("factory/plant", "consumption"),
        ("grid/depot", "consumption"),
    ] {
        let zero = |day| json!({"meterId": meter, "epoch": day, "drawn": 0, "label": label});
        let zeros = Value::from_iter((18_628..18_748).map(zero));
        fs::write(grid.dir.join("zeros.json"), zeros.to_string()).expect("a file");
        signed(grid, "call balancing.setSettlements @zeros.json");
        approve_all(&[coop, factory, grid]);
    }
    for month in 1..=3 {
        book(&parties, "coop/roof", month, "--fed-in 5000kWh");
        book(&parties, "factory/plant", month, "--drawn 1200kWh");
        book(&parties, "grid/depot", month, "--drawn 77.777kWh");
    }
    fs::write(coop.dir.join("roof.toml"), LETTERHEAD).expect("a file");
    parties
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_each_buyers_invoices_verify_and_add_up_to_its_own_bill() {
    let parties = trading();
    let [coop, factory, grid] = &parties.all;
    let mut buyers = [(factory, "factory/plant"), (grid, "grid/depot")].map(|(party, asset)| Buyer {
        party,
        asset,
        charged: 0,
    });
    let [mill, depot] = &mut buyers;
    let invoice =
        |name: &str| format!("invoice sent/{name}.proof.json --letterhead roof.toml --number 1 --json");

    bill(coop, "coop/roof", 1, "january");
    says(
        coop,
        &format!("{} --to grid/depot", invoice("january")),
        0,
        phrase!("from it too: factory/plant"),
    );
    assert_eq!(mill.receive(coop, 1, "january"), "211.82");
    assert_eq!(depot.receive(coop, 1, "january"), "16.04");
    says(coop, &invoice("january"), 2, "--to: factory/plant, grid/depot");
    check_privacy(factory, grid);

    // February has a new price from its start, and corrects January.
    signed(coop, "ppa change sun --price 15ct --from 2021-02-01");
    approve_all(&[factory]);
    book(&parties, "factory/plant", 1, "--drawn 1100kWh");
    bill(coop, "coop/roof", 2, "february");
    assert_eq!(mill.receive(coop, 2, "february"), "209.44");
    assert_eq!(depot.receive(coop, 2, "february"), "16.04");
    let outdated = "verify sent/february.proof.json january.html --genesis data/genesis.json";
    says(factory, outdated, 1, phrase!("a correction may lie between"));

    // February is billed again, and only one buyer's energy has changed.
    book(&parties, "factory/plant", 2, "--drawn 1000kWh");
    bill(coop, "coop/roof", 2, "again");
    assert_eq!(mill.receive(coop, 2, "again"), "-35.70");
    says(coop, &invoice("again"), 0, "credit_note");
    says(
        coop,
        &format!("{} --to grid/depot", invoice("again")),
        1,
        phrase!("nothing to charge"),
    );

    bill(coop, "coop/roof", 3, "march");
    assert_eq!(mill.receive(coop, 3, "march"), "226.10");
    assert_eq!(depot.receive(coop, 3, "march"), "16.04");

    for buyer in [&*mill, &*depot] {
        let whole = format!(
            "bill {} --from 2021-01-01 --to 2021-03-31 --wait --format json --key own.key",
            buyer.asset
        );
        assert_eq!(millionths(&json(buyer.party, &whole)["due"]), buyer.charged);
    }

    // The fee is due in a month without energy.
    bill(coop, "coop/roof", 4, "april");
    assert_eq!(mill.receive(coop, 4, "april"), "11.90");
    check_amendment(&parties);
}

/// April's values arrive after its invoice, and the seller replaces the proof.
fn check_amendment(parties: &Parties) {
    let [coop, factory, _] = &parties.all;
    book(parties, "coop/roof", 4, "--fed-in 5000kWh");
    book(parties, "factory/plant", 4, "--drawn 100kWh");
    signed(
        coop,
        "bill coop/roof --month 2021-04 --wait --timeout 60 --since sent --out sent/april --force",
    );

    let invoice = "invoice sent/april.proof.json --letterhead roof.toml --number late --out ../factory/late.html --json";
    says(coop, invoice, 1, phrase!("add --amend"));
    assert_eq!(json(coop, &format!("{invoice} --amend"))["total"], "17.85");

    bill(factory, "factory/plant", 4, "late");
    let verify = "verify sent/late.proof.json late.html --strict --genesis data/genesis.json";
    says(factory, verify, 0, phrase!("agrees with this proof"));
}

fn check_privacy(factory: &Party, grid: &Party) {
    let page = fs::read_to_string(factory.dir.join("january.html")).expect("the page");
    let embedded = page.split("name=\"invoice\" content=\"").nth(1).expect("a tag");
    let embedded = embedded.split('"').next().expect("its content");
    let decoded = String::from_utf8(base64url_decode(embedded).expect("base64")).expect("text");
    let visible = page.replace(embedded, "");

    assert!(
        visible.contains("&lt;script&gt;Mill") && !visible.contains("<script") && !visible.contains("<b>")
    );
    for text in [visible, decoded] {
        assert!(text.contains("Weir Lane"));
        for secret in [
            "depot", "Depot", "Rail", "\"ray", "PPA ray", "173333", "77777", "77.777",
        ] {
            assert!(!text.contains(secret), "{secret} in {text}");
        }
    }

    let misdirected = "verify sent/january.proof.json ../factory/january.html --genesis data/genesis.json";
    says(grid, misdirected, 1, phrase!("the proof is a bill of grid/depot"));
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_swapped_parties_replace_their_ppa_with_each_others_approval() {
    let parties = Parties::start("");
    let [coop, factory, grid] = &parties.all;
    for (party, scope) in [(coop, "coop/"), (factory, "factory/")] {
        parties.grant(&party.key("own.key"), Role::Operator, scope);
    }
    parties.grant(&grid.key("own.key"), Role::Metering, "*");
    signed(coop, "asset add coop/roof");
    signed(
        factory,
        "ppa add sun --seller factory/plant --buyer coop/roof --energy 4kWh --price 25ct --from 2021-01-01 --notice 96",
    );
    signed(coop, "approve sun");
    book(&parties, "coop/roof", 1, "--fed-in 2kWh");
    book(&parties, "factory/plant", 1, "--drawn 0.8kWh");

    let bill = "bill factory/plant --at 2021-01-01T00:00 --wait --timeout 60 --key own.key";
    let refused = factory.run(&Vec::from_iter(bill.split(' ')));
    assert!(
        refused.code == 1 && refused.stderr.contains("--notice 96"),
        "{refused:?}"
    );
    for line in refused.stderr.lines() {
        if let Some(command) = line.trim().strip_prefix("gridseal ppa ") {
            says(factory, &format!("ppa {command}"), 0, "approve");
            approve_all(&[coop]);
        }
    }
    signed(coop, "approve sun-2");

    says(factory, bill, 0, phrase!("due: 0.20"));
}
