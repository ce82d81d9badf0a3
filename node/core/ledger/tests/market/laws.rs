//! The laws of a market, checked on the results of random epochs with nested meters, contracts and
//! corrections. Law 10 needs a study, so its test is in `node/research/study/tests/cluster_market.rs`.

use super::*;
use ledger::market::Cleared;
use ledger::model::statement::{Kind, KindName};
use ledger::{Ledger, Statement};
use proptest::collection::vec;
use proptest::prelude::*;
use std::collections::BTreeMap;

/// In the order of admission.
const MEMBERS: [&str; 6] = ["e", "b", "f", "a", "d", "c"];
/// A buyer and a seller without meters or contracts.
const OUTSIDERS: [&str; 2] = ["x", "y"];

#[derive(Clone, Debug)]
struct Case {
    rules: u32,
    terms: MarketTerms,
    /// Each member's upstream, unless that isn't an earlier member: then it is the root.
    upstreams: [usize; 6],
    /// Revisions are unique. Some lists cross themselves.
    lists: Vec<OrderList>,
    contracts: Vec<String>,
    /// The first values and the corrected ones.
    drawn: [[i64; 6]; 2],
}

fn cases() -> impl Strategy<Value = Case> {
    let terms = (0..2_usize, 0..2_usize, 0..=1_000_000_u32).prop_map(|(kind, rule, k)| MarketTerms {
        kind: MarketKind::ALL[kind],
        price_rule: PriceRule::ALL[rule],
        k,
        ..TERMS
    });
    let order = (-1_500..1_500_i64, (-1..9_i64).prop_map(|step| step * 49_999));
    let lists = vec((0..6_usize, vec(order, 0..3)), 6..20).prop_map(|lists| {
        let numbered = lists.into_iter().zip(2..);
        Vec::from_iter(
            numbered
                .map(|((member, orders), revision)| list("m", MEMBERS[member], TRADED, revision, &orders)),
        )
    });
    let contract = (0..6_usize, 1..6_usize, 0..8_usize, 1..900).prop_map(|(owner, step, kind, energy)| {
        let (partner, arrow) = (MEMBERS[(owner + step) % 6], ["->", "<-"][kind / 4]);
        let delivery = ["matched", "as_available", "firm", "shared"][kind % 4];
        format!("{}{arrow}{partner} {energy} {delivery} from=0", MEMBERS[owner])
    });
    let drawn = prop::array::uniform2(prop::array::uniform6(-1_000..1_000_i64));
    (
        // Epochs that keep rules 4 back their fills differently.
        prop_oneof![1 => Just(4), 3 => Just(NEWEST)],
        terms,
        prop::array::uniform6(0..6_usize),
        lists.prop_shuffle(),
        vec(contract, 0..4),
        drawn,
    )
        .prop_map(|(rules, terms, upstreams, lists, contracts, drawn)| Case {
            rules,
            terms,
            upstreams,
            lists,
            contracts,
            drawn,
        })
}

impl Case {
    /// The member and those above it.
    fn chain(&self, member: usize) -> impl Iterator<Item = usize> {
        std::iter::successors(Some(member), |lower| {
            Some(self.upstreams[*lower]).filter(|upper| upper < lower)
        })
    }

