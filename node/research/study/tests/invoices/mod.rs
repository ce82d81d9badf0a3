//! Operating a community gives the payments of its study.
//!
//! A random file goes through the planner into a ledger and is billed for three months. Between the runs,
//! values arrive late or are replaced, spot prices are revised, and the file is edited, also for billed
//! months.

mod generate;
mod planning;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::ops::Range;

use community::layout::{self, Ids, Reader};
use community::{Billed, Certificate, Head, Invoice, Month, Run, RunResult, SeriesSet, Stored as _, Terms};
use ed25519_dalek::Signer as _;
use ledger::model::record::{self, Record, Signatures};
use ledger::{Action, Digest, Outcome, Signature};
use loggen::Rng;
use loggen::cluster::{ADMIN, Cluster, genesis, key, node_key, public};
use study::{Operation, Study};
use tempfile::TempDir;

use crate::seals::common::script;
use generate::{Community, DAYS, EDITS, LONG_DAY, midnight};

/// Each month with its days.
const MONTHS: [(i8, Range<u64>); 3] = [(9, 0..2), (10, 2..33), (11, 33..DAYS)];

fn month(number: i8) -> Month {
    Month::new(2026, number).expect("a month")
}

fn time(epoch: u64) -> jiff::Timestamp {
    jiff::Timestamp::from_second(epoch.cast_signed() * 900).expect("a time")
}

fn cents(millionths: i64) -> i64 {
    (millionths.abs() + 5_000) / 10_000 * millionths.signum()
}

/// Returns the sum of a member's watt-hours bought and sold, and its cents for energy, for fees and in all.
fn sums(invoices: &[Invoice], member: &str) -> [i64; 5] {
    let mut sums = [0; 5];
    for invoice in invoices.iter().filter(|invoice| invoice.member == member) {
        let (energy, amounts) = (invoice.energy, invoice.amounts);
        let own = [
            energy.from_community,
            energy.to_community,
            amounts.energy,
            amounts.fees,
            invoice.total,
        ];
        sums = std::array::from_fn(|index| sums[index] + own[index]);
        for correction in &invoice.corrections {
            sums[0] += correction.from_community;
            sums[1] += correction.to_community;
        }
    }
    sums
}

struct Case {
    seed: u64,
    rng: Rng,
    community: Community,
    folder: TempDir,
    cluster: Cluster,
    ids: Ids,
    /// The epochs that have energy; few, to save time.
    epochs: BTreeSet<u64>,
    /// By meter and epoch: the watt-hours used and produced, as last booked.
    values: BTreeMap<(u64, u64), [u64; 2]>,
    /// By hour, in cents per MWh.
    spot: Vec<i64>,
    terms: Terms,
    series: SeriesSet,
    runs: Vec<record::Run>,
    invoices: Vec<Invoice>,
    /// What has happened, to show that the test covers it.
    seen: BTreeSet<String>,
}

impl Drop for Case {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!(
                "seed {}, after {} runs:\n{}",
                self.seed,
                self.runs.len(),
                self.community.text()
            );
        }
    }
}

impl Case {
    fn new(seed: u64) -> Self {
        let mut rng = Rng(seed);
        let mut epochs: BTreeSet<u64> = (midnight(LONG_DAY)..midnight(LONG_DAY + 1)).collect();
        for day in 0..DAYS {
            // Terms change at midnight, and meters at 11:30.
            epochs.extend([0, 45, 46, 95, rng.below(96)].map(|quarter| midnight(day) + quarter));
        }
        Self {
            seed,
            community: Community::new(&mut rng),
            spot: (0..=DAYS * 24)
                .map(|_| rng.below(25_000).cast_signed() - 4_000)
                .collect(),
            rng,
            folder: tempfile::tempdir().expect("a folder"),
            cluster: Cluster::with_rules(ledger::state::rules_version::NEWEST),
            ids: Ids::new("street").expect("an id"),
            epochs,
            values: BTreeMap::new(),
            terms: Terms::default(),
            series: SeriesSet::new(),
            runs: Vec::new(),
            invoices: Vec::new(),
            seen: BTreeSet::new(),
        }
    }

    fn act(&mut self, action: Action) {
        let envelope = self.cluster.signed(&key(ADMIN), action.clone());
        let outcome = self.cluster.submit(envelope);
        assert!(
            !matches!(outcome, Outcome::Refused { .. } | Outcome::Pending { .. }),
            "{action:?}: {outcome:?}"
        );
    }

    fn note(&mut self, what: &str, has_happened: bool) {
        self.seen.extend(has_happened.then(|| what.to_owned()));
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::write(self.folder.path().join(name), text).expect("written");
    }

    fn meters(&self) -> BTreeSet<u64> {
        let meters = self.community.members.iter().flat_map(|member| &member.meters);
        meters.map(|(id, _)| *id).collect()
    }

