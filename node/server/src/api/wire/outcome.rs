//! What an action answered, as JSON: one shape an outcome, whichever way the action came (unsigned, or in an
//! envelope).

use std::collections::BTreeSet;
use std::sync::Arc;

use ledger::log::outcome::{Autoseal, Held};
use ledger::model::seal::SealRef;
use ledger::{Action, Epoch, Ledger, Outcome, Settlement, Statement, StatementId};
use parking_lot::RwLockReadGuard;
use serde_json::{Value, json};

use super::answer::Answer;
use super::backend::{Backend, Receipt, Unanswered};
use super::balancing::sealed;
use super::call::{self, Call};
use super::error::Fault;
use super::wire;
use super::writer::Writer;

/// What was asked of settlements: their outcome doesn't say it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Settled {
    /// One, of this epoch: its statements are shown.
    Alone(Epoch),
    /// So many; of totals also in which epochs.
    Many(usize, BTreeSet<Epoch>),
}

impl Settled {
    /// How many an action has.
    pub(crate) fn many(action: &Action) -> Settled {
        match action {
            Action::Settle { settlements } => Settled::Many(settlements.len(), BTreeSet::new()),
            Action::SettleRoster { batch } => Settled::Many(batch.rows.len(), BTreeSet::new()),
            Action::SetTotals { totals } => {
                let epochs = totals.iter().map(|total| total.epoch);
                Settled::Many(totals.len(), epochs.collect())
            }
            Action::SetRosterTotals { batch } => Settled::Many(batch.rows.len(), [batch.epoch].into()),
            _ => Settled::Many(0, BTreeSet::new()),
        }
    }

    /// The same of a signed action, whose answer is that of the single settlement if it is one.
    pub(crate) fn signed(action: &Action) -> Settled {
        match action {
            Action::Settle { settlements } | Action::SetTotals { totals: settlements } => {
                match settlements.as_slice() {
                    [Settlement { epoch, .. }] => Settled::Alone(*epoch),
                    _ => Settled::many(action),
                }
            }
            _ => Settled::many(action),
        }
    }
}

/// The answer to a receipt that is no refusal.
pub(crate) async fn answer(call: &Call, receipt: Receipt) -> Result<Answer, Fault> {
    settled(call, receipt, Settled::Many(0, BTreeSet::new())).await
}

/// The answer to a receipt that is no refusal, of settlements that were asked for so.
pub(crate) async fn settled(call: &Call, receipt: Receipt, asked: Settled) -> Result<Answer, Fault> {
    let body = match &receipt.outcome {
        Outcome::Refused { refusal } => {
            return Err(Fault::Refused {
                refusal: refusal.clone(),
                now: Some(receipt.now),
            });
        }
        Outcome::Began { cluster, index } => json!({ "cluster": cluster, "index": index }),
        Outcome::Asset { index, .. } | Outcome::AuditRule { index } | Outcome::Node { index } => {
            json!({ "index": index })
        }
        Outcome::AssetFrom {
            index, valid_from, ..
        } => json!({ "valid_from": valid_from, "index": index }),
        Outcome::ContractFrom {
            index,
            contract,
            valid_from,
        } => {
            let mut body = wire::contract_from(contract, *valid_from);
            body["index"] = json!(index);
            body
        }
        Outcome::MeritOrderFrom {
            contracts,
            valid_from,
            ..
        } => {
            let contracts = contracts.iter();
            contracts
                .map(|contract| wire::contract_from(contract, *valid_from))
                .collect()
        }
        Outcome::Totals {
            index,
            first,
            count,
            booked,
            late,
        } => match asked {
            Settled::Alone(epoch) => {
                let ledger = ledger_at(&*call.backend, epoch).await?;
                let booked: Vec<Statement> = ledger.booked(epoch, *index, *first, *count).collect();
                let statements: Vec<_> = booked.iter().map(wire::statement).collect();
                json!({ "statements": statements, "index": index })
            }
            Settled::Many(accepted, epochs) => {
                let mut corrected = 0;
                for epoch in epochs.into_iter().filter(|_| *booked > 0) {
                    let ledger = ledger_at(&*call.backend, epoch).await?;
                    corrected += ledger.corrected(epoch, *index, *first, *count);
                }
                json!({
                    "accepted": accepted,
                    "booked": booked,
                    "corrected": corrected,
                    "unchanged": accepted.saturating_sub(*booked as usize),
                    "late": late,
                    "index": index,
                })
            }
        },
        Outcome::Reading {
            index,
            meter,
            reading,
            processed,
        } => {
            let mut body = wire::reading(meter, reading, *processed);
            body["index"] = json!(index);
            body
        }
        Outcome::Rules { index, rules } => json!({ "rules": rules, "index": index }),
        Outcome::Roster { index, roster } => json!({ "roster": roster, "index": index }),
        Outcome::Approved { index, approvals } => json!({ "index": index, "approvals": approvals }),
        Outcome::Contract { index, contract } => {
            let mut body = wire::contract(contract);
            body["index"] = json!(index);
            body
        }
        Outcome::MeritOrder { contracts, .. } => contracts.iter().map(wire::contract).collect(),
        Outcome::Settled {
            index,
            first,
            count,
            autoseals,
        } => {
            if let Settled::Alone(epoch) = asked {
                let (index, position) = (*index, *first);
                let id = StatementId { index, position };
                let statement = ledger_at(&*call.backend, epoch).await?.statement(epoch, id);
                let mut body =
                    json!({ "statement": statement.as_ref().map(wire::statement), "index": index });
                if let Some(sealed) = autoseals.first() {
                    body["autoseal"] = autoseal(sealed);
                }
                return Ok(Answer::to(&receipt, body));
            }
            let mut body = json!({ "accepted": count, "index": index });
            if !autoseals.is_empty() {
                body["autoseals"] = autoseals.iter().map(autoseal).collect();
            }
            body
        }
        Outcome::Sealed { index, seal } => {
            let (backend, seal) = (Arc::clone(&call.backend), seal.clone());
            let signed = backend.signed(*index).await;
            let statements = ledger_at(&*backend, seal.epoch)
                .await?
                .journal_len(&seal.asset, seal.epoch);
            let answer = Answer::written(statements, move |mut out| async move {
                show(&*backend, &seal, signed, &mut out).await?;
                out.finish().await
            });
            return Ok(Answer::to(&receipt, answer));
        }
        Outcome::EpochSealed { .. } => return epoch_sealed(call, receipt, Detail::Full).await,
    };
    Ok(Answer::to(&receipt, body))
}

