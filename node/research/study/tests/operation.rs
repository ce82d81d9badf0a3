//! A community file, read for operation.

use std::path::Path;

use loggen::Rng;
use phrases::{Says as _, phrase};
use study::{Operation, Source};
use test_size::quick_or_full;

use crate::dated::{MOVE, SERIES, prices};
use crate::folder;
use crate::terms::{PPA, community, meters};

const OPERATION: &str = "\n[operation]\nfrom = '2025-06-06'\n";
/// The first epoch of 6 June 2025 in Berlin.
const FRIDAY: u64 = 1_943_512;
const SATURDAY: u64 = FRIDAY + 96;

fn read(text: &str, variant: Option<&str>) -> Result<Operation, String> {
    let source = Source {
        text: text.to_owned(),
        file: "c.toml".into(),
        ..Source::default()
    };
    Operation::of(&source, variant).map_err(|error| error.to_string())
}

#[test]
fn the_example_is_read_strictly_and_has_every_value_that_it_bills() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("example");
    let operation = Operation::read(&folder.join("community.toml"), None).expect("read");
    assert!(operation.warnings.is_empty(), "{:?}", operation.warnings);
    let (path, listed) = operation
        .meter_files_by_entry()
        .expect("found")
        .concat()
        .remove(0);
    for layout in [
        listed,
        operation
            .layout_for(&folder.join("../example/street.csv"))
            .expect("found"),
    ] {
        assert!(layout.strict);
        let report = layout
            .read(
                "street.csv",
                std::fs::File::open(&path).expect("opened"),
                &mut |_| (),
            )
            .expect("read");
        let meters = || operation.terms.members.iter().flat_map(|member| &member.meters);
        assert!(
            report
                .covered
                .meters()
                .map(|id| &**id)
                .eq(meters().map(|meter| &*meter.id))
        );
        assert!(meters().all(|meter| report.covered.gaps(&meter.id, &meter.span).is_empty()));
    }
}

#[test]
fn the_examples_layout_is_named_if_it_does_not_fit_other_files() {
    folder::refused(
        study::EXAMPLE[0].1,
        &[("street.csv", &meters())],
        &[phrase!("correct the layout, or remove it")],
    );
}

#[test]
fn dates_become_epochs_and_names_stay_out_of_the_terms() {
    let ppa = PPA.replace("Ann", "Cleo");
    let text = community(
        "",
        &format!("{MOVE}\naddress = 'Flat 2'"),
        &format!("{ppa}{ppa}{OPERATION}"),
    );
    assert!(read(&text, None).expect("read").warnings[0].says_last(phrase!("can't erase: Cleo")));
    let operation = read(
        &text.replace(
            "address",
            "id = 'm4'\niban = 'GB82 WEST 1234 5698 7654 32'\naddress",
        ),
        None,
    )
    .expect("read");
    let terms = &operation.terms;
    assert_eq!(terms.members[2].meters[0].span, FRIDAY..SATURDAY);
    assert_eq!(terms.members[3].meters[0].span, SATURDAY..u64::MAX);
    assert_eq!(terms.agreements[0].span, SATURDAY..u64::MAX);
    assert_eq!(
        [&terms.agreements[0].id, &terms.agreements[1].id],
        ["Roof to m4", "Roof to m4 2"]
    );
    assert_eq!(operation.members[3].address.as_deref(), Some("Flat 2"));
    assert!(
        ["Cleo", "Flat", "GB82"]
            .iter()
            .all(|word| !format!("{terms:?}").contains(word))
    );
    assert!(operation.warnings.is_empty(), "{:?}", operation.warnings);

    let unmetered = community("", "meters = [{ id = 'Ben', until = '2025-06-30' }]", OPERATION);
    assert!(
        read(&unmetered, None).expect("read").warnings[0].says_last(phrase!("no meter: Ben on 2025-07-01"))
    );
}

