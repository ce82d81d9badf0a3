//! Executes actions, and formats their outcomes in a notation shared by the oracle, the ledger and client responses.

use std::fmt;

use super::allocation::Mix;
use super::entry::{Action, Key, Settlement};
use super::model::{self, Oracle, Reading, Rule, Rules, Seal};
use super::reading::marks;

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
    /// The action is pending: the assets whose operators must still sign, and how many more admins would complete it instead.
    Pending(Vec<String>, usize),
    /// The action is deferred to this epoch. The operators of these assets can bring it forward by signing.
    Deferred(Vec<String>, u64),
    /// A range of epochs was sealed: the seals of each epoch that had its turn, and the held assets of the last one.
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

    /// Formats the outcome as far as an HTTP response reveals it ([`crate::history::write_response`]). Unlike `Display`, this omits
    /// the details of refused autoseals and held assets, and shows some successes only as `done`.
    pub fn heard(&self) -> String {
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

const LARGEST_SETTLEMENT: i128 = 1 << 40;

fn refused(code: &str) -> Answer {
    Answer::Refused(code.to_owned())
}

/// Executes an action and returns its answer. Batches and actions on nodes, keys, proposals and markets are handled by [`super::book`].
pub(super) fn answer(oracle: &mut Oracle, action: &Action, signer: &Key) -> Answer {
    let has_dated_terms = oracle.in_force >= Rules::Two;
    let changed = |result: Result<u64, String>| match result {
        Err(code) => Answer::Refused(code),
        Ok(valid_from) if has_dated_terms => Answer::From(valid_from),
        Ok(_) => Answer::Done,
    };
    let sealed = |result: Result<Seal, String>| {
        result.map_or_else(Answer::Refused, |seal| Answer::Sealed(seal.into()))
    };
    match action {
        Action::UpsertAsset {
            asset,
            rule,
            valid_from,
            ..
        } => {
            let valid_from = oracle.rule_from(asset, *valid_from);
            let set = match rule.clone() {
                Some([from, to]) => oracle.upsert(asset, Rule { from, to }, valid_from),
                None => {
                    oracle.name(asset);
                    Ok(())
                }
            };
            changed(set.map(|()| valid_from))
        }
        Action::AddContract {
            terms,
            status,
            priority,
        } => changed(oracle.add_contract(terms.clone(), status, *priority)),
        Action::ChangeContract {
            contract,
            change,
            valid_from,
        } => changed(oracle.change_contract(contract, change, *valid_from)),
        Action::SetMeritOrder {
            asset,
            contracts,
            valid_from,
        } => changed(oracle.set_merit_order(asset, contracts, *valid_from)),
        Action::Replace(new) => changed(oracle.replace_contract(new)),
        Action::SetTotals { totals, flows: None } => set_totals(oracle, totals),
        Action::SetTotals {
            totals,
            flows: Some(flows),
        } => {
            if let Err(code) = oracle.check_marks(totals, flows) {
                return Answer::Refused(code);
            }
            let answer = set_totals(oracle, totals);
            if answer.code().is_none() {
                oracle.marked.extend(marks(totals, flows));
            }
            answer
        }
        Action::Settle { settlements } => settle(oracle, settlements),
        Action::AddRoster { roster, meters } => {
            if meters.iter().any(|meter| meter == model::ROOT) {
                return refused("root_is_no_meter");
            }
            oracle.rosters.insert(*roster, meters.clone());
            Answer::Done
        }
        // A roster batch is equivalent to the list of its settlements.
        Action::SettleRoster {
            roster,
            epoch,
            label,
            rows,
            totals,
        } => {
            let Some(meters) = oracle.rosters.get(roster) else {
                return refused("unknown_roster");
            };
            if *totals && oracle.rules_of(*epoch) == Rules::One {
                return refused("rules_too_old");
            }
            let settlements: Option<Vec<Settlement>> = rows
                .iter()
                .map(|(position, consumption, co2eq)| {
                    Some(Settlement {
                        meter: meters.get(usize::try_from(*position).ok()?)?.clone(),
                        epoch: *epoch,
                        consumption: *consumption,
                        label: label.clone(),
                        co2eq: *co2eq,
                        autoseal: None,
                    })
                })
                .collect();
            match settlements {
                Some(settlements) if *totals => set_totals(oracle, &settlements),
                Some(settlements) => settle(oracle, &settlements),
                None => refused("out_of_range"),
            }
        }
        Action::Seal { asset, epoch } => sealed(oracle.seal(asset, *epoch)),
        Action::Correct { asset, epoch } => sealed(oracle.correct(asset, *epoch)),
        Action::SealEpoch { epoch, under } => oracle
            .seal_epoch(*epoch, under.as_deref())
            .map_or_else(Answer::Refused, |(seals, held)| Answer::Epoch(seals, held)),
        Action::SealEpochs { first, last } => seal_range(oracle, *first, *last),
        Action::SetAuditRule {
            asset,
            approvals,
            auditors,
        } => {
            let approvals = usize::try_from(*approvals).unwrap_or(usize::MAX);
            if asset == model::ROOT {
                refused("root_not_sealable")
            } else if !oracle.known(asset) {
                refused("unknown_asset")
            } else if approvals > auditors.len() {
                refused("audit_rule_unsatisfiable")
            } else {
                let auditors = auditors.iter().map(|key| super::digest::hex(key)).collect();
                oracle.audit.insert(asset.clone(), (approvals, auditors));
                Answer::Done
            }
        }
        Action::Approve { asset, epoch } => approve(oracle, asset, *epoch, signer),
        Action::UpdateReading {
            meter,
            time,
            reading,
            stage,
        } => oracle
            .update_reading(meter, *time, (*reading).into(), *stage)
            .map_or_else(Answer::Refused, |(last, processed)| {
                Answer::Reading(last, processed)
            }),
        Action::SetDirection { meter, .. } if meter == model::ROOT => refused("root_is_no_meter"),
        Action::SetDirection { meter, .. } if !oracle.known(meter) => refused("unknown_asset"),
        Action::SetDirection { meter, fed_in } => {
            let from = None;
            let to = fed_in.then(|| model::ROOT.to_owned());
            oracle.directions.insert(meter.clone(), Rule { from, to });
            Answer::Done
        }
        Action::Exchange { meter, time, reading } => oracle
            .exchange(meter, *time, (*reading).into())
            .map_or_else(Answer::Refused, |new| Answer::Reading(new, true)),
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
        | Action::AdoptRules { .. } => Answer::Done,
    }
}

fn set_totals(oracle: &mut Oracle, totals: &[Settlement]) -> Answer {
    for s in totals {
        if s.meter == model::ROOT {
            return refused("root_is_no_meter");
        }
        if oracle.rules_of(s.epoch) == Rules::One {
            return refused("rules_too_old");
        }
        if !in_range(s) {
            return refused("out_of_range");
        }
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
    Answer::Totals {
        statements,
        booked,
        late,
    }
}

fn in_range(s: &Settlement) -> bool {
    [s.consumption, s.co2eq]
        .map(i128::from)
        .iter()
        .all(|figure| figure.abs() <= LARGEST_SETTLEMENT)
}

fn settle(oracle: &mut Oracle, settlements: &[Settlement]) -> Answer {
    for s in settlements {
        if s.meter == model::ROOT {
            return refused("root_is_no_meter");
        }
        if !in_range(s) {
            return refused("out_of_range");
        }
    }
    for s in settlements {
        oracle.settle(&s.meter, s.epoch, s.consumption.into(), s.co2eq.into(), &s.label);
    }
    let autoseals = settlements.iter().filter_map(|s| Some((s, s.autoseal?)));
    Answer::Settled(
        autoseals
            .map(|(s, offset)| match s.epoch.checked_sub(offset) {
                Some(epoch) => oracle.seal(&s.meter, epoch),
                None => Err("out_of_range".to_owned()),
            })
            .collect(),
    )
}

/// The epochs of a `SealEpochs`; `None` if the range is invalid.
pub(super) fn range_to_seal(first: u64, last: u64) -> Option<std::ops::RangeInclusive<u64>> {
    (first <= last && last - first < 64).then_some(first..=last)
}

fn seal_range(oracle: &mut Oracle, first: u64, last: u64) -> Answer {
    let Some(epochs) = range_to_seal(first, last) else {
        return Answer::Refused("out_of_range".to_owned());
    };

    let mut by_epoch = Vec::new();
    for epoch in epochs {
        let (seals, held) = match oracle.seal_epoch(epoch, None) {
            Ok(sealed) => sealed,
            Err(code) => return Answer::Refused(code),
        };
        by_epoch.push(seals);
        if !held.is_empty() || by_epoch.iter().flatten().count() >= 256 {
            return Answer::Epochs(by_epoch, held);
        }
    }
    Answer::Epochs(by_epoch, Vec::new())
}

fn approve(oracle: &mut Oracle, asset: &str, epoch: u64, signer: &Key) -> Answer {
    if !oracle.known(asset) {
        return refused("unknown_asset");
    }
    let (_, auditors) = oracle.audit.get(asset).cloned().unwrap_or_default();
    let signer = super::digest::hex(signer);
    if !auditors.contains(&signer) {
        return refused("not_auditor");
    }
    oracle.approvals.insert((asset.to_owned(), epoch, signer));
    let has_approved = |auditor: &&String| {
        oracle
            .approvals
            .contains(&(asset.to_owned(), epoch, (*auditor).clone()))
    };
    Answer::Approved(auditors.iter().filter(has_approved).count())
}
