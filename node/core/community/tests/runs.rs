//! Billing runs whose amounts can be checked by hand. The study's tests compare random communities with their
//! studies.

use community::layout::{self, Ids, Reader};
use community::{
    ALWAYS, Agreement, Billed, Calendar, Certificate, Error, Head, Invoicing, Item, Member, Meter, Month,
    Proof, Quantities, Rate, Run, RunResult, Schedule, Series, SeriesSet, Sharing, Stored, Tariff, Terms,
    When,
};
use ed25519_dalek::Signer as _;
use ledger::market::OrderList;
use ledger::model::record;
use ledger::query::trust::Links;
use ledger::{Action, Digest, Epoch, GramsCo2, Settlement, Signature, Wh};
use loggen::Rng;
use loggen::cluster::{Cluster, genesis_without_rules, node_key, public};
use phrases::{Says as _, phrase};
use serde_json::{from_value, json};

/// 1 October 2026, 00:00 in Vienna. That month has 2,980 quarter-hours.
const START: u64 = 1_989_784;
const NOVEMBER: u64 = START + 2_980;

fn month(number: i8) -> Month {
    Month::new(2026, number).expect("a month")
}

/// The members `m0`, `m1` and so on share at 12 ct plus 20 % VAT, and pay 3.10 a month.
fn street(count: usize) -> Terms {
    let zone = jiff::tz::TimeZone::get("Europe/Vienna").expect("a known zone");
    let mut terms = Terms::new("EUR".to_owned(), Calendar::of_zone(&zone), START);
    let mut tariff = Tariff::default();
    [tariff.buy, tariff.sell, tariff.monthly_fee, tariff.vat] =
        [250_000, 60_000, 3_100_000, 200_000].map(Schedule::fixed);
    terms.tariffs.push(tariff);
    for index in 0..count {
        let meter = Meter::new(format!("AT{index:031}"), ALWAYS);
        terms
            .members
            .push(Member::new(format!("m{index}"), 0, ALWAYS, vec![meter]));
    }
    terms.sharing = Some(Sharing::new(Schedule::fixed(120_000), true));
    terms
}

fn reprice(terms: &mut Terms, from: u64, rate: Rate) {
    let mut when = When::default();
    when.span.start = from;
    terms
        .sharing
        .as_mut()
        .expect("sharing")
        .price
        .entries
        .push((when, rate));
}

fn spot() -> Rate {
    Rate::Series {
        name: "spot".to_owned(),
        times: 1_000_000,
        plus: 0,
    }
}

/// `m0` supplies half of what `m1` needs.
fn share(quantities: &mut Quantities, energy: i64) {
    quantities.members[0].fed_in = energy;
    quantities.members[1].drawn = 2 * energy;
    quantities.members[1].shared = energy;
}

/// A run doesn't depend on the rules, but its pinned digests cover the cluster's id, so that must not change.
fn begin(month: Month, billed: &Billed) -> Result<Run, Error> {
    let head = Head::new(
        genesis_without_rules(3).cluster(),
        "street".to_owned(),
        1,
        Digest::ZERO,
        month,
        7,
    );
    Run::new(head, billed, Digest([1; 32]))
}

/// Bills the next month, and looks at all earlier ones again. Spot prices are known for October.
fn bill(billed: &mut Billed, terms: &Terms, fill: impl Fn(u64, &mut Quantities)) -> Result<RunResult, Error> {
    let prices = (0..2_980).map(|index| Some(100_000 + index * 100)).collect();
    let series = SeriesSet::from([("spot".to_owned(), Series::new(START, prices))]);
    let next = billed.last_month().map_or(month(10), Month::next);
    let mut run = begin(next, billed)?;
    for month in billed.months().chain([next]) {
        run.add_month(month, terms, &series, |epoch, quantities| {
            fill(epoch, quantities);
            Ok::<_, Error>(true)
        })?;
    }
    let result = run.finish()?;
    billed.add(&Billed::from_bytes(&result.changes.to_bytes())?)?;
    Ok(result)
}

