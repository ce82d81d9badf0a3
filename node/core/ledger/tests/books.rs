//! An epoch's result depends only on its values and terms: not on names, arrival order or intermediate seals.

use crate::common::{Cluster, script};
use ledger::invariant::InvariantChecker;
use ledger::model::statement::{Kind, MeterSide};
use ledger::{Body, Ledger, Outcome, Statement};
use loggen::Rng;
use std::collections::{BTreeMap, VecDeque};

const EPOCHS: u64 = 4;

/// Script lines grouped by subject. Within a subject later lines override earlier ones, so their order is
/// kept.
struct Community {
    assets: u64,
    /// The contracts, always added in this order because their age matters.
    contracts: Vec<String>,
    /// The rules, values and contract changes. Contract changes are applied only after all contracts are
    /// added.
    things: Vec<(bool, VecDeque<String>)>,
}

/// Generates a random community as script lines; assets are `@0`, `@1`, …
fn community(rng: &mut Rng) -> Community {
    let assets = 2 + rng.below(8);
    let since = |rng: &mut Rng| if rng.chance(60) { 0 } else { rng.below(EPOCHS) };
    let mut things = Vec::new();
    for asset in 0..assets - 1 {
        // Upstreams have higher numbers, so the rules form no cycle in whatever order they are applied.
        let up = |rng: &mut Rng| asset + 1 + rng.below(assets - asset - 1);
        let mut rules = VecDeque::new();
        for _ in 0..=rng.below(3) {
            let rule = match rng.below(4) {
                0 => format!("from=@{}", up(rng)),
                1 => format!("to=@{}", up(rng)),
                2 => format!("from=@{} to=@{}", up(rng), up(rng)),
                _ => {
                    let both = up(rng);
                    format!("from=@{both} to=@{both}")
                }
            };
            rules.push_back(format!("rule @{asset} {rule} since={}", since(rng)));
        }
        things.push((false, rules));
    }
    for asset in 0..assets {
        for epoch in 0..EPOCHS {
            for label in ["day", "night"] {
                let mut totals = VecDeque::new();
                // Send some wrong totals first, which the final one replaces.
                for _ in 0..rng.below(3) {
                    let (drawn, co2) = (rng.below(300), rng.below(200));
                    let sign = rng.pick(&["", "-"]);
                    totals.push_back(format!(
                        "total @{asset} {epoch} {sign}{drawn} co2={co2} label={label}"
                    ));
                }
                things.push((false, totals));
            }
        }
    }
    let mut contracts = Vec::new();
    for number in 0..rng.below(7) {
        let (owner, other) = (rng.below(assets), rng.below(assets - 1));
        let partner = (owner + 1 + other) % assets;
        let delivery = rng.pick(&[
            "matched",
            "as_available",
            "firm",
            "shared",
            "shared share=333333",
            "shared share=500000",
        ]);
        let (arrow, energy, minimum) = (
            rng.pick(&["->", "<-"]),
            20 + rng.below(300),
            rng.pick(&[0, 0, 30]),
        );
        let (from, until) = (since(rng), EPOCHS - rng.below(2));
        let (price, priority) = (rng.below(3) * 1_234, rng.below(3));
        contracts.push(format!(
            "contract k{number} @{owner}{arrow}@{partner} {energy} {delivery} min={minimum} from={from} until={until} price={price} prio={priority}"
        ));
        let mut changes = VecDeque::new();
        for _ in 0..rng.below(3) {
            let change = rng.pick(&["suspend", "activate", "cancel"]);
            changes.push_back(format!("{change} k{number} since={}", since(rng)));
        }
        if rng.chance(20) {
            changes.push_back(format!("order @{owner} k{number} since={}", since(rng)));
        }
        things.push((true, changes));
    }
    Community {
        assets,
        contracts,
        things,
    }
}

/// The final amounts of both sides for each line, independent of asset names.
type Lines = BTreeMap<(String, u64, String, String, String), (i128, i128, i128)>;

fn add(lines: &mut Lines, names: &[String], statement: &Statement) {
    let place = |id: &str| names.iter().position(|name| name == id);
    let plain = |id: &str| place(id).map_or_else(|| "root".to_owned(), |place| format!("@{place}"));
    let (from, to) = (plain(statement.from.as_str()), plain(statement.to.as_str()));
    let about = match &statement.kind {
        Kind::Metered { label, .. } => {
            format!("{} {label}", plain(statement.meter().expect("a meter").as_str()))
        }
        Kind::Closing { by, net } => {
            format!("{} net={net}", if *by == MeterSide::From { &from } else { &to })
        }
        Kind::Contract { contract, .. } | Kind::Counter { contract } => contract.to_string(),
        Kind::Market { .. } => plain(statement.member().expect("a member").as_str()),
        Kind::Residual => panic!("rules 2 have none: {statement:?}"),
    };
    let sign = if statement.back { -1 } else { 1 };
    let (from, to) = if statement.back { (to, from) } else { (from, to) };
    let key = (
        statement.kind_name().to_string(),
        statement.epoch.get(),
        from,
        to,
        about,
    );
    let sums = lines.entry(key.clone()).or_default();
    sums.0 += sign * statement.energy.wide();
    sums.1 += sign * statement.co2eq.wide();
    sums.2 += statement.value().unwrap_or_default().wide();
    if *sums == (0, 0, 0) {
        lines.remove(&key);
    }
}

