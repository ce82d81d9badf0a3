//! Puts findings into words. The node does that, so that the command and the web page say the same.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use formatting::{counted, decimal, plural};
use ledger::{AssetId, ContractId, Role};
use proofs::epoch_text;
use protocol::id_text::{command_line, quoted_id, shell_option};
use protocol::response::books::diagnosis::Cause;

use super::active_ppa::ActivePpa;
use super::cap_order::CapOrder;
use super::case::Case;
use super::findings::Findings;
use super::flaws::{Flawed, Flaws};
use super::sides::Sides;
use super::waiting::Waiting;
use crate::api::reader::Part;
use crate::base::epoch_set::EpochSet;

/// The maximum number of assets or labels that one cause names.
const MAX_NAMED: usize = 3;

/// Shows when an epoch begins.
type ShowTime<'a> = &'a dyn Fn(u64) -> String;

/// What sealing again would do to a PPA whose cap has room.
#[derive(Clone, Copy)]
pub(super) enum Resealing {
    ChangesNothing,
    DeliversMore,
    /// It is enough to seal the PPA's owner, and the reader may not seal whole epochs.
    DeliversMoreUnderOwner,
    /// `gridseal seal` skips this epoch, to keep the shares of a capped pool.
    DeliversMoreIfForced(u64),
    Unchecked,
}

/// One kind of flaw: the meters that have it, and the words for it.
struct FlawKind<'a> {
    meters: &'a [Flawed<'a>],
    code: &'static str,
    verb: &'static str,
    remedy: &'static str,
}

/// What is wrong with the meter values, and what wasn't checked, for each of the case's PPAs.
pub(super) fn flaws(
    case: &Case<'_>,
    sides: &Sides<'_>,
    flaws: &Flaws<'_>,
    time: ShowTime<'_>,
) -> Vec<Vec<Cause>> {
    let kinds = [
        FlawKind {
            meters: &flaws.missing,
            code: Cause::MISSING_VALUES,
            verb: "lacks",
            remedy: "They count as 0. Have them imported or sent, and then seal and bill again. For a \
                     register that has ended or began later, add its column with zeros to the meter's own \
                     file, or send 0 under its label",
        },
        FlawKind {
            meters: &flaws.estimated,
            code: Cause::ESTIMATED_VALUES,
            verb: "rests on estimated",
            remedy: "Once measured values are imported or sent, seal and bill again",
        },
        FlawKind {
            meters: &flaws.cleared,
            code: "cleared_values",
            verb: "rests on cleared",
            remedy: "Have the right values imported, or 0 if there was no energy, and then seal and bill \
                     again. If a label was a mistake, import the meter's own file again with \
                     --replace-label LABEL",
        },
    ];

    let mut causes = vec![Vec::new(); case.active_ppas.len()];
    for FlawKind {
        meters,
        code,
        verb,
        remedy,
    } in kinds
    {
        let mut by_ppa = BTreeMap::<_, Vec<_>>::new();
        for flawed in meters {
            by_ppa.entry(flawed.ppa_place).or_default().push(flawed);
        }

        for (place, flawed) in by_ppa {
            let ppa = &case.active_ppas[place];
            let id = quoted_id(&ppa.terms.id);
            let message = format!(
                "the PPA {id} {verb} meter values of {}. {remedy}",
                list(ppa, &flawed, time)
            );
            causes[place].push(Cause::warning(code, message));
        }
    }

    // The limits of the check concern the whole bill, so each is reported with only one PPA.
    if (flaws.is_partial || flaws.lacks_look_back)
        && let Some(place) = case
            .active_ppas
            .iter()
            .position(|ppa| ppa.is_active_within(&case.period))
    {
        causes[place].push(too_large(flaws));
    }

    let mut dependencies = sides.dependencies.iter();
    if let Some(first) = dependencies.find(|dependency| !case.may_read(Part::Whole, dependency.side)) {
        causes[first.ppa_place].push(unchecked_partners(case, sides));
    }
    causes
}

fn too_large(flaws: &Flaws<'_>) -> Cause {
    if flaws.is_partial {
        let message = "the bill depends on too many meters or values to check them all, so only the nearest were checked. \
                       Bill a shorter period, or accept that with --strict in place of --complete";
        return Cause::warning("values_unchecked", message.to_owned());
    }

    let message = "the bill depends on too many values to check the days before its period, so a register that is absent \
                   throughout wasn't noticed";
    Cause::note(Cause::REGISTERS_UNCHECKED, message.to_owned())
}

