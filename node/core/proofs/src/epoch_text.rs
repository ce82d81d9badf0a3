//! Writes epochs as times, for the commands that users paste.
//!
//! The times are in UTC and say so. They therefore mean the same with any `--zone`, and when clocks change.

use causes::Command;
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

/// The command that seals the epochs from `first` to `last`.
#[doc(hidden)]
pub fn seal_command(first: u64, last: u64, epoch_ms: u64) -> Command {
    Command::new("seal")
        .option("from", start(first, epoch_ms))
        .option("to", end(last, epoch_ms))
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
    use super::*;

    #[test]
    fn only_an_epoch_without_a_time_keeps_its_number() {
        assert_eq!(
            period_options(1_943_088, 1 << 39, 900_000),
            "--from 2025-06-01T12:00Z --to 549755813888"
        );
        assert_eq!(start(7, 0), "7");
    }
}
