//! Random histories against an independent oracle: after every action, outcomes, statements and seals must match, and I1–I6
//! must hold. A failing seed prints its history as a script.

use crate::common::{Cluster, public, script};
use checkers::oracle::answer::Answer;
use checkers::oracle::book::{self, Book};
use checkers::oracle::model::{self, Oracle, Seal, Served, Statement};
use ledger::invariant::InvariantChecker;
use ledger::model::roster::{Row, roster_id};
use ledger::{Action, Applied, AssetId, Body, Event, Ledger, Outcome, Refusal, RosterBatch};
use loggen::{ActionGenerator, Rng};
use std::collections::BTreeMap;

const ACTIONS: usize = 120;

/// What occurred in some histories, and how often: so that it shows when they no longer reach something.
#[derive(Default)]
struct Seen(BTreeMap<String, u64>);

impl Seen {
    fn count(&mut self, what: &str, times: u64) {
        *self
            .0
            .entry(what.split(' ').next().unwrap_or_default().to_owned())
            .or_default() += times;
    }

    fn answer(&mut self, answer: &Answer) {
        self.count("actions", 1);
        match answer {
            Answer::Refused(code) => self.count(code, 1),
            Answer::Settled(autoseals) => autoseals.iter().for_each(|seal| match seal {
                Ok(seal) => self.seal(seal),
                Err(code) => self.count(code, 1),
            }),
            Answer::Sealed(seal) => self.seal(seal),
            Answer::Epoch(seals, held) => {
                seals.iter().for_each(|seal| self.seal(seal));
                held.iter()
                    .for_each(|(_, code)| self.count(&format!("held_{code}"), 1));
            }
            Answer::Totals { booked, late, .. } => {
                self.count("totals", *booked);
                self.count("late_totals", *late);
            }
            _ => {}
        }
    }

    fn seal(&mut self, seal: &Seal) {
        self.count(if seal.version == 0 { "seal" } else { "correction" }, 1);
        seal.contracts
            .iter()
            .for_each(|served| self.count(served.reason.unwrap_or("served"), 1));
        self.count("approved", seal.approvals.len() as u64);
    }
}

/// What the oracle makes of what the log has beyond what it has read.
fn follow(book: &mut Book, read: &mut usize, cluster: &Cluster) -> book::Applied {
    let news = &cluster.log[*read..];
    *read = cluster.log.len();
    let applied = news
        .iter()
        .map(|(index, bytes)| book.apply(*index, bytes, [0; 32]));
    applied.last().expect("there is something new")
}

/// One history: under rules 1, under rules 2, or from those to these.
fn run(seed: u64, seen: &mut Seen) {
    let mut rng = Rng(seed);
    let auditors: Vec<_> = ["a1", "a2", "a3"].map(script::auditor).into();
    let mut style = ActionGenerator::draw(&mut rng, auditors.iter().map(public).collect());
    let adopts = rng.pick(&[None, Some(0), Some(ACTIONS / 3)]);
    let mut cluster = Cluster::new();
    let (mut book, mut read, mut witness) = (Book::default(), 0, InvariantChecker::new());
    let mut lines: Vec<String> = Vec::new();
    for number in 0..ACTIONS {
        if adopts == Some(number) {
            cluster.adopt(2);
            style.rules = cluster.ledger.rules();
            lines.push("rules 2".to_owned());
        }
        // Time goes on, so that what changes from now on has another epoch.
        cluster.now += if rng.chance(10) { rng.below(3_000_000) } else { 0 };
        let (action, auditor) = style.action(&mut rng);
        lines.push(script::line(&action));
        let envelope = match auditor {
            // The same in bulk must do the same.
            None if let Some(batch) = in_bulk(&mut cluster, &action).filter(|_| rng.chance(50)) => {
                seen.count("in_bulk", 1);
                cluster.envelope(batch)
            }
            None => cluster.envelope(action.clone()),
            Some(auditor) => cluster.signed(&auditors[auditor], action.clone()),
        };
        let applied = cluster.apply(Body::Envelopes {
            envelopes: vec![envelope],
        });
        let expected = follow(&mut book, &mut read, &cluster);
        let found = found(&cluster.ledger, &applied);
        let story = || format!("seed {seed}:\n{}\n", lines.join("\n"));
        let expected_answer = &expected.answers[0].answer;
        assert_eq!(found, *expected_answer, "{}answers differ", story());
        seen.answer(&found);
        let booked = booked(&cluster.ledger, &applied);
        let expected: Vec<Statement> = expected.booked.into_iter().map(|(_, s)| s).collect();
        assert_eq!(booked, expected, "{}statements differ", story());
        if let Err(violation) = witness.observe(&cluster.ledger, &applied) {
            panic!("{}{violation}", story());
        }
        if rng.chance(1) {
            let bytes = cluster.ledger.snapshot();
            let restored = Ledger::restore(&bytes).unwrap_or_else(|error| panic!("{}{error}", story()));
            assert_eq!(restored.snapshot(), bytes, "{}snapshots differ", story());
            cluster.ledger = restored;
        }
    }
    seen.count("upstream_checked", witness.upstreams_checked());
    same_in_the_end(&cluster, &book.oracle, &lines);
}

