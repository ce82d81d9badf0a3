//! Reads steps from their text, and compares the faults or the error.

use phrases::{Says as _, phrase};

use super::*;
use crate::faults::syntax::steps;
use crate::faults::{FileKind, Loss, Partition, Plan};

fn step(text: &str) -> Result<Vec<(u64, Step)>, String> {
    let step = toml::from_str::<WrittenStep>(text).map_err(|e| e.to_string())?;
    Ok(steps(&step.read(5, &(6..=20).collect())?))
}

#[test]
fn every_generated_fault_round_trips() {
    let mut kinds = BTreeSet::new();
    for seed in 0..300 {
        let drawn = Plan::draw_with_operations(seed, 5, 30_000).steps;
        // Only a seed's last phase has these steps.
        let last = [
            Step::End(Ending::Smooth),
            Step::Inject(Fault::TunnelMtu {
                side: [1, 2].into(),
                bytes: 600,
            }),
        ];
        for (at, fault) in drawn.into_iter().chain(last.map(|fault| (30_000, fault))) {
            kinds.insert(fault.name());
            let text = fault.to_toml(at);
            assert_eq!(step(&text), Ok(vec![(at, fault)]), "{text}");
        }
    }
    assert_eq!(
        kinds,
        crate::faults::syntax::generated_names().collect(),
        "`generated_names` must leave out exactly the faults that no seed draws"
    );
}

#[test]
fn every_fault_on_a_node_can_name_the_leader_and_round_trips() {
    let mut refused = BTreeSet::new();
    for seed in 0..100 {
        for (at, fault) in Plan::draw_with_operations(seed, 5, 30_000).steps {
            let Some(&node) = fault.nodes().first() else {
                continue;
            };
            let lasts = fault.undone_by().map_or("", |_| "for = '2s'");
            let mut text = fault.to_toml(at) + lasts;
            for field in ["node = ", "from = ", "nodes = ["] {
                text = text.replace(&format!("{field}{node}"), &format!("{field}'leader'"));
            }
            match step(&text).as_deref() {
                Ok(
                    [
                        (
                            _,
                            read @ Step::OnLeader {
                                step: inner,
                                lasts_ms,
                            },
                        ),
                    ],
                ) => {
                    assert_eq!(inner.with_leader(node).as_ref(), Some(&fault), "{text}");
                    assert_eq!(*lasts_ms, fault.undone_by().map(|_| 2_000), "{text}");
                    assert_eq!(step(&read.to_toml(at)), Ok(vec![(at, read.clone())]));
                }
                Ok(other) => panic!("{text} gives {other:?}"),
                Err(_) => drop(refused.insert(fault.name())),
            }
        }
    }
    let no_faults =
        "current-build free-disk good-link heal join promote quick-disk quick-node start transfer";
    assert!(refused.is_subset(&no_faults.split(' ').collect()), "{refused:?}");
    let cut = Partition::Cut {
        node: Target::Leader,
        other: Target::Node(2),
    };
    assert_eq!(Step::from(cut).with_leader(2), None);
}

#[test]
fn the_words_of_break_are_translated_or_name_the_nearest_fault() {
    let read = |fields: &str| {
        let step: WrittenStep = toml::from_str(&format!("at = '1s'\nnode = 2\ndo = {fields}")).unwrap();
        let timed = step.read(3, &BTreeSet::new())?;
        Ok::<_, String>(Vec::from_iter(timed.into_iter().map(|timed| timed.step)))
    };

    for (fields, faults) in [
        ("'cut'", vec![Step::from(Partition::around(2))]),
        ("'end-cut'", vec![Fault::from(Partition::around(2)).ends()]),
        (
            "'cut'\nother = 1",
            vec![Step::from(Partition::Cut { node: 2, other: 1 })],
        ),
        (
            "'deaf'",
            vec![
                Step::from(Partition::OneWay { from: 1, to: 2 }),
                Step::from(Partition::OneWay { from: 3, to: 2 }),
            ],
        ),
        (
            "'deaf'\nother = 3",
            vec![Step::from(Partition::OneWay { from: 3, to: 2 })],
        ),
        (
            "'mute'\nfor = '1s'",
            vec![
                Step::from(Partition::OneWay { from: 2, to: 1 }),
                Step::from(Partition::OneWay { from: 2, to: 3 }),
            ],
        ),
        (
            "'slow'",
            vec![Step::Inject(Fault::LateDisk {
                node: 2,
                sync_ms: 200,
            })],
        ),
        ("'wrong'", vec![Step::Inject(Fault::Wrong { node: 2 })]),
    ] {
        assert_eq!(read(fields), Ok(faults), "{fields}");
    }
    for (fields, advice) in [
        ("'stop'", "`restart`"),
        ("'delay'", "`round-trip`"),
        ("'lose'", "`lose-connections`"),
        ("'mend'", "`heal`"),
        ("'wrong'\nfor = '1s'", phrase!("takes no `for`")),
        ("'slow'\nby = '1s'", phrase!("has no `by`")),
    ] {
        assert!(read(fields).unwrap_err().says(advice), "{fields}");
    }
}

