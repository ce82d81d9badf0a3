//! How many cases the tests try. A plain `cargo test` tries few, and `GRIDSEAL_FULL_TESTS=1`, which
//! `.ci/release` sets, restores the full numbers. The variable is read at run time, so both use one build.

const VARIABLE: &str = "GRIDSEAL_FULL_TESTS";

/// Whether the tests run with their full numbers.
///
/// # Panics
/// If the variable is neither 0 nor 1, so that a mistyped value can't thin the gate.
#[must_use]
pub fn is_full() -> bool {
    let value = std::env::var_os(VARIABLE).unwrap_or_default();
    match value.to_str() {
        Some("" | "0") => false,
        Some("1") => true,
        _ => panic!("{VARIABLE} is {value:?}, but must be 0 or 1"),
    }
}

/// The value for this run, such as a number of cases.
#[must_use]
pub fn quick_or_full<T>(quick: T, full: T) -> T {
    if is_full() { full } else { quick }
}