fn october(terms: &Terms, fill: impl Fn(u64, &mut Quantities)) -> RunResult {
    bill(&mut Billed::default(), terms, fill).expect("a run")
}

fn totals(result: Result<RunResult, Error>) -> Vec<i64> {
    result
        .expect("a run")
        .invoices
        .iter()
        .map(|invoice| invoice.total)
        .collect()
}

fn signed(result: &RunResult, member: &str, nodes: &[u64]) -> Proof {
    let period = [START, NOVEMBER - 1].map(|epoch| Epoch::new(epoch).expect("an epoch"));
    let header = record::Run::after(None, period.into(), 7, result.head.digest(), Vec::new()).header();
    let message = header.signed_bytes(result.head.cluster, &"street".try_into().expect("an id"));
    let keys = nodes.iter().map(|node| node_key(*node));
    let signatures = keys.map(|key| (public(&key), Signature(key.sign(&message).to_bytes())));
    let certificate = Certificate::new(header, signatures.collect(), &Links::default());
    result.proof(member, &certificate).expect("an invoice")
}

#[track_caller]
fn assert_refused<T>(result: Result<T, Error>, words: &str) {
    let error = result.err().expect("an error").to_string();
    assert!(error.says(words), "{error}");
}

#[track_caller]
fn assert_lacks_price<T>(result: Result<T, Error>, term: &str, first_time: &str) {
    let error = result.err().expect("an error");
    assert!(
        matches!(&error, Error::MissingPrice { what, time } if what.says_last(term) && time == first_time),
        "{error}"
    );
}

#[test]
fn an_invoice_has_a_line_for_each_price_then_vat_and_the_saving() {
    let mut terms = street(3);
    reprice(&mut terms, START + 1_000, Rate::Fixed(100_000));
    terms.members[2].span.end = START + 10 * 96;
    let result = october(&terms, |_, quantities| share(quantities, 100));
    let [seller, buyer, leaver] = &result.invoices[..] else {
        panic!("three invoices")
    };
    let lines: Vec<_> = buyer
        .lines
        .iter()
        .map(|line| (line.item, line.energy, line.price, line.amount))
        .collect();
    assert_eq!(
        lines,
        [
            (Item::SharedBought, 198_000, 100_000, 1_980),
            (Item::SharedBought, 100_000, 120_000, 1_200),
            (Item::MonthlyFee, 0, 3_100_000, 310)
        ]
    );
    assert_eq!(
        json!(buyer.vat),
        json!([{"rate": 200_000, "base": 3_490, "amount": 698}])
    );
    // The supplier charges 30 ct for each of the 298 kWh, and pays 6.
    assert_eq!(
        (buyer.total, buyer.rounding, buyer.saving),
        (4_188, 0, 8_940 - 4_188)
    );
    assert_eq!((seller.total, seller.saving), (372 - 3_180, 2_808 - 1_788));
    assert_eq!((leaver.total, leaver.days.len()), (120, 10));
    assert_eq!(buyer.number, "2026-10-0002");
    let long_day = &buyer.days[24];
    assert_eq!(
        (long_day.date.as_str(), long_day.energy.from_grid),
        ("2026-10-25", 10_000)
    );
    assert_eq!(
        json!(result.account),
        json!({"vat": -780, "fees": -720, "rounding": 0, "total": -1_500})
    );
}