/// Merges each run of consecutive values into one batch.
fn batches(lines: Vec<String>) -> Vec<String> {
    let mut batches: Vec<String> = Vec::new();
    for line in lines {
        match (batches.last_mut(), line.strip_prefix("total")) {
            (Some(last), Some(value)) if last.starts_with("total") => {
                last.push(',');
                last.push_str(value);
            }
            _ => batches.push(line),
        }
    }
    batches
}

/// A community's script lines in another order, with seals in between.
fn shuffled(community: &Community, rng: &mut Rng) -> Vec<String> {
    let mut contracts: VecDeque<String> = community.contracts.iter().cloned().collect();
    let mut things = community.things.clone();
    let mut lines = Vec::new();
    loop {
        let ready = |later: bool| !later || contracts.is_empty();
        let open: Vec<usize> = (0..things.len())
            .filter(|thing| ready(things[*thing].0) && !things[*thing].1.is_empty())
            .collect();
        if open.is_empty() && contracts.is_empty() {
            return lines;
        }
        let add_contract = !contracts.is_empty() && (open.is_empty() || rng.chance(15));
        lines.extend(match add_contract {
            true => contracts.pop_front(),
            false => things[rng.pick(&open)].1.pop_front(),
        });
        if rng.chance(12) {
            let (asset, epoch) = (rng.below(community.assets), rng.below(EPOCHS));
            lines.push(match rng.below(6) {
                0 => format!("seal @{asset} {epoch}"),
                1 => format!("correct @{asset} {epoch}"),
                2 => format!("epoch {epoch} under=@{asset}"),
                3 => RESTART.to_owned(),
                _ => format!("epoch {epoch}"),
            });
        }
    }
}

/// The script line that restarts the ledger from a snapshot.
const RESTART: &str = "restart";

/// Plays a community: as it is written, or in another order with seals in between.
fn play(community: &Community, names: &[String], rng: Option<&mut Rng>) -> (Lines, String) {
    let mut cluster = Cluster::newest();
    let (mut said, mut witness) = (String::new(), InvariantChecker::new());
    let mut act = |cluster: &mut Cluster, line: &str| {
        let line = names
            .iter()
            .enumerate()
            .rev()
            .fold(line.to_owned(), |line, (place, name)| {
                line.replace(&format!("@{place}"), name)
            });
        said += &line;
        said.push('\n');
        let envelopes = vec![cluster.envelope(script::parse(&line).expect("an action"))];
        let mut applied = cluster.apply(Body::Envelopes { envelopes });
        if let Err(violation) = witness.observe(&cluster.ledger, &applied) {
            panic!("{violation}\n{said}");
        }
        applied.answers.pop().expect("an answer").outcome
    };
    let lines = match rng {
        Some(rng) => shuffled(community, rng),
        None => {
            let things = community.things.iter().flat_map(|(_, words)| words);
            community.contracts.iter().chain(things).cloned().collect()
        }
    };
    for line in batches(lines) {
        if line == RESTART {
            cluster.ledger = Ledger::restore(&cluster.ledger.snapshot()).expect("its own snapshot");
        } else {
            act(&mut cluster, &line);
        }
    }
    for epoch in 0..EPOCHS {
        act(&mut cluster, &format!("epoch {epoch}"));
        let again = act(&mut cluster, &format!("epoch {epoch}"));
        assert!(
            matches!(&again, Outcome::EpochSealed { seals, held, .. } if seals.is_empty() && held.is_empty()),
            "sealed twice: {again:?}\n{said}"
        );
    }
    let mut lines = Lines::new();
    for statement in &cluster.booked {
        add(&mut lines, names, statement);
    }
    (lines, said)
}

fn names(assets: u64, rng: Option<&mut Rng>) -> Vec<String> {
    let mut names: Vec<String> = (0..assets).map(|asset| format!("n{asset}")).collect();
    if let Some(rng) = rng {
        for place in 1..names.len() {
            let other = usize::try_from(rng.below(place as u64 + 1)).expect("small");
            names.swap(place, other);
        }
    }
    names
}

fn check(seeds: std::ops::Range<u64>) {
    for seed in seeds {
        let mut rng = Rng(seed);
        let community = community(&mut rng);
        let plain = names(community.assets, None);
        let (lines, said) = play(&community, &plain, None);
        let renamed = names(community.assets, Some(&mut rng));
        let (others, other) = play(&community, &renamed, None);
        assert_eq!(lines, others, "seed {seed}: names decide\n{said}\n\n{other}");
        let (others, other) = play(&community, &renamed, Some(&mut rng));
        assert_eq!(lines, others, "seed {seed}: the order decides\n{said}\n\n{other}");
    }
}

#[test]
fn final_balances_do_not_depend_on_names_arrival_order_or_earlier_seals() {
    check(0..test_size::quick_or_full(25, 500));
}
