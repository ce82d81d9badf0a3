//! A seller bills three buyers for a year. It repeats, skips and reorders commands, and does whatever a
//! message tells it to.
//!
//! `ann` pays a fee and is sometimes idle, `ben` has an odd price, and `cyd` is a customer with a fee from March
//! to September. In some years the buyers form a pool, and in some the roof's files leave out the nights.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use phrases::{Says as _, phrase};
use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::{Rng as _, SeedableRng as _};
use serde_json::Value;

use super::street::{ANN, BEN, CYD, ROOF, Street, epochs, is_night};
use super::warnings;
use crate::cli::bill_chain::remedy;
use crate::common::Output;

const BUYERS: [&str; 3] = [ANN, BEN, CYD];

/// How often one piece of advice may lead to another.
const MAX_DEPTH: u32 = 30;

fn vat_percent(month: usize) -> u32 {
    match month {
        ..=4 => 19,
        5..=7 => 7,
        8..=9 => 0,
        _ => 20,
    }
}

fn is_customer(buyer: &str, month: usize) -> bool {
    buyer != CYD || (3..=9).contains(&month)
}

/// One call of `gridseal invoice`.
#[derive(Clone)]
struct Call {
    proof: String,
    buyer: String,
    /// The month whose letterhead it uses.
    month: usize,
    number: u32,
    out: String,
    amend: bool,
    force: bool,
}

impl Call {
    fn line(&self) -> String {
        let Call {
            proof,
            buyer,
            month,
            number,
            out,
            ..
        } = self;
        let amend = if self.amend { " --amend" } else { "" };
        let force = if self.force { " --force" } else { "" };
        format!(
            "invoice {proof} --to {buyer} --letterhead {month}.toml --number {number} --out {out} --json{amend}{force}"
        )
    }
}

struct Written {
    call: Call,
    json: Value,
}

struct Seller {
    street: Street,
    omits_nights: bool,
    random: Xoshiro256PlusPlus,
    is_careless: bool,
    month: usize,
    /// The source of new numbers and names.
    serial: u32,
    /// The month of each regular bill's proof.
    months: BTreeMap<String, usize>,
    /// The pages that exist, oldest first.
    pages: Vec<Written>,
    /// Whether a month before the previous one has been corrected since the last bill.
    has_old_correction: bool,
    /// The proofs that are still to be invoiced this month.
    proofs: Vec<String>,
    depth: u32,
    /// The kinds of advice that it has followed.
    followed: BTreeSet<&'static str>,
}

impl Seller {
    fn new(street: Street, seed: u64, is_careless: bool) -> Seller {
        // Four seeds in a row have each combination.
        let delivery = if seed & 1 == 0 { "shared" } else { "matched" };
        let omits_nights = seed & 2 == 0;

        for (buyer, terms) in [
            (ANN, "--price 14ct --from 2021-01-01 --to 2021-12-31"),
            (BEN, "--price 17.3333ct --from 2021-01-01 --to 2021-12-31"),
            (CYD, "--price 20ct --from 2021-03-01 --to 2021-09-30"),
        ] {
            street.sell(buyer, &format!("--delivery {delivery} {terms}"));
        }
        fs::create_dir(street.path(ROOF, "sent")).expect("a folder");

        Seller {
            street,
            omits_nights,
            random: Xoshiro256PlusPlus::seed_from_u64(seed),
            is_careless,
            month: 0,
            serial: 0,
            months: BTreeMap::new(),
            pages: Vec::new(),
            has_old_correction: false,
            proofs: Vec::new(),
            depth: 0,
            followed: BTreeSet::new(),
        }
    }

    fn below(&mut self, bound: usize) -> usize {
        self.random.next_u32() as usize % bound
    }

    fn one_in(&mut self, times: usize) -> bool {
        self.below(times) == 0
    }

    fn slips(&mut self, one_in: usize) -> bool {
        self.is_careless && self.one_in(one_in)
    }

    fn next_serial(&mut self) -> u32 {
        self.serial += 1;
        self.serial
    }

