//! Puts findings into words. The node does that, so that the command and the web page say the same.

use std::collections::BTreeMap;

use billing::money::decimal;
use ledger::ContractId;
use protocol::id_text::quoted_id;
use protocol::response::books::diagnosis::Cause;

use super::case::Case;
use super::deal::Deal;
use super::findings::Findings;
use super::flaws::{Flawed, Flaws};
use super::waiting::Waiting;
use crate::base::epoch_set::EpochSet;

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

/// The warnings about meter values, for each of the case's PPAs.
pub(super) fn flaws(case: &Case<'_>, flaws: &Flaws<'_>, time: ShowTime<'_>) -> Vec<Vec<Cause>> {
    let kinds = [
        (
            &flaws.missing,
            Cause::MISSING_VALUES,
            "lacks",
            "They count as 0. Have them imported or sent, and then seal and bill again",
        ),
        (
            &flaws.estimated,
            Cause::ESTIMATED_VALUES,
            "rests on estimated",
            "Once measured values are imported or sent, seal and bill again",
        ),
        (
            &flaws.cleared,
            "cleared_values",
            "rests on cleared",
            "Have the right values imported, or 0 if there was no energy, and then seal and bill again",
        ),
    ];

    let mut causes = vec![Vec::new(); case.deals.len()];
    for (all, code, verb, remedy) in kinds {
        let mut by_deal = BTreeMap::<_, Vec<_>>::new();
        for flawed in all {
            by_deal.entry(flawed.deal).or_default().push(flawed);
        }

        for (place, flawed) in by_deal {
            let deal = &case.deals[place];
            let id = quoted_id(&deal.terms.id);
            let message = format!(
                "the PPA {id} {verb} meter values of {}. {remedy}",
                list(deal, &flawed, time)
            );
            causes[place].push(Cause::warning(code, message));
        }
    }

    if flaws.is_partial
        && let Some(place) = case
            .deals
            .iter()
            .position(|deal| deal.is_active_within(&case.period))
    {
        let message = "the bill depends on too many meters or values to check them all, so only the nearest were checked. \
                       A shorter period may help";
        causes[place].push(Cause::warning("values_unchecked", message.to_owned()));
    }
    causes
}

pub(super) fn waiting(id: &ContractId, waiting: Waiting) -> Cause {
    let id = quoted_id(id);
    let subject = match waiting {
        Waiting::Signed => format!("the PPA {id}"),
        Waiting::Offered => format!("the offered PPA {id}"),
        Waiting::Change => format!("a change of the PPA {id}"),
        Waiting::RivalChange => format!("a change of a PPA that competes with {id}"),
        Waiting::NewRival => format!("a new PPA that competes with {id}"),
    };
    let code = match waiting {
        Waiting::Signed | Waiting::Change | Waiting::RivalChange => "awaits_approval",
        Waiting::Offered | Waiting::NewRival => Cause::PROPOSED,
    };

    let message = format!(
        "{subject} awaits approval, and can still change this bill. Have it approved or withdrawn, and then seal and bill again; \
         `gridseal ppa list` and `gridseal pending` show what waits"
    );
    Cause::warning(code, message)
}

pub(super) fn warnings(
    case: &Case<'_>,
    deal: &Deal<'_>,
    found: &Findings,
    resealing: Resealing,
    time: ShowTime<'_>,
) -> Vec<Cause> {
    let id = quoted_id(&deal.terms.id);
    let mut causes = Vec::new();

    if !found.unsealed.is_empty() {
        let span = found.unsealed.span();
        let message = format!(
            "the firm PPA {id} is not billed {}, which have no meter values and were never sealed. {}",
            during(&found.unsealed, time),
            seal(span.start, span.end - 1)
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

pub(super) fn notes(case: &Case<'_>, deal: &Deal<'_>, found: &Findings, time: ShowTime<'_>) -> Vec<Cause> {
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

fn list(deal: &Deal<'_>, flawed: &[&Flawed<'_>], time: ShowTime<'_>) -> String {
    let mut parts = Vec::new();
    for one in flawed.iter().take(MAX_NAMED) {
        let mut name = quoted_id(&one.name);
        if one.name != *one.side {
            name += &format!(" below {}", quoted_id(one.side));
        }
        if one.side != deal.seller && one.side != deal.buyer {
            name += ", which can affect it through other PPAs,";
        }
        parts.push(format!("{name} {}", during(&one.epochs, time)));
    }

    if flawed.len() > MAX_NAMED {
        parts.push(format!("{} more", flawed.len() - MAX_NAMED));
    }
    parts.join("; and of ")
}

fn during(epochs: &EpochSet, time: ShowTime<'_>) -> String {
    format!(
        "in {} epoch(s) between {} and {}",
        epochs.len(),
        time(epochs.span().start),
        time(epochs.span().end)
    )
}

fn seal(first: u64, last: u64) -> String {
    format!("Run `gridseal seal --from {first} --to {last}`, and bill again")
}