    /// Trades, backdates the contracts, and seals each set of values, first in parts.
    fn play<'a>(&self, lists: impl Iterator<Item = &'a OrderList>, values: &[[i64; 6]]) -> Cluster {
        let mut owned = market_under(self.rules, self.terms, &[&MEMBERS[..], &OUTSIDERS].concat());
        let cluster = &mut owned;
        let rule = |member: usize| {
            Some(format!(
                "rule {} to={}",
                MEMBERS[member],
                MEMBERS[self.chain(member).nth(1)?]
            ))
        };
        run(cluster, (0..6).filter_map(rule).map(|rule| line(&rule)));
        tick(cluster, GATE - 1);
        let mut acknowledged = BTreeMap::new();
        for list in lists.cloned().chain([list("m", "b", TRADED, 1, &[])]) {
            if code(cluster, set([list.clone()])) == "ok" {
                acknowledged.insert(list.asset, list.orders);
            }
        }
        cluster.now = GATE;
        assert_eq!(
            code(cluster, set([list("m", "b", TRADED, 99, &[])])),
            "gate_closed"
        );
        let at_gate = cleared(&cluster.ledger).clone();
        let book = at_gate
            .positions
            .iter()
            .map(|one| (&one.placed.asset, &one.placed.orders));
        assert!(
            BTreeMap::from_iter(book).into_iter().eq(&acknowledged),
            "law 1: the book has what was acknowledged"
        );
        let contracts = self.contracts.iter().zip(0..);
        run(
            cluster,
            contracts.map(|(terms, number)| line(&format!("contract k{number} {terms}"))),
        );
        for drawn in values {
            for (name, drawn) in MEMBERS.iter().zip(drawn) {
                run(
                    cluster,
                    [line(&format!("total {name} 3 {drawn} co2={}", drawn.abs() % 400))],
                );
            }
            // These may find nothing to seal.
            for partial in ["seal c 3", "correct d 3", "epoch 3 under=b", "seal m 3"] {
                cluster.act(line(partial));
            }
            run(cluster, [line("epoch 3")]);
            certify(cluster);
        }
        assert_eq!(*cleared(&cluster.ledger), at_gate, "law 2: a book clears once");
        owned
    }

    /// Whether an asset above the member is a side of a non-firm contract that delivered.
    fn is_below_trade(&self, ledger: &Ledger, member: usize) -> bool {
        let all = ledger.contracts(None, None, None);
        let delivered =
            all.filter(|contract| contract.balanced > 0 && contract.terms.delivery.as_str() != "firm");
        let mut sides = delivered.flat_map(|contract| [&contract.terms.asset, &contract.terms.partner]);
        sides.any(|side| {
            self.chain(member)
                .skip(1)
                .any(|upper| *side == id(MEMBERS[upper]))
        })
    }

    /// What each member that `trades` must sell to end with nothing, after its contracts and the sales below
    /// it. A purchase is negative.
    fn exact_sales(&self, without_market: &Ledger, trades: [bool; 6]) -> [i64; 6] {
        let mut sales = [0; 6];
        for member in (0..6)
            .rev()
            .filter(|member| trades[*member] && !self.is_below_trade(without_market, *member))
        {
            let below = (0..6).filter(|lower| self.chain(*lower).any(|upper| upper == member));
            let sold_below: i64 = below.map(|lower| sales[lower]).sum();
            let net = |kind| self.net(without_market, member, kind);
            sales[member] = net(KindName::Metered) + net(KindName::Contract) - sold_below;
        }
        sales
    }

    /// What the meters, contracts or fills of this kind bring to a member and those below it.
    fn net(&self, ledger: &Ledger, member: usize, kind: KindName) -> i64 {
        let below = (0..6).filter(|lower| self.chain(*lower).any(|upper| upper == member));
        below
            .map(|lower| match kind {
                KindName::Metered => -self.drawn[1][lower],
                _ => inflow(ledger, MEMBERS[lower], |one| one.kind_name() == kind).0,
            })
            .sum()
    }
}

fn cleared(ledger: &Ledger) -> &Cleared {
    &ledger.clearing(&id("m"), epoch(TRADED)).expect("cleared").cleared
}

/// The net energy and CO2 that an asset receives through some statements.
fn inflow(ledger: &Ledger, asset: &str, counts: impl Fn(&Statement) -> bool) -> (i64, i64) {
    let statements = ledger.statements(epoch(TRADED)).filter(counts);
    statements.fold((0, 0), |(energy, co2), one| {
        let sign = i64::from(one.to == id(asset)) - i64::from(one.from == id(asset));
        (energy + sign * one.energy.get(), co2 + sign * one.co2eq.get())
    })
}

fn check_auction(cleared: &Cleared) {
    let (clearing, terms) = (&cleared.clearing, cleared.clearing.terms);
    let mut best_left = [i64::MIN, i64::MAX];
    for position in &cleared.positions {
        for (&Order { side, energy, price }, &(filled, payment)) in
            position.placed.orders.iter().zip(&position.results)
        {
            let sign = if side == Side::Bid { 1 } else { -1 };
            // Twelve orders' rounding adds up to less than 7 millionths.
            assert!(
                (0..=energy).contains(&filled) && payment * 1_000 < sign * filled * price + 7_000,
                "law 3: no trade against an order"
            );
            match side {
                _ if filled == energy => {}
                Side::Bid => best_left[0] = best_left[0].max(price),
                Side::Offer => best_left[1] = best_left[1].min(price),
            }
        }
    }
    assert!(best_left[0] < best_left[1], "law 4: no possible trade is left");
    let fills = cleared.positions.iter().map(|position| &position.fill);
    let sums = fills.fold([0; 3], |[bought, sold, paid], fill| {
        [bought + fill.bought, sold + fill.sold, paid + fill.payment]
    });
    assert_eq!(
        sums,
        [clearing.volume, clearing.volume, clearing.surplus],
        "law 5: energy and money add up"
    );
    assert!(terms.kind == MarketKind::PayAsBid || clearing.surplus == 0);
}

