//! Generates actions over few assets and epochs, so that rules, contracts, late values and corrections
//! interact.

use ledger::base::units::{Epoch, GramsCo2, MAX_FIGURE, MAX_SETTLEMENT, MicroCurrency, Wh};
use ledger::model::balancing_rule::Rule;
use ledger::model::contract::{Change, Delivery, Direction, Status, Terms};
use ledger::state::rules_version::NEWEST;
use ledger::{Action, AssetId, ContractId, NewContract, PublicKey, ROOT, Settlement};

use crate::rng::Rng;

/// The parameters from which actions are generated. They are drawn once per seed.
#[derive(Clone, Debug)]
pub struct ActionGenerator {
    /// The version of the rules in force. Features of later versions are generated only rarely.
    pub rules: u32,
    assets: u64,
    epochs: u64,
    contracts: u64,
    /// Whether one asset owns most of the contracts, more than fit in the ledger's inline storage for an
    /// asset's contracts.
    dealer: bool,
    auditors: Vec<PublicKey>,
    /// Whether figures near their bounds occur.
    extreme: bool,
    audited: bool,
}

impl ActionGenerator {
    /// Draws the parameters at random. Audit rules name some of the given auditors.
    pub fn draw(rng: &mut Rng, auditors: Vec<PublicKey>) -> ActionGenerator {
        // Extreme runs have few assets, so that sums of figures exceed the bounds.
        let extreme = rng.chance(15);
        let dealer = rng.chance(15);
        ActionGenerator {
            rules: NEWEST,
            assets: 3 + if extreme { 0 } else { rng.below(10) },
            // With twelve epochs, few assets report in each, so most downstream assets have no statements.
            epochs: if rng.chance(20) { 12 } else { 1 + rng.below(3) },
            contracts: if dealer { 20 } else { rng.below(12) },
            dealer,
            auditors,
            extreme,
            audited: rng.chance(35),
        }
    }

    /// A generator for a community of `assets` assets over three epochs, without audits or extreme figures.
    pub(crate) fn community(assets: u64) -> ActionGenerator {
        ActionGenerator {
            rules: NEWEST,
            assets,
            epochs: 3,
            contracts: 12,
            dealer: false,
            auditors: Vec::new(),
            extreme: false,
            audited: false,
        }
    }

    pub(crate) fn asset(&self, rng: &mut Rng) -> AssetId {
        if rng.chance(1) {
            return ROOT.clone();
        }
        // `a10` sorts before `a2`: ids are ordered by bytes.
        AssetId::try_from(format!("a{}", rng.below(self.assets)).as_str()).expect("a name")
    }

    pub(crate) fn epoch(&self, rng: &mut Rng) -> Epoch {
        let extra_epoch = u64::from(self.audited && rng.chance(8));
        Epoch::new(7 + rng.below(self.epochs + extra_epoch)).expect("small")
    }

    /// An epoch to approve. It is often one in which little else happens, so that the approval usually comes
    /// before any statement.
    fn epoch_to_approve(&self, rng: &mut Rng) -> Epoch {
        if rng.chance(60) {
            return self.epoch(rng);
        }
        Epoch::new(7 + self.epochs).expect("small")
    }

    fn contract(&self, rng: &mut Rng) -> ContractId {
        ContractId::try_from(format!("k{}", rng.below(self.contracts + 1)).as_str()).expect("a name")
    }

    fn amount(&self, rng: &mut Rng, max: i64) -> i64 {
        match rng.below(20) {
            0 => 0,
            1 if self.extreme => MAX_FIGURE - rng.between(0, 2),
            2..8 if self.extreme => MAX_FIGURE / 8 * rng.between(1, 7),
            _ => rng.between(1, max),
        }
    }

    /// A rule whose upstreams mostly have smaller numbers, so that most are accepted and trees grow deep.
    pub(crate) fn rule(&self, rng: &mut Rng, asset: &AssetId) -> Rule {
        let number = asset.as_str().trim_start_matches('a').parse::<u64>().unwrap_or(0);
        let upstream = |rng: &mut Rng| {
            // A rule may also name the default upstream, the root, explicitly.
            if rng.chance(6) {
                ROOT.clone()
            } else if rng.chance(90) && number > 0 {
                AssetId::try_from(format!("a{}", rng.below(number)).as_str()).expect("a name")
            } else {
                self.asset(rng)
            }
        };
        if rng.chance(60) {
            let both = upstream(rng);
            return Rule {
                from: Some(both.clone()),
                to: Some(both),
            };
        }
        Rule {
            from: rng.maybe(60, upstream),
            to: rng.maybe(60, upstream),
        }
    }

    pub(crate) fn settlement(&self, rng: &mut Rng) -> Settlement {
        let bounded = |rng: &mut Rng, max: i64| {
            let edge = self.extreme && rng.chance(3);
            let amount = if edge {
                MAX_SETTLEMENT + rng.between(-1, 1)
            } else {
                rng.between(0, max)
            };
            if rng.chance(25) { -amount } else { amount }
        };
        Settlement {
            meter: self.asset(rng),
            epoch: self.epoch(rng),
            consumption: Wh::new(bounded(rng, 1000)).expect("in range"),
            label: rng
                .pick(&["virtual_1", "virtual_2", "x"])
                .try_into()
                .expect("a label"),
            co2eq: GramsCo2::new(if rng.chance(60) { bounded(rng, 400) } else { 0 }).expect("in range"),
            autoseal: rng.maybe(4, |rng| rng.below(9)),
        }
    }

    /// With extreme energies, prices are usually small. Otherwise most values would be out of range, and
    /// nothing else would be tested.
    fn price(&self, rng: &mut Rng) -> i64 {
        if self.extreme && rng.chance(75) {
            return rng.between(-900, 900);
        }
        rng.between(-200_000, 400_000)
    }

