//! Dates and numbers as invoices write them.

use billing::Month;
use billing::money::decimal;
use jiff::civil::Date;

/// A range of days such as `1 to 30 November 2026`, with months in this `strftime` format.
pub(in crate::bill) fn day_range(first: Date, last: Date, month: &str) -> String {
    let format = format!("%-d {month} %Y");
    let end = last.strftime(&format);
    if first == last {
        end.to_string()
    } else if Month::of(first) == Month::of(last) {
        format!("{} to {end}", first.day())
    } else {
        format!("{} to {end}", first.strftime(&format))
    }
}

/// A number of 10^-places without the trailing zeros beyond `min_places` decimals.
pub(in crate::bill) fn short(units: impl Into<i128>, places: u32, min_places: u32) -> String {
    let text = decimal(units.into(), places);
    let (kept, optional) = text.split_at(text.len() - (places - min_places) as usize);
    format!("{kept}{}", optional.trim_end_matches('0'))
        .trim_end_matches('.')
        .to_owned()
}
