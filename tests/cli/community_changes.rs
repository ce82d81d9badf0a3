//! `gridseal community plan` and `apply` on running clusters.

use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::Stdio;

use ledger::Role;
use phrases::phrase;
use serde_json::json;

use super::bill::assert_says;
use crate::common::cluster::SOON;
use crate::common::parties::Parties;
use crate::common::{Plan, eventually};

/// 2024-03-31 12:00 UTC.
const NOON: u64 = 1_902_096;
const STREET: &str = "[[member]]\nname = 'Roof'\nid = 'Roof'\n[[member]]\nname = 'Old tenant'\nid = 'old'\nmeters = ['flat']\n";
const MOVE: &str = "until = '2024-03-30'\n[[member]]\nname = 'New tenant'\nid = 'new'\nmeters = ['flat']\nfrom = '2024-03-31'\n";

/// Writes a community file that ends with `rest`, and returns its path.
fn write(file: &Path, rest: &[&str]) -> String {
    let head = "name = 'street'\ncurrency = 'EUR'\ntime_zone = 'UTC'\nfiles = [{ path = 'm.csv' }]\n[operation]\nfrom = '2024-03-30'\n\
                [[tariff]]\nname = 't'\nbuy = '30 ct'\nsell = '5 ct'\n[sharing]\nkey = 'dynamic'\nprice = '10 ct'\n";
    std::fs::write(file, head.to_owned() + &rest.concat()).expect("written");
    file.display().to_string()
}

#[test]
fn a_community_is_applied_only_once_the_cluster_has_rules_3() {
    let cluster = Plan::nodes(1).rules(2).start();
    cluster.wait_until_rules_are_known();
    let file = write(&cluster.path("c.toml"), &[STREET]);
    let apply = || cluster.cli(&["community", "apply", &file]);
    assert_says(apply(), 1, &[phrase!("needs rules 3"), "rules adopt 6"]);

    cluster.adopt_rules(3);
    assert_says(apply(), 0, &[phrase!("Applied")]);
}