#[test]
fn dated_edits_leave_earlier_months_unchanged() {
    let before = read(&community("", "", OPERATION), None).expect("read").terms;
    let joins = "[[member]]\nname = 'Cleo'\nfrom = '2025-08-01'";
    for (tariff, ben, rest) in [
        (
            "at = [{ from = '2025-08-01', monthly_community = '2 EUR' }]",
            "",
            "",
        ),
        ("at = [{ from = '2025-08-01', vat = '20 %' }]", "", ""),
        ("", joins, ""),
        (
            "",
            "meters = [{ id = 'Ben', until = '2025-07-31' }, { id = 'New', from = '2025-08-01' }]",
            "",
        ),
        ("", "", "at = [{ from = '2025-08-31', price = 'marginal' }]"),
        (
            "",
            "",
            "at = [{ from = '2025-08-01', key = 'fixed', shares = { Ann = '1/3' } }]",
        ),
    ] {
        let after = read(&(community(tariff, ben, rest) + OPERATION), None)
            .expect("read")
            .terms;
        let month = after.first_difference(&before, "2026-01".parse().expect("a month"));
        assert_eq!(month, "2025-08".parse().ok(), "{tariff}{ben}{rest}");
    }
}

#[test]
fn a_series_has_no_price_where_its_files_have_none() {
    let text = community("", "", &format!("{SERIES}{OPERATION}")).replace("'15 ct'", "{ series = 'spot' }");
    let (meters, days) = (meters(), [5, 6, 7, 9].map(prices));
    let names = [
        "m.csv",
        "prices/5.csv",
        "prices/6.csv",
        "prices/7.csv",
        "prices/9.csv",
    ];
    let files: Vec<_> = names
        .into_iter()
        .zip([&meters].into_iter().chain(&days).map(String::as_str))
        .collect();
    let (_, folder) = folder::study(&text, &files).expect("it runs");
    let operation = Operation::read(&folder.path().join("community.toml"), None).expect("read");
    let series = operation.series().expect("read");
    let at_noon = [0, 1, 2, 3, 4].map(|day| series["spot"].at(FRIDAY + day * 96 + 48));
    assert_eq!(at_noon, [Some(10_000), Some(10_000), None, Some(10_000), None]);
    assert_eq!(series["spot"].first, FRIDAY);
    let schedule = operation.terms.sharing.expect("shared").price;
    assert!(
        matches!(schedule.entries[..], [(_, ::community::Rate::Series { .. })]),
        "{schedule:?}"
    );
}

#[test]
fn what_a_cluster_cannot_operate_is_refused_with_its_line() {
    let battery = "[[battery]]\nname = 'b'\nmembers = ['Ann']\ncapacity = '2 kWh'\npower = '2 kW'\nefficiency = '90 %'\ncontrol = 'own-use'";
    let with = |ben: &str, rest: &str| community("", ben, rest) + OPERATION;
    let plain = with("", "");
    for (text, words) in [
        (
            with("", battery),
            phrase!("line 21: only a study can have `battery`"),
        ),
        (
            with("", "[market]\nkind = 'uniform'"),
            phrase!(
                "line 21: only a study can have `market`: a community's invoices can't include a market's trades"
            ),
        ),
        (
            with("", "[trades]\nfile = 't.csv'"),
            phrase!("line 21: only a study can have `trades`"),
        ),
        (
            with("", "[random_ppa]\ncount = 1\nprice = '1 ct'"),
            phrase!("line 21: only a study can have `random_ppa`"),
        ),
        (
            with("", "[sweep]\n'sharing.price' = ['1 ct']"),
            phrase!("line 21: only a study can have `sweep`"),
        ),
        (
            with("", &format!("{PPA}share = '1/2'")),
            phrase!("line 25: only a study can have `share`"),
        ),
        (
            with("participation = '50 %'", ""),
            phrase!("line 17: only a study can have `participation`"),
        ),
        (
            with("scale_production = 2", ""),
            phrase!("line 17: only a study can have `scale_production`"),
        ),
        (
            plain.replace("15 ct", "bill-sharing-period"),
            phrase!("line 20: only a study can have `bill-sharing-period`"),
        ),
        (
            with("id = ' Ann'", ""),
            phrase!("line 17: the id \"Ann\" is used twice"),
        ),
        (
            plain.replace("Ben", "Flat 2/3"),
            phrase!("line 15: \"Flat 2/3\" can't be an id"),
        ),
        (
            with("iban = 'GB82 WEST 1234 5698 7654 23'", ""),
            phrase!("line 17: \"GB82 WEST 1234 5698 7654 23\" is not a valid IBAN"),
        ),
        (
            with("iban = 'DE5137040044053201300'", ""),
            phrase!("line 17: \"DE5137040044053201300\" is not a valid IBAN: it has 21 characters"),
        ),
        (
            plain.replace("time_zone", "# time_zone"),
            phrase!("line 1: months are billed in local time"),
        ),
        (
            plain.replace("Berlin", "Bonn"),
            phrase!("line 2: unknown time zone"),
        ),
        (plain.replace("2025", "1025"), phrase!("line 23: `from` must be")),
        (
            plain.clone() + "until = '2025-01-01'",
            phrase!("line 24: the last day"),
        ),
        (
            plain.clone() + "variant = 'v'",
            phrase!("line 24: unknown variant \"v\""),
        ),
        (community("", "", ""), phrase!("the first day to bill is missing")),
    ] {
        let error = read(&text, None).expect_err(words);
        assert!(
            error
                .strip_prefix("c.toml: ")
                .is_some_and(|error| error.says_first(words)),
            "{words}: {error}"
        );
    }
}

