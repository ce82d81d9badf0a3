//! The background check of a node's snapshot.

use std::fs;
use std::time::Duration;

use ledger::state::rules_version::NEWEST;
use phrases::{Says as _, phrase};

use super::three_nodes::{Three, act, on_local_set, reached, settle, stop, within};

#[tokio::test]
async fn a_damaged_snapshot_is_taken_again_so_that_the_node_can_restart() {
    // Under rules 3, a node takes its snapshots alone, without a certificate.
    for rules in [3, NEWEST] {
        on_local_set(async {
            let three = Three::new("").under(rules);
            let one = three.start(1, None).await;
            let two = three.start(2, None).await;
            let gateway = one.gateway().clone();
            let health = one.backend().health().clone();
            act(&one, settle("pv", 7, 5)).await;
            let taken = gateway.replica().trigger_snapshot(Duration::from_secs(60)).await;
            let index = taken.expect("a majority").expect("an entry");

            health.check_storage().await;
            assert!(health.report().storage_checked_at.is_some());
            assert_eq!(gateway.replica().status().snapshot, Some(index), "it is intact");

            let path = three.dir.path().join(format!("node-1/snapshot/{index:020}.snap"));
            let mut content = fs::read(&path).expect("the snapshot");
            *content.last_mut().expect("a body") ^= 1;
            fs::write(&path, content).expect("written");

            // The entry saves waiting for the leader's next tick.
            let checking = async { tokio::join!(health.check_storage(), act(&one, settle("pv", 7, 5))) };
            within("a new snapshot", checking).await;
            reached("the old one's removal", || !path.exists()).await;
            assert!(
                !health
                    .notices()
                    .iter()
                    .any(|notice| notice.says(phrase!("damaged")))
            );

            stop([one]).await;
            stop([three.start(1, None).await, two]).await;
        })
        .await;
    }
}
