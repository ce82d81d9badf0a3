//! Dates and prices of the terms, in the words of the community file, and parts of messages.

use community::{PriceRule, Rate, Schedule, Span, Terms, When};
use jiff::civil::Time;

/// How many millionths a unit has, and its name.
pub(crate) type Unit<'a> = (f64, &'a str);
pub(crate) const PERCENT: Unit<'static> = (1e4, "%");

/// The maximum number of meters that a message about an import names.
pub(crate) const MAX_METERS: usize = 50;

/// What is said of production that seems to be read as consumption.
pub(crate) const SOLAR: &str = "is read as drawn, but is zero at night and peaks at noon like a solar roof";

/// Cents, if the currency has hundredths.
pub(crate) fn price_unit(terms: &Terms) -> Unit<'_> {
    match community::currency::decimals(&terms.currency) {
        2 => (1e4, "ct"),
        _ => (1e6, &terms.currency),
    }
}

/// The first few of a list of names.
pub(crate) fn some_of(names: &[impl AsRef<str>]) -> String {
    const NAMED: usize = 10;
    let more = (names.len() > NAMED).then(|| format!("and {} more", names.len() - NAMED));
    joined(
        names
            .iter()
            .take(NAMED)
            .map(|name| name.as_ref().to_owned())
            .chain(more),
        ", ",
    )
}

/// Whether the file leaves out a text, or gives only blanks.
pub(crate) fn is_blank(text: Option<&str>) -> bool {
    text.is_none_or(|text| text.trim().is_empty())
}

pub(crate) fn amount(value: i64, (size, name): Unit<'_>) -> String {
    format!("{} {name}", value as f64 / size)
}

/// Joins the parts that aren't empty.
pub(crate) fn joined(parts: impl IntoIterator<Item = String>, separator: &str) -> String {
    let parts: Vec<String> = parts.into_iter().filter(|part| !part.is_empty()).collect();
    parts.join(separator)
}

pub(crate) fn overlaps(one: &Span, other: &Span) -> bool {
    one.start.max(other.start) < one.end.min(other.end)
}

/// Describes the first and the last day of a span, leaving out a bound that `within` already implies.
pub(crate) fn dates(terms: &Terms, span: &Span, within: &Span) -> String {
    if !overlaps(span, within) {
        return "never".to_owned();
    }
    let edge = |word: &str, epoch: u64, inside: u64| match terms.calendar.time(epoch) {
        time if time.time() == Time::midnight() => format!("{word} {}", terms.calendar.date(inside)),
        time => format!("{word} {}", time.strftime("%Y-%m-%d %H:%M")),
    };
    let from = (span.start > within.start).then(|| edge("from", span.start, span.start));
    let until = (span.end < within.end).then(|| edge("until", span.end, span.end - 1));
    joined(from.into_iter().chain(until), " ")
}

/// Describes each range of consecutive set bits among the lowest `count`, as in `mon-fri`. The text is empty
/// if all are set.
fn runs(bits: u128, count: usize, name: impl Fn(usize, usize) -> String) -> String {
    let set: Vec<usize> = (0..count).filter(|bit| (bits >> bit) & 1 == 1).collect();
    let runs = set.chunk_by(|a, b| a + 1 == *b).filter(|run| run.len() < count);
    joined(runs.map(|run| name(run[0], run[run.len() - 1])), " and ")
}

fn conditions(terms: &Terms, when: &When) -> [String; 4] {
    let named = |bits: u16, names: &str| {
        let names: Vec<&str> = names.split(' ').collect();
        runs(bits.into(), names.len(), |first, last| {
            if first == last {
                names[first].to_owned()
            } else {
                format!("{}-{}", names[first], names[last])
            }
        })
    };
    let clock = |quarter: usize| format!("{:02}:{:02}", quarter / 4, quarter % 4 * 15);
    [
        named(when.months, "jan feb mar apr may jun jul aug sep oct nov dec"),
        named(when.weekdays, "mon tue wed thu fri sat sun"),
        runs(when.quarters, 96, |first, last| {
            format!("{}-{}", clock(first), clock(last + 1))
        }),
        dates(terms, &when.span, &community::ALWAYS),
    ]
}

pub(crate) fn schedule(terms: &Terms, schedule: &Schedule, unit: Unit<'_>) -> String {
    let entries = schedule.entries.iter().map(|(when, rate)| {
        let rate = match rate {
            Rate::Fixed(value) => amount(*value, unit),
            Rate::Series { name, times, plus } => {
                format!("{name} × {} + {}", amount(*times, PERCENT), amount(*plus, unit))
            }
            Rate::Rule(PriceRule::MidMarket) => "mid-market".to_owned(),
            Rate::Rule(PriceRule::SupplyDemand) => "supply-demand".to_owned(),
            Rate::Rule(PriceRule::BillSharing) => "bill-sharing".to_owned(),
            Rate::Rule(PriceRule::Marginal) => "marginal".to_owned(),
        };
        joined([rate].into_iter().chain(conditions(terms, when)), " ")
    });
    joined(entries, ", ")
}