fn check_settlement(case: &Case, ledger: &Ledger, without: &Ledger) {
    let ends = |ledger: &Ledger, member| -> i64 {
        [KindName::Metered, KindName::Contract, KindName::Market]
            .iter()
            .map(|kind| case.net(ledger, member, *kind))
            .sum()
    };
    let mut lacking = 0;
    for (member, name) in MEMBERS.into_iter().enumerate() {
        for contract in ledger.contracts(None, None, None).map(|contract| &contract.terms) {
            let delivers = |one: &Statement| {
                one.kind_name() == KindName::Contract && one.contract() == Some(&contract.id)
            };
            let delivered = inflow(ledger, name, delivers);
            assert_eq!(
                delivered,
                inflow(without, name, delivers),
                "law 7: no contract changes"
            );
            let sign = if contract.delivery.as_str() == "firm" {
                0
            } else {
                -delivered.0.signum()
            };
            assert!(
                sign * ends(ledger, member) >= (sign * ends(without, member)).min(0),
                "law 8: no fill takes a contract's energy"
            );
        }
        let upstream = case
            .chain(member)
            .nth(1)
            .map_or(ledger::ROOT.clone(), |upper| id(MEMBERS[upper]));
        let supplied = inflow(ledger, name, |one| {
            one.touches(&upstream) && one.kind_name() != KindName::Contract
        })
        .0;
        assert_eq!(
            supplied,
            -ends(ledger, member),
            "law 8: the supplier gets the rest"
        );
        let Some(fill) = cleared(ledger).position(&id(name)).map(|position| &position.fill) else {
            continue;
        };
        let backed = ledger.backed(&id(name), epoch(TRADED), None).expect("sealed");
        let (unbacked, payment) = case.terms.imbalance(fill, backed).expect("a part of the fill");
        let sign = (fill.sold - fill.bought).signum();
        let metered =
            case.net(ledger, member, KindName::Metered) + case.net(ledger, member, KindName::Market);
        let left = match case.rules {
            4 => (sign * metered).min(-sign * supplied),
            _ => -sign * supplied,
        };
        assert!(backed == 0 || left >= 0, "law 8: energy backs a fill only once");
        assert!(
            unbacked == 0 || fill.payment * unbacked / (backed + unbacked) + payment >= -7,
            "law 9: unbacked energy earns nothing"
        );
        assert!(
            unbacked == 0 || left <= 0 || case.is_below_trade(ledger, member),
            "law 11: nobody pays imbalance for energy that they have"
        );
        lacking += sign * unbacked;
    }
    let residual = inflow(ledger, "m", |one| matches!(one.kind, Kind::Closing { .. })).0;
    assert_eq!(residual, lacking, "law 5: the market draws its net imbalance");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(test_size::quick_or_full(20, 256)))]

    #[test]
    fn the_laws_hold(case in cases()) {
        let cluster = case.play(case.lists.iter(), &case.drawn);
        let reversed = case.play(case.lists.iter().rev(), &case.drawn[1..]);
        let without = case.play([].iter(), &case.drawn[1..]);
        check_auction(cleared(&cluster.ledger));
        check_settlement(&case, &cluster.ledger, &without.ledger);
        let results = |ledger: &Ledger| MEMBERS.map(|name| {
            let results = cleared(ledger).position(&id(name)).map(|one| one.results.clone());
            (results, inflow(ledger, name, |one| one.member().is_some()), inflow(ledger, name, |_| true))
        });
        assert_eq!(results(&cluster.ledger), results(&reversed.ledger), "law 6: arrival doesn't matter");
        storage::replay(&cluster);
    }

    #[test]
    fn members_that_order_exactly_what_they_have_left_pay_no_imbalance(
        mut case in cases(),
        trades in prop::array::uniform6(prop::bool::weighted(0.7)),
    ) {
        (case.rules, case.terms.max_energy) = (NEWEST, 99_000);
        let sales = case.exact_sales(&case.play([].iter(), &case.drawn[1..]).ledger, trades);
        let traders = MEMBERS.into_iter().zip(sales).filter(|(_, sale)| *sale != 0);
        // The outsiders take whatever the members don't trade with each other.
        let orders = traders.clone()
            .map(|(name, sale)| (name, (-sale, if sale > 0 { 0 } else { 300_000 })))
            .chain(OUTSIDERS.into_iter().zip([(99_000, 100_000), (-99_000, 200_000)]));
        let lists = Vec::from_iter(orders.map(|(name, order)| list("m", name, TRADED, 2, &[order])));
        let ledger = case.play(lists.iter(), &case.drawn).ledger;
        for (name, sale) in traders {
            assert_eq!(ledger.backed(&id(name), epoch(TRADED), None), Some(sale.abs()), "{name}");
        }
    }
}