#[test]
fn only_the_chosen_variant_must_be_operable() {
    let variants = "[[variant]]\nname = 'auction'\nmarket.kind = 'uniform'\n[[variant]]\nname = 'cheap'\nsharing.price = '1 ct'";
    let text = community("", "", variants) + OPERATION + "variant = 'cheap'";
    let price =
        |variant| read(&text, variant).map(|operation| operation.terms.sharing.expect("shared").price);
    assert_eq!(price(None), Ok(::community::Schedule::fixed(10_000)));
    assert_eq!(
        price(Some("as agreed")),
        Ok(::community::Schedule::fixed(150_000))
    );
    let error = price(Some("auction")).expect_err("refused");
    assert!(
        error.says_first(phrase!("c.toml: line 23: auction: only a study")),
        "{error}"
    );
}

#[test]
fn any_value_in_any_place_is_read_or_refused() {
    let rest = format!(
        "at = [{{ from = '2025-07-01', until = '2025-08-01', key = 'fixed', shares.Ann = '1/2' }}]\n{PPA}{OPERATION}until = '2026-01-01'"
    );
    let ben = format!(
        "id = 'b'\nmeters = [{{ id = 'Ben', from = '2025-01-01 10:00', until = '2025-09-01' }}]\n{MOVE}"
    );
    let text = community("", &ben, &rest);
    let values = [
        "",
        "é",
        "Ann",
        "0000-01-01",
        "-999-01-01",
        "1970-01-01",
        "9998-12-31 23:45",
        "9999-12-31",
        "2025-03-30 02:30",
        "24:00",
        "999999999 EUR",
    ];
    let (mut rng, mut accepted) = (Rng(1), 0);
    for _ in 0..quick_or_full(200, 1_000) {
        let mut parts: Vec<&str> = text.split('\'').collect();
        let quoted = rng.below(parts.len() as u64 / 2) as usize;
        parts[2 * quoted + 1] = values[rng.below(values.len() as u64) as usize];
        match read(&parts.join("'"), None) {
            Ok(_) => accepted += 1,
            Err(error) => assert!(error.starts_with("c.toml: "), "{error}"),
        }
    }
    assert!(quick_or_full(20..180, 100..900).contains(&accepted), "{accepted}");
}

#[test]
fn a_price_far_above_the_suppliers_gets_a_warning() {
    for (price, warns) in [("15 ct", false), ("15 EUR", true)] {
        let text = format!(
            "name = 'c'\ntime_zone = 'UTC'\nfiles = []\ntariff = [{{ name = 't', buy = '30 ct', sell = '6 ct' }}]\n\
             member = [{{ name = 'a' }}, {{ name = 'b' }}]\nppa = [{{ seller = 'a', buyer = 'b', price = '{price}' }}]\n\
             sharing = {{ key = 'dynamic', price = '{price}' }}{OPERATION}"
        );
        let warnings = read(&text, None).expect("read").warnings.concat();
        assert_eq!(
            warnings.says(phrase!("supplier's: a to b, [sharing]")),
            warns,
            "{warnings}"
        );
    }
}
