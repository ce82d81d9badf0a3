//! Multi-party logs: roles, proposals, co-signatures, and keys that are revoked or replaced, while time moves
//! through the epochs in use. Most clusters are jointly founded; the others have a gateway as well as the
//! parties.

use ed25519_dalek::SigningKey;
use ledger::base::units::{EPOCHS, Epoch, Timestamp};
use ledger::model::allowance::Allowance;
use ledger::model::contract::{Change, LAST_PRIORITY, Status};
use ledger::state::access::PENDING_MS;
use ledger::{
    Action, AssetId, Body, Digest, Envelope, Genesis, Grant, Limit, PublicKey, Role, Scope, SealPolicy,
    Signature,
};

use crate::actions::ActionGenerator;
use crate::cluster::{ADMIN, GATEWAY, key, public};
use crate::log::{AUDITORS, Log, genesis_of};
use crate::rng::Rng;

const DAY_MS: u64 = 24 * 3_600_000;
/// This and the following constants are the seeds of keys.
const ADMINS: [u8; 5] = [ADMIN, 3, 4, 5, 6];
pub(crate) const OPERATORS: [u8; 3] = [11, 12, 13];
const METERING: u8 = 21;
/// These keys start without any rights.
const SPARE: [u8; 4] = [31, 32, 33, 34];
const NODES: [u8; 2] = [101, 102];

/// A log under construction, and every key that may sign in it.
pub(crate) struct Parties {
    pub(crate) log: Log,
    keys: Vec<SigningKey>,
    pub(crate) assets: u64,
    epoch_ms: u64,
    /// Every action that was ever pending, so that it can also be signed after it was executed or has
    /// expired.
    ever_pending: Vec<Action>,
}

pub(crate) fn epoch(number: u64) -> Epoch {
    Epoch::new(number).expect("in range")
}

pub(crate) fn asset(name: &str) -> AssetId {
    name.parse().expect("a name")
}

pub(crate) fn grant(holder: u8, role: Role, scope: &str) -> Action {
    Action::Grant {
        grant: Grant {
            key: public(&key(holder)),
            role,
            scope: scope.parse().expect("a scope"),
        },
    }
}

fn one_of<T: Clone>(rng: &mut Rng, all: &[T]) -> Option<T> {
    let index = rng.roll().checked_rem(all.len() as u64)?;
    all.get(usize::try_from(index).ok()?).cloned()
}

impl Log {
    /// Generates a multi-party log: the parties' grants and assets, and `entries` more steps.
    pub fn parties(seed: u64, entries: usize) -> Log {
        let mut rng = Rng(seed);
        let joint = rng.chance(80);
        let epoch_ms = rng.pick(&[DAY_MS / 2, DAY_MS]);
        let admins = &ADMINS[..rng.pick(&[1, 2, 3, 3, 3, 4, 5])];
        let mut genesis = Genesis {
            epoch_ms,
            admins: admins.iter().map(|admin| public(&key(*admin))).collect(),
            development: !joint && rng.chance(50),
            ..genesis_of(seed)
        };
        if joint {
            genesis.gateways.clear();
            let older_rules = rng.pick(&[2, 3, 4, 4, 5]);
            let rules = genesis.rules().unwrap_or(older_rules);
            genesis = genesis.jointly(rules);
        }
        let assets = 5 + rng.below(8);
        let generator = ActionGenerator::community(assets);
        let mut parties = Parties::new(Log::new(genesis, rng, generator), assets, epoch_ms);
        parties.log.cluster.now = epoch_ms * 5;
        if parties.log.cluster.ledger.rules() == 1 {
            // Rules 1 have no roles, so this grant is refused.
            let early = parties.grant();
            parties.by_admins(vec![early]);
            parties.log.adopt();
        }
        parties.set_up();
        parties.log.cluster.now = epoch_ms * parties.log.rng.pick(&[7, 8, 9, 10, 11]);
        for entry in 0..entries {
            if !joint && entry == entries / 3 {
                parties.log.adopt_rules(3);
            }
            if !joint && entry == entries / 2 {
                parties.log.adopt_rules(4);
            }
            if !joint && entry == entries * 2 / 3 {
                parties.log.adopt_rules(5);
            }
            if !joint && entry == entries * 5 / 6 {
                parties.log.adopt_rules(6);
            }
            if parties.log.rng.chance(if parties.log.cluster.ledger.rules() > 2 {
                25
            } else {
                2
            }) {
                parties.step_of_rules_3();
            }
            parties.step();
        }
        for _ in 0..entries / 10 {
            let record = parties.log.record();
            parties.submit(record);
            parties.cosign();
        }
        parties.seal_ranges_as_node();
        parties.under_tight_limits(entries / 3);
        parties.replace_contracts(entries / 12);
        if seed.is_multiple_of(16) {
            parties.flood();
        }
        parties.log.finish()
    }
}