    fn some_wh(&mut self) -> i64 {
        1000 + i64::from(self.random.next_u32() % 90_000)
    }

    /// The test's output has all commands, and is shown if it fails.
    fn run(&self, line: &str) -> Output {
        let output = self.street.run(ROOF, line);
        println!("$ {line}\n{}", output.stderr);

        assert!(self.is_careless || warnings(&output.stderr).is_empty());
        output
    }

    /// A careless seller may leave `cyd`'s fee in it all year.
    fn write_letterhead(&self, month: usize, has_stray_fee: bool) {
        let percent = vat_percent(month);
        let mut text = format!(
            "currency = 'EUR'\nvat = '{percent} %'\n\
             issuer = {{ name = 'Roof', address = 'Weir Lane', tax_id = 'XX1', vat_note = 'Rate of {percent}' }}\n\
             customer.'{ANN}' = {{ name = 'Ann', address = 'Mill Road', monthly_fee = '10.00' }}\n\
             customer.'{BEN}' = {{ name = 'Ben', address = 'Rail Road' }}\n"
        );

        let fee = if has_stray_fee || is_customer(CYD, month) {
            3
        } else {
            0
        };
        if fee != 0 || month > 9 {
            text += &format!(
                "customer.'{CYD}' = {{ name = 'Cyd', address = 'High Street', monthly_fee = '{fee}' }}\n"
            );
        }
        fs::write(self.street.path(ROOF, &format!("{month}.toml")), text).expect("a file");
    }

    fn book_month(&mut self, month: usize) {
        // A pool's shares matter only while the roof has too little.
        let fed_in_wh = if self.one_in(2) { 900_000 } else { 100_000 };
        let reported = epochs(month).filter(|epoch| !(self.omits_nights && is_night(*epoch)));
        self.street.book(
            ROOF,
            reported,
            |epoch| if is_night(epoch) { 0 } else { -fed_in_wh },
        );

        for buyer in BUYERS.into_iter().filter(|buyer| is_customer(buyer, month)) {
            let is_idle = buyer == ANN && self.one_in(4);
            let drawn_wh = if is_idle { 0 } else { self.some_wh() };
            self.street.book(buyer, epochs(month), |_| drawn_wh);
        }
        self.street.seal(month);
    }

    fn play_month(&mut self, month: usize) {
        self.month = month;
        let has_stray_fee = self.slips(2);
        self.write_letterhead(month, has_stray_fee);

        self.book_month(month);
        for earlier in [month - 1, self.below(month)] {
            if earlier > 0 && self.one_in(2) {
                self.correct(earlier);
            }
        }

        let mut name = format!("m{month}");
        if self.slips(4) {
            self.leave_draft(&name);
        }
        name = self.bill(&name);
        self.invoice_all();

        if self.slips(3) {
            self.correct(month);
            if month > 1 && self.one_in(2) {
                self.correct(month - 1);
            }
            self.bill(&name);
            self.invoice_all();
        }
    }

    fn correct(&mut self, month: usize) {
        let first_day = epochs(month).start + 1;
        for buyer in BUYERS {
            if is_customer(buyer, month) && self.one_in(2) {
                let drawn_wh = self.some_wh();
                self.street.book(buyer, first_day..first_day + 1, |_| drawn_wh);
                self.has_old_correction |= month + 1 < self.month;
            }
        }
        self.street.seal(month);
    }

    fn bill_command(&self, name: &str) -> String {
        format!(
            "bill {ROOF} --month 2021-{:02} --wait --out sent/{name}",
            self.month
        )
    }

    /// Saves a draft under the bill's name or another, before a late value arrives.
    fn leave_draft(&mut self, name: &str) {
        let name = format!("{name}{}", if self.one_in(2) { "" } else { "-draft" });
        assert_eq!(self.run(&format!("{} --draft", self.bill_command(&name))).code, 0);

        let call = self.call(&format!("sent/{name}.proof.json"), BEN);
        assert_eq!(self.run(&call.line()).code, 1);
        self.correct(self.month);
    }