    fn edit(&mut self, days: &Range<u64>) {
        for _ in 0..3 {
            let (edit, from) = (self.rng.pick(&EDITS), self.rng.below(days.end));
            let is_made = self.community.edit(edit, from, &mut self.rng);
            self.note(&format!("{edit:?}"), is_made && days.start > 0);
            self.note(&format!("backdated {edit:?}"), is_made && from < days.start);
        }
        if self.rng.chance(50) {
            let hour = self.rng.below(days.end) * 24;
            self.spot[hour as usize] += 5_000;
            self.note("revised spot price", hour < days.start * 24);
        }
    }

    fn apply(&mut self) {
        let mut prices = "start,price\n".to_owned();
        for (epoch, price) in (midnight(0)..).step_by(4).zip(&self.spot) {
            let _ = writeln!(prices, "{},{:.2}", time(epoch), *price as f64 / 100.0);
        }
        self.write("p.csv", &prices);
        self.write("community.toml", &self.community.text());
        let operation =
            Operation::read(&self.folder.path().join("community.toml"), None).expect("a valid file");
        self.series = operation.series().expect("valid prices");
        self.terms = Terms::from_bytes(&operation.terms.to_bytes()).expect("canonical bytes");
        let plan = |case: &Self| {
            layout::actions(&case.cluster.ledger, &case.ids, &case.terms, &case.series).expect("a plan")
        };
        for action in plan(self) {
            self.act(action);
        }
        assert_eq!(plan(self), [], "a second apply does nothing");
        layout::check(&self.cluster.ledger, &self.ids, &self.terms).expect("the ledger matches the terms");
    }

    /// Books most of the values that are outstanding by the end of these days, replaces some, and seals.
    fn import(&mut self, days: &Range<u64>) {
        let epochs: Vec<u64> = self.epochs.range(..midnight(days.end)).copied().collect();
        let (billed_until, mut totals) = (midnight(days.start), Vec::new());
        for meter in self.meters() {
            let asset = self.ids.meter(&format!("z{meter}")).expect("an id");
            for &epoch in &epochs {
                let is_booked = self.values.contains_key(&(meter, epoch));
                if !self.rng.chance(if is_booked { 3 } else { 90 }) {
                    continue;
                }
                self.note(
                    if is_booked { "replaced value" } else { "late value" },
                    epoch < billed_until,
                );
                let [used, made] = [70, 40].map(|percent| match self.rng.chance(percent) {
                    // Equal values make ties in rounding.
                    true if self.rng.chance(40) => 1_001,
                    true => self.rng.below(4_000),
                    false => 0,
                });
                self.values.insert((meter, epoch), [used, made]);
                totals.push(format!(
                    "{asset} {epoch} {used} label=used, {asset} {epoch} -{made} label=made"
                ));
            }
        }
        let bookings = totals
            .chunks(400)
            .map(|totals| format!("total {}", totals.join(", ")));
        for line in bookings.chain(epochs.iter().map(|epoch| format!("epoch {epoch}"))) {
            self.act(script::parse(&line).expect("an action"));
        }
    }

    /// Computes the run for the last of these months.
    fn compute(&self, months: Range<i8>, billed: &Billed) -> RunResult {
        let ledger = &self.cluster.ledger;
        let previous = self.runs.last().map_or(Digest::ZERO, record::Run::digest);
        let (community, number) = (self.ids.community().to_string(), self.runs.len() as u32 + 1);
        let head = Head::new(
            ledger.cluster(),
            community,
            number,
            previous,
            month(months.end - 1),
            self.cluster.index,
        );
        let mut run = Run::new(head, billed, Digest([9; 32])).expect("the next month");
        let reader = Reader::new(ledger, &self.ids, &self.terms).expect("a layout");
        for number in months {
            run.add_month(month(number), &self.terms, &self.series, |epoch, quantities| {
                reader.read_resident(ledger, epoch, quantities).map(|()| true)
            })
            .expect("a billable month");
        }
        run.finish().expect("invoices")
    }

    /// Signs a run, and records it in the ledger.
    fn record(&mut self, result: &RunResult) -> Certificate {
        let (head, asset) = (&result.head, self.ids.community());
        let epochs = self.terms.epochs(head.month);
        let period = [epochs.start, epochs.end - 1].map(|epoch| ledger::Epoch::new(epoch).expect("an epoch"));
        let run = record::Run::after(
            self.runs.last(),
            period.into(),
            head.block,
            head.digest(),
            result.changes.to_bytes(),
        );
        let message = run.header().signed_bytes(head.cluster, &asset);
        let signatures = Signatures::from(
            [1, 3]
                .map(node_key)
                .map(|key| (public(&key), Signature(key.sign(&message).to_bytes()))),
        );
        let certificate = Certificate::new(run.header(), signatures.clone(), &self.cluster.ledger.links());
        self.runs.push(run.clone());
        self.act(Action::Record {
            asset,
            record: Record::Run {
                run: run.into(),
                signatures,
            },
        });
        certificate
    }

