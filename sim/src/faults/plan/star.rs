//! Generates the plan of a star: one server, whose crashes are the main faults, and homes that only dial out.
//!
//! It replaces a seed's usual plan, because each heal of that plan would also end the star.

use super::Plan;
use super::class::Bounds;
use crate::faults::{Ending, Fault, Order, Partition};
use crate::support::rng::{PerMillion, Rng};

/// With fewer nodes, a home can be elected, and the usual plans cover that.
const MIN_NODES: u64 = 4;
/// The share of the seeds with enough nodes that are stars.
const STARS: PerMillion = PerMillion::percent(10);
/// The mean time between two faults of the server.
const INTERVAL_MS: u64 = 5_000;
/// The share of the stars whose voters change.
const CHANGES: PerMillion = PerMillion::percent(60);

/// The plan of this seed, if it is a star.
pub(crate) fn draw(seed: u64, nodes: u64, end_ms: u64) -> Option<Plan> {
    let rng = &mut Rng::fork(seed, "faults of class star");
    if nodes < MIN_NODES || !rng.chance(STARS) {
        return None;
    }

    let bounds = Bounds::new(nodes, end_ms);
    let server = bounds.draw_node(rng);
    let homes = Vec::from_iter((1..=nodes).filter(|node| *node != server));
    let mut plan = Plan {
        steps: Vec::new(),
        quiet_from_ms: end_ms,
    };

    // The homes refuse only their peers, because clients that wait for a home would hardly write.
    for &home in &homes {
        for peer in (1..=nodes).filter(|peer| *peer != home) {
            refuse(&mut plan, peer, home);
        }
    }

    // Each fault ends before the last millisecond, so that all voters are healthy in a steady phase.
    let draw_end = |rng: &mut Rng, at: u64| (at + rng.within(1..=3_000)).min(bounds.last_ms);

    // Homes that start well before their server found the cluster without it.
    if rng.chance(PerMillion::percent(25)) {
        let restarted = draw_end(rng, bounds.start_ms);
        plan.add_crash(rng, server, 1, restarted);
    }

    // A slow disk gives the homes more time to get ahead.
    if rng.chance(PerMillion::percent(50)) {
        plan.add(bounds.start_ms, Fault::SlowDisk { node: server });
        plan.add(bounds.last_ms, Ending::QuickDisk { node: server });
    }

    for _ in 0..=end_ms / INTERVAL_MS {
        let at = bounds.draw_time(rng);
        if rng.chance(PerMillion::percent(30)) {
            plan.add(at, Fault::FailSync { node: server });
        } else {
            let restarted = draw_end(rng, at);
            plan.add_crash(rng, server, at, restarted);
        }
    }

    let home = *rng.pick(&homes);
    let at = bounds.draw_time(rng);
    let restarted = draw_end(rng, at);
    plan.add_crash(rng, home, at, restarted);

    let partition = Partition::around(*rng.pick(&homes));
    let at = bounds.draw_time(rng);
    plan.add(at, partition.clone());
    plan.add(draw_end(rng, at), Fault::from(partition).ends());

    let rng = &mut Rng::fork(seed, "operations of class star");
    if rng.chance(CHANGES) {
        change_voters(&mut plan, rng, bounds, server, &homes);
    }

    plan.finish(nodes);
    Some(plan)
}

/// Makes one node refuse the connections from another for the whole run.
fn refuse(plan: &mut Plan, from: u64, to: u64) {
    plan.add(0, Fault::Refuse { from, to });
}

/// Adds or removes a home, or removes the server, with or without a replacement. The leader must refuse what
/// would leave nobody to lead.
fn change_voters(plan: &mut Plan, rng: &mut Rng, bounds: Bounds, server: u64, homes: &[u64]) {
    let joiner = bounds.nodes + 1;
    let first_at = bounds.draw_time(rng);
    let mut at = first_at;
    let mut next_time = |rng: &mut Rng| {
        at = (at + rng.within(100..=3_000)).min(bounds.last_ms);
        at
    };

    match rng.below(5) {
        0 => plan.add(first_at, Order::Remove { node: server }),
        1 => {
            let node = *rng.pick(homes);
            plan.add(first_at, Order::Remove { node });
        }
        2 => {
            refuse(plan, server, joiner);
            for &home in homes {
                refuse(plan, home, joiner);
                refuse(plan, joiner, home);
            }
            plan.add(first_at, Order::Join { node: joiner });
            plan.add(next_time(rng), Order::Promote { node: joiner });
        }
        _ => {
            for &home in homes {
                refuse(plan, joiner, home);
            }
            plan.add(first_at, Order::Join { node: joiner });
            plan.add(next_time(rng), Order::Promote { node: joiner });

            // The new server may be down when the old one is to leave.
            let is_down = rng.chance(PerMillion::percent(50));
            if is_down {
                plan.add(next_time(rng), Fault::crash(joiner, None));
            }
            plan.add(next_time(rng), Order::Remove { node: server });
            if is_down {
                plan.add(next_time(rng), Ending::Start { node: joiner });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use checkers::consensus::star::Star;

    use super::*;
    use crate::faults::Step;

    #[test]
    fn some_seeds_are_stars_to_the_end_and_their_servers_crash_and_fail_to_sync() {
        assert!((0..300).all(|seed| draw(seed, 3, 30_000).is_none()));

        let mut stars = 0;
        let mut crashes = 0;
        let mut failed_syncs = 0;
        let mut joins = 0;
        let mut server_removals = 0;
        for seed in 0..300 {
            let nodes = 4 + seed % 4;
            let Some(plan) = draw(seed, nodes, 30_000) else {
                continue;
            };

            let can_dial = |from, to| {
                !plan
                    .steps
                    .contains(&(0, Step::Inject(Fault::Refuse { from, to })))
            };
            let server = Star::of(&(1..=nodes).collect(), can_dial).expect("a star").server;
            for (at_ms, step) in &plan.steps {
                assert!(
                    *step != Step::End(Ending::Heal) || *at_ms == 30_000,
                    "seed {seed}"
                );
                crashes +=
                    u64::from(matches!(step, Step::Inject(Fault::Crash { node, .. }) if *node == server));
                failed_syncs += u64::from(*step == Step::Inject(Fault::FailSync { node: server }));
                joins += u64::from(matches!(step, Step::Order(Order::Join { .. })));
                server_removals += u64::from(*step == Step::Order(Order::Remove { node: server }));
            }
            stars += 1;
        }
        assert!((15..50).contains(&stars), "{stars}");
        assert!(crashes > stars && failed_syncs > stars);
        assert!(joins > 2 && server_removals > 2, "{joins} and {server_removals}");
    }
}