#[test]
fn a_correction_is_billed_once_however_late_and_also_to_former_members() {
    let (mut terms, billed) = (street(2), &mut Billed::default());
    terms.tariffs[0].monthly_fee = Schedule::fixed(0);
    terms.members[1].span.end = NOVEMBER;
    let at_first = |energy: i64| {
        move |epoch: u64, quantities: &mut Quantities| share(quantities, energy * i64::from(epoch == START))
    };
    assert_eq!(totals(bill(billed, &terms, at_first(10_000))), [-120, 144]);
    for _ in 0..3 {
        assert_eq!(totals(bill(billed, &terms, at_first(10_000))), [0]);
    }
    let result = bill(billed, &terms, at_first(15_000)).expect("a run");
    let correction =
        json!({"month": "2026-10", "from_community": 5_000, "to_community": 0, "amount": 72, "vat": 12});
    assert_eq!(json!(result.invoices[1].corrections), json!([correction]));
    assert_eq!(totals(Ok(result)), [-60, 72]);
    assert_eq!(totals(bill(billed, &terms, at_first(15_000))), [0]);
    terms.members.pop();
    assert_eq!(totals(bill(billed, &terms, |_, _| ())), [180, -216]);
    assert_eq!(totals(bill(billed, &terms, |_, _| ())), [0]);
}

#[test]
fn rounding_errors_do_not_accumulate() {
    let (mut terms, billed) = (street(1), &mut Billed::default());
    terms.tariffs[0].monthly_fee = Schedule::fixed(4_000);
    let cents: Vec<_> = (0..5)
        .flat_map(|_| totals(bill(billed, &terms, |_, _| ())))
        .collect();
    assert_eq!(cents, [0, 1, 0, 1, 0]);
}

#[test]
fn the_books_have_the_vat_that_the_invoices_state() {
    let (mut terms, billed) = (street(1), &mut Billed::default());
    // 2.388 with VAT.
    terms.tariffs[0].monthly_fee = Schedule::fixed(1_990_000);
    for (total, rounding) in [(239, 0), (239, 0), (238, -1)] {
        let RunResult {
            invoices, account, ..
        } = bill(billed, &terms, |_, _| ()).expect("a run");
        let invoice = &invoices[0];
        assert_eq!(
            [invoice.vat[0].amount, invoice.amounts.vat, -account.vat],
            [40; 3]
        );
        assert_eq!(
            [invoice.rounding, invoice.amounts.rounding, -account.rounding],
            [rounding; 3]
        );
        assert_eq!(invoice.total, total);
    }
}

#[test]
fn a_series_gives_a_mean_price_and_a_missing_price_is_an_error() {
    let (mut terms, billed) = (street(2), &mut Billed::default());
    reprice(&mut terms, 0, spot());
    let result = bill(billed, &terms, |_, quantities| share(quantities, 1_000)).expect("a run");
    for invoice in &result.invoices {
        assert_eq!(
            (invoice.lines[0].price, invoice.lines[0].is_mean_price),
            (248_950, true)
        );
    }
    assert_lacks_price(
        bill(billed, &terms, |_, _| ()),
        phrase!("the series \"spot\""),
        "2026-11-01 00:00",
    );
    for member in &mut terms.members {
        member.span.end = NOVEMBER;
    }
    bill(billed, &terms, |_, _| ()).expect("a month without members needs no prices");
    terms.sharing = Some(Sharing::default());
    assert_lacks_price(bill(billed, &terms, |_, _| ()), "sharing", "2026-10-01 00:00");
}

#[test]
fn an_invoice_names_only_its_own_gaps_and_only_once() {
    let (terms, billed) = (street(2), &mut Billed::default());
    let fill = |epoch: u64, quantities: &mut Quantities| match epoch - START {
        90..100 | 300 => quantities.missing.push((1, 0)),
        500 => quantities.estimated.push((0, 0)),
        _ => {}
    };
    let invoices = bill(billed, &terms, fill).expect("a run").invoices;
    let gaps = invoices[1]
        .missing
        .iter()
        .map(|gap| (&gap.first_day[5..], &gap.last_day[5..], gap.quarter_hours));
    assert_eq!(
        gaps.collect::<Vec<_>>(),
        [("10-01", "10-02", 10), ("10-04", "10-04", 1)]
    );
    assert_eq!(invoices[0].estimated[0].meter, terms.members[0].meters[0].id);
    assert!(invoices[0].is_incomplete && invoices[0].missing.is_empty());
    assert!(invoices[1].has_estimates && invoices[1].estimated.is_empty());
    // Voters that skip the unchanged October get the same run.
    let mut run = begin(month(11), billed).expect("the next month");
    run.add_month(month(11), &terms, &SeriesSet::new(), |_, _| Ok::<_, Error>(true))
        .expect("added");
    assert_eq!(run.finish(), bill(billed, &terms, fill));
}