impl Parties {
    pub(crate) fn new(log: Log, assets: u64, epoch_ms: u64) -> Parties {
        let bytes = [
            &ADMINS[..],
            &OPERATORS,
            &[METERING, GATEWAY, AUDITORS[0]],
            &SPARE,
            &NODES,
        ]
        .concat();
        Parties {
            log,
            keys: bytes.into_iter().map(key).collect(),
            assets,
            epoch_ms,
            ever_pending: Vec::new(),
        }
    }

    /// Divides the assets among the operators, and adds the first rules.
    pub(crate) fn set_up_assets(&mut self) {
        let mut grants = vec![
            grant(METERING, Role::Metering, "*"),
            grant(OPERATORS[0], Role::Operator, "p/"),
        ];
        for number in 0..self.assets {
            let operator = self.log.rng.pick(&OPERATORS);
            grants.push(grant(operator, Role::Operator, &format!("a{number}")));
        }
        for operator in OPERATORS {
            let role = self.log.rng.pick(&[Role::Member, Role::Member, Role::Metering]);
            grants.push(grant(operator, role, self.log.rng.pick(&["a*", "a0", "a1*"])));
        }
        for number in 0..3 {
            grants.push(grant(
                self.log.rng.pick(&OPERATORS),
                Role::Member,
                &format!("a{number}"),
            ));
        }
        grants.push(self.policy());
        self.by_admins(grants);
        for number in 0..self.assets {
            self.submit(Action::UpsertAsset {
                asset: asset(&format!("a{number}")),
                kind: None,
                rule: None,
                metadata: Default::default(),
            });
            if self.log.rng.chance(50) {
                let rule = self.log.rule_change();
                self.submit(rule);
            }
        }
    }

    /// Adds the assets, and the first contracts and values.
    fn set_up(&mut self) {
        self.set_up_assets();
        for _ in 0..self.log.rng.pick(&[1, 3, 5, 9]) {
            for make in [Self::proposal, Self::confirmation] {
                let action = make(self);
                self.submit(action);
            }
        }
        for _ in 0..self.assets / 2 {
            let values = self.log.values();
            self.submit_by(&key(METERING), values);
        }
    }

    pub(crate) fn step(&mut self) {
        let action = match self.log.rng.below(100) {
            0..24 => return self.cosign(),
            24..36 => self.log.generator.action(&mut self.log.rng).0,
            36..39 => Action::SealEpoch {
                epoch: self.log.generator.epoch(&mut self.log.rng),
                under: None,
            },
            39..44 => self.backdated(),
            44..48 => self.log.values(),
            48..54 => self.proposal(),
            54..61 => self.confirmation(),
            61..75 => self.contract_change(),
            75..77 => self.log.generator.batch(&mut self.log.rng),
            77..79 => self.log.reading(self.epoch_ms),
            79 => {
                let actions = self.log.roster_actions();
                return actions.into_iter().for_each(|action| self.submit(action));
            }
            80..92 => self.access(),
            92..95 => return self.log.resend(),
            95 => return self.log.attest(),
            _ => return self.tick(),
        };
        self.submit(self.log.with_later_epochs(action));
    }

