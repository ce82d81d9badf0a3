//! What `seal` and `import --seal` leave alone or warn of.

use phrases::{Says as _, phrase};
use serde_json::json;

use super::{FIRST, Node, table};
use crate::common::Plan;

#[test]
fn before_rules_6_a_capped_pool_is_resealed_only_in_epochs_that_have_changed() {
    let node = Node(Plan::nodes(1).rules(5).start());
    let terms = format!(
        "assetId=roof direction=to energy=10kWh delivery=shared price=10ct priority=1 valid_from={FIRST}"
    );
    node.command(&format!(
        "call contract.add contractId=capped partnerId=mill energy_total=20kWh {terms}"
    ));
    node.command(&format!(
        "call contract.add contractId=open partnerId=barn {terms}"
    ));
    let barn = table("Verbrauch (kWh)", &["10", "10", "10", "0"]);
    node.import(&["--meter", "roof"], &[&table("Einspeisung (kWh)", &["10"; 4])]);
    node.import(&["--meter", "mill"], &[&table("Verbrauch (kWh)", &["10"; 4])]);
    node.import(&["--meter", "barn"], &[&barn]);

    let seal = || {
        node.command(&format!("seal --from {FIRST} --to {} --time-zone UTC", FIRST + 3))
            .stdout
    };
    let delivered = || node.0.ok(1, "contract.get", &json!({"contractId": "open"}))["balanced"].clone();
    assert!(seal().says_first(phrase!("4 of 4")));
    assert!(seal().says_first(phrase!("0 of 4")));
    node.import(&["--meter", "barn", "--seal"], &[&barn]);
    assert_eq!(delivered(), 15_000);

    node.set("barn", "Verbrauch", 0);
    assert!(seal().says_first(phrase!("1 of 4")));
    assert_eq!(delivered(), 10_000);
    node.command(&format!(
        "call contract.cancel contractId=open valid_from={FIRST}"
    ));
    seal();
    assert_eq!(delivered(), 0);
}

#[test]
fn a_year_that_is_read_as_an_empty_epoch_is_refused() {
    let node = Node::start();
    for line in [
        "seal --from 2026 --to 2027",
        "book mill --drawn 1kWh --at 2026",
        "import --clear mill --from 2026 --to 2027",
    ] {
        let output = node.0.cli(&Vec::from_iter(line.split(' ')));
        assert_eq!(output.code, 2, "{line}: {}", output.stderr);
        assert!(output.stderr.says(phrase!("begins at 1970-01-22")), "{line}");
    }
}

#[test]
fn other_epoch_numbers_and_years_with_values_are_sealed() {
    let node = Node::start();
    assert!(
        node.command("seal --from 1 --to 2")
            .stderr
            .says(phrase!("begins at 1970-01-01"))
    );
    assert!(
        !node
            .command("seal --from 1934492 --to 1934493")
            .stderr
            .contains("warning")
    );
    node.command("call balancing.setSettlement meterId=mill epoch=2027 drawn=1kWh label=meter");
    assert!(
        !node
            .command("seal --from 2026 --to 2027")
            .stderr
            .contains("warning")
    );
}