#[test]
fn a_run_refuses_what_would_give_wrong_amounts() {
    let (mut terms, billed) = (street(2), &mut Billed::default());
    let changes = bill(billed, &terms, |_, _| ()).expect("a run").changes;
    assert_refused(begin(month(10), billed), phrase!("already been billed"));
    assert_refused(billed.add(&changes), phrase!("once each"));
    let mut run = begin(month(11), billed).expect("the next month");
    assert_refused(
        run.add_month(month(10), &terms, &SeriesSet::new(), |_, _| Ok(false)),
        "incomplete",
    );
    assert_refused(run.finish(), phrase!("lacks its own month"));
    assert_refused(
        bill(billed, &terms, |_, quantities| quantities.members[1].shared = 1),
        phrase!("offered only 0 Wh"),
    );
    assert_refused(
        bill(billed, &terms, |_, quantities| share(quantities, 1 << 40)),
        phrase!("correct the meter's value"),
    );
    terms.members[1].span.end = NOVEMBER;
    terms.agreements.push(Agreement::new(
        "roof".to_owned(),
        0,
        1,
        ALWAYS,
        Schedule::fixed(1),
    ));
    assert_refused(
        bill(billed, &terms, |_, quantities| share(quantities, 1)),
        phrase!("without taking part"),
    );
    assert_refused(
        bill(billed, &terms, |_, quantities| quantities.agreements[0] = 1),
        phrase!("outside its dates"),
    );
    terms.currency = "CHF".to_owned();
    assert_refused(bill(billed, &terms, |_, _| ()), phrase!("can't change to CHF"));
}

#[test]
fn a_proof_needs_a_quorum_and_covers_every_part() {
    let result = october(&street(7), |_, quantities| share(quantities, 100));
    for invoice in &result.invoices {
        assert_eq!(
            signed(&result, &invoice.member, &[1, 2]).verify(&genesis_without_rules(3)),
            Ok([1, 2].into())
        );
    }
    assert_refused(
        signed(&result, "m1", &[1, 4]).verify(&genesis_without_rules(3)),
        phrase!("not a quorum"),
    );
    let proof = signed(&result, "m1", &[1, 2]);
    assert_refused(
        proof.verify(&genesis_without_rules(4)),
        phrase!("but the genesis is of"),
    );
    for (path, value, words) in [
        ("/invoice/total", json!(1), phrase!("differ")),
        ("/invoice/days/3/energy/from_grid", json!(1), phrase!("differ")),
        ("/quarter_hours", json!(""), phrase!("differ")),
        ("/head/number", json!(2), phrase!("another billing run")),
        ("/certificate/header/entry", json!(8), phrase!("is invalid")),
        ("/certificate/header", json!(null), "draft"),
    ] {
        let mut changed = json!(proof);
        *changed.pointer_mut(path).expect("a field") = value;
        let changed: Proof = serde_json::from_value(changed).expect("a proof");
        assert_refused(changed.verify(&genesis_without_rules(3)), words);
    }
}

