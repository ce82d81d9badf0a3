//! What a person sees and does when asked for consent, on the command line.

use std::fmt::Write as _;
use std::fs;
use std::path::PathBuf;

use config::identity;
use ledger::{Action, Epoch, GramsCo2, Role, Settlement, Wh};
use serde_json::{Value, json};

use crate::common::cluster::SOON;
use crate::common::http::{Request, Response};
use crate::common::parties::{Parties, Party};
use crate::common::{Output, eventually};

use phrases::{Says as _, phrase};

/// Runs a command that is signed with the party's key.
fn run(party: &Party, command: &str) -> Output {
    party.run(&Vec::from_iter(command.split(' ').chain(["--key", "own.key"])))
}

#[track_caller]
fn says(party: &Party, command: &str, code: i32, expected: &str) -> String {
    let output = run(party, command);
    let text = output.text();
    assert!(
        output.code == code && text.says(expected),
        "{command}: {}: {text}",
        output.code
    );
    text
}

/// The command that a message asks the others to run.
fn approval(message: &str) -> String {
    let (_, rest) = message.split_once(" approve ").expect(message);
    format!("approve {}", &rest[..64])
}

fn trading() -> Parties {
    trading_with("")
}

fn trading_with(options: &str) -> Parties {
    let parties = Parties::start(options);
    let [coop, factory, grid] = &parties.all;
    for (party, role, scope) in [
        (coop, Role::Operator, "coop/"),
        (factory, Role::Operator, "factory/"),
        (grid, Role::Metering, "*"),
    ] {
        parties.grant(&party.key("own.key"), role, scope);
    }
    says(factory, "call asset.upsert assetId=factory/plant", 0, "index");
    says(
        coop,
        &format!("{OFFER} contractId=sun valid_from=2020-01-01 notice=96"),
        0,
        "proposed",
    );
    says(
        factory,
        "approve sun",
        0,
        phrase!("begins at 2020-01-01 00:00 UTC"),
    );
    parties
}

