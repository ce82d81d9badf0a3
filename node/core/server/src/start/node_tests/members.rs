//! The leader's check of membership changes, on paths that the command line doesn't use.

use std::time::Duration;

use bytes::Bytes;
use ledger::base::canonical::Canonical as _;
use ledger::{Action, Body, Entry, Envelope, Timestamp};

use super::three_nodes::{Three, act, key, on_local_set, reached, settle, stop, within};
use crate::backend::ChangeRefusal;
use crate::gateway::{RequestError, sign_envelope};
use crate::start::Node;

/// Nodes 1 and 2 without node 3: the leader, the follower, and the admin's removal of the follower.
async fn two_of(three: &Three) -> (Node, Node, Envelope) {
    let (one, two) = (three.start(1, None).await, three.start(2, None).await);
    let not_after = act(&one, settle("pv", 7, 5)).await.now.plus(600_000);
    let (leader, follower) = match one.backend().health().status().leader {
        Some(1) => (one, two),
        _ => (two, one),
    };
    let node = follower.backend().health().status().node;
    let removal = Action::RevokeNode { node };
    let removal = sign_envelope(&key(101), three.genesis.cluster(), [1; 16], not_after, removal);
    (leader, follower, removal)
}

#[tokio::test]
async fn the_leader_checks_a_removal_that_a_faulty_peer_forwards_as_a_proposal() {
    on_local_set(async {
        let three = Three::with_steady_leader();
        let (leader, follower, removal) = two_of(&three).await;
        // Encode the request by hand: version 1, `Propose`, one envelope, no attestations.
        let supervisor = (0u8, vec![Bytes::from(removal.to_bytes())], Vec::<Bytes>::new());
        let request = postcard::to_vec(&(1_u8, &supervisor)).expect("bytes");
        let to = leader.backend().health().status().node;
        let answer = follower
            .gateway()
            .replica()
            .call(to, request.into(), Duration::from_secs(30));
        // Expect `Busy`, or `NotLeader` on a loaded machine. Both mean that nothing was proposed.
        let answer = answer.await.expect("an answer");
        assert!(matches!(answer[..], [1, 2 | 3]), "{answer:?}");
        act(&leader, settle("pv", 7, 5)).await;
        assert!(leader.gateway().ledger().read().members().removed.is_empty());
        stop([leader, follower]).await;
    })
    .await;
}

#[tokio::test]
async fn a_logged_removal_is_deferred_while_it_would_leave_no_live_majority() {
    on_local_set(async {
        let three = Three::with_steady_leader();
        let (leader, follower, removal) = two_of(&three).await;
        let entry = Entry {
            at: Timestamp::ZERO,
            body: Body::Envelopes {
                envelopes: vec![removal],
            },
        };
        let replica = leader.gateway().replica();
        let index = replica
            .propose(vec![entry.encode().into()])
            .await
            .expect("it leads")[0];
        // The leader writes entries (roll calls) to see which voters respond. Little else is written, so wait
        // for the log to grow.
        reached("some roll calls", || replica.status().applied >= Some(index + 4)).await;
        act(&leader, settle("pv", 7, 5)).await;
        assert_eq!(leader.backend().health().status().configs, [[1, 2, 3].into()]);
        let last = three.start(3, None).await;
        reached("the removal", || {
            leader.backend().health().status().voters.len() == 2
        })
        .await;
        stop([leader, follower, last]).await;
    })
    .await;
}

#[tokio::test]
async fn a_leader_hands_over_before_its_own_removal_enters_the_log() {
    on_local_set(async {
        let three = Three::with_steady_leader();
        let (leader, follower, _) = two_of(&three).await;
        let last = three.start(3, None).await;
        let before = leader.backend().health().status();

        act(&follower, Action::RevokeNode { node: before.node }).await;
        assert!(follower.backend().health().status().term > before.term);
        reached("the removal", || {
            follower.backend().health().status().voters.len() == 2
        })
        .await;
        act(&last, settle("pv", 7, 5)).await;
        stop([leader, follower, last]).await;
    })
    .await;
}

#[tokio::test]
async fn simultaneous_unsafe_removals_at_leader_and_follower_are_both_refused_with_the_reason() {
    on_local_set(async {
        let three = Three::with_steady_leader();
        let (leader, follower, _) = two_of(&three).await;
        let id = |node: &Node| node.backend().health().status().node;
        let remove = |via: &Node, node| {
            let gateway = via.gateway().clone();
            async move { gateway.submit(Action::RevokeNode { node }, None).await }
        };
        let both = async { tokio::join!(remove(&leader, id(&follower)), remove(&follower, id(&leader))) };
        let answers: [_; 2] = within("answers", both).await.into();
        for answer in answers {
            let refused = matches!(&answer, Err(RequestError::ChangeRefused(ChangeRefusal::NoMajorityLeft { silent, .. })) if *silent == [3]);
            assert!(refused, "{answer:?}");
        }
        stop([leader, follower]).await;
    })
    .await;
}
