//! Tells which PPAs are served before a new one or share a pool with it, and how to change that.

use causes::Command;
use ppa::editor::Editor;
use ppa::merit_order::{later_orders, ranked, split_pool};
use ppa::pool::{self, Admission, Sharing};
use ppa::wording::{listed, listed_ids, names};
use protocol::response::books::ppa::Ppa;
use terminal::text::say;

use super::end::how_to_replace;
use super::order;
use crate::cli::printed_commands::{Printed as _, printed, quoted};

/// `all` are the PPAs of its seller and its buyer, each once.
pub(super) fn advise(editor: &Editor<'_>, new: &Ppa, all: &[Ppa]) {
    if is_firm(new) {
        return;
    }

    let mut ahead = Vec::new();
    let mut behind = Vec::new();
    for ppa in ranked(&Vec::from_iter(all), new.lifetime().start) {
        let start = new.lifetime().start.max(ppa.lifetime().start);
        if ppa.id() == new.id() || !share_energy(new, ppa) || pool::are_pooled(new, ppa, start) {
            continue;
        }

        let rank = |ppa: &Ppa| (!is_firm(ppa), ppa.priority_in(start), ppa.current.age);
        if rank(ppa) < rank(new) {
            ahead.push(ppa);
        } else if ppa.current.age < new.current.age {
            behind.push(ppa);
        }
    }

    // Only a pool's newcomer passes older PPAs.
    if Sharing::of(new).is_some() && !behind.is_empty() {
        advise_passing(editor, new, &behind);
    }
    if ahead.is_empty() {
        return;
    }
    say(&format!(
        "{} is served after {}.",
        quoted(new.id()),
        listed(&ahead)
    ));

    let [seller, _] = new.roles();
    let sales = Vec::from_iter(all.iter().filter(|ppa| is_in_order_of(seller, ppa)));
    if let Some(pool) = split_pool(&sales, new.lifetime().start) {
        return say(&format!(
            "`{ppa_order}` can't change that, because any order would split the pool of {}.",
            names(pool),
            ppa_order = printed("ppa order")
        ));
    }

    let is_advised = predecessor(new, all).is_some_and(|old| advise_old_place(editor, new, old, all));
    if !is_advised {
        advise_first_place(editor, new, ahead);
    }
}

/// Says what a new PPA means for the others of its pool.
pub(super) fn describe_pool(id: &str, admission: &Admission<'_>) {
    if admission.members.is_empty() {
        return;
    }

    let effect = match admission.newcomer.sharing {
        Sharing::Fixed { .. } => "The others keep their shares.",
        Sharing::ByNeed => "That reduces what the others get whenever the surplus isn't enough for all.",
    };
    let others = listed_ids(admission.members.iter().map(|member| member.id.as_str()));
    say(&format!("{} is in a pool with {others}. {effect}", quoted(id)));
}

/// Says whether the pool's other buyers have a say in a proposal. For any other request, the node names those
/// who must sign.
pub(super) fn describe_pool_approvals(editor: &Editor<'_>, admission: &Admission<'_>) {
    if admission
        .members
        .iter()
        .all(|member| editor.operates(&member.buyer))
    {
        return;
    }

    // The past needs all counterparties, and the future no member of the pool (docs/internals/rules.md,
    // "The past" and "The future").
    if admission.newcomer.epochs.start < editor.calendar.next() {
        say(&format!(
            "It begins in the past, so once its buyer has approved it, the seller and the other buyers must approve it too. `{}` then shows it to them.",
            printed("pending")
        ));
    } else {
        say("Their buyers don't have to approve it.");
    }
}

fn advise_passing(editor: &Editor<'_>, new: &Ppa, behind: &[&Ppa]) {
    say(&format!(
        "{} is served before {}, which may therefore get less.",
        quoted(new.id()),
        listed(behind)
    ));

    let has_notice = |ppa: &&Ppa| ppa.current.offer.as_ref().is_some_and(|offer| offer.notice > 0);
    let protected = Vec::from_iter(behind.iter().copied().filter(has_notice));
    if editor.has_roles() && new.is_proposal() && !protected.is_empty() {
        say(&format!(
            "To begin within the notice of {}, it also needs the approval of their parties.",
            listed(&protected)
        ));
    }
}

