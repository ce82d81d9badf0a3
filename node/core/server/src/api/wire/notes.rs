//! Warnings about writes to contracts that probably did something other than their author meant. Each names
//! the way to correct it.

use std::collections::BTreeSet;

use causes::{Command, Message, message};
use ledger::model::contract::ppa::Ppa;
use ledger::model::contract::{Change, Delivery, Direction, Status, Terms};
use ledger::{Action, ContractId, Epoch, Ledger};
use proofs::epoch_text;
use protocol::id_text::quoted_id;

use crate::api::reader::{Part, Reader};

/// The field `note`.
pub(crate) fn join(notes: impl IntoIterator<Item = Option<Message>>) -> Option<Message> {
    notes
        .into_iter()
        .flatten()
        .reduce(|all, note| message!("{all}. Also, {note}"; all = all, note = note))
}

/// An epoch as the value of `valid_from`.
fn time(ledger: &Ledger, epoch: u64) -> String {
    epoch_text::start(epoch, ledger.epoch_ms().unwrap_or_default())
}

fn command(change: Change, id: &ContractId, from: &str) -> Message {
    let command = Command::new("call")
        .operand(format_args!("contract.{change}"))
        .parameter("contractId", id.as_str())
        .parameter("valid_from", from);
    message!("`{command}`"; command = command)
}

pub(crate) fn regardless_of_need(terms: &Terms) -> Option<Message> {
    ((terms.direction, terms.delivery) == (Direction::To, Delivery::AsAvailable)).then(|| {
        format!(
            "`{}` receives and pays for all available energy, regardless of its need; with the delivery `matched` it gets only what it needs",
            terms.partner
        ).into()
    })
}

/// Warns of the first of the requested contracts whose bills would depend on what is sealed, and in which
/// order.
pub(crate) fn depends_on_sealing(action: &Action, ledger: &Ledger) -> Option<Message> {
    let capped_pool = |terms: &Terms| {
        if ledger.has_rules_6() {
            None
        } else {
            capped_pool(terms)
        }
    };
    match action {
        Action::AddContract { terms, .. } | Action::ProposeContract { terms, .. } => capped_pool(terms),
        Action::AddContracts { contracts } => contracts.iter().find_map(|new| capped_pool(&new.terms)),
        _ => None,
    }
}

fn capped_pool(terms: &Terms) -> Option<Message> {
    (matches!(terms.delivery, Delivery::Shared { .. }) && terms.energy_total.is_some()).then(|| {
        format!(
            "{} has a lifetime cap in a pool, so all members' shares depend on the order in which epochs are sealed, and any \
             correction can move them. A contract that is added under rules 6 has no such effect",
            quoted_id(&terms.id)
        ).into()
    })
}

/// Warns of a new contract that overlaps another of the same seller and buyer.
pub(crate) fn overlap(ledger: &Ledger, reader: Reader, new: &[ContractId]) -> Option<Message> {
    let is_readable = |id: &&ContractId| {
        ledger
            .contract(id)
            .is_some_and(|found| reader.reads_contract(ledger, &found.terms))
    };
    let [older, newer] = ledger.overlap(&new.iter().filter(is_readable).cloned().collect())?;
    let from = older.lifetime().start.max(newer.lifetime().start);
    Some(message!(
        "{} overlaps {}, which has the same seller and buyer, so both are served from epoch {from} on. If it is meant to take the older \
         one's place, run {cancel}. `{change}` sets a new price without a second contract",
        quoted_id(&newer.terms().id),
        quoted_id(&older.terms().id);
        cancel = command(Change::Cancel, &older.terms().id, &time(ledger, from)),
        change = Command::new("ppa change")
    ))
}

/// An update without `valid_from`, and the date that the ledger gave it.
pub(crate) struct Undated<'a> {
    pub(crate) ledger: &'a Ledger,
    pub(crate) reader: Reader,
    pub(crate) from: u64,
}

