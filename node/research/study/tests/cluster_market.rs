//! Law 10 of a market: the same values, agreement and orders give the same bills in a study and in the
//! ledger.

use ledger::market::{MarketKind, MarketTerms, Order, OrderList, PriceRule, Side};
use ledger::model::contract::{Delivery, Direction, Status, Terms};
use ledger::{Action, AssetId, Body, Epoch, GramsCo2, MicroCurrency, ROOT, Settlement, Wh};
use loggen::Rng;
use loggen::cluster::{Cluster, attestation, node_key};
use proofs::bill::{Bill, Draft, Period, Query};
use study::{Backtest, Decisions, MemberBill, Replay, Study};
use test_size::quick_or_full;

use crate::folder::{self, community, meters};

/// The first sells to the second by agreement, at 10 ct.
const MEMBERS: [&str; 4] = ["turbine", "ann", "dan", "eve"];
/// The first quarter-hour of [`meters`].
const EPOCH: u64 = 1_780_308_000 / 900;
const TARIFF: &str = "buy = '30 ct'\nsell = '6 ct'\nimbalance_buy = '45 ct'\nimbalance_sell = '2 ct'";
const TERMS: MarketTerms = MarketTerms {
    kind: MarketKind::Uniform,
    price_rule: PriceRule::Range,
    k: 500_000,
    gate: 0,
    horizon: 1,
    max_energy: 10_000,
    min_price: 20_000,
    max_price: 450_000,
    imbalance_buy: 450_000,
    imbalance_sell: 20_000,
};

fn id(name: &str) -> AssetId {
    name.parse().expect("an id")
}

fn epoch() -> Epoch {
    Epoch::new(EPOCH).expect("an epoch")
}

#[derive(Debug)]
struct Case {
    terms: MarketTerms,
    /// The agreement's delivery and cap.
    agreement: (Delivery, i64),
    drawn: [i64; 4],
    orders: [Vec<Order>; 4],
}

impl Case {
    fn draw(rng: &mut Rng) -> Case {
        Case {
            terms: MarketTerms {
                kind: rng.pick(MarketKind::ALL),
                price_rule: rng.pick(PriceRule::ALL),
                k: rng.pick(&[0, 330_000, 1_000_000]),
                ..TERMS
            },
            agreement: (
                rng.pick(&[Delivery::Matched, Delivery::AsAvailable, Delivery::Firm]),
                rng.between(1, 2_000),
            ),
            drawn: [-1_000, 500, 0, 0].map(|mean| mean + rng.between(-1_200, 1_200)),
            orders: [(); 4].map(|()| {
                let side = rng.pick(&[Side::Bid, Side::Offer]);
                let orders = (0..=rng.below(2)).map(|_| Order {
                    side,
                    energy: rng.between(1, 900),
                    price: 49_999 * (rng.between(1, 4) + i64::from(side == Side::Bid)),
                });
                orders.collect()
            }),
        }
    }

    fn study(&self) -> Study {
        let (
            MarketTerms {
                kind, price_rule, k, ..
            },
            (delivery, cap),
        ) = (self.terms, self.agreement);
        let terms = format!(
            "[market]\nkind = '{kind}'\nprice_rule = '{price_rule}'\nk = '{} %'\nbids = {{ file = 'bids.csv' }}\n\
             [[ppa]]\nseller = 'turbine'\nbuyer = 'ann'\nprice = '10 ct'\ndelivery = '{}'\nat_most = '{cap} Wh'",
            k / 10_000,
            delivery.as_str()
        );
        let mut bids = "epoch,member,side,energy_wh,price\n".to_owned();
        for (name, orders) in MEMBERS.iter().zip(&self.orders) {
            let row = |order: &Order| {
                format!(
                    "{EPOCH},{name},{},{},0.{:06}\n",
                    order.side, order.energy, order.price
                )
            };
            bids.extend(orders.iter().map(row));
        }
        let values = self.drawn.map(|drawn| [(drawn.max(0), (-drawn).max(0))]);
        let values = meters(&[0, 1, 2, 3].map(|member| (MEMBERS[member], &values[member][..])));
        let files = [("m.csv", &*values), ("bids.csv", &*bids)];
        let (study, _) = folder::study(&(community(&MEMBERS, TARIFF) + &terms), &files).expect("it runs");
        study
    }

    /// What each member pays in a study, in millionths.
    fn in_study(&self) -> Vec<i64> {
        let study = self.study();
        let accounts = study.variants[1].1.accounts.iter();
        accounts.map(|account| account.bill).collect()
    }