/// It must not depend on whether these sides have other PPAs, because that is private.
fn unchecked_partners(case: &Case<'_>, sides: &Sides<'_>) -> Cause {
    let all = sides.dependencies.iter().map(|dependency| dependency.side);
    let unreadable = BTreeSet::from_iter(all.filter(|side| !case.may_read(Part::Whole, side)));

    let message = format!(
        "any PPAs between {} and assets that this key may not read weren't checked. Missing values or a lifetime cap there can change this bill",
        names(unreadable.iter())
    );
    Cause::note(Cause::PARTNERS_UNCHECKED, message)
}

/// A bill that isn't for payment has no `order`.
pub(super) fn used_up_cap(ppa: &ActivePpa<'_>, order: Option<CapOrder>) -> Cause {
    let fact = format!("the PPA {} {}", quoted_id(&ppa.terms.id), has_used_up(ppa));

    match order {
        None => Cause::note(
            "cap_used_up",
            format!("{fact}, in the epochs that were sealed first"),
        ),
        Some(order) => about_order(&ppa.terms.id, order, &fact),
    }
}

/// `None` if the rival's cap is in order.
pub(super) fn rivals_cap(ppa: &ActivePpa<'_>, rival: &ActivePpa<'_>, order: CapOrder) -> Option<Cause> {
    if order == CapOrder::Right {
        return None;
    }

    let fact = format!(
        "the PPA {}, which can affect {}, {}",
        quoted_id(&rival.terms.id),
        quoted_id(&ppa.terms.id),
        has_used_up(rival)
    );
    Some(about_order(&rival.terms.id, order, &fact))
}

fn has_used_up(ppa: &ActivePpa<'_>) -> String {
    let total_kwh = decimal(ppa.terms.energy_total.unwrap_or_default().wide(), 3);
    format!("has used up its lifetime cap of {total_kwh} kWh")
}

fn about_order(id: &ContractId, order: CapOrder, fact: &str) -> Cause {
    let repair = format!(
        "`{}`, add the PPA and its price changes again under a new id, seal its whole term, and bill again",
        command_line("ppa end", &[id.as_str()], "--from start")
    );

    match order {
        CapOrder::Right => Cause::note("cap_used_up", fact.to_owned()),
        CapOrder::Wrong => Cause::warning(
            "cap_out_of_order",
            format!("{fact}, but later epochs got energy that was due to earlier ones. Run {repair}"),
        ),
        CapOrder::Unchecked => Cause::warning(
            "cap_unchecked",
            format!(
                "{fact}, but there are too many epochs to check whether it went to the earliest ones. If they were sealed in order \
                 of time, use --strict in place of --complete. Otherwise run {repair}"
            ),
        ),
    }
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

/// The warnings about a PPA's epochs that should be sealed, or sealed again.
pub(super) fn warnings(
    case: &Case<'_>,
    ppa: &ActivePpa<'_>,
    found: &Findings,
    resealing: Resealing,
    time: ShowTime<'_>,
) -> Vec<Cause> {
    let id = quoted_id(&ppa.terms.id);
    let mut causes = Vec::new();

    if !found.unsealed.is_empty() {
        let span = found.unsealed.span();
        let message = format!(
            "the firm PPA {id} is not billed {}, which have no meter values and were never sealed. {}",
            during(&found.unsealed, time),
            seal_advice(case, span.start, span.end - 1)
        );
        causes.push(Cause::warning("firm_unsealed", message));
    }

    let (code, effect) = match resealing {
        Resealing::ChangesNothing => return causes,
        Resealing::DeliversMore | Resealing::DeliversMoreUnderOwner | Resealing::DeliversMoreIfForced(_) => {
            ("cap_has_room", "would deliver more in this period")
        }
        Resealing::Unchecked => (
            "cap_unchecked",
            "the node couldn't check whether it would deliver more",
        ),
    };
    let first = ppa.span().start.max(case.period.start);
    let last = ppa.span().end.min(case.period.end) - 1;
    let remedy = match resealing {
        Resealing::DeliversMoreIfForced(epoch) => format!(
            "Run `gridseal call balancing.sealEpoch epoch={}`, which can also move the shares of pools, and bill again",
            epoch_text::start(epoch, case.time.epoch_ms)
        ),
        Resealing::DeliversMoreUnderOwner => seal_under_advice(case, &ppa.terms.asset, first, last),
        _ => seal_advice(case, first, last),
    };
    let message = format!("the PPA {id} has room under its lifetime cap, and {effect}. {remedy}");
    causes.push(Cause::warning(code, message));
    causes
}

/// The notes that explain a small delivery: the PPA's dates, and a side without energy.
pub(super) fn notes(
    case: &Case<'_>,
    ppa: &ActivePpa<'_>,
    found: &Findings,
    time: ShowTime<'_>,
) -> Vec<Cause> {
    let id = quoted_id(&ppa.terms.id);
    let asset = quoted_id(case.asset);
    let mut causes = Vec::new();

    for (verb, epoch, order, count) in [
        ("starts", ppa.span().start, "earlier", found.before_start),
        ("ends", ppa.span().end, "later", found.after_end),
    ] {
        if count > 0 {
            let message = format!(
                "the PPA {id} {verb} at {}, so it doesn't cover {count} {order} epoch{} in which {asset} drew or fed in energy",
                time(epoch),
                plural(count)
            );
            causes.push(Cause::note(Cause::DATES, message));
        }
    }

    if let Some(side) = &found.idle_side
        && ppa.is_active_within(&case.period)
    {
        let message = format!(
            "the PPA {id} depends on {}, whose meter values in this period are all 0",
            quoted_id(side)
        );
        causes.push(Cause::note("only_zeros", message));
    }
    causes
}

/// Names the first few flawed meters, each with its epochs.
fn list(ppa: &ActivePpa<'_>, flawed: &[&Flawed<'_>], time: ShowTime<'_>) -> String {
    let mut parts = Vec::new();
    for one in flawed.iter().take(MAX_NAMED) {
        let mut name = quoted_id(&one.name);
        if one.name != *one.side {
            name += &format!(" below {}", quoted_id(one.side));
        }
        if !one.labels.is_empty() {
            name += &format!(" (labelled {})", names(one.labels.iter()));
        }
        if one.side != ppa.seller && one.side != ppa.buyer {
            name += ", which can affect it through other PPAs,";
        }
        parts.push(format!("{name} {}", during(&one.epochs, time)));
    }

    if flawed.len() > MAX_NAMED {
        parts.push(format!("{} more", flawed.len() - MAX_NAMED));
    }
    parts.join("; and of ")
}