#[test]
fn a_crash_can_be_aimed_at_a_kind_of_file() {
    let fault = Step::Inject(Fault::CrashAtFileKind {
        node: 3,
        file: FileKind::Snapshot,
    });
    let text = "at = \"1s\"\ndo = \"crash-at-file\"\nnode = 3\nfile = \"snapshot\"\n";
    assert_eq!(fault.to_toml(1_000), text);
    assert_eq!(step(text), Ok(vec![(1_000, fault)]));
}

#[test]
fn a_line_is_set_for_all_nodes_unless_some_are_named() {
    for (name, by) in [
        ("round-trip", "300ms"),
        ("packet-loss", "1%"),
        ("bandwidth", "2Mbit/s"),
    ] {
        let text = format!("at = '1s'\ndo = '{name}'\nby = '{by}'\n");
        assert_eq!(step(&text).unwrap().len(), 20);
        let one = step(&format!("{text}node = 2\nfor = '1s'")).unwrap();
        assert!(matches!(
            one[..],
            [
                (
                    1_000,
                    Step::Inject(Fault::Line {
                        node: 2,
                        value: 1..,
                        ..
                    })
                ),
                (2_000, Step::End(Ending::RestoreLine { node: 2, .. }))
            ]
        ));
        for (at, fault) in one {
            assert_eq!(step(&fault.to_toml(at)), Ok(vec![(at, fault)]));
        }
    }
}

#[test]
fn a_step_with_several_nodes_and_a_duration_is_undone_for_each() {
    let cut = step("at = \"2s\"\ndo = \"power-cut\"\nnodes = [1, 3]\nfor = \"500ms\"").unwrap();
    let crash = |node| Step::Inject(Fault::power_cut(node, Loss::Everything));
    assert_eq!(
        cut,
        [
            (2_000, crash(1)),
            (2_000, crash(3)),
            (2_500, Step::End(Ending::Start { node: 1 })),
            (2_500, Step::End(Ending::Start { node: 3 }))
        ]
    );
}

#[test]
fn overlapping_faults_are_undone_when_the_last_one_ends() {
    let lasting = |at_ms, step, until_ms| TimedStep {
        at_ms,
        step,
        until_ms: Some(until_ms),
    };
    let kill = |node| Step::Inject(Fault::crash(node, None));
    let kills = [lasting(2_000, kill(3), 8_000), lasting(3_000, kill(3), 5_000)];
    let starts = |timed: &[TimedStep]| {
        let steps = steps(timed).into_iter();
        let starts = steps.filter(|(_, fault)| matches!(fault, Step::End(Ending::Start { .. })));
        starts.map(|(at, _)| at).collect::<Vec<_>>()
    };
    assert_eq!(starts(&kills), [8_000]);
    let others = [lasting(2_000, kill(3), 4_000), lasting(4_001, kill(3), 5_000)];
    assert_eq!(starts(&others), [4_000, 5_000]);

    let cut = Step::from(Partition::OneWay { from: 1, to: 2 });
    let ring = Step::from(Partition::Ring);
    let cuts = [lasting(1, cut.clone(), 9), lasting(2, ring.clone(), 5)];
    let ends = |cut: &Step| cut.undone_by().unwrap();
    let expected = [
        (1, cut.clone()),
        (2, ring.clone()),
        (5, ends(&ring)),
        (9, ends(&cut)),
    ];
    assert_eq!(steps(&cuts), expected);
    let text = ends(&cut).to_toml(9);
    assert_eq!(step(&text), Ok(vec![(9, ends(&cut))]), "{text}");
}

#[test]
fn a_partition_must_leave_a_founder_or_a_joiner_on_the_other_side() {
    let step: WrittenStep = toml::from_str("at = '2s'\ndo = 'partition'\nnodes = [1, 2, 3]").unwrap();
    for (founders, joiners) in [(3, vec![4]), (2, vec![3, 4]), (4, vec![])] {
        let faults = step.read(founders, &BTreeSet::from_iter(joiners)).unwrap();
        assert_eq!(
            faults[0].step,
            Step::from(Partition::Split {
                side: [1, 2, 3].into()
            })
        );
    }
    for (founders, joiners) in [(3, vec![]), (2, vec![3])] {
        let error = step.read(founders, &BTreeSet::from_iter(joiners)).unwrap_err();
        assert!(error.says(phrase!("has all nodes")), "{error}");
    }
}

