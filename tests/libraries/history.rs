//! The crate `history`.

use std::path::PathBuf;

use ::history::Error;
use ::history::filter::Filter;
use ::history::lines::Narrator;
use ::history::reader::{Reader, Step};
use ::history::wording::Calendar;
use config::identity;
use jiff::tz::TimeZone;
use protocol::request::asset;

use super::{client_of, session_of};
use crate::common::Plan;

#[test]
fn a_replay_tells_of_a_write_and_a_directory_without_a_disk_is_refused() {
    let cluster = Plan::nodes(1).keeping_log().start();
    let genesis = identity::load_genesis(&PathBuf::from(cluster.data())).expect("the genesis");
    let (session, _) = session_of(client_of(&cluster));

    let filter = Filter {
        asset: None,
        ppa: None,
        all: false,
    };
    let calendar = Calendar {
        zone: TimeZone::UTC,
        epoch_ms: genesis.epoch_ms,
    };
    let mut narrator = Narrator::new(&filter, &calendar, &genesis, false);
    let mut lines = Vec::new();
    let mut keep = |step: &Step<'_>| -> Result<(), Error> {
        lines.extend(narrator.lines(step));
        Ok(())
    };

    tokio::runtime::Runtime::new()
        .expect("a runtime")
        .block_on(async {
            let upsert = asset::Upsert::new("windmill");
            session.write(0, &upsert, "the-windmill").await.expect("written");

            let mut reader = Reader::new(genesis).expect("a scratch file");
            let claims = reader.read_nodes(&session, &mut keep).await.expect("the log");
            reader.replay.check_claims(&claims).expect("the node's blocks");

            let empty = tempfile::tempdir().expect("a directory");
            let read = reader
                .read_disk(empty.path(), session.reporter(), &mut keep)
                .await;
            assert!(matches!(read, Err(Error::Disk(::admin::Error::NoDisk { .. }))));
        });
    assert!(lines.iter().any(|line| line.text.contains("windmill")));
}