fn advise_first_place(editor: &Editor<'_>, new: &Ppa, ahead: Vec<&Ppa>) {
    let [seller, _] = new.roles();
    let start = new.lifetime().start;
    let (firm, others): (Vec<&Ppa>, Vec<&Ppa>) = ahead.into_iter().partition(|ppa| is_firm(ppa));
    let (sales, foreign): (Vec<&Ppa>, Vec<&Ppa>) =
        others.into_iter().partition(|ppa| is_in_order_of(seller, ppa));

    if !sales.is_empty() {
        if new.is_proposal() {
            say("If the seller should serve it first instead, it runs this after the approval:");
        } else {
            say("If the seller should serve it first instead:");
        }
        say(&order::command(editor, seller, &[new.id()], start, false));
    }
    if !foreign.is_empty() {
        say(&format!(
            "The seller's order can't move {}. To have such a PPA served later, end it with `{}`, and add \
             it again from then under a new id.",
            listed(&foreign),
            Command::new("ppa end ID")
                .option("from", editor.calendar.argument(start))
                .printed()
        ));
    }
    if !firm.is_empty() {
        say(&format!(
            "Firm PPAs come first in any order, here {}.",
            listed(&firm)
        ));
    }
}

/// Tells how to give it the place of the PPA that it replaces or renews. Returns false if it has that place.
fn advise_old_place(editor: &Editor<'_>, new: &Ppa, old: &Ppa, all: &[Ppa]) -> bool {
    let [seller, _] = new.roles();
    let start = new.lifetime().start;
    let rank = |ppa: &Ppa| (ppa.priority_in(start), ppa.current.age);
    let all = ranked(&Vec::from_iter(all), start);

    let mut rivals = all.clone();
    rivals.retain(|ppa| {
        share_energy(new, ppa) && !is_firm(ppa) && rank(old) < rank(ppa) && rank(ppa) < rank(new)
    });
    if rivals.is_empty() {
        return false;
    }
    say(&format!(
        "The earlier PPA {} was served before {}.",
        quoted(old.id()),
        listed(&rivals)
    ));

    let is_movable = |ppa: &Ppa| is_in_order_of(seller, ppa);
    let sales: Vec<&Ppa> = all.into_iter().filter(|ppa| is_movable(ppa)).collect();
    let ahead = sales
        .iter()
        .filter(|ppa| rank(ppa) < rank(old) && ppa.overlaps(&(start..u64::MAX)));
    let ids: Vec<&str> = ahead.map(|ppa| ppa.id()).chain([new.id()]).collect();

    // An order numbers the seller's sales from 1, and is sent only if it moves one of them. Others keep their
    // numbers.
    let moves = sales.iter().zip(&ids).any(|(ppa, id)| ppa.id() != *id);
    let priority = i64::try_from(ids.len()).unwrap_or(i64::MAX);
    let (passed, left): (Vec<&Ppa>, Vec<&Ppa>) = rivals
        .into_iter()
        .partition(|ppa| is_movable(ppa) || (moves && priority < ppa.priority_in(start)));

    if !passed.is_empty() {
        // Passing another seller needs --force, which must not hide the other reasons for a refusal.
        let is_harmless = later_orders(&sales, start).next().is_none();
        let force = is_harmless && passed.iter().any(|ppa| ppa.roles()[0] != seller);
        if new.is_proposal() {
            say("To give it that place, the seller runs this once it is approved:");
        } else {
            say("To give it that place:");
        }
        say(&order::command(editor, seller, &ids, start, force));
    }
    for rival in left {
        say(&format!(
            "The seller's order can't move {}. To have that served later, {}.",
            quoted(rival.id()),
            how_to_replace(rival.id())
        ));
    }
    true
}

/// Whether the two have the same seller or the same buyer at some time.
fn share_energy(one: &Ppa, other: &Ppa) -> bool {
    let share_a_side = one.roles().into_iter().zip(other.roles()).any(|(a, b)| a == b);
    share_a_side && other.overlaps(&one.lifetime())
}

fn is_firm(ppa: &Ppa) -> bool {
    ppa.current.fields.delivery == "firm"
}

fn is_in_order_of(seller: &str, ppa: &Ppa) -> bool {
    ppa.roles()[0] == seller && ppa.current.fields.asset == seller
}

/// A void or earlier PPA of both parties, or else a void one of either. Of several, it is the best placed,
/// because a second wrong attempt was itself served last.
fn predecessor<'a>(new: &Ppa, all: &'a [Ppa]) -> Option<&'a Ppa> {
    let has_successor = |old: &Ppa| {
        all.iter()
            .any(|ppa| ppa.roles() == old.roles() && ppa.current.age > old.current.age)
    };
    let precedes = |old: &&Ppa| {
        if old.roles() == new.roles() {
            old.lifetime().is_empty() || old.lifetime().end <= new.lifetime().start
        } else {
            old.lifetime().is_empty() && !has_successor(old)
        }
    };

    let older = all.iter().filter(|ppa| ppa.current.age < new.current.age);
    older.filter(precedes).min_by_key(|old| {
        (
            old.roles() != new.roles(),
            old.priority_in(new.lifetime().start),
            old.current.age,
        )
    })
}
