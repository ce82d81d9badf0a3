//! Random studies are booked in a ledger, whose seals must equal the study and give its bills.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::ops::Range;
use std::path::Path;

use ledger::state::rules_version::NEWEST;
use ledger::{Body, Event, Outcome};
use loggen::Rng;
use phrases::{Says as _, phrase};
use serde_json::Value;
use study::{Certification, MeterValues, Results, SealFigures, Seals, Study};
use test_size::quick_or_full;

use crate::folder::{community, meters, study};
use crate::seals::common::{Cluster, script};

/// The first epoch of [`meters`], and the midnight after it.
pub const FIRST: u64 = 1_978_120;
const MIDNIGHT: u64 = FIRST + 56;
/// Long enough for the forecast `yesterday` to begin.
pub const LENGTH: u64 = 100;
const NAMES: [&str; 4] = ["A", "B", "C", "D"];

/// A ledger in memory, with its newest seals.
struct Ledger {
    cluster: Cluster,
    seals: BTreeMap<u64, Seals>,
}

/// Scripts have no spaces in ids.
fn word(value: &Value) -> String {
    value.as_str().expect("text").replace(' ', "~")
}

impl Ledger {
    fn act(&mut self, line: &str) {
        let envelopes = vec![self.cluster.envelope(script::parse(line).expect("an action"))];
        let applied = self.cluster.apply(Body::Envelopes { envelopes });
        let outcome = &applied.answers[0].outcome;
        assert!(!matches!(outcome, Outcome::Refused { .. }), "{line}: {outcome:?}");
        for event in &applied.events {
            let Event::Sealed(sealed) = event else { continue };
            let (seal, id) = (&sealed.seal, |id: &str| id.replace('~', " "));
            let contracts = seal.contracts.iter();
            let figures = SealFigures {
                net: seal.energy_in.get() - seal.energy_out.get(),
                co2: seal.co2_in.get() - seal.co2_out.get(),
                standing: seal.standing.expect("rules 2").get(),
                contracts: contracts
                    .map(|served| (id(served.contract.as_str()), served.total.expect("rules 2").get()))
                    .collect(),
            };
            self.seals
                .entry(seal.epoch.get())
                .or_default()
                .insert(id(seal.asset.as_str()), figures);
        }
    }

    fn asset(&mut self, asset: &Value) {
        let [id, from, to] = [
            &asset["assetId"],
            &asset["balancerule"]["from"],
            &asset["balancerule"]["to"],
        ]
        .map(word);
        self.act(&format!("rule {id} from={from} to={to}"));
    }

    fn contract(&mut self, terms: &Value) {
        let [id, owner, partner, delivery] =
            ["contractId", "assetId", "partnerId", "delivery"].map(|key| word(&terms[key]));
        let arrow = if terms["direction"] == "to" { "->" } else { "<-" };
        let mut line = format!(
            "contract {id} {owner}{arrow}{partner} {} {delivery}",
            terms["energy"]
        );
        for (name, key) in [
            ("prio", "priority"),
            ("price", "price"),
            ("from", "valid_from"),
            ("until", "valid_until"),
        ] {
            line.extend(terms.get(key).map(|value| format!(" {name}={value}")));
        }
        line.extend(
            terms["share"]
                .as_f64()
                .map(|share| format!(" share={}", (share * 1e6).round())),
        );
        self.act(&line);
    }

    fn seal(&mut self, totals: &[Value], epoch: u64, under: &str) {
        let row = |total: &Value| {
            format!(
                "{} {epoch} {} co2={}",
                word(&total["meterId"]),
                total["drawn"],
                total["co2eq"]
            )
        };
        self.act(&format!(
            "total {}",
            totals.iter().map(row).collect::<Vec<_>>().join(",")
        ));
        self.act(&format!("epoch {epoch} under={}", word(&under.into())));
    }
}

