//! General logs: client actions mixed with retries, forgeries, clock steps in both directions, valid and
//! invalid attestations, membership changes and the adoption of newer rules.

use std::collections::{BTreeMap, BTreeSet};

use checkers::oracle::comparison::Payload;
use ledger::base::units::Epoch;
use ledger::model::roster::{Row, roster_id};
use ledger::state::rules_version::NEWEST;
use ledger::{Action, AssetId, Body, Digest, Entry, Envelope, EpochRange, Genesis, ROOT, RosterBatch};

use crate::actions::ActionGenerator;
use crate::cluster::{
    ADMIN, Cluster, GATEWAY, attestation, genesis, genesis_without_rules, key, node_key, public, sign,
};
use crate::rng::Rng;

/// The seeds of the auditors' keys. Scripts call the auditors `a1` to `a3`.
pub(crate) const AUDITORS: [u8; 3] = [51, 52, 53];

/// A generated log, and the ledger that results from applying it.
#[derive(Debug)]
pub struct Log {
    /// The ledger, with the keys of its genesis.
    pub cluster: Cluster,
    /// The entries by index, without gaps from the genesis on.
    pub entries: BTreeMap<u64, Payload>,
    pub(crate) rng: Rng,
    pub(crate) generator: ActionGenerator,
    pub(crate) sent: Vec<Envelope>,
}

impl Log {
    /// The logs that one simulator run checks, each with its own seed: six general logs, two market logs, two
    /// multi-party logs, an auction log and a log of pools.
    pub fn of_run(seed: u64) -> impl Iterator<Item = (u64, Log)> {
        let mut seeds = Rng(seed);
        (0..12).map(move |index| match (index, seeds.roll()) {
            (0..6, seed) => (seed, Log::draw(seed, 60)),
            (6..8, seed) => (seed, Log::market(seed, 40)),
            (8..10, seed) => (seed, Log::parties(seed, 120)),
            (10, seed) => (seed, Log::auctions(seed, 60)),
            (_, seed) => (seed, Log::pools(seed, 90)),
        })
    }

    /// Generates a general log: a genesis and `entries` more entries of any kind.
    pub fn draw(seed: u64, entries: usize) -> Log {
        let mut rng = Rng(seed);
        let generator = ActionGenerator::draw(&mut rng, AUDITORS.map(|auditor| public(&key(auditor))).into());
        let genesis = Genesis {
            development: rng.chance(70),
            ..genesis_of(seed)
        };
        let mut log = Log::new(genesis, rng, generator);
        // Of the logs that begin under rules 1, some don't adopt rules 2, some adopt them at the start, and
        // some after much has been booked and sealed.
        let rules_2_at = log.rng.pick(&[None, Some(0), Some(entries / 3)]);
        // Half of each kind adopt rules 3 or later.
        let rules_3_at = log
            .rng
            .pick(&[None, None, rules_2_at.or(Some(0)), Some(entries / 2)]);
        for step in 0..entries {
            if rules_2_at == Some(step) {
                log.adopt();
            }
            if rules_3_at == Some(step) {
                log.adopt_rules(later_rules(seed));
            }
            log.step();
        }
        log.finish()
    }

    /// The decoded ledger entries, without Raft's own entries.
    pub fn decoded(&self) -> impl Iterator<Item = Entry> {
        self.entries.values().filter_map(|payload| match payload {
            Payload::App(bytes) => Entry::decode(bytes).ok(),
            _ => None,
        })
    }

    pub(crate) fn new(genesis: Genesis, rng: Rng, mut generator: ActionGenerator) -> Log {
        generator.rules = genesis.founding_rules();
        Log {
            entries: BTreeMap::new(),
            cluster: Cluster::begun(genesis),
            rng,
            generator,
            sent: Vec::new(),
        }
    }

    pub(crate) fn adopt(&mut self) {
        self.adopt_rules(2);
    }

    /// Adopts these rules, unless later ones are in force.
    pub(crate) fn adopt_rules(&mut self, rules: u32) {
        if self.cluster.ledger.rules() > rules {
            return;
        }

        self.cluster.adopt(rules);
        self.generator.rules = self.cluster.ledger.rules();
    }

    pub(crate) fn finish(mut self) -> Log {
        let applied = std::mem::take(&mut self.cluster.log).into_iter();
        self.entries
            .extend(applied.map(|(index, bytes)| (index, Payload::App(bytes.into()))));
        self
    }

    /// Applies the gateway's actions in one entry.
    pub(crate) fn submit(&mut self, actions: Vec<Action>) {
        let signed = actions.into_iter().map(|action| self.cluster.envelope(action));
        let envelopes: Vec<Envelope> = signed.collect();
        self.sent.extend(envelopes.iter().cloned());
        self.cluster.apply(Body::Envelopes { envelopes });
    }

