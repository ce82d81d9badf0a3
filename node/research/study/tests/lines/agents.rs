//! Agents behind lines, in a backtest and in a stepped market.

use std::sync::Arc;

use loggen::Rng;
use study::{Action, Backtest, Decisions, Replay, Source, Study, Supplied};
use test_size::quick_or_full;

use super::{ISLAND, TARIFF, VILLAGE, battery, run, village};
use crate::certified::{FIRST, draw, with_lines};
use crate::folder::{self, community, meters};

const MARKET: &str = "[market]\nkind = 'uniform'\n";

fn backtest(study: Study, steps: u64) -> Backtest {
    let first = study.values.first;
    let replay = Replay::with_cluster_market(Arc::new(study), 1, first..first + steps, None);
    Backtest::new(replay.expect("a replay"), Vec::new()).expect("a backtest")
}

/// Takes a step in which A's battery gets a decision, and returns its epoch.
fn step(backtest: &mut Backtest, wanted: Option<i64>) -> u64 {
    backtest.clear(&[]).expect("cleared");
    backtest
        .deliver(&Decisions::from([(0, vec![wanted])]))
        .expect("delivered")
}

#[test]
fn a_decision_is_a_request_that_counts_as_clipped_if_the_lines_change_it() {
    let mut run = backtest(village(MARKET), 2);
    for (wanted, charged, clipped, cuts) in [
        (1_000, 1_000, false, [[0, 200], [0, 0], [0, 0]]),
        (0, -1_000, true, [[0, 0], [600, 0], [200, 0]]),
    ] {
        let epoch = step(&mut run, Some(wanted));
        let battery = run.rows(epoch)[0].batteries[0];
        assert_eq!((battery.charged_wh, battery.clipped), (charged, clipped));
        assert_eq!([0, 1, 2].map(|member| run.cut(epoch, member)), cuts);
    }
}

#[test]
fn generated_orders_keep_the_studys_values_and_welfare_shows_the_darkness_behind_it() {
    // The agent sells its charge to the grid, so the line can't supply the evening.
    let values: [&[(i64, i64)]; 2] = [&[(0, 1_000), (0, 0), (0, 0)], &[(0, 0), (0, 0), (1_000, 0)]];
    let terms = format!(
        "[[line]]\nname = 'root'\nimport = '0 W'\n{}{MARKET}",
        battery("store", "control = 'own-use'\nshared = true")
    );
    for steps in [2, 3] {
        let mut run = backtest(run(&values, &terms), steps);
        let epochs = Vec::from_iter(
            [None, Some(-1_000), None]
                .into_iter()
                .take(steps as usize)
                .map(|wanted| step(&mut run, wanted)),
        );
        assert_eq!(
            run.welfare().expect("finished").extra_unserved_wh,
            1_000,
            "{steps} steps"
        );
        if let Some(evening) = epochs.get(2) {
            let rows = run.rows(*evening);
            assert_eq!(
                [rows[0].fill, rows[0].imbalance, rows[1].imbalance],
                [-1_000, -1_000, 1_000]
            );
        }
    }
}

#[test]
fn a_stepped_market_cuts_as_a_study_does() {
    let text = community(&["A", "B", "C"], TARIFF)
        + ISLAND
        + &battery("store", "control = 'own-use'\nshared = true");
    let values = meters(&Vec::from_iter(["A", "B", "C"].into_iter().zip(VILLAGE)));
    let (_, folder) = folder::study(&(text + MARKET), &[("m.csv", &values)]).expect("it runs");
    let source = Source::read(&folder.path().join("community.toml")).expect("read");
    let mut market = source.open_market(&Supplied::default(), None).expect("opened");
    let mut actions = vec![Action::default(); 3];
    actions[0].batteries = vec![0];
    assert_eq!(market.last_cuts(), [[0; 2]; 3]);
    for (charged, cuts) in [
        (1_000, [[0, 200], [0, 0], [0, 0]]),
        (-1_000, [[0, 0], [600, 0], [200, 0]]),
    ] {
        market.preview_agreements();
        assert_eq!(market.step(&actions).expect("a step")[0].batteries, [charged]);
        assert_eq!(market.last_cuts(), cuts);
        assert_eq!(market.observe()[0].batteries[0].0, charged.max(0));
    }
}