#[test]
fn errors_name_the_mistake_and_the_expected_input() {
    for (text, message) in [
        (
            "at = \"2s\"\ndo = \"partitoin\"",
            phrase!("did you mean `partition`?"),
        ),
        ("at = \"2\"\ndo = \"ring\"", phrase!("`at`: invalid duration `2`")),
        (
            "at = 2\ndo = \"ring\"",
            phrase!("expected a duration such as \"5s\""),
        ),
        (
            "at = \"2s\"\ndo = \"end-kill\"\nnode = 1",
            phrase!("`kill` is not a partition"),
        ),
        ("at = \"1.0005s\"\ndo = \"ring\"", phrase!("invalid duration")),
        (
            "at = \"2s\"\ndo = \"kill\"\nnode = 26",
            phrase!("`node` is 26; expected a node from 1 to 5"),
        ),
        (
            "at = \"2s\"\ndo = \"join\"\nnode = 2",
            phrase!("`node` is 2; expected an unused node id, 6 to 20"),
        ),
        (
            "at = \"2s\"\ndo = \"kill\"",
            phrase!("`kill` needs either `node`"),
        ),
        (
            "at = \"2s\"\ndo = \"kill\"\nnode = 1\nfrom = 2",
            phrase!("`kill` has no `from`; it takes node or nodes"),
        ),
        (
            "at = \"2s\"\ndo = \"one-way\"\nfrom = 2\nto = 2",
            phrase!("`from` and `to` are both 2"),
        ),
        (
            "at = \"2s\"\ndo = \"crash\"\nnode = 1\nloses = \"all\"",
            phrase!("expected `everything`, `some` or `nothing`"),
        ),
        (
            "at = \"2s\"\ndo = \"rot\"\nnode = 1\nfor = \"1s\"",
            phrase!("takes no `for`"),
        ),
        (
            "at = \"2s\"\ndo = \"damage-archive\"",
            phrase!("`damage-archive` needs either `node`"),
        ),
        (
            "at = \"2s\"\ndo = \"pause\"\nnode = 1",
            phrase!("`pause` needs `for`"),
        ),
        (
            "at = \"2s\"\ndo = \"blink-leader\"",
            phrase!("`blink-leader` needs `for`"),
        ),
        (
            "at = \"2s\"\ndo = \"slow-disk\"\nnode = 1\nby = \"11s\"",
            phrase!("`by` is `11s`; expected 1ms to 10s"),
        ),
        (
            "at = \"2s\"\ndo = \"slow-disk\"\nnode = 1\nby = \"-1s\"",
            phrase!("`by`: invalid duration `-1s`"),
        ),
        (
            "at = \"2s\"\ndo = \"stall-followers\"",
            phrase!("`stall-followers` needs `for`"),
        ),
        (
            "at = \"2s\"\ndo = \"clock-jump\"\nnode = 1",
            phrase!("`clock-jump` needs `by`"),
        ),
        (
            "at = '2s'\ndo = 'kill'\nnode = 'boss'",
            phrase!("expected a node id or \"leader\""),
        ),
        (
            "at = '2s'\ndo = 'start'\nnode = 'leader'",
            phrase!("give that fault a `for`"),
        ),
        (
            "at = '2s'\ndo = 'join'\nnode = 'leader'",
            phrase!("no effect on the leader"),
        ),
        (
            "at = '2s'\ndo = 'crash-at-file'\nnode = 1\nfile = 'x'",
            phrase!("`file` is `x`; expected `log`"),
        ),
        (
            "at = '2s'\ndo = 'tunnel-mtu'\nby = '400 bytes'",
            phrase!("needs `nodes`"),
        ),
        ("at = '2s'\ndo = 'tunnel-mtu'\nnodes = [1]", phrase!("needs `by`")),
        (
            "at = '2s'\ndo = 'tunnel-mtu'\nnodes = [1]\nby = '400'",
            phrase!("`by` is `400`; expected a size"),
        ),
        (
            "at = '2s'\ndo = 'tunnel-mtu'\nnodes = [1]\nby = 'unlimited'",
            phrase!("To end the fault"),
        ),
        (
            "at = \"2s\"\ndo = \"ring\"\nsize = 1",
            phrase!("unknown field `size`"),
        ),
    ] {
        let error = step(text).unwrap_err();
        assert!(error.says(message), "{text}\n{error}");
    }
}
