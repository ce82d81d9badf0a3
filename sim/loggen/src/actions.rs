//! Generates actions over few assets and epochs, so that rules, contracts, late values and corrections interact.

use ledger::base::units::{Epoch, GramsCo2, MAX_FIGURE, MAX_SETTLEMENT, MicroCurrency, Wh};
use ledger::model::balancing_rule::Rule;
use ledger::model::contract::{Change, Delivery, Direction, Status, Terms};
use ledger::{Action, AssetId, ContractId, PublicKey, ROOT, Settlement};

use crate::rng::Dice;

/// What a history is made of; drawn once a seed.
#[derive(Clone, Debug)]
pub struct Style {
    /// Which rules are in force: of what only later ones know there is little before.
    pub rules: u32,
    assets: u64,
    epochs: u64,
    contracts: u64,
    /// Whether one asset has most of the contracts, more than fit where a few are kept.
    dealer: bool,
    auditors: Vec<PublicKey>,
    /// Whether figures near their bounds occur.
    extreme: bool,
    audited: bool,
}

impl Style {
    /// One whose audits are by these auditors.
    pub fn draw(dice: &mut Dice, auditors: Vec<PublicKey>) -> Style {
        // Few assets, so that figures add up beyond the bounds.
        let extreme = dice.chance(15);
        let dealer = dice.chance(15);
        Style {
            rules: 1,
            assets: 3 + if extreme { 0 } else { dice.below(10) },
            // With twelve, few assets report in each, so that most of those below another one have nothing.
            epochs: if dice.chance(20) { 12 } else { 1 + dice.below(3) },
            contracts: if dealer { 20 } else { dice.below(12) },
            dealer,
            auditors,
            extreme,
            audited: dice.chance(35),
        }
    }

    /// A generator for a community of `assets` assets over three epochs, without audits or extreme figures.
    pub(crate) fn community(assets: u64) -> Style {
        Style {
            rules: 1,
            assets,
            epochs: 3,
            contracts: 12,
            dealer: false,
            auditors: Vec::new(),
            extreme: false,
            audited: false,
        }
    }

    pub(crate) fn asset(&self, dice: &mut Dice) -> AssetId {
        if dice.chance(1) {
            return ROOT.clone();
        }
        // `a10` sorts before `a2`: ids are ordered by bytes.
        AssetId::try_from(format!("a{}", dice.below(self.assets)).as_str()).expect("a name")
    }

    pub(crate) fn epoch(&self, dice: &mut Dice) -> Epoch {
        let seldom = u64::from(self.audited && dice.chance(8));
        Epoch::new(7 + dice.below(self.epochs + seldom)).expect("small")
    }

    /// One that is approved more than anything else happens in it: mostly before.
    fn approved(&self, dice: &mut Dice) -> Epoch {
        if dice.chance(60) {
            return self.epoch(dice);
        }
        Epoch::new(7 + self.epochs).expect("small")
    }

    fn contract(&self, dice: &mut Dice) -> ContractId {
        ContractId::try_from(format!("k{}", dice.below(self.contracts + 1)).as_str()).expect("a name")
    }

    fn amount(&self, dice: &mut Dice, most: i64) -> i64 {
        match dice.below(20) {
            0 => 0,
            1 if self.extreme => MAX_FIGURE - dice.between(0, 2),
            2..8 if self.extreme => MAX_FIGURE / 8 * dice.between(1, 7),
            _ => dice.between(1, most),
        }
    }

    /// A rule whose upstreams mostly have smaller numbers, so that most are accepted and trees grow deep.
    pub(crate) fn rule(&self, dice: &mut Dice, asset: &AssetId) -> Rule {
        let number = asset.as_str().trim_start_matches('a').parse::<u64>().unwrap_or(0);
        let upstream = |dice: &mut Dice| {
            // What holds without a rule can be said as well.
            if dice.chance(6) {
                ROOT.clone()
            } else if dice.chance(90) && number > 0 {
                AssetId::try_from(format!("a{}", dice.below(number)).as_str()).expect("a name")
            } else {
                self.asset(dice)
            }
        };
        if dice.chance(60) {
            let both = upstream(dice);
            return Rule {
                from: Some(both.clone()),
                to: Some(both),
            };
        }
        Rule {
            from: dice.maybe(60, upstream),
            to: dice.maybe(60, upstream),
        }
    }

    pub(crate) fn settlement(&self, dice: &mut Dice) -> Settlement {
        let bounded = |dice: &mut Dice, most: i64| {
            let edge = self.extreme && dice.chance(3);
            let amount = if edge {
                MAX_SETTLEMENT + dice.between(-1, 1)
            } else {
                dice.between(0, most)
            };
            if dice.chance(25) { -amount } else { amount }
        };
        Settlement {
            meter: self.asset(dice),
            epoch: self.epoch(dice),
            consumption: Wh::new(bounded(dice, 1000)).expect("in range"),
            label: dice
                .pick(&["virtual_1", "virtual_2", "x"])
                .try_into()
                .expect("a label"),
            co2eq: GramsCo2::new(if dice.chance(60) { bounded(dice, 400) } else { 0 }).expect("in range"),
            autoseal: dice.maybe(4, |dice| dice.below(9)),
        }
    }