    /// Generates an action of rules 3, or an undated change that they may defer.
    fn step_of_rules_3(&mut self) {
        let action = match (self.log.rng.below(12), self.log.reading(self.epoch_ms)) {
            (0, Action::UpdateReading { meter, .. }) => Action::SetMeterDirection {
                meter,
                fed_in: self.log.rng.chance(50),
            },
            (
                1,
                Action::UpdateReading {
                    meter, time, reading, ..
                },
            ) => Action::ExchangeMeter { meter, time, reading },
            (2, reading) => self.log.totals_near_readings(self.epoch_ms).unwrap_or(reading),
            (3, _) => return self.import_old_totals(),
            (4..7, _) => self.log.rule_change(),
            (7, _) => {
                let grants = self.log.cluster.ledger.access().grants().iter();
                let members = Vec::from_iter(grants.filter(|grant| grant.role == Role::Member).cloned());
                let Some(grant) = one_of(&mut self.log.rng, &members) else {
                    return;
                };
                Action::Revoke { grant }
            }
            (8, _) => self.backdated(),
            _ => {
                let mut proposal = self.proposal();
                if let Action::ProposeContract {
                    terms,
                    priority,
                    notice,
                } = &mut proposal
                {
                    let rng = &mut self.log.rng;
                    terms.id = format!("{}{}", rng.pick(&["k", "k", "k", "p/"]), rng.below(1000))
                        .parse()
                        .expect("a name");
                    terms.valid_from = None;
                    *notice = 1 + rng.below(4);
                    *priority = rng.pick(&[*priority, 1, LAST_PRIORITY]);
                    if rng.chance(10) {
                        terms.energy =
                            ledger::Wh::new((1i64 << 40) - rng.between(-1, 200)).expect("in range");
                    }
                }
                self.submit(proposal);
                self.confirmation()
            }
        };
        self.submit(action);
    }

    /// Requests an allowance or sends old totals, co-signs that action by its name, and then sends the
    /// totals twice.
    pub(crate) fn import_old_totals(&mut self) {
        let (Action::Settle {
            settlements: mut totals,
        }
        | Action::SetTotals { mut totals }) = self.log.values()
        else {
            return;
        };
        let mut allowances = std::collections::BTreeMap::new();
        for total in &mut totals {
            total.co2eq = ledger::GramsCo2::ZERO;
            let allowance = allowances
                .entry(total.meter.clone())
                .or_insert(Allowance::empty(total.meter.clone(), total.epoch));
            allowance.include(
                total.epoch,
                0,
                total.consumption.get() - i64::from(self.log.rng.chance(3)),
            );
        }
        let allowances = allowances.into_values().collect();
        let totals = self.log.set_totals(totals);
        let request = if self.log.rng.chance(70) {
            Action::AllowValues { allowances }
        } else {
            totals.clone()
        };
        self.submit(request.clone());
        for _ in 0..3 {
            let signer = self.signer(&request);
            let action = self.log.cluster.ledger.pending_name(&request.digest());
            self.submit_by(&signer, Action::Cosign { action });
        }
        for _ in 0..2 {
            self.submit_by(&key(METERING), totals.clone());
        }
    }

    /// Advances time to the last millisecond before the end of the epoch or, rarely, the expiry of a pending
    /// action, or to the one after it.
    pub(crate) fn tick(&mut self) {
        let cluster = &mut self.log.cluster;
        let rng = &mut self.log.rng;
        let expiry = cluster
            .ledger
            .pending_actions()
            .map(|(_, pending, _)| pending.expires().get());
        let last = match expiry.min().filter(|_| rng.chance(8)) {
            Some(expiry) => expiry,
            None => (cluster.now / self.epoch_ms + 1) * self.epoch_ms - 1,
        };
        let is_far = last > cluster.now + PENDING_MS / 2;
        cluster.now = last + u64::from(rng.chance(if is_far { 50 } else { 80 }));
        cluster.apply(Body::Tick {});
    }

    /// Every admin signs each action until it is no longer pending.
    fn by_admins(&mut self, mut actions: Vec<Action>) {
        for admin in ADMINS {
            let cluster = &mut self.log.cluster;
            if actions.is_empty() {
                return;
            }
            let admin = key(admin);
            let envelopes = actions
                .iter()
                .map(|action| cluster.signed(&admin, action.clone()))
                .collect();
            cluster.apply(Body::Envelopes { envelopes });
            let access = cluster.ledger.access();
            let now = cluster.ledger.now();
            actions.retain(|action| access.pending(&action.digest(), now).is_some());
        }
    }

