//! `gridseal study`, as a first-time user runs it.

use crate::common::{Cluster, Output, Plan, gridseal};
use phrases::{Says as _, phrase};
use serde_json::json;

/// Two roofs with the same claim to Anna, whose turns go by the age of their agreements; and Ben, who gets a
/// part of what is left.
pub(crate) const NEIGHBOURS: &str = r#"
name = "Neighbours"
time_zone = "Europe/Vienna"
grid_co2 = "400 g/kWh"
files = [{ path = "meters.csv", layout = { counter = false } }]

[[tariff]]
name = "standard"
buy = "20 ct"
sell = "6 ct"

[[member]]
name = "East"
meters = ["m_1"]
[[member]]
name = "West"
meters = ["m_2"]
[[member]]
name = "Anna"
meters = ["m_3"]
[[member]]
name = "Ben"
meters = ["m_4"]

[[ppa]]
seller = "East"
buyer = "Anna"
price = "10 ct"
[[ppa]]
seller = "West"
buyer = "Anna"
price = "10 ct"

[sharing]
key = "dynamic"
price = "12 ct"

[[variant]]
name = "by scarcity"
sharing = { price = "supply-demand" }

[[variant]]
name = "a third each"
sharing = { key = "fixed", shares = { East = "1/3", Anna = "1/3", Ben = "1/3" } }
"#;

/// Two hours at noon on 1 June 2026.
pub(crate) fn neighbours() -> String {
    let row = |quarter: u64| {
        let (epoch, sun) = (1_978_120 + quarter, 300 + 70 * quarter);
        let (east, west, anna, ben) = (sun, sun + 13, 500 + 31 * quarter, 900 - 90 * quarter);
        format!("{},20,{east},35,{west},{anna},{ben}\n", epoch * 900)
    };
    let heading = "start,m_1_load_Wh,m_1_pv_Wh,m_2_load_Wh,m_2_pv_Wh,m_3_load_Wh,m_4_load_Wh\n";
    heading.to_owned() + &(0..8).map(row).collect::<String>()
}

