//! Totals that the cluster refuses, or that need consent, are kept and hold no others up.

use std::fs::{self, File};

use ledger::Role;
use phrases::{Says as _, phrase};
use serde_json::json;

use super::{command, has_estimates, meter, one_sided_bill, trading, work};
use crate::common::Output;
use crate::common::parties::Party;

/// Forwards readings, each a meter, the epoch at whose start it was taken, and watt-hours.
pub(super) fn run(party: &Party, config: &str, readings: &[(&str, u64, u64)]) -> Output {
    let lines: Vec<_> = readings
        .iter()
        .map(|(id, epoch, wh)| format!("{id} {}", json!({"t": epoch * 900, "wh": wh})))
        .collect();
    let input = party.dir.join("lines");
    fs::write(&input, lines.join("\n")).expect("a file");
    command(party, config)
        .stdin(File::open(input).expect("the file"))
        .output()
        .expect("it runs")
        .into()
}

#[test]
fn totals_beyond_the_budget_wait_and_are_sent_in_parts_that_fit() {
    let (parties, _network) = trading(900, &["roof"]);
    let [coop, factory, grid] = &parties.all;
    let key = grid.ok(&["keys", "new", "work.key"]);
    let set_budget = |bytes: u64| {
        let (key, bytes) = (format!("key={}", key.trim()), format!("memory_bytes={bytes}"));
        for party in [coop, factory] {
            party.ok(&[
                "call",
                "access.setLimits",
                &key,
                &bytes,
                "--key",
                "data/admin.key",
            ]);
        }
    };
    let (config, first) = (meter("coop/roof", true), coop.now().get() / 900_000 - 30);
    let readings: Vec<_> = (0..=8)
        .map(|n| ("coop/roof", first + n, 1_000 + 10 * n * n))
        .collect();

    // An open epoch takes about 3,000 bytes.
    set_budget(1_000);
    let Output { code, stderr, .. } = run(grid, &config, &readings);
    assert_eq!(code, 1, "{stderr}");
    assert!(
        stderr.says(phrase!("8 total(s) of coop/roof wait")) && stderr.contains("access.setLimits"),
        "{stderr}"
    );

    set_budget(16_000);
    let Output { code, stderr, .. } = run(grid, &config, &[]);
    assert!(code == 0 && stderr.says(phrase!("booked 8 total(s)")), "{stderr}");
    let bill = one_sided_bill(coop, "coop/roof", first..first + 8);
    assert!(bill["fedInKwh"] == "0.640" && !has_estimates(&bill), "{bill}");
}

#[test]
fn old_and_refused_totals_wait_until_they_are_released() {
    let (parties, _network) = trading(900, &["roof"]);
    let [coop, factory, grid] = &parties.all;
    let recent = coop.now().get() / 900_000 - 20;
    let old = recent - 100 * 96;
    let config = ["coop/roof", "factory/roof", "stranger"]
        .map(|id| meter(id, true))
        .concat();
    // The forwarder is told to ignore the readings' labels, so that the ledger has to refuse.
    let config = format!("separate = ['virtual_1', 'virtual_2']\n{config}");
    let forward = |readings: &[(&str, u64, u64)]| run(grid, &config, readings);
    let digest = |log: &str| log.split_once("gridseal approve ").expect(log).1[..64].to_owned();
    // Readings have booked the first of two epochs.
    for (epoch, wh) in [(recent, 50), (recent + 1, 80)] {
        work(
            grid,
            &format!(
                "call metering.updateReading meterId=factory/roof reading={wh} time={}",
                epoch * 900_000
            ),
        );
    }

    let Output { code, stderr, .. } = forward(&[
        ("coop/roof", old, 1_000),
        ("coop/roof", old + 3, 1_600),
        ("factory/roof", recent, 50),
        ("factory/roof", recent + 1, 80),
        ("factory/roof", recent + 2, 120),
        ("stranger", recent, 10),
        ("stranger", recent + 1, 15),
    ]);
    assert_eq!(code, 1, "{stderr}");
    for part in [
        phrase!("3 total(s) of coop/roof wait"),
        phrase!("1 total(s) of factory/roof wait"),
        phrase!("1 total(s) of stranger wait"),
    ] {
        assert!(stderr.says(part), "{part} in {stderr}");
    }
    assert_eq!(
        one_sided_bill(factory, "factory/roof", recent..recent + 2)["drawnKwh"],
        "0.070"
    );
    assert_eq!(digest(&forward(&[]).stderr), digest(&stderr));
    let asked = grid
        .read(&grid.key("work.key"), "access.pending", &json!({"signed": true}))
        .ok();
    assert_eq!(asked["actions"].as_array().map(Vec::len), Some(1), "{asked}");

    let (_, release) = stderr.split_once("first run `gridseal ").expect(&stderr);
    work(grid, release.split('`').next().expect("a command"));
    parties.grant(&grid.key("work.key"), Role::Metering, "stranger");
    for party in [coop, factory] {
        work(party, &format!("approve {}", digest(&stderr)));
    }
    let Output { code, stderr, .. } = forward(&[]);
    assert!(code == 0 && stderr.says(phrase!("booked 5 total(s)")), "{stderr}");
    let bill = one_sided_bill(coop, "coop/roof", old..old + 3);
    assert!(bill["fedInKwh"] == "0.600" && has_estimates(&bill), "{bill}");
}

#[test]
fn another_folders_totals_stay_until_they_are_released() {
    let (parties, _network) = trading(900, &["roof"]);
    let [coop, _, grid] = &parties.all;
    let first = coop.now().get() / 900_000 - 30;
    let readings = |wh: u64| Vec::from_iter((0..=4).map(|n| ("coop/roof", first + n, 7_000 + wh * n)));
    let config = meter("coop/roof", true);
    assert_eq!(run(grid, &config, &readings(550)).code, 0);

    let config = format!("data = 'second'\n{config}");
    let Output { code, stderr, .. } = run(grid, &config, &readings(120));
    assert!(
        code == 1 && stderr.says(phrase!("4 total(s) of coop/roof wait")),
        "{stderr}"
    );
    assert_eq!(
        one_sided_bill(coop, "coop/roof", first..first + 4)["fedInKwh"],
        "2.200"
    );

    let release = stderr
        .split('`')
        .find(|part| part.starts_with("replace_folders"))
        .expect(&stderr);
    let Output { code, stderr, .. } = run(grid, &format!("{release}\n{config}"), &[]);
    assert!(code == 0 && stderr.says(phrase!("booked 4 total(s)")), "{stderr}");
    assert_eq!(
        one_sided_bill(coop, "coop/roof", first..first + 4)["fedInKwh"],
        "0.480"
    );
}
