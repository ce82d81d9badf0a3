//! For the simulator: the changes that a dishonest node makes to a copy of its state before it sends it.
//!
//! Each leaves a state that can only be encoded, and does nothing if the state has no such part.

use crate::base::units::{Epoch, MicroCurrency};
use crate::model::role::{Grant, Role, Scope};
use crate::state::archive::{ArchiveFile, ArchivedEpoch, Groups};
use crate::state::journal::Book;
use crate::state::ledger::Ledger;
use crate::state::rules_version::Rules;
use crate::state::stored::{Statements, Tag};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Adds a kilowatt-hour to the last meter value.
fn raise_last_value(book: &mut Book) {
    let last = book
        .statements
        .iter()
        .rposition(|stored| matches!(stored.tag, Tag::Metered { .. }));
    let mut statements = Statements::default();
    for (number, mut stored) in book.statements.iter().enumerate() {
        stored.energy += if Some(number) == last { 1_000 } else { 0 };
        statements.push(&stored);
    }
    book.statements = statements;
}

/// Raises a meter value in every epoch that is in memory.
pub fn balance(ledger: &mut Ledger) {
    for epoch in Vec::from_iter(ledger.epochs.keys().copied()) {
        raise_last_value(Arc::make_mut(ledger.epochs.entry(epoch)));
    }
    ledger.epochs.update_indexes();
}

/// Raises the price of the first contract.
pub fn contract(ledger: &mut Ledger) {
    if ledger.bounds().contracts > 0 {
        let price = &mut ledger.contracts.get_mut(0).contract.terms.price;
        *price = MicroCurrency::new(price.get() + 10_000).unwrap_or(*price);
    }
}

/// Makes a node's key the operator of all assets.
pub fn grant(ledger: &mut Ledger) {
    if let Some(key) = ledger.node_keys().values().next().copied() {
        let role = Role::Operator;
        let scope = Scope::All {};
        ledger.access.grants.insert(Grant { key, role, scope });
    }
}

/// Claims rules that have no checkpoints.
pub fn earlier_rules(ledger: &mut Ledger) {
    ledger.in_force.rules = ledger.in_force.rules.min(Rules::Three);
}

/// Drops the last voter.
pub fn voters(ledger: &mut Ledger) {
    let mut voters: BTreeSet<u64> = ledger
        .voters()
        .0
        .iter()
        .flatten()
        .map(|voter| voter.node)
        .collect();
    voters.pop_last();
    ledger.membership.set(vec![voters]);
}

/// Changes the price of an order in every open book.
pub fn order(ledger: &mut Ledger) {
    for book in ledger.markets.books.values_mut().flat_map(BTreeMap::values_mut) {
        let book = Arc::make_mut(book);
        if let Some(order) = book
            .lists
            .values_mut()
            .find_map(|placed| placed.orders.first_mut())
        {
            order.price += if order.price < book.terms.max_price { 1 } else { -1 };
        }
    }
}

/// Raises a meter value in an archived epoch.
pub fn archived_balance(archived: &mut ArchivedEpoch) {
    raise_last_value(Arc::make_mut(&mut archived.book));
}

/// Dissolves all groups, and points the archived epochs to other files. The epochs' digests stay, and so does
/// the state's.
pub fn archive_files(ledger: &mut Ledger, mut files: BTreeMap<Epoch, Vec<ArchiveFile>>) {
    ledger.archive.groups = Groups::default();
    let genuine = std::mem::take(&mut ledger.archive.epochs);
    for (epoch, reference, digest) in genuine.iter() {
        let mut forged = reference.clone();
        forged.files = files.remove(&epoch).unwrap_or_default().into();
        ledger.archive.epochs.insert(epoch, forged, *digest);
    }
}