    fn actions(&self) -> [Action; 5] {
        let wh = |energy| Wh::new(energy).expect("small");
        let totals = MEMBERS
            .into_iter()
            .zip(self.drawn)
            .map(|(name, drawn)| Settlement {
                meter: id(name),
                epoch: epoch(),
                consumption: wh(drawn),
                label: "meter".try_into().expect("a label"),
                co2eq: GramsCo2::ZERO,
                autoseal: None,
            });
        let terms = Terms {
            id: "ppa".parse().expect("an id"),
            asset: id("turbine"),
            partner: id("ann"),
            direction: Direction::To,
            delivery: self.agreement.0,
            energy: wh(self.agreement.1),
            load_min: Wh::ZERO,
            load_max: None,
            energy_total: None,
            valid_from: Some(epoch()),
            valid_until: None,
            price: MicroCurrency::new(100_000).expect("small"),
        };
        let lists = MEMBERS
            .into_iter()
            .zip(self.orders.clone())
            .map(|(name, orders)| OrderList {
                market: id("m"),
                asset: id(name),
                epoch: epoch(),
                revision: 1,
                orders,
            });
        [
            Action::SetTotals {
                totals: totals.collect(),
            },
            Action::AddContract {
                terms,
                status: Status::Active,
                priority: 1,
            },
            Action::OpenMarket {
                market: id("m"),
                terms: self.terms,
            },
            Action::AdmitMembers {
                market: id("m"),
                assets: MEMBERS.map(id).into(),
            },
            Action::SetOrders {
                lists: lists.collect(),
            },
        ]
    }

    /// What each member pays according to the ledger, in millionths.
    fn in_ledger(&self) -> [i64; 4] {
        let mut cluster = Cluster::newest();
        cluster.now = (EPOCH - 1) * 900_000;
        for action in self.actions() {
            assert_eq!(cluster.act(action).refusal(), None);
        }
        cluster.now += 2 * 900_000;
        cluster.act(Action::SealEpoch {
            epoch: epoch(),
            under: None,
        });
        let header = &cluster.ledger.head().expect("a block").header;
        let attestations = [1, 2]
            .map(|node| attestation(node, &node_key(node), header))
            .into();
        cluster.apply(Body::Attestations { attestations });
        MEMBERS.map(|name| total_cost(&cluster.ledger, name))
    }
}

/// The amount due on a member's bill, plus the price of what it exchanges with its supplier.
fn total_cost(ledger: &ledger::Ledger, member: &str) -> i64 {
    let period = Period {
        first: epoch(),
        last: epoch(),
        zone: "UTC".to_owned(),
    };
    let proof = Draft::of_resident(ledger, Query::now(ledger, id(member), period));
    let proof = proof.expect("small").expect("a genesis");
    let bill = serde_json::json!(Bill::of(&proof).expect("valid"));
    assert_eq!(bill["final"], true);
    let due: i64 = bill["due"]
        .as_str()
        .expect("an amount")
        .replace('.', "")
        .parse()
        .expect("millionths");
    let supplied: i64 = proof
        .statements()
        .map(|one| one.energy.get() * (i64::from(one.from == *ROOT) - i64::from(one.to == *ROOT)))
        .sum();
    due + supplied * if supplied > 0 { 300 } else { 60 }
}

#[test]
fn a_member_resells_what_it_does_not_use_of_an_as_available_agreement() {
    let order = |side, price| {
        vec![Order {
            side,
            energy: 2_000,
            price,
        }]
    };
    let case = Case {
        terms: TERMS,
        agreement: (Delivery::AsAvailable, 9_000),
        drawn: [-3_000, 1_000, 2_000, 100],
        orders: [
            vec![],
            order(Side::Offer, 100_000),
            order(Side::Bid, 200_000),
            vec![],
        ],
    };
    let bills = [-300_000, 0, 300_000, 30_000];
    assert_eq!(case.in_study(), bills);
    assert_eq!(case.in_ledger(), bills);
}

#[test]
fn random_books_and_agreements_give_the_same_bills() {
    for seed in 0..quick_or_full(20, 100) {
        let case = Case::draw(&mut Rng(seed));
        assert_eq!(case.in_study(), case.in_ledger(), "seed {seed}: {case:?}");
    }
}

#[test]
fn a_backtest_has_the_energy_and_the_bills_of_a_study_with_the_same_orders() {
    let mut imbalances = Vec::new();
    for seed in 0..quick_or_full(20, 100) {
        let case = Case::draw(&mut Rng(seed));
        let replay =
            Replay::with_cluster_market(case.study().into(), 1, EPOCH..EPOCH + 1, None).expect("a replay");
        let in_study = replay.bills_in_study().members.clone();
        let mut backtest = Backtest::new(replay, Vec::new()).expect("a backtest");
        backtest.clear(&[]).expect("it clears");
        backtest.deliver(&Decisions::new()).expect("it delivers");

        let rows = backtest.rows(EPOCH);
        let bills: Vec<MemberBill> = rows.iter().map(|row| row.bill).collect();
        assert_eq!(bills, in_study, "seed {seed}: {case:?}");

        let sum = |column: fn(&MemberBill) -> i64| bills.iter().map(column).sum::<i64>();
        assert_eq!(sum(|bill| bill.bought), sum(|bill| bill.sold), "seed {seed}");
        let net_use: i64 = case.drawn.iter().sum();
        assert_eq!(sum(|bill| bill.from_grid - bill.to_grid), net_use, "seed {seed}");
        imbalances.extend(rows.iter().map(|row| row.imbalance));
    }
    assert!(imbalances.iter().any(|wh| *wh > 0) && imbalances.iter().any(|wh| *wh < 0));
}
