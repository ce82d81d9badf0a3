//! A seller's invoices add up despite its mistakes. [`slips`] has single cases, [`year`] generates whole
//! years on a [`street`], and [`buyer`] verifies what a seller has sent.

mod buyer;
mod slips;
mod street;
mod year;

use std::fs;
use std::ops::Range;

use serde_json::{Value, json};

use super::bill_chain::stops;
use super::invoices::run;
use super::ppa::says;
use crate::common::{Cluster, Output, Plan};

const DAY_MS: u64 = 86_400_000;

/// The first day of each month of 2021, and of 2022. An epoch is a day.
const MONTH_STARTS: [u64; 13] = [
    18_628, 18_659, 18_687, 18_718, 18_748, 18_779, 18_809, 18_840, 18_871, 18_901, 18_932, 18_962, 18_993,
];

fn days(month: usize) -> Range<u64> {
    MONTH_STARTS[month - 1]..MONTH_STARTS[month]
}

/// The seller `roof`, which keeps its proofs and pages in the folder `sent`.
struct Fixture {
    cluster: Cluster,
}

impl Fixture {
    fn new() -> Fixture {
        let plan = Plan {
            epoch_ms: DAY_MS,
            ..Plan::nodes(1)
        };
        let cluster = plan.start();
        fs::create_dir(cluster.path("sent")).expect("a folder");
        Fixture { cluster }
    }

    /// The price is in millionths per kWh.
    fn add_ppa(&self, buyer: &str, price: u64, term: Range<u64>) {
        let terms = json!({"contractId": buyer, "assetId": "roof", "partnerId": buyer, "direction": "to", "delivery": "matched",
            "energy": 900_000, "price": price, "valid_from": term.start, "valid_until": term.end - 1});
        self.cluster.ok(1, "contract.add", &terms);
    }

    /// Only `ann` pays a fee, which is 10.00.
    fn write_letterhead(&self, file: &str, vat_percent: u32, vat_note: &str) {
        let text = format!(
            "currency = 'EUR'\nvat = '{vat_percent} %'\n\
             issuer = {{ name = 'Roof', address = 'Weir Lane', tax_id = 'XX1', vat_note = '{vat_note}' }}\n\
             customer.ann = {{ name = 'Ann', address = 'Mill Road', monthly_fee = '10.00' }}\n\
             customer.ben = {{ name = 'Ben', address = 'Rail Road' }}\n\
             customer.cyd = {{ name = 'Cyd', address = 'High Street' }}\n"
        );
        fs::write(self.cluster.path(file), text).expect("a file");
    }

    /// Sets what meters drew on each of these days.
    fn book(&self, days: Range<u64>, drawn_wh: &[(&str, i64)]) {
        let mut values = Vec::new();
        for day in days {
            for (meter, drawn) in drawn_wh {
                values.push(json!({"meterId": meter, "epoch": day, "drawn": drawn, "label": "meter"}));
            }
        }
        self.cluster
            .ok(1, "balancing.setSettlements", &Value::Array(values));
    }

    fn seal(&self, days: Range<u64>) {
        self.cluster.ok(
            1,
            "balancing.sealEpochs",
            &json!({"epochs": Vec::from_iter(days)}),
        );
    }

    /// Sets what a buyer drew on a month's first day, and seals that.
    fn correct(&self, buyer: &str, month: usize, drawn_wh: i64) {
        let day = days(month).start;
        self.book(day..day + 1, &[(buyer, drawn_wh)]);
        self.seal(day..day + 1);
    }

    fn run(&self, line: &str) -> Output {
        run(&self.cluster, line)
    }

    fn remove(&self, file: &str) {
        fs::remove_file(self.cluster.path(file)).expect("the file exists");
    }
}

fn bill_command(month: usize, name: &str) -> String {
    format!("bill roof --month 2021-{month:02} --wait --json --out sent/{name}")
}

fn warnings(said: &str) -> Vec<&str> {
    said.lines().filter(|line| line.starts_with("warning")).collect()
}

/// Each month costs `ann` 100.00 and the fee, and `ben` 50.00.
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

    /// Runs a command that must stop for exactly these causes, and returns them.
    #[track_caller]
    fn stops(&self, line: &str, names: &[&str]) -> Vec<Value> {
        stops(&self.cluster, line, names)
    }

    fn edit_letterhead(&self, old: &str, new: &str) {
        let text = self.read("roof.toml").replace(old, new);
        fs::write(self.cluster.path("roof.toml"), text).expect("a file");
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
