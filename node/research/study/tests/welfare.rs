//! What a market's welfare means, and that a run's past doesn't depend on its end. Prices are whole cents, so
//! no bill is rounded.

use std::ops::Range;
use std::sync::Arc;

use loggen::Rng;
use study::{Backtest, Decisions, Replay, Study};
use test_size::quick_or_full;

use crate::folder::{self, community, meters};

const NAMES: [&str; 4] = ["ann", "bob", "cyd", "dan"];
/// The quarter-hours of a random community, from 10:00 on.
const STEPS: u64 = 24;
const CENT: i64 = 10_000;

/// By member: its orders.
type Orders = Vec<Vec<(i64, i64)>>;

fn study(loads: &[Vec<i64>], tariff: &str, terms: &str) -> Arc<Study> {
    let flows = |loads: &Vec<i64>| Vec::from_iter(loads.iter().map(|net| (*net.max(&0), (-net).max(0))));
    let flows = Vec::from_iter(loads.iter().map(flows));
    let values = meters(&Vec::from_iter(
        NAMES.into_iter().zip(flows.iter().map(Vec::as_slice)),
    ));
    let text = community(&NAMES[..loads.len()], tariff) + terms;
    let (study, _) =
        folder::study(&text, &[("m.csv", &values)]).unwrap_or_else(|error| panic!("{error}\n{text}"));
    Arc::new(study)
}

fn battery(name: &str, member: &str, capacity: i64, efficiency: i64, control: &str) -> String {
    format!(
        "[[battery]]\nname = '{name}'\nmembers = ['{member}']\ncapacity = '{capacity} Wh'\npower = '4 kW'\n\
         efficiency = '{efficiency} %'\ncontrol = '{control}'\n"
    )
}

/// Starts a backtest of some steps of the study, in which the first `agents` members have agents.
fn start(study: &Arc<Study>, steps: Range<u64>, agents: usize) -> Backtest {
    let first = study.values.epochs().start;
    let replay =
        Replay::with_cluster_market(Arc::clone(study), 1, first + steps.start..first + steps.end, None);
    Backtest::new(replay.unwrap(), (0..agents).collect()).unwrap()
}

/// Clears and delivers an epoch, and returns it with the sum of its bills.
fn step(backtest: &mut Backtest, orders: &Orders, decisions: &Decisions) -> (u64, i64) {
    backtest.clear(orders).unwrap();
    let epoch = backtest.deliver(decisions).unwrap();
    (
        epoch,
        backtest.rows(epoch).iter().map(|row| row.bill.amount).sum(),
    )
}

struct Case {
    study: Arc<Study>,
    /// By member and step: the net load.
    loads: Vec<Vec<i64>>,
    /// By member: the control of each of its batteries.
    controls: Vec<Vec<&'static str>>,
    /// The feed-in price, in cents.
    sell: i64,
    window: Range<u64>,
}

