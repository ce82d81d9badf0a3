//! Turns replayed records into the lines of the log.

use std::collections::{BTreeMap, BTreeSet};

use formatting::{list, plural};
use jiff::tz::TimeZone;
use ledger::crypto::jws::base64url;
use ledger::{
    Action, Applied, Body, Digest, Envelope, Event, Genesis, Ledger, Outcome, PublicKey, Role, Timestamp,
};
use raft::Payload;
use serde::Serialize;
use server::audit::record::Record;

use crate::effects::Effects;
use crate::filter::Filter;
use crate::reader::Step;
use crate::wording::{Calendar, Wording, name};

/// The number of a key's characters that the column `signer` shows.
const KEY_PREFIX: usize = 8;

/// What became of an action.
#[derive(Clone, Copy, Default, Serialize)]
#[serde(tag = "status", content = "code", rename_all = "lowercase")]
pub enum Status {
    /// It was executed.
    #[default]
    Done,
    /// It was refused with this code.
    Refused(&'static str),
    /// It waits for more signatures.
    Pending,
    /// It applies after a notice period.
    Deferred,
    /// It was a retry, and changed nothing.
    Repeated,
}

/// An action, or an event that nobody signed.
#[derive(Default, Serialize)]
pub struct Line {
    /// The log entry.
    pub index: u64,
    /// Raft's own entries have no time.
    #[serde(skip)]
    pub time: Option<Timestamp>,
    /// Who signed it, by key and role.
    pub signer: Option<String>,
    /// In base64url, as all other commands show it.
    key: Option<String>,
    /// Its result.
    #[serde(flatten)]
    pub status: Status,
    /// What it did, in words.
    pub text: String,
    /// The entry with the first signature, if this one adds to it or withdraws one.
    pub requested_in: Option<u64>,
}

/// An action that awaits more signatures.
#[derive(Clone, Copy)]
struct Request {
    /// What `Cosign` and `Withdraw` call it.
    name: Digest,
    index: u64,
    expires: Timestamp,
    matches: bool,
}

/// Makes the lines of consecutive records, and links each signature to its request.
pub struct Narrator<'a> {
    filter: &'a Filter,
    calendar: &'a Calendar,
    /// Sealing a month with few values makes thousands of these.
    shows_empty_seals: bool,
    /// Whether every client may read open orders, as in a development cluster.
    shows_open_orders: bool,
    requests: BTreeMap<Digest, Request>,
}