/// Does what `gridseal study --certify` does, and returns the seals that go with the results. The rules are
/// those in force, and those of the epochs, which may have been sealed before an adoption.
pub fn certify(
    [planned, sealed]: [u32; 2],
    study: &Study,
    epochs: Range<u64>,
    out: &Path,
) -> Result<BTreeMap<u64, Seals>, String> {
    study.write(out).expect("written");
    let mut plan = Certification::new(study, epochs.clone(), planned).expect("planned");
    let mut kept = BTreeMap::<u64, Seals>::new();
    let new_ledger = || Ledger {
        cluster: Cluster::with_rules(sealed),
        seals: BTreeMap::new(),
    };
    for index in 0..plan.groups().len() {
        // Three contracts of somebody else change the turns of sellers.
        let ages: Vec<u64> = (3..).take(plan.groups()[index].agreements().len()).collect();
        plan.adapt_to_ages(index, &ages).expect("adapted");
        let (group, mut ledger) = (&plan.groups()[index], new_ledger());
        (0..3).for_each(|number| ledger.act(&format!("contract other{number} x->y 5")));
        group
            .assets()
            .iter()
            .for_each(|asset| ledger.asset(&asset.params));
        for contract in group.agreements().iter().chain(&group.shared_contracts()) {
            ledger.contract(&contract.params);
        }
        for epoch in epochs.clone() {
            group
                .firm_deliveries(epoch)
                .iter()
                .for_each(|contract| ledger.contract(contract));
            ledger.seal(&group.totals(epoch), epoch, group.id());
            let seals = &ledger.seals[&epoch];
            if let Some(difference) = group.compare(epoch, seals).differences.pop() {
                return Err(difference);
            }
            let needed = group
                .sealed_assets()
                .into_iter()
                .map(|asset| (asset.clone(), seals[&asset].clone()));
            kept.entry(epoch).or_default().extend(needed);
        }
    }
    let (entry, mut ledger) = (plan.write(out, "cluster").expect("written"), new_ledger());
    let (asset, total) = entry.bookings();
    let (id, epoch) = entry.seal();
    ledger.asset(&asset.params);
    ledger.seal(&[total], epoch, &id);
    kept.entry(epoch)
        .or_default()
        .append(&mut ledger.seals.remove(&epoch).expect("sealed"));
    entry.finish().expect("written");
    Ok(kept)
}

pub fn verify(out: &Path, seals: &BTreeMap<u64, Seals>) -> Result<usize, String> {
    let results = Results::open(out)?;
    results.check_files()?;
    results.check_inputs(None)?;
    results.check_seals(seals)
}

