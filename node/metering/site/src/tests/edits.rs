//! Edits of the meters' sources and names between two runs.

use super::*;
use crate::{Edit, Source};

fn source(topic: &str) -> Source {
    Source {
        topic: topic.to_owned(),
        path: None,
        unit: "Wh".to_owned(),
    }
}

/// Restarts with these meters and sources. The device on topic `a` counts 450 Wh in each of the epochs, and
/// any other 200 Wh.
fn run(rig: &mut Rig, meters: &[(&str, Source)], epochs: std::ops::RangeInclusive<i64>) -> Vec<Edit> {
    rig.restart();
    let mut define = |(meter, source): &(&str, Source)| {
        let definition = Definition {
            meter: (*meter).to_owned(),
            ..rig.site.definition(0).clone()
        };
        (rig.site.define(&definition), source.clone())
    };
    let sources: Vec<_> = meters.iter().map(&mut define).collect();
    let edits = rig.site.set_sources(&sources, LATER);
    for epoch in epochs {
        for (register, source) in &sources {
            let wh = if source.topic == "a" {
                15_000 + 450 * epoch
            } else {
                14_000 + 200 * epoch
            };
            rig.site
                .record(*register, wh, When::At(START + epoch * EPOCH), LATER);
        }
    }
    rig.save();
    edits.into_iter().map(|(_, edit)| edit).collect()
}

fn sum_of_all(rig: &mut Rig) -> i64 {
    rig.restart();
    rig.site.due(LATER, true).iter().map(|due| due.total.drawn).sum()
}

#[test]
fn swapped_topics_start_new_baselines() {
    let mut rig = Rig::new();
    assert_eq!(
        run(&mut rig, &[("m", source("b")), ("n", source("a"))], 0..=5),
        []
    );
    let edits = run(&mut rig, &[("m", source("a")), ("n", source("b"))], 8..=12);
    assert_eq!(edits, [Edit::Changed(source("b")), Edit::Changed(source("a"))]);
    assert_eq!(sum_of_all(&mut rig), 9 * 650);
}

#[test]
fn each_part_of_a_source_counts_and_an_unchanged_one_fills_the_pause() {
    let path = Source {
        path: Some("total".to_owned()),
        ..source("a")
    };
    let unit = Source {
        unit: "kWh".to_owned(),
        ..source("a")
    };
    for (later, epochs) in [(source("a"), 12), (path, 9), (unit, 9)] {
        let mut rig = Rig::new();
        run(&mut rig, &[("m", source("a"))], 0..=5);
        // A meter that nobody reads for a while isn't billed twice.
        run(&mut rig, &[], 0..=0);
        run(&mut rig, &[("m", later)], 8..=12);
        assert_eq!(sum_of_all(&mut rig), epochs * 450);
    }
}

#[test]
fn a_meter_that_is_renamed_and_renamed_back_bills_no_epoch_twice() {
    let mut rig = Rig::new();
    run(&mut rig, &[("m", source("a"))], 0..=3);
    // The broker repeats messages that the earlier name has counted.
    assert_eq!(run(&mut rig, &[("n", source("a"))], 1..=9), [Edit::TakenFrom(0)]);
    assert_eq!(run(&mut rig, &[("m", source("a"))], 5..=14), [Edit::Resumed]);
    assert_eq!(sum_of_all(&mut rig), 14 * 450);
    assert_eq!(Vec::from_iter(rig.site.topics()), ["a"]);
}