#[test]
fn an_example_becomes_a_community_of_ones_own_and_its_report() {
    let folder = tempfile::tempdir().expect("a folder");
    let street = folder.path().join("my street");
    let street = street.to_str().expect("a name");
    let Output { code, stdout, stderr } = gridseal(&["study", "--example", street]);
    assert_eq!(code, 0, "{stderr}");
    assert!(
        stdout.contains(&format!("study '{street}/community.toml'")),
        "{stdout}"
    );
    let file = format!("{street}/community.toml");

    // What is there stays as it is.
    let mine = std::fs::read_to_string(&file)
        .expect("the example")
        .replace("Twenty houses", "<b>Mine</b>");
    std::fs::write(&file, &mine).expect("written");
    assert_eq!(gridseal(&["study", "--example", street]).code, 2);
    assert_eq!(std::fs::read_to_string(&file).expect("it is there"), mine);

    let Output { code, stdout, stderr } = gridseal(&["study", &file]);
    assert_eq!(code, 0, "{stderr}");
    assert!(
        stderr.says(phrase!("street.csv: quarter-hours of Europe/Berlin")),
        "{stderr}"
    );
    assert!(
        stdout.lines().any(|line| line.says_first(phrase!("as agreed  "))),
        "{stdout}"
    );
    let report = std::fs::read_to_string(format!("{street}/results/report.html")).expect("the report");
    assert!(report.contains("plotly.js v") && report.contains("\\u003cb>Mine"));
    let members = std::fs::read_to_string(format!("{street}/results/members.csv")).expect("the table");
    // Twenty members in each of the variants, and the heading.
    assert_eq!(members.lines().count(), 20 * 4 + 1);

    let Output { code, stderr, .. } = {
        std::fs::write(&file, mine.replace("price = \"12 ct\"", "price = \"12 apples\"")).expect("written");
        gridseal(&["study", &file])
    };
    let line = 1 + mine
        .lines()
        .position(|line| line.starts_with("price = \"12 ct\""))
        .expect("it is there");
    assert_eq!(code, 2);
    assert!(
        stderr.says(phrase!(
            "{file}: line {line}: \"12 apples\" is invalid; expected a value such as \"24.5 ct\"",
            file,
            line
        )),
        "{stderr}"
    );
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_cluster_comes_to_the_same_figures_and_signs_them() {
    certify_neighbours(&Plan::nodes(3).start());
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_study_is_certified_from_rules_2_on() {
    let cluster = Plan::nodes(1).rules(1).start();
    cluster.wait_until_rules_are_known();
    write_neighbours(&cluster);
    let Output { code, stderr, .. } = certify_on(&cluster, &[]);
    assert!(code == 1 && stderr.contains("rules adopt 6"), "{stderr}");

    cluster.adopt_rules(2);
    certify_neighbours(&cluster);
}

fn write_neighbours(cluster: &Cluster) {
    std::fs::write(cluster.path("neighbours.toml"), NEIGHBOURS).expect("written");
    std::fs::write(cluster.path("meters.csv"), neighbours()).expect("written");
}

fn certify_on(cluster: &Cluster, options: &[&str]) -> Output {
    let file = cluster.path("neighbours.toml").display().to_string();
    gridseal(&[&["study", &file, "--certify", &cluster.file()], options].concat())
}

/// Certifies the study, corrects it and verifies it.
fn certify_neighbours(cluster: &Cluster) {
    let place = |name: &str| cluster.path(name).display().to_string();
    let certify = |options: &[&str]| certify_on(cluster, options);
    write_neighbours(cluster);

    // Contracts of somebody else make those of the study younger.
    for number in 0..3 {
        let other = json!({"contractId": format!("other {number}"), "assetId": "shop", "partnerId": "café", "direction": "to", "energy": 5});
        cluster.ok(1, "contract.add", &other);
    }
    let Output { code, stdout, stderr } = certify(&["--day", "2026-06-01"]);
    assert_eq!(code, 0, "{stderr}");
    assert!(stdout.says(phrase!("would have taken other turns")), "{stdout}");
    // Two groups, for scarcity changes prices only: 8 times 4 members' draw and need of sharing, 2 roofs, 2
    // agreements, and 4 or 3 shares.
    let agreed = phrase!(
        "Certified: 1 June 2026 12:00 to 1 June 2026 14:00. The cluster's seals match the study's figures in all 248 quantities"
    );
    assert!(stdout.says(agreed), "{stdout}");
    let command = stdout
        .lines()
        .last()
        .expect("a line")
        .split_once("gridseal verify ")
        .expect("the command")
        .1;
    let verify: Vec<&str> = ["verify"].into_iter().chain(command.split(' ')).collect();
    let Output { code, stdout, stderr } = gridseal(&verify);
    assert!(
        code == 0 && stdout.says(phrase!("All 225 seals")) && stdout.says(phrase!("The 16 bills")),
        "{stdout}{stderr}"
    );

    // The same again, and after a better value.
    let Output {
        code,
        stdout: again,
        stderr,
    } = certify(&[]);
    assert!(code == 0 && again.says(agreed), "{again}{stderr}");
    std::fs::write(place("meters.csv"), neighbours().replace(",500,900", ",480,950")).expect("written");
    let Output {
        code,
        stdout: better,
        stderr,
    } = certify(&[]);
    assert!(code == 0 && better.says(agreed), "{better}{stderr}");
    let proofs = std::fs::read_to_string(place("results/certificates.ndjson")).expect("the certificates");
    let Output { code, stdout, stderr } = gridseal(&verify);
    assert_eq!(code, 0, "{stdout}{stderr}");

    let forged = proofs.replacen("\"energy_in\":", "\"energy_in\":1", 1);
    std::fs::write(place("results/certificates.ndjson"), forged).expect("written");
    let Output { code, stderr, .. } = gridseal(&verify);
    assert!(
        code == 1 && stderr.says(phrase!("line ")) && stderr.says(phrase!("the proof is invalid")),
        "{stderr}"
    );

    // What is somebody else's stays as it is.
    let taken = proofs
        .split('"')
        .find(|word| word.ends_with(" / Anna / drawn"))
        .expect("an asset");
    cluster.ok(1, "asset.upsert", &json!({"assetId": taken, "type": "boiler"}));
    let Output { code, stderr, .. } = certify(&[]);
    assert!(
        code == 1 && stderr.says(phrase!("with other values: its type is \"boiler\"")),
        "{stderr}"
    );
    let Output { code, stderr, .. } = certify(&["--day", "2026-07-01"]);
    assert!(
        code == 2 && stderr.says(phrase!("cover 1 June 2026 12:00 to 1 June 2026 14:00")),
        "{stderr}"
    );
}

/// The neighbours without agreements, at prices from a file; one variant has a battery and an auction.
fn with_battery_and_auction() -> String {
    let start = NEIGHBOURS.split("[[ppa]]").next().expect("the members");
    let rest = r#"
[[series]]
name = "spot"
path = "prices.csv"
column = "price"
unit = "ct/kWh"

[sharing]
key = "dynamic"
price = "12 ct"

[[variant]]
name = "market"
battery = [{ name = "home", members = ["East"], capacity = "1 kWh", power = "1 kW", efficiency = "95 %", control = "own-use" }]
market = { kind = "uniform", bids = { random = 7 } }
"#;
    start.replace("buy = \"20 ct\"", "buy = { series = \"spot\" }") + rest
}

#[test]
fn results_are_verified_as_a_whole() {
    let cluster = Plan::nodes(1).start();
    let place = |name: &str| cluster.path(name).display().to_string();
    let read = |name: &str| std::fs::read_to_string(place(name)).expect("it is there");
    let write = |name: &str, text: &str| std::fs::write(place(name), text).expect("written");
    let price = |quarter: u64| format!("{},{}\n", (1_978_120 + quarter) * 900, 20 + quarter);
    write(
        "prices.csv",
        &("start,price\n".to_owned() + &(0..8).map(price).collect::<String>()),
    );
    write("neighbours.toml", &with_battery_and_auction());
    write("meters.csv", &neighbours());
    let (file, genesis) = (
        place("neighbours.toml"),
        format!("{}/genesis.json", cluster.data()),
    );
    let expect = |arguments: &[&str], code: i32, words: &str| {
        let Output {
            code: got,
            stdout,
            stderr,
        } = gridseal(arguments);
        assert!(
            got == code && (stdout.says(words) || stderr.says(words)),
            "{arguments:?}: {got}\n{stdout}{stderr}"
        );
    };
    let results = place("results");
    let verify = |code: i32, words: &str| expect(&["verify", &results, "--genesis", &genesis], code, words);

    expect(&["study", &file], 0, phrase!("has the tables"));
    expect(&["verify", &results], 0, phrase!("NOT CERTIFIED"));
    verify(1, phrase!("NOT CERTIFIED"));
    let Output { code, stderr, .. } = gridseal(&["verify", &results, "--since", &file]);
    assert!(
        code == 2 && stderr.says(phrase!("--since applies to a bill")),
        "{stderr}"
    );

    let certify = || {
        expect(
            &["study", &file, "--certify", &cluster.file(), "--all"],
            0,
            phrase!("Certified: "),
        )
    };
    certify();
    let earlier = read("results/certificates.ndjson");
    write("meters.csv", &neighbours().replace(",500,900", ",480,950"));
    certify();
    verify(0, phrase!("equal those in members.csv"));
    expect(&["verify", &results], 0, phrase!("SIGNERS NOT CHECKED"));
    let proofs = read("results/certificates.ndjson");
    let digest = proofs.split("study manifest ").nth(1).expect("the entry");
    assert!(read("results/report.html").contains(&format!("<code>{}</code>", &digest[..64])));

    let changed = |name: &str, text: &str, words: &str| {
        let before = read(name);
        assert_ne!(before, text);
        write(name, text);
        verify(1, words);
        write(name, &before);
    };
    let is_corrected = |line: &str| {
        let seal = &serde_json::from_str::<serde_json::Value>(line).expect("a proof")["seal"];
        seal["version"] == 1
            && seal["asset"]
                .as_str()
                .is_some_and(|asset| asset.says_last(phrase!("Anna / drawn")))
    };
    let corrected = proofs.lines().position(is_corrected);
    let lines: Vec<&str> = proofs.lines().collect();
    let with_line = |index: usize, line: &str| proofs.replacen(lines[index], line, 1);
    let certificates = "results/certificates.ndjson";
    let corrected = corrected.expect("a seal was corrected");
    changed(
        certificates,
        &with_line(
            corrected,
            earlier.lines().nth(corrected).expect("its first version"),
        ),
        phrase!("but the seals"),
    );
    changed(
        certificates,
        &with_line(9, ""),
        phrase!("seals are missing: 1 of"),
    );
    changed(certificates, &with_line(9, lines[10]), phrase!("a second seal"));
    changed(
        certificates,
        &earlier,
        phrase!("manifest.json is not the certified one"),
    );
    changed(
        "prices.csv",
        &read("prices.csv").replace(",21\n", ",12\n"),
        phrase!("prices.csv was changed"),
    );
    let (table, manifest) = (read("results/flows.csv"), read("results/manifest.json"));
    let forged = table.replace("Anna", "Ben");
    changed("results/flows.csv", &forged, phrase!("flows.csv was changed"));
    let [old, new] = [&table, &forged].map(|text| hex::encode(sha256::Sha256::digest(text)));
    write("results/flows.csv", &forged);
    changed(
        "results/manifest.json",
        &manifest.replace(&old, &new),
        phrase!("manifest.json is not the certified one"),
    );
    write("results/flows.csv", &table);

    // The folder needs nothing beside it.
    let elsewhere = tempfile::tempdir().expect("a folder");
    for file in std::fs::read_dir(&results)
        .expect("the results")
        .map(|file| file.expect("a file"))
    {
        std::fs::copy(file.path(), elsewhere.path().join(file.file_name())).expect("copied");
    }
    let copy = elsewhere.path().to_str().expect("a name");
    expect(
        &["verify", copy, "--genesis", &genesis, "--json"],
        0,
        phrase!("input files were not compared"),
    );
    expect(
        &["verify", copy, "--genesis", &genesis, "--inputs", &place("")],
        0,
        phrase!("All 3 input files are unchanged"),
    );
    expect(
        &["verify", &place(certificates), "--genesis", &genesis],
        0,
        phrase!("Only the given seals"),
    );
}

#[test]
fn names_stay_text_and_changed_tariffs_get_a_column() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("neighbours.toml");
    std::fs::write(folder.path().join("meters.csv"), neighbours()).expect("written");
    let study = |variant: &str| {
        let text = format!("{NEIGHBOURS}[[variant]]\nname = \"\\u001b[7mcheap\"\n{variant}");
        std::fs::write(&file, text).expect("written");
        let output = gridseal(&["study", file.to_str().expect("a name")]);
        let all = output.text();
        assert!(
            all.contains("\\u001b[7mcheap") && !all.contains('\u{1b}'),
            "{all}"
        );
        output
    };
    let output = study("tariff = [{ name = 'standard', buy = '10 ct' }]");
    let all = output.text();
    assert!(output.code == 0 && all.says(phrase!("saved by trading")), "{all}");
    assert!(
        all.says(phrase!(
            "supply-demand: the price follows from `buy` and `sell` in each buyer's own tariff"
        )),
        "{all}"
    );
    assert_eq!(study("sharing = { price = '1 apple' }").code, 2);
}