    /// Bills this month, and the corrections that the command asks for. Returns the name that the bill got.
    fn bill(&mut self, name: &str) -> String {
        let mut line = self.bill_command(name);
        for _ in 0..MAX_DEPTH {
            let Output { code, stdout, stderr } = self.run(&format!("{line} --json"));
            if code == 0 {
                self.has_old_correction = false;
                let proof = proof_of(&line);
                self.months.insert(proof.clone(), self.month);
                self.proofs.push(proof.clone());
                return between(&proof, "sent/", ".proof").expect("a name").to_owned();
            }

            if code == 2 {
                assert!(self.is_careless && stderr.contains("nother --out"));
                if stderr.says(phrase!("add --force")) && self.one_in(2) {
                    self.followed.insert("bill --force");
                    line += " --force";
                } else {
                    self.followed.insert("another name for a bill");
                    let name = format!("other{}", self.next_serial());
                    line = self.bill_command(&name);
                }
                continue;
            }

            for cause in causes_in(&stdout) {
                if cause["name"] == "repeated-period" {
                    assert!(self.is_careless);
                    self.followed.insert("repeated-period");
                    let remedies = cause["remedies"].as_array().expect("a list");
                    line = remedy(&cause, self.below(remedies.len()));
                } else {
                    assert!(
                        cause["name"] == "unbilled-change" && (self.is_careless || self.has_old_correction)
                    );
                    self.followed.insert("unbilled-change");
                    let correction = remedy(&cause, 0);
                    assert_eq!(self.run(&correction).code, 0);
                    self.proofs.push(proof_of(&correction));
                }
            }
        }
        panic!("the advice goes in circles");
    }

    /// A careful seller invoices the proofs in the order in which it made them.
    fn invoice_all(&mut self) {
        let mut calls = Vec::new();
        for proof in std::mem::take(&mut self.proofs) {
            let first = if self.is_careless { 0 } else { calls.len() };
            for buyer in BUYERS {
                let place = first + self.below(calls.len() - first + 1);
                calls.insert(place, self.call(&proof, buyer));
            }
        }

        for mut call in calls {
            if (2..12).contains(&self.month) && self.slips(6) {
                continue;
            }
            if !self.pages.is_empty() && self.slips(8) {
                let place = self.below(self.pages.len());
                call.number = self.pages[place].call.number;
            }

            self.invoice(call.clone());
            if self.one_in(8) {
                self.invoice(call);
            } else if self.slips(8) {
                let again = self.call(&call.proof, &call.buyer);
                self.invoice(again);
            }
        }
    }

    fn call(&mut self, proof: &str, buyer: &str) -> Call {
        let number = self.next_serial();
        Call {
            proof: proof.to_owned(),
            buyer: buyer.to_owned(),
            month: self.months.get(proof).copied().unwrap_or(self.month),
            number,
            out: format!("sent/{number}.html"),
            amend: false,
            force: false,
        }
    }

    fn renamed(&mut self, call: &Call) -> Call {
        Call {
            amend: call.amend,
            ..self.call(&call.proof, &call.buyer)
        }
    }

    fn invoice(&mut self, mut call: Call) {
        // Under another name, the command that wrote a page would write a copy.
        let mut written = self.pages.iter().map(|page| &page.call);
        if let Some(old) = written
            .find(|old| (old.number, &old.proof, &old.buyer) == (call.number, &call.proof, &call.buyer))
        {
            call.out.clone_from(&old.out);
        }

        self.depth += 1;
        assert!(self.depth < MAX_DEPTH, "the advice goes in circles");

        let Output { code, stdout, stderr } = self.run(&call.line());
        if code == 0 {
            self.record(&call, stdout.parse().expect("JSON"));
            self.obey_notes(&call, &stderr);
        } else if !stdout.is_empty() {
            assert!(self.is_careless);
            self.remedy_causes(call, &causes_in(&stdout));
        } else if stderr.omits(phrase!("nothing to charge"))
            && stderr.omits(phrase!("has no sale"))
            && stderr.omits(phrase!("--amend: there is no difference"))
        {
            assert!(self.is_careless);
            self.obey_refusal(call, &stderr);
        }
        self.depth -= 1;
    }