/// The ledger, to show what was just done. If it can't be shown, nothing must say that it was not done.
async fn ledger_at(backend: &dyn Backend, epoch: Epoch) -> Result<RwLockReadGuard<'_, Ledger>, Fault> {
    let shown = call::ledger_at(backend, epoch).await;
    shown.map_err(|_| Fault::Unanswered(Unanswered::Unknown))
}

/// Writes a seal that was just made, with this node's token if it signed the block.
async fn show(backend: &dyn Backend, seal: &SealRef, signed: bool, out: &mut Writer) -> Result<(), Fault> {
    let sealed = {
        let ledger = ledger_at(backend, seal.epoch).await?;
        let record = ledger.seal_record(&seal.asset, seal.epoch, Some(seal.version));
        record.map(|record| sealed::render(&ledger, record))
    };
    // Seals are immutable and this one is applied, so there is a record of it.
    let Some(sealed) = sealed else { return Ok(()) };
    let written = sealed.finish(backend, signed).write(backend, out).await;
    written.map_err(|_| Fault::Unanswered(Unanswered::Unknown))
}

/// How much of each seal an answer says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Detail {
    /// All there is.
    Full,
    /// Its name and digest.
    Brief,
}

/// The answer to a whole-epoch sealing.
pub(crate) async fn epoch_sealed(call: &Call, receipt: Receipt, detail: Detail) -> Result<Answer, Fault> {
    let Outcome::EpochSealed { index, seals, held } = receipt.outcome else {
        return Box::pin(answer(call, receipt)).await;
    };
    let backend = Arc::clone(&call.backend);
    let signed = detail == Detail::Full && !seals.is_empty() && backend.signed(index).await;
    let written = Answer::written(seals.len(), move |mut out| async move {
        out.begin(b'{');
        out.field("block", &(!seals.is_empty()).then_some(index));
        out.name("held");
        out.begin(b'[');
        for Held { asset, refusal } in &held {
            out.item(&wire::held(asset, refusal));
            out.give().await?;
        }
        out.end(b']');
        out.field("index", &index);
        out.name("seals");
        out.begin(b'[');
        for seal in seals.iter() {
            match detail {
                Detail::Full => show(&*backend, seal, signed, &mut out).await?,
                Detail::Brief => {
                    let ledger = ledger_at(&*backend, seal.epoch).await?;
                    let record = ledger.seal_record(&seal.asset, seal.epoch, Some(seal.version));
                    record
                        .iter()
                        .for_each(|record| out.item(&wire::seal_name(record)));
                }
            }
            out.give().await?;
        }
        out.end(b']');
        out.end(b'}');
        out.finish().await
    });
    Ok(written.at(Some(receipt.now)))
}

/// What became of an `autoseal` within a batch.
pub(crate) fn autoseal(autoseal: &Autoseal) -> Value {
    match &autoseal.result {
        Ok(seal) => json!({
            "settlement": autoseal.settlement,
            "seal": { "assetId": seal.asset, "epoch": seal.epoch, "version": seal.version },
        }),
        Err(refusal) => json!({ "settlement": autoseal.settlement, "error": wire::refusal(refusal) }),
    }
}
