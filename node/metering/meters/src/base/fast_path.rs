//! The switch with which tests compare the fast paths with the general code.
//!
//! A fast path handles only the most common input, gives exactly the general code's result, and leaves
//! everything else to it.

#[cfg(test)]
thread_local! {
    static IS_ENABLED: std::cell::Cell<bool> = const { std::cell::Cell::new(true) };
    /// Rows that were booked in blocks, so that a test can tell that it has reached that path.
    pub(crate) static BLOCK_ROWS: std::cell::Cell<usize> = const { std::cell::Cell::new(0) };
}

#[cfg(not(test))]
pub(crate) const fn is_enabled() -> bool {
    true
}

#[cfg(test)]
pub(crate) fn is_enabled() -> bool {
    IS_ENABLED.get()
}

/// Runs `job` on the general code alone.
#[cfg(test)]
pub(crate) fn without<T>(job: impl FnOnce() -> T) -> T {
    IS_ENABLED.set(false);
    let result = job();
    IS_ENABLED.set(true);
    result
}
