//! Studies beyond the stated limits are refused before they take memory.

use phrases::{Says as _, phrase};
use study::{MeterValues, Study};

use crate::folder::{community, meters, refused};

fn two(rest: &str) -> String {
    community(&["A", "B"], "buy = '24 ct'") + "[sharing]\nkey = 'dynamic'\nprice = '12 ct'\n" + rest
}

#[test]
fn a_sweep_has_at_most_a_thousand_variants() {
    let million = "[random_ppa]\ncount = 1\nprice = '10 ct'\n[sweep]\n\
                   'sharing.price' = { from = 1, to = 1000, unit = 'ct' }\n'random_ppa.seed' = { from = 1, to = 1000 }";
    refused(
        &two(million),
        &[],
        &[phrase!("1000000 variants; the limit is 1000")],
    );
    refused(
        &two("[sweep]\n'sharing.price' = { from = 0, to = 1e300, unit = 'ct' }"),
        &[],
        &[phrase!("more than 1000 values")],
    );
}

#[test]
fn a_very_long_path_is_refused_briefly() {
    for start in ["", "sharing.", "tariff.standard."] {
        let text = two(&format!("[sweep]\n'{start}{}b' = [1]", "a.".repeat(100_000)));
        let error = crate::folder::study(&text, &[]).err().expect("it is refused");
        assert!(error.contains("sweep") && error.len() < 400, "{}", error.len());
    }
}

#[test]
fn a_stray_date_is_refused_with_the_span() {
    let now = meters(&[("A", &[(0, 500); 2]), ("B", &[(250, 0); 2])]);
    let far = now.replace("2026-", "2199-");
    let text = two("").replace("m.csv", "*.csv");
    refused(
        &text,
        &[("m.csv", &now), ("n.csv", &far)],
        &[
            phrase!("1 June 2026 10:00 to 1 June 2199 10:30"),
            phrase!("at most 30 years"),
        ],
    );
    let one_file = now + far.split_once('\n').expect("rows").1;
    refused(&text, &[("m.csv", &one_file)], &["years"]);
}

#[test]
fn members_and_variants_are_limited_together_with_the_span() {
    let names: Vec<String> = (0..600).map(|number| format!("m{number}")).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let now = meters(
        &names
            .iter()
            .map(|name| (*name, &[(1, 0); 2][..]))
            .collect::<Vec<_>>(),
    );
    let text = community(&names, "buy = '24 ct'").replace("m.csv", "*.csv");
    refused(
        &text,
        &[("m.csv", &now), ("n.csv", &now.replace("2026-", "2052-"))],
        &[phrase!("600 members"), phrase!("500 million")],
    );

    let text = two("[sweep]\n'sharing.price' = { from = 1, to = 1000, unit = 'ct' }");
    let two_years = MeterValues::new(1_900_000, vec![vec![(1, 0); 2 * 365 * 96]; 2]);
    let error = Study::compare(&text, two_years).err().expect("it is refused");
    assert!(
        error
            .to_string()
            .says(phrase!("1001 variants × 70080 quarter-hours")),
        "{error}"
    );
}

#[test]
fn a_value_that_does_not_fit_is_refused() {
    let values = meters(&[("A", &[(3_000_000_000, 0), (5, 0)]), ("B", &[(250, 0); 2])]);
    refused(
        &two(""),
        &[("m.csv", &values)],
        &[phrase!("line 2"), phrase!("at most 2 GWh")],
    );
}