    /// Picks a signer: usually a key that may sign the action and has not yet done so, otherwise any key.
    fn signer(&mut self, action: &Action) -> SigningKey {
        let ledger = &self.log.cluster.ledger;
        let rng = &mut self.log.rng;
        let pending = ledger.access().pending(&action.digest(), ledger.now());
        let may_sign = |key: &&SigningKey| {
            let probe = Envelope {
                signer: public(key),
                nonce: [0xff; 16],
                not_after: Timestamp::ZERO,
                action: action.clone(),
                signature: Signature([0; 64]),
            };
            let has_signed = pending.is_some_and(|pending| pending.signers().any(|key| *key == probe.signer));
            !has_signed && ledger.is_new_and_authorized(&probe)
        };
        let mut candidates: Vec<&SigningKey> = self.keys.iter().filter(may_sign).collect();
        // Prefer keys with roles. Otherwise the many gateways and admins would sign most actions.
        let has_role = |key: &&SigningKey| ledger.access().has_grants(&public(key));
        if candidates.iter().any(has_role) && rng.chance(70) {
            candidates.retain(has_role);
        }
        let is_revoked = |key: &&SigningKey| ledger.access().revoked().contains(&public(key));
        match rng.below(100) {
            0..4 => candidates = self.keys.iter().filter(is_revoked).collect(),
            4..10 => candidates = self.keys.iter().filter(has_role).collect(),
            10..15 => candidates.clear(),
            _ => {}
        }
        let chosen = one_of(rng, &candidates).cloned();
        chosen
            .or_else(|| one_of(rng, &self.keys))
            .expect("there are keys")
    }

    pub(crate) fn submit(&mut self, action: Action) {
        let signer = self.signer(&action);
        self.submit_by(&signer, action);
    }

    pub(crate) fn submit_by(&mut self, signer: &SigningKey, action: Action) {
        let envelope = self.log.cluster.signed(signer, action.clone());
        self.log.sent.push(envelope.clone());
        let outcome = self.log.cluster.submit(envelope);
        if matches!(
            outcome,
            ledger::Outcome::Pending { .. } | ledger::Outcome::Deferred { .. }
        ) && !self.ever_pending.contains(&action)
        {
            self.ever_pending.push(action);
        }
    }

    /// Signs an action that is or was pending, or withdraws a signature of it.
    pub(crate) fn cosign(&mut self) {
        let ledger = &self.log.cluster.ledger;
        let rng = &mut self.log.rng;
        let pending = |action: &Action| ledger.access().pending(&action.digest(), ledger.now());
        let include_closed = rng.chance(10);
        let newest = self
            .ever_pending
            .iter()
            .rev()
            .filter(|action| include_closed || pending(action).is_some());
        let newest: Vec<&Action> = newest.take(if include_closed { 20 } else { 3 }).collect();
        let Some(action) = one_of(rng, &newest).cloned() else {
            return;
        };
        if !rng.chance(10) {
            return self.submit(action);
        }
        let signers: Vec<PublicKey> = pending(&action)
            .iter()
            .flat_map(|entry| entry.signers().copied())
            .collect();
        let signer =
            one_of(rng, &signers).and_then(|signer| self.keys.iter().find(|key| public(key) == signer));
        let withdrawal = Action::Withdraw {
            action: ledger.pending_name(&action.digest()),
        };
        match signer.filter(|_| rng.chance(80)).cloned() {
            Some(signer) => self.submit_by(&signer, withdrawal),
            None => self.submit(withdrawal),
        }
    }

    pub(crate) fn proposal(&mut self) -> Action {
        let rng = &mut self.log.rng;
        let mut contract = self.log.generator.new_contract(rng);
        contract.terms.valid_from = rng.maybe(60, |rng| epoch(6 + rng.below(4)));
        contract.terms.valid_until = rng.maybe(30, |rng| epoch(8 + rng.below(8)));
        if rng.chance(3) {
            contract.terms.partner = asset("a99");
        }
        Action::ProposeContract {
            terms: contract.terms,
            priority: contract.priority,
            notice: rng.pick(&[0, 0, 0, 0, 1, 1, 1, 2, 2, 5, EPOCHS - 1, EPOCHS]),
        }
    }

    /// Generates a confirmation, usually of a proposed contract and with the correct digest of its terms.
    pub(crate) fn confirmation(&mut self) -> Action {
        let ledger = &self.log.cluster.ledger;
        let rng = &mut self.log.rng;
        let any_status = rng.chance(10);
        let all = ledger.assets().flat_map(|asset| ledger.merit_order(&asset.id));
        let proposed: Vec<_> = all
            .filter(|candidate| any_status || candidate.status == Status::Proposed)
            .collect();
        let Some(contract) = one_of(rng, &proposed) else {
            return Action::ConfirmContract {
                contract: "k0".parse().expect("a name"),
                terms: Digest::ZERO,
            };
        };
        let agreement = ledger.access().agreement(&contract.terms.id);
        let notice = agreement.map_or(0, |agreement| agreement.notice);
        Action::ConfirmContract {
            contract: contract.terms.id.clone(),
            terms: contract.terms.digest(notice + u64::from(rng.chance(8))),
        }
    }

