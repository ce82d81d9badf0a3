//! Shares of quantities that may be 0.

/// Returns `part / whole`, or `None` if there is no whole.
pub(crate) fn ratio(part: i64, whole: i64) -> Option<f64> {
    (whole > 0).then(|| part as f64 / whole as f64)
}
