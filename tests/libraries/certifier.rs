//! The crate `certifier`.

use std::assert_matches;

use certifier::run::certify;
use certifier::{Error, group, results};
use ledger::state::rules_version::NEWEST;
use reporter::Event;
use serde_json::json;
use study::{Certification, Study};

use super::{client_of, session_of};
use crate::cli::study::{NEIGHBOURS, neighbours};
use crate::common::Plan;

#[tokio::test]
async fn a_quarter_hour_is_certified_and_verified_and_foreign_records_are_refused() {
    let cluster = Plan::nodes(1).start();
    let (session, events) = session_of(client_of(&cluster));
    let file = cluster.path("neighbours.toml");
    let out = cluster.path("results");
    std::fs::write(&file, NEIGHBOURS).expect("written");
    std::fs::write(cluster.path("meters.csv"), neighbours()).expect("written");
    let study = Study::run(&file).expect("a study");
    study.write(&out).expect("written");
    assert_eq!(results::check(&out, None, None).expect("a verdict").sealed, None);

    let epochs = study.values.first..study.values.first + 1;
    let mut plan = Certification::new(&study, epochs.clone(), NEWEST).expect("a plan");
    for index in 0..plan.groups().len() {
        let ages = group::open(&session, &plan.groups()[index])
            .await
            .expect("opened");
        if plan.adapt_to_ages(index, &ages).expect("adapted") {
            group::open(&session, &plan.groups()[index])
                .await
                .expect("opened");
        }
    }
    let partial = out.join("partial");
    let certified = certify(&session, &plan, (epochs, "noon"), &out, &partial).await;
    let (_, digest) = certified.expect("certified");
    let steps = events
        .try_iter()
        .filter(|event| matches!(event, Event::Advanced { .. }));
    assert_eq!(steps.count(), plan.groups().len());

    // Each of four members has a bill in the baseline and in three variants.
    let verdict = results::check(&out, None, None).expect("a verdict");
    assert_eq!(verdict.digest, digest);
    assert_matches!(&verdict.sealed, Some(sealed) if sealed.bills == 16 && !sealed.is_whole);
    assert!(!verdict.is_certified(), "no keys are trusted");

    let first = &plan.groups()[0];
    cluster.ok(
        1,
        "asset.upsert",
        &json!({"assetId": first.id(), "type": "boiler"}),
    );
    assert_matches!(
        group::open(&session, first).await,
        Err(Error::IdTaken { ref id, ref field, .. }) if id == first.id() && field == "type"
    );
}
