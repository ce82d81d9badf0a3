//! Auction logs: two markets take orders while time passes their gates. Their members are nested, have
//! contracts and are corrected, amid the actions of a multi-party log.

use ledger::market::{MarketKind, MarketTerms, Order, OrderList, PriceRule, Side};
use ledger::model::balancing_rule::Rule;
use ledger::model::contract::{Change, Delivery, Status};
use ledger::{Action, AssetUpsert, Body, Genesis, Limit, Role};

use crate::actions::ActionGenerator;
use crate::cluster::{ADMIN, key};
use crate::log::{Log, genesis_of};
use crate::parties::{OPERATORS, Parties, asset, epoch, grant};
use crate::rng::Rng;

/// Not a multiple of a million, so that gates are rounded.
const EPOCH_MS: u64 = 900_000;
/// The last market isn't open at first.
const MARKETS: [&str; 3] = ["a90", "a91", "a92"];
/// The seeds of two keys that no other action uses.
const LANDLORD: u8 = 241;
const TENANT: u8 = 242;
/// Few prices, so that orders tie. The first and the last are the market's limits.
const PRICES: [i64; 6] = [-50_000, -7_251, 80_000, 123_457, 200_000, 300_000];

impl Log {
    /// Generates an auction log. Time passes the gates of the epochs in use in `steps` steps, and half as
    /// many then settle them.
    pub fn auctions(seed: u64, steps: u64) -> Log {
        let mut rng = Rng(seed);
        let assets = 5 + rng.below(4);
        let genesis = Genesis {
            epoch_ms: EPOCH_MS,
            ..genesis_of(seed)
        };
        let log = Log::new(genesis, rng, ActionGenerator::community(assets));
        let mut parties = Parties::new(log, assets, EPOCH_MS);
        parties.open_markets();
        // After rules 4, rules 5 come never, at once, while orders are open, or between an epoch's seal and
        // its corrections.
        let rules_5_at = [None, Some(0), Some(0), Some(steps / 2), Some(steps * 5 / 4)][(seed % 5) as usize];
        for step in 0..steps * 3 / 2 {
            if rules_5_at == Some(step) {
                parties.log.adopt_rules(5);
            }
            let now = &mut parties.log.cluster.now;
            *now = (5 * EPOCH_MS + 4 * EPOCH_MS * step / steps).max(*now);
            if step == steps {
                // Contracts that compete with the fills. Added earlier, they would have many orders refused.
                let actions = (0..seed % 8).map(|_| parties.backdated()).collect();
                parties.log.submit(actions);
            }
            if parties.log.rng.chance(if step < steps { 80 } else { 10 }) {
                parties.trade()
            } else {
                parties.settle()
            }
        }
        if seed.is_multiple_of(2) {
            parties.tenancy();
        }
        if seed.is_multiple_of(16) {
            parties.backlog();
        }
        parties.log.finish()
    }
}

/// Valid terms.
fn terms(rng: &mut Rng) -> MarketTerms {
    MarketTerms {
        kind: rng.pick(&[MarketKind::Uniform, MarketKind::Uniform, MarketKind::PayAsBid]),
        price_rule: rng.pick(&[PriceRule::Range, PriceRule::LastPair]),
        k: rng.pick(&[0, 333_333, 500_000, 1_000_000]),
        gate: rng.pick(&[0, 333_333, 500_000, 1_000_000]),
        horizon: 2 + rng.below(3),
        max_energy: 1_500,
        min_price: PRICES[0],
        max_price: PRICES[5],
        imbalance_buy: rng.pick(&[PRICES[5], 450_001]),
        imbalance_sell: rng.pick(&[PRICES[0], -60_001]),
    }
}

impl Parties {
    fn open_markets(&mut self) {
        self.log.cluster.now = 5 * EPOCH_MS;
        self.log.adopt();
        self.set_up_assets();
        if self.log.rng.chance(10) {
            // Under rules 2, this leaves an epoch that takes no orders.
            let actions = vec![self.log.values(), self.log.seal_epoch(), self.market_change()];
            self.log.submit(actions);
        }
        self.log.adopt_rules(4);
        let mut actions = vec![grant(OPERATORS[1], Role::Operator, "a9*")];
        // Only existing assets are admitted.
        actions.extend((0..self.assets).map(|number| Action::UpsertAsset {
            asset: asset(&format!("a{number}")),
            kind: None,
            rule: None,
            metadata: [].into(),
        }));
        for market in [MARKETS[0], MARKETS[1]].map(asset) {
            let terms = terms(&mut self.log.rng);
            let first = self.log.rng.below(self.assets);
            let members = (first..first + self.assets).filter(|_| self.log.rng.chance(95));
            let assets = members
                .map(|number| asset(&format!("a{}", number % self.assets)))
                .collect();
            actions.push(Action::OpenMarket {
                market: market.clone(),
                terms,
            });
            actions.push(Action::AdmitMembers { market, assets });
        }
        actions.extend((0..3).map(|_| self.log.values()));
        self.log.submit(actions);
    }