    fn terms(&self, rng: &mut Rng) -> Terms {
        let wh = |n: i64| Wh::new(n).expect("in range");
        Terms {
            id: self.contract(rng),
            asset: if self.dealer && rng.chance(80) {
                AssetId::try_from("a0").expect("a name")
            } else {
                self.asset(rng)
            },
            partner: self.asset(rng),
            direction: rng.pick(Direction::ALL),
            delivery: if self.extreme && rng.chance(50) {
                Delivery::Firm
            } else if self.allows_rules_2(rng) && rng.chance(40) {
                let shares = [
                    333_333, 333_333, 500_000, 500_000, 250_000, 250_000, 1_000_000, 0, 1_000_001,
                ];
                Delivery::Shared {
                    share: rng.maybe(60, |rng| rng.pick(&shares)),
                }
            } else {
                rng.pick(Delivery::ALL)
            },
            energy: wh(self.amount(rng, 600)),
            load_min: wh(if rng.chance(30) { self.amount(rng, 200) } else { 0 }),
            load_max: rng.maybe(30, |rng| wh(self.amount(rng, 500))),
            energy_total: rng.maybe(30, |rng| wh(self.amount(rng, 900))),
            valid_from: rng.maybe(15, |rng| self.epoch(rng)),
            valid_until: rng.maybe(15, |rng| self.epoch(rng)),
            price: MicroCurrency::new(self.price(rng)).expect("in range"),
        }
    }

    pub(crate) fn new_contract(&self, rng: &mut Rng) -> NewContract {
        NewContract {
            terms: self.terms(rng),
            status: if rng.chance(90) {
                Status::Active
            } else {
                rng.pick(Status::ALL)
            },
            priority: rng.between(-2, 2),
        }
    }

    /// Generates the next action, and the index of the auditor that must sign it, if any.
    pub fn action(&self, rng: &mut Rng) -> (Action, Option<usize>) {
        if self.audited && rng.chance(12) {
            return self.audit(rng);
        }
        if self.dealer && rng.chance(20) {
            return (self.new_contract(rng).into(), None);
        }
        let action = match rng.below(100) {
            0..36 => {
                // A batch is occasionally empty.
                let count = if rng.chance(30) { rng.below(6) } else { 1 };
                Action::Settle {
                    settlements: (0..count).map(|_| self.settlement(rng)).collect(),
                }
            }
            36..46 => Action::Seal {
                asset: self.asset(rng),
                epoch: self.epoch(rng),
            },
            46..54 => Action::Correct {
                asset: self.asset(rng),
                epoch: self.epoch(rng),
            },
            54..68 => Action::SealEpoch {
                epoch: self.epoch(rng),
                under: rng.maybe(35, |rng| self.asset(rng)),
            },
            68..82 => {
                let asset = self.asset(rng);
                let rule = self.rule(rng, &asset);
                Action::UpsertAsset {
                    asset,
                    kind: None,
                    rule: Some(rule),
                    metadata: Default::default(),
                }
            }
            82..91 => self.new_contract(rng).into(),
            91..94 => Action::ChangeContract {
                contract: self.contract(rng),
                change: rng.pick(Change::ALL),
            },
            94..96 => {
                let count = rng.below(4);
                let contracts = (0..count).map(|_| self.contract(rng)).collect();
                Action::SetMeritOrder {
                    asset: self.asset(rng),
                    contracts,
                }
            }
            _ => Action::SealEpoch {
                epoch: self.epoch(rng),
                under: None,
            },
        };
        let convert = self.allows_rules_2(rng) && rng.chance(50);
        (
            if convert {
                self.to_rules_2(rng, action)
            } else {
                action
            },
            None,
        )
    }

    /// Whether to allow a feature of rules 2: always if they are in force, and rarely otherwise.
    pub(crate) fn allows_rules_2(&self, rng: &mut Rng) -> bool {
        self.rules > 1 || rng.chance(1)
    }

    /// Converts an action to its variant of rules 2, if it has one: dated terms, or totals.
    pub(crate) fn to_rules_2(&self, rng: &mut Rng, action: Action) -> Action {
        let valid_from = self.epoch(rng);
        match action {
            Action::Settle { settlements } => Action::SetTotals { totals: settlements },
            Action::SettleRoster { batch } => Action::SetRosterTotals { batch },
            Action::UpsertAsset {
                asset,
                kind,
                rule,
                metadata,
            } => Action::UpsertAssetFrom {
                asset,
                kind,
                rule,
                metadata,
                valid_from,
            },
            Action::ChangeContract { contract, change } => Action::ChangeContractFrom {
                contract,
                change,
                valid_from,
            },
            Action::SetMeritOrder { asset, contracts } => Action::SetMeritOrderFrom {
                asset,
                contracts,
                valid_from,
            },
            other => other,
        }
    }

    /// Generates an audit rule or an approval.
    fn audit(&self, rng: &mut Rng) -> (Action, Option<usize>) {
        let asset = self.asset(rng);
        if rng.chance(35) {
            let auditors = self.auditors.iter().filter(|_| rng.chance(70));
            let auditors = auditors.copied().collect();
            let approvals = u32::try_from(rng.below(3)).expect("small");
            let rule = Action::SetAuditRule {
                asset,
                approvals,
                auditors,
            };
            return (rule, None);
        }
        let auditor = usize::try_from(rng.below(self.auditors.len() as u64)).expect("small");
        let epoch = self.epoch_to_approve(rng);
        (Action::Approve { asset, epoch }, Some(auditor))
    }
}