impl Case {
    /// A plain community has a flat tariff, no agreement, and at most one lossless `own-use` battery for each
    /// member.
    fn draw(rng: &mut Rng, is_plain: bool) -> Self {
        let count = 2 + rng.below(3) as usize;
        let load = |_| Vec::from_iter((0..STEPS).map(|_| rng.between(-900, 900)));
        let loads = Vec::from_iter((0..count).map(load));
        let sell = rng.between(0, 12);
        let mut tariff = format!("buy = '{} ct'\nsell = '{sell} ct'\n", sell + rng.between(0, 20));
        let mut terms = format!(
            "[market]\nkind = '{}'\nbids = {{ random = 3 }}\n",
            rng.pick(&["uniform", "pay-as-bid"])
        );
        if !is_plain {
            tariff += &format!(
                "grid = '9 ct'\ngrid_community = '4 ct'\nmonthly = '3 EUR'\nat = [{{ from = '{}:00', until = '16:00', buy = '41 ct' }}]\n{}",
                rng.between(11, 15),
                rng.pick(&["", "imbalance_buy = '55 ct'\nimbalance_sell = '-2 ct'"])
            );
            if rng.chance(50) {
                terms += &format!(
                    "[[ppa]]\nseller = 'ann'\nbuyer = 'bob'\nprice = '14 ct'\nat_most = '300 Wh'\ndelivery = '{}'\n",
                    rng.pick(&["matched", "as_available", "firm"])
                );
            }
        }
        let kinds: [&[(i64, &'static str)]; 5] = [
            &[],
            &[(100, "own-use")],
            &[(87, "own-use")],
            &[(87, "own-bill")],
            &[(100, "own-use"), (93, "own-use")],
        ];
        let mut controls = Vec::new();
        for member in &NAMES[..count] {
            let own = rng.pick(&kinds[..if is_plain { 2 } else { 5 }]);
            for (n, (efficiency, control)) in own.iter().enumerate() {
                terms += &battery(
                    &format!("{member}{n}"),
                    member,
                    rng.between(200, 3_000),
                    *efficiency,
                    control,
                );
            }
            controls.push(Vec::from_iter(own.iter().map(|(_, control)| *control)));
        }
        let first = rng.below(STEPS / 2);
        Self {
            study: study(&loads, &tariff, &terms),
            loads,
            controls,
            sell,
            window: first..first + 1 + rng.below(STEPS - first),
        }
    }

    fn start(&self, end: u64) -> Backtest {
        start(&self.study, self.window.start..end, self.loads.len())
    }

    /// Draws orders that have nothing to do with the loads, so that both sides have imbalance.
    fn orders(&self, rng: &mut Rng) -> Orders {
        let order = |_| {
            vec![(
                rng.pick(&[-1, 1]) * rng.between(1, 900),
                (self.sell + rng.between(0, 5)) * CENT,
            )]
        };
        (0..self.loads.len()).map(order).collect()
    }

    fn decisions(&self, rng: &mut Rng) -> Decisions {
        let mut decision = || rng.chance(70).then(|| rng.between(-1_200, 1_200));
        let own = |controls: &Vec<_>| Vec::from_iter(controls.iter().map(|_| decision()));
        self.controls.iter().map(own).enumerate().collect()
    }

    /// Restates `own-use` as an agent's decisions. Of two batteries, the first is lossless.
    fn own_use(&self, backtest: &Backtest, step: u64) -> Decisions {
        let own = |member: usize| {
            let mut surplus = -self.loads[member][step as usize];
            let batteries = backtest.batteries(member).into_iter().zip(&self.controls[member]);
            let decisions = batteries.map(|((_, min, max, _), control)| {
                let wanted = surplus;
                surplus -= wanted.clamp(min, max);
                (*control == "own-use").then_some(wanted)
            });
            (member, decisions.collect())
        };
        (0..self.loads.len()).map(own).collect()
    }

    fn stored_wh(&self, backtest: &Backtest) -> i64 {
        let batteries = (0..self.loads.len()).flat_map(|member| backtest.batteries(member));
        batteries.map(|(stored, ..)| stored).sum()
    }
}

#[test]
fn welfare_is_what_members_save_plus_what_the_market_keeps_plus_the_stored_value() {
    let mut seen = [0; 3];
    for seed in 0..quick_or_full(24, 120) {
        let rng = &mut Rng(seed);
        let case = Case::draw(rng, false);
        // Two runs without orders last until the meter values end. One of them gets the run's decisions.
        let (mut run, mut continued, mut without) =
            (case.start(case.window.end), case.start(STEPS), case.start(STEPS));
        let terms = run.describe()["terms"].clone();
        let (none, [mut saved, mut kept, mut stored_value, mut penalties]) = (Orders::new(), [0; 4]);
        for _ in case.window.clone() {
            let decisions = case.decisions(rng);
            let (epoch, owed) = step(&mut run, &case.orders(rng), &decisions);
            step(&mut continued, &none, &decisions);
            saved += step(&mut without, &none, &Decisions::new()).1 - owed;
            // The market keeps all that it is paid, less what the supplier charges for the net imbalance.
            let rows = run.rows(epoch);
            let lacking: i64 = rows.iter().map(|row| -row.imbalance).sum();
            let price = &terms[if lacking > 0 {
                "imbalance_buy"
            } else {
                "imbalance_sell"
            }];
            let penalty = rows.iter().map(|row| row.imbalance_payment).sum::<i64>()
                - lacking * price.as_i64().unwrap() / 1_000;
            kept += rows.iter().map(|row| row.payment).sum::<i64>() + penalty;
            penalties += penalty;
        }
        for at in case.window.end..STEPS {
            let decisions = case.own_use(&continued, at);
            stored_value +=
                step(&mut without, &none, &Decisions::new()).1 - step(&mut continued, &none, &decisions).1;
        }
        stored_value += (case.stored_wh(&continued) - case.stored_wh(&without)) * case.sell * CENT / 1_000;
        let welfare = run.welfare().unwrap();
        assert_eq!(
            [welfare.saved, welfare.kept, welfare.stored_value, welfare.total()],
            [saved, kept, stored_value, saved + kept + stored_value],
            "seed {seed}"
        );
        assert_eq!(without.welfare().unwrap().total(), 0, "seed {seed}");
        let features = [
            penalties > 0,
            welfare.unspent_wh > 0,
            stored_value != 0 && welfare.unspent_wh == 0,
        ];
        for (count, is_present) in seen.iter_mut().zip(features) {
            *count += u32::from(is_present);
        }
    }
    assert!(seen.iter().all(|count| *count >= quick_or_full(1, 5)), "{seen:?}");
}

#[test]
fn without_a_trade_no_use_of_the_batteries_gives_welfare() {
    let mut apparent_gains = 0;
    for seed in 0..quick_or_full(40, 200) {
        let rng = &mut Rng(seed);
        let case = Case::draw(rng, true);
        let (mut run, empties) = (case.start(case.window.end), rng.chance(50));
        for at in case.window.clone() {
            let mut decisions = if empties {
                case.own_use(&run, at)
            } else {
                case.decisions(rng)
            };
            if empties && at + 1 == case.window.end {
                decisions.values_mut().for_each(|own| own.fill(Some(-1_000)));
            }
            step(&mut run, &Orders::new(), &decisions);
        }
        let welfare = run.welfare().unwrap();
        assert!(welfare.total() <= 0, "seed {seed}: {welfare:?}");
        apparent_gains += u32::from(welfare.saved > 0);
    }
    assert!(apparent_gains >= quick_or_full(4, 20), "{apparent_gains}");
}

#[test]
fn an_emptied_battery_costs_what_its_energy_would_have_saved() {
    let terms = format!(
        "[market]\nkind = 'uniform'\n{}",
        battery("home", "ann", 5_000, 100, "own-use")
    );
    // Of the 1,000 Wh that are fed in, 600 would have been used, and 400 are left when the meter values end.
    let study = study(&[vec![-1_000, 0, 600]], "buy = '30 ct'\nsell = '10 ct'", &terms);
    let mut run = start(&study, 1..2, 1);
    assert!(run.welfare().is_err());
    step(
        &mut run,
        &Orders::new(),
        &Decisions::from([(0, vec![Some(-1_000)])]),
    );
    let welfare = run.welfare().unwrap();
    assert_eq!(
        [welfare.saved, welfare.stored_value, welfare.unspent_wh],
        [10 * CENT, -(18 + 4) * CENT, 400]
    );
}

#[test]
fn imbalances_that_cancel_cost_no_welfare() {
    let tariff = "buy = '29 ct'\nsell = '7 ct'\nimbalance_buy = '45 ct'\nimbalance_sell = '2 ct'";
    let study = study(
        &[vec![-500; 2], vec![500; 2]],
        tariff,
        "[market]\nkind = 'uniform'",
    );
    for excess in [0, 300] {
        let mut run = start(&study, 0..1, 2);
        let orders = vec![vec![(-500 - excess, 10 * CENT)], vec![(500 + excess, 20 * CENT)]];
        step(&mut run, &orders, &Decisions::new());
        let welfare = run.welfare().unwrap();
        assert_eq!([welfare.total(), welfare.kept], [11 * CENT, excess * 430]);
    }
}

#[test]
fn a_shorter_run_has_the_terms_orders_fills_and_bills_of_a_longer_one() {
    for seed in 0..quick_or_full(15, 60) {
        let rng = &mut Rng(seed);
        let case = Case::draw(rng, false);
        let [mut short, mut long] =
            [case.window.end, STEPS].map(|end| start(&case.study, case.window.start..end, 1));
        assert_eq!(short.describe()["terms"], long.describe()["terms"], "seed {seed}");
        for _ in case.window.clone() {
            let (orders, decisions) = (case.orders(rng), case.decisions(rng));
            let [short, long] = [&mut short, &mut long].map(|run| {
                let (epoch, _) = step(run, &orders, &decisions);
                format!("{:?}", run.rows(epoch))
            });
            assert_eq!(short, long, "seed {seed}");
        }
    }
}

#[test]
fn welfare_without_agents_is_the_saving_by_trading_and_adds_up_over_periods() {
    for seed in 0..quick_or_full(9, 60) {
        let rng = &mut Rng(seed);
        let loads = [(); 3].map(|()| Vec::from_iter((0..STEPS).map(|_| rng.between(-900, 900))));
        let control = ["community", "community", "own-bill"][seed as usize % 3];
        let terms = battery("store", "ann", 2_000, 90, control)
            + "[market]\nkind = 'uniform'\n"
            + rng.pick(&["", "[[line]]\nname = 'root'\nimport = '3 kW'"]);
        let fee = rng.pick(&["", "monthly_community = '3 EUR'"]);
        let study = study(&loads, &format!("buy = '30 ct'\nsell = '6 ct'\n{fee}"), &terms);
        let split = 1 + rng.below(STEPS - 1);
        let [whole, early, late] = [0..STEPS, 0..split, split..STEPS].map(|steps| {
            let mut run = start(&study, steps.clone(), 0);
            for _ in steps {
                step(&mut run, &Orders::new(), &Decisions::new());
            }
            run.welfare().unwrap()
        });
        assert_eq!(
            whole.saved,
            study.assess().unwrap().total(1).saving_by_trading,
            "seed {seed}"
        );
        assert_eq!(whole.total(), early.total() + late.total(), "seed {seed}");
        assert_eq!(
            whole.extra_unserved_wh,
            early.extra_unserved_wh + late.extra_unserved_wh,
            "seed {seed}"
        );
    }
}
