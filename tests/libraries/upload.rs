//! The crate `upload`.

use std::path::PathBuf;

use causes::{Accepted, Command};
use import::{Conflicts, Files};
use meters::Layout;
use reporter::{Event, Task};
use serde_json::{Value, json};
use session::Session;
use upload::certification;
use upload::consent::Consent;
use upload::run::{Booked, Booking};
use upload::sources::Sources;
use upload::survey::Surveyor;

use super::{client_of, session_of};
use crate::common::Plan;

/// 1 June 2026, 00:00 UTC.
const FIRST: u64 = 1_978_080;

const VALUES: &str = "\
Metering point,start,Consumption (kWh)
mill,2026-06-01T00:00Z,0.4
mill,2026-06-01T00:15Z,0.1
mill,2026-06-01T00:30Z,1.5
";

/// Books and seals a file, and waits for its certificates.
async fn import_file(session: &Session, path: PathBuf, text: &str) -> Booked {
    std::fs::write(&path, text).expect("written");
    let paths = [path];
    let mut layouts = [Layout::default()];
    let surveyor = Surveyor {
        skip_bad: false,
        fuse: 63,
        explains: false,
        reporter: session.reporter().clone(),
    };
    let survey = surveyor
        .survey(&paths, &mut layouts, || (), |_, _| true)
        .expect("a survey");

    let conflicts = Conflicts::default();
    let sources = Sources {
        files: Files {
            paths: &paths,
            entries: None,
            assets: None,
            conflicts: &conflicts,
        },
        layouts: &layouts,
        clock: survey.review.clock(),
        may_overlap: survey.review.may_overlap,
        has_partial_values: survey.review.has_partial_values,
        exceeded_fuse: survey.review.exceeded_fuse(),
    };
    let consent = Consent {
        accepted: Accepted::default(),
        override_readings: false,
        command: Command::new("import"),
    };
    let booking = Booking {
        session,
        sources: &sources,
        counts: &survey.counts,
        consent: &consent,
    };
    let booked = booking.run(true).await.expect("booked");

    let epochs = survey.counts.keys().copied().collect();
    certification::wait(session, epochs, &sources.clock)
        .await
        .expect("certified");
    booked
}

fn counts(booked: &Booked) -> Value {
    let summary = booked.json(0);
    json!([summary["new"], summary["changed"], summary["known"]])
}

#[tokio::test]
async fn a_second_import_books_only_the_changed_value() {
    let cluster = Plan::nodes(1).start();
    let (session, events) = session_of(client_of(&cluster));

    let first = import_file(&session, cluster.path("june.csv"), VALUES).await;
    assert_eq!(counts(&first), json!([3, 0, 0]));
    let task = Task {
        unit: "values",
        total: 3,
    };
    assert!(events.try_iter().any(|event| event == Event::Began(task)));
    let journal = cluster.ok(
        1,
        "balancing.journal",
        &json!({"assetId": "mill", "epoch": FIRST}),
    );
    assert_eq!(journal["statements"][0]["energy"], 400);

    let second = import_file(&session, cluster.path("june.csv"), &VALUES.replace("1.5", "1.6")).await;
    assert_eq!(counts(&second), json!([0, 1, 2]));
    assert!(second.resealing_advice.is_none());
}
