//! Writes epochs as times, for the commands that users paste.
//!
//! The times are in UTC and say so. They therefore mean the same with any `--zone`, and when clocks change.

use jiff::Timestamp;

/// The value of `--at`, `--from` or a parameter of `call` that names this epoch.
pub fn start(epoch: u64, epoch_ms: u64) -> String {
    time(epoch, epoch_ms).unwrap_or_else(|| epoch.to_string())
}

/// The value of `--to` for a period with this last epoch. A time is excluded, whereas a number is included.
pub fn end(last: u64, epoch_ms: u64) -> String {
    time(last.saturating_add(1), epoch_ms).unwrap_or_else(|| last.to_string())
}

/// The value of `valid_until` for this last epoch. Its start would name it too, but the node warns of that,
/// since users mean it as the end.
pub fn last_moment(last: u64, epoch_ms: u64) -> String {
    let step_ms = if epoch_ms > 1_000 { 1_000 } else { 1 };
    let moment_ms = last
        .saturating_add(1)
        .saturating_mul(epoch_ms)
        .checked_sub(step_ms);
    moment_ms
        .and_then(|ms| time(ms, 1))
        .unwrap_or_else(|| last.to_string())
}

/// The options that name the epochs from `first` to `last`.
pub fn period_options(first: u64, last: u64, epoch_ms: u64) -> String {
    format!("--from {} --to {}", start(first, epoch_ms), end(last, epoch_ms))
}

/// `None` after the year 9999, or if the length of an epoch is 0, which stands for an unknown one.
fn time(epoch: u64, epoch_ms: u64) -> Option<String> {
    if epoch_ms == 0 {
        return None;
    }

    let ms = i64::try_from(epoch.checked_mul(epoch_ms)?).ok()?;
    let time = Timestamp::from_millisecond(ms).ok()?;
    if ms % 60_000 == 0 {
        return Some(time.strftime("%Y-%m-%dT%H:%MZ").to_string());
    }
    Some(time.to_string())
}

#[cfg(test)]
mod tests {
    use proofs::bill::Period;
    use protocol::input::Json;
    use protocol::input::epochs::{DayEdge, dated};

    use super::*;

    #[test]
    fn a_time_names_exactly_its_epoch_in_any_zone() {
        // At these times, Berlin's clocks skip and repeat an hour.
        for ms in [0, 1_743_296_400_000_u64, 1_761_440_400_000] {
            for epoch_ms in [7, 1_000, 1_500, 420_000, 900_000, 86_400_000] {
                let epoch = ms / epoch_ms;
                let from = start(epoch, epoch_ms);
                let to = end(epoch, epoch_ms);
                assert!(from.ends_with('Z') && to.ends_with('Z'), "{from} {to}");

                for (field, text, expected) in [("from", &from, epoch), ("to", &to, epoch + 1)] {
                    let edge = Period::parse_edge(field, text, "Europe/Berlin", epoch_ms);
                    assert_eq!(edge, Ok(expected), "{text}");
                }
                for text in [from, last_moment(epoch, epoch_ms)] {
                    let parameter = dated(epoch_ms.cast_signed(), DayEdge::First)(&Json::Text(text));
                    assert_eq!(parameter.ok().map(ledger::Epoch::get), Some(epoch));
                }
            }
        }
    }

    #[test]
    fn only_an_epoch_without_a_time_keeps_its_number() {
        assert_eq!(
            period_options(1_943_088, 1 << 39, 900_000),
            "--from 2025-06-01T12:00Z --to 549755813888"
        );
        assert_eq!(start(7, 0), "7");
    }
}