fn same_in_the_end(cluster: &Cluster, oracle: &Oracle, lines: &[String]) {
    let ledger = &cluster.ledger;
    let story = lines.join("\n");
    let assets: Vec<_> = ledger
        .assets()
        .map(|a| a.id.to_string())
        .filter(|id| id != model::ROOT)
        .collect();
    assert_eq!(
        assets,
        oracle.assets.iter().cloned().collect::<Vec<_>>(),
        "{story}\nassets differ"
    );
    for (id, contract) in &oracle.contracts {
        let ours = ledger
            .contract(&id.as_str().try_into().expect("an id"))
            .expect("the contract is there");
        assert_eq!(
            ours.balanced,
            oracle.balanced(id),
            "{story}\n{id} balanced differs"
        );
        assert_eq!(
            ours.priority,
            *contract.priority.newest(),
            "{story}\n{id} priority differs"
        );
    }
    for asset in ledger.assets() {
        for epoch in ledger.epochs() {
            let journal = ledger.journal(&asset.id, epoch).unwrap_or_default();
            let ours: Vec<Statement> = journal.statements.iter().map(plain).collect();
            let theirs = oracle.journal(asset.id.as_str(), epoch.get());
            assert_eq!(ours, theirs, "{story}\njournal of {}/{epoch} differs", asset.id);
            let open = oracle.unsealed(asset.id.as_str(), epoch.get()).len();
            assert_eq!(
                journal.statements.len() - journal.watermark,
                open,
                "{story}\nwatermark differs"
            );
            let balance = ledger.balance(&asset.id, epoch).unwrap_or_default();
            let sum = |incoming: bool| -> i128 {
                theirs
                    .iter()
                    .filter(|s| (s.to == asset.id.as_str()) == incoming)
                    .map(|s| s.energy)
                    .sum()
            };
            assert_eq!(
                (balance.all.total_in().energy, balance.all.total_out().energy),
                (sum(true), sum(false))
            );
        }
    }
}

fn code(refusal: &Refusal) -> String {
    match refusal {
        Refusal::DownstreamOpen { assets, .. } => {
            let ids: Vec<&str> = assets.iter().map(|asset| asset.as_str()).collect();
            format!("downstream_open {}", ids.join(" "))
        }
        other => other.code().to_owned(),
    }
}

/// What the ledger answers, in the oracle's words.
fn found(ledger: &Ledger, applied: &Applied) -> Answer {
    let sealed = |id: &ledger::model::seal::SealRef| {
        let record = ledger
            .seal_record(&id.asset, id.epoch, Some(id.version))
            .expect("a seal that was made");
        Seal {
            booked: record.booked as usize,
            ..plain_seal(&record.seal)
        }
    };
    match &applied.answers[0].outcome {
        Outcome::Refused { refusal } => Answer::Refused(code(refusal)),
        Outcome::Settled { autoseals, .. } => Answer::Settled(
            autoseals
                .iter()
                .map(|a| a.result.as_ref().map(&sealed).map_err(code))
                .collect(),
        ),
        Outcome::Sealed { seal, .. } => Answer::Sealed(sealed(seal).into()),
        Outcome::EpochSealed { seals, held, .. } => Answer::Epoch(
            seals.iter().map(sealed).collect(),
            held.iter()
                .map(|h| (h.asset.to_string(), code(&h.refusal)))
                .collect(),
        ),
        Outcome::Approved { approvals, .. } => Answer::Approved(*approvals as usize),
        Outcome::AssetFrom { valid_from, .. }
        | Outcome::ContractFrom { valid_from, .. }
        | Outcome::MeritOrderFrom { valid_from, .. } => Answer::From(valid_from.get()),
        Outcome::Totals {
            count, booked, late, ..
        } => Answer::Totals {
            statements: (*count).into(),
            booked: (*booked).into(),
            late: (*late).into(),
        },
        _ => Answer::Done,
    }
}

fn booked(ledger: &Ledger, applied: &Applied) -> Vec<Statement> {
    let of = |event: &Event| match event {
        Event::Booked { statement } => vec![plain(statement)],
        Event::RosterBooked {
            epoch,
            index,
            first,
            count,
            ..
        } => ledger
            .booked(*epoch, *index, *first, *count)
            .map(|statement| plain(&statement))
            .collect(),
        Event::Sealed(sealed) => sealed.statements().map(plain).collect(),
        _ => Vec::new(),
    };
    applied.events.iter().flat_map(of).collect()
}