#[test]
fn a_proof_is_small_and_has_no_neighbours_values() {
    // `m1` trades megawatts at spot prices in every quarter-hour, with 50 agreements in both directions.
    let mut terms = street(53);
    reprice(&mut terms, 0, spot());
    for partner in 2..52 {
        let (seller, buyer) = if partner < 27 { (1, partner) } else { (partner, 1) };
        let price = Schedule::new(vec![(When::default(), spot())]);
        terms.agreements.push(Agreement::new(
            format!("a{partner}"),
            seller,
            buyer,
            ALWAYS,
            price,
        ));
    }
    let [proof, other] = [0, 777].map(|neighbour| {
        let result = october(&terms, |_, quantities| {
            share(quantities, 5_000_000);
            quantities.agreements.fill(200_000);
            quantities.members[52].drawn = neighbour;
        });
        signed(&result, "m1", &[1, 2, 3])
    });
    let text = serde_json::to_string_pretty(&proof).expect("JSON");
    assert!(text.len() <= 200_000, "{} bytes", text.len());
    assert_eq!(proof.rows().expect("rows").len(), 2_980);
    assert_ne!(proof.head.root, other.head.root);
    assert_eq!(
        (proof.invoice, proof.quarter_hours),
        (other.invoice, other.quarter_hours)
    );
    assert!(street(2_000).to_bytes().len() < 200_000);
}

#[test]
fn a_dated_edit_changes_no_earlier_month() {
    let (old, mut new) = (street(2), street(3));
    new.members[2].span.start = NOVEMBER;
    new.members[0].span.end = NOVEMBER + 96;
    new.members.rotate_right(1);
    reprice(&mut new, NOVEMBER, spot());
    assert_eq!(new.first_difference(&old, month(10)), None);
    assert_eq!(new.first_difference(&old, month(12)), Some(month(11)));
    reprice(&mut new, NOVEMBER - 1, spot());
    assert_eq!(new.first_difference(&old, month(12)), Some(month(10)));
}

#[test]
fn stating_a_direction_changes_no_month_but_replacing_it_does() {
    let with = |direction| {
        let mut terms = street(2);
        terms.members[0].meters[0].span.start = NOVEMBER;
        terms.members[0].meters[0].direction = direction;
        terms
    };
    let drawn = with(Some(community::Direction::Drawn));
    let both = with(Some(community::Direction::Both));

    assert_eq!(drawn.first_difference(&with(None), month(12)), None);
    assert_eq!(both.first_difference(&drawn, month(12)), Some(month(11)));
}

#[test]
fn only_terms_with_registers_need_version_2() {
    let mut old = street(2);
    old.members[0].meters[0].span.start = NOVEMBER;
    let mut new = old.clone();
    new.registers.push((old.members[0].meters[0].clone(), 2));
    assert_eq!(new.first_difference(&old, month(12)), Some(month(11)));
    for (terms, version) in [(old, 1), (new, 2)] {
        let mut bytes = terms.to_bytes();
        assert_eq!((bytes[0], Terms::from_bytes(&bytes)), (version, Ok(terms)));
        for (other, words) in [
            (0, phrase!("not a valid")),
            (3 - version, phrase!("not a valid")),
            (3, phrase!("not a valid")),
            (4, phrase!("has version 4")),
        ] {
            bytes[0] = other;
            assert_refused(Terms::from_bytes(&bytes), words);
        }
    }
}

#[test]
fn damaged_terms_are_refused_or_billed_without_a_panic() {
    let mut terms = street(2);
    terms.calendar = Calendar::new(vec![(0, 7_200)]);
    terms
        .agreements
        .push(Agreement::new("a".to_owned(), 0, 1, ALWAYS, Schedule::fixed(1)));
    terms.invoice_prefix = "A-".to_owned();
    terms.tariffs[0].vat_seller = Schedule::fixed(70_000);
    terms.members[1].meters[0].direction = Some(community::Direction::Both);
    assert_eq!(Terms::from_bytes(&terms.to_bytes()).as_ref(), Ok(&terms));
    let (original, mut rng, mut accepted) = (terms.to_bytes(), Rng(1), 0);
    for _ in 0..3_000 {
        let mut bytes = original.clone();
        for _ in 0..=rng.below(3) {
            bytes[rng.below(original.len() as u64) as usize] = rng.roll() as u8;
        }
        let result = Terms::from_bytes(&bytes).and_then(|terms| {
            let mut run = begin(month(10), &Billed::default())?;
            run.add_month(month(10), &terms, &SeriesSet::new(), |epoch, quantities| {
                quantities.agreements.fill(1 << 32);
                Ok::<_, Error>(epoch < START + 2)
            })?;
            run.finish()
        });
        accepted += u32::from(result.is_ok());
    }
    assert!((100..2_900).contains(&accepted), "{accepted}");
}

