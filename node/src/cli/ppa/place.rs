//! Tells how to give a new PPA, which is served last, the place of the one that it replaces or renews.

use protocol::response::books::ppa::Ppa;

use super::order::{self, later_orders, ranked, split_pool};
use super::session::Session;
use super::wording::{how_to_replace, names, say};
use crate::cli::support::program_name::quoted;

/// `all` are the PPAs of its seller and its buyer, each once.
pub(super) fn advise(session: &Session<'_>, new: &Ppa, all: &[Ppa]) {
    let Some(old) = predecessor(new, all) else {
        return;
    };
    let [seller, _] = new.roles();
    let start = new.lifetime().start;
    let rank = |ppa: &Ppa| (ppa.priority_in(start), ppa.current.age);
    let all = ranked(&Vec::from_iter(all), start);

    let mut rivals = all.clone();
    rivals.retain(|ppa| compete(new, ppa) && rank(old) < rank(ppa) && rank(ppa) < rank(new));
    if rivals.is_empty() {
        return;
    }
    say(&format!(
        "{} is served after {}, whereas {} was served before.",
        quoted(new.id()),
        names(rivals.iter().map(|ppa| ppa.id())),
        quoted(old.id())
    ));

    let is_movable = |ppa: &Ppa| ppa.roles()[0] == seller && ppa.current.fields.asset == seller;
    let sales: Vec<&Ppa> = all.into_iter().filter(|ppa| is_movable(ppa)).collect();
    let ahead = sales
        .iter()
        .filter(|ppa| rank(ppa) < rank(old) && ppa.overlaps(&(start..u64::MAX)));
    let ids: Vec<&str> = ahead.map(|ppa| ppa.id()).chain([new.id()]).collect();

    // An order numbers the seller's sales from 1, and is sent only if it moves one of them. Others keep their numbers.
    let moves = sales.iter().zip(&ids).any(|(ppa, id)| ppa.id() != *id);
    let priority = i64::try_from(ids.len()).unwrap_or(i64::MAX);
    let (passed, left): (Vec<&Ppa>, Vec<&Ppa>) = rivals
        .into_iter()
        .partition(|ppa| is_movable(ppa) || (moves && priority < ppa.priority_in(start)));

    if !passed.is_empty() {
        // Passing another seller needs --force, which must not hide the other reasons for a refusal.
        let is_harmless = later_orders(&sales, start).next().is_none() && split_pool(&sales, start).is_none();
        let force = is_harmless && passed.iter().any(|ppa| ppa.roles()[0] != seller);
        if new.is_proposal() {
            say("To give it that place, the seller runs this once it is approved:");
        } else {
            say("To give it that place:");
        }
        say(&order::command(session, seller, &ids, start, force));
    }
    for rival in left {
        say(&format!(
            "The seller's order can't move {}. To have that served later, {}.",
            quoted(rival.id()),
            how_to_replace(rival.id())
        ));
    }
}

/// Whether the order of the two decides what they deliver.
fn compete(one: &Ppa, other: &Ppa) -> bool {
    let share_a_side = one.roles().into_iter().zip(other.roles()).any(|(a, b)| a == b);
    let is_firm = |ppa: &Ppa| ppa.current.fields.delivery == "firm";
    share_a_side && other.overlaps(&one.lifetime()) && !is_firm(one) && !is_firm(other)
}

/// A void or earlier PPA of both parties, or else a void one of either. Of several, it is the best placed, because a second wrong
/// attempt was itself served last.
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
