//! What every command says to a user without a key, or without a role.

use std::collections::BTreeSet;
use std::fs::{self, File};

use ledger::Role;
use phrases::{Says as _, phrase};

use super::ppa_invoices::signed;
use crate::common::parties::{Parties, Party};
use crate::common::{Output, gridseal, program};

/// Each command that takes a key, with its arguments, and the roles that its advice must lead to. A row may
/// build on those above it.
#[rustfmt::skip]
const COMMANDS: &[(&str, &str, &[&str])] = &[
    ("status", "", &[]),
    ("token", "", &[]),
    ("asset add", "coop/shed", &["operator"]),
    ("book", "coop/shed --drawn 1kWh --at last", &["metering"]),
    ("import", "barn.csv --meter coop/silo", &["metering"]),
    ("forward", "--stdin --timeout 5", &["metering"]),
    ("seal", "--at last --under coop/shed", &["operator"]),
    ("seal", "--at last", &["operator"]),
    ("bill", "coop/shed --at last", &["reader"]),
    ("ppa add", "new --seller coop/roof --buyer coop/shed --energy 1kWh --price 9ct", &["operator"]),
    ("ppa change", "sun --price 8ct", &["operator"]),
    ("ppa order", "coop/roof ray", &["operator"]),
    ("ppa list", "coop/roof", &["reader"]),
    ("ppa end", "sun", &["operator"]),
    ("market open", "coop/fair --max-energy 5kWh --max-price 40ct", &["operator"]),
    ("market admit", "coop/fair coop/shed", &["operator"]),
    ("market bid", "coop/fair coop/shed --energy 1kWh --price 9ct", &["operator"]),
    ("market offer", "coop/fair coop/shed --energy 1kWh --price 19ct", &["operator"]),
    ("market orders", "coop/fair coop/shed", &["operator"]),
    ("market result", "coop/fair coop/shed --at next", &["reader", "operator"]),
    ("market cancel", "coop/fair coop/shed", &["operator"]),
    ("market show", "coop/fair", &["reader"]),
    ("market list", "", &["reader"]),
    ("market suspend", "coop/fair coop/shed", &["operator"]),
    ("market close", "coop/fair", &["operator"]),
    ("pending", "", &["operator"]),
    ("approve", "wind", &["operator"]),
    ("call", "balancing.epochs", &["reader"]),
    ("log", "", &["auditor"]),
    ("audit", "", &["auditor"]),
    ("role list", "", &["reader"]),
    ("role grant", "reader --to own.pub --on coop/shed", &["operator"]),
    ("role revoke", "reader --from own.pub --on coop/shed", &["operator"]),
    ("community plan", "", &["operator"]),
    ("community apply", "--allow-names", &["operator"]),
    ("community import", "", &["metering"]),
    ("community bill", "--month MONTH", &["reader"]),
    ("study", "community.toml --certify cluster.toml", &["operator", "metering"]),
];

/// A study has its own assets, and one for its manifest.
const MAX_SCOPES: usize = 2;

const COMMUNITY: &str = "\
name = 'street'
currency = 'EUR'
time_zone = 'UTC'
files = [{ path = 'street.csv', layout = 'layout.toml' }]
operation = { from = 'DAY', until = 'DAY' }
tariff = [{ name = 'standard', buy = '30 ct', sell = '6 ct' }]
member = [{ name = 'wind' }, { name = 'mill' }]
ppa = [{ seller = 'wind', buyer = 'mill', price = '10 ct' }]
";

const FORWARDER: &str = "\
[[meter]]
id = 'coop/pump'
topic = 'pump'
unit = 'kWh'
max_kw = 12
time = 'time'
registers = [{ direction = 'drawn', path = 'total' }]
";

/// `day` must be recent, because old values need the consent of others.
fn write_files(party: &Party, day: &str) {
    let mut street = "start,meter,Consumption (kWh),Production (kWh)\n".to_owned();
    for hour in 0..24 {
        street += &format!("{day}T{hour:02}:00Z,wind,0,2\n{day}T{hour:02}:00Z,mill,1,0\n");
    }
    let hour_ago = party.now().get() / 1000 - 3600;
    let readings =
        [0, 1, 2].map(|step| format!("pump {{\"time\":{},\"total\":{step}}}\n", hour_ago + step * 900));

    for (name, text) in [
        (
            "barn.csv",
            "start,Consumption (kWh)\n2021-01-01T00:00Z,1\n2021-01-01T00:15Z,2\n",
        ),
        ("street.csv", &street),
        ("community.toml", &COMMUNITY.replace("DAY", day)),
        ("forward.toml", FORWARDER),
        ("readings", &readings.concat()),
        ("own.pub", &party.ok(&["keys", "new", "own.key"])),
    ] {
        fs::write(party.dir.join(name), text).expect("a file");
    }
    party.ok(&["import", "--save-layout", "layout.toml", "street.csv"]);
}

/// Returns `None` if the command succeeds, and else its error.
fn refusal(party: &Party, line: &str) -> Option<String> {
    let readings = File::open(party.dir.join("readings")).expect("the file");
    let mut command = program();
    command.args(line.split_whitespace()).current_dir(&party.dir);
    let output = command.stdin(readings).output().expect("the binary runs");

    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(
        !said.contains("access.grant") && !said.contains("Authorization"),
        "{line}: {said}"
    );

    // No auction clears while this test runs, and only a key with all rights is told so.
    let is_allowed = output.status.success() || said.says(phrase!("hasn't cleared"));
    (!is_allowed).then_some(said)
}

