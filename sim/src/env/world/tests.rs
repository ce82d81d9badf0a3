use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt as _;
use raft::{Disk as _, Network as _};

use super::*;
use crate::env::host::Machine;
use crate::faults::{Ending, Order, Partition, Target, syntax};

/// Creates three machines whose processes each write five bytes without syncing them.
fn world(steps: Vec<(u64, Step)>) -> World {
    let writes = |machine: Machine| {
        async move {
            let file = machine.disk.open("f", true).await.map_err(|e| e.to_string())?;
            let written = file.write_at(0, Bytes::from_static(b"bytes")).await;
            written.map_err(|e| e.to_string())?;
            std::future::pending().await
        }
        .boxed_local()
    };
    world_of(Rc::new(writes), steps)
}

fn world_of(node: Program, steps: Vec<(u64, Step)>) -> World {
    let world = World::new(Setup {
        seed: 1,
        nodes: 3,
        node,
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
    let crash = |loss| {
        Step::Inject(Fault::Crash {
            node: 1,
            silent: false,
            loss,
        })
    };
    let mut world = world(vec![(100, crash(None)), (200, crash(Some(Loss::Everything)))]);
    let kept = |world: &World| -> u64 { world.nodes()[0].disk().files().iter().map(|(_, len)| len).sum() };
    run_until(&mut world, 150);
    assert_eq!((world.nodes()[0].is_running(), kept(&world)), (false, 5));
    run_until(&mut world, 250);
    assert_eq!(kept(&world), 0);
}

#[test]
fn every_shape_of_partition_cuts_its_links_until_it_ends() {
    let nodes = [1, 2, 3, 4, 5, 6];
    let mut shapes = 0;
    for (name, step) in syntax::tests::examples() {
        let Step::Inject(Fault::Partition(partition)) = step else {
            continue;
        };
        let links = partition.links(&nodes).into_iter();
        let expected = BTreeSet::from_iter(links.map(|(from, to)| (ip(from), ip(to))));
        assert!(!expected.is_empty(), "`{name}` cuts nothing");

        let mut steps = Vec::from_iter((4..=6).map(|node| (1, Order::Join { node }.into())));
        steps.extend([(2, partition.clone().into()), (3, Fault::from(partition).ends())]);
        let mut world = world(steps);
        run_until(&mut world, 2);
        assert_eq!(world.net().cuts(), expected, "{name}");
        run_until(&mut world, 3);
        assert!(world.net().cuts().is_empty(), "{name}");
        shapes += 1;
    }
    assert!(shapes >= 6, "{shapes}");
}

#[test]
fn overlapping_cuts_end_independently() {
    let partition = Partition::around(1);
    let one_way = Partition::OneWay { from: 1, to: 2 };
    let other = Partition::OneWay { from: 2, to: 3 };
    let mut world = world(vec![
        (10, partition.clone().into()),
        (20, one_way.clone().into()),
        (20, other.clone().into()),
        (30, Fault::from(one_way).ends()),
        (40, Fault::from(other).ends()),
        (50, Fault::from(partition).ends()),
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
    let on_leader = |ms| Step::from(Fault::SlowNode { node: Target::Leader }).planned(Some(ms));
    let slow = Step::Inject(Fault::SlowNode { node: 1 });
    let quick = Step::End(Ending::QuickNode { node: 1 });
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

/// Node 1 sleeps for 130 ms in a spawned task, connects to node 2 and exits. The others listen.
fn dials_after_a_timer(
    machine: Machine,
) -> futures::future::LocalBoxFuture<'static, Result<(), causes::Message>> {
    Box::pin(async move {
        if machine.id != 1 {
            let _listener = machine.network.listen("0.0.0.0:1").await;
            return std::future::pending().await;
        }
        let timer = tokio::spawn(tokio::time::sleep(Duration::from_millis(130)));
        timer.await.map_err(|e| e.to_string())?;
        let stream = machine.network.dial(&format!("{}:1", ip(2))).await;
        stream.map(drop).map_err(|e| e.to_string().into())
    })
}

/// Returns the times at which node 1 works until it exits.
fn work_times(steps: Vec<(u64, Step)>) -> Vec<u64> {
    let mut world = world_of(Rc::new(dials_after_a_timer), steps);
    let mut times = Vec::new();
    while world.nodes()[0].is_running() && world.now_ms() < 1_000 {
        world.step().expect("a runtime");
        times.extend(world.nodes()[0].has_worked().then(|| world.now_ms()));
    }
    assert_eq!(world.nodes()[0].exited(), Some(&Ok(())));
    times
}

#[test]
fn a_host_works_only_when_a_timer_or_a_packet_is_due() {
    assert_eq!(work_times(Vec::new()), [1, 131, 133]);
    let paused = vec![(
        100,
        Step::Inject(Fault::Pause {
            node: 1,
            lasts_ms: 50,
        }),
    )];
    assert_eq!(work_times(paused), [1, 150, 152]);
}

#[test]
fn a_process_whose_task_never_waits_is_terminated() {
    let spins = |machine: Machine| {
        async move {
            if machine.id == 1 {
                tokio::spawn(std::future::poll_fn(|cx| {
                    cx.waker().wake_by_ref();
                    std::task::Poll::<()>::Pending
                }));
            }
            std::future::pending().await
        }
        .boxed_local()
    };
    let mut world = world_of(Rc::new(spins), Vec::new());
    run_until(&mut world, 2);
    let stops = Vec::from_iter(world.stops().iter().map(|stop| (stop.node, stop.livelocked)));
    assert_eq!(stops, [(1, true)]);
}
