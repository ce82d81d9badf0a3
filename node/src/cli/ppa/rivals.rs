//! Warns that a waiting change shows its price to the third parties who must approve it.

use formatting::cents;
use ppa::editor::Editor;
use ppa::wording::names;
use protocol::response::books::ppa::Ppa;
use protocol::response::books::write::Pending;
use session::ppas;
use terminal::text::say;

/// The time that the suggested date leaves the other side for its approval.
const WEEK_MS: u64 = 7 * 86_400_000;

pub(super) async fn warn(editor: &Editor<'_>, ppa: &Ppa, waiting: &Pending, price: i64) {
    let parties = waiting.missing.parties.iter().map(String::as_str);
    let rivals: Vec<&str> = parties.filter(|party| !ppa.roles().contains(party)).collect();
    if rivals.is_empty() {
        return;
    }

    say(&format!(
        "This can change the deliveries of {}, whose operators can therefore see the request, with its price of {}.",
        names(rivals.iter().copied()),
        cents(price)
    ));
    let Some(notice) = longest_notice(editor, &rivals).await else {
        return say(
            "To avoid that, withdraw it, and give a --from after the notice of their PPAs. Ask the other side how long that is.",
        );
    };

    // A notice counts from the present, so the rivals are asked again if the request is still waiting close
    // to its date.
    let calendar = &editor.calendar;
    let deadline = calendar.next() + WEEK_MS / calendar.epoch_ms();
    let from = deadline.saturating_add(notice);
    if from >= ppa.lifetime().end {
        return say("To avoid that, withdraw it. The PPA ends too soon for a date well after their notice.");
    }
    say(&format!(
        "To avoid that, withdraw it, and repeat it with --from {} or later. It then needs only the other side, if that approves before {}.",
        calendar.argument(from),
        calendar.show(deadline)
    ));
}

/// `None` if one of them has no PPA that this key may read.
async fn longest_notice(editor: &Editor<'_>, rivals: &[&str]) -> Option<u64> {
    let future = editor.calendar.next()..u64::MAX;
    let notice = |ppa: &Ppa| match &ppa.current.offer {
        Some(offer) if ppa.overlaps(&future) => offer.notice,
        _ => 0,
    };

    let mut longest = 0;
    for rival in rivals {
        let theirs = ppas::of(&editor.session, Some(rival)).await.ok()?;
        longest = theirs.iter().map(notice).max()?.max(longest);
    }
    Some(longest)
}
