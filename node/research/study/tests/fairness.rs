//! Shapley values and coalitions in a study.

use phrases::{Says as _, phrase};
use study::Study;

use crate::folder::{self, column, community, meters, refused};

const TARIFF: &str = "buy = '30 ct'\nsell = '6 ct'";
const SHARING: &str = "[sharing]\nkey = 'dynamic'\nprice = '18 ct'\n";
const EXACT: &str = "[fairness]\nshapley = 'exact'\n";

/// The roof has 1 kWh and the two others need 1 kWh each. Sharing saves 24 ct, of which Shapley gives 16, 4
/// and 4.
fn values() -> String {
    meters(&[("roof", &[(0, 1000)]), ("a", &[(1000, 0)]), ("b", &[(1000, 0)])])
}

/// `rest` follows the keys of the member b.
fn text(tariff: &str, rest: &str) -> String {
    community(&["roof", "a", "b"], tariff) + rest
}

fn run(tariff: &str, rest: &str) -> Study {
    folder::study(&text(tariff, rest), &[("m.csv", &values())])
        .expect("it runs")
        .0
}

fn notes(study: &Study) -> String {
    study.assess().expect("assessed").notes().join("\n")
}

#[test]
fn bills_are_compared_with_shapley_values_and_coalitions() {
    let study = run(
        TARIFF,
        &format!("{SHARING}{EXACT}[[variant]]\nname = 'm'\nsharing.price = 'marginal'"),
    );
    let fair = ["-0.220000", "0.260000", "0.260000"];
    assert_eq!(
        column(&study, "members", "shapley"),
        [[""; 3], fair, fair].concat()
    );
    // The bills are -18, 24, 24 and -30, 30, 30. The roof and one buyer would pay nothing alone.
    assert_eq!(
        column(&study, "variants", "shapley_distance"),
        ["", "0.080000", "0.160000"]
    );
    assert_eq!(
        column(&study, "variants", "coalitions_better_alone"),
        ["", "2", "0"]
    );
    assert_eq!(column(&study, "variants", "worst_coalition"), ["", "roof, a", ""]);
    let notes = notes(&study);
    assert!(
        notes.says(phrase!(
            "2 of 7 coalitions would do better alone; roof, a would gain most, 0.06 EUR"
        )),
        "{notes}"
    );
    assert!(notes.omits(phrase!("add up to")), "{notes}");
}

#[test]
fn each_variant_has_the_game_of_its_own_terms() {
    let variants = "[[variant]]\nname = 'late'\nmember = [{ name = 'b', from = '2026-06-02' }]\n\
                    [[variant]]\nname = 'half'\nmember = [{ name = 'roof', participation = '50 %' }]\n\
                    [[variant]]\nname = 'fee'\ntariff = [{ name = 'standard', monthly = '28.80 EUR', grid_community = '6 ct' }]";
    let study = run(TARIFF, &format!("{SHARING}{EXACT}{variants}"));
    let fair = [
        ["-0.180000", "0.180000", "0.300000"],
        ["-0.140000", "0.280000", "0.280000"],
        ["-0.170000", "0.280000", "0.280000"],
    ];
    assert_eq!(column(&study, "members", "shapley")[6..], fair.concat());
    assert!(notes(&study).omits(phrase!("add up to")));
}

#[test]
fn a_key_that_leaves_energy_unshared_is_pointed_out() {
    let sharing = "[sharing]\nkey = 'fixed'\nprice = '18 ct'\nshares = { a = '50 %' }\n";
    let notes = notes(&run(TARIFF, &format!("{sharing}{EXACT}")));
    assert!(notes.says(phrase!("add up to 0.12 EUR more")), "{notes}");
}

#[test]
fn sampled_values_are_within_their_error() {
    let study = run(
        TARIFF,
        &format!("{SHARING}[fairness]\nshapley = {{ samples = 2000, seed = 1 }}"),
    );
    let [value, error] = ["shapley", "shapley_error"].map(|name| {
        column(&study, "members", name)[3]
            .parse::<f64>()
            .expect("a number")
    });
    assert!(
        error > 0.0 && error < 0.002 && (value + 0.22).abs() < 4.0 * error,
        "{value} {error}"
    );
}

#[test]
fn what_the_game_cannot_represent_is_refused() {
    let ppa = "[[ppa]]\nseller = 'roof'\nbuyer = 'a'\nprice = '1 ct'\ngrid_community = '1 ct'\n";
    for (rest, words) in [
        (
            format!("{SHARING}vat = true\n{EXACT}"),
            [phrase!("line 19"), "VAT"],
        ),
        (format!("{ppa}{EXACT}"), [phrase!("line 20"), "`grid_community`"]),
        (
            format!("{SHARING}[fairness]\nshapley = 'all'"),
            [phrase!("line 18"), phrase!("expected \"exact\"")],
        ),
        (
            format!("{SHARING}[fairness]\nshapley = {{ samples = 1 }}"),
            [phrase!("line 18"), phrase!("expected 2 to")],
        ),
    ] {
        refused(&text(TARIFF, &rest), &[("m.csv", &values())], &words);
    }
    let names: Vec<String> = (0..21).map(|number| format!("m{number}")).collect();
    let many = community(&names.iter().map(String::as_str).collect::<Vec<_>>(), TARIFF) + SHARING + EXACT;
    refused(
        &many,
        &[],
        &[
            phrase!("community.toml: line 54"),
            phrase!("20 members"),
            "samples",
        ],
    );
}

#[test]
fn members_may_have_different_tariffs() {
    let study = run(
        TARIFF,
        &format!("tariff = 'x'\n[[tariff]]\nname = 'x'\nbuy = '42 ct'\n{SHARING}{EXACT}"),
    );
    // The roof saves 24 ct with a, 36 ct with b, and 30 ct with both. Shapley gives 20, 2 and 8.
    assert_eq!(
        column(&study, "members", "shapley")[3..],
        ["-0.260000", "0.280000", "0.340000"]
    );
    assert!(notes(&study).omits(phrase!("add up to")));
}

#[test]
fn the_example_has_fair_bills_that_add_up_to_its_bills() {
    let [(_, text), values] = study::EXAMPLE;
    let (study, _) = folder::study(
        &format!("{text}[fairness]\nshapley = {{ samples = 20 }}"),
        &[values],
    )
    .expect("it runs");
    let fair: f64 = column(&study, "members", "shapley")[20..40]
        .iter()
        .map(|cell| cell.parse::<f64>().expect("a number"))
        .sum();
    assert!((fair - 133.364).abs() < 0.05, "{fair}");
}
