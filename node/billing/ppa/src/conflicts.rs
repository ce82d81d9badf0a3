//! Keeps a key from leaving a request open that its new one contradicts, since others could approve either
//! for 30 days.

use causes::{Failure, printed};
use config::identity::key_x;
use protocol::Call as _;
use protocol::request::access::{Pending, Withdraw};
use protocol::response::books::ppa::Ppa;
use terminal::text::say;

use crate::editor::{Editor, approval, withdrawal};
use crate::waiting::{self, Request, Waiting};

/// What a command's request would do to the ledger.
pub enum Effect {
    /// All is as wanted already.
    Nothing,
    /// It changes something.
    Write {
        /// Another reason for which it needs `--force`.
        harm: Option<String>,
    },
}

/// Refuses a request that does harm or conflicts with this key's waiting ones. With `--force`, it withdraws
/// those instead.
///
/// Call it after all other checks, so that a refused command withdraws nothing.
pub async fn resolve(
    editor: &Editor<'_>,
    new: &Request,
    ppas: &[Ppa],
    effect: Effect,
) -> Result<(), Failure> {
    let calendar = &editor.calendar;
    let ppa = ppas.iter().find(|ppa| ppa.id() == new.subject);
    let notice = ppa
        .and_then(|ppa| ppa.current.offer.as_ref())
        .map_or(0, |offer| offer.notice);
    let start = |request: &Request| request.start(calendar.next(), notice);
    let is_conflict = |old: &Waiting| {
        // Repeating the first of two price steps, once it is approved, says nothing against the second. With
        // --force, however, restating the terms in force is how a user takes back a later offer.
        let is_repetition = matches!(effect, Effect::Nothing) && !editor.is_forced();
        let is_next_step = is_repetition && start(&old.request) > start(new);
        !is_next_step && new.conflicts_with(&old.request, calendar.next(), notice)
    };
    let (conflicts, others): (Vec<_>, Vec<_>) = own_requests(editor, ppas)
        .await?
        .into_iter()
        .partition(is_conflict);

    let harm = match effect {
        Effect::Nothing => None,
        Effect::Write { harm } => harm,
    };
    if !conflicts.is_empty() && !editor.is_forced() {
        return Err(refusal(editor, &conflicts, harm));
    }
    if let Some(harm) = harm {
        editor.require_force(&harm)?;
    }

    for old in &conflicts {
        withdraw(editor, old).await?;
    }
    for old in others {
        if old.request.subject == new.subject && old.request != *new {
            say(&format!(
                "Your earlier {}. To withdraw it:",
                old.describe(calendar)
            ));
            say(&withdrawal(old.digest));
        }
    }
    Ok(())
}

async fn own_requests(editor: &Editor<'_>, ppas: &[Ppa]) -> Result<Vec<Waiting>, Failure> {
    let Some(key) = editor.client.signer() else {
        return Ok(Vec::new());
    };

    let query = Pending::new().key(key_x(&key)).signed(true);
    let mut own = waiting::read(&editor.client, query, ppas).await?;
    // A deferred request can't be withdrawn. It is in the PPA's history already, and the next change
    // supersedes it.
    own.retain(|waiting| waiting.deferred_until.is_none());
    Ok(own)
}

/// Names all that `--force` would do.
fn refusal(editor: &Editor<'_>, conflicts: &[Waiting], harm: Option<String>) -> Failure {
    let mut lines = vec!["this conflicts with what you have signed before.".to_owned()];
    for old in conflicts {
        lines.push(format!(
            "Your {}. Either have them approve it first:",
            old.describe(&editor.calendar)
        ));
        lines.push(approval(old.digest));
        lines.push("or withdraw it, which repeating your command with --force also does:".to_owned());
        lines.push(withdrawal(old.digest));
    }
    lines.extend(harm.map(|harm| format!("It also needs --force because {harm}.")));
    Failure::refused(lines.join("\n"))
}

async fn withdraw(editor: &Editor<'_>, old: &Waiting) -> Result<(), Failure> {
    let what = old.request.describe(&editor.calendar);
    let response = editor.send(&Withdraw::new(old.digest)).await?;
    if response.code() == "unknown_pending" {
        return Err(Failure::refused(format!(
            "your request to {what} no longer waits, and may just have been approved; check `{}`, and try again",
            printed("ppa list")
        )));
    }

    response.ok(Withdraw::NAME)?;
    say(&format!("Your request to {what} is withdrawn."));
    Ok(())
}
