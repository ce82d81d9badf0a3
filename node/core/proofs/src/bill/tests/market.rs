//! Fills and imbalance on the bills of members and of their market.

use ledger::market::{MarketKind, MarketTerms, Order, OrderList, PriceRule, Side};
use ledger::model::balancing_rule::Rule;
use phrases::{Says as _, phrase};

use super::*;
use crate::bill::proof::Fills;

/// Opens a market whose gate is an epoch's start. A seller's imbalance costs 0.45 per kWh, and a buyer's
/// earns 0.05.
fn open_market(market: AssetId) -> Action {
    let terms = MarketTerms {
        kind: MarketKind::Uniform,
        price_rule: PriceRule::Range,
        k: 500_000,
        gate: 0,
        horizon: 200,
        max_energy: 10_000,
        min_price: 50_000,
        max_price: 450_000,
        imbalance_buy: 450_000,
        imbalance_sell: 50_000,
    };
    Action::OpenMarket { market, terms }
}

/// The first revision of an asset's orders: a bid at 0.20 per kWh, or for negative energy an offer at 0.10.
fn order_list(market: AssetId, asset: AssetId, epoch: Epoch, energy: i64) -> OrderList {
    let (side, price) = if energy > 0 {
        (Side::Bid, 200_000)
    } else {
        (Side::Offer, 100_000)
    };
    let energy = energy.abs();
    OrderList {
        market,
        asset,
        epoch,
        revision: 1,
        orders: Vec::from_iter((energy > 0).then_some(Order { side, energy, price })),
    }
}

const EPOCHS: (u64, u64) = (1, 2);

impl Cluster {
    fn upsert(&mut self, asset: &str, kind: Option<&str>, above: Option<&str>) {
        let rule = Rule {
            from: above.map(id),
            to: None,
        };
        let action = Action::UpsertAsset {
            asset: id(asset),
            kind: kind.map(Into::into),
            rule: Some(rule),
            metadata: Default::default(),
        };
        self.act(ADMIN, action);
    }

    fn pass_gate(&mut self, signers: &[(u64, u8)]) {
        let (at, body) = (Timestamp::ZERO.plus(QUARTER), Body::Tick {});
        self.index += 1;
        self.ledger.apply(self.index, &Entry { at, body });
        self.certify(signers);
    }

    fn deliver(&mut self, values: &[(&str, i64)]) {
        for (meter, drawn) in values {
            self.meter(meter, 1, *drawn);
        }
        self.seal(1, TWO);
    }

    /// The amounts due of the seller, the buyer and the market, and whether they are final.
    #[track_caller]
    fn assert_due(&self, expected: [(&str, bool); 3]) {
        let bills = ["seller", "buyer", "market"].map(|asset| self.bill(asset, EPOCHS));
        assert_eq!(
            bills.each_ref().map(|bill| (&*bill.due, bill.is_final())),
            expected
        );
    }

    /// The watt-hours that an asset draws from its supplier in epoch 1.
    fn supplied(&self, asset: &str) -> i64 {
        let proof = self.proof(asset, EPOCHS, &[]);
        let sign = |side: &AssetId| i64::from(*side == *ledger::ROOT);
        proof
            .statements()
            .map(|one| one.energy.get() * (sign(&one.from) - sign(&one.to)))
            .sum()
    }
}

/// Orders that will trade 1,000 Wh in epoch 1 at 0.15 per kWh. A third member has cancelled.
fn ordered() -> Cluster {
    ordered_under(NEWEST)
}

fn ordered_under(rules: u32) -> Cluster {
    let mut cluster = Cluster::with_rules(3, rules);
    cluster.act(ADMIN, open_market(id("market")));
    for (asset, energy) in [("seller", -1_000), ("buyer", 1_000), ("idle", 0)] {
        cluster.upsert(asset, None, None);
        let (market, assets) = (id("market"), vec![id(asset)]);
        cluster.act(ADMIN, Action::AdmitMembers { market, assets });
        let lists = vec![order_list(id("market"), id(asset), epoch(1), energy)];
        cluster.act(ADMIN, Action::SetOrders { lists });
    }
    cluster
}

/// The seller feeds in only 600 Wh.
pub(super) fn example() -> Cluster {
    example_under(NEWEST)
}

