//! Dates and numbers as invoices write them.

use community::Month;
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
