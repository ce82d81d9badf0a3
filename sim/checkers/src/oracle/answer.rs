//! Executes actions, and formats their outcomes in a notation shared by the oracle, the ledger and client
//! responses.

use std::fmt;

use super::allocation::Mix;
use super::entry::{Action, Key, Settlement};
use super::model::{Oracle, ROOT, Reading, Refused, Rule, Rules, Seal, refuse_if};
use super::reading::marks;

/// The largest magnitude of a settlement's energy and CO2.
const MAX_SETTLEMENT: i128 = 1 << 40;
/// How many epochs a `SealEpochs` may name.
const MAX_RANGE_EPOCHS: u64 = 64;
/// A `SealEpochs` stops after the epoch in which it reaches this many seals.
const MAX_RANGE_SEALS: usize = 256;

/// The outcome of an action.
#[derive(Clone, Debug, PartialEq)]
pub enum Answer {
    /// The action succeeded, and has no further result.
    Done,
    /// From rules 2 on: the terms changed from this epoch on.
    From(u64),
    /// The totals were accepted.
    Totals {
        /// How many statements were booked.
        statements: u64,
        /// How many totals booked something.
        booked: u64,
        /// How many of those were late for a side.
        late: u64,
    },
    /// A meter's last reading, and whether the one submitted was processed.
    Reading(Reading, bool),
    /// The version of the rules in force.
    Rules(u64),
    /// The action was refused, with the specification's code followed by its details.
    Refused(String),
    /// The settlements were booked, with the result of each `autoseal`.
    Settled(Vec<Result<Seal, String>>),
    /// An asset was sealed or corrected.
    Sealed(Box<Seal>),
    /// An epoch was sealed: the seals in order, and the held assets with their refusal codes.
    Epoch(Vec<Seal>, Vec<(String, String)>),
    /// The approval was recorded, and the next seal now has this many.
    Approved(usize),
    /// The action is pending: the assets whose operators must still sign, and how many more admins would
    /// complete it instead.
    Pending(Vec<String>, usize),
    /// The action is deferred to this epoch. The operators of these assets can bring it forward by signing.
    Deferred(Vec<String>, u64),
    /// A range of epochs was sealed: the seals of each epoch that had its turn, and the held assets of the
    /// last one.
    Epochs(Vec<Vec<Seal>>, Vec<(String, String)>),
}

impl Answer {
    /// The refusal's code without its details, if this is a refusal.
    pub fn code(&self) -> Option<&str> {
        match self {
            Answer::Refused(code) => code.split(' ').next(),
            _ => None,
        }
    }

    /// Formats the outcome as far as an HTTP response reveals it ([`crate::history::write_response`]). Unlike
    /// `Display`, this omits the details of refused autoseals and held assets, and shows some successes only
    /// as `done`.
    pub(crate) fn heard(&self) -> String {
        let code = |code: &String| code.split(' ').next().unwrap_or_default().to_owned();
        match self {
            Answer::Settled(autoseals) => {
                let brief = autoseals
                    .iter()
                    .map(|result| result.clone().map_err(|refusal| code(&refusal)));
                Answer::Settled(brief.collect()).to_string()
            }
            Answer::Epoch(seals, held) => {
                let seals: Vec<String> = seals.iter().map(seal_name).collect();
                let held = held
                    .iter()
                    .map(|(asset, refusal)| format!("{asset} {}", code(refusal)));
                format!("sealed: {seals:?}, held: {:?}", held.collect::<Vec<_>>())
            }
            Answer::From(_) | Answer::Totals { .. } | Answer::Reading(..) | Answer::Rules(_) => {
                Answer::Done.to_string()
            }
            other => other.to_string(),
        }
    }

