//! Rights, in a jointly founded cluster: no write or read succeeds without authorization, and no authorized
//! one is refused.
//!
//! A request is judged by the grants in force at some log index between its start and its response. A read
//! with `consistency=local` may see any earlier index too. The oracle judges the envelopes in the log
//! exactly; this covers what nodes decide outside the log.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use serde_json::Value;

use crate::history::{Credential, History, Moment, Operation, Outcome, PrivateRead};
use crate::oracle::comparison::Comparison;
use crate::oracle::digest::Key;
use crate::oracle::grant::Scope;
use crate::oracle::parties::Parties;
use crate::wording;

const FULL_READ_ROLES: &[&str] = &["operator", "reader", "auditor"];
const METER_VALUE_READ_ROLES: &[&str] = &["operator", "reader", "auditor", "metering"];

/// The bounds of the commit index over time.
#[derive(Clone, Debug, Default)]
pub struct LogGrowth {
    /// Each change of the bounds, in chronological order.
    steps: Vec<Step>,
}

#[derive(Clone, Copy, Debug)]
struct Step {
    at_ms: u64,
    /// The lower bound: the log is known to be committed up to here.
    committed: u64,
    /// The upper bound: no disk has a later entry.
    written: u64,
}

impl LogGrowth {
    /// Records the known commit index, and the highest index on any disk. Call it in chronological order.
    pub fn look(&mut self, at_ms: u64, committed: u64, written: u64) {
        let written = written.max(committed);
        let last = self.steps.last();
        if last.is_none_or(|last| last.committed != committed || last.written != written) {
            self.steps.push(Step {
                at_ms,
                committed,
                written,
            });
        }
    }

    /// The indexes at which a linearizable request can have taken effect.
    fn between(&self, asked: Moment, answered: Moment) -> RangeInclusive<u64> {
        let before = |ms: u64| self.steps.iter().take_while(move |step| step.at_ms < ms);
        let first = before(asked.ms).last().map_or(0, |step| step.committed);
        let last = before(answered.ms + 1).map(|step| step.written).max();
        first..=last.unwrap_or(first)
    }
}

/// The violations, each with its time, and what the run reached.
#[derive(Debug, Default)]
pub struct Verdict {
    /// The violations, each as a time and a message.
    pub found: Vec<(u64, String)>,
    /// How often each kind of request was judged.
    pub seen: BTreeMap<&'static str, u64>,
}

/// The coverage state that a justified response shows, if any, or the reason why the response is wrong.
type Judgement = Result<Option<&'static str>, String>;

impl Verdict {
    fn record(&mut self, at: Moment, judgement: Judgement) {
        match judgement {
            Ok(Some(kind)) => *self.seen.entry(kind).or_default() += 1,
            Ok(None) => {}
            Err(message) => self.found.push((at.ms, message)),
        }
    }
}

/// The rights and the ledger's time at each log index in a range.
fn states<S>(comparison: &Comparison<S>, indexes: RangeInclusive<u64>) -> Vec<(&Parties, u64)> {
    let at = |(index, now): (&u64, &u64)| {
        let (_, rights) = comparison.rights.range(..=index).next_back()?;
        Some((rights, *now))
    };
    comparison.times.range(indexes).filter_map(at).collect()
}

/// Judges the signed writes and the private reads of a history.
pub fn check<S>(history: &History, growth: &LogGrowth, comparison: &Comparison<S>) -> Verdict {
    let mut verdict = Verdict::default();

    for operation in &history.operations {
        let Some(signer) = signer(operation) else {
            continue;
        };
        let indexes = growth.between(operation.asked, operation.ended);

        let judgement = check_write(operation, &signer, &states(comparison, indexes.clone()));
        let with_context = |message| format!("{}, {}, {message}", operation.key, describe_range(&indexes));
        verdict.record(operation.ended, judgement.map_err(with_context));
    }

    for read in &history.private_reads {
        let mut indexes = growth.between(read.asked, read.answered);
        if read.local {
            indexes = 0..=*indexes.end();
        }

        let judgement = check_read(read, &states(comparison, indexes.clone()));
        let with_context = |message| {
            format!(
                "{}, {message}: n{} answered {} {} with {} {}",
                describe_range(&indexes),
                read.node,
                read.query.action,
                read.query.params,
                read.status,
                wording::json(&read.query.body)
            )
        };
        verdict.record(read.answered, judgement.map_err(with_context));
    }
    verdict
}

/// The key that signed a write, if its client signed it.
fn signer(operation: &Operation) -> Option<Key> {
    let key = operation.body["signer"].as_str()?;
    hex::decode(key).ok()?.try_into().ok()
}

fn describe_range(indexes: &RangeInclusive<u64>) -> String {
    format!(
        "between the log entries {} and {}",
        indexes.start(),
        indexes.end()
    )
}

