//! A majority logs entries of every version while a member is down, unless that member is too old.

use ledger::log::entry::NEWEST;
use ledger::model::contract::ppa::Replacement;
use ledger::state::rules_version;
use ledger::{Action, AssetId, MicroCurrency, Wh};

use super::three_nodes::{Three, act, key, on_local_set, settle, stop, within};
use crate::backend::RequestError;
use crate::gateway::sign_envelope;

/// An action of each entry version, oldest first. The newest version has none.
fn actions() -> [Action; NEWEST as usize - 1] {
    let roof: AssetId = "roof".parse().expect("an id");
    let replacement = Replacement {
        contract: "sun".parse().expect("an id"),
        new_id: "sun@2".parse().expect("an id"),
        price: MicroCurrency::ZERO,
        energy: Wh::ZERO,
        valid_from: None,
        drop_later: false,
    };

    [
        settle("roof", 7, 5),
        Action::AdoptRules {
            rules: rules_version::NEWEST,
        },
        super::batches::batch(["a", "b"]),
        Action::Withdraw {
            action: settle("roof", 7, 5).digest(),
        },
        Action::SetMeterDirection {
            meter: roof.clone(),
            fed_in: true,
        },
        Action::CloseMarket { market: roof.clone() },
        Action::SuspendMembers {
            market: roof.clone(),
            assets: vec![roof],
        },
        Action::ReplaceContract { replacement },
        Action::SealEpochs {
            range: ledger::EpochRange::of(ledger::Epoch::default()),
        },
    ]
}

#[tokio::test]
async fn a_restarted_majority_logs_an_action_of_each_entry_version() {
    on_local_set(async {
        let three = Three::new("");
        let all = [
            three.start(1, None).await,
            three.start(2, None).await,
            three.start(3, None).await,
        ];
        act(&all[0], settle("roof", 6, 5)).await;
        for node in [1, 2] {
            three.has_met_all(node).await;
        }
        stop(all).await;
        // Like a node that joined after node 3 had failed, node 1 has never seen it.
        std::fs::remove_dir_all(three.dir.path().join("node-1/upgraded")).expect("the record");

        let nodes = [three.start(1, None).await, three.start(2, None).await];
        for node in &nodes {
            node.gateway().prober().assume_common_version(2);
        }
        let mut last = act(&nodes[0], settle("roof", 6, 5)).await;
        for (version, action) in (1..).zip(actions()) {
            assert_eq!(action.version(), version);

            // One node leads, and the other forwards. An action that the ledger refuses is logged too.
            for (position, node) in (0..).zip(&nodes) {
                let nonce = [2 * version + position; 16];
                let not_after = last.now.plus(120_000);
                let envelope = sign_envelope(
                    &key(101),
                    three.genesis.cluster(),
                    nonce,
                    not_after,
                    action.clone(),
                );
                let receipt = within("an action", node.gateway().submit_envelope(envelope)).await;
                let receipt = receipt.unwrap_or_else(|error| panic!("version {version}: {error}"));

                assert!(receipt.index > last.index, "version {version}: {receipt:?}");
                last = receipt;
            }
        }
        stop(nodes).await;
    })
    .await;
}

#[tokio::test]
async fn an_old_answer_refuses_new_rules_only_if_the_member_gives_no_newer_one() {
    on_local_set(async {
        let three = Three::new("");
        let [one, two, last] = [
            three.start(1, None).await,
            three.start(2, None).await,
            three.start(3, None).await,
        ];
        act(&one, settle("roof", 6, 5)).await;
        three.has_met_all(1).await;
        let adopt = || {
            one.gateway().prober().assume_too_old(3);
            within(
                "an answer",
                one.gateway().submit(
                    Action::AdoptRules {
                        rules: rules_version::NEWEST,
                    },
                    None,
                ),
            )
        };

        // The ledger may refuse these rules, but only after they were logged.
        let logged = adopt().await;
        assert!(logged.is_ok(), "{logged:?}");

        stop([last]).await;
        assert_eq!(adopt().await, Err(RequestError::MemberTooOld { nodes: vec![3] }));
        stop([one, two]).await;
    })
    .await;
}
