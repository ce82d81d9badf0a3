//! The letterhead file: the issuer, its customers, the currency and the VAT rate.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use causes::{Failure, at};
use formatting::currency;
use formatting::quantity::{Figure, Quantity};
use gridseal_table::toml_file;
use proofs::bill::ppa_invoice::Letterhead;
use serde::Deserialize;
use study::Share;
use unicode_normalization::UnicodeNormalization as _;

pub(super) const EXAMPLE: &str = include_str!("example.toml");

#[derive(Debug)]
pub(super) struct Letterheads {
    pub(super) by_asset: BTreeMap<String, Letterhead>,
    /// What any invoice lacks. None of it changes an amount.
    common_doubts: Vec<String>,
    /// The customers who are charged VAT, but have no address.
    unaddressed: BTreeSet<String>,
}

impl Letterheads {
    /// What an invoice to this buyer lacks.
    pub(super) fn doubts(&self, buyer: &str) -> Vec<String> {
        let mut doubts = self.common_doubts.clone();
        if self.unaddressed.contains(buyer) {
            doubts.push(format!(
                "it charges VAT, but [customer.{buyer:?}] has no `address`; add it"
            ));
        }
        doubts
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    currency: String,
    vat: Share,
    issuer: Issuer,
    customer: BTreeMap<String, Customer>,
}

/// It has the keys of a community file's `issuer`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Issuer {
    name: String,
    address: Option<String>,
    tax_id: Option<String>,
    iban: Option<String>,
    payment: Option<String>,
    vat_note: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Customer {
    name: String,
    address: Option<String>,
    tax_id: Option<String>,
    monthly_fee: Option<toml::Value>,
}

pub(super) fn read(path: &Path) -> Result<Letterheads, Failure> {
    let text = toml_file::read(path).map_err(at(path))?;
    parse(&text).map_err(|failure| failure.reworded(|why| format!("{}: {why}", path.display())))
}

fn parse(text: &str) -> Result<Letterheads, Failure> {
    let file: File = toml::from_str(text).map_err(|why| Failure::usage(why.to_string()))?;
    let Some(currency) = currency::code(&file.currency) else {
        return Err(wrong("currency", "expected an ISO 4217 code, such as \"EUR\""));
    };

    let common_doubts = doubts(file.vat.0, &file.issuer);
    let Issuer {
        name,
        address,
        tax_id,
        iban,
        payment,
        vat_note,
    } = file.issuer;
    let mut issuer = party("issuer", name, address, tax_id)?;
    if let Some(iban) = iban {
        study::check_iban(&iban).map_err(|why| wrong("issuer.iban", &why.to_string()))?;
        issuer.push(format!("IBAN: {iban}"));
    }
    let common = Letterhead {
        issuer,
        payment: lines(payment),
        vat_notes: vat_note
            .unwrap_or_default()
            .lines()
            .map(books::invoices::unmarked)
            .collect(),
        currency: currency.to_owned(),
        vat_rate: file.vat.0,
        ..Letterhead::default()
    };

    let mut letterheads = BTreeMap::new();
    let mut unaddressed = BTreeSet::new();
    for (asset, customer) in file.customer {
        if common.vat_rate != 0 && is_blank(customer.address.as_deref()) {
            unaddressed.insert(normalized(&asset));
        }

        let key = format!("customer.{asset}");
        let mut letterhead = common.clone();
        letterhead.recipient = party(&key, customer.name, customer.address, customer.tax_id)?;
        if let Some(value) = customer.monthly_fee {
            let fee = value.as_str().and_then(|text| fee(text, currency));
            letterhead.monthly_fee = fee.ok_or_else(|| wrong_fee(&key, currency))?;
        }
        if letterheads.insert(normalized(&asset), letterhead).is_some() {
            return Err(wrong(&key, "this asset has two entries; keep one"));
        }
    }
    Ok(Letterheads {
        by_asset: letterheads,
        common_doubts,
        unaddressed,
    })
}

fn doubts(vat_rate: u32, issuer: &Issuer) -> Vec<String> {
    let mut doubts = Vec::new();
    if vat_rate == 0 {
        if is_blank(issuer.vat_note.as_deref()) {
            doubts.push("it charges no VAT; give the reason as the issuer's `vat_note`".to_owned());
        }
        return doubts;
    }

    for (key, value) in [("tax_id", &issuer.tax_id), ("address", &issuer.address)] {
        if is_blank(value.as_deref()) {
            doubts.push(format!("it charges VAT, but the issuer has no `{key}`; add it"));
        }
    }
    doubts
}

fn is_blank(text: Option<&str>) -> bool {
    text.is_none_or(|text| text.trim().is_empty())
}

/// An asset's id as a node spells it.
pub(super) fn normalized(asset: &str) -> String {
    asset.trim().nfc().collect()
}

fn party(
    key: &str,
    name: String,
    address: Option<String>,
    tax_id: Option<String>,
) -> Result<Vec<String>, Failure> {
    if name.trim().is_empty() {
        return Err(wrong(&format!("{key}.name"), "expected a name"));
    }

    let mut party = vec![name];
    party.extend(lines(address));
    party.extend(tax_id.map(|id| format!("Tax id: {id}")));
    Ok(party)
}

fn lines(text: Option<String>) -> Vec<String> {
    text.unwrap_or_default().lines().map(str::to_owned).collect()
}

/// Reads an amount such as `10.00 EUR` or `5,00 €` as millionths. It may have only the currency's decimals,
/// so that `1.000` isn't taken for 1.
fn fee(text: &str, own_currency: &str) -> Option<i64> {
    let figure = Figure::read(text)?;
    let is_foreign = figure
        .currency()
        .is_some_and(|named| !currency::is_same(named, own_currency));
    if is_foreign || figure.money_places() > currency::decimals(own_currency) as usize {
        return None;
    }
    figure.exact(Quantity::MonthlyFee).ok().filter(|fee| *fee >= 0)
}

fn wrong_fee(customer: &str, currency: &str) -> Failure {
    let why = format!(
        "expected an amount in quotes, such as \"10 {currency}\", not negative and with at most {} decimals",
        currency::decimals(currency)
    );
    wrong(&format!("{customer}.monthly_fee"), &why)
}

fn wrong(key: &str, why: &str) -> Failure {
    Failure::usage(format!("{key}: {why}"))
}

#[cfg(test)]
mod tests {
    use phrases::{Says as _, phrase};

