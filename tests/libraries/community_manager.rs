//! The crate `community-manager`.

use causes::Command;
use community_manager::deployment::Deployment;
use community_manager::plan::Comparison;
use community_manager::{Error, apply, import};

use super::{client_of, session_of};
use crate::common::Plan;

const COMMUNITY: &str = "\
name = 'lane'
time_zone = 'UTC'
[operation]
from = '2026-06-01'
[[tariff]]
name = 'all'
buy = '30 ct'
sell = '5 ct'
[[member]]
name = 'Ann'
meters = ['flat']
[[member]]
name = 'Ben'
[sharing]
key = 'dynamic'
price = '10 ct'
";

#[tokio::test]
async fn a_community_takes_values_and_prices_once_its_file_is_applied() {
    let cluster = Plan::nodes(1).start();
    let (session, _events) = session_of(client_of(&cluster));
    let file = cluster.path("lane.toml");
    std::fs::write(&file, COMMUNITY).expect("written");
    let deployment = Deployment::read(&file, None).expect("a community");

    let remedy = Command::new("community apply").operand(file.display());
    let prices = apply::update_prices(&session, &deployment).await;
    assert!(
        matches!(&prices, Err(Error::NotApplied { apply, .. }) if *apply == remedy),
        "{prices:?}"
    );
    let assets = import::assets(&session, &deployment, &["flat"]).await;
    assert!(
        matches!(&assets, Err(Error::MissingMeters { meters, .. }) if *meters == ["flat"]),
        "{assets:?}"
    );

    let series = deployment.operation.series().expect("no series");
    let comparison = Comparison::of(&session, &deployment, &series)
        .await
        .expect("a plan");
    apply::execute(&session, &deployment, &comparison.plan)
        .await
        .expect("applied");

    apply::update_prices(&session, &deployment)
        .await
        .expect("the cluster matches");
    let assets = import::assets(&session, &deployment, &["flat"])
        .await
        .expect("known meters");
    assert_eq!(&*assets["flat"], "lane/meter/flat");
}