pub(super) fn example_under(rules: u32) -> Cluster {
    let mut cluster = ordered_under(rules);
    cluster.pass_gate(TWO);
    cluster.deliver(&[("seller", -600), ("buyer", 1_000), ("idle", 70)]);
    cluster
}

fn lines(part: &summary::Part) -> Vec<String> {
    let lines = part.markets.iter();
    lines
        .map(|one| {
            [
                &*one.counterparty,
                one.kind,
                one.direction,
                &one.energy_kwh,
                &one.amount,
            ]
            .join(" ")
        })
        .collect()
}

#[test]
fn a_seller_pays_for_what_it_lacked_and_the_market_mirrors_its_members() {
    let mut cluster = example();
    // This type exempts an asset without fills from payment.
    cluster.upsert("buyer", Some("study"), None);
    cluster.assert_due([("0.030000", true), ("0.150000", true), ("-0.180000", true)]);
    assert_eq!(
        ["seller", "buyer", "market"].map(|asset| cluster.supplied(asset)),
        [0, 0, 400]
    );
    assert_eq!(
        lines(&cluster.bill("market", EPOCHS).period),
        [
            "buyer fills sold 1.000 -0.150000",
            "buyer imbalance bought 0.000 0.000000",
            "seller fills bought 1.000 0.150000",
            "seller imbalance sold 0.400 -0.180000"
        ]
    );
    let seller = cluster.bill("seller", EPOCHS);
    assert_eq!(
        lines(&seller.period),
        [
            "market fills sold 1.000 -0.150000",
            "market imbalance bought 0.400 0.180000"
        ]
    );
    let market = cluster.bill("market", EPOCHS).period.markets;
    assert_eq!(
        Vec::from_iter(market.iter().map(|line| line.mean_price_per_kwh.as_deref())),
        [Some("0.150000"), None, Some("0.150000"), Some("0.450000")]
    );
    for text in Format::ALL.map(|format| seller.render(format)) {
        let shown = ["fills", "-0.150000", "imbalance", "0.400", "0.450000", "0.180000"];
        assert!(shown.iter().all(|part| text.contains(part)), "{text}");
    }
    let [seller, idle] = ["seller", "idle"].map(|asset| cluster.proof(asset, EPOCHS, &[]).to_json());
    assert!(seller.contains("gridseal-bill/3") && !seller.contains("buyer"));
    assert!(idle.contains(FORMAT) && !idle.contains("clear"));
}

#[test]
fn fills_are_owed_without_values_on_bills_that_are_not_final() {
    let mut cluster = ordered();
    cluster.assert_due([("0.000000", false); 3]);
    cluster.pass_gate(&[]);
    cluster.assert_due([("0.000000", false); 3]);
    cluster.certify(TWO);
    cluster.assert_due([("0.300000", false), ("0.100000", false), ("-0.400000", false)]);
    cluster.deliver(&[("buyer", 1_000)]);
    cluster.assert_due([("0.300000", false), ("0.150000", true), ("-0.450000", false)]);
    let bill = cluster.bill("seller", (1, 1));
    assert_eq!(remarks(&bill.period), [(1, 1, Remark::Unbacked)]);
    assert_eq!(bill.without_finality(), None);
    cluster.meter("seller", 1, -600);
    cluster.assert_due([("0.300000", false), ("0.150000", true), ("-0.450000", false)]);
}

#[test]
fn values_of_zero_make_bills_final_even_if_they_leave_no_journal() {
    let mut cluster = ordered();
    cluster.upsert("roof", None, Some("seller"));
    cluster.upsert("panel", None, Some("roof"));
    cluster.pass_gate(TWO);
    cluster.meter("panel", 1, 0);
    assert!(!cluster.bill("seller", EPOCHS).is_final());
    cluster.deliver(&[("buyer", 0)]);
    cluster.assert_due([("0.300000", true), ("0.100000", true), ("-0.400000", true)]);
}

/// The seller's roof has reported before the traded epoch, but not in it. Its heat pump reports only later,
/// and its attic has no meter.
fn without_the_roof() -> Cluster {
    let mut cluster = ordered();
    for (asset, above) in [
        ("attic", "seller"),
        ("roof", "attic"),
        ("load", "seller"),
        ("pump", "seller"),
    ] {
        cluster.upsert(asset, None, Some(above));
    }
    for (meter, at) in [("roof", 3), ("roof", 0), ("pump", 3), ("idle", 0)] {
        cluster.meter(meter, at, -5);
    }
    cluster.seal(0, TWO);
    cluster.ledger = Ledger::restore(&cluster.ledger.snapshot()).expect("its own snapshot");
    cluster.pass_gate(TWO);
    cluster.deliver(&[("load", 300), ("buyer", 1_000)]);
    cluster
}