    fn record(&mut self, call: &Call, json: Value) {
        let written = Written {
            call: call.clone(),
            json,
        };
        match self.pages.iter_mut().find(|page| page.call.out == call.out) {
            Some(page) => *page = written,
            None => self.pages.push(written),
        }
    }

    fn obey_notes(&mut self, call: &Call, said: &str) {
        for line in said.lines() {
            if let Some(proof) = between(line, "have no invoice from ", " yet") {
                self.followed.insert("invoice other buyers");
                let (_, buyers) = line.rsplit_once(": ").expect("the buyers");
                for buyer in buyers.split(", ") {
                    self.invoice_late(proof, buyer);
                }
            } else if line.says(phrase!("corrects only one period")) {
                self.followed.insert("amend a second period");
                let second = self.renamed(call);
                self.invoice(second);
            }
        }
    }

    /// It may take today's letterhead, if another buyer's page can show that the rate was another.
    fn invoice_late(&mut self, proof: &str, buyer: &str) {
        let mut call = self.call(proof, buyer);
        let has_precedent = self.pages.iter().any(|page| {
            page.call.proof == proof && page.call.buyer != buyer && page.json["lines"][0]["kind"] == "energy"
        });
        if has_precedent && vat_percent(call.month) != vat_percent(self.month) {
            call.month = self.month;
        }
        self.invoice(call);
    }

    fn remedy_causes(&mut self, mut call: Call, causes: &[Value]) {
        let has = |name: &str| causes.iter().any(|cause| cause["name"] == name);
        for cause in causes {
            match cause["name"].as_str().expect("a name") {
                "missing-invoice" => {
                    self.followed.insert("missing-invoice");
                    self.invoice_late(cause["proof"].as_str().expect("a proof"), &call.buyer);
                }
                "other-vat-rate" => {
                    self.followed.insert("other-vat-rate");
                    call.month = self.months[&call.proof];
                }
                "fee-without-ppa" => {
                    self.followed.insert("fee-without-ppa");
                    self.write_letterhead(call.month, false);
                }
                "unknown-vat-rate" => assert!(has("missing-invoice")),
                other => panic!("no slip explains {other}"),
            }
        }
        self.invoice(call);
    }

    fn obey_refusal(&mut self, mut call: Call, said: &str) {
        let file = between(said, "gridseal: ", " (number")
            .expect("a page")
            .to_owned();
        let if_sent = between(said, "If it was sent, ", ". If it wasn't").expect("advice");

        // Only a buyer's latest page, from the proof at hand, can still be unsent.
        let latest = self.pages.iter().rposition(|page| page.call.buyer == call.buyer);
        let unsent = latest.filter(|place| {
            let old = &self.pages[*place].call;
            old.out == file && old.proof == call.proof
        });
        if let Some(place) = unsent
            && self.one_in(2)
        {
            if said.says(phrase!("delete it")) && self.one_in(2) {
                self.followed.insert("delete a page");
                fs::remove_file(self.street.path(ROOF, &file)).expect("the page");
                self.pages.remove(place);
            } else {
                self.followed.insert("replace a page");
                call.out = file;
                call.force = true;
            }
            return self.invoice(call);
        }

        if if_sent.says(phrase!("nothing more is due")) {
            self.followed.insert("nothing more");
            return;
        }
        if if_sent.says(phrase!("another --")) {
            self.followed.insert("another number");
            call = self.renamed(&call);
        }
        if if_sent.says(phrase!("add --amend")) {
            self.followed.insert("--amend");
            call.amend = true;
        }
        self.invoice(call);
    }

