use std::fs;

use causes::{Command, Explain as _, Kind};
use community::Direction;
use meters::Layout;
use session::seal_right::Sealer;
use tempfile::TempDir;

use crate::bill::folder::Staging;
use crate::deployment::Deployment;
use crate::import::directions::Directions;
use crate::import::sealed_before;
use crate::{Error, WrongDirection, apply};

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
meters = [{ id = 'roof', direction = 'fed-in' }]
[[member]]
name = 'Ben'
[sharing]
key = 'dynamic'
price = '10 ct'
";

fn deployment(folder: &TempDir) -> Deployment {
    let file = folder.path().join("lane.toml");
    fs::write(&file, COMMUNITY).expect("written");
    Deployment::read(&file, None).expect("a community")
}

#[test]
fn a_conflict_is_remedied_by_planning_the_same_file() {
    let folder = TempDir::new().expect("a folder");
    let deployment = deployment(&folder);

    let failure = apply::conflict(&deployment).explain();

    assert_eq!(failure.kind, Kind::Refused);
    assert_eq!(
        failure.message.mentions,
        [Command::new("community plan").operand(deployment.file.display())]
    );
}

#[test]
fn energy_that_a_plant_draws_contradicts_its_direction() {
    let folder = TempDir::new().expect("a folder");
    let deployment = deployment(&folder);
    let values =
        "Metering point,start,Consumption (kWh)\nroof,2026-06-01T00:00Z,0.4\nroof,2026-06-01T00:15Z,0.1\n";
    let mut directions = Directions::new(&deployment.operation.terms);
    Layout::default()
        .read("june.csv", values.as_bytes(), &mut |value| directions.look(value))
        .expect("values");

    let Err(Error::WrongDirections(findings)) = directions.check() else {
        panic!("the values weren't refused");
    };

    assert!(
        matches!(
            &findings[..],
            [WrongDirection::Contradicted { meter, declared: Direction::FedIn, drawn_wh: 400, .. }] if &**meter == "roof"
        ),
        "{findings:?}"
    );
}

#[test]
fn nodes_seal_only_after_their_grace_period() {
    assert_eq!(sealed_before(Sealer::Client, 100).ok(), Some(100));
    assert_eq!(sealed_before(Sealer::Nodes { grace: 4 }, 100).ok(), Some(96));
    assert!(matches!(
        sealed_before(Sealer::Nobody, 100),
        Err(Error::NobodySeals)
    ));
}

#[test]
fn a_published_invoice_is_replaced_only_on_request() {
    let folder = TempDir::new().expect("a folder");
    let month = folder.path().join("2026-06");
    let invoice = month.join("1.html");
    let publish = |content: &str, may_replace: bool| {
        let staging = Staging::within(folder.path())?;
        staging.write("1.html", content)?;
        staging.publish(&month, may_replace)
    };
    publish("old address", false).expect("a new folder");

    let refused = publish("new address", false);
    assert!(
        matches!(&refused, Err(Error::OtherContents { path }) if *path == invoice),
        "{refused:?}"
    );
    assert_eq!(fs::read_to_string(&invoice).expect("kept"), "old address");

    publish("new address", true).expect("replaced");
    assert_eq!(fs::read_to_string(&invoice).expect("written"), "new address");
}

#[test]
fn a_new_currency_is_a_code_or_a_sign_and_an_applied_one_stays() {
    use crate::plan::is_valid_currency;

    for known in ["JPY", "chf", "€", "$", "Euro"] {
        assert!(is_valid_currency(known, None), "{known}");
    }
    for unknown in ["Yen", "¥", "Rp", "EURO2", ""] {
        assert!(!is_valid_currency(unknown, Some("EUR")), "{unknown}");
        assert!(is_valid_currency(unknown, Some(unknown)), "{unknown}");
    }
}
