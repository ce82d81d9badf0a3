//! The crate `ppa`.

use std::assert_matches;

use causes::{Command, Explain as _, Kind};
use ppa::Error;
use ppa::booked::Booked;
use ppa::editor::Editor;
use protocol::request::contract::Add;
use reporter::Event;
use serde_json::json;

use super::{client_of, session_of};
use crate::common::Plan;

#[tokio::test]
async fn an_editor_adds_a_ppa_from_its_date_and_warns_of_a_distant_one() {
    let cluster = Plan::nodes(1).start();
    let open = async |from: &'static str| {
        let (session, events) = session_of(client_of(&cluster));
        let editor = Editor::open(session, Some(from), false).await.expect("an editor");
        let notes = events.try_iter().filter(|event| matches!(event, Event::Note(_)));
        (editor, notes.count())
    };

    // Epoch 100 is in 1970, and nothing is booked near it yet.
    let (editor, warnings) = open("100").await;
    assert_eq!(warnings, 1);

    let unknown = editor.existing("sun").await.expect_err("it isn't added yet");
    assert_matches!(&unknown, Error::UnknownPpa { id } if id == "sun");
    assert_eq!(unknown.kind(), Kind::Refused);
    assert_eq!(unknown.message().mentions, [Command::new("ppa list")]);

    let add = Add::new("roof", "ann", "to", 1_000).contract_id("sun");
    let response = editor.send_dated(add, Add::valid_from).await.expect("a response");
    response.done("contract.add").expect("it is added");
    let sun = editor.existing("sun").await.expect("the PPA");
    assert_eq!(sun.roles(), ["roof", "ann"]);
    assert_eq!(sun.lifetime(), 100..u64::MAX);

    for epoch in [103, 107] {
        let value = json!({"meterId": "ann", "epoch": epoch, "drawn": 500, "label": "meter"});
        cluster.ok(1, "balancing.setSettlement", &value);
    }
    let periods = Booked::Anywhere
        .periods(&editor.session, 100..200)
        .await
        .expect("the periods");
    assert_eq!(periods.len(), 1);
    assert_eq!(periods[0], 103..108);

    let (_, warnings) = open("100").await;
    assert_eq!(warnings, 0);
}
