//! Lists how two versions of the terms differ: `+` is new, `~` changed and `-` removed.

use std::collections::BTreeMap;

use community::layout::PriceChange;
use community::{ALWAYS, Agreement, Delivery, Member, Span, Terms};
use study::Operation;

use crate::wording::{PERCENT, amount, dates, joined, overlaps, price_unit, schedule};

/// The names and values of a block's properties. An empty value is absent.
type Properties = Vec<(&'static str, String)>;

/// Identifies a block across two versions of the terms.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Heading {
    text: String,
    /// What to add to the line that reports the block's removal.
    removal_note: &'static str,
}

const MEMBER_REMOVED: &str = ", also for the past; to end a membership, keep the member and set `until`";
const AGREEMENT_REMOVED: &str = ", also for the past; to end an agreement, keep it and set `valid_until`";

fn heading(text: String, removal_note: &'static str) -> Heading {
    Heading { text, removal_note }
}

fn yes(is_set: bool) -> String {
    if is_set { "yes" } else { "" }.to_owned()
}

fn member(terms: &Terms, member: &Member, period: &Span) -> Properties {
    let meters = member.meters.iter().map(|meter| {
        let name = match terms.registers_of(meter) {
            1 => meter.id.clone(),
            count => format!("{} with {count} registers", meter.id),
        };
        let direction = meter.direction.map(|direction| format!("({})", direction.name()));
        joined(
            [
                name,
                direction.unwrap_or_default(),
                dates(terms, &meter.span, &member.span),
            ],
            " ",
        )
    });
    let shares = member
        .shares
        .iter()
        .filter(|part| overlaps(&part.span, &member.span));
    let shares = shares.map(|part| {
        let key = part
            .share
            .map_or("dynamic".to_owned(), |share| amount(share.into(), PERCENT));
        let group = (part.group > 0).then(|| format!("in group {}", u64::from(part.group) + 1));
        joined(
            [
                key,
                group.unwrap_or_default(),
                dates(terms, &part.span, &member.span),
            ],
            " ",
        )
    });
    vec![
        ("dates", dates(terms, &member.span, period)),
        ("meters", joined(meters, ", ")),
        ("tariff", (member.tariff + 1).to_string()),
        ("share", joined(shares, ", ")),
    ]
}

fn agreement(terms: &Terms, agreement: &Agreement, period: &Span) -> Properties {
    let party = |index: usize| {
        terms
            .members
            .get(index)
            .map(|member| member.id.clone())
            .unwrap_or_default()
    };
    let delivery = match (&agreement.difference, agreement.delivery) {
        (Some(difference), _) => format!("cfd against {}", difference.index),
        (None, Delivery::Matched) => "matched".to_owned(),
        (None, Delivery::AsAvailable) => "as_available".to_owned(),
        (None, Delivery::Firm) => "firm".to_owned(),
    };
    vec![
        ("seller", party(agreement.seller)),
        ("buyer", party(agreement.buyer)),
        ("dates", dates(terms, &agreement.span, period)),
        ("delivery", delivery),
        (
            "at_most",
            joined(agreement.at_most.map(|energy| amount(energy, (1e3, "kWh"))), ""),
        ),
        ("price", schedule(terms, &agreement.price, price_unit(terms))),
        ("vat", yes(agreement.has_vat)),
        (
            "grid_community",
            joined(agreement.grid_fee.map(|fee| amount(fee, price_unit(terms))), ""),
        ),
    ]
}

