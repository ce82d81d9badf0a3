//! Logs of pools: one or two sellers whose shared contracts begin, end, move and wait for approval, before and
//! after rules 6 are adopted. Other logs rarely have two contracts in one pool.

use ledger::base::units::{MicroCurrency, Wh};
use ledger::model::contract::{Change, Delivery, Direction, POOL_PRIORITY, Status, Terms};
use ledger::{Action, ContractId, Epoch, Genesis, NewContract};

use crate::actions::ActionGenerator;
use crate::log::{Log, genesis_of};
use crate::parties::{Parties, asset, epoch};
use crate::rng::Rng;

const DAY_MS: u64 = 86_400_000;
const ASSETS: u64 = 5;
const SHARES: [u32; 8] = [0, 250_000, 333_334, 333_335, 400_000, 500_000, 600_000, 1_000_000];

impl Log {
    /// Generates a log of pools: the parties' grants and assets, and `entries` more steps.
    pub fn pools(seed: u64, entries: usize) -> Log {
        let genesis = Genesis {
            epoch_ms: DAY_MS,
            ..genesis_of(seed)
        };
        let mut log = Log::new(genesis, Rng(seed), ActionGenerator::community(ASSETS));
        log.adopt_rules(5);
        let rules_6_at = log.rng.pick(&[0, entries / 6]);

        let mut parties = Parties::new(log, ASSETS, DAY_MS);
        parties.set_up_assets();
        // With 100, the epochs in use are older than any correction window, so their values need consent.
        parties.log.cluster.now = DAY_MS * parties.log.rng.pick(&[8, 100]);

        let mut pools = Pools {
            parties,
            ids: Vec::new(),
        };
        for step in 0..entries {
            if step == rules_6_at {
                pools.parties.log.adopt_rules(6);
            }
            pools.step();
        }
        pools.parties.log.finish()
    }
}

struct Pools {
    parties: Parties,
    /// The contracts that were asked for, of which some were refused.
    ids: Vec<ContractId>,
}

impl Pools {
    fn step(&mut self) {
        let action = match self.rng().below(20) {
            0..4 => self.contract().into(),
            4 => Action::AddContracts {
                contracts: vec![self.contract(), self.contract(), self.contract()],
            },
            5..7 => Action::ProposeContract {
                terms: self.terms(),
                priority: self.priority(),
                notice: self.rng().below(4),
            },
            7..9 => self.parties.confirmation(),
            9..13 => self.status_change(),
            13..15 => self.order(),
            15..17 => return self.parties.cosign(),
            17 => return self.parties.import_old_totals(),
            18 => return self.parties.tick(),
            _ => {
                let log = &mut self.parties.log;
                let actions = vec![log.values(), log.seal_epoch()];
                return log.submit(actions);
            }
        };

        // The gateway needs nobody's consent.
        if self.rng().chance(60) {
            self.parties.log.submit(vec![action]);
        } else {
            self.parties.submit(action);
        }
    }

    fn rng(&mut self) -> &mut Rng {
        &mut self.parties.log.rng
    }

    /// An epoch around the current one.
    fn epoch(&mut self) -> Epoch {
        let now = self.parties.log.cluster.now / DAY_MS;
        epoch(now - 3 + self.rng().below(9))
    }

    fn maybe_epoch(&mut self, percent: u64) -> Option<Epoch> {
        self.rng().chance(percent).then(|| self.epoch())
    }

    fn priority(&mut self) -> i64 {
        self.rng().pick(&[1, 1, 2, POOL_PRIORITY, POOL_PRIORITY])
    }

    fn terms(&mut self) -> Terms {
        let id: ContractId = format!("k{}", self.ids.len()).parse().expect("a name");
        self.ids.push(id.clone());
        let valid_from = self.maybe_epoch(70);
        let valid_until = self.maybe_epoch(30);

        let rng = self.rng();
        let is_fixed = rng.chance(85);
        let shared = Delivery::Shared {
            share: is_fixed.then(|| rng.pick(&SHARES)),
        };
        Terms {
            id,
            asset: asset(rng.pick(&["a0", "a0", "a0", "a1"])),
            partner: asset(&format!("a{}", 2 + rng.below(ASSETS - 2))),
            direction: if rng.chance(90) {
                Direction::To
            } else {
                Direction::From
            },
            delivery: if rng.chance(90) { shared } else { Delivery::Matched },
            energy: Wh::new(500).expect("in range"),
            load_min: Wh::ZERO,
            load_max: None,
            energy_total: None,
            valid_from,
            valid_until,
            price: MicroCurrency::ZERO,
        }
    }

    fn contract(&mut self) -> NewContract {
        let is_active = self.rng().chance(85);
        NewContract {
            terms: self.terms(),
            status: if is_active {
                Status::Active
            } else {
                Status::Suspended
            },
            priority: self.priority(),
        }
    }

    /// A contract that exists, if there is any.
    fn existing(&mut self) -> ContractId {
        let log = &mut self.parties.log;
        let known = self
            .ids
            .iter()
            .filter(|id| log.cluster.ledger.contract(id).is_some());
        let known = Vec::from_iter(known);
        if known.is_empty() {
            return "unknown".parse().expect("a name");
        }
        log.rng.pick(&known).clone()
    }

    fn status_change(&mut self) -> Action {
        let contract = self.existing();
        let changes = [Change::Cancel, Change::Cancel, Change::Suspend, Change::Activate];
        let change = self.rng().pick(&changes);
        match self.maybe_epoch(85) {
            None => Action::ChangeContract { contract, change },
            Some(valid_from) => Action::ChangeContractFrom {
                contract,
                change,
                valid_from,
            },
        }
    }

    fn order(&mut self) -> Action {
        let asset = asset("a0");
        let count = 1 + self.rng().below(2);
        let contracts = (0..count).map(|_| self.existing()).collect();
        match self.maybe_epoch(85) {
            None => Action::SetMeritOrder { asset, contracts },
            Some(valid_from) => Action::SetMeritOrderFrom {
                asset,
                contracts,
                valid_from,
            },
        }
    }
}
