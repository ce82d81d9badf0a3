//! Names, quantities and zones as people type and paste them.

use phrases::phrase;

use crate::folder::{self, community, meters, refused};

#[test]
fn a_name_is_the_same_in_every_unicode_form() {
    let text = community(&["Bäckerei", "Haus 1"], "buy\u{a0}= '25\u{a0}ct'").replace("m.csv", "Zähler.csv")
        + "[[ppa]]\nseller = \"Haus\\u00a01\"\nbuyer = 'Ba\u{308}ckerei'\nprice = '0,10 €'\n\
           [sharing]\nkey = 'fixed'\nprice = '1 ct'\nshares = { 'Ba\u{308}ckerei' = '100 %' }";
    let values = meters(&[
        ("Ba\u{308}ckerei", &[(1_000, 0); 2]),
        ("Haus\u{a0}1", &[(0, 500); 2]),
    ]);

    let (study, _) = folder::study(&text, &[("Za\u{308}hler.csv", &values)]).expect("it runs");
    assert_eq!(study.savings(&study.variants[1].1), [150_000, 100_000]);
}

#[test]
fn a_small_m_is_not_mega() {
    let values = meters(&[("a", &[(100, 0); 2])]);
    let files = [("m.csv", &*values)];

    refused(
        &community(&["a"], "buy = '300 EUR/mWh'"),
        &files,
        &[phrase!("line 6"), phrase!("thousandth")],
    );
    let (study, _) = folder::study(&community(&["a"], "buy = '300 eur/mwh'"), &files).expect("it runs");
    assert_eq!(study.variants[0].1.accounts[0].bill, 60_000);
}

#[test]
fn a_zone_may_be_an_offset_or_in_any_case() {
    let values = meters(&[("a", &[(1_000, 0); 2])]);
    let tariff = "buy = '30 ct'\nat = [{ from = '12:00', until = '13:00', buy = '10 ct' }]";

    for (zone, bill) in [
        ("europe/berlin", 200_000),
        ("UTC+2", 200_000),
        ("+01:45", 400_000),
    ] {
        let text = community(&["a"], tariff).replace("UTC", zone);
        let (study, _) = folder::study(&text, &[("m.csv", &values)]).expect(zone);
        assert_eq!(study.variants[0].1.accounts[0].bill, bill, "{zone}");
    }
}