    /// The seals that the action created, in order.
    pub fn seals(&self) -> Vec<&Seal> {
        match self {
            Answer::Sealed(seal) => vec![seal],
            Answer::Epoch(seals, _) => seals.iter().collect(),
            Answer::Epochs(seals, _) => seals.iter().flatten().collect(),
            Answer::Settled(autoseals) => autoseals.iter().flatten().collect(),
            _ => Vec::new(),
        }
    }
}

fn seal_name(seal: &Seal) -> String {
    format!("{}/{} v{}", seal.asset, seal.epoch, seal.version)
}

impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Answer::Done => f.write_str("done"),
            Answer::From(epoch) => write!(f, "done from {epoch}"),
            Answer::Totals {
                statements,
                booked,
                late,
            } => write!(f, "totals: {statements} statements, {booked} booked, {late} late"),
            Answer::Reading(last, processed) => {
                let Reading {
                    time,
                    value,
                    totals: [day, night],
                    energy,
                    co2,
                    stage,
                } = last;
                let verdict = if *processed { "booked" } else { "ignored" };
                let kind = if *stage { "intermediate reading" } else { "reading" };
                write!(
                    f,
                    "{verdict}: the last {kind} is {value} Wh at {time} ms and adds {energy} Wh with {co2} g of CO2, \
                     for totals of {day} Wh by day and {night} Wh by night"
                )
            }
            Answer::Rules(rules) => write!(f, "rules {rules}"),
            Answer::Refused(code) => write!(f, "refused: {code}"),
            Answer::Settled(autoseals) => {
                let codes = autoseals.iter().map(|result| match result {
                    Ok(seal) => seal_name(seal),
                    Err(code) => code.clone(),
                });
                write!(f, "settled: {:?}", codes.collect::<Vec<_>>())
            }
            Answer::Sealed(seal) => write!(f, "sealed: {}", seal_name(seal)),
            Answer::Epoch(seals, held) => {
                let seals: Vec<String> = seals.iter().map(seal_name).collect();
                write!(f, "sealed: {seals:?}, held: {held:?}")
            }
            Answer::Epochs(seals, held) => {
                let counts: Vec<usize> = seals.iter().map(Vec::len).collect();
                write!(f, "seals by epoch: {counts:?}, held: {held:?}")
            }
            Answer::Deferred(parties, from) => write!(f, "pending: {parties:?} or from {from}"),
            Answer::Approved(approvals) => write!(f, "approved: {approvals}"),
            Answer::Pending(parties, admins) => write!(f, "pending: {parties:?} or {admins} admins"),
        }
    }
}

