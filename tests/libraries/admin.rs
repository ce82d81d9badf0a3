//! The crate `admin`.

use std::path::PathBuf;

use ::admin::members::change::registered_key;
use ::admin::members::{Error, orders};
use ::admin::reachability::{Nodes, check_listening};
use ::admin::status::findings::Findings;
use ::admin::status::targets::Targets;
use causes::{Command, Explain as _, Kind};
use config::identity;
use gridseal_client::Connector;
use server::backend::ChangeRefusal;
use server::runtime::admin_command::AdminTask;

use super::{client_of, session_of};
use crate::common::Plan;

#[test]
fn a_running_node_is_checked_and_obeys_and_a_stopped_one_has_a_remedy() {
    let mut cluster = Plan::nodes(1).start();
    let data = PathBuf::from(cluster.data());
    let (session, _) = session_of(client_of(&cluster));
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");

    runtime.block_on(async {
        let key = identity::read_key(&identity::node_key_path(&data, 1)).expect("the node's key");
        let registered = registered_key(&session, 1).await.expect("a member");
        assert_eq!(registered, identity::public(&key));
        assert!(matches!(
            registered_key(&session, 9).await,
            Err(Error::Refused(ChangeRefusal::UnknownNode { node: 9 }))
        ));

        let targets = Targets::callable(vec![1], vec![cluster.api(1)]);
        let findings = Findings::of(&session, targets).await.expect("findings");
        assert_eq!(findings.verdict(), Ok(()));

        let obeyed = orders::order(&session, &data, 1, AdminTask::Snapshot {}).await;
        assert!(obeyed.expect("obeyed").snapshot.flatten().is_some());
    });

    cluster.kill9(1);
    let nodes = Nodes {
        addresses: vec![cluster.api(1)],
        connector: Connector::default(),
        has_production_file: true,
    };
    let error = runtime
        .block_on(check_listening(&nodes))
        .expect_err("nothing listens");
    assert_eq!(error.kind(), Kind::Unavailable);
    assert_eq!(error.message().mentions, [Command::new("node")]);
}
