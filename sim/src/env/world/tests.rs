use std::rc::Rc;

use bytes::Bytes;
use futures::FutureExt as _;
use raft::Disk as _;

use super::*;
use crate::env::host::Machine;
use crate::faults::LEADER;

/// Creates three machines whose processes each write five bytes without syncing them.
fn world(steps: Vec<(u64, Fault)>) -> World {
    let writes = |machine: Machine| {
        async move {
            let file = machine.disk.open("f", true).await.map_err(|e| e.to_string())?;
            let written = file.write_at(0, Bytes::from_static(b"bytes")).await;
            written.map_err(|e| e.to_string())?;
            std::future::pending().await
        }
        .boxed_local()
    };
    let world = World::new(Setup {
        seed: 1,
        nodes: 3,
        node: Rc::new(writes),
        clients: None,
        leader: Rc::new(|| Some(1)),
        leader_of_change: Rc::new(|| None),
        new_key: Rc::new(|_| {}),
        plan: Plan {
            steps,
            quiet_from_ms: 1_000,
        },
        rough: false,
    });
    world.expect("a runtime")
}

fn run_until(world: &mut World, ms: u64) {
    while world.now_ms() < ms {
        world.step().expect("a runtime");
    }
}

#[test]
fn a_power_cut_loses_the_unsynced_writes_of_a_killed_process() {
    let crash = |loss| Fault::Crash {
        node: 1,
        silent: false,
        loss,
    };
    let mut world = world(vec![(100, crash(None)), (200, crash(Some(Loss::Everything)))]);
    let kept = |world: &World| -> u64 { world.nodes()[0].disk().files().iter().map(|(_, len)| len).sum() };
    run_until(&mut world, 150);
    assert_eq!((world.nodes()[0].is_running(), kept(&world)), (false, 5));
    run_until(&mut world, 250);
    assert_eq!(kept(&world), 0);
}

#[test]
fn overlapping_cuts_end_independently() {
    let (partition, one_way) = (Fault::Partition([1].into()), Fault::OneWay(1, 2));
    let other = Fault::OneWay(2, 3);
    let mut world = world(vec![
        (10, partition.clone()),
        (20, one_way.clone()),
        (20, other.clone()),
        (30, one_way.ends()),
        (40, other.ends()),
        (50, partition.ends()),
    ]);
    let mut cuts = Vec::new();
    for ms in [25, 35, 45, 55] {
        run_until(&mut world, ms);
        cuts.push(world.net().cuts().len());
    }
    assert_eq!(cuts, [5, 5, 4, 0], "the partition also cuts the link from 1 to 2");
}

#[test]
fn a_leader_returns_when_the_last_of_its_overlapping_faults_ends() {
    let on_leader = |ms| Fault::OnLeader(Box::new(Fault::SlowNode(LEADER, true)), Some(ms));
    let [slow, quick] = [true, false].map(|slow| Fault::SlowNode(1, slow));
    for steps in [
        vec![(10, slow.clone()), (20, on_leader(10)), (50, quick.clone())],
        vec![(10, on_leader(40)), (20, slow), (30, quick.clone())],
        vec![(10, on_leader(40)), (20, on_leader(10))],
        // An explicit ending step takes effect at once.
        vec![(10, on_leader(90)), (50, quick)],
    ] {
        let mut world = world(steps.clone());
        let is_slow = [49, 50].map(|ms| {
            run_until(&mut world, ms);
            world.slow.contains(&1)
        });
        assert_eq!(is_slow, [true, false], "{steps:?}");
    }
}
