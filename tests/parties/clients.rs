//! The commands with which the parties sign, each in its own directory.

use phrases::{Only, Says as _, phrase};
use serde_json::Value;

use crate::common::Output;
use crate::common::parties::{Parties, Party};

#[track_caller]
fn ok(party: &Party, command: &str) -> String {
    party.ok(&command.split(' ').collect::<Vec<_>>())
}

/// Runs the first command that `pending` prints for this purpose.
#[track_caller]
fn follow(party: &Party, key: &str, purpose: &str) -> String {
    let listed = ok(party, &format!("pending --key {key}"));
    let line = listed
        .lines()
        .find_map(|line| line.strip_prefix(&format!("  To {purpose}: ")));
    ok(party, line.expect(&listed).split_once(' ').expect("a program").1)
}

#[test]
fn admins_grant_a_meter_imports_and_a_buyer_confirms() {
    let parties = Parties::start("");
    let [coop, factory, grid] = &parties.all;
    for (party, role, scope) in [
        (coop, "operator", "coop/"),
        (factory, "operator", "factory"),
        (grid, "metering", "coop/"),
    ] {
        let key = format!("key={}", ok(party, "keys new own.key").trim());
        let grant = format!("call access.grant {key} role={role} scope={scope} --key data/admin.key");
        let Output { code, stderr, .. } = coop.run(&grant.split(' ').collect::<Vec<_>>());
        assert!(
            code == 0 && stderr.says(phrase!("not in effect: it waits for 1 more admin")),
            "{stderr}"
        );
        let approved = follow(factory, "data/admin.key", "approve");
        assert!(
            approved.says(phrase!("Grant the role `{role}` on `{scope}`", role, scope)),
            "{approved}"
        );
        assert!(approved.says(phrase!("Signed, and in effect")), "{approved}");
    }
    ok(factory, "call asset.upsert assetId=factory --key own.key");
    ok(
        coop,
        "call contract.propose assetId=coop/roof partnerId=factory direction=to energy=9Wh price=0 --key own.key",
    );
    assert!(follow(factory, "own.key", "confirm").says(phrase!("Signed, and in effect from epoch")));
    assert_eq!(
        ok(factory, "pending --key own.key"),
        Only(phrase!("Nothing waits for this key.\n"))
    );

    let epoch = grid.now().get() / 900_000 - 2;
    let time = |epoch: u64| jiff::Timestamp::from_second((epoch * 900).cast_signed()).expect("a time");
    let values = format!(
        "start,consumption (kWh)\n{},0.1\n{},0.2\n",
        time(epoch),
        time(epoch + 1)
    );
    std::fs::write(grid.dir.join("values.csv"), values).expect("written");
    let import = [
        "import",
        "values.csv",
        "--meter",
        "coop/roof",
        "--stamp=start",
        "--seal",
        "--key",
        "own.key",
    ];
    let Output { code, stdout, stderr } = grid.run(&import);
    assert!(
        code == 0 && stdout.says(phrase!("2 values are new")) && stderr.says(phrase!("the nodes seal")),
        "{stdout}{stderr}"
    );
    assert!(
        grid.ok(&import)
            .says(phrase!("0 values are new, 0 changed, 2 were known"))
    );

    let token = ok(coop, "token --key own.key --minutes 1440");
    let read = format!(
        "call balancing.journal assetId=coop/roof epoch={epoch} --token {}",
        token.trim()
    );
    let journal: Value = serde_json::from_str(&ok(factory, &read)).expect("JSON");
    assert_eq!(journal["statements"][0]["energy"], 100);
    let status: Value =
        serde_json::from_str(&grid.run(&["status", "--json", "--key", "own.key"]).stdout).expect("JSON");
    assert_eq!(status[2]["status"]["node"], 3);
}
