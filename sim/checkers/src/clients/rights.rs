//! Rights, in a jointly founded cluster: no write or read succeeds without authorization, and no authorized one is refused.
//!
//! A request is judged by the grants in force at some log index between its start and its response. A read with `consistency=local`
//! may see any earlier index too. The oracle judges the envelopes in the log exactly; this covers what nodes decide outside the log.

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
    /// The time of each change in milliseconds, with the new lower and upper bound.
    steps: Vec<(u64, (u64, u64))>,
}

impl LogGrowth {
    /// Records the known commit index, and the highest index on any disk. Call it in chronological order.
    pub fn look(&mut self, at_ms: u64, committed: u64, written: u64) {
        let bounds = (committed, committed.max(written));
        if self.steps.last().is_none_or(|(_, last)| *last != bounds) {
            self.steps.push((at_ms, bounds));
        }
    }

    /// The indexes at which a linearizable request can have taken effect.
    fn between(&self, asked: Moment, answered: Moment) -> RangeInclusive<u64> {
        let until = |ms: u64| self.steps.iter().take_while(move |(at_ms, _)| *at_ms < ms);
        let least = until(asked.ms).last().map_or(0, |(_, (committed, _))| *committed);
        let most = until(answered.ms + 1).map(|(_, (_, written))| *written).max();
        least..=most.unwrap_or(least)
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

/// The rights and the ledger's time at each log index in a range.
fn states<S>(comparison: &Comparison<S>, indexes: RangeInclusive<u64>) -> Vec<(&Parties, u64)> {
    let at = |(index, now): (&u64, &u64)| Some((comparison.rights.range(..=index).next_back()?.1, *now));
    comparison.times.range(indexes).filter_map(at).collect()
}

/// Judges the signed writes and the private reads of a history.
pub fn check<S>(history: &History, growth: &LogGrowth, comparison: &Comparison<S>) -> Verdict {
    let mut verdict = Verdict::default();
    let mut record = |at: Moment, result: Result<Option<&'static str>, String>| match result {
        Ok(Some(kind)) => *verdict.seen.entry(kind).or_default() += 1,
        Ok(None) => {}
        Err(message) => verdict.found.push((at.ms, message)),
    };
    for operation in &history.operations {
        let signer = operation.body["signer"]
            .as_str()
            .and_then(|key| hex::decode(key).ok()?.try_into().ok());
        if let Some(signer) = signer {
            let indexes = growth.between(operation.asked, operation.ended);
            let result = check_write(operation, &signer, &states(comparison, indexes.clone()));
            let key = &operation.key;
            record(
                operation.ended,
                result.map_err(|message| format!("{key}, {}, {message}", between(&indexes))),
            );
        }
    }
    for read in &history.private_reads {
        let mut indexes = growth.between(read.asked, read.answered);
        if read.local {
            indexes = 0..=*indexes.end();
        }
        let result = check_read(read, &states(comparison, indexes.clone()));
        record(
            read.answered,
            result.map_err(|message| {
                format!(
                    "{}, {message}: n{} answered {} {} with {} {}",
                    between(&indexes),
                    read.node,
                    read.query.action,
                    read.query.params,
                    read.status,
                    wording::json(&read.query.body)
                )
            }),
        );
    }
    verdict
}

fn between(indexes: &RangeInclusive<u64>) -> String {
    format!(
        "between the log entries {} and {}",
        indexes.start(),
        indexes.end()
    )
}

fn check_write(
    operation: &Operation,
    signer: &Key,
    states: &[(&Parties, u64)],
) -> Result<Option<&'static str>, String> {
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
    match is_justified {
        true => Ok(Some(kind)),
        false => Err(format!(
            "was {}, which its signer's rights don't explain",
            operation.outcome
        )),
    }
}

/// A requirement: any one of these roles on any one of these scopes.
type Requirement = (&'static [&'static str], Vec<Scope>);

/// Returns the roles that a reader needs to send the query, and to see everything in the response.
fn requirements(read: &PrivateRead) -> Vec<Requirement> {
    let (params, body) = (&read.query.params, &read.query.body);
    let asset = |id: &Value| id.as_str().map_or(Scope::All, |id| Scope::Asset(id.to_owned()));
    let listed = |list: &'_ Value| list.as_array().cloned().unwrap_or_default().into_iter();
    let asked = vec![asset(&params["assetId"])];
    let is_own_value = |statement: Value| statement["meter"] == params["assetId"];
    match read.query.action.as_str() {
        "asset.find" => listed(body)
            .map(|found| (METER_VALUE_READ_ROLES, vec![asset(&found["assetId"])]))
            .collect(),
        "contract.list" => {
            let sides = |contract: Value| vec![asset(&contract["assetId"]), asset(&contract["partnerId"])];
            listed(body)
                .map(|contract| (FULL_READ_ROLES, sides(contract)))
                .collect()
        }
        "asset.get" => vec![(METER_VALUE_READ_ROLES, asked)],
        "balancing.journal" if listed(&body["statements"]).all(is_own_value) => {
            vec![(METER_VALUE_READ_ROLES, asked)]
        }
        _ => vec![(FULL_READ_ROLES, asked)],
    }
}

fn check_read(read: &PrivateRead, states: &[(&Parties, u64)]) -> Result<Option<&'static str>, String> {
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
    let has_roles = |rights: &Parties| {
        let holds = |(roles, scopes): &Requirement| {
            roles
                .iter()
                .any(|role| scopes.iter().any(|scope| rights.holds(&key, role, scope)))
        };
        requirements.iter().all(holds)
    };
    let at_some_index =
        |holds: &dyn Fn(&Parties, u64) -> bool| states.iter().any(|(rights, now)| holds(rights, *now));
    let (is_justified, kind) = match (read.status, code) {
        // Only an authorized reader learns that an asset doesn't exist.
        (200, _) | (404, "unknown_asset") => {
            let is_allowed = at_some_index(&|rights, now| {
                now <= expires_ms && rights.has_rights(&key) && has_roles(rights)
            });
            return match is_allowed {
                true if requirements.is_empty() => Ok(None),
                true => Ok(Some("a read with its role answered")),
                false => Err("a read was answered without the right to it".to_owned()),
            };
        }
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
    match is_justified {
        true => Ok(Some(kind)),
        false => Err("a read was refused for a reason that doesn't apply".to_owned()),
    }
}
