//! The user's answers to the question which of two values counts.

/// What the user has said about values that differ.
#[derive(Clone, Debug, Default)]
pub struct Conflicts {
    /// Whether estimates replace measured values.
    pub replace_measured: bool,
    /// The labels whose energy adds to the files'.
    pub keep_label: Vec<String>,
    /// The labels whose energy the files correct.
    pub replace_label: Vec<String>,
}
