//! Stops at the end of a file if reading it took an assumption that the user must accept first.
//!
//! See "What a file states wins" in `docs/reference/meter-files.md`, and "Saved layouts and strict reading"
//! in `docs/reference/layouts.md`.

use causes::Command;

use crate::base::decision::{Assumption, Reason, Strict};
use crate::base::error::Error;
use crate::output::report::Report;
use crate::saved::Layout;

/// Asks about a change of step in power. Lost rows look the same, and the total energy depends on which it
/// is.
pub(super) fn check_step_change(given: &Layout, report: &mut Report) -> Result<(), Error> {
    let Some((line, guess)) = report.step_question.take() else {
        return Ok(());
    };
    // A saved layout answers it with the assumptions that it accepts.
    if given.is_recording || given.is_drafting || given.is_strict() || given.accepted.contains(&guess.what) {
        return Ok(());
    }

    let finding = format!("line {line}: either {}, or rows have been lost", guess.what);
    let condition = format!(
        "If it changes, split the file there, or read it by a layout from `{}`. If rows are missing",
        Command::new("import --save-layout")
    );
    Err(Error::ask(guess.point, finding, guess.advice).provided(condition))
}

/// In strict reading, refuses the first assumption that the layout should have accepted and hasn't.
pub(super) fn check_strictly(
    assumed: &[Assumption],
    given: &Layout,
    has_known_layout: bool,
) -> Result<(), Error> {
    let may_be_completed_draft = !given.allows_guesses() || given.is_saved() && given.options.lists_values();
    let needs_acceptance = |one: &Assumption| match one.strict {
        Strict::Passes => false,
        // These are refused later, with a draft.
        _ if !given.allows_guesses() && one.reason == Reason::Guessed => false,
        // A completed draft states only what is neither known nor proved.
        _ if may_be_completed_draft && matches!(one.reason, Reason::Known | Reason::Proved) => false,
        Strict::NeedsKnownLayout => !has_known_layout,
        Strict::Refuses => true,
    };

    let is_refused = |one: &&Assumption| needs_acceptance(one) && !given.accepted.contains(&one.what);
    let Some(guess) = assumed.iter().find(is_refused) else {
        return Ok(());
    };
    Err(Error::Unreadable(format!(
        "the layout doesn't say that {}, and strict reading doesn't guess. If that is right, save a new layout with `{import}`; otherwise use {}",
        guess.what,
        guess.advice.render(given.syntax),
        import = Command::new("import --save-layout")
    )))
}
