//! Words the meter reader's messages for a study, whose user writes layouts instead of flags.

use meters::{Assumption, Report};

/// The error of a file that was read with [`meters::Syntax::Layout`].
pub(crate) fn error(error: &meters::Error) -> String {
    match error {
        meters::Error::Ask { question, flag } => {
            format!("{question}: set in the file's `layout` {flag}")
        }
        other => other.to_string(),
    }
}

/// What the reader skipped and assumed, with its options in the syntax of a layout.
pub(crate) fn notes(summary: &Report) -> Vec<String> {
    let mut translated = Report::default();
    translated.skipped.clone_from(&summary.skipped);
    translated.assumed.clone_from(&summary.assumed);
    for assumption in &mut translated.assumed {
        assumption.option = assumption.option_in_layout();
    }
    translated.notes()
}

/// What the reader assumed about a file, a sentence each.
pub(crate) fn assumptions<'a>(file: &str, all: impl Iterator<Item = &'a Assumption>) -> Vec<String> {
    all.map(|one| {
        format!(
            "{file}: assumed that {}; {} changes that",
            one.with_stake(),
            one.option_in_layout()
        )
    })
    .collect()
}