    fn step(&mut self) {
        match self.rng.below(100) {
            0..62 => self.act(),
            62..70 => self.resend(),
            70..76 => {
                // Occasionally advance by more than the maximum lifetime of an envelope.
                let max = if self.rng.chance(15) { 3_000_000 } else { 300_000 };
                self.cluster.now += self.rng.below(max);
                // Sometimes step the leader's clock back; the ledger's time must not follow it.
                let steps_back = self.rng.chance(20);
                self.cluster.now -= u64::from(steps_back) * 900;
                self.cluster.apply(match self.cluster.now % 4 {
                    0 => Body::Checkpoint {},
                    1 => Body::EmptyBlock {},
                    2 if self.cluster.now % 20 == 2 => Body::CompactArchive {},
                    _ => Body::Tick {},
                });
            }
            76..88 => self.attest(),
            88..93 => self.membership(),
            93..95 => self.endorse(),
            _ => self.change_node(),
        }
    }

    pub(crate) fn act(&mut self) {
        let mut envelopes = Vec::new();
        for _ in 0..=self.rng.below(3) {
            let (action, auditor) = self.generator.action(&mut self.rng);
            let action = self.with_metadata(action);
            let action = self.with_later_epochs(action);
            let envelope = match auditor {
                None => self.cluster.envelope(action),
                Some(auditor) => self.cluster.signed(&key(AUDITORS[auditor]), action),
            };
            envelopes.push(envelope);
        }
        if self.rng.chance(15) {
            let actions = self.roster_actions();
            envelopes.extend(actions.into_iter().map(|action| self.cluster.envelope(action)));
        }
        if self.rng.chance(15) {
            let batch = self.generator.batch(&mut self.rng);
            envelopes.push(self.cluster.envelope(batch));
        }
        self.sent.extend(envelopes.iter().cloned());
        self.cluster.apply(Body::Envelopes { envelopes });
    }

    /// Generates a roster and a batch of its settlements. Sometimes the roster is omitted, or a row's
    /// position is out of range.
    pub(crate) fn roster_actions(&mut self) -> Vec<Action> {
        let names = ["a0", "a1", "a2", "a3", ROOT.as_str()];
        let name_count = if self.rng.chance(90) { 4 } else { 5 };
        let meters: Vec<AssetId> = (0..1 + self.rng.below(4))
            .map(|_| {
                let name = names[usize::try_from(self.rng.below(name_count)).expect("small")];
                name.try_into().expect("a name")
            })
            .collect();
        let places = meters.len() as u64 + u64::from(self.rng.chance(10));
        let rows = (0..self.rng.below(4)).map(|_| Row {
            place: u32::try_from(self.rng.below(places)).expect("small"),
            consumption: self.rng.pick(&[-40, 0, 7, 500, (1 << 40) + 1, i64::MIN]),
            co2eq: self.rng.pick(&[0, 3]),
        });
        let rows = rows.collect();
        let batch = RosterBatch {
            roster: roster_id(&meters),
            epoch: Epoch::new(7 + self.rng.below(3)).expect("small"),
            label: "bulk".try_into().expect("a label"),
            rows,
        };
        let mut batch = Action::SettleRoster { batch };
        if self.generator.rules > 1 && self.rng.chance(50) {
            batch = self.generator.to_rules_2(&mut self.rng, batch);
        }
        let roster = Action::AddRoster {
            meters: meters.into(),
        };
        let added = self.rng.chance(90).then_some(roster);
        added.into_iter().chain([batch]).collect()
    }

    fn with_metadata(&mut self, action: Action) -> Action {
        match action {
            Action::UpsertAsset { asset, rule, .. } => {
                let field = |rng: &mut Rng| {
                    let name = rng.pick(&["colour", "owner"]).to_owned();
                    (name, "x".repeat(rng.pick(&[1, 9, 2_000, 4_085])))
                };
                Action::UpsertAsset {
                    asset,
                    kind: self.rng.chance(20).then(|| "pv".to_owned()),
                    rule: rule.filter(|_| self.rng.chance(80)),
                    metadata: (0..self.rng.below(3)).map(|_| field(&mut self.rng)).collect(),
                }
            }
            other => other,
        }
    }

    /// Turns some seals of a whole epoch into seals of a range, which is occasionally invalid.
    pub(crate) fn with_later_epochs(&self, action: Action) -> Action {
        const FURTHER_EPOCHS: [u64; 7] = [1, 2, 1, 0, 3, 1, EpochRange::MAX_EPOCHS];

        let count = self.sent.len();
        match action {
            Action::SealEpoch { epoch, under: None } if count.is_multiple_of(4) => {
                let further = FURTHER_EPOCHS[count % FURTHER_EPOCHS.len()];
                let last = Epoch::new(epoch.get() + further).expect("small");
                let range = EpochRange { first: epoch, last };
                Action::SealEpochs { range }
            }
            other => other,
        }
    }

