//! Random terms behind random lines, over many steps.

use std::collections::BTreeMap;

use loggen::Rng;
use study::{FrameColumn, Study};
use test_size::quick_or_full;

use super::QUARTERS;
use crate::certified::{draw, run, with_lines};

const LENGTH: u64 = 60;

/// Returns the columns of whole numbers in `member_quarters`, and the flows of `line_quarters`.
fn tables(study: &Study) -> BTreeMap<&'static str, Vec<i64>> {
    let assessment = study.assess().expect("assessed");
    let members = assessment
        .member_quarters_frame()
        .expect("built")
        .expect("the table");
    let frames = assessment.frames().expect("built").into_iter();
    let lines = frames.filter(|frame| frame.name == "line_quarters");
    let columns = lines.chain([members]).flat_map(|frame| frame.columns);
    let whole = columns.filter_map(|(name, column)| match column {
        FrameColumn::Whole(values) => Some((name, values)),
        _ => None,
    });
    whole.collect()
}

#[test]
fn lines_that_never_bind_change_nothing() {
    for seed in 0..quick_or_full(5, 25) {
        let (text, files) = draw(&mut Rng(seed), LENGTH);
        let lines = "[[line]]\nname = 'root'\nimport = '1 MW'\n[[line]]\nname = 'lane'\nparent = 'root'\nmembers = ['A']\n";
        let shared = text.replace("name = 'b'\n", "name = 'b'\nshared = true\n");
        let [(without, _), (with, _)] = [text, shared + lines].map(|text| run(&(text + QUARTERS), &files));
        for ((_, one), (_, other)) in without.variants.iter().zip(&with.variants) {
            assert_eq!(one.accounts, other.accounts, "seed {seed}");
        }
        let with = tables(&with);
        for (name, values) in tables(&without) {
            assert_eq!(with[name], values, "seed {seed}, {name}");
        }
    }
}

#[test]
fn every_meter_battery_and_line_balances_in_every_step() {
    let mut seen = [0; 3];
    for seed in 0..quick_or_full(5, 25) {
        let rng = &mut Rng(seed);
        let (text, files) = draw(rng, LENGTH);
        let text = with_lines(rng, &text) + QUARTERS;
        let (table, steps) = (tables(&run(&text, &files).0), LENGTH as usize);
        let at = |name: &str, row: usize| table.get(name).map_or(0, |column| column[row]);
        let meter = |row: usize| {
            at("from_grid_wh", row) + at("from_community_wh", row)
                - at("to_grid_wh", row)
                - at("to_community_wh", row)
        };
        for row in 0..table["used_wh"].len() {
            let sinks = at("used_wh", row) + at("charged_wh", row) - at("unserved_wh", row);
            let sources = at("produced_wh", row) + at("discharged_wh", row) - at("curtailed_wh", row);
            assert_eq!(meter(row), sinks - sources, "seed {seed}, row {row}");
            let (variant, step) = (row / 4 / steps, row / 4 % steps);
            if step > 0 && !text.contains("trips") {
                let taken = (at("discharged_wh", row) * 100 + 92) / 93;
                let stored = at("stored_wh", row - 4) + at("charged_wh", row) * 93 / 100 - taken;
                assert_eq!(at("stored_wh", row), stored, "seed {seed}, row {row}");
            }
            if row % 4 == 0 {
                let flows = [0, 1].map(|line| at("flow_wh", (2 * variant + line) * steps + step));
                assert_eq!(
                    flows,
                    [4, 2].map(|count| (row..row + count).map(meter).sum::<i64>()),
                    "seed {seed}"
                );
                assert!(flows[0].abs() <= 500 && flows[1].abs() <= 400, "seed {seed}");
            }
            for (count, name) in seen
                .iter_mut()
                .zip(["unserved_wh", "curtailed_wh", "discharged_wh"])
            {
                *count += u32::from(at(name, row) > 0);
            }
        }
    }
    assert!(
        seen.iter().all(|count| *count > quick_or_full(20, 100)),
        "{seen:?}"
    );
}
