//! A seller bills three buyers for a year. It repeats, skips and reorders commands, and does whatever a
//! message tells it to.
//!
//! `ann` pays a fee and is sometimes idle, `ben` has an odd price, and `cyd` is a customer from March to
//! September.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::{Rng as _, SeedableRng as _};
use serde_json::Value;

use super::{Fixture, MONTH_STARTS, bill_command, days, warnings};
use crate::common::Output;

const BUYERS: [&str; 3] = ["ann", "ben", "cyd"];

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
    buyer != "cyd" || (3..=9).contains(&month)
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
    fixture: Fixture,
    random: Xoshiro256PlusPlus,
    is_careless: bool,
    month: usize,
    /// The source of new numbers and names.
    serial: u32,
    /// The month of each regular bill's proof.
    months: BTreeMap<String, usize>,
    /// The pages that exist, oldest first.
    pages: Vec<Written>,
    /// The proofs that are still to be invoiced this month.
    proofs: Vec<String>,
    depth: u32,
    /// The kinds of advice that it has followed.
    followed: BTreeSet<&'static str>,
}

impl Seller {
    fn new(seed: u64, is_careless: bool) -> Seller {
        let fixture = Fixture::new();
        fixture.add_ppa("ann", 140_000, MONTH_STARTS[0]..MONTH_STARTS[12]);
        fixture.add_ppa("ben", 173_333, MONTH_STARTS[0]..MONTH_STARTS[12]);
        fixture.add_ppa("cyd", 200_000, days(3).start..days(9).end);
        Seller {
            fixture,
            random: Xoshiro256PlusPlus::seed_from_u64(seed),
            is_careless,
            month: 0,
            serial: 0,
            months: BTreeMap::new(),
            pages: Vec::new(),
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
        let output = self.fixture.run(line);
        println!("$ {line}\n{}", output.stderr);

        let is_expected =
            |warning: &&str| warning.contains("ann owes the fee") || warning.contains("has changed by");
        assert!(self.is_careless || warnings(&output.stderr).iter().all(is_expected));
        output
    }

    fn play_month(&mut self, month: usize) {
        self.month = month;
        let note = format!("Rate of {}", vat_percent(month));
        self.fixture
            .write_letterhead(&format!("{month}.toml"), vat_percent(month), &note);

        let ann_wh = if self.one_in(4) { 0 } else { self.some_wh() };
        let values = [
            ("roof", -900_000),
            ("ann", ann_wh),
            ("ben", self.some_wh()),
            ("cyd", self.some_wh()),
        ];
        self.fixture.book(days(month), &values);
        self.fixture.seal(days(month));
        for earlier in [month - 1, self.below(month)] {
            if earlier > 0 && self.one_in(2) {
                self.correct(earlier);
            }
        }

        let name = format!("m{month}");
        if self.slips(4) {
            self.leave_draft(&name);
        }
        let name = self.bill(&name);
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
        for buyer in BUYERS {
            if is_customer(buyer, month) && self.one_in(2) {
                let drawn_wh = self.some_wh();
                self.fixture.correct(buyer, month, drawn_wh);
            }
        }
    }

    /// Bills before a late value is sealed.
    fn leave_draft(&mut self, name: &str) {
        let day = days(self.month).start;
        let drawn_wh = self.some_wh();
        self.fixture.book(day..day + 1, &[("ben", drawn_wh)]);
        self.run(&bill_command(self.month, name).replace(" --wait --complete", ""));

        let call = self.call(&format!("sent/{name}.proof.json"), "ben");
        assert_eq!(self.run(&call.line()).code, 1);
        self.fixture.seal(day..day + 1);
    }

    /// Bills this month, and the corrections that the command asks for. Returns the name that the bill got.
    fn bill(&mut self, name: &str) -> String {
        let mut name = name.to_owned();
        let mut force = "";
        loop {
            let Output { code, stderr, .. } =
                self.run(&format!("{}{force}", bill_command(self.month, &name)));
            if code != 0 {
                assert!(stderr.contains("nother --out"));
                if stderr.contains("add --force") && self.one_in(2) {
                    self.followed.insert("bill --force");
                    force = " --force";
                } else {
                    self.followed.insert("another name for a bill");
                    name = format!("other{}", self.next_serial());
                }
                continue;
            }
            if let Some(draft) = between(&stderr, "warning: ", " wasn't final") {
                self.followed.insert("delete a draft");
                self.fixture.remove(draft);
                force = " --force";
                continue;
            }

            let proof = format!("sent/{name}.proof.json");
            self.months.insert(proof.clone(), self.month);
            self.proofs.push(proof);
            for warning in warnings(&stderr) {
                let command = &warning[warning.rfind("bill ").expect("a command")..];
                let command = command.trim_end_matches('`');
                assert_eq!(self.run(command).code, 0);

                let name = command.rsplit([' ', '=']).next().expect("its --out");
                self.proofs.push(format!("{name}.proof.json"));
            }
            return name;
        }
    }

    fn invoice_all(&mut self) {
        let mut calls = Vec::new();
        for proof in std::mem::take(&mut self.proofs) {
            for buyer in BUYERS {
                let place = self.below(calls.len() + 1);
                calls.insert(place, self.call(&proof, buyer));
            }
        }

        for mut call in calls {
            if (2..12).contains(&self.month) && self.slips(6) {
                continue;
            }
            if !self.pages.is_empty() && self.slips(8) {
                let place = self.below(self.pages.len());
                let old = &self.pages[place].call;
                call.number = old.number;
                // With the same name too, it is the command that wrote that page.
                if (&old.proof, &old.buyer) == (&call.proof, &call.buyer) {
                    call.out.clone_from(&old.out);
                }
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

    fn invoice(&mut self, call: Call) {
        self.depth += 1;
        assert!(self.depth < MAX_DEPTH, "the advice goes in circles");

        let Output { code, stdout, stderr } = self.run(&call.line());
        if code == 0 {
            self.record(&call, stdout.parse().expect("JSON"));
            for warning in warnings(&stderr) {
                self.obey_warning(&call, warning);
            }
        } else if !stderr.contains("nothing to charge")
            && !stderr.contains("has no sale")
            && !stderr.contains("--amend: there is no difference")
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

    fn obey_warning(&mut self, call: &Call, warning: &str) {
        if let Some(proofs) = between(warning, "There is no invoice from ", ". Unless") {
            self.followed.insert("invoice the baseline");
            for proof in proofs.split(" and ") {
                let missing = self.call(proof, &call.buyer);
                self.invoice(missing);
            }
            self.invoice(Call {
                force: true,
                ..call.clone()
            });
        } else if let Some(proof) = between(warning, "there is no invoice from ", ", although") {
            self.followed.insert("invoice another proof");
            let (_, buyers) = warning.rsplit_once(": ").expect("the buyers");
            for buyer in buyers.split(", ") {
                let missing = self.call(proof, buyer);
                self.invoice(missing);
            }
        } else if warning.contains("corrects only one period") {
            self.followed.insert("amend a second period");
            let second = self.renamed(call);
            self.invoice(second);
        } else {
            assert!(warning.contains("ann owes the fee"), "{warning}");
        }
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
            if said.contains("delete it") && self.one_in(2) {
                self.followed.insert("delete a page");
                self.fixture.remove(&file);
                self.pages.remove(place);
            } else {
                self.followed.insert("replace a page");
                call.out = file;
                call.force = true;
            }
            return self.invoice(call);
        }

        if if_sent.contains("nothing more is due") {
            self.followed.insert("nothing more");
            return;
        }
        if if_sent.contains("another --") {
            self.followed.insert("another number");
            call = self.renamed(&call);
        }
        if if_sent.contains("add --amend") {
            self.followed.insert("--amend");
            call.amend = true;
        }
        self.invoice(call);
    }

    fn check_sums(&self) {
        let entries = fs::read_dir(self.fixture.cluster.path("sent")).expect("the folder");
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
            let own: Value = self.fixture.run(&own).stdout.parse().expect("JSON");
            assert_eq!(energy_millionths, units(&own["due"]), "{buyer}");

            fee_months.sort_unstable();
            let due = if buyer == "ann" {
                Vec::from_iter(1..=12)
            } else {
                Vec::new()
            };
            assert_eq!(fee_months, due, "{buyer}");
        }
    }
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
fn play_year(seed: u64, is_careless: bool) -> BTreeSet<&'static str> {
    println!("seed {seed}");
    let mut seller = Seller::new(seed, is_careless);
    for month in 1..=12 {
        seller.play_month(month);
    }

    seller.check_sums();
    seller.followed
}

#[test]
fn a_careless_sellers_pages_add_up_to_each_buyers_bill() {
    let mut followed = BTreeSet::new();
    for seed in test_size::quick_or_full(0..1, 0..12) {
        followed.extend(play_year(seed, true));
    }

    // Otherwise the generator no longer reaches what it should.
    assert!(followed.len() >= test_size::quick_or_full(8, 11), "{followed:?}");
}

/// It does see `bill` ask for the correction of an older month, which is no slip of its own.
#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_careful_seller_is_warned_only_of_an_idle_customers_fee() {
    for seed in test_size::quick_or_full(0..1, 0..3) {
        play_year(seed, false);
    }
}
