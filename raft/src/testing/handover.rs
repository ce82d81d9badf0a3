//! Leadership transfers and link surveys in groups with broken links.

use std::time::Duration;

use phrases::{Says as _, phrase};
use tokio::time::sleep;

use super::replica_faults::{founded, write};
use super::{Journal, Links};
use crate::{ChangeError, Replica};

/// A group that node 1 leads.
pub(super) async fn group(links: &Links, size: u64) -> Vec<Replica> {
    let replicas = founded(links, size, &Journal::default()).await;
    let (leader, _) = write(&Vec::from_iter(&replicas), "first").await;
    let leader = replicas.iter().find(|replica| replica.status().id == leader);
    assert_eq!(leader.expect("a member").transfer_leader(Some(1)).await, Ok(1));
    write(&[&replicas[0]], "second").await;
    replicas
}

fn cut(links: &Links, pairs: &[(u64, u64)]) {
    for (a, b) in pairs {
        links.close(&format!("node{a}"), &format!("node{b}"));
        links.close(&format!("node{b}"), &format!("node{a}"));
    }
}

async fn assert_refused(leader: &Replica, to: Option<u64>, reason: &str) {
    let term = leader.status().term;
    let result = leader.transfer_leader(to).await;
    assert!(
        matches!(&result, Err(ChangeError::Refused(why)) if why.says(reason)),
        "{result:?}"
    );
    write(&[leader], "still leading").await;
    assert_eq!(leader.status().term, term);
}

#[tokio::test(start_paused = true)]
async fn only_a_voter_that_can_win_becomes_the_successor() {
    let links = Links::default();
    let replicas = group(&links, 5).await;
    replicas[1].shutdown().await.expect("a healthy disk");
    cut(&links, &[(3, 4), (3, 5)]);
    replicas[3].withhold_snapshots();
    assert_refused(&replicas[0], Some(2), phrase!("node 2 can't be reached")).await;
    assert_refused(&replicas[0], Some(3), phrase!("votes of nodes [2, 4, 5]")).await;
    assert_refused(&replicas[0], Some(4), phrase!("has reported a fault")).await;
    assert_eq!(replicas[0].transfer_leader(None).await, Ok(5));
}

#[tokio::test(start_paused = true)]
async fn a_node_with_a_hung_disk_is_no_successor_and_its_vote_does_not_count() {
    let links = Links::default();
    let replicas = group(&links, 3).await;
    replicas[2].set_disk_hung(true);
    assert_refused(&replicas[0], Some(3), phrase!("has a hung disk")).await;
    replicas[0].set_disk_hung(true);
    assert_refused(&replicas[0], None, phrase!("votes of nodes [1, 3]")).await;
    replicas[2].set_disk_hung(false);
    assert_eq!(replicas[0].transfer_leader(Some(3)).await, Ok(3));
}

#[tokio::test(start_paused = true)]
async fn an_undiallable_leader_stays_and_is_elected_again_if_its_successor_fails() {
    let links = Links::without_call_backs();
    let replicas = group(&links, 3).await;
    replicas[2].shutdown().await.expect("a healthy disk");
    let undiallable = async {
        assert_refused(&replicas[0], None, phrase!("votes of nodes [1, 3]")).await;
        let link = replicas[1].leader_link().await.expect("a leader");
        assert_eq!((link.leader, link.outbound, link.inbound), (1, false, true));
        // Bypass the successor check, as if the fault had begun just after it.
        for successor in [2, 3] {
            let result = replicas[0].hand_over(successor).await;
            assert!(matches!(result, Err(ChangeError::Unknown(_))), "{result:?}");
            write(&[&replicas[0]], "leading again").await;
        }
    };
    links.network.refusing("node1", undiallable).await;
}

#[tokio::test(start_paused = true)]
async fn a_voter_is_better_connected_if_it_reaches_more_voters() {
    let links = Links::default();
    let replicas = group(&links, 5).await;
    assert_eq!(replicas[0].better_connected_voter().await, None);
    cut(&links, &[(1, 2), (4, 5)]);
    assert_eq!(replicas[0].better_connected_voter().await, Some(3));
    cut(&links, &[(2, 3)]);
    assert_eq!(replicas[0].better_connected_voter().await, None);
}

#[tokio::test(start_paused = true)]
async fn a_neighbour_is_a_step_towards_a_better_connected_voter_that_is_fit() {
    let links = Links::default();
    let replicas = group(&links, 5).await;
    // Only node 4 reaches four nodes, and the way to it leads through node 2 or 3.
    cut(&links, &[(1, 4), (1, 5), (2, 3), (2, 5), (3, 5)]);
    replicas[4].set_disk_hung(true);
    assert_eq!(replicas[0].better_connected_voter().await, None);
    replicas[4].set_disk_hung(false);
    let step = replicas[0].better_connected_voter().await;
    assert!(matches!(step, Some(2 | 3)), "{step:?}");
    assert_eq!(replicas[1].better_connected_voter().await, Some(4));
    assert_eq!(replicas[3].better_connected_voter().await, None);
}

#[tokio::test(start_paused = true)]
async fn an_undiallable_leader_needs_only_one_link_to_a_successor_that_can_be_dialled() {
    let links = Links::without_call_backs();
    let replicas = group(&links, 3).await;
    cut(&links, &[(1, 2)]);
    let undiallable = async {
        // The old leader may not hear of its successor.
        let result = replicas[0].transfer_to_diallable_voter().await;
        assert!(
            matches!(result, Ok(3) | Err(ChangeError::Unknown(_))),
            "{result:?}"
        );
        write(&[&replicas[2]], "taken over").await;
    };
    links.network.refusing("node1", undiallable).await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_can_be_dialled_again_keeps_leading() {
    let links = Links::default();
    let replicas = group(&links, 3).await;
    cut(&links, &[(1, 2)]);
    let result = replicas[0].transfer_to_diallable_voter().await;
    assert!(matches!(result, Err(ChangeError::Refused(_))), "{result:?}");
    write(&[&replicas[0]], "still leading").await;
}

#[tokio::test(start_paused = true)]
async fn a_follower_distinguishes_a_broken_link_from_a_lost_majority() {
    let links = Links::default();
    let replicas = group(&links, 5).await;
    cut(&links, &[(1, 2)]);
    sleep(Duration::from_secs(1)).await;
    let link = replicas[1].leader_link().await.expect("the others hear it");
    assert_eq!((link.leader, link.outbound, link.inbound), (1, false, false));
    // Nodes 1 and 3 are left as a minority.
    cut(&links, &[(1, 4), (1, 5), (3, 2), (3, 4), (3, 5)]);
    sleep(Duration::from_secs(1)).await;
    for _ in 0..10 {
        assert_eq!(replicas[2].leader_link().await, None);
    }
}