impl Undated<'_> {
    fn reaches_ended_epochs(&self, ppas: &[Ppa<'_>]) -> bool {
        ppas.iter().any(|ppa| {
            let first = self.from.max(ppa.lifetime().start);
            first < self.ledger.epoch_now().get()
                && ppa.terms().valid_until.is_none_or(|last| first <= last.get())
        })
    }

    /// The first epoch before the date in which a side has unsealed values.
    fn skipped(&self, ppas: &[Ppa<'_>]) -> Option<u64> {
        let sides: BTreeSet<_> = ppas
            .iter()
            .flat_map(|ppa| [&ppa.terms().asset, &ppa.terms().partner])
            .collect();
        let readable: Vec<_> = sides
            .into_iter()
            .filter(|side| self.reader.reads(self.ledger, Part::Values, side))
            .collect();
        let start = ppas.iter().map(|ppa| ppa.lifetime().start).min()?;
        let end = ppas.iter().map(|ppa| ppa.lifetime().end).max()?;
        self.ledger
            .first_unsealed(&readable, start..end.min(self.from))
            .map(Epoch::get)
    }

    /// Warns of a surprising date for a change of status. `old_end` is the cancellation before this change.
    pub(crate) fn status(&self, id: &ContractId, change: Change, old_end: Option<Epoch>) -> Option<Message> {
        let ppa = self.ledger.ppa(id)?;
        let from = self.from;
        if ppa
            .statuses()
            .iter()
            .all(|(_, status)| *status == Status::Proposed)
        {
            return None;
        }
        let old_end = old_end.map(Epoch::get).filter(|_| change == Change::Cancel);
        let consequence = match old_end.filter(|end| *end < from) {
            Some(end) => message!(
                "it postpones the end from epoch {end}. To restore that end, run {restore}";
                restore = command(change, id, &time(self.ledger, end))
            ),
            None => {
                let ended = self.reaches_ended_epochs(&[ppa]).then(|| {
                    let first =
                        |undo| message!("{undo} and "; undo = command(undo, id, &time(self.ledger, from)));
                    let undo = match change {
                        Change::Cancel => Message::default(),
                        Change::Suspend => first(Change::Activate),
                        Change::Activate | Change::Confirm => first(Change::Suspend),
                    };
                    let again = if change == Change::Confirm {
                        Change::Activate
                    } else {
                        change
                    };
                    let next = old_end.unwrap_or(u64::MAX).min(self.ledger.epoch_now().get() + 1);
                    message!(
                        "it changes epochs that have ended. To leave them as they were, run {undo}{again}";
                        undo = undo,
                        again = command(again, id, &time(self.ledger, next))
                    )
                });
                let skipped = self.skipped(&[ppa]).map(|first| {
                    message!(
                        "it skips unsealed values, first in epoch {first}. To include them, run {include}";
                        include = command(change, id, &time(self.ledger, first))
                    )
                });
                join([ended.filter(|_| old_end != Some(from)), skipped])?
            }
        };
        Some(message!(
            "without `valid_from`, this applies to {} from epoch {from} on, so {consequence}",
            quoted_id(id);
            consequence = consequence
        ))
    }

    /// Warns of a surprising date for a merit order of these PPAs.
    pub(crate) fn order(&self, ppas: &[Ppa<'_>]) -> Option<Message> {
        let from = self.from;
        let next = self.ledger.epoch_now().get() + 1;
        let ended = self.reaches_ended_epochs(ppas).then(|| {
            format!(
                "it changes epochs that have ended. To leave them as they were, send `meritorder.set` with the old order and \
                 valid_from={}, and then with this one and valid_from={}",
                time(self.ledger, from),
                time(self.ledger, next)
            ).into()
        });
        let skipped = self.skipped(ppas).map(|first| {
            format!(
                "it skips unsealed values, first in epoch {first}. To include them, send `meritorder.set` again with \
                 valid_from={}",
                time(self.ledger, first)
            ).into()
        });
        let consequence = join([ended, skipped])?;
        let first = quoted_id(&ppas.first()?.terms().id);
        Some(message!(
            "without `valid_from`, the order that begins with {first} applies from epoch {from} on, so {consequence}";
            consequence = consequence
        ))
    }
}
