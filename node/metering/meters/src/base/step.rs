//! The lengths that an interval may have, and how files write them.

/// The steps of meters and markets, in seconds.
pub(crate) const STEPS: [i64; 6] = [60, 300, 600, 900, 1_800, 3_600];

/// A day has 23 hours when clocks are put forward.
pub(crate) const SHORTEST_DAY: i64 = 23 * 3_600;

/// The seconds of `PT30M`, `1 h`, `15 min`, `15` or `900`.
pub(crate) fn stated_step(cell: &str) -> Option<i64> {
    step_in(cell, false)
}

/// The same in a column whose bare numbers are all seconds if `is_seconds`. Otherwise those from 5 to 60 are
/// minutes, and the others seconds.
pub(crate) fn step_in(cell: &str, is_seconds: bool) -> Option<i64> {
    let text = cell.trim().trim_start_matches("PT");
    let (number, unit) = text.split_at(text.bytes().take_while(u8::is_ascii_digit).count());
    let number = i64::from(number.parse::<u16>().ok()?);
    let seconds = match unit.trim_start().as_bytes().first().map(u8::to_ascii_lowercase) {
        Some(b'h') => number * 3_600,
        Some(b'm') => number * 60,
        None if !is_seconds && (5..=60).contains(&number) => number * 60,
        Some(b's') | None => number,
        Some(_) => return None,
    };
    STEPS.contains(&seconds).then_some(seconds)
}
