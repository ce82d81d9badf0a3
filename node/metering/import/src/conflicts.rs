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
    /// The number of the meter's further device, such as a second inverter, whose energy the files have.
    pub device: Option<u16>,
}

const DEVICE: &str = " (device ";

impl Conflicts {
    /// Whether the energy under a label adds to that under all others.
    pub(crate) fn is_separate(&self, label: &str) -> bool {
        let suffix = label
            .rsplit_once(DEVICE)
            .and_then(|(_, rest)| rest.strip_suffix(')'));
        let is_of_device = suffix.is_some_and(|number| number.parse::<u16>().is_ok());
        is_of_device || self.keep_label.iter().any(|kept| kept == label)
    }

    /// The label in the ledger for one in the files, if it is another.
    pub(crate) fn relabelled(&self, label: &str) -> Option<String> {
        Some(format!("{label}{DEVICE}{})", self.device?))
    }
}