/// The blocks of the terms with their headings. Members' names come from the file, since the ledger has none.
fn blocks(terms: &Terms, operation: &Operation) -> Vec<(Heading, Properties)> {
    let ends = terms.members.iter().map(|member| member.span.end);
    let period = terms.start..ends.max().unwrap_or(u64::MAX);
    let general = vec![
        ("dates", dates(terms, &period, &ALWAYS)),
        ("currency", terms.currency.clone()),
        ("invoice_prefix", terms.invoice_prefix.clone()),
    ];
    let mut blocks = vec![(heading(format!("community {}", operation.id), ""), general)];
    for (tariff, number) in terms.tariffs.iter().zip(1..) {
        let prices = [
            ("buy", &tariff.buy, price_unit(terms)),
            ("sell", &tariff.sell, price_unit(terms)),
            ("grid", &tariff.grid, price_unit(terms)),
            ("grid_community", &tariff.grid_community, price_unit(terms)),
            (
                "monthly_community",
                &tariff.monthly_fee,
                (1e6, terms.currency.as_str()),
            ),
            ("vat", &tariff.vat, PERCENT),
            ("vat_community", &tariff.vat_community, PERCENT),
            ("vat_seller", &tariff.vat_seller, PERCENT),
        ];
        let prices = prices.map(|(name, prices, unit)| (name, schedule(terms, prices, unit)));
        blocks.push((heading(format!("tariff {number}"), ""), prices.into()));
    }
    let ids = operation.terms.members.iter().map(|member| &member.id);
    let names: BTreeMap<&String, &String> = ids
        .zip(operation.members.iter().map(|party| &party.name))
        .collect();
    for one in &terms.members {
        let text = match names.get(&one.id) {
            Some(name) if **name != one.id => format!("member {} ({name})", one.id),
            _ => format!("member {}", one.id),
        };
        blocks.push((heading(text, MEMBER_REMOVED), member(terms, one, &period)));
    }
    for one in &terms.agreements {
        blocks.push((
            heading(format!("ppa {}", one.id), AGREEMENT_REMOVED),
            agreement(terms, one, &period),
        ));
    }
    if let Some(sharing) = &terms.sharing {
        let price = schedule(terms, &sharing.price, price_unit(terms));
        blocks.push((
            heading("sharing".to_owned(), ""),
            vec![("price", price), ("vat", yes(sharing.has_vat))],
        ));
    }
    blocks
}

/// A line for each difference between the recorded terms and the file's.
pub fn of_terms(recorded: Option<&Terms>, operation: &Operation) -> Vec<String> {
    let old = recorded.map(|terms| blocks(terms, operation)).unwrap_or_default();
    let mut removed: BTreeMap<&Heading, usize> = old.iter().map(|(heading, _)| heading).zip(0..).collect();
    let mut lines = Vec::new();
    let mut order = Vec::new();
    for (heading, properties) in blocks(&operation.terms, operation) {
        let index = removed.remove(&heading);
        let heading = heading.text;
        let Some(index) = index else {
            let given = properties.iter().filter(|(_, value)| !value.is_empty());
            lines.push(format!(
                "+ {heading}: {}",
                joined(given.map(|(name, value)| format!("{name} {value}")), "; ")
            ));
            continue;
        };
        order.push(index);
        for ((name, now), (_, before)) in properties
            .iter()
            .zip(&old[index].1)
            .filter(|(now, before)| now != before)
        {
            let [now, before] = [now, before].map(|value| {
                if value.is_empty() {
                    "not set"
                } else {
                    value.as_str()
                }
            });
            lines.push(format!("~ {heading}: {name} {now} (was {before})"));
        }
    }
    lines.extend(
        removed
            .keys()
            .map(|heading| format!("- {}{}", heading.text, heading.removal_note)),
    );
    if !order.is_sorted() {
        lines.push("~ the order of the members or agreements, which decides who is served first".to_owned());
    }
    if recorded.is_some_and(|terms| terms.calendar != operation.terms.calendar) {
        lines.push(format!("~ time_zone {}", operation.time_zone));
    }
    if lines.is_empty() && recorded != Some(&operation.terms) {
        lines.push("~ terms that apply to nobody".to_owned());
    }
    lines
}

/// The line for a change of a price series.
pub fn of_prices(change: &PriceChange, terms: &Terms) -> String {
    format!(
        "{} series {}: {} new and {} changed prices {}",
        if change.replaced == 0 { '+' } else { '~' },
        change.name,
        change.added,
        change.replaced,
        dates(terms, &change.span, &ALWAYS)
    )
}
