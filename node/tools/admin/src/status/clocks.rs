//! Judges each node's clock by all nodes' readings. A node's own figure covers only the clocks of the nodes
//! that it has links with, and of two clocks it takes the slower for the majority's.

use std::collections::BTreeMap;

use ledger::NodeId;
use protocol::response::node::status::Status;

/// How far each clock is ahead of the time that a majority of the voters' clocks have reached, in
/// milliseconds. Empty if too few readings are known.
pub fn skews_ms(statuses: &[&Status]) -> BTreeMap<NodeId, i64> {
    let Some(base) = statuses
        .iter()
        .max_by_key(|status| (readings(status).count(), status.applied))
    else {
        return BTreeMap::new();
    };

    // Each round places the clocks that are one link further from the base's.
    let mut ahead_ms = BTreeMap::from([(base.node, 0_i64)]);
    ahead_ms.extend(readings(base));
    for _ in statuses {
        for status in statuses {
            place_neighbours(status, &mut ahead_ms);
        }
    }

    let mut of_voters = Vec::from_iter(
        base.voters
            .iter()
            .filter_map(|voter| ahead_ms.get(voter).copied()),
    );
    of_voters.sort_unstable();
    let Some(majority_ms) = of_voters.into_iter().rev().nth(base.voters.len() / 2) else {
        return BTreeMap::new();
    };
    let skew = |(node, ms): (NodeId, i64)| (node, ms.saturating_sub(majority_ms));
    ahead_ms.into_iter().map(skew).collect()
}

/// How far the clocks that a node has read are ahead of its own, in milliseconds.
fn readings(status: &Status) -> impl Iterator<Item = (NodeId, i64)> {
    let members = status.members.iter();
    members.filter_map(|member| Some((member.node, member.clock_ahead_ms?)))
}

/// Adds a node's clock and those that it has read, if one of them is known already.
fn place_neighbours(status: &Status, ahead_ms: &mut BTreeMap<NodeId, i64>) {
    let through_neighbour =
        || readings(status).find_map(|(node, ms)| Some(ahead_ms.get(&node)?.saturating_sub(ms)));
    let Some(own_ms) = ahead_ms.get(&status.node).copied().or_else(through_neighbour) else {
        return;
    };

    ahead_ms.insert(status.node, own_ms);
    for (node, ms) in readings(status) {
        ahead_ms.entry(node).or_insert(own_ms.saturating_add(ms));
    }
}

/// Replaces a node's own idea of the majority's time, in its skew and in its ledger's lag.
pub fn correct(status: &mut Status, skews_ms: &BTreeMap<NodeId, i64>) {
    let Some(&skew_ms) = skews_ms.get(&status.node) else {
        return;
    };

    let time = &mut status.time;
    if let (Some(lag_ms), Some(own_skew_ms)) = (time.lag_ms, time.skew_ms) {
        time.lag_ms = Some(lag_ms.saturating_add(own_skew_ms).saturating_sub(skew_ms));
    }
    time.skew_ms = Some(skew_ms);
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::status::example_status;

    const DAY_MS: i64 = 86_400_000;

    /// A node that has read these members' clocks, and considers its own clock and its ledger's time to be
    /// right.
    fn status(node: usize, clocks_ms: [i64; 3], read: &[usize]) -> Status {
        let member = |other: &usize| {
            let ahead_ms = clocks_ms[other - 1] - clocks_ms[node - 1];
            json!({"node": other, "key": "k", "peer": null, "too_old": false, "unreachable": null, "clock_ahead_ms": ahead_ms})
        };
        let time = json!({"lag_ms": clocks_ms[node - 1], "skew_ms": 0, "jump_blocked_by": []});
        example_status(
            &json!({"node": node, "members": Vec::from_iter(read.iter().map(member)), "time": time}),
        )
    }

    #[test]
    fn one_wrong_clock_of_a_server_and_two_homes_is_found_whichever_end_has_read_it() {
        let readers: [[&[usize]; 3]; 3] = [[&[2, 3], &[1], &[1]], [&[2, 3], &[], &[]], [&[], &[1], &[1]]];
        for read in readers {
            for (wrong, error_ms) in (0..3).flat_map(|wrong| [(wrong, -DAY_MS), (wrong, DAY_MS)]) {
                let mut clocks_ms = [0; 3];
                clocks_ms[wrong] = error_ms;
                let mut statuses = [1, 2, 3].map(|node| status(node, clocks_ms, read[node - 1]));

                let skews_ms = skews_ms(&statuses.each_ref());
                for (status, clock_ms) in statuses.iter_mut().zip(clocks_ms) {
                    correct(status, &skews_ms);
                    let time = &status.time;
                    assert_eq!(
                        (time.skew_ms, time.lag_ms),
                        (Some(clock_ms), Some(0)),
                        "{read:?} {clocks_ms:?}"
                    );
                }
            }
        }
    }

    #[test]
    fn without_readings_the_nodes_own_figures_stand() {
        let statuses = [1, 2, 3].map(|node| status(node, [0; 3], &[]));
        assert!(skews_ms(&statuses.each_ref()).is_empty());
    }
}