impl<'a> Narrator<'a> {
    /// Starts at the genesis.
    pub fn new(
        filter: &'a Filter,
        calendar: &'a Calendar,
        genesis: &Genesis,
        shows_empty_seals: bool,
    ) -> Narrator<'a> {
        Narrator {
            filter,
            calendar,
            shows_empty_seals,
            shows_open_orders: genesis.development,
            requests: BTreeMap::new(),
        }
    }

    /// The record's lines that pass the filter.
    pub fn lines(&mut self, step: &Step<'_>) -> Vec<Line> {
        let unsigned = |text| Line {
            index: step.index,
            time: step.executed.as_ref().map(|(_, applied)| applied.now),
            text,
            ..Line::default()
        };
        let mut lines = Vec::from_iter(self.cluster_event(step).map(unsigned));
        let Some((entry, applied)) = &step.executed else {
            return lines;
        };

        // Clearings precede all other events of their entry.
        let wording = Wording {
            calendar: self.calendar,
            ledger: step.ledger,
            has_heading: true,
            unsealed_until: self.unsealed_until(),
        };
        for event in &applied.events {
            let Event::Cleared(cleared) = event else {
                break;
            };
            if self.filter.matches_clearing(cleared) {
                lines.push(unsigned(wording.clearing(cleared)));
            }
        }

        if let Body::Envelopes { envelopes } = &entry.body {
            for (envelope, result) in envelopes.iter().zip(&applied.answers) {
                let effects = Effects {
                    action: &envelope.action,
                    result,
                    applied,
                    ledger: step.ledger,
                };
                lines.extend(self.action(envelope.signer, &effects, &wording));
            }

            // A request that another action has superseded is a new one if it is made again.
            // Meter values supersede nothing and make up most of the log, so they skip this check.
            if !envelopes.iter().all(|envelope| envelope.action.books_values()) {
                let access = step.ledger.access();
                self.requests
                    .retain(|digest, _| access.pending(digest, applied.now).is_some());
            }
        }
        lines
    }

    /// The nodes withhold open books from an auditor, but not refused orders, and a disk withholds nothing.
    fn unsealed_until(&self) -> u64 {
        if self.shows_open_orders {
            return u64::MAX;
        }
        jiff::Timestamp::now().as_millisecond().max(0).cast_unsigned()
    }

    fn action(&mut self, key: PublicKey, effects: &Effects<'_>, wording: &Wording<'_>) -> Option<Line> {
        let Applied { index, now, .. } = *effects.applied;
        let digest = match effects.action {
            Action::Cosign { action } | Action::Withdraw { action } => {
                let named = self.requests.iter().find(|(_, request)| request.name == *action);
                named.map_or(*action, |(digest, _)| *digest)
            }
            _ => effects.result.action,
        };
        let request = self
            .requests
            .get(&digest)
            .copied()
            .filter(|request| now <= request.expires);
        let matches = request.is_some_and(|request| request.matches) || self.filter.matches(effects);

        if let Some(pending) = effects.ledger.access().pending(&digest, now) {
            self.requests.retain(|_, request| now <= request.expires);
            self.requests.entry(digest).or_insert(Request {
                name: effects.ledger.pending_name(&digest),
                index,
                expires: pending.expires(),
                matches,
            });
        } else {
            self.requests.remove(&digest);
        }

        let is_hidden = effects.is_empty_seal() && request.is_none() && !self.shows_empty_seals;
        if !matches || is_hidden {
            return None;
        }

        Some(Line {
            index,
            time: Some(now),
            signer: Some(signer(effects.ledger, &key)),
            key: Some(base64url(&key.0)),
            status: match effects.outcome() {
                None => Status::Repeated,
                Some(Outcome::Refused { refusal }) => Status::Refused(refusal.code()),
                Some(Outcome::Pending { .. }) => Status::Pending,
                Some(Outcome::Deferred { .. }) => Status::Deferred,
                Some(_) => Status::Done,
            },
            text: wording.action(effects),
            requested_in: request.map(|request| request.index),
        })
    }

    /// Words a record without actions.
    fn cluster_event(&self, step: &Step<'_>) -> Option<String> {
        Some(match (step.record, &step.executed) {
            // A recovery may have dropped actions of any asset.
            (Record::Recovery(recovery, _), _) => format!(
                "The cluster was recovered, with the entries up to {}.",
                recovery.cut
            ),
            _ if !self.filter.is_empty() => return None,
            (_, Some((entry, applied))) => self.ledger_event(&entry.body, applied)?,
            (Record::Entry(Payload::Blank), _) => "A leader was elected.".to_owned(),
            (Record::Entry(Payload::App(_)), _) => "A malformed entry was ignored.".to_owned(),
            (Record::Entry(Payload::Membership(configs)), _) => {
                let voters = Vec::from_iter(configs.iter().map(|voters| numbered("node", voters)));
                format!("Voters: {}.", voters.join(", changing to "))
            }
        })
    }

    fn ledger_event(&self, body: &Body, applied: &Applied) -> Option<String> {
        let text = match body {
            Body::Envelopes { .. } => return None,
            _ if matches!(applied.outcome, Some(Outcome::Began { .. })) => "The cluster was founded.",
            _ if !self.filter.all => return None,
            Body::Genesis { .. } | Body::GenesisWithRules { .. } => "Another genesis was ignored.",
            Body::Tick {} => "The clock advanced.",
            Body::Jump {} => "The clock advanced after an outage.",
            Body::Checkpoint {} => "A checkpoint was taken.",
            Body::EmptyBlock {} => "An empty block was requested for the new voters to sign.",
            Body::CompactArchive {} => "Compact archive tables were switched on.",
            Body::Attestations { .. } => return Some(signatures(applied)),
        };
        Some(text.to_owned())
    }
}

fn signatures(applied: &Applied) -> String {
    let nodes = applied.attestations.iter().map(|signed| signed.node).collect();
    let blocks = applied.attestations.iter().map(|signed| signed.index).collect();
    let mut text = format!(
        "Signatures of {} for {}.",
        numbered("node", &nodes),
        numbered("block", &blocks)
    );

    for signed in &applied.attestations {
        if let Err(refusal) = &signed.result {
            text += &format!(" That of node {} was refused ({}).", signed.node, refusal.code());
        }
    }
    if let Some(newest) = applied.certified.last() {
        text += &format!(" Block {newest} is certified.");
    }
    text
}

fn numbered(noun: &str, numbers: &BTreeSet<u64>) -> String {
    format!("{noun}{} {}", plural(numbers.len()), list(numbers))
}

/// The ledger has no names of people, so a key is described by its beginning and its main role at the time.
pub(crate) fn signer(ledger: &Ledger, key: &PublicKey) -> String {
    let access = ledger.access();
    if access.gateways().contains(key) {
        return "gateway".to_owned();
    }
    if let Some((node, _)) = ledger.node_keys().iter().find(|(_, own)| *own == key) {
        return format!("node {node}");
    }

    let prefix = &base64url(&key.0)[..KEY_PREFIX];
    if access.admins().contains(key) {
        return format!("{prefix} admin");
    }
    for role in [Role::Operator, Role::Metering, Role::Member, Role::Auditor] {
        if let Some(scope) = access.scopes(key, role).next() {
            return format!("{prefix} {role} {}", name(scope));
        }
    }
    prefix.to_owned()
}

/// Words an action of a disk without its result, for a message of another command.
pub fn describe(ledger: &Ledger, zone: TimeZone, index: u64, envelope: &Envelope) -> String {
    let calendar = Calendar {
        zone,
        epoch_ms: ledger.epoch_ms().unwrap_or_default(),
    };
    let wording = Wording {
        calendar: &calendar,
        ledger,
        has_heading: false,
        // The book of a lost order may never have reached its gate.
        unsealed_until: 0,
    };

    let signer = signer(ledger, &envelope.signer);
    format!(
        "Entry {index}, by {signer}: {}",
        wording.request(&envelope.action, None)
    )
}