fn names(all: impl ExactSizeIterator<Item = impl Display>) -> String {
    let more = all.len().saturating_sub(MAX_NAMED);
    let named = Vec::from_iter(all.take(MAX_NAMED).map(quoted_id)).join(", ");
    if more == 0 {
        return named;
    }
    format!("{named} or {more} more")
}

fn during(epochs: &EpochSet, time: ShowTime<'_>) -> String {
    format!(
        "in {} between {} and {}",
        counted(epochs.len(), "epoch"),
        time(epochs.span().start),
        time(epochs.span().end)
    )
}

fn seal_under_advice(case: &Case<'_>, owner: &AssetId, first: u64, last: u64) -> String {
    let command = format!(
        "gridseal seal {} {}",
        epoch_text::period_options(first, last, case.time.epoch_ms),
        shell_option("under", owner.as_str())
    );

    let operates = |key: &_| case.ledger.access().holds(key, Role::Operator, owner);
    if case.reader.passes(case.ledger, operates) {
        return format!("Run `{command}`, and bill again");
    }
    format!(
        "Ask the operator of {} to run `{command} --key FILE`, and bill again",
        quoted_id(owner)
    )
}

fn seal_advice(case: &Case<'_>, first: u64, last: u64) -> String {
    let from = epoch_text::start(first, case.time.epoch_ms);
    let to = epoch_text::end(last, case.time.epoch_ms);

    // Sealing whole epochs needs that role (docs/internals/rules.md, "Roles").
    if !case.reader.has_everywhere(case.ledger, &[Role::Operator]) {
        return format!(
            "Ask a party with the role `operator` on `*` to seal the epochs from {from} to {to}, and bill again"
        );
    }
    format!("Run `gridseal seal --from {from} --to {to}`, and bill again")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cap_that_is_too_large_to_check_fails_a_complete_bill_and_names_the_ways_out() {
        let cause = about_order(&"sun".parse().expect("an id"), CapOrder::Unchecked, "");

        assert!(cause.warning);
        for way in ["--strict", "gridseal ppa end sun --from start"] {
            assert!(cause.message.contains(way), "{cause:?}");
        }
    }
}
