//! What stops a study besides missing values, and what looks similar but passes.

use phrases::{Says as _, phrase};
use serde_json::{Value, json};
use study::{Error, Source, Study, Supplied};
use tempfile::TempDir;

use crate::folder::{community, meters};

const PPA: &str = "[[ppa]]\nseller = 'a'\nbuyer = 'b'\n";
const TRADES: &str = "[trades]\nfile = 't.csv'";
const BIDS: &str = "[market]\nkind = 'uniform'\nbids = { file = 't.csv' }";
/// Terms and a table in which `#` is a price that members pay.
const PAID_PRICES: [(&str, &str); 5] = [
    (TRADES, "time,seller,buyer,energy_wh,price\n@,a,b,100,#"),
    (TRADES, "time,seller,buyer,energy_wh,price,fee\n@,a,b,100,0.1,#"),
    ("[[ppa]]\nseller = 'a'\nbuyer = 'b'\nprice = '# EUR'", ""),
    ("[sharing]\nkey = 'dynamic'\nprice = '# EUR'", ""),
    (
        "[sharing]\nkey = 'dynamic'\nprice = '9 ct'\nat = [{ from = '10:00', until = '11:00', price = '# EUR' }]",
        "",
    ),
];

/// A community file with its other files.
struct Case {
    source: Source,
    folder: TempDir,
}

impl Case {
    fn new(text: String, files: &[(&str, &str)]) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        for (name, content) in files {
            std::fs::write(folder.path().join(name), content).expect("written");
        }
        let source = Source {
            text,
            folder: folder.path().to_owned(),
            ..Source::default()
        };
        Self { source, folder }
    }

    /// In one quarter-hour, which is `@` in `table`, a has the 100 Wh that b needs.
    fn pair(terms: &str, table: &str) -> Self {
        let values = meters(&[("a", &[(0, 100)]), ("b", &[(100, 0)])]);
        let table = table.replace('@', "2026-06-01T10:00Z");
        let text = community(&["a", "b"], "buy = '30 ct'\nsell = '6 ct'") + terms;
        Self::new(text, &[("m.csv", &values), ("t.csv", &table)])
    }

    /// Asserts that this cause alone stops the study, and that the results name it once it is accepted.
    /// Returns its facts.
    #[track_caller]
    fn stops(&self, name: &str) -> Value {
        let Err(Error::Causes(open)) = self.source.run(|_, _| Ok(())) else {
            panic!("{name} doesn't stop {}", self.source.text);
        };
        assert_eq!(Vec::from_iter(open.iter().map(|report| &report.name)), [name]);

        let supplied = Supplied {
            accept: vec![name.to_owned()],
            ..Supplied::default()
        };
        let prepared = self.source.prepare(&supplied).expect("accepted");
        let study = prepared.run(|_, _| Ok(())).expect("accepted");
        assert_eq!(study.values.accepted, open);
        assert!(study.values.warnings().concat().contains(name));

        let out = self.folder.path().join("out");
        study.write(&out).expect("written");
        for file in ["manifest.json", "report.html"] {
            let text = std::fs::read_to_string(out.join(file)).expect(file);
            assert!(text.contains(name), "{file}");
        }
        json!(open[0].facts)
    }

    #[track_caller]
    fn passes(&self) -> Study {
        let study = self.source.run(|_, _| Ok(())).expect(&self.source.text);
        assert_eq!(study.values.accepted, []);
        study
    }
}

/// Three days of hourly values.
fn hours(heading: &str) -> String {
    let rows = (0..72).map(|hour| format!("{},300\n", 1_748_736_000 + hour * 3_600));
    format!("start,{heading} (Wh)\n{}", String::from_iter(rows))
}

fn home_and_roof(layout: &str, roof: &str) -> Case {
    let text = format!(
        "name = 't'\ntime_zone = 'UTC'\ntariff = [{{ name = 't', buy = '30 ct' }}]\n\
         files = [{{ path = 'home.csv' }}, {{ path = 'roof.csv'{layout} }}]\n\
         member = [{{ name = 'Anna', meters = ['home'] }}, {{ name = 'Ben', meters = ['roof'] }}]"
    );
    Case::new(text, &[("home.csv", &hours("consumption")), ("roof.csv", roof)])
}

#[test]
fn values_that_were_spread_over_days_stop_a_study() {
    let layout = ", layout = { time_format = '%F', stamp = 'start', counter = false }";
    let roof = "Date,Yield (kWh)\n2025-06-01,21.6\n2025-06-02,0\n2025-06-03,9.5\n";

    let facts = home_and_roof(layout, roof).stops("spread-values");
    assert_eq!(facts, json!({"days": {"Ben": 2}}));
}

/// The hourly readings of a roof's counter over three days, without those of these hours.
fn roof_counter(gap: std::ops::Range<u64>) -> String {
    let count = |hour: u64| 900_000 + 2_000 * (hour / 24 * 10 + (hour % 24).clamp(7, 17) - 7);
    let hours = (0..=72).filter(|hour| !gap.contains(hour));
    let rows = hours.map(|hour| format!("{},{}\n", 1_748_736_000 + hour * 3_600, count(hour)));
    format!("time,production (Wh)\n{}", String::from_iter(rows))
}