    /// Resends an earlier envelope: unchanged, with a corrupt signature, with another signer, or with another
    /// action or expiry.
    pub(crate) fn resend(&mut self) {
        if self.sent.is_empty() {
            return;
        }
        let index = self.rng.below(self.sent.len() as u64);
        let mut envelope = self.sent[usize::try_from(index).expect("small")].clone();
        match self.rng.below(8) {
            0 => envelope.signature.0[7] ^= 1,
            1 => envelope.signer = public(&key(99)),
            2 => {
                let (action, _) = self.generator.action(&mut self.rng);
                let nonce = envelope.nonce;
                let until = envelope.not_after.get();
                envelope = sign(&self.cluster.ledger, &key(GATEWAY), nonce, until, action);
            }
            3 => {
                let ahead = self.rng.pick(&[0, 1, 900_000, 900_001]);
                let until = self.cluster.now + ahead;
                let nonce = envelope.nonce;
                let action = envelope.action.clone();
                envelope = sign(&self.cluster.ledger, &key(GATEWAY), nonce, until, action);
            }
            // An auditor signs an action that it usually has no right to.
            4 => envelope = self.cluster.signed(&key(AUDITORS[0]), envelope.action),
            _ => {}
        }
        self.cluster.apply(Body::Envelopes {
            envelopes: vec![envelope],
        });
    }

    pub(crate) fn attest(&mut self) {
        let Some(head) = self.cluster.ledger.head() else {
            return;
        };
        let mut header = head.header.clone();
        if self.rng.chance(10) {
            header.root = Digest([0xbd; 32]);
        }
        let mut attestations = Vec::new();
        for node in 1..=5 {
            if self.rng.chance(60) {
                let signer = if self.rng.chance(95) { node } else { 6 };
                attestations.push(attestation(node, &node_key(signer), &header));
            }
        }
        self.cluster.apply(Body::Attestations { attestations });
    }

    fn membership(&mut self) {
        let configs = 1 + usize::from(self.rng.chance(30));
        let config = |rng: &mut Rng| -> BTreeSet<u64> { (1..=5).filter(|_| rng.chance(70)).collect() };
        let configs: Vec<_> = (0..configs).map(|_| config(&mut self.rng)).collect();
        self.cluster.index += 1;
        self.cluster
            .ledger
            .apply_membership(self.cluster.index, configs.clone());
        self.entries
            .insert(self.cluster.index, Payload::Membership(configs));
    }

    /// A node, an admin or the gateway endorses a current, past or incomplete set of voters.
    fn endorse(&mut self) {
        let ledger = &self.cluster.ledger;
        let sets: Vec<_> = ledger.voter_sets().collect();
        let mut voters = self.rng.pick(&sets).to_vec();
        let mut admins = ledger.access().admins().clone();
        match self.rng.below(6) {
            0 => drop(voters.pop()),
            1 => admins.clear(),
            _ => {}
        }
        let signer = match self.rng.below(8) {
            0 => key(ADMIN),
            7 => key(GATEWAY),
            node => node_key(node),
        };
        let envelopes = vec![self.cluster.signed(&signer, Action::Endorse { voters, admins })];
        self.cluster.apply(Body::Envelopes { envelopes });
    }

    /// An admin or the gateway registers, promotes or revokes a node.
    fn change_node(&mut self) {
        let node = 1 + self.rng.below(6);
        let action = match self.rng.below(4) {
            0 | 1 => Action::RegisterNode {
                node,
                key: public(&node_key(if self.rng.chance(80) { node } else { node + 10 })),
                peer: None,
            },
            2 => Action::PromoteNode { node },
            _ => Action::RevokeNode { node },
        };
        let signer = key(if self.rng.chance(50) { ADMIN } else { GATEWAY });
        let envelope = self.cluster.signed(&signer, action);
        self.cluster.apply(Body::Envelopes {
            envelopes: vec![envelope],
        });
    }
}

/// The genesis of the log of this seed. Four of seven name the newest rules, and the others none.
pub(crate) fn genesis_of(seed: u64) -> Genesis {
    // No other choice depends on the seed's remainder by seven, so each occurs with both kinds.
    if seed % 7 < 4 {
        genesis(3)
    } else {
        genesis_without_rules(3)
    }
}

/// The rules, from 3 on, that the log of this seed adopts.
pub(crate) fn later_rules(seed: u64) -> u32 {
    match seed % 6 {
        0 | 3 => 3,
        1 => 4,
        2 => 5,
        _ => NEWEST,
    }
}
