//! Says which requests wait for signatures: the key's earlier ones, and the one just sent.

use causes::{Explain as _, Failure};
use gridseal_client::missing_in_words;
use ppa::Error;
use ppa::conflicts::{self, Effect};
use ppa::editor::Editor;
use ppa::waiting::Request;
use ppa::wording::{approval, withdrawal};
use protocol::response::books::ppa::Ppa;
use protocol::response::books::write::Pending;
use session::Response;
use terminal::text::say;

use crate::cli::printed_commands::Printed as _;

/// [`conflicts::resolve`]. `harm` is another reason for which the request needs `--force`.
pub(super) async fn resolve(
    editor: &Editor<'_>,
    new: &Request,
    ppas: &[Ppa],
    effect: Effect,
    harm: Option<String>,
) -> Result<(), Failure> {
    let resolved = conflicts::resolve(editor, new, ppas, effect).await;
    let earlier = match (resolved, harm) {
        // The refusal names all that --force would do.
        (Err(error @ Error::Conflicts(_)), Some(harm)) => {
            let with_harm = |conflicts: &str| format!("{conflicts}\nIt also needs --force because {harm}.");
            return Err(error.explain().reworded(with_harm));
        }
        // Without --force, nothing has been withdrawn.
        (Ok(_), Some(harm)) if !editor.is_forced() => {
            return Err(Failure::refused(format!("{harm}. To do it anyway, add --force")));
        }
        (resolved, _) => resolved?,
    };

    for old in earlier {
        say(&format!(
            "Your earlier {}. To withdraw it:",
            old.describe(&editor.calendar)
        ));
        say(&format!("  {}", withdrawal(old.digest).printed()));
    }
    Ok(())
}

/// If the write waits for signatures, says what would then be the case and who must sign, and returns
/// true.
pub(super) async fn report_waiting(
    editor: &Editor<'_>,
    response: &Response,
    from: Option<u64>,
    effect: &str,
) -> bool {
    let Ok(waiting) = response.decode::<Pending>() else {
        return false;
    };
    let when = from.map_or_else(
        || "Once approved".to_owned(),
        |from| format!("Once approved, from {}", editor.calendar.show(from)),
    );
    say(&format!("Signed, but not in effect yet. {when}, {effect}."));

    let deferred_until = editor.deferred_until(&waiting).await;
    if let Some(deferred) = deferred_until {
        say(&format!(
            "Without approval it applies from {}, after their notice.",
            editor.calendar.show(deferred)
        ));
    }
    say(&format!(
        "It waits for {}, who run:",
        missing_in_words(&response.body["missing"])
    ));
    say(&format!("  {}", approval(waiting.pending.0).printed()));
    if deferred_until.is_none() {
        say("Until then, you can withdraw it:");
        say(&format!("  {}", withdrawal(waiting.pending.0).printed()));
    }
    true
}
