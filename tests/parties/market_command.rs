//! `gridseal market` between parties with their own keys, who must not see each other's orders.

use ledger::Role;
use phrases::{Says as _, phrase};
use serde_json::Value;

use crate::common::Output;
use crate::common::parties::{NAMES, Parties, Party};

/// Runs a command with the party's working key.
fn run(party: &Party, line: &str) -> Output {
    let line = format!("{line} --key work.key");
    party.run(&Vec::from_iter(line.split(' ')))
}

#[track_caller]
fn ok(party: &Party, line: &str) -> String {
    let output = run(party, line);
    assert_eq!(output.code, 0, "{line}: {}", output.text());
    output.stdout
}

#[track_caller]
fn assert_refused(party: &Party, line: &str, expected: &str) {
    let output = run(party, line);
    assert!(
        output.code == 1 && output.stderr.says(expected),
        "{line}: {output:?}"
    );
    assert_eq!(output.stdout, "");
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_parties_trade_with_their_own_keys_and_their_orders_stay_sealed() {
    let mut parties = Parties::found_with("", &["--epoch-seconds=2"]);
    parties.all.iter_mut().for_each(Party::spawn);
    parties.all.iter_mut().for_each(Party::wait_ready);
    for (party, name) in parties.all.iter().zip(NAMES) {
        parties.grant(&party.key("work.key"), Role::Operator, &format!("{name}/"));
    }
    let [coop, factory, grid] = &parties.all;
    let sealer = grid.key("seal.key");
    parties.grant(&sealer, Role::Operator, "*");
    for role in [Role::Metering, Role::Auditor] {
        parties.grant(&grid.key("work.key"), role, "*");
    }

    let open = "market open grid/m --max-energy 5kWh --max-price 40ct --imbalance-buy 45ct --horizon 150";
    assert_refused(coop, open, "gridseal role grant operator");
    ok(grid, open);
    let admit = "market admit grid/m coop/roof factory/plant";
    assert_refused(grid, admit, "gridseal asset add coop/roof --key FILE");
    ok(coop, "asset add coop/roof");
    ok(factory, "asset add factory/plant");

    // The offer stands for so long that the bid meets it in any epoch.
    let offer = "market offer grid/m coop/roof --energy 1kWh --price 11ct --epochs 120";
    assert_refused(coop, offer, "gridseal market admit grid/m coop/roof --key FILE");
    ok(grid, admit);
    assert_refused(factory, offer, "gridseal role grant operator");
    ok(coop, offer);
    ok(
        factory,
        "market bid grid/m factory/plant --energy 1kWh --price 19ct",
    );

    let said = ok(
        factory,
        "market result grid/m factory/plant --wait --out fill.json",
    );
    assert!(
        said.says(phrase!("bought 1 kWh for 0.15,")) && !said.contains("coop"),
        "{said}"
    );
    factory.ok(&["verify", "fill.json", "--genesis", "data/genesis.json"]);

    // Neither a rival nor the market's operator, who is an auditor and has a node, is shown the open offers.
    assert!(ok(coop, "market orders grid/m coop/roof").contains("11 ct"));
    for party in [factory, grid] {
        assert_refused(party, "market orders grid/m coop/roof", "operator");
        assert_refused(party, "market cancel grid/m coop/roof", "operator");
    }
    let shown = ok(factory, "market show grid/m");
    assert!(
        shown.says(phrase!("factory/plant, 1 that your key may not read")),
        "{shown}"
    );

    // An order that misses its gate is sent again for the next epoch, so it stays secret too.
    let late = r#"call market.setOrders marketId=grid/m assetId=coop/roof epoch=1 revision=1 orders:=[{"side":"offer","energy":1000,"price":110000}]"#;
    assert_eq!(run(coop, late).code, 1);

    grid.ok(&["backup", "backup"]);
    let from_backup = grid.ok(&["log", "-n", "999", "--from", "backup"]);
    assert!(from_backup.contains("gate_closed"), "{from_backup}");
    assert!(from_backup.says(phrase!("they are sealed")), "{from_backup}");
    assert!(
        from_backup.says(phrase!("a bid for 1 kWh at up to 19 ct")),
        "{from_backup}"
    );
    for log in [from_backup, ok(grid, "log -n 999")] {
        assert!(!log.contains("11 ct"), "{log}");
    }
    ok(coop, "market cancel grid/m coop/roof");

    // The roof gets 0.15 for its fill, and buys its missing 0.4 kWh at 45 ct.
    let epoch = ok(factory, "market result grid/m factory/plant --wait --print-epoch");
    let epoch = epoch.trim_end();
    ok(grid, &format!("book coop/roof --fed-in 0.6kWh --at {epoch}"));
    ok(grid, &format!("book factory/plant --drawn 1kWh --at {epoch}"));
    grid.ok(&["seal", "--at", epoch, "--key", "seal.key"]);
    let bill = ok(coop, &format!("bill coop/roof --at {epoch} --wait"));
    assert!(bill.says(phrase!("Amount due: 0.03 ")), "{bill}");
    let result = format!("market result grid/m coop/roof --at {epoch} --json");
    let fill: Value = ok(coop, &result).parse().expect("JSON");
    assert_eq!(
        [&fill["sold"], &fill["payment"], &fill["imbalance"]],
        [1_000, -150_000, 400]
    );
    assert_refused(factory, &result, "reader");
}
