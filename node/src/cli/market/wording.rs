//! The sentences and tables that several of the commands print.

use causes::Message;
use formatting::{abridged_list, cents, counted, kwh};
use ledger::market::{MarketKind, Order};
use proofs::table;
use protocol::response::books::market::Terms;
use terminal::text::say;
use trading::Desk;
use trading::settings::kind_of;

use crate::cli::printed_commands::{Printed as _, quoted};

/// The maximum number of orders or assets that a sentence names.
const MAX_NAMED: usize = 10;

pub(super) fn names(assets: &[String]) -> String {
    abridged_list(assets.iter().map(|asset| quoted(asset)), MAX_NAMED)
}

/// Lists orders, and each only once.
pub(super) fn orders<'a>(orders: impl IntoIterator<Item = &'a Order>) -> String {
    let mut distinct = Vec::new();
    for order in orders {
        if !distinct.contains(&order) {
            distinct.push(order);
        }
    }
    abridged_list(distinct.into_iter().map(history::wording::order), MAX_NAMED)
}

/// Names ascending epochs.
pub(super) fn epochs(desk: &Desk<'_>, epochs: &[u64]) -> String {
    match *epochs {
        [] => "no epoch".to_owned(),
        [only] => desk.show(only),
        [first, .., last] => format!(
            "{} epochs from {} until {}",
            epochs.len(),
            desk.show(first),
            desk.calendar.show(last + 1)
        ),
    }
}

/// When a gate closes, such as `at 2026-11-01 05:45 CET, in 12 min`.
pub(super) fn gate(desk: &Desk<'_>, gate_ms: u64, now_ms: u64) -> String {
    let left = match gate_ms.saturating_sub(now_ms) / 1_000 {
        0 => "less than a second".to_owned(),
        seconds @ ..120 => format!("{seconds} s"),
        seconds @ ..7_200 => format!("{} min", seconds / 60),
        seconds => format!("{} h", seconds / 3_600),
    };
    format!("at {}, in {left}", desk.calendar.show_time(gate_ms))
}

/// Prints each setting with the option that changes it.
pub(super) fn print_terms(terms: &Terms) {
    let mut rows = vec![
        (
            "--max-energy",
            format!("{} per participant and epoch", kwh(terms.max_energy)),
        ),
        ("--min-price", cents(terms.min_price)),
        ("--max-price", cents(terms.max_price)),
        (
            "--imbalance-buy",
            format!(
                "{}, which a seller pays for what it didn't deliver",
                cents(terms.imbalance_buy)
            ),
        ),
        (
            "--imbalance-sell",
            format!(
                "{}, which a buyer gets for what it didn't use",
                cents(terms.imbalance_sell)
            ),
        ),
        (
            "--gate",
            format!(
                "{} epoch{} before the delivery",
                terms.gate,
                formatting::plural(terms.gate)
            ),
        ),
        ("--horizon", counted(terms.horizon, "epoch")),
        ("--kind", terms.kind.clone()),
    ];
    if kind_of(Some(terms)) == MarketKind::Uniform {
        let millionths = (terms.k * 1e6).round() as i64;
        rows.push(("--price-rule", terms.price_rule.clone()));
        rows.push(("--k", formatting::short_decimal(millionths, 4, 0) + " %"));
    }

    for (option, value) in rows {
        say(&format!("  {option:<16}  {value}"));
    }
}

/// Prints a table. Each column has a heading, and is aligned to the right or not.
pub(super) fn print_table(columns: &[(&str, bool)], rows: &[Vec<String>]) {
    let (headings, is_right): (Vec<&str>, Vec<bool>) = columns.iter().copied().unzip();
    table::render(&headings, &is_right, rows).lines().for_each(say);
}

pub(super) fn print_pending(waiting: &Message) {
    say(&format!("The change is {}.", waiting.printed()));
}