fn check_write(operation: &Operation, signer: &Key, states: &[(&Parties, u64)]) -> Judgement {
    let at_some_index = |holds: &dyn Fn(&Parties) -> bool| states.iter().any(|(rights, _)| holds(rights));
    let may_meter = |rights: &Parties| {
        let mut values = operation.settles.iter();
        values.all(|value| rights.holds(signer, "metering", &Scope::Asset(value.meter.clone())))
    };

    let (is_justified, kind) = match &operation.outcome {
        Outcome::Done if !operation.settles.is_empty() => {
            (at_some_index(&may_meter), "a value booked with its role")
        }
        Outcome::Refused(_, code) => match code.as_str() {
            "signer_revoked" => (
                at_some_index(&|rights| rights.revoked.contains(signer)),
                "a write of a revoked key refused",
            ),
            "unknown_signer" => (
                at_some_index(&|rights| !rights.has_rights(signer)),
                "a write of an unknown key refused",
            ),
            // These clients sign correctly.
            "bad_signature" => (false, ""),
            "needs_both_sides" if operation.settles.is_empty() => (
                at_some_index(&|rights| !rights.holds(signer, "operator", &Scope::All)),
                "a contract refused to one side alone",
            ),
            _ if !operation.settles.is_empty() => (
                at_some_index(&|rights| !may_meter(rights)),
                "a value refused for a missing role",
            ),
            _ => return Ok(None),
        },
        _ => return Ok(None),
    };

    if !is_justified {
        return Err(format!(
            "was {}, which its signer's rights don't explain",
            operation.outcome
        ));
    }
    Ok(Some(kind))
}

/// A requirement: any one of these roles on any one of these scopes.
struct Requirement {
    roles: &'static [&'static str],
    scopes: Vec<Scope>,
}

impl Requirement {
    /// The requirement for a role on one of the assets with these ids. An id that is missing stands for all
    /// assets.
    fn on(roles: &'static [&'static str], ids: &[&Value]) -> Self {
        let scope = |id: &&Value| id.as_str().map_or(Scope::All, |id| Scope::Asset(id.to_owned()));
        let scopes = ids.iter().map(scope).collect();
        Requirement { roles, scopes }
    }

    fn is_met(&self, rights: &Parties, key: &Key) -> bool {
        let holds = |role: &&str| self.scopes.iter().any(|scope| rights.holds(key, role, scope));
        self.roles.iter().any(holds)
    }
}

/// Returns the roles that a reader needs to send the query, and to see everything in the response.
fn requirements(read: &PrivateRead) -> Vec<Requirement> {
    let body = &read.query.body;
    let asset = &read.query.params["assetId"];
    let is_own_value = |statement: &Value| statement["meter"] == *asset;

    match read.query.action.as_str() {
        "asset.find" => items(body)
            .map(|found| Requirement::on(METER_VALUE_READ_ROLES, &[&found["assetId"]]))
            .collect(),
        "contract.list" => items(body)
            .map(|contract| Requirement::on(FULL_READ_ROLES, &[&contract["assetId"], &contract["partnerId"]]))
            .collect(),
        "asset.get" => vec![Requirement::on(METER_VALUE_READ_ROLES, &[asset])],
        "balancing.journal" if items(&body["statements"]).all(is_own_value) => {
            vec![Requirement::on(METER_VALUE_READ_ROLES, &[asset])]
        }
        _ => vec![Requirement::on(FULL_READ_ROLES, &[asset])],
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn check_read(read: &PrivateRead, states: &[(&Parties, u64)]) -> Judgement {
    let code = read.query.body["error"]["code"].as_str().unwrap_or_default();
    let (key, expires_ms) = match (read.credential, read.status, code) {
        (Credential::Token { key, expires_ms }, ..) => (key, expires_ms),
        (Credential::Missing, 401, "token_missing") => return Ok(Some("a read without a token refused")),
        (Credential::Invalid, 401, "token_invalid") => {
            return Ok(Some("a read with a foreign or altered token refused"));
        }
        _ => return Err("a read without a valid token was not refused for that".to_owned()),
    };

    let requirements = requirements(read);
    let has_roles = |rights: &Parties| requirements.iter().all(|required| required.is_met(rights, &key));
    let at_some_index =
        |holds: &dyn Fn(&Parties, u64) -> bool| states.iter().any(|(rights, now)| holds(rights, *now));

    // Only an authorized reader learns that an asset doesn't exist, so that counts as an answer.
    if matches!((read.status, code), (200, _) | (404, "unknown_asset")) {
        let is_allowed =
            at_some_index(&|rights, now| now <= expires_ms && rights.has_rights(&key) && has_roles(rights));
        if !is_allowed {
            return Err("a read was answered without the right to it".to_owned());
        }
        if requirements.is_empty() {
            return Ok(None);
        }
        return Ok(Some("a read with its role answered"));
    }

    let (is_justified, kind) = match (read.status, code) {
        (401, "token_expired") => (
            at_some_index(&|_, now| now > expires_ms),
            "a read with an expired token refused",
        ),
        (403, "reader_revoked") => (
            at_some_index(&|rights, _| rights.revoked.contains(&key)),
            "a read of a revoked key refused",
        ),
        (403, "reader_unknown") => (
            at_some_index(&|rights, _| !rights.has_rights(&key)),
            "a read of an unknown key refused",
        ),
        (403, "missing_role") => (
            at_some_index(&|rights, _| !has_roles(rights)),
            "a read refused for a missing role",
        ),
        _ => (false, ""),
    };
    if !is_justified {
        return Err("a read was refused for a reason that doesn't apply".to_owned());
    }
    Ok(Some(kind))
}