#[test]
fn a_study_of_the_agents_saved_schedules_gives_their_bills() {
    let mut runs = 0;
    for seed in 0..quick_or_full(20, 60) {
        let rng = &mut Rng(seed);
        let (text, files) = draw(rng, 40);
        if !text.contains("[[battery]]") || text.contains("[market]") || text.contains("[trades]") {
            continue;
        }
        let text = with_lines(rng, &text);
        let (_, folder) = crate::certified::run(&text, &files);
        let mut source = Source::read(&folder.path().join("community.toml")).expect("read");
        let mut market = source
            .open_market(&Supplied::default(), Some(&["A".to_owned()]))
            .expect("opened");
        while !market.is_finished() {
            let action = Action {
                batteries: vec![rng.between(-900, 900)],
                ..Action::default()
            };
            market.step(&[action]).expect("a step");
        }
        market.save(folder.path()).expect("saved");
        let control = text
            .lines()
            .find(|line| line.starts_with("control"))
            .expect("a control");
        source.text = text.replace(control, "control = { schedule = 'schedule-1.parquet' }");
        let replayed = source.run(|_, _| Ok(())).expect("it runs");
        let bills = replayed.variants[1].1.accounts.iter().map(|account| account.bill);
        assert_eq!(Vec::from_iter(bills), market.bills(), "seed {seed}");
        runs += 1;
    }
    assert!(runs >= quick_or_full(1, 4), "{runs}");
}

#[test]
fn after_a_decision_own_use_decides_anew_and_a_plan_does_not_undo_it() {
    let values: [&[(i64, i64)]; 1] = [&[(0, 1_000), (0, 0), (0, 400), (1_000, 0)]];
    for (control, expected) in [
        ("own-use", [1_000, -1_000, 400, -400]),
        ("own-bill", [1_000, -1_000, 0, 0]),
    ] {
        let store = battery("store", &format!("control = '{control}'"));
        let mut run = backtest(run(&values, &(store + MARKET)), 4);
        let charged = [None, Some(-1_000), None, None].map(|wanted| {
            let epoch = step(&mut run, wanted);
            run.rows(epoch)[0].batteries[0].charged_wh
        });
        assert_eq!(charged, expected, "{control}");
    }
}

#[test]
fn a_line_that_cannot_fill_changes_no_charge_no_bill_and_no_welfare() {
    const STEPS: u64 = 20;
    const CAR: &str = "trips = [{ from = '12:00', until = '13:00', energy = '600 Wh' }]";
    // Three loads of 900 Wh and four batteries of 1,000 Wh just fit.
    let lines = "[[line]]\nname = 'root'\nimport = '26.8 kW'\nexport = '26.8 kW'\n\
                 [[line]]\nname = 'lane'\nparent = 'root'\nmembers = ['A']\nimport = '11.6 kW'\nexport = '11.6 kW'\n";
    let controls = [
        "'own-use'",
        "'own-bill'",
        "'community'",
        "'on-arrival'",
        "{ schedule = 's.csv' }",
    ];
    let rows = (FIRST..FIRST + STEPS).map(|epoch| {
        let energy = if epoch < FIRST + 4 { 71 } else { 0 };
        format!("{epoch},A,{energy}\n{epoch},B,{energy}\n")
    });
    let schedule = format!("epoch,member,energy_wh\n{}", String::from_iter(rows));
    for seed in 0..quick_or_full(10_usize, 100) {
        let rng = &mut Rng(seed as u64);
        let tariff = format!("{TARIFF}\nat = [{{ from = '13:00', until = '14:00', buy = '45 ct' }}]");
        let mut text = community(&["A", "B", "C"], &tariff) + MARKET;
        for (name, control) in [("one", controls[seed % 5]), ("two", controls[seed / 5 % 5])] {
            let mut rest = format!("control = {control}\nshared = {}\n", rng.chance(50));
            if control == "'on-arrival'" || rng.chance(30) {
                rest += &format!("{CAR}\nfeeds_back = {}", rng.chance(50));
            }
            text += &battery(name, &rest)
                .replace("['A']", "['A', 'B']")
                .replace("100 %", &format!("{} %", rng.between(85, 100)));
        }
        let [a, b, c] =
            [(); 3].map(|()| Vec::from_iter((0..STEPS).map(|_| (rng.between(0, 900), rng.between(0, 900)))));
        let files = [
            ("m.csv", meters(&[("A", &a), ("B", &b), ("C", &c)])),
            ("s.csv", schedule.clone()),
        ];
        let steps = 1 + rng.below(STEPS);
        let mut runs = ["", lines]
            .map(|lines| backtest(crate::certified::run(&format!("{text}{lines}"), &files).0, steps));
        for _ in 0..steps {
            let requests = [(); 2].map(|()| rng.chance(25).then(|| rng.between(-1_200, 1_200)));
            let [without, with] = runs.each_mut().map(|run| {
                run.clear(&[]).expect("cleared");
                let epoch = run
                    .deliver(&Decisions::from([(0, requests.to_vec())]))
                    .expect("delivered");
                format!("{:?}", run.rows(epoch))
            });
            assert_eq!(without, with, "seed {seed}");
        }
        let [without, with] = runs.map(|run| run.welfare().expect("finished"));
        assert_eq!(without, with, "seed {seed}");
    }
}