    /// The gateway signs most actions, because it needs nobody's consent.
    fn send(&mut self, action: Action) {
        if self.log.rng.chance(60) {
            self.log.submit(vec![action])
        } else {
            self.submit(action)
        }
    }

    fn trade(&mut self) {
        match self.log.rng.below(20) {
            0 | 1 => {
                let change = self.market_change();
                self.send(change);
            }
            2 => self.log.resend(),
            3 => self.suspension(),
            4 | 5 => self.change_above(),
            _ => {}
        }
        let cluster = &mut self.log.cluster;
        let rng = &mut self.log.rng;
        let is_near = |gate: &u64| (cluster.now + 1..cluster.now + EPOCH_MS / 4).contains(gate);
        if let Some(gate) = cluster.ledger.next_gate().map(|gate| gate.get()).filter(is_near) {
            cluster.now = gate - rng.below(2);
            match rng.below(6) {
                0 => drop(cluster.apply(Body::Tick {})),
                1 => drop(cluster.apply(Body::Jump {})),
                2 => self.log.attest(),
                _ => {}
            }
        }
        let count = self.log.rng.pick(&[1, 1, 1, 1, 2, 3]);
        let lists = (0..count).map(|_| self.order_list()).collect();
        self.send(Action::SetOrders { lists });
    }

    /// An operator changes rules or contracts while others have orders. They sometimes consent.
    fn change_above(&mut self) {
        let change = match self.log.rng.below(4) {
            0 => {
                let proposal = self.proposal();
                self.submit(proposal);
                self.confirmation()
            }
            _ => self.backdated(),
        };
        self.submit(change);
        for _ in 0..self.log.rng.below(3) {
            self.cosign();
        }
    }

    /// Suspends a member, which then orders, and usually admits it again.
    fn suspension(&mut self) {
        let list = self.order_list();
        let market = list.market.clone();
        let assets = vec![list.asset.clone()];
        self.send(Action::SuspendMembers {
            market: market.clone(),
            assets: assets.clone(),
        });
        self.send(Action::SetOrders { lists: vec![list] });
        if self.log.rng.chance(70) {
            self.send(Action::AdmitMembers { market, assets });
        }
    }

    /// A list whose bids are below its offers, or one with a single defect.
    fn order_list(&mut self) -> OrderList {
        let rng = &mut self.log.rng;
        let next = self.log.cluster.now / EPOCH_MS + 1;
        let bids_below = rng.pick(&[i64::MIN, i64::MIN, PRICES[3], i64::MAX, i64::MAX]);
        let orders = (0..=rng.below(3)).map(|_| {
            let energy = rng.between(1, 500);
            let price = rng.pick(&PRICES);
            let side = if price < bids_below {
                Side::Bid
            } else {
                Side::Offer
            };
            Order { side, energy, price }
        });
        let mut list = OrderList {
            orders: orders.collect(),
            market: asset(MARKETS[usize::from(rng.chance(20))]),
            asset: self.log.generator.asset(rng),
            epoch: epoch((next + rng.below(2)).clamp(7, 9)),
            revision: 1 + rng.below(4),
        };
        let first = list.orders[0];
        match rng.below(50) {
            0 => list.market = asset(MARKETS[2]),
            1 | 2 => list.epoch = epoch(next - 1 + rng.below(7)),
            3 => list.revision = rng.pick(&[0, (1 << 53) - 1, 1 << 53]),
            4 | 5 => list.orders[0].energy = rng.pick(&[-1, 0, 1_500, 1_501, i64::MAX]),
            6 => list.orders[0].price = rng.pick(&[i64::MIN, PRICES[0] - 1, PRICES[5] + 1]),
            7 => {
                list.orders = [Side::Bid, Side::Offer]
                    .map(|side| Order { side, ..first })
                    .into()
            }
            8 => list.orders = vec![Order { energy: 1, ..first }; rng.pick(&[7, 1_000, 1_001])],
            9..12 => list.orders.clear(),
            _ => {}
        }
        list
    }

    /// Opens or closes a market, or admits members. Half of the terms are at or beyond a bound.
    fn market_change(&mut self) -> Action {
        let rng = &mut self.log.rng;
        let market = asset(rng.pick(&[MARKETS[0], MARKETS[1], MARKETS[1], MARKETS[2], "a1"]));
        let mut terms = terms(rng);
        let beyond = rng.between(0, 1);
        match rng.below(20) {
            0..3 => return Action::CloseMarket { market },
            3..8 => {
                let other = asset(rng.pick(&["a0", "a1", "a99", MARKETS[0], ledger::ROOT.as_str()]));
                let assets = vec![self.log.generator.asset(rng), other];
                return Action::AdmitMembers { market, assets };
            }
            8 => terms.k = 1_000_001,
            9 => terms.gate = terms.horizon * 1_000_000 - rng.below(2),
            10 => terms.horizon = rng.pick(&[0, 10_000, 10_001, u64::MAX]),
            11 => terms.max_energy = rng.pick(&[0, 10_i64.pow(10) + beyond]),
            12 => terms.imbalance_buy = rng.pick(&[PRICES[5] - 1, 10_i64.pow(16) / 1_500 + beyond]),
            13 => terms.imbalance_sell = rng.pick(&[PRICES[0] + 1, i64::MIN]),
            _ => {}
        }
        Action::OpenMarket { market, terms }
    }