const OFFER: &str = "call contract.propose assetId=coop/roof partnerId=factory/plant direction=to delivery=matched energy=2000 price=0";

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_an_old_import_takes_one_round_and_shows_each_approver_only_its_own_sums() {
    let parties = trading();
    let [coop, factory, grid] = &parties.all;
    // The first file takes two requests, and the second corrects it in one.
    for (homes, drawn, sums, booked) in [
        (
            200,
            100,
            phrase!("old 0 Wh, new 2"),
            phrase!("4 020 values are new"),
        ),
        (1, 30, phrase!("new 600 Wh"), phrase!("40 changed")),
    ] {
        let mut file = "meter,start,Consumption (Wh)\n".to_owned();
        for time in (0..20).map(|quarter| 1_609_459_200 + quarter * 900) {
            writeln!(file, "factory/plant,{time},{drawn}").expect("a string");
            (0..homes).for_each(|home| writeln!(file, "home/{home},{time},{}", drawn + 1).expect("a string"));
        }
        std::fs::write(grid.dir.join("old.csv"), file).expect("written");
        let import = "import old.csv --time-zone UTC";
        let asked = says(grid, import, 1, phrase!("older than the correction window"));
        assert_eq!(
            asked.says(phrase!(
                "new to the ledger, and so without a group or a contract: home/0"
            )),
            homes > 1,
            "{asked}"
        );
        let listed = says(factory, "pending --json", 0, r#""action": null"#);
        assert!(
            listed.matches("digest").count() == 1 && !listed.contains("home/"),
            "{listed}"
        );
        let shown = says(
            factory,
            &approval(&asked),
            0,
            phrase!("`factory/plant`, 20 values from 2021-01-01 00:00 UTC to 2021-01-01 05:00 UTC"),
        );
        assert!(
            shown.says(sums) && shown.says(phrase!("old 2")) == (homes == 1) && !shown.contains("home/"),
            "{shown}"
        );
        assert!(!says(coop, &approval(&asked), 0, phrase!("Signed")).contains("Wh"));
        says(grid, import, 0, booked);
    }

    let clear = "import --clear factory/plant --month 2021-01";
    let asked = says(grid, clear, 1, phrase!("older than the correction window"));
    says(factory, &approval(&asked), 0, phrase!("old 600 Wh, new 0 Wh"));
    says(coop, &approval(&asked), 0, phrase!("Signed"));
    says(grid, clear, 0, phrase!("Cleared 20 values"));
}

/// The oldest archive file with statements on a party's node.
fn oldest_statements(party: &Party) -> Option<PathBuf> {
    let folder = party.dir.join(format!("data/node-{}/disk/archive", party.id));
    let paths = fs::read_dir(folder).ok()?.flatten().map(|file| file.path());
    paths
        .filter(|path| path.to_string_lossy().contains("-statements-"))
        .min()
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_last_approval_of_a_correction_stops_no_node_if_all_have_lost_its_day() {
    // 2021-01-01 00:00 UTC.
    const FIRST: u64 = 1_788_288;
    let parties = trading_with("[archive]\nafter_epochs = 8\ncorrectable_seals = 0\n");
    let [coop, factory, grid] = &parties.all;
    let submit = |party: &Party, action: &Action| party.submit(&party.key("own.key"), action.clone());
    let settle = |epochs: std::ops::Range<u64>, label: &str| {
        let value = |epoch| Settlement {
            meter: "factory/plant".parse().expect("an id"),
            epoch: Epoch::new(epoch).expect("an epoch"),
            consumption: Wh::new(100).expect("small"),
            label: label.parse().expect("a label"),
            co2eq: GramsCo2::ZERO,
            autoseal: None,
        };
        Action::Settle {
            settlements: epochs.map(value).collect(),
        }
    };
    let ask_for_consent = |action: &Action| {
        let asked = submit(grid, action).ok();
        let action = serde_json::from_value(asked["pending"].clone()).expect("a digest");
        Action::Cosign { action }
    };

    // Values are booked when their author sends them again with all approvals.
    let history = settle(FIRST..FIRST + 25, "meter");
    let approve = ask_for_consent(&history);
    submit(coop, &approve).ok();
    submit(factory, &approve).ok();
    assert!(submit(grid, &history).ok()["pending"].is_null());

    let copies = parties
        .all
        .each_ref()
        .map(|party| eventually("an archived day", SOON, || oldest_statements(party)));
    let correction = settle(FIRST..FIRST + 1, "late");
    let approve = ask_for_consent(&correction);
    submit(coop, &approve).ok();

    // The request has loaded the epoch, and it must leave the memory again.
    eventually("the day is back in the archive", SOON, || {
        let is_archived = |party: &Party| {
            let request = Request::get(&party.api, "/metrics");
            let metrics = party.with_token(&party.admin(), request).outcome().body;
            let mut lines = metrics.as_str().expect("text").lines();
            lines.any(|line| line == "gridseal_archived_epochs 16")
        };
        parties.all.iter().all(is_archived).then_some(())
    });
    let intact = fs::read(&copies[0]).expect("the file");
    for copy in &copies {
        fs::write(copy, vec![0; intact.len()]).expect("written");
    }

    submit(factory, &approve).ok();
    let refused = eventually("the file is named", SOON, || {
        let response = submit(grid, &correction);
        assert_ne!(response.status, 200, "{}", response.body);
        response.body["error"]["file"].as_str().map(str::to_owned)
    });
    assert!(copies[0].ends_with(refused));
    for (party, asset) in [(coop, "coop/barn"), (factory, "factory/hall")] {
        says(party, &format!("call asset.upsert assetId={asset}"), 0, "index");
    }

    fs::write(&copies[0], intact).expect("written");
    let booked = eventually("the refusal ends", SOON, || {
        Some(submit(grid, &correction)).filter(Response::is_ok)
    });
    assert!(booked.body["pending"].is_null(), "{}", booked.body);
    let of_plant = json!({"assetId": "factory/plant", "epoch": FIRST});
    for party in &parties.all {
        let journal = party
            .read(&factory.key("own.key"), "balancing.journal", &of_plant)
            .ok();
        assert!(journal.to_string().contains("\"late\""), "{journal}");
    }
}

#[test]
fn responses_say_what_is_deferred_disclosed_lapsed_or_ignored() {
    let parties = trading();
    let [coop, factory, grid] = &parties.all;
    says(
        coop,
        &format!("{OFFER} contractId=sun\u{200b}"),
        1,
        "contract_exists",
    );
    says(
        coop,
        &format!("{OFFER} contractId=a`:`b priority=last"),
        0,
        r#""priority": 2"#,
    );
    assert!(
        says(factory, "pending", 0, phrase!("Up to 2000 Wh per epoch"))
            .starts_with(r"Contract `a\u0060:\u0060b`: `coop/roof` sells")
    );
    let deferred = says(
        coop,
        "call asset.upsert assetId=coop/roof balancerule.to=coop/group",
        0,
        phrase!("Without them it applies from epoch"),
    );
    says(factory, "approve a`:`b", 1, phrase!("has lapsed"));
    assert!(
        says(
            factory,
            &approval(&deferred),
            0,
            phrase!("drawing from `coop/group`")
        )
        .says(phrase!("Signed, and in effect from epoch"))
    );

    let meter = |action: &str, hour: u32, reading: u32, expected| {
        says(
            grid,
            &format!("call metering.{action} meterId=flat time=2021-06-01T{hour}:00Z reading={reading}"),
            0,
            expected,
        )
    };
    meter("updateReading", 10, 8_000_000, r#""processed": true"#);
    meter(
        "updateReading",
        11,
        0,
        phrase!("warning: the reading was ignored"),
    );
    meter("exchange", 11, 0, r#""processed": true"#);
    meter("updateReading", 12, 2000, r#""consumption": 2000"#);
}

fn only_an_auditor_finds_who_signed_the_price(parties: &Parties) {
    let [coop, factory, grid] = &parties.all;
    parties.grant(&grid.key("own.key"), Role::Reader, "*");
    says(grid, "log", 1, "auditor");

    parties.grant(&grid.key("own.key"), Role::Auditor, "*");
    let log = grid.ok(&["log", "--ppa", "coop/band", "--json", "--key", "own.key"]);
    let changes = log.lines().filter(|line| line.says(phrase!("to 1 kWh at 30 ct")));
    let changes = changes.map(|line| line.parse::<Value>().expect("JSON"));
    let [offer, approval] = &Vec::from_iter(changes.filter(|line| line["status"] != "repeated"))[..] else {
        panic!("{log}");
    };
    for (line, party, status, role) in [
        (offer, coop, "pending", phrase!("operator coop/")),
        (approval, factory, "done", phrase!("operator factory/")),
    ] {
        assert_eq!(
            line["key"],
            identity::key_x(&identity::public(&party.key("own.key")))
        );
        assert_eq!(line["status"], status);
        assert!(line["signer"].to_string().says(role), "{line}");
    }
    assert_eq!(approval["requested_in"], offer["index"]);
}

#[test]
fn two_parties_reprice_a_ppa_and_verify_the_bill() {
    let parties = trading();
    let [coop, factory, _] = &parties.all;
    let sides = "--seller coop/roof --buyer factory/plant --energy 1kWh --price 20ct --force";
    let period = "--from 2021-01-01T12:00 --to 2021-01-01T12:30";
    let band =
        format!("ppa add coop/band {sides} --delivery firm {period}").replace("coop/roof", "coop/desk");
    says(coop, &band, 0, "approve coop/band --terms");
    says(
        coop,
        "ppa change coop/band --price 1ct --from start",
        1,
        phrase!("only proposed"),
    );
    let bill = format!("bill factory/plant {period} --accept missing-values");
    says(
        factory,
        &bill,
        0,
        phrase!("the offered PPA `coop/band` awaits approval"),
    );
    says(coop, "ppa list", 0, phrase!("or for third parties"));
    let list = coop.ok(&["ppa", "list", "--key", "data/admin.key"]);
    assert!(list.says(phrase!("may read no PPA")), "{list}");

    // It is backdated, so the seller under `sun` must agree too.
    let asked = says(factory, "approve coop/band", 0, phrase!("waits for"));
    says(factory, &bill, 1, "awaits-approval");
    says(coop, &approval(&asked), 0, phrase!("in effect from"));
    let change = "ppa change coop/band --price 30ct --from 2021-01-01T12:15";
    let asked = says(coop, change, 0, phrase!("not in effect yet"));
    for party in [coop, factory] {
        says(party, "ppa list", 0, &approval(&asked));
    }
    says(factory, &approval(&asked), 0, phrase!("at 0.30 per kWh"));
    says(coop, change, 0, phrase!("Nothing was changed"));
    says(
        factory,
        &format!("{bill} --wait --out band"),
        0,
        phrase!("Amount due: 0.50"),
    );
    let Output { code, stdout, stderr } =
        factory.run(&["verify", "band.proof.json", "--genesis", "data/genesis.json"]);
    assert!(code == 0 && stdout.contains("coop/band@2"), "{stdout}{stderr}");
    only_an_auditor_finds_who_signed_the_price(&parties);

    says(
        coop,
        &format!("ppa add rest {sides}"),
        0,
        phrase!("after its approval"),
    );
    says(factory, "approve rest", 0, phrase!("in effect from"));
    let asked = says(
        coop,
        "ppa order coop/roof rest --force",
        0,
        phrase!("after their notice"),
    );
    assert_eq!(
        approval(&says(
            coop,
            "ppa order coop/roof rest --force",
            0,
            phrase!("waits for")
        )),
        approval(&asked)
    );
    assert_eq!(
        says(factory, "pending --json", 0, "deferredUntil")
            .matches("digest")
            .count(),
        1
    );
    let edited = r#"call meritorder.set assetId=coop/roof mol:=[{"contractId":"sun","price":5}]"#;
    says(coop, edited, 0, phrase!("note: a merit order ignores `price`"));
    says(
        coop,
        &format!("{OFFER} valid_until=2100-01-01T15:00"),
        0,
        phrase!("note: `valid_until` includes"),
    );
    says(
        factory,
        "ppa end sun",
        0,
        phrase!("after its notice of 96 epochs"),
    );
    says(factory, "ppa end sun", 0, phrase!("Nothing was changed"));
}