/// Settlements or totals as a batch of a roster, if they can be one: of one epoch and label, without autoseals. The roster is given first.
fn in_bulk(cluster: &mut Cluster, action: &Action) -> Option<Action> {
    let (settlements, are_totals) = match action {
        Action::Settle { settlements } => (settlements, false),
        Action::SetTotals { totals } => (totals, true),
        _ => return None,
    };
    let first = settlements.first()?;
    let alike = settlements.iter().all(|s| {
        s.epoch == first.epoch
            && s.label == first.label
            && s.autoseal.is_none()
            && s.meter.as_str() != model::ROOT
    });
    if !alike {
        return None;
    }
    // From behind, with a meter that reports nothing, so that places are no accident.
    let mut meters: Vec<AssetId> = settlements.iter().rev().map(|s| s.meter.clone()).collect();
    meters.insert(0, AssetId::try_from("silent").expect("a name"));
    let rows = (1..u32::try_from(meters.len()).expect("few"))
        .rev()
        .zip(settlements);
    let rows = rows.map(|(place, settlement)| Row {
        place,
        consumption: settlement.consumption.get(),
        co2eq: settlement.co2eq.get(),
    });
    let batch = RosterBatch {
        roster: roster_id(&meters),
        epoch: first.epoch,
        label: first.label.clone(),
        rows: rows.collect(),
    };
    let outcome = cluster.act(Action::AddRoster {
        meters: meters.into(),
    });
    assert!(matches!(outcome, Outcome::Roster { roster, .. } if roster == batch.roster));
    Some(match are_totals {
        true => Action::SetRosterTotals { batch },
        false => Action::SettleRoster { batch },
    })
}

fn plain(s: &ledger::Statement) -> Statement {
    Statement {
        from: s.from.to_string(),
        to: s.to.to_string(),
        epoch: s.epoch.get(),
        energy: s.energy.wide(),
        co2: s.co2eq.wide(),
        back: s.back,
        kind: s.kind_name().as_str(),
        label: s.label().to_owned(),
        meter: s.meter().map(|meter| meter.to_string()),
        closing: s.closing().map(|asset| asset.to_string()),
        contract: s.contract().map(|contract| contract.to_string()),
        value: s.value().map(|value| value.wide()),
    }
}

fn plain_seal(s: &ledger::model::seal::Seal) -> Seal {
    Seal {
        asset: s.asset.to_string(),
        epoch: s.epoch.get(),
        version: s.version as usize,
        watermark: usize::try_from(s.watermark).expect("small"),
        residual: s.residual.wide(),
        position: s.position.wide(),
        standing: s.standing.map(|standing| standing.wide()),
        energy_in: s.energy_in.wide(),
        energy_out: s.energy_out.wide(),
        co2_in: s.co2_in.wide(),
        co2_out: s.co2_out.wide(),
        upstream_from: s.upstream_from.to_string(),
        upstream_to: s.upstream_to.to_string(),
        contracts: s
            .contracts
            .iter()
            .map(|c| Served {
                contract: c.contract.to_string(),
                energy: c.energy.wide(),
                total: c.total.map(|total| total.wide()),
                reason: c.reason.map(|reason| reason.as_str()),
            })
            .collect(),
        approvals: s.approvals.iter().map(|key| key.to_string()).collect(),
        booked: 0,
    }
}

/// How many histories each of the two tests runs; `LEDGER_HISTORIES` says otherwise.
fn histories() -> u64 {
    std::env::var("LEDGER_HISTORIES")
        .ok()
        .and_then(|n| n.parse().ok())
        .unwrap_or(500)
}

/// The seeds are fixed, so that a failure is everyone's.
fn run_all(seeds: impl Iterator<Item = u64>) {
    let mut seen = Seen::default();
    seeds.for_each(|seed| run(seed, &mut seen));
    for what in [
        "actions",
        "seal",
        "correction",
        "served",
        "partner_sealed",
        "fulfilled",
        "exhausted",
        "below_load_min",
        "approved",
        "rule_cycle",
        "root_has_no_rule",
        "root_is_no_meter",
        "root_is_no_party",
        "root_not_sealable",
        "contract_exists",
        "same_party",
        "contract_status",
        "foreign_contract",
        "repeated_contract",
        "unknown_asset",
        "unknown_contract",
        "out_of_range",
        "nothing_to_seal",
        "already_sealed",
        "downstream_open",
        "approval_missing",
        "not_sealed",
        "nothing_late",
        "audit_rule_unsatisfiable",
        "unknown_signer",
        "held_approval_missing",
        "held_downstream_open",
        "held_out_of_range",
        "in_bulk",
        "upstream_checked",
        "totals",
        "late_totals",
        "ended",
        "rules_too_old",
    ] {
        let times = seen.0.get(what).copied().unwrap_or(0);
        // A short run need not reach everything.
        assert!(
            times > 0 || histories() < 500,
            "no history reaches {what}: {:?}",
            seen.0
        );
    }
}

/// Two tests, so that they run side by side.
#[test]
fn even_seeds_agree_with_the_oracle() {
    run_all((0..histories()).map(|n| 2 * n));
}

#[test]
fn odd_seeds_agree_with_the_oracle() {
    run_all((0..histories()).map(|n| 2 * n + 1));
}