/// October is billed, corrected three times and reversed. The runs change from version 1 to version 2 at any
/// point.
#[test]
fn a_reversal_returns_exactly_the_net_amount_and_the_vat_that_were_stated() {
    let (mut terms, mut rng) = (street(2), Rng(3));
    terms.start = NOVEMBER - 96;
    terms.tariffs[0].monthly_fee = Schedule::fixed(1_990_000);
    terms.tariffs[0].vat = Schedule::fixed(190_000);
    terms
        .members
        .iter_mut()
        .for_each(|member| member.span.end = NOVEMBER);
    let october = |run: &Run, energy: i64| {
        let mut terms = terms.clone();
        terms.members.retain(|_| energy > 0);
        let mut part = run
            .month(month(10), terms.clone(), SeriesSet::new())
            .expect("a month");
        for epoch in part.epochs() {
            let mut quantities = Quantities::new(&terms);
            if energy > 0 {
                share(&mut quantities, energy);
            }
            part.add(epoch, &quantities).expect("added");
        }
        part
    };
    for old_runs in (0..5).cycle().take(60) {
        let energies = [1, 1, 1, 1, 0].map(|is_billed| is_billed * (1 + rng.below(9_000).cast_signed()));
        let (mut billed, mut results) = (Billed::default(), Vec::<RunResult>::new());
        for (number, energy) in energies.into_iter().enumerate() {
            let next = billed.last_month().map_or(month(10), Month::next);
            let (mut run, mut invoicing) = (
                begin(next, &billed).expect("a run"),
                Invoicing::new("A-".to_owned(), 2),
            );
            for (earlier, result) in results.iter().enumerate() {
                let members = result.invoices.iter().map(|invoice| invoice.member.clone());
                invoicing.add_run(
                    (earlier >= old_runs).then(|| "A-".to_owned()),
                    members.collect(),
                    result.changes.clone(),
                );
            }
            if number >= old_runs {
                run = run.with(invoicing);
            }
            let last = number.checked_sub(1).map(|last| october(&run, energies[last]));
            let original = run.needs_original(month(10)).then(|| october(&run, energies[0]));
            run.correct(october(&run, energy), last.as_ref(), original.as_ref())
                .expect("added");
            if number > 0 {
                run.add_month(next, &terms, &SeriesSet::new(), |_, _| Ok::<_, Error>(false))
                    .expect("added");
            }
            results.push(run.finish().expect("invoices"));
            billed.add(&results[number].changes).expect("the next run");
        }
        let sum =
            |of: fn(&community::Invoice) -> i64| results.iter().map(|run| of(&run.invoices[1])).sum::<i64>();
        assert_eq!(
            [
                sum(|one| one.total),
                sum(|one| one.amounts.vat),
                sum(|one| one.rounding)
            ],
            [0; 3],
            "{old_runs}: {energies:?}"
        );
        let reversal = &results[4].invoices[1];
        assert_eq!(
            reversal.entries()[0].amends.as_ref(),
            Some(&results[0].invoices[1].number)
        );
        assert_eq!(Stored::from_bytes(&reversal.to_bytes()), Ok(reversal.clone()));
    }
}