#[test]
fn bills_name_a_meter_that_stopped_reporting_and_are_not_final_without_it() {
    let mut cluster = without_the_roof();
    cluster.assert_due([("0.300000", false), ("0.150000", true), ("-0.450000", false)]);
    for bill in ["seller", "market"].map(|asset| cluster.bill(asset, EPOCHS)) {
        assert_eq!(bill.missing_meters, ["roof"]);
        assert!(
            Format::ALL
                .iter()
                .all(|format| bill.render(*format).contains("roof"))
        );
    }
    let mut proof = cluster.proof("market", EPOCHS, &[1, 2]);
    proof.epochs[0].missing_meters = vec![id("load")];
    assert!(cluster.verify(&proof).is_err());
    cluster.deliver(&[("roof", -1_300)]);
    cluster.assert_due([("-0.150000", true), ("0.150000", true), ("0.000000", true)]);
}

#[test]
fn a_value_of_zero_or_a_new_rule_finishes_the_bills_of_a_meter_that_is_gone() {
    let (mut zeroed, mut removed) = (without_the_roof(), without_the_roof());
    zeroed.deliver(&[("roof", 0)]);
    let removal = Action::UpsertAssetFrom {
        asset: id("roof"),
        kind: None,
        rule: Some(Rule::default()),
        metadata: Default::default(),
        valid_from: epoch(1),
    };
    removed.act(ADMIN, removal);
    for cluster in [zeroed, removed] {
        cluster.assert_due([("0.300000", true), ("0.150000", true), ("-0.450000", true)]);
    }
}

fn reading_of(meter: &str, time: u64, energy: i64) -> Action {
    Action::UpdateReading {
        meter: id(meter),
        time: Some(Timestamp::ZERO.plus(time)),
        reading: Wh::new(energy).expect("a reading"),
        stage: false,
    }
}

#[test]
fn bills_await_a_meter_that_has_sent_only_its_first_reading() {
    let mut cluster = ordered();
    cluster.upsert("pump", None, Some("buyer"));
    cluster.pass_gate(TWO);
    cluster.act(ADMIN, reading_of("pump", QUARTER, 0));
    cluster.deliver(&[("seller", -1_000), ("buyer", 200)]);
    assert_eq!(cluster.bill("buyer", EPOCHS).missing_meters, ["pump"]);
    cluster.act(ADMIN, reading_of("pump", 2 * QUARTER, 800));
    cluster.deliver(&[]);
    cluster.assert_due([("-0.150000", true), ("0.150000", true), ("0.000000", true)]);
}

#[test]
fn bills_await_a_downstream_meter_that_has_never_reported_but_no_group() {
    let mut cluster = ordered();
    for (asset, above) in [("attic", "seller"), ("east", "attic"), ("west", "attic")] {
        cluster.upsert(asset, None, Some(above));
    }
    cluster.pass_gate(TWO);

    cluster.deliver(&[("east", -500), ("buyer", 1_000)]);
    for asset in ["seller", "market"] {
        assert_eq!(cluster.bill(asset, EPOCHS).missing_meters, ["west"]);
    }
    cluster.deliver(&[("west", -500)]);
    cluster.assert_due([("-0.150000", true), ("0.150000", true), ("0.000000", true)]);
}

#[test]
fn bills_await_a_meter_that_last_reported_under_rules_4() {
    let mut cluster = ordered_under(4);
    for (asset, above) in [("attic", "seller"), ("roof", "attic")] {
        cluster.upsert(asset, None, Some(above));
    }
    cluster.meter("roof", 0, -5);
    cluster.seal(0, TWO);
    cluster.pass_gate(TWO);
    for node in 1..=3_u8 {
        cluster.act(
            node,
            Action::KnowRules {
                node: node.into(),
                rules: NEWEST,
            },
        );
    }
    cluster.act(ADMIN, Action::AdoptRules { rules: NEWEST });
    cluster.deliver(&[("seller", 300), ("buyer", 1_000)]);
    assert_eq!(cluster.bill("seller", EPOCHS).missing_meters, ["roof"]);
    cluster.deliver(&[("roof", -1_300)]);
    cluster.assert_due([("-0.150000", true), ("0.150000", true), ("0.000000", true)]);
}

