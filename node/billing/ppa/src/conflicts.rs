//! Keeps a key from leaving a request open that its new one contradicts, since others could approve either
//! for 30 days.

use config::identity::key_x;
use protocol::Call as _;
use protocol::request::access::{Pending, Withdraw};
use protocol::response::books::ppa::Ppa;

use crate::editor::Editor;
use crate::waiting::{self, Request, Waiting};
use crate::{Conflict, Error};

/// What a command's request would do to the ledger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// All is as wanted already.
    Nothing,
    /// It changes something.
    Write,
}

/// Refuses a request that conflicts with this key's waiting ones. With `--force`, it withdraws those instead.
/// Returns the key's other requests about the same subject, which go on waiting.
///
/// Call it after all other checks, so that a refused command withdraws nothing.
pub async fn resolve(
    editor: &Editor<'_>,
    new: &Request,
    ppas: &[Ppa],
    effect: Effect,
) -> Result<Vec<Waiting>, Error> {
    let calendar = &editor.calendar;
    let ppa = ppas.iter().find(|ppa| ppa.id() == new.subject);
    let notice = ppa
        .and_then(|ppa| ppa.current.offer.as_ref())
        .map_or(0, |offer| offer.notice);
    let start = |request: &Request| request.start(calendar.next(), notice);
    let is_conflict = |old: &Waiting| {
        // Repeating the first of two price steps, once it is approved, says nothing against the second. With
        // --force, however, restating the terms in force is how a user takes back a later offer.
        let is_repetition = effect == Effect::Nothing && !editor.is_forced();
        let is_next_step = is_repetition && start(&old.request) > start(new);
        !is_next_step && new.conflicts_with(&old.request, calendar.next(), notice)
    };
    let (conflicts, mut others): (Vec<_>, Vec<_>) = own_requests(editor, ppas)
        .await?
        .into_iter()
        .partition(is_conflict);

    if !conflicts.is_empty() && !editor.is_forced() {
        let conflict = |old: &Waiting| Conflict {
            digest: old.digest,
            request: old.describe(calendar),
        };
        return Err(Error::Conflicts(conflicts.iter().map(conflict).collect()));
    }
    for old in &conflicts {
        withdraw(editor, old).await?;
    }

    others.retain(|old| old.request.subject == new.subject && old.request != *new);
    Ok(others)
}

async fn own_requests(editor: &Editor<'_>, ppas: &[Ppa]) -> Result<Vec<Waiting>, Error> {
    let Some(key) = editor.session.signer() else {
        return Ok(Vec::new());
    };

    let query = Pending::new().key(key_x(&key)).signed(true);
    let mut own = waiting::read(&editor.session, query, ppas).await?;
    // A deferred request can't be withdrawn. It is in the PPA's history already, and the next change
    // supersedes it.
    own.retain(|waiting| waiting.deferred_until.is_none());
    Ok(own)
}

async fn withdraw(editor: &Editor<'_>, old: &Waiting) -> Result<(), Error> {
    let request = old.request.describe(&editor.calendar);
    let response = editor.send(&Withdraw::new(old.digest)).await?;
    if response.code() == "unknown_pending" {
        return Err(Error::NoLongerWaiting { request });
    }

    response.ok(Withdraw::NAME)?;
    editor
        .session
        .reporter()
        .done(format!("Your request to {request} is withdrawn."));
    Ok(())
}