    fn settle(&mut self) {
        let mut action = match self.log.rng.below(20) {
            0..7 => {
                let actions = vec![self.log.values(), self.log.seal_epoch()];
                self.log.submit(actions);
                return self.log.attest();
            }
            7..10 => self.backdated(),
            10 => self.log.record(),
            11 => self.log.values(),
            12 => self.log.reading(EPOCH_MS),
            13 => self.log.rule_change(),
            14 => {
                let limits = [(Limit::MemoryBytes, 1 + self.log.rng.below(20_000))].into();
                return self.submit_by(
                    &key(ADMIN),
                    Action::SetLimits {
                        key: None,
                        reset: true,
                        limits,
                    },
                );
            }
            15..17 => return self.log.act(),
            _ => return self.step(),
        };
        // A market may have a rule, but can't take these other places.
        let market = asset(MARKETS[0]);
        match &mut action {
            _ if self.log.rng.chance(80) => {}
            Action::UpsertAssetFrom { asset, .. } => *asset = market,
            Action::UpsertAsset { rule: Some(rule), .. } => rule.to = Some(market),
            Action::AddContract { terms, .. } => terms.partner = market,
            Action::Settle { settlements: all } | Action::SetTotals { totals: all } => all[1].meter = market,
            Action::UpdateReading { meter, .. } => *meter = market,
            _ => {}
        }
        self.send(action);
    }

    /// A landlord adds a contract above a tenant's orders, and then changes its status. The tenant sometimes
    /// consents.
    fn tenancy(&mut self) {
        let market = asset("rented");
        let flat = asset("flat");
        let next = self.log.cluster.now / EPOCH_MS + 1;
        let terms = MarketTerms {
            horizon: 200,
            ..terms(&mut self.log.rng)
        };
        // Offsets 190 and 191 are on either side of the end of the protection.
        let offsets = [3, self.log.rng.pick(&[5, 190, 191])];
        let lists = offsets.map(|offset| OrderList {
            market: market.clone(),
            asset: flat.clone(),
            epoch: epoch(next + offset),
            revision: 1,
            orders: vec![Order {
                side: Side::Offer,
                energy: 1,
                price: 0,
            }],
        });
        let rented = AssetUpsert {
            asset: flat.clone(),
            kind: None,
            rule: Some(Rule {
                from: Some(asset("let/house")),
                to: None,
            }),
            metadata: [].into(),
            valid_from: None,
        };
        self.log.submit(vec![
            Action::SetLimits {
                key: None,
                reset: true,
                limits: [].into(),
            },
            grant(LANDLORD, Role::Operator, "let/"),
            grant(TENANT, Role::Operator, "flat"),
            rented.into(),
            Action::OpenMarket {
                market: market.clone(),
                terms,
            },
            Action::AdmitMembers {
                market,
                assets: vec![flat],
            },
            Action::SetOrders { lists: lists.into() },
        ]);
        let rng = &mut self.log.rng;
        let mut sale = self.log.generator.new_contract(rng);
        sale.status = Status::Active;
        sale.terms.delivery = Delivery::Matched;
        sale.terms.asset = asset("let/house");
        sale.terms.partner = asset("let/shop");
        sale.terms.valid_from = rng.maybe(20, |_| epoch(next));
        sale.terms.valid_until = None;
        sale.terms.id = "let/sale".parse().expect("a name");
        let mut actions: Vec<Action> = vec![sale.clone().into()];
        for change in [Change::Suspend, Change::Activate, Change::Cancel, Change::Cancel] {
            let contract = sale.terms.id.clone();
            actions.push(match rng.maybe(50, |rng| epoch(next + rng.below(7))) {
                Some(valid_from) => Action::ChangeContractFrom {
                    contract,
                    change,
                    valid_from,
                },
                None => Action::ChangeContract { contract, change },
            });
        }
        for action in actions {
            self.submit_by(&key(LANDLORD), action.clone());
            if self.log.rng.chance(70) {
                self.submit_by(&key(TENANT), action);
            }
        }
    }

    /// More books become due at once than one entry clears.
    fn backlog(&mut self) {
        let market = asset("backlog");
        let first = self.log.cluster.now / EPOCH_MS + 3;
        let terms = MarketTerms {
            horizon: 10_000,
            ..terms(&mut self.log.rng)
        };
        let list = |number| OrderList {
            market: market.clone(),
            asset: asset("a0"),
            epoch: epoch(number),
            revision: 1,
            orders: Vec::new(),
        };
        let lists = (first..first + 1_000).map(list).collect();
        let assets = vec![asset("a0")];
        self.log.submit(vec![
            Action::OpenMarket {
                market: market.clone(),
                terms,
            },
            Action::AdmitMembers { market, assets },
            Action::SetOrders { lists },
        ]);
        self.log.cluster.now += 2_000 * EPOCH_MS;
        for _ in 0..3 {
            self.log.cluster.apply(Body::Tick {});
        }
    }
}