    fn bill(&mut self, number: i8) {
        let mut billed = Billed::default();
        for run in &self.runs {
            billed
                .add(&Billed::from_bytes(&run.content).expect("canonical bytes"))
                .expect("the next run");
        }
        let result = self.compute(9..number + 1, &billed);
        let certificate = self.record(&result);
        let total: i64 = result.invoices.iter().map(|invoice| invoice.total).sum();
        assert_eq!(total + result.account.total, 0);
        assert!(
            result.account.rounding.unsigned_abs() <= 2 * result.invoices.len() as u64,
            "{:?}",
            result.account
        );
        self.note("rounding", result.account.rounding != 0);
        for invoice in &result.invoices {
            let proof = result.proof(&invoice.member, &certificate).expect("a proof");
            assert_eq!(proof.verify(&genesis(3)), Ok([1, 3].into()));
            self.seen
                .extend(invoice.lines.iter().map(|line| format!("{:?}", line.item)));
            self.note("VAT", invoice.amounts.vat != 0);
            self.note("former member", invoice.days.is_empty() && invoice.total != 0);
            self.note("correction two runs back", invoice.corrections.len() == 2);
        }
        self.invoices.extend(result.invoices);
    }

    fn study(&self) -> Study {
        let meters = self.meters();
        let mut text = "meter,start,consumption (Wh),production (Wh)\n".to_owned();
        for epoch in midnight(0)..midnight(DAYS) {
            let start = time(epoch).to_string();
            for meter in &meters {
                let [used, made] = self.values.get(&(*meter, epoch)).unwrap_or(&[0, 0]);
                let _ = writeln!(text, "z{meter},{start},{used},{made}");
            }
        }
        self.write("m.csv", &text);
        Study::run(&self.folder.path().join("community.toml")).expect("a study")
    }

    fn compare(&self) {
        // The invoices if the final data had been known from the start.
        let (mut billed, mut punctual) = (Billed::default(), Vec::new());
        for (number, _) in MONTHS {
            let result = self.compute(number..number + 1, &billed);
            billed.add(&result.changes).expect("the next run");
            punctual.extend(result.invoices);
        }
        for Invoice { member, .. } in self.invoices.iter().chain(&punctual) {
            assert_eq!(sums(&self.invoices, member), sums(&punctual, member), "{member}");
        }
        let study = self.study();
        let outcome = &study.variants[1].1;
        for ((member, account), saving) in self
            .terms
            .members
            .iter()
            .zip(&outcome.accounts)
            .zip(study.savings(outcome))
        {
            let id = &member.id;
            let expected = [
                account.bought,
                account.sold,
                cents(account.paid - account.received),
            ];
            assert_eq!(sums(&self.invoices, id)[..3], expected, "{id}");
            // The saving includes VAT and fees, and is rounded in each of the three months.
            let own = punctual.iter().filter(|invoice| invoice.member == *id);
            let saved: i64 = own.map(|invoice| invoice.saving * 10_000).sum();
            assert!(
                (saved - saving).abs() <= 15_000,
                "{id} saved {saved}, but {saving} in the study"
            );
        }
    }

    /// If the supplier and the grid are free, a study's bill is all that flows within the community.
    fn compare_totals(&mut self) {
        let Some(text) = self.community.without_supplier() else {
            return;
        };
        self.write("community.toml", &text);
        for (member, account) in self
            .terms
            .members
            .iter()
            .zip(&self.study().variants[1].1.accounts)
        {
            assert_eq!(
                sums(&self.invoices, &member.id)[4],
                cents(account.bill),
                "{}",
                member.id
            );
        }
        self.note("totals compared", true);
    }
}

/// Returns what has happened.
fn operate(seed: u64) -> BTreeSet<String> {
    let mut case = Case::new(seed);
    for (number, days) in MONTHS {
        case.cluster.now = midnight(days.start + 31) * 900_000;
        case.edit(&days);
        case.apply();
        case.import(&days);
        case.bill(number);
    }
    case.compare();
    case.compare_totals();
    case.seen.clone()
}

fn check(seeds: Range<u64>) {
    let (mut counts, mut failed) = (BTreeMap::<String, u64>::new(), Vec::new());
    for seed in seeds.clone() {
        let seen = std::panic::catch_unwind(|| operate(seed)).inspect_err(|_| failed.push(seed));
        for what in seen.unwrap_or_default() {
            *counts.entry(what).or_default() += 1;
        }
    }
    assert!(failed.is_empty(), "these seeds failed: {failed:?}");
    let others = "late value, replaced value, revised spot price, backdated Move, backdated DatePrice, correction two runs back, \
                  totals compared, former member, rounding, VAT, MonthlyFee, SharedBought, AgreementBought, DifferenceBought";
    let edits = EDITS.iter().map(|edit| format!("{edit:?}"));
    for what in edits.chain(others.split(", ").map(str::to_owned)) {
        let needed = (seeds.end - seeds.start).div_ceil(20);
        assert!(
            counts.get(&what) >= Some(&needed),
            "too few cases have {what:?}: {counts:?}"
        );
    }
}

#[test]
fn invoices_add_up_to_the_studys_payments_on_the_final_data() {
    // One community is too few to contain every kind of change.
    if test_size::is_full() {
        check(0..10);
    } else {
        operate(0);
    }
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn invoices_add_up_in_many_communities() {
    check(10..70);
}