    fn check_sums(&self) {
        let entries = fs::read_dir(self.street.path(ROOF, "sent")).expect("the folder");
        let files = entries.map(|entry| entry.expect("an entry").path());
        let is_page = |name: &str| {
            name.strip_suffix(".html")
                .is_some_and(|stem| stem.parse::<u32>().is_ok())
        };
        let count = files.filter(|file| {
            file.file_name()
                .and_then(|name| name.to_str())
                .is_some_and(is_page)
        });
        let numbers = BTreeSet::from_iter(self.pages.iter().map(|page| page.call.number));
        assert_eq!([count.count(), numbers.len()], [self.pages.len(); 2]);

        for buyer in BUYERS {
            let mut energy_millionths = 0;
            let mut fee_months = Vec::new();
            for page in self.pages.iter().filter(|page| page.call.buyer == buyer) {
                let mut net_cents = BTreeMap::new();
                for line in page.json["lines"].as_array().expect("lines") {
                    let start = line
                        .get("month")
                        .unwrap_or(&line["from"])
                        .as_str()
                        .expect("a date");
                    let month = start[5..7].parse().expect("a month");
                    assert_eq!(
                        line["vatPercent"],
                        vat_percent(month).to_string(),
                        "{}",
                        page.json
                    );

                    *net_cents.entry(vat_percent(month)).or_insert(0) += units(&line["amount"]);
                    if line["kind"] == "fee" {
                        fee_months.push(month);
                    } else {
                        energy_millionths += units(&line["exactAmount"]);
                    }
                }

                let gross = |(percent, net): (&u32, &i64)| {
                    net + (net * i64::from(*percent) + net.signum() * 50) / 100
                };
                assert_eq!(
                    units(&page.json["total"]),
                    net_cents.iter().map(gross).sum::<i64>()
                );
            }

            let own = format!("bill {buyer} --from 2021-01-01 --to 2021-12-31 --wait --format json");
            let Output { code, stdout, stderr } = self.street.run(buyer, &own);
            assert_eq!(code, 0, "{stderr}");
            let own: Value = stdout.parse().expect("JSON");
            assert_eq!(energy_millionths, units(&own["due"]), "{buyer}");

            fee_months.sort_unstable();
            let due = Vec::from_iter((1..=12).filter(|month| buyer != BEN && is_customer(buyer, *month)));
            assert_eq!(fee_months, due, "{buyer}");
        }
    }
}

fn causes_in(json: &str) -> Vec<Value> {
    let json: Value = json.parse().expect("JSON");
    let causes = json["causes"].as_array().expect("causes");
    assert!(!causes.is_empty());
    causes.clone()
}

/// The proof that a call of `gridseal bill` writes.
fn proof_of(line: &str) -> String {
    let name = line.split(' ').skip_while(|word| *word != "--out").nth(1);
    format!("{}.proof.json", name.expect("its --out"))
}

/// The text before `end` in its line, from `start` on.
fn between<'a>(text: &'a str, start: &str, end: &str) -> Option<&'a str> {
    text.lines()
        .find_map(|line| Some(line.split_once(start)?.1.split_once(end)?.0))
}

/// A decimal string in units of its last digit.
fn units(amount: &Value) -> i64 {
    let digits = amount.as_str().expect("an amount").replace('.', "");
    digits.parse().expect("a number")
}

/// Returns the kinds of advice that the seller followed.
fn play_year(street: Street, seed: u64, is_careless: bool) -> BTreeSet<&'static str> {
    println!("seed {seed}");
    let mut seller = Seller::new(street, seed, is_careless);
    for month in 1..=12 {
        seller.play_month(month);
    }

    seller.check_sums();
    seller.followed
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_careless_sellers_pages_add_up_to_each_buyers_bill() {
    let mut followed = BTreeSet::new();
    for seed in test_size::quick_or_full(0..1, 0..12) {
        followed.extend(play_year(Street::with_one_key(), seed, true));
    }

    // Otherwise the generator no longer reaches what it should.
    assert!(followed.len() >= test_size::quick_or_full(8, 14), "{followed:?}");
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_careful_seller_is_stopped_only_to_bill_an_older_months_correction() {
    for seed in test_size::quick_or_full(0..1, 0..4) {
        play_year(Street::with_one_key(), seed, false);
    }
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn the_pages_add_up_if_each_party_has_its_own_key() {
    play_year(Street::with_own_keys(), 4, true);
    play_year(Street::with_own_keys(), 5, false);
}
