//! Says which epochs need new seals after a write.

use std::ops::Range;

use ppa::booked::Booked;
use ppa::editor::Editor;
use proofs::bill::MOST_EPOCHS;
use proofs::epoch_text;
use protocol::response::books::contract::ContractFields;
use session::seal_right;
use terminal::text::say;

use crate::cli::printed_commands::Printed as _;

/// Advises on a PPA whose terms have changed in these epochs. Returns whether that may change a bill.
pub(super) async fn advise(editor: &Editor<'_>, ppa: &ContractFields, changed: Range<u64>) -> bool {
    if ppa.delivery != "firm" {
        let sides = [ppa.asset.as_str(), ppa.partner.as_str()];
        return advise_where(editor, Booked::To(&sides), changed).await;
    }

    // A firm PPA delivers without values. Of a long range, such as that of a contract since 1970, only booked
    // epochs count.
    let ended = ended(editor, &changed);
    if ended.is_empty() || ended.end - ended.start > MOST_EPOCHS {
        return advise_where(editor, Booked::Anywhere, changed).await;
    }
    report(editor, &[ended]).await;
    true
}

/// Advises on those of the changed epochs that have ended and are booked. Returns whether there are any.
pub(super) async fn advise_where(editor: &Editor<'_>, booked: Booked<'_>, changed: Range<u64>) -> bool {
    let ended = ended(editor, &changed);
    if ended.is_empty() {
        return false;
    }

    match booked.periods(&editor.session, ended.clone()).await {
        Ok(periods) if periods.is_empty() => return false,
        Ok(periods) => report(editor, &periods).await,
        // The write has succeeded, so a failed read must not fail the command.
        Err(_) => report(editor, &[ended]).await,
    }
    true
}

fn ended(editor: &Editor<'_>, epochs: &Range<u64>) -> Range<u64> {
    epochs.start..epochs.end.min(editor.calendar.current())
}

async fn report(editor: &Editor<'_>, periods: &[Range<u64>]) {
    if editor.rights.seals_itself {
        return say(
            "This reaches epochs that have ended. Their bills are final once the nodes have sealed them.",
        );
    }

    let epoch_ms = editor.calendar.epoch_ms();
    if !seal_right::may_seal(&editor.session).await {
        say(&format!(
            "This reaches epochs that have ended. Once their values are booked, ask {} to seal them for final bills:",
            seal_right::SEALING_PARTY
        ));
        for period in periods {
            say(&format!(
                "  the epochs from {} to {}",
                epoch_text::start(period.start, epoch_ms),
                epoch_text::end(period.end - 1, epoch_ms)
            ));
        }
        return;
    }

    say("This reaches epochs that have ended. Once their values are booked, seal them for final bills:");
    for period in periods {
        let seal = epoch_text::seal_command(period.start, period.end - 1, epoch_ms);
        say(&format!("  {}", seal.printed()));
    }
}