#[test]
fn bills_await_the_plant_whose_energy_a_member_resells() {
    let mut cluster = ordered();
    cluster.upsert("house", None, None);
    cluster.upsert("turbine", None, Some("house"));
    let terms = Terms {
        delivery: Delivery::AsAvailable,
        price: MicroCurrency::new(0).expect("a price"),
        ..terms("seller")
    };
    let (status, priority) = (Status::Active, 1);
    cluster.act(
        ADMIN,
        Action::AddContract {
            terms,
            status,
            priority,
        },
    );
    cluster.meter("turbine", 0, -5);
    cluster.seal(0, TWO);
    cluster.pass_gate(TWO);
    cluster.deliver(&[("seller", 300), ("buyer", 1_000)]);
    cluster.assert_due([("0.300000", false), ("0.150000", true), ("-0.450000", false)]);
    // The member doesn't learn its partner's meters, nor the market the partner.
    assert_eq!(cluster.bill("seller", EPOCHS).missing_meters, ["house"]);
    assert_eq!(cluster.bill("market", EPOCHS).missing_meters, ["seller"]);
    assert_eq!(
        cluster.ledger.missing_meters(&id("seller"), epoch(1)),
        [id("house")]
    );
    cluster.deliver(&[("turbine", -1_300)]);
    cluster.assert_due([("-0.150000", true), ("0.150000", true), ("0.000000", true)]);
}

#[test]
fn bills_are_not_final_while_readings_cover_only_part_of_a_traded_epoch() {
    let reading = |time, energy| reading_of("buyer", time, energy);
    // The meter either reports the rest, or is gone and has its last reading repeated.
    for (last, buyer, market) in [(1_000, "0.150000", "0.000000"), (200, "0.110000", "0.040000")] {
        let mut cluster = ordered();
        cluster.pass_gate(TWO);
        cluster.act(ADMIN, reading(QUARTER, 0));
        cluster.act(ADMIN, reading(QUARTER + QUARTER / 5, 200));
        cluster.deliver(&[("seller", -1_000)]);
        cluster.assert_due([("-0.150000", true), ("0.110000", false), ("0.040000", false)]);
        assert_eq!(cluster.bill("buyer", EPOCHS).missing_meters, ["buyer"]);
        let period = Period {
            first: epoch(1),
            last: epoch(2),
            zone: "UTC".to_owned(),
        };
        let query = Query::now(&cluster.ledger, id("buyer"), period);
        cluster.act(ADMIN, reading(2 * QUARTER, last));
        // A reading that arrives while the bill is assembled is not part of it.
        let proof = Draft::of_resident(&cluster.ledger, query)
            .expect("small")
            .expect("a genesis");
        assert_eq!(proof.epochs[0].missing_meters, [id("buyer")]);
        cluster.deliver(&[]);
        cluster.assert_due([("-0.150000", true), (buyer, true), (market, true)]);
    }
}

#[test]
fn a_member_without_any_value_is_named_once_all_voters_know_that_format() {
    for (rules, format, named) in [
        (4, "gridseal-bill/3", &[][..]),
        (NEWEST, "gridseal-bill/4", &["seller"]),
    ] {
        let mut cluster = ordered_under(rules);
        cluster.pass_gate(TWO);
        cluster.deliver(&[("buyer", 1_000)]);
        let bill = cluster.bill("market", EPOCHS);
        assert!(!bill.is_final() && bill.missing_meters == named, "{bill:?}");
        assert_eq!(cluster.proof("market", EPOCHS, &[]).format, format);
    }
}

#[test]
fn the_bill_of_a_market_is_not_final_while_a_member_is_held() {
    let mut cluster = ordered();
    let (asset, approvals, auditors) = (id("seller"), 1, [public(&key(ANN))].into());
    cluster.act(
        ADMIN,
        Action::SetAuditRule {
            asset,
            approvals,
            auditors,
        },
    );
    cluster.pass_gate(TWO);
    cluster.deliver(&[("seller", -600), ("buyer", 1_000)]);
    cluster.assert_due([("0.300000", false), ("0.150000", true), ("-0.450000", false)]);
}