/// Executes an action and returns its answer. Batches and actions on nodes, keys, proposals and markets are
/// handled by [`super::book`].
pub(super) fn answer(oracle: &mut Oracle, action: &Action, signer: &Key) -> Result<Answer, Refused> {
    let has_dated_terms = oracle.in_force >= Rules::Two;
    let changed = |valid_from: u64| {
        if has_dated_terms {
            Answer::From(valid_from)
        } else {
            Answer::Done
        }
    };
    let sealed = |seal: Seal| Answer::Sealed(seal.into());

    match action {
        Action::UpsertAsset {
            asset,
            rule,
            valid_from,
            ..
        } => {
            let valid_from = oracle.rule_from(asset, *valid_from);
            match rule.clone() {
                Some([from, to]) => oracle.upsert(asset, Rule { from, to }, valid_from)?,
                None => oracle.name(asset),
            }
            Ok(changed(valid_from))
        }
        Action::AddContract {
            terms,
            status,
            priority,
        } => oracle.add_contract(terms.clone(), status, *priority).map(changed),
        Action::ChangeContract {
            contract,
            change,
            valid_from,
        } => oracle.change_contract(contract, change, *valid_from).map(changed),
        Action::SetMeritOrder {
            asset,
            contracts,
            valid_from,
        } => oracle.set_merit_order(asset, contracts, *valid_from).map(changed),
        Action::Replace(new) => oracle.replace_contract(new).map(changed),

        Action::SetTotals { totals, flows: None } => set_totals(oracle, totals),
        Action::SetTotals {
            totals,
            flows: Some(flows),
        } => {
            oracle.check_marks(totals, flows)?;
            let answer = set_totals(oracle, totals)?;
            oracle.marked.extend(marks(totals, flows));
            Ok(answer)
        }
        Action::Settle { settlements } => settle(oracle, settlements),
        Action::AddRoster { roster, meters } => {
            refuse_if(meters.iter().any(|meter| meter == ROOT), "root_is_no_meter")?;
            oracle.rosters.insert(*roster, meters.clone());
            Ok(Answer::Done)
        }
        // A roster batch is equivalent to the list of its settlements.
        Action::SettleRoster {
            roster,
            epoch,
            label,
            rows,
            totals,
        } => {
            let meters = oracle.rosters.get(roster).ok_or("unknown_roster")?;
            refuse_if(*totals && oracle.rules_of(*epoch) == Rules::One, "rules_too_old")?;
            let settlements = unpack(meters, *epoch, label, rows).ok_or("out_of_range")?;
            if *totals {
                set_totals(oracle, &settlements)
            } else {
                settle(oracle, &settlements)
            }
        }

        Action::Seal { asset, epoch } => oracle.seal(asset, *epoch).map(sealed),
        Action::Correct { asset, epoch } => oracle.correct(asset, *epoch).map(sealed),
        Action::SealEpoch { epoch, under } => {
            let (seals, held) = oracle.seal_epoch(*epoch, under.as_deref())?;
            Ok(Answer::Epoch(seals, held))
        }
        Action::SealEpochs { first, last } => seal_range(oracle, *first, *last),
        Action::SetAuditRule {
            asset,
            approvals,
            auditors,
        } => {
            oracle.check_sealable(asset)?;
            let approvals = usize::try_from(*approvals).unwrap_or(usize::MAX);
            refuse_if(approvals > auditors.len(), "audit_rule_unsatisfiable")?;
            let auditors = auditors.iter().map(hex::encode).collect();
            oracle.audit.insert(asset.clone(), (approvals, auditors));
            Ok(Answer::Done)
        }
        Action::Approve { asset, epoch } => approve(oracle, asset, *epoch, signer),

        Action::UpdateReading {
            meter,
            time,
            reading,
            stage,
        } => {
            let (last, processed) = oracle.update_reading(meter, *time, (*reading).into(), *stage)?;
            Ok(Answer::Reading(last, processed))
        }
        Action::SetDirection { meter, fed_in } => {
            refuse_if(meter == ROOT, "root_is_no_meter")?;
            refuse_if(!oracle.known(meter), "unknown_asset")?;
            // Only the presence of `to` matters. The upstreams still follow each epoch's rule.
            let to = fed_in.then(|| ROOT.to_owned());
            oracle.directions.insert(meter.clone(), Rule { from: None, to });
            Ok(Answer::Done)
        }
        Action::Exchange { meter, time, reading } => {
            let baseline = oracle.exchange(meter, *time, (*reading).into())?;
            Ok(Answer::Reading(baseline, true))
        }

        // No wildcard: a new action must not be answered "done" by default.
        Action::Batch { .. }
        | Action::Propose { .. }
        | Action::Confirm { .. }
        | Action::Access(_)
        | Action::RegisterNode { .. }
        | Action::RevokeNode { .. }
        | Action::PromoteNode { .. }
        | Action::KnowRules { .. }
        | Action::Endorse { .. }
        | Action::Allow(_)
        | Action::Cosign(_)
        | Action::Record(..)
        | Action::Market(_)
        | Action::AdoptRules { .. } => Ok(Answer::Done),
    }
}

/// The settlements of a roster batch, or `None` if a row's position is not in the roster.
fn unpack(meters: &[String], epoch: u64, label: &str, rows: &[(u32, i64, i64)]) -> Option<Vec<Settlement>> {
    let settlements = rows.iter().map(|&(position, consumption, co2eq)| {
        Some(Settlement {
            meter: meters.get(usize::try_from(position).ok()?)?.clone(),
            epoch,
            consumption,
            label: label.to_owned(),
            co2eq,
            autoseal: None,
        })
    });
    settlements.collect()
}