/// Voters of different builds must compute the same root, also for runs that were recorded long ago.
#[test]
fn the_bytes_and_results_of_version_1_never_change() {
    let mut terms = street(3);
    terms.calendar = Calendar::new(vec![(0, 7_200), (START + 2_316, 3_600)]);
    reprice(&mut terms, START + 1_000, spot());
    reprice(
        &mut terms,
        START + 2_000,
        Rate::Rule(community::PriceRule::SupplyDemand),
    );
    terms.agreements.push(Agreement::new(
        "a".to_owned(),
        2,
        1,
        ALWAYS,
        Schedule::fixed(77_777),
    ));
    let billed = &mut Billed::default();
    let [first, second] = [101, 103].map(|energy| {
        let result = bill(billed, &terms, |_, quantities| {
            share(quantities, energy);
            (quantities.members[2].fed_in, quantities.agreements[0]) = (50, 7);
            quantities.estimated.push((2, 0));
        });
        result.expect("a run").head.digest()
    });
    let digests = [terms.digest(), first, second].map(|digest| digest.to_string()[..16].to_owned());
    assert_eq!(
        digests,
        ["3cf4db48ac0ebc2e", "bb7f5c12a10d8f74", "4f4f3bb2b99236e9"]
    );
}

#[test]
fn energy_that_was_traded_before_joining_is_not_billed_twice() -> Result<(), Box<dyn std::error::Error>> {
    let (mut terms, ids, mut cluster) = (street(2), Ids::new("street")?, Cluster::newest());
    let run = |cluster: &mut Cluster, action| assert_eq!(cluster.act(action).refusal(), None);
    let (market, epoch) = (ledger::AssetId::try_from("fair")?, Epoch::new(START)?);
    let (seller, buyer) = (ids.meter(&terms.members[0].meters[0].id)?, ids.member("m1")?);
    let buyers_meter = ids.meter(&terms.members[1].meters[0].id)?;
    cluster.now = (START - 1) * 900_000;
    for (meter, drawn) in [(seller.clone(), -600), (buyer.clone(), 0), (buyers_meter, 400)] {
        let (consumption, label) = (Wh::new(drawn)?, "meter".parse()?);
        let totals = vec![Settlement {
            meter,
            epoch,
            consumption,
            label,
            co2eq: GramsCo2::ZERO,
            autoseal: None,
        }];
        run(&mut cluster, Action::SetTotals { totals });
    }
    let rules = from_value(json!({
        "kind": "uniform", "price_rule": "range", "k": 0, "gate": 0, "horizon": 1, "max_energy": 500,
        "min_price": 0, "max_price": 9, "imbalance_buy": 9, "imbalance_sell": 0,
    }))?;
    run(
        &mut cluster,
        Action::OpenMarket {
            market: market.clone(),
            terms: rules,
        },
    );
    for (asset, side) in [(seller, "offer"), (buyer, "bid")] {
        let (market, assets) = (market.clone(), vec![asset.clone()]);
        let orders = from_value(json!([{"side": side, "energy": 500, "price": 5}]))?;
        let lists = vec![OrderList {
            market: market.clone(),
            asset,
            epoch,
            revision: 1,
            orders,
        }];
        run(&mut cluster, Action::AdmitMembers { market, assets });
        run(&mut cluster, Action::SetOrders { lists });
    }
    cluster.now += 2 * 900_000;
    let mut apply_and_read = |terms: &Terms| {
        for action in layout::actions(&cluster.ledger, &ids, terms, &SeriesSet::new())? {
            run(&mut cluster, action);
        }
        run(&mut cluster, Action::SealEpoch { epoch, under: None });
        let reader = Reader::new(&cluster.ledger, &ids, terms)?;
        reader.read_resident(&cluster.ledger, START, &mut Quantities::new(terms))
    };
    assert_refused(
        apply_and_read(&terms),
        phrase!("bills 400 Wh of `street/member/m1`"),
    );
    terms.members[1].span.start = START + 96;
    assert_refused(apply_and_read(&terms), phrase!("bills 500 Wh of `street/meter/"));
    terms.members[0].span.start = START + 96;
    Ok(apply_and_read(&terms)?)
}
