//! The order in which a seller's sales are served, and what a new order would change.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use protocol::response::books::ppa::Ppa;
use session::{Session, ppas};

use crate::Error;

/// The epochs from the first start to the last end of those that aren't void.
pub fn span(ppas: &[&Ppa]) -> Range<u64> {
    let lifetimes = ppas
        .iter()
        .map(|ppa| ppa.lifetime())
        .filter(|lifetime| !lifetime.is_empty());
    lifetimes
        .reduce(|a, b| a.start.min(b.start)..a.end.max(b.end))
        .unwrap_or_default()
}

/// Whether the PPAs have this order in an epoch, without a tie.
pub fn is_set(order: &[&Ppa], epoch: u64) -> bool {
    order.is_sorted_by(|a, b| a.priority_in(epoch) < b.priority_in(epoch))
}

/// Whether the PPAs have this order in an epoch and all later ones.
pub fn is_set_from(order: &[&Ppa], first: u64) -> bool {
    changes(order, first)
        .into_iter()
        .all(|epoch| is_set(order, epoch))
}

/// The PPAs in the merit order of an epoch.
pub fn ranked<'a>(ppas: &[&'a Ppa], epoch: u64) -> Vec<&'a Ppa> {
    let mut ranked = ppas.to_vec();
    ranked.sort_by_key(|ppa| (ppa.priority_in(epoch), ppa.current.age));
    ranked
}

/// This epoch, and the later ones in which a priority changes.
fn changes(ppas: &[&Ppa], first: u64) -> BTreeSet<u64> {
    ppas.iter()
        .flat_map(|ppa| &ppa.priorities)
        .map(|dated| dated.valid_from.max(first))
        .collect()
}

/// The epochs after this one in which the order changes.
pub fn later_orders(ppas: &[&Ppa], first: u64) -> impl Iterator<Item = u64> {
    let ids = |epoch| ranked(ppas, epoch).into_iter().map(Ppa::id);
    changes(ppas, first)
        .into_iter()
        .filter(move |epoch| *epoch > first && ids(*epoch).ne(ids(epoch - 1)))
}

/// Two PPAs that share in a pool, which any order splits.
pub fn split_pool<'a>(ppas: &[&'a Ppa], first: u64) -> Option<[&'a str; 2]> {
    let mut epochs = changes(ppas, first);
    epochs.extend(ppas.iter().map(|ppa| ppa.lifetime().start.max(first)));

    epochs.into_iter().find_map(|epoch| {
        let mut pools = BTreeMap::new();
        ppas.iter()
            .filter(|ppa| ppa.overlaps(&(epoch..epoch + 1)))
            .find_map(|ppa| {
                let pool = (ppa.priority_in(epoch), ppa.current.fields.share?.is_some());
                Some([pools.insert(pool, ppa.id())?, ppa.id()])
            })
    })
}

/// A sale that would change places with another seller's PPA of its buyer.
#[derive(Debug, PartialEq, Eq)]
pub struct RankChange {
    /// The buyer of both.
    pub buyer: String,
    /// The sale's id.
    pub sale: String,
    /// The other PPA's id.
    pub rival: String,
}

/// The first such change that this order would cause, since priorities count across sellers.
pub async fn changed_rank(
    session: &Session,
    wanted: &[&Ppa],
    first: u64,
) -> Result<Option<RankChange>, Error> {
    for (sale, priority) in wanted.iter().zip(1i64..) {
        let [seller, buyer] = sale.roles();
        let lifetime = sale.lifetime();
        let epochs = first.max(lifetime.start)..lifetime.end;
        let competes = |ppa: &Ppa| ppa.current.fields.delivery != "firm" && ppa.overlaps(&epochs);
        let stays = changes(&[sale], first)
            .into_iter()
            .all(|epoch| sale.priority_in(epoch) == priority);
        if stays || !competes(sale) {
            continue;
        }
        for rival in ppas::of(session, Some(buyer)).await? {
            if rival.roles()[1] != buyer || rival.roles()[0] == seller || !competes(&rival) {
                continue;
            }
            let common = epochs.start.max(rival.lifetime().start)..epochs.end.min(rival.lifetime().end);
            let moves = |epoch: &u64| {
                let theirs = rival.priority_in(*epoch);
                sale.priority_in(*epoch).cmp(&theirs) != priority.cmp(&theirs)
            };
            if changes(&[sale, &rival], common.start).range(common).any(moves) {
                return Ok(Some(RankChange {
                    buyer: buyer.to_owned(),
                    sale: sale.id().to_owned(),
                    rival: rival.id().to_owned(),
                }));
            }
        }
    }
    Ok(None)
}
