//! Generated trades that miss a deadline under drawn faults shrink to the faults that the miss needs.

use std::ops::Range;

use phrases::{Says as _, phrase};
use serde_json::Value;
use sim::testing::Rng;

use super::simulator;
use crate::folder::Folder;

const FAULT_HEADER: &str = "\n[[fault]]\n";

const DEADLINES: [&str; 3] = [
    "final seals within 1s",
    "certificates within 1s",
    "writes resume within 1s",
];

/// Returns a scenario and its deadline.
fn draw(seed: u64) -> (String, &'static str) {
    let rng = &mut Rng::fork(seed, "shrinking");
    let nodes = rng.within(3..=5);
    let seller_node = rng.within(1..=nodes);
    let buyer_node = rng.within(1..=nodes);
    let deadline = *rng.pick(&DEADLINES);

    let mut kinds = [
        "partition",
        "kill",
        "pause",
        "power-cut",
        "isolate-leader",
        "one-way",
    ];
    rng.shuffle(&mut kinds);
    let drawn = match rng.index(4) {
        0 => "true".to_owned(),
        count => format!("{:?}", &kinds[..count]),
    };

    let text = format!(
        "nodes = {nodes}\nduration = '5s'\ndrawn = {drawn}\nexpect = ['{deadline}']
        meter = [{{ name = 'pv', node = {seller_node}, wh = -900 }}, {{ name = 'ann', node = {buyer_node}, wh = 500 }}]
        ppa = [{{ seller = 'pv', buyer = 'ann', energy = '1kWh', price = '20ct' }}]"
    );
    (text, deadline)
}

fn run(folder: &Folder, text: &str, options: &str) -> Value {
    folder.write("s.toml", text);
    let output = simulator(folder, &format!("scenario s.toml --json{options}"));
    let errors = String::from_utf8_lossy(&output.stderr);
    serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{errors}\n{text}"))
}

fn misses(result: &Value, deadline: &str) -> bool {
    let verdict = &result["expectations"][1];
    verdict["what"] == deadline && verdict["status"] == "violated"
}

/// Returns whether the seed's scenario missed its deadline, and so was shrunk.
fn check(seed: u64) -> bool {
    let folder = Folder::with(&[]);
    let (text, deadline) = draw(seed);
    let option = format!(" --seed {seed}");
    if !misses(&run(&folder, &text, &option), deadline) {
        return false;
    }

    let output = simulator(&folder, &format!("shrink s.toml --out small.toml{option}"));
    let progress = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{progress}");
    let small = folder.read("small.toml");
    let context = format!("seed {seed}:\n{text}\n{progress}\n{small}");
    assert!(
        !small.contains("drawn") && progress.omits(phrase!("stopped by")),
        "{context}"
    );
    assert!(misses(&run(&folder, &small, ""), deadline), "{context}");

    // The first part has all other keys.
    let parts = Vec::from_iter(small.split(FAULT_HEADER));
    assert!(parts.len() > 1, "{context}");
    for position in 1..parts.len() {
        let mut rest = parts.clone();
        let removed = rest.remove(position);
        let result = run(&folder, &rest.join(FAULT_HEADER), "");

        // If the remaining faults all follow the last seal, nothing is left to wait for, which is no pass either.
        let is_unchecked = result["expectations"][0]["status"] == "met"
            && result["expectations"][1]["status"] == "not checked";
        assert!(
            result["ok"] == true || is_unchecked,
            "without\n{removed}\n{}\n{context}",
            result["verdict"]
        );
    }
    true
}

fn check_first(count: usize, seeds: Range<u64>) {
    let mut shrunk = 0;
    for seed in seeds {
        shrunk += usize::from(check(seed));
        if shrunk == count {
            return;
        }
    }
    panic!("only {shrunk} scenarios missed their deadline");
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_shrunk_file_misses_the_same_deadline_and_needs_each_fault() {
    check_first(1, 0..10);
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn twenty_shrunk_files_miss_the_same_deadline_and_need_each_fault() {
    check_first(20, 10..200);
}