fn set_totals(oracle: &mut Oracle, totals: &[Settlement]) -> Result<Answer, Refused> {
    // A batch is atomic, so all of it is checked before anything is booked.
    for s in totals {
        refuse_if(s.meter == ROOT, "root_is_no_meter")?;
        refuse_if(oracle.rules_of(s.epoch) == Rules::One, "rules_too_old")?;
        refuse_if(!is_in_range(s), "out_of_range")?;
    }

    let mut statements = 0;
    let mut booked = 0;
    let mut late = 0;
    for s in totals {
        let drawn = Mix {
            energy: s.consumption.into(),
            co2: s.co2eq.into(),
        };
        let (count, is_late) = oracle.set_total(&s.meter, s.epoch, drawn, &s.label);
        statements += count;
        booked += u64::from(count > 0);
        late += u64::from(is_late);
    }
    Ok(Answer::Totals {
        statements,
        booked,
        late,
    })
}

fn is_in_range(s: &Settlement) -> bool {
    let figures = [s.consumption, s.co2eq].map(i128::from);
    figures.iter().all(|figure| figure.abs() <= MAX_SETTLEMENT)
}

fn settle(oracle: &mut Oracle, settlements: &[Settlement]) -> Result<Answer, Refused> {
    for s in settlements {
        refuse_if(s.meter == ROOT, "root_is_no_meter")?;
        refuse_if(!is_in_range(s), "out_of_range")?;
    }

    for s in settlements {
        oracle.settle(&s.meter, s.epoch, s.consumption.into(), s.co2eq.into(), &s.label);
    }

    // A refused `autoseal` doesn't undo its settlement (section 9).
    let mut autoseals = Vec::new();
    for s in settlements.iter().filter(|s| s.autoseal.is_some()) {
        autoseals.push(match s.autosealed_epoch() {
            Some(epoch) => oracle.seal(&s.meter, epoch),
            None => Err("out_of_range".to_owned()),
        });
    }
    Ok(Answer::Settled(autoseals))
}

/// The epochs of a `SealEpochs`; `None` if the range is invalid.
pub(super) fn range_to_seal(first: u64, last: u64) -> Option<std::ops::RangeInclusive<u64>> {
    (first <= last && last - first < MAX_RANGE_EPOCHS).then_some(first..=last)
}

fn seal_range(oracle: &mut Oracle, first: u64, last: u64) -> Result<Answer, Refused> {
    let epochs = range_to_seal(first, last).ok_or("out_of_range")?;

    let mut by_epoch = Vec::new();
    for epoch in epochs {
        let (seals, held) = oracle.seal_epoch(epoch, None)?;
        by_epoch.push(seals);
        if !held.is_empty() || by_epoch.iter().flatten().count() >= MAX_RANGE_SEALS {
            return Ok(Answer::Epochs(by_epoch, held));
        }
    }
    Ok(Answer::Epochs(by_epoch, Vec::new()))
}

fn approve(oracle: &mut Oracle, asset: &str, epoch: u64, signer: &Key) -> Result<Answer, Refused> {
    refuse_if(!oracle.known(asset), "unknown_asset")?;
    let (_, auditors) = oracle.audit.get(asset).cloned().unwrap_or_default();
    let signer = hex::encode(signer);
    refuse_if(!auditors.contains(&signer), "not_auditor")?;

    oracle.approvals.insert((asset.to_owned(), epoch, signer));
    let has_approved = |auditor: &&String| {
        oracle
            .approvals
            .contains(&(asset.to_owned(), epoch, (*auditor).clone()))
    };
    Ok(Answer::Approved(auditors.iter().filter(has_approved).count()))
}
