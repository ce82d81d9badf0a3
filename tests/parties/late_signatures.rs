//! All three admins sign every kind of admin action, although two are enough. That must leave no request
//! open.

use std::collections::BTreeSet;
use std::thread;

use config::identity::{key_x, public};
use ledger::state::rules_version::NEWEST;
use ledger::{Action, Grant, Limit, Role, SealPolicy};
use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use crate::common::cluster::SOON;
use crate::common::parties::{Parties, Party};
use crate::common::{Output, Response, eventually};

/// One action of each kind, in an order in which each changes something.
fn actions(parties: &Parties) -> Vec<Action> {
    let coop = &parties.all[0];
    let [work, successor, node, fourth] =
        ["work", "successor", "node", "fourth"].map(|name| public(&coop.key(name)));
    let grant = |role| Grant {
        key: work,
        role,
        scope: "coop/".parse().expect("a scope"),
    };
    parties.grant(&coop.key("work"), Role::Operator, "coop/");
    coop.ok(&["call", "asset.upsert", "assetId=coop/roof", "--key", "work"]);
    let mut admins: BTreeSet<_> = parties.all.iter().map(|party| public(&party.admin())).collect();
    admins.insert(fourth);
    vec![
        Action::SetAuditRule {
            asset: "coop/roof".parse().expect("an id"),
            approvals: 1,
            auditors: [fourth].into(),
        },
        Action::Grant {
            grant: grant(Role::Metering),
        },
        Action::Revoke {
            grant: grant(Role::Metering),
        },
        Action::SetLimits {
            key: None,
            reset: false,
            limits: [(Limit::MemoryBytes, 1 << 30)].into(),
        },
        Action::SetSealPolicy {
            policy: SealPolicy {
                grace_epochs: 9,
                ..SealPolicy::initial(900_000)
            },
        },
        Action::ReplaceKey {
            old: work,
            new: Some(successor),
        },
        Action::ReplaceKey {
            old: successor,
            new: None,
        },
        Action::AdoptRules { rules: NEWEST },
        Action::RegisterNode {
            node: 4,
            key: node,
            peer: Some(local_cluster::free_address().expect("a free port")),
        },
        Action::PromoteNode { node: 4 },
        Action::RevokeNode { node: 4 },
        Action::SetAdmins { admins },
    ]
}

fn sign_all(together: bool) {
    let mut parties = Parties::found_under(NEWEST - 1);
    parties.all.iter_mut().for_each(Party::spawn);
    parties.all.iter_mut().for_each(Party::wait_ready);
    let (coop, admins) = (&parties.all[0], parties.all.each_ref().map(Party::admin));
    let actions = actions(&parties);
    for party in &parties.all {
        eventually("all nodes have announced their rules", SOON, || {
            let status = party.read(&admins[0], "cluster.status", &json!({})).ok();
            (status["rules"]["unknown_to"] == json!([])).then_some(())
        });
    }
    for action in &actions {
        // On a busy machine a node may miss the leader's roll call.
        let sign = |place: usize| {
            eventually("a majority responds", SOON, || {
                Some(parties.all[place].submit(&admins[place], action.clone()))
                    .filter(|response| code(response) != "no_majority_left")
            })
        };
        let responses: [Response; 3] = match together {
            true => thread::scope(|scope| {
                let signing = [0, 1, 2].map(|place| scope.spawn(move || sign(place)));
                signing.map(|thread| thread.join().expect("a response"))
            }),
            false => [0, 1, 2].map(sign),
        };
        let fields =
            |body: &Value| Vec::from_iter(body.as_object().expect("an object").keys().cloned()).join(" ");
        let mut results = responses.map(|response| match code(&response) {
            "" if response.body["pending"].is_string() => "pending".to_owned(),
            "" => fields(&response.body),
            code => code.to_owned(),
        });
        results.sort();
        let expected = match action {
            Action::Revoke { .. } => ["index", "pending", "unknown_grant"],
            Action::ReplaceKey { new: Some(_), .. } => ["index", "pending", "unknown_key"],
            Action::AdoptRules { .. } => ["index rules", "index rules", "pending"],
            _ => ["index", "index", "pending"],
        };
        assert_eq!(results, expected, "{action:?}");
        for admin in &admins {
            let open = coop.read(admin, "access.pending", &json!({"signed": true})).ok();
            assert_eq!(open["actions"], json!([]), "{action:?}");
        }
    }

    let mistyped = coop.submit(&admins[0], Action::RevokeNode { node: 9 });
    assert_eq!(code(&mistyped), "unknown_node");

    // This admin has rights, but never got those of the replaced key.
    let [old, new] = [coop.key("work"), coop.admin()].map(|key| key_x(&public(&key)));
    let (old, new) = (format!("old={old}"), format!("new={new}"));
    let Output {
        code: exit, stderr, ..
    } = coop.run(&["call", "access.replaceKey", &old, &new, "--key", "data/admin.key"]);
    assert!(
        exit == 1 && stderr.says(phrase!("already made this change")),
        "{stderr}"
    );
}

fn code(response: &Response) -> &str {
    response.body["error"]["code"].as_str().unwrap_or_default()
}

#[test]
fn a_third_signature_opens_no_request() {
    sign_all(false);
}

#[test]
fn three_signatures_that_arrive_together_leave_no_request() {
    sign_all(true);
}
