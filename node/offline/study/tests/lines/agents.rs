//! Agents behind lines, in a backtest and in a stepped market.

use std::sync::Arc;

use loggen::Rng;
use study::{Action, Backtest, Decisions, Replay, Source, Study};

use super::{ISLAND, TARIFF, VILLAGE, battery, run, village};
use crate::certified::{draw, with_lines};
use crate::folder::{self, community, meters};

const MARKET: &str = "[market]\nkind = 'uniform'\n";

fn backtest(study: Study, steps: u64) -> Backtest {
    let first = study.values.first;
    let replay = Replay::with_cluster_market(Arc::new(study), 1, first..first + steps);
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
fn a_decision_is_a_wish_that_counts_as_clipped_if_the_lines_change_it() {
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
    let mut market = source.open_market(None).expect("opened");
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
    for seed in 0..60 {
        let rng = &mut Rng(seed);
        let (text, files) = draw(rng, 40);
        if !text.contains("[[battery]]") || text.contains("[market]") || text.contains("[trades]") {
            continue;
        }
        let text = with_lines(rng, &text);
        let (_, folder) = crate::certified::run(&text, &files);
        let mut source = Source::read(&folder.path().join("community.toml")).expect("read");
        let mut market = source.open_market(Some(&["A".to_owned()])).expect("opened");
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
    assert!(runs >= 4, "{runs}");
}
