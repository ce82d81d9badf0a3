//! The crate `session`.

use causes::{Command, Explain as _, Kind};
use config::identity::key_x;
use ed25519_dalek::SigningKey;
use ledger::Role;
use protocol::request::{asset, balancing};
use reporter::Reporter;
use session::sealing::{EpochList, seal_epochs};
use session::{Session, leader};

use super::{client_of, session_of};
use crate::common::Plan;

#[tokio::test]
async fn a_session_finds_the_leader_and_seals_only_epochs_with_values() {
    let cluster = Plan::nodes(1).start();
    let (session, _) = session_of(client_of(&cluster));
    let value = balancing::AddSettlement::new("roof", 7, 500, "meter");
    session.write(0, &value, "value").await.expect("booked");

    let view = leader::wait(&session).await.expect("a leader");
    assert_eq!(view.status.leader, Some(1));

    let sealed = seal_epochs(&session, 0, &[6, 7, 8], "seal").await;
    assert_eq!(sealed.expect("sealed"), [7]);
    let listed = EpochList::read(&session, &[6, 7, 8]).await.expect("a list");
    assert_eq!(Vec::from_iter(listed.sealed()), [7]);
}

#[tokio::test]
async fn each_session_of_a_process_gets_the_remedy_for_its_own_key_and_role() {
    let cluster = Plan::nodes(1).in_production().start();
    let client_with = |seed| client_of(&cluster).with_key(SigningKey::from_bytes(&[seed; 32]), None);
    let sessions = [(1, Role::Metering, "roof"), (2, Role::Operator, "barn/")].map(|(seed, role, scope)| {
        let (session, _) = session_of(client_with(seed));
        (session.needing(role, Some(scope)), role, scope)
    });
    let read = asset::Get::new("roof");

    for (session, role, scope) in &sessions {
        let failure = session.fetch(0, &read).await.expect_err("no role").explain();
        let grant = Command::new("role grant")
            .operand(role)
            .option("to", key_x(&session.signer().expect("a key")))
            .option("on", scope);
        assert_eq!(
            (failure.kind, failure.message.mentions),
            (Kind::Refused, vec![grant])
        );
    }

    // Without a user who chose the key, the node's own words stay.
    let service = Session::new(client_with(3), Reporter::silent());
    let failure = service.fetch(0, &read).await.expect_err("no role").explain();
    assert_eq!(failure.kind, Kind::Refused);
    assert!(!failure.message.contains("--to"), "{}", failure.message);
}