/// Runs a command with a new key, and has the admins follow its advice until it succeeds. Returns the granted
/// roles.
fn follow_advice(parties: &Parties, line: &str, key_file: &str, usual_role: &str) -> Vec<String> {
    let [coop, factory, _] = &parties.all;
    let mut granted = Vec::new();
    while let Some(said) = refusal(coop, &format!("{line} --key {key_file}")) {
        let advice = said
            .split('`')
            .find_map(|part| part.strip_prefix("gridseal role grant "))
            .unwrap_or_else(|| panic!("{line}: {said}"));
        let grant = advice
            .replace("ROLE", usual_role)
            .replace("SCOPE", "coop/")
            .replace('\'', "");
        let (options, scope) = grant.split_once(" --on ").expect("a scope");
        let words = ["role", "grant"]
            .into_iter()
            .chain(options.split(' '))
            .chain(["--on", scope]);
        let words = Vec::from_iter(words);
        for admin in [coop, factory] {
            admin.ok(&words);
        }

        granted.extend(grant.split(' ').next().map(str::to_owned));
        assert!(granted.len() <= 2 * MAX_SCOPES, "{line}: {said}");
    }
    granted
}

/// `is_known` says whether the user's keys have a role on other assets.
fn check_all_commands(is_known: bool) {
    let parties = Parties::start("");
    let [coop, factory, _] = &parties.all;
    let yesterday = (jiff::Timestamp::now() - jiff::SignedDuration::from_hours(24))
        .strftime("%F")
        .to_string();
    write_files(coop, &yesterday);
    parties.grant(&coop.key("own.key"), Role::Operator, "coop/");
    parties.grant(&factory.key("own.key"), Role::Operator, "factory/");
    signed(coop, "asset add coop/plant");
    for (id, buyer) in [("sun", "hall"), ("ray", "barn")] {
        signed(
            coop,
            &format!("ppa add {id} --seller coop/roof --buyer coop/{buyer} --energy 1kWh --price 9ct"),
        );
    }
    signed(
        factory,
        "ppa add wind --seller factory/mill --buyer coop/plant --energy 1kWh --price 9ct",
    );

    for (row, (command, arguments, roles)) in COMMANDS.iter().enumerate() {
        let line = format!("{command} {arguments}").replace("MONTH", &yesterday[.."2021-01".len()]);
        // Without --key, `role` signs with the admin's.
        if !command.starts_with("role") && *command != "status" {
            let said = refusal(coop, &line).expect(&line);
            assert!(
                said.says(phrase!("pass --key FILE or set GRIDSEAL_KEY")),
                "{line}: {said}"
            );
        }

        let key_file = format!("{row}.key");
        let key = coop.key(&key_file);
        if is_known {
            parties.grant(&key, Role::Reader, "elsewhere/");
        }
        let granted = follow_advice(&parties, &line, &key_file, roles.first().unwrap_or(&""));
        assert!(
            granted.iter().all(|role| roles.contains(&role.as_str())),
            "{line}: {granted:?}"
        );
    }
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_advice_to_an_unknown_key_works_for_every_command() {
    check_all_commands(false);
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_advice_to_a_key_with_another_role_works_for_every_command() {
    check_all_commands(true);
}

#[test]
fn the_table_has_every_command_that_takes_a_key() {
    let mut found = BTreeSet::new();
    let mut open = vec![String::new()];
    while let Some(command) = open.pop() {
        let help = gridseal(&Vec::from_iter(command.split_whitespace().chain(["--help"]))).stdout;
        if help.contains("--token <TOKEN>") {
            found.insert(command.trim().to_owned());
        }

        let lists = help.split("\n\n").filter(|block| {
            let heading = block.lines().next().unwrap_or_default();
            heading.says_first(phrase!("Commands")) || heading.says_first(phrase!("More commands"))
        });
        let rows = lists.flat_map(|list| list.lines().skip(1));
        let names = rows.filter_map(|row| row.split_whitespace().next());
        open.extend(
            names
                .filter(|name| *name != "help")
                .map(|name| format!("{command} {name}")),
        );
    }

    let listed = COMMANDS.iter().map(|(command, ..)| (*command).to_owned());
    assert_eq!(found, listed.collect());
}

#[test]
fn a_node_that_never_had_a_leader_doesnt_blame_the_key() {
    let mut parties = Parties::found("");
    let coop = &mut parties.all[0];
    coop.spawn();

    // Until the node listens, the call fails for another reason.
    let call = [
        "call",
        "access.list",
        "--key",
        "data/admin.key",
        "--patience",
        "1",
        "--node",
        &coop.api,
    ];
    let Output { code, stderr, .. } =
        crate::common::eventually("a response", crate::common::cluster::SOON, || {
            let output = coop.run(&call);
            (output.code != 3 || output.stderr.contains("503")).then_some(output)
        });
    assert!(code == 3 && !stderr.contains("token"), "{stderr}");
}