    /// Where energy is near its bounds, what it costs would mostly be beyond them, and nothing else was found out.
    fn price(&self, dice: &mut Dice) -> i64 {
        if self.extreme && dice.chance(75) {
            return dice.between(-900, 900);
        }
        dice.between(-200_000, 400_000)
    }

    fn terms(&self, dice: &mut Dice) -> Terms {
        let wh = |n: i64| Wh::new(n).expect("in range");
        Terms {
            id: self.contract(dice),
            asset: if self.dealer && dice.chance(80) {
                AssetId::try_from("a0").expect("a name")
            } else {
                self.asset(dice)
            },
            partner: self.asset(dice),
            direction: dice.pick(Direction::ALL),
            delivery: if self.extreme && dice.chance(50) {
                Delivery::Firm
            } else if self.is_newer(dice) && dice.chance(40) {
                let shares = [
                    333_333, 333_333, 500_000, 500_000, 250_000, 250_000, 1_000_000, 0, 1_000_001,
                ];
                Delivery::Shared {
                    share: dice.maybe(60, |dice| dice.pick(&shares)),
                }
            } else {
                dice.pick(Delivery::ALL)
            },
            energy: wh(self.amount(dice, 600)),
            load_min: wh(if dice.chance(30) {
                self.amount(dice, 200)
            } else {
                0
            }),
            load_max: dice.maybe(30, |dice| wh(self.amount(dice, 500))),
            energy_total: dice.maybe(30, |dice| wh(self.amount(dice, 900))),
            valid_from: dice.maybe(15, |dice| self.epoch(dice)),
            valid_until: dice.maybe(15, |dice| self.epoch(dice)),
            price: MicroCurrency::new(self.price(dice)).expect("in range"),
        }
    }

    fn new_contract(&self, dice: &mut Dice) -> Action {
        Action::AddContract {
            terms: self.terms(dice),
            status: if dice.chance(90) {
                Status::Active
            } else {
                dice.pick(Status::ALL)
            },
            priority: dice.between(-2, 2),
        }
    }

    /// The next action, and the auditor who takes it, if one does.
    pub fn action(&self, dice: &mut Dice) -> (Action, Option<usize>) {
        if self.audited && dice.chance(12) {
            return self.audit(dice);
        }
        if self.dealer && dice.chance(20) {
            return (self.new_contract(dice), None);
        }
        let action = match dice.below(100) {
            0..36 => {
                // Now and then nothing at all.
                let count = if dice.chance(30) { dice.below(6) } else { 1 };
                Action::Settle {
                    settlements: (0..count).map(|_| self.settlement(dice)).collect(),
                }
            }
            36..46 => Action::Seal {
                asset: self.asset(dice),
                epoch: self.epoch(dice),
            },
            46..54 => Action::Correct {
                asset: self.asset(dice),
                epoch: self.epoch(dice),
            },
            54..68 => Action::SealEpoch {
                epoch: self.epoch(dice),
                under: dice.maybe(35, |dice| self.asset(dice)),
            },
            68..82 => {
                let asset = self.asset(dice);
                let rule = self.rule(dice, &asset);
                Action::UpsertAsset {
                    asset,
                    kind: None,
                    rule: Some(rule),
                    metadata: Default::default(),
                }
            }
            82..91 => self.new_contract(dice),
            91..94 => Action::ChangeContract {
                contract: self.contract(dice),
                change: dice.pick(Change::ALL),
            },
            94..96 => {
                let count = dice.below(4);
                let contracts = (0..count).map(|_| self.contract(dice)).collect();
                Action::SetMeritOrder {
                    asset: self.asset(dice),
                    contracts,
                }
            }
            _ => Action::SealEpoch {
                epoch: self.epoch(dice),
                under: None,
            },
        };
        let newer = self.is_newer(dice) && dice.chance(50);
        (if newer { self.newer(dice, action) } else { action }, None)
    }

    /// Whether something that rules 2 brought may come.
    fn is_newer(&self, dice: &mut Dice) -> bool {
        self.rules > 1 || dice.chance(1)
    }

    /// The same in the words of rules 2, where they have others: dated terms, and totals.
    pub(crate) fn newer(&self, dice: &mut Dice, action: Action) -> Action {
        let valid_from = self.epoch(dice);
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

    /// Who must approve what, and who does.
    fn audit(&self, dice: &mut Dice) -> (Action, Option<usize>) {
        let asset = self.asset(dice);
        if dice.chance(35) {
            let auditors = self.auditors.iter().filter(|_| dice.chance(70));
            let auditors = auditors.copied().collect();
            let approvals = u32::try_from(dice.below(3)).expect("small");
            let rule = Action::SetAuditRule {
                asset,
                approvals,
                auditors,
            };
            return (rule, None);
        }
        let auditor = usize::try_from(dice.below(self.auditors.len() as u64)).expect("small");
        let epoch = self.approved(dice);
        (Action::Approve { asset, epoch }, Some(auditor))
    }
}