    /// A change of an existing contract: undated, or dated around the current epoch and the end of its
    /// notice.
    fn contract_change(&mut self) -> Action {
        let ledger = &self.log.cluster.ledger;
        let rng = &mut self.log.rng;
        let all: Vec<_> = ledger
            .assets()
            .flat_map(|asset| ledger.merit_order(&asset.id))
            .collect();
        let Some(contract) = one_of(rng, &all).map(|contract| contract.terms.id.clone()) else {
            return self.proposal();
        };
        let suspend = Change::Suspend;
        let activate = Change::Activate;
        let change = rng.pick(&[
            suspend,
            suspend,
            activate,
            activate,
            Change::Cancel,
            Change::Confirm,
        ]);
        let valid_from = match rng.below(10) {
            0..4 => return Action::ChangeContract { contract, change },
            4 => rng.pick(&[0, EPOCHS - 1]),
            _ => self.log.cluster.now / self.epoch_ms + rng.below(6) - 2,
        };
        Action::ChangeContractFrom {
            contract,
            change,
            valid_from: epoch(valid_from),
        }
    }

    /// Generates a rule, or a contract that is often between one operator's assets, dated from one of the
    /// epochs in use.
    pub(crate) fn backdated(&mut self) -> Action {
        if self.log.rng.chance(40) {
            let rule = self.log.rule_change();
            return self.log.generator.to_rules_2(&mut self.log.rng, rule);
        }
        let access = self.log.cluster.ledger.access();
        let rng = &mut self.log.rng;
        let mut contract = self.log.generator.new_contract(rng);
        let operator = public(&key(rng.pick(&OPERATORS)));
        let all = (0..self.assets).map(|number| asset(&format!("a{number}")));
        let own: Vec<AssetId> = all
            .filter(|id| access.holds(&operator, Role::Operator, id))
            .collect();
        let terms = &mut contract.terms;
        for side in [&mut terms.asset, &mut terms.partner] {
            *side = one_of(rng, &own).unwrap_or_else(|| side.clone());
        }
        terms.id = format!("own{}", rng.below(100)).parse().expect("a name");
        terms.valid_from = rng.maybe(70, |rng| epoch(7 + rng.below(3)));
        contract.into()
    }

    fn any_key(&mut self) -> PublicKey {
        public(&one_of(&mut self.log.rng, &self.keys).expect("there are keys"))
    }

    fn grant(&mut self) -> Action {
        let key = self.any_key();
        let rng = &mut self.log.rng;
        let scope = match rng.below(10) {
            0..4 => rng.pick(&["*", "a*", "a1*", "a1/"]).parse().expect("a scope"),
            _ => Scope::Asset {
                asset: self.log.generator.asset(rng),
            },
        };
        let role = rng.pick(Role::ALL);
        Action::Grant {
            grant: Grant { key, role, scope },
        }
    }

    /// A node seals ranges that end before and after the last due epoch. Only rules 6 allow the former.
    fn seal_ranges_as_node(&mut self) {
        let policy = self.policy();
        self.by_admins(vec![policy]);

        let current = self.log.cluster.ledger.epoch_now();
        for last in (0..4).filter_map(|back| current.earlier(back)) {
            let first = last.earlier(2).unwrap_or(last);
            let range = ledger::EpochRange { first, last };
            self.submit_by(&key(NODES[0]), Action::SealEpochs { range });
        }
    }

    fn policy(&mut self) -> Action {
        let rng = &mut self.log.rng;
        Action::SetSealPolicy {
            policy: SealPolicy {
                auto: rng.chance(85),
                grace_epochs: rng.pick(&[0, 0, 1, 2, u64::MAX]),
                correction_epochs: rng.pick(&[0, 1, 2, 3, u64::MAX]),
            },
        }
    }