    use super::*;

    #[test]
    fn a_fee_is_exact_or_refused() {
        for text in [
            "10.5 EUR",
            "10,50eur",
            " 10.50 ",
            "10,50\u{a0}€",
            "€10.50",
            "1050 ct/month",
        ] {
            assert_eq!(fee(text, "EUR"), Some(10_500_000), "{text}");
        }
        for text in [
            "",
            "EUR",
            "1,000",
            "1.000,00",
            "-1",
            "1.000 €",
            "10 USD",
            "10 $",
            "1e3",
            "99999999999999",
        ] {
            assert_eq!(fee(text, "EUR"), None, "{text}");
        }
    }

    #[test]
    fn a_mistake_is_named_by_its_key() {
        let ann = &parse(EXAMPLE).expect("valid").by_asset["ann"];
        assert_eq!((ann.vat_rate, ann.monthly_fee), (190_000, 10_000_000));

        for (right, mistake, expected) in [
            ("\"19 %\"", "19", phrase!("write \"19 %\"")),
            ("vat = \"19 %\"", "", "`vat`"),
            ("\"EUR\"", "\"Euro\"", phrase!("currency:")),
            ("DE89", "DE88", "issuer.iban:"),
            ("Example Bakery", " ", "customer.ann.name:"),
            ("\"10.00 EUR\"", "10.0", "customer.ann.monthly_fee:"),
            ("monthly_fee", "fee", "`monthly_fee`"),
        ] {
            let error = parse(&EXAMPLE.replace(right, mistake))
                .expect_err(mistake)
                .message;
            assert!(error.says(expected), "{error}");
        }
    }

    #[test]
    fn what_cant_be_right_is_doubted() {
        let exempt = EXAMPLE.replace("19 %", "0 %");
        for (text, expected) in [
            (EXAMPLE.to_owned(), None),
            (
                EXAMPLE.replace("DE123456789", " "),
                Some(phrase!("issuer has no `tax_id`")),
            ),
            (
                EXAMPLE.replace("address = \"1", "#"),
                Some(phrase!("issuer has no `address`")),
            ),
            (
                EXAMPLE.replace("address = \"2", "#"),
                Some(phrase!("\"ann\"] has no `address`")),
            ),
            (exempt.clone(), Some("`vat_note`")),
            (
                exempt
                    .replace("address = \"1", "vat_note = \"")
                    .replace("address", "#"),
                None,
            ),
        ] {
            let doubts = parse(&text).expect("valid").doubts("ann");
            assert_eq!(doubts.len(), usize::from(expected.is_some()), "{doubts:?}");
            assert!(expected.is_none_or(|words| doubts[0].says(words)), "{doubts:?}");
        }
    }

    #[test]
    fn no_lost_character_is_a_panic_or_drops_the_fee() {
        for place in 0..EXAMPLE.len() {
            let mut text = EXAMPLE.to_owned();
            // Without its line break, a comment swallows the next line.
            if text.remove(place) == '\n' {
                continue;
            }
            if let Ok(letterheads) = parse(&text)
                && !text.contains("\"0.00 EUR")
            {
                assert!(
                    letterheads.by_asset.values().all(|one| one.monthly_fee > 0),
                    "{text}"
                );
            }
        }
    }
}
