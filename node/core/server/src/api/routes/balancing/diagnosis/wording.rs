//! Puts findings into words. The node does that, so that the command and the web page say the same.

use billing::money::decimal;
use protocol::id_text::quoted_id;
use protocol::response::books::diagnosis::Cause;

use super::case::Case;
use super::deal::Deal;
use super::findings::{Epochs, Findings, Flawed};

/// The maximum number of assets that one cause names.
const MAX_NAMED: usize = 3;

/// Shows when an epoch begins.
type ShowTime<'a> = &'a dyn Fn(u64) -> String;

/// What sealing again would do to a PPA whose cap has room.
#[derive(Clone, Copy)]
pub(super) enum Resealing {
    ChangesNothing,
    DeliversMore,
    /// `gridseal seal` skips this epoch, to keep the shares of a capped pool.
    DeliversMoreIfForced(u64),
    Unchecked,
}

pub(super) fn warnings(
    case: &Case<'_>,
    deal: &Deal<'_>,
    found: &Findings<'_>,
    resealing: Resealing,
    time: ShowTime<'_>,
) -> Vec<Cause> {
    let id = quoted_id(&deal.terms.id);
    let mut causes = Vec::new();

    if !found.missing.is_empty() {
        let message = format!(
            "the PPA {id} lacks meter values of {}. They count as 0. Have them imported or sent, and then seal and bill again",
            list(&found.missing, time)
        );
        causes.push(Cause::warning("missing_values", message));
    }
    if !found.estimated.is_empty() {
        let message = format!(
            "the PPA {id} rests on estimated meter values of {}. Once measured values are imported or sent, seal and bill again",
            list(&found.estimated, time)
        );
        causes.push(Cause::warning("estimated_values", message));
    }
    if let Some(epochs) = found.unsealed {
        let message = format!(
            "the firm PPA {id} is not billed {}, which have no meter values and were never sealed. {}",
            during(epochs, time),
            seal(epochs.first, epochs.last)
        );
        causes.push(Cause::warning("firm_unsealed", message));
    }

    let (code, effect) = match resealing {
        Resealing::ChangesNothing => return causes,
        Resealing::DeliversMore | Resealing::DeliversMoreIfForced(_) => {
            ("cap_has_room", "would deliver more in this period")
        }
        Resealing::Unchecked => (
            "cap_unchecked",
            "the node couldn't check whether it would deliver more",
        ),
    };
    let span = deal.span();
    let remedy = match resealing {
        Resealing::DeliversMoreIfForced(epoch) => format!(
            "Run `gridseal call balancing.sealEpoch epoch={epoch}`, which can also move the shares of pools, and bill again"
        ),
        _ => seal(
            span.start.max(case.period.start),
            span.end.min(case.period.end) - 1,
        ),
    };
    let message = format!("the PPA {id} has room under its lifetime cap, and {effect}. {remedy}");
    causes.push(Cause::warning(code, message));
    causes
}

pub(super) fn notes(
    case: &Case<'_>,
    deal: &Deal<'_>,
    found: &Findings<'_>,
    time: ShowTime<'_>,
) -> Vec<Cause> {
    let id = quoted_id(&deal.terms.id);
    let asset = quoted_id(case.asset);
    let mut causes = Vec::new();

    for (verb, epoch, order, count) in [
        ("starts", deal.span().start, "earlier", found.before_start),
        ("ends", deal.span().end, "later", found.after_end),
    ] {
        if count > 0 {
            let message = format!(
                "the PPA {id} {verb} at {}, so it doesn't cover {count} {order} epoch(s) in which {asset} drew or fed in energy",
                time(epoch)
            );
            causes.push(Cause::note(Cause::DATES, message));
        }
    }

    if deal.cap_has_room() == Some(false) && deal.is_active_within(&case.period) {
        let total = decimal(deal.terms.energy_total.unwrap_or_default().wide(), 3);
        let message = format!(
            "the PPA {id} has used up its lifetime cap of {total} kWh, in the epochs that were sealed first"
        );
        causes.push(Cause::note("cap_used_up", message));
    }
    causes
}

fn list(flawed: &[Flawed<'_>], time: ShowTime<'_>) -> String {
    let mut parts = Vec::new();
    for one in flawed.iter().take(MAX_NAMED) {
        let role = if one.is_rival {
            ", which competes for the same energy,"
        } else {
            ""
        };
        parts.push(format!(
            "{}{role} {}",
            quoted_id(one.asset),
            during(one.epochs, time)
        ));
    }
    if flawed.len() > MAX_NAMED {
        parts.push(format!("{} more", flawed.len() - MAX_NAMED));
    }
    parts.join("; and of ")
}

fn during(epochs: Epochs, time: ShowTime<'_>) -> String {
    format!(
        "in {} epoch(s) between {} and {}",
        epochs.count,
        time(epochs.first),
        time(epochs.last + 1)
    )
}

fn seal(first: u64, last: u64) -> String {
    format!("Run `gridseal seal --from {first} --to {last}`, and bill again")
}