    /// Generates an admin action or an approval.
    fn access(&mut self) -> Action {
        let first_key = self.any_key();
        let second_key = self.any_key();
        let access = self.log.cluster.ledger.access();
        let rng = &mut self.log.rng;
        match rng.below(20) {
            0..4 => {
                let grants: Vec<&Grant> = access.grants().iter().collect();
                let Some(mut grant) = one_of(rng, &grants).cloned() else {
                    return self.grant();
                };
                if rng.chance(15) {
                    grant.key = first_key;
                }
                Action::Revoke { grant }
            }
            4..8 => {
                let spare = public(&key(rng.pick(&SPARE)));
                let new = rng.pick(&[Some(spare), Some(spare), Some(second_key), None]);
                let admin = access.admins().first().filter(|_| rng.chance(20));
                let old = admin.copied().unwrap_or(first_key);
                Action::ReplaceKey { old, new }
            }
            8 | 9 => {
                let staying = access.admins().iter().copied().filter(|_| rng.chance(70));
                let mut admins: std::collections::BTreeSet<_> = staying.collect();
                admins.extend(rng.maybe(60, |_| first_key));
                Action::SetAdmins { admins }
            }
            10 => self.policy(),
            11 => Action::RegisterNode {
                node: rng.pick(&[2, 4]),
                key: first_key,
                peer: None,
            },
            12 => Action::SetAuditRule {
                asset: asset("a1"),
                approvals: 1,
                auditors: [first_key, public(&key(AUDITORS[0]))].into(),
            },
            13 => Action::Approve {
                asset: asset("a1"),
                epoch: self.log.generator.epoch(rng),
            },
            _ => self.grant(),
        }
    }

    /// Continues under limits that are close to the keys' usage. Before rules 4, setting them is refused.
    fn under_tight_limits(&mut self, steps: usize) {
        for step in 0..steps {
            if step % 5 == 0 {
                let any = self.any_key();
                let rng = &mut self.log.rng;
                let holder = rng.pick(&[any, public(&key(METERING)), public(&key(OPERATORS[0]))]);
                let usage = self.log.cluster.ledger.usage(&holder);
                let memory = (
                    Limit::MemoryBytes,
                    usage.stored + usage.unsealed + rng.below(3) * 1500,
                );
                let outcomes = (Limit::OutcomeBytes, usage.outcomes + rng.below(2000));
                let horizon = (Limit::HorizonEpochs, rng.below(2));
                let action = Action::SetLimits {
                    key: rng.maybe(50, |_| holder),
                    reset: rng.chance(60),
                    limits: [rng.pick(&[memory, memory, (Limit::MemoryBytes, 1), outcomes, horizon])].into(),
                };
                self.by_admins(vec![action]);
            }
            if !self.log.cluster.ledger.has_limits() {
                return;
            }
            // The epochs in use become old.
            if self.log.rng.chance(1) {
                self.log.cluster.now += 90 * DAY_MS;
            }
            match self.log.rng.below(10) {
                0..2 => self.step_of_rules_3(),
                2..4 => {
                    let mut values = self.log.values();
                    if let Action::Settle { settlements: all } | Action::SetTotals { totals: all } =
                        &mut values
                        && let Some(last) = all.last_mut()
                        && self.log.rng.chance(40)
                    {
                        let ahead = self.log.rng.pick(&[1, 2, 31, 32, 62, 63]);
                        last.epoch = epoch(self.log.cluster.now / self.epoch_ms + ahead);
                    }
                    self.submit(values);
                }
                _ => self.step(),
            }
        }
    }

    /// Changes PPAs, with enough signatures for most changes to take effect, among other steps.
    fn replace_contracts(&mut self, count: usize) {
        if !self.log.cluster.ledger.has_safeguards() {
            return;
        }
        for _ in 0..count {
            let Some(action) = self.log.version_change() else {
                return;
            };
            self.submit(action.clone());
            self.step_of_rules_3();
            for _ in 0..3 {
                let ledger = &self.log.cluster.ledger;
                if ledger.access().pending(&action.digest(), ledger.now()).is_some() {
                    self.submit(action.clone());
                }
            }
        }
    }

    /// One admin starts more pending actions than a key may have.
    fn flood(&mut self) {
        let policy = |grace_epochs| Action::SetSealPolicy {
            policy: SealPolicy {
                auto: true,
                grace_epochs,
                correction_epochs: 77,
            },
        };
        let signer = self.signer(&policy(0));
        let cluster = &mut self.log.cluster;
        let envelopes = (0..257)
            .map(|grace| cluster.signed(&signer, policy(grace)))
            .collect();
        cluster.apply(Body::Envelopes { envelopes });
    }
}