#[test]
fn energy_that_a_contract_bills_backs_no_fill() {
    let mut cluster = ordered();
    let terms = Terms {
        asset: id("seller"),
        ..terms("idle")
    };
    let (status, priority) = (Status::Active, 1);
    cluster.act(
        ADMIN,
        Action::AddContract {
            terms,
            status,
            priority,
        },
    );
    cluster.pass_gate(TWO);
    cluster.deliver(&[("seller", -1_000), ("buyer", 1_200), ("idle", 300)]);
    let part = cluster.bill("seller", EPOCHS).period;
    assert_eq!(traded(&part), [["sold", "idle", "0.300", "-0.100000"]]);
    assert_eq!(lines(&part)[1], "market imbalance bought 0.300 0.135000");
    assert_eq!(
        [part.contracts_amount, part.markets_amount, part.amount],
        ["-0.100000", "-0.015000", "-0.115000"]
    );
    assert_eq!(
        ["seller", "buyer", "idle"].map(|asset| cluster.supplied(asset)),
        [0, 200, 0]
    );
}

#[test]
fn a_correction_changes_only_the_imbalance() {
    let mut cluster = example();
    for (fed_in, change) in [(1_500, "-0.400 -0.180000"), (100, "0.900 0.405000")] {
        let (earlier, current) = (cluster.proof("seller", EPOCHS, &[1, 2]), None);
        cluster.deliver(&[("seller", -fed_in)]);
        let mut proof = cluster.proof("seller", EPOCHS, &[1, 2]);
        assert_eq!(proof.epochs[0].cleared, earlier.epochs[0].cleared);
        proof.since = Some(Box::new(Since { earlier, current }));
        let bill = cluster.verify(&proof).expect("valid");
        assert_eq!(change.split(' ').nth(1), Some(&*bill.due));
        let changes = bill.corrections.expect("corrections").changes;
        assert_eq!(changes.markets[0].mean_price_per_kwh.as_deref(), Some("0.450000"));
        assert_eq!(lines(&changes), [format!("market imbalance bought {change}")]);
    }
}

#[test]
fn changed_fills_and_prices_and_omitted_clearings_are_invalid() {
    let cluster = example();
    let assert_invalid = |proof: &Proof, expected: &str| {
        let Invalid(why) = cluster.verify(proof).expect_err(expected);
        assert!(why.says(expected), "{why}");
    };
    let fills_of = |asset| {
        cluster
            .proof(asset, EPOCHS, &[])
            .epochs
            .remove(0)
            .cleared
            .expect("a clearing")
            .fills
    };
    let (mut richer, fewer) = (fills_of("seller"), fills_of("market").as_slice()[1..].to_vec());
    if let Fills::Own(own) = &mut richer {
        own.fill.payment -= 1;
    }
    for (asset, fills) in [
        ("seller", richer),
        ("seller", fills_of("buyer")),
        ("seller", fills_of("market")),
        ("market", fills_of("seller")),
        ("market", Fills::All(fewer)),
    ] {
        let mut proof = cluster.proof(asset, EPOCHS, &[1, 2]);
        proof.epochs[0].cleared.as_mut().expect("a clearing").fills = fills;
        assert_invalid(&proof, phrase!("the fills are not those that were cleared"));
    }
    let mut unconfirmed = cluster.proof("seller", (1, 1), &[]);
    unconfirmed.epochs[0].sealed = None;
    let bill = cluster.verify(&unconfirmed).expect("authentic");
    assert_eq!(remarks(&bill.period), [(1, 1, Remark::Unbacked)]);

    let mut proof = cluster.proof("seller", EPOCHS, &[]);
    let cleared = proof.epochs[0].cleared.as_mut().expect("a clearing");
    cleared.clearing.terms.imbalance_buy = 0;
    assert_invalid(&proof, phrase!("the clearing is not in a signed block"));
    (proof.epochs[0].cleared, proof.format) = (None, FORMAT.to_owned());
    assert_invalid(&proof, phrase!("its clearing is missing"));

    // A fill that nothing backs leaves no trace in the journal.
    let mut unbacked = ordered();
    unbacked.pass_gate(TWO);
    unbacked.deliver(&[("seller", 0)]);
    let mut proof = unbacked.proof("seller", EPOCHS, &[1, 2]);
    (proof.epochs[0].cleared, proof.format) = (None, FORMAT.to_owned());
    assert_invalid(&proof, phrase!("the voters confirmed another bill"));
}