#[test]
fn a_counters_gap_stops_a_study_if_it_reaches_into_the_night() {
    let layout = ", layout = { counter = true }";

    let facts = home_and_roof(layout, &roof_counter(14..33)).stops("spread-values");
    assert_eq!(facts, json!({"days": {"Ben": 1}}));

    home_and_roof(layout, &roof_counter(33..39)).passes();
}

#[test]
fn an_impossible_value_stops_a_study_and_a_large_plant_passes() {
    let roof = hours("production");
    let layout = ", layout = { counter = false }";

    let facts = home_and_roof(layout, &roof.replacen(",300", ",4294967000", 1)).stops("impossible-value");
    assert_eq!(json!([facts["of"], facts["values"]]), json!(["Ben", 4]));

    home_and_roof(
        layout,
        &roof.replace(",300", ",300000").replacen(",300000", ",300", 9),
    )
    .passes();
}

#[test]
fn hourly_values_pass() {
    home_and_roof("", &hours("production")).passes();
}

#[test]
fn a_point_that_may_separate_thousands_stops_a_study() {
    Case::pair(&format!("{PPA}price = '12 ct'\nat_most = '1.500 kWh'"), "").stops("ambiguous-number");
}

#[test]
fn plain_fractions_pass() {
    for cap in ["1.5 kWh", "1.50 kWh", "1.125 kWh", "0.500 kWh", "1500 kWh"] {
        Case::pair(&format!("{PPA}price = '0.120 EUR'\nat_most = '{cap}'"), "").passes();
    }
}

#[test]
fn cents_written_as_the_currency_stop_a_study() {
    for (terms, table) in PAID_PRICES {
        let case = Case::pair(&terms.replace('#', "15"), &table.replace('#', "15"));
        assert_eq!(case.stops("suspect-price")["price"], 15_000_000, "{terms}");
    }

    let unrelated_sweep = format!("{PPA}price = '12 EUR'\n[sweep]\n'tariff.sell' = ['5 ct', '7 ct']");
    Case::pair(&unrelated_sweep, "").stops("suspect-price");

    let market = Case::pair(&format!("{PPA}price = '12 EUR'\n[market]\nkind = 'uniform'"), "");
    let opened = market.source.open_market(&Supplied::default(), None);
    assert!(matches!(opened, Err(Error::Causes(_))));
}

#[test]
fn dear_prices_high_bids_and_the_far_end_of_a_sweep_pass() {
    for (terms, table) in PAID_PRICES {
        Case::pair(&terms.replace('#', "1.5"), &table.replace('#', "1.5")).passes();
    }

    let sweep = format!("{PPA}price = '12 ct'\n[sweep]\n'ppa.price' = ['12 ct', '15 EUR']");
    let price = 15;
    let bid = "time,member,side,energy_wh,price\n@,b,bid,100,15";
    for case in [Case::pair(&sweep, ""), Case::pair(BIDS, bid)] {
        let warnings = case.passes().assess().expect("assessed").warnings().concat();
        assert!(warnings.says(phrase!("reaches {price} ", price)), "{warnings}");
    }
}

#[test]
fn a_variant_with_a_cheap_supplier_makes_no_price_suspect() {
    let variant =
        "[[variant]]\nname = 'cheap'\ntariff = [{ name = 'standard', buy = '2 ct', sell = '1 ct' }]";
    Case::pair(&format!("{PPA}price = '12 ct'\n{variant}"), "").passes();
}

/// A study that has the trades which its mechanism made.
fn saved() -> Case {
    let case = Case::pair("[trades]\nmechanism = 'all'", "");
    let supplied = Supplied {
        mechanisms: vec!["all".to_owned()],
        ..Supplied::default()
    };
    let mut prepared = case.source.prepare(&supplied).expect("read");
    let traded = prepared.run_mechanisms(|round| {
        round.trade("a", "b", 100.0, 0.15, None).expect("a trade");
        Ok::<_, Error>(())
    });
    traded.expect("traded");

    let out = case.folder.path().join("first");
    let study = prepared.run(|_, _| Ok(())).expect("it runs");
    study.write(&out).expect("written");
    let name = "used_trades.parquet";
    std::fs::copy(out.join(name), case.folder.path().join(name)).expect("copied");
    case
}

#[test]
fn trades_that_were_saved_for_other_prices_stop_a_study() {
    let mut case = saved();
    case.source.text = case.source.text.replace("30 ct", "31 ct");

    assert_eq!(case.stops("stale-trades"), json!({"variants": ["as agreed"]}));
}

#[test]
fn saved_trades_pass_after_a_change_that_the_mechanism_does_not_see() {
    let mut case = saved();
    case.source.text += "\n[sharing]\nkey = 'dynamic'\nprice = '9 ct'";

    case.passes();
}