/// Returns random terms, and the files that they may name.
pub fn draw(rng: &mut Rng, length: u64) -> (String, [(&'static str, String); 4]) {
    let maybe = |rng: &mut Rng, percent: u64, texts: &[&str]| match rng.chance(percent) {
        true => format!("{}\n", rng.pick(texts)),
        false => String::new(),
    };
    let mut tariff =
        "buy = { series = 'spot', plus = '9 ct' }\nsell = '6 ct'\ngrid = '11 ct'\ngrid_community = '4 ct'\n"
            .to_owned();
    for term in [
        "vat = '19 %'",
        "monthly = '9 EUR'\nmonthly_community = '2 EUR'",
        "imbalance_buy = '45 ct'\nimbalance_sell = '1 ct'",
    ] {
        tariff += &maybe(rng, 60, &[term]);
    }
    let mut text = maybe(
        rng,
        80,
        &["grid_co2 = '380 g/kWh'", "grid_co2 = { series = 'mix' }"],
    ) + &community(&[], &tariff);
    text += "[[tariff]]\nname = 'flat'\nbuy = '31 ct'\nsell = '8 ct'\n";
    for (name, column, unit) in [("spot", "price", "ct/kWh"), ("mix", "mix", "g/kWh")] {
        let _ = writeln!(
            text,
            "[[series]]\nname = '{name}'\npath = 'prices.csv'\ncolumn = '{column}'\nunit = '{unit}'"
        );
    }
    let terms = [
        "from = '2026-06-02'",
        "until = '2026-06-01'",
        "participation = '37 %'",
        "scale_production = '150 %'",
    ];
    let mut has_dates = false;
    for name in NAMES {
        let terms = maybe(rng, 15, &terms);
        let terms = terms + &maybe(rng, 25, &["tariff = 'flat'"]);
        has_dates |= terms.contains("2026");
        let _ = write!(text, "[[member]]\nname = '{name}'\n{terms}");
    }
    for _ in 0..rng.below(4) {
        let seller = usize::try_from(rng.below(4)).expect("few");
        let buyer = (seller + 1 + usize::try_from(rng.below(3)).expect("few")) % 4;
        let _ = writeln!(
            text,
            "[[ppa]]\nseller = '{}'\nbuyer = '{}'\nprice = '13 ct'\nat_most = '700 Wh'",
            NAMES[seller], NAMES[buyer]
        );
        text += &maybe(
            rng,
            60,
            &[
                "delivery = 'firm'\nvat = true",
                "delivery = 'as_available'\ngrid_community = '1 ct'",
                "delivery = 'cfd'\nindex = 'spot'",
            ],
        );
        text += &maybe(
            rng,
            35,
            &[
                "share = '30 %'",
                "valid_from = '2026-06-02'",
                "valid_until = '2026-06-01'",
            ],
        );
    }
    text += &maybe(
        rng,
        10,
        &["[random_ppa]\ncount = 2\nprice = '10 ct'\nprice_to = '15 ct'"],
    );
    if rng.chance(80) {
        let price = rng.pick(&[
            "12 ct",
            "mid-market",
            "supply-demand",
            "marginal",
            "bill-sharing",
            "bill-sharing-period",
        ]);
        let key = rng.pick(&[
            "'dynamic'",
            "'dynamic'\nfirst = [['B']]",
            "'fixed'\nshares = { A = '1/3', C = '45 %' }",
        ]);
        let _ = writeln!(
            text,
            "[sharing]\nprice = '{price}'\nkey = {key}\nvat = {}",
            rng.chance(30)
        );
    }
    if rng.chance(45) {
        let control = rng.pick(&[
            "'own-use'",
            "'own-bill'",
            "'community'",
            "'on-arrival'\ntrips = [{ from = '07:00', until = '09:00', energy = '1 kWh' }]",
        ]);
        let _ = writeln!(
            text,
            "[[battery]]\nname = 'b'\nmembers = ['A', 'D']\ncapacity = '4 kWh'\npower = '3 kW'\nefficiency = '93 %'\ncontrol = {control}"
        );
    }
    if rng.chance(50) {
        let _ = writeln!(
            text,
            "[market]\nkind = '{}'",
            rng.pick(&["uniform", "pay-as-bid"])
        );
        let orders = [
            "bids = { random = 7 }",
            "forecast = 'yesterday'",
            "bids = { file = 'bids.csv' }",
        ];
        text += &maybe(rng, 90, &orders[..if has_dates { 2 } else { 3 }]);
    } else if !has_dates {
        text += &maybe(rng, 50, &["[trades]\nfile = 'trades.csv'"]);
    }
    let mut amount = || (rng.below(3).min(1) * rng.below(1_500)).cast_signed();
    let values = NAMES.map(|_| (0..length).map(|_| (amount(), amount())).collect::<Vec<_>>());
    let members: Vec<(&str, &[(i64, i64)])> =
        NAMES.into_iter().zip(values.iter().map(Vec::as_slice)).collect();
    let (mut prices, mut bids) = (
        "start,price,mix\n".to_owned(),
        "epoch,member,side,energy_wh,price\n".to_owned(),
    );
    let mut trades = "epoch,seller,buyer,energy_wh,price,fee\n".to_owned();
    for epoch in FIRST..FIRST + length {
        for _ in 0..3 {
            let (pair, fee) = (rng.pick(&["A,B", "B,A", "B,C", "D,C"]), rng.pick(&["", "0.013"]));
            let _ = writeln!(
                trades,
                "{epoch},{pair},{},0.1{},{fee}",
                rng.below(700),
                rng.below(99)
            );
        }
        let start = jiff::Timestamp::from_second(epoch.cast_signed() * 900).expect("a time");
        let _ = writeln!(
            prices,
            "{start},{},{}",
            rng.below(30).cast_signed() - 4,
            rng.below(600)
        );
        for name in NAMES {
            let _ = writeln!(
                bids,
                "{epoch},{name},{},{},0.{}",
                rng.pick(&["bid", "offer"]),
                rng.below(900),
                10 + rng.below(9)
            );
        }
    }
    (
        with_timed_terms(rng, text),
        [
            ("m.csv", meters(&members)),
            ("prices.csv", prices),
            ("bids.csv", bids),
            ("trades.csv", trades),
        ],
    )
}

/// Lets some of the prices, the sharing key, VAT and fees change around the first midnight.
fn with_timed_terms(rng: &mut Rng, mut text: String) -> String {
    let sharing = [
        "{ from = '23:30', until = '00:15', price = { series = 'spot', times = '80 %' } }",
        "{ from = '2026-06-02', key = 'fixed', shares = { B = '70 %', C = '30 %' }, price = 'supply-demand' }",
        "{ until = '2026-06-01', key = 'dynamic', first = [['D', 'A']] }",
    ];
    let sharing = format!("[sharing]\nat = [{}]", rng.pick(&sharing));
    for (plain, timed) in [
        ("[sharing]", &*sharing),
        (
            "price = '13 ct'",
            "price = { series = 'spot', plus = '2 ct' }\nat = [{ days = 'tue', price = '9 ct' }]",
        ),
        (
            "grid = '11 ct'",
            "grid = '11 ct'\nat = [{ from = '2026-06-02', vat = '7 %', monthly = '5 EUR' }]",
        ),
    ] {
        if rng.chance(50) && !(plain == "[sharing]" && text.contains("bill-sharing-period")) {
            text = text.replacen(plain, timed, 1);
        }
    }
    text
}

/// Puts random terms behind a root that carries at most 500 Wh, with A and B on a lane that carries at most
/// 400 Wh.
pub fn with_lines(rng: &mut Rng, text: &str) -> String {
    let shared = format!("name = 'b'\nshared = {}\n", rng.chance(60));
    let [import, export, lane] = [2_000, 2_000, 1_600].map(|max| rng.between(4, max));
    format!(
        "{}[[line]]\nname = 'root'\nimport = '{import} W'\nexport = '{export} W'\nbatteries_first = {}\n\
         [[line]]\nname = 'lane'\nparent = 'root'\nmembers = ['A', 'B']\nimport = '{lane} W'\nexport = '{lane} W'\n",
        text.replace("name = 'b'\n", &shared),
        rng.chance(30)
    )
}

pub fn run(text: &str, files: &[(&str, String)]) -> (Study, tempfile::TempDir) {
    let files: Vec<(&str, &str)> = files.iter().map(|(name, text)| (*name, &**text)).collect();
    study(text, &files).unwrap_or_else(|error| panic!("{error}\n{text}"))
}

#[test]
fn any_terms_are_sealed_exactly_and_the_bills_follow_from_the_seals() {
    certify_random_terms(0..quick_or_full(2, 6), false);
}

#[test]
fn a_study_with_lines_is_certified_with_its_cut_values() {
    certify_random_terms(0..quick_or_full(2, 6), true);
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn any_terms_are_sealed_exactly_for_many_seeds() {
    let seeds = std::env::var("GRIDSEAL_SEEDS").map_or(40, |seeds| seeds.parse().expect("a number"));
    certify_random_terms(6..seeds, false);
    certify_random_terms(6..seeds, true);
}

fn certify_random_terms(seeds: std::ops::Range<u64>, has_lines: bool) {
    for seed in seeds {
        let (mut text, files) = draw(&mut Rng(seed), LENGTH);
        if has_lines {
            text = with_lines(&mut Rng(seed), &text);
        }
        if seed % 3 == 0 {
            // It changes how ties are broken.
            text += "[operation]\nfrom = '2026-06-01'";
        }
        let (study, folder) = run(&text, &files);
        let out = folder.path().join("results");
        let start = if text.says(phrase!("yesterday")) {
            FIRST + 94
        } else {
            MIDNIGHT - 3
        };
        for rules in [[NEWEST; 2], [2 + u32::from(seed % 2 == 0), 2]] {
            let bills = certify(rules, &study, start..start + 6, &out).and_then(|seals| verify(&out, &seals));
            assert_eq!(
                bills,
                Ok(4 * study.variants.len()),
                "seed {seed}, rules {rules:?}:\n{text}"
            );
        }
    }
}

/// Batteries, an auction and sharing, at prices from a file.
fn small_study() -> (Study, tempfile::TempDir) {
    let terms = "[[series]]\nname = 'spot'\npath = 'prices.csv'\ncolumn = 'price'\nunit = 'ct/kWh'\n\
                 [[battery]]\nname = 'b'\nmembers = ['A']\ncapacity = '1 kWh'\npower = '1 kW'\nefficiency = '93 %'\ncontrol = 'own-use'\n\
                 [market]\nkind = 'uniform'\nbids = { file = 'bids.csv' }\n[sharing]\nkey = 'dynamic'\nprice = 'mid-market'";
    let text = community(&NAMES, "buy = { series = 'spot', plus = '20 ct' }\nsell = '5 ct'") + terms;
    run(&text, &draw(&mut Rng(1), 4).1)
}

#[test]
fn changed_seals_and_files_are_noticed() {
    let (study, folder) = small_study();
    let out = folder.path().join("results");
    let seals = certify([NEWEST; 2], &study, study.values.epochs(), &out).expect("certified");
    assert_eq!(verify(&out, &seals), Ok(8));
    let with_seals = |change: &dyn Fn(&mut Seals)| {
        let mut seals = seals.clone();
        change(seals.get_mut(&(FIRST + 1)).expect("sealed"));
        verify(&out, &seals).expect_err("noticed")
    };
    let of = |seals: &Seals, end: &str| {
        seals
            .keys()
            .find(|asset| asset.ends_with(end))
            .expect("an asset")
            .clone()
    };
    let error = with_seals(&|seals| drop(seals.remove(&of(seals, "auction"))));
    assert!(error.says(phrase!("seals are missing: 1 of")), "{error}");
    let error = with_seals(&|seals| drop(seals.insert("stranger".to_owned(), SealFigures::default())));
    assert!(error.says(phrase!("does not belong")), "{error}");
    let error = with_seals(&|seals| seals.get_mut(&of(seals, "house")).expect("sealed").standing -= 1);
    assert!(
        error.says(phrase!("quarters.csv: line 7")) && error.says(phrase!("but the seals")),
        "{error}"
    );
    // It changes no bill.
    let error = with_seals(&|seals| seals.get_mut(&of(seals, "battery")).expect("sealed").net += 1);
    assert!(error.says(phrase!("other quantities")), "{error}");

    for name in [
        "members.parquet",
        "report.html",
        "used_series.csv",
        "used_terms.toml",
        "certified_orders.csv",
        "../prices.csv",
        "../bids.csv",
    ] {
        let (path, plain) = (out.join(name), name.trim_start_matches("../"));
        let before = std::fs::read(&path).expect("it is there");
        std::fs::write(&path, [&before[..], b"\n"].concat()).expect("written");
        let error = verify(&out, &seals).expect_err("noticed");
        assert!(error.says(phrase!("{plain} was changed", plain)), "{error}");
        std::fs::write(&path, before).expect("written");
    }
}

#[test]
fn a_wrong_bill_is_noticed_even_if_its_manifest_was_sealed() {
    let (mut study, folder) = small_study();
    let out = folder.path().join("results");
    study.variants[1].1.accounts[2].bill += 1;
    let seals = certify([NEWEST; 2], &study, study.values.epochs(), &out).expect("certified");
    let error = verify(&out, &seals).expect_err("noticed");
    assert!(error.says(phrase!("members.csv: line 8: `bill` is")), "{error}");
}

#[test]
fn damaged_files_cause_no_panic() {
    let (study, folder) = small_study();
    let (out, mut rng) = (folder.path().join("results"), Rng(7));
    let seals = certify([NEWEST; 2], &study, study.values.epochs(), &out).expect("certified");
    let mut refused = 0;
    for _ in 0..quick_or_full(40, 200) {
        let path = out.join(rng.pick(&[
            "manifest.json",
            "used_series.csv",
            "certified_orders.csv",
            "certified_bills.csv",
            "quarters.csv",
        ]));
        let before = std::fs::read_to_string(&path).expect("it is there");
        let digits: Vec<usize> = before
            .match_indices(|c: char| c.is_ascii_digit() || c == ',')
            .map(|(at, _)| at)
            .collect();
        let (mut damaged, at) = (before.clone(), rng.pick(&digits));
        damaged.replace_range(
            at..=at,
            rng.pick(&["", "7", "-1", ",", "\n", "99999999999", "9223372036854775807"]),
        );
        std::fs::write(&path, damaged).expect("written");
        // As if a dishonest cluster had sealed the damaged results.
        let checked = Results::open(&out).and_then(|results| {
            let mut seals = seals.clone();
            let first = seals.get_mut(&FIRST).expect("sealed");
            first.retain(|asset, _| !asset.starts_with("study manifest"));
            first.insert(
                format!("study manifest {}", results.digest()),
                SealFigures::default(),
            );
            results.check_seals(&seals)
        });
        refused += usize::from(checked.is_err());
        std::fs::write(&path, before).expect("written");
    }
    assert!(refused > quick_or_full(10, 50), "{refused}");
}

fn manifest(study: &Study) -> String {
    let out = tempfile::tempdir().expect("a folder");
    study.write(out.path()).expect("written");
    std::fs::read_to_string(out.path().join("manifest.json")).expect("the manifest")
}

#[test]
fn the_manifest_is_the_same_in_any_folder_and_lists_the_inputs() {
    let text = manifest(&small_study().0);
    assert_eq!(text, manifest(&small_study().0));
    let inputs = serde_json::from_str::<Value>(&text).expect("JSON")["inputs"].clone();
    let listed = |index: usize| {
        format!(
            "{} {}",
            word(&inputs[index]["kind"]),
            word(&inputs[index]["path"])
        )
    };
    assert_eq!(
        [0, 1, 2].map(listed),
        ["meters m.csv", "bids bids.csv", "series prices.csv"]
    );
}

#[test]
fn meter_values_have_one_digest_from_files_and_from_memory() {
    let text = community(&["A"], "buy = '30 ct'");
    let digest = |study: &Study| {
        serde_json::from_str::<Value>(&manifest(study)).expect("JSON")["meter_values_sha256"].clone()
    };
    let from_memory = |made: u32| {
        Study::compare(&text, MeterValues::new(FIRST, vec![vec![(5, 0), (1, made)]])).expect("it runs")
    };
    let (from_file, _folder) = run(&text, &[("m.csv", meters(&[("A", &[(5, 0), (1, 2)])]))]);
    assert_eq!(digest(&from_file), digest(&from_memory(2)));
    assert_ne!(digest(&from_file), digest(&from_memory(3)));
    // Computed with Python's `struct` and `hashlib`.
    assert_eq!(
        digest(&from_file),
        "ad85bbd6165ce73a921d4d0139a0082e705aae1783b48423bd0b838d38cb9da9"
    );
}

#[test]
fn trades_that_differ_from_the_seals_are_noticed() {
    let text = community(&NAMES, "buy = '30 ct'") + "[trades]\nfile = 'trades.csv'";
    let [(study, folder), (other, _)] = [1, 2].map(|seed| run(&text, &draw(&mut Rng(seed), 4).1));
    let out = folder.path().join("results");
    let seals = certify([NEWEST; 2], &study, study.values.epochs(), &out).expect("certified");
    assert_eq!(verify(&out, &seals), Ok(8));
    other.write(&out.join("other")).expect("written");
    std::fs::copy(
        out.join("other/used_trades.parquet"),
        out.join("used_trades.parquet"),
    )
    .expect("copied");
    assert!(
        verify(&out, &seals)
            .expect_err("noticed")
            .says(phrase!("used_trades.parquet was changed"))
    );
    let error = Results::open(&out)
        .and_then(|results| results.check_seals(&seals))
        .expect_err("noticed");
    assert!(error.says(phrase!("the trades give")), "{error}");
}

/// The folder has the manifest, the terms and the bills of a study that release 0.2.0 certified. Its terms
/// are refused today, and its last seller got every remainder.
#[test]
fn results_of_format_1_verify() {
    let old = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/format-1");
    let terms = std::fs::read_to_string(old.join("used_terms.toml")).expect("the terms");
    let roof = &[(0, 500); 3][..];
    let values = meters(&[("A", roof), ("B", roof), ("C", roof), ("D", &[(10, 0); 3])]);
    let (study, folder) = run(
        &format!("time_zone = 'UTC'\n{}", terms.replace("sharing = {}", "")),
        &[("m.csv", values)],
    );
    let mut seals = certify(
        [2, 2],
        &study,
        study.values.epochs(),
        &folder.path().join("results"),
    )
    .expect("certified");
    let (results, first) = (
        Results::open(&old).expect("a manifest"),
        seals.get_mut(&FIRST).expect("sealed"),
    );
    first.retain(|asset, _| !asset.starts_with("study manifest"));
    first.insert(
        format!("study manifest {}", results.digest()),
        SealFigures::default(),
    );
    assert_eq!(results.check_seals(&seals), Ok(12));
}