#[test]
fn edits_are_shown_and_applied() {
    let cluster = Plan::nodes(1).start();
    let run = |command: &str, rest: &[&str]| {
        cluster.cli(&["community", command, &write(&cluster.path("c.toml"), rest)])
    };
    assert_says(
        run("plan", &[STREET]),
        0,
        &[
            phrase!("+ member old (Old tenant): meters flat"),
            phrase!("Nobody must sign"),
        ],
    );
    assert_says(
        run("apply", &[STREET, "[[member]]\nname = 'x'\nmeters = ['flat']"]),
        2,
        &["c.toml", "flat"],
    );
    assert_eq!(cluster.ok(1, "asset.find", &json!({"q": "^street"})), json!([]));
    assert_says(run("apply", &[STREET]), 0, &[phrase!("Applied")]);
    assert_says(run("apply", &[STREET]), 0, &[phrase!("No changes")]);

    let at = "at = [{ from = '10:00', until = '15:00', days = 'sat, sun', price = '8.5 ct' },\n\
              { from = '2024-05-01', key = 'fixed', shares = { 'New tenant' = '1/3', Roof = '0.0001 %' } }]\n";
    let shown = [
        phrase!("~ member old (Old tenant): dates until 2024-03-30 (was not set)"),
        phrase!(
            "+ member new (New tenant): dates from 2024-03-31; meters flat; tariff 1; share dynamic until 2024-04-30, 33.3333 % from 2024-05-01"
        ),
        phrase!("~ sharing: price 10 ct, 8.5 ct sat-sun 10:00-15:00 (was 10 ct)"),
        phrase!("Applied"),
    ];
    assert_says(run("apply", &[at, STREET, MOVE]), 0, &shown);
    assert_says(
        run("apply", &[STREET]),
        0,
        &[phrase!("- member new, also for the past"), phrase!("Applied")],
    );
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_apply_outlasts_the_leader() {
    let mut cluster = Plan::nodes(3).start();
    // Each end of a membership is an action of its own.
    let members: Vec<_> = (0..600)
        .map(|id| format!("[[member]]\nname = 'm{id}'\nuntil = '2025-01-01'\n"))
        .collect();
    let file = write(&cluster.path("c.toml"), &[&members.concat()]);
    let leader = cluster.leader(&[1, 2, 3]);
    let mut apply = crate::common::program()
        .args(["community", "apply", &file, "--cluster", &cluster.file()])
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .expect("it starts");
    let mut lines = BufReader::new(apply.stderr.take().expect("piped"))
        .lines()
        .map_while(Result::ok);
    let has_begun = lines.any(|line| line.contains("10 %"));
    cluster.kill9(leader);
    let is_running = apply.try_wait().expect("a status").is_none();
    let rest: Vec<String> = lines.collect();
    assert!(
        apply.wait().expect("a status").success() && has_begun && is_running,
        "{rest:?}"
    );
    assert_says(
        cluster.cli(&["community", "apply", &file]),
        0,
        &[phrase!("No changes")],
    );
    let contracts = cluster.ok(leader % 3 + 1, "contract.list", &json!({"limit": 2000}));
    assert_eq!(contracts.as_array().map(Vec::len), Some(600));
}

#[test]
fn a_jointly_founded_cluster_needs_one_grant_and_one_approval_of_a_billed_month() {
    let parties = Parties::start("[archive]\nafter_epochs = 0\ncorrectable_seals = 0\n");
    let (coop, file) = (&parties.all[0], parties.all[0].dir.join("community.toml"));
    let (treasurer, tenant) = (coop.key("work.key"), coop.key("tenant.key"));
    let run = |line: &str| coop.run(&Vec::from_iter(line.split(' ').chain(["--key", "work.key"])));
    let delivered = |member: &str, energy: u64| {
        eventually("the delivery", SOON, || {
            let contracts = coop.read(
                &treasurer,
                "contract.list",
                &json!({"partnerId": format!("street/member/{member}")}),
            );
            (contracts.body[0]["balanced"] == energy).then_some(())
        });
    };
    // The old tenant sells, so its meter isn't directly below it.
    let sale = "[[ppa]]\nseller = 'Old tenant'\nbuyer = 'Roof'\nprice = '9 ct'\n";
    let street = &STREET
        .replace(
            "id = 'Roof'",
            "id = 'Roof'\nmeters = [{ id = 'Roof', direction = 'fed-in' }]",
        )
        .replace("['flat']", "[{ id = 'flat', direction = 'net' }]");
    write(&file, &[sale, street]);
    assert_says(
        run("community apply"),
        1,
        &[phrase!("role grant operator"), "--on street/"],
    );
    parties.grant(&treasurer, Role::Operator, "street/");
    assert_says(run("community plan"), 0, &[phrase!("Must sign: you")]);
    assert_says(run("community apply"), 0, &[phrase!("Applied")]);

    parties.grant(&treasurer, Role::Metering, "street/meter/");
    assert_says(
        run("book elsewhere --drawn 1kWh --at last"),
        1,
        &[phrase!("role `metering`")],
    );
    for (meter, epoch, drawn) in [
        ("Roof", NOON, -5000),
        ("flat", NOON, 3000),
        ("flat", NOON - 96, 777),
    ] {
        let call = format!(
            "call balancing.setSettlement meterId=street/meter/{meter} epoch={epoch} drawn={drawn} label=m"
        );
        assert_says(run(&call), 0, &[]);
    }
    delivered("old", 3000);
    assert_says(
        run("community bill --month 2024-03 --final --allow-missing"),
        0,
        &[],
    );
    write(
        &file,
        &["at = [{ from = '2024-04-01', price = '9 ct' }]\n", sale, street],
    );
    assert_says(run("community apply"), 0, &[phrase!("Applied")]);

    write(&file, &[sale, street, MOVE]);
    let plan = run("community plan");
    let digest = plan
        .stdout
        .split(' ')
        .find(|word| word.len() == 64 && !word.contains('/'))
        .expect("a digest")
        .to_owned();
    assert_says(plan, 0, &[phrase!("from 2024-03 on"), phrase!("2 of the admins")]);
    for admin in &parties.all[1..] {
        assert_says(run("community apply"), 1, &[phrase!("more admin"), &digest]);
        assert_says(
            run("call asset.get assetId=street/member/new"),
            1,
            &["unknown_asset"],
        );
        admin.ok(&["approve", &digest, "--key", "data/admin.key"]);
    }
    assert_says(run("community bill --month 2024-04"), 1, &["community apply"]);
    assert_says(run("community apply"), 0, &[phrase!("Applied")]);
    delivered("new", 3000);
    delivered("old", 0);

    parties.grant(&tenant, Role::Reader, "street/member/new");
    let journal = |asset: &str, epoch: u64| {
        coop.read(
            &tenant,
            "balancing.journal",
            &json!({"assetId": asset, "epoch": epoch}),
        )
    };
    assert!(
        journal("street/member/new", NOON)
            .ok()
            .to_string()
            .contains("\"energy\":3000")
    );
    assert_eq!(
        journal("street/member/new", NOON - 96).ok()["statements"],
        json!([])
    );
    assert_eq!(journal("street/meter/flat", NOON - 96).code(), "missing_role");
    assert_eq!(
        coop.read(
            &tenant,
            "community.layout",
            &json!({"community": "street/community"})
        )
        .code(),
        "missing_role"
    );

    let former = coop.key("former.key");
    parties.grant(&former, Role::Reader, "street/member/old");
    let [before, after] = [NOON - 96, NOON].map(|epoch| {
        coop.read(
            &former,
            "balancing.journal",
            &json!({"assetId": "street/member/old", "epoch": epoch}),
        )
    });
    assert!(before.ok().to_string().contains("\"energy\":777"));
    assert_eq!(after.code(), "missing_role");
    let [before, after] = ["2024-03-30", "2024-03-31"].map(|day| {
        coop.read(
            &former,
            "balancing.bill",
            &json!({"assetId": "street/member/old", "from": day, "to": day}),
        )
    });
    assert_eq!((before.code(), after.code()), ("", "missing_role"));
}
