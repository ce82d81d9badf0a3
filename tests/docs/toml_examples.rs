//! Gives every `toml` block of the manual to the reader that it is meant for.

use std::fs;
use std::path::Path;

use config::{Cluster, Tls};
use study::Study;
use toml::{Table, Value};

use super::page::Page;

/// What fragments of a community file are merged into. It has the names that they refer to.
const COMMUNITY: &str = r#"
name = "Base"
time_zone = "Europe/Berlin"
files = [{ path = "meters.csv" }]
series = [{ name = "spot", path = "prices.csv", column = "Day-ahead", unit = "EUR/MWh" }]
tariff = [{ name = "standard", buy = "24 ct", sell = "8 ct" }]
sharing = { key = "dynamic", price = "12 ct" }
member = [
    { name = "Bakery" }, { name = "Number 8" }, { name = "Number 12" }, { name = "House 3" }, { name = "Wind" }, { name = "Mill" },
]
"#;

/// The files that the examples name: path, heading, and the rows of each quarter-hour after its time.
const FILES: [(&str, &str, &str); 4] = [
    (
        "meters.csv",
        "start,meter,Consumption (Wh)",
        "Bakery,5;Number 8,6;Number 12,7;House 3,8;Wind,9;Mill,4;M-204,3;pump,2",
    ),
    ("anna/2026-06.csv", "start,Consumption (Wh)", "5"),
    ("prices.csv", "start,Day-ahead,CO2", "80,300"),
    (
        "trades.csv",
        "time,seller,buyer,energy_wh,price",
        "Wind,Mill,1,0.15",
    ),
];

#[test]
fn every_toml_block_is_accepted() {
    let folder = tempfile::tempdir().expect("a folder");
    write_files(folder.path());
    let mut accepted = 0;
    for page in Page::all() {
        let blocks = page.blocks();
        let blocks: Vec<_> = blocks.iter().filter(|block| block.language == "toml").collect();
        assert_eq!(
            blocks.len(),
            page.text.matches("```toml").count(),
            "{} has an indented block",
            page.name
        );
        for block in blocks {
            if page.name == "README.md" && block.body.starts_with("title =") {
                let example = include_str!("../../sim/scenarios/ppa-partition.toml");
                assert_eq!(
                    block.body.trim(),
                    example.trim(),
                    "the README shows the built-in example"
                );
                continue;
            }
            // The simulator reads these when the page's examples are run.
            let command = format!("\ngridseal-sim scenario {}", block.note);
            let is_run = !block.note.is_empty() && page.text.contains(&command);
            if super::SIMULATOR_PAGES.contains(&page.name.as_str()) && is_run {
                continue;
            }
            if let Err(error) = read(block.body, folder.path()) {
                panic!("{}, the block on line {}:\n{error}", page.name, block.line);
            }
            accepted += 1;
        }
    }
    assert!(accepted > 10, "only {accepted} blocks were found");
    for wrong in [
        "imbalance_by = '1 ct'",
        "[market]\nkind = 'dutch'",
        "epoch_ms = 900_000\ndevelopment = false\n[[node]]\nid = 1",
        "development = false\n[[node]]\nid = 1\napi = 'a:1'\npeer = 'a:2'",
    ] {
        assert!(read(wrong, folder.path()).is_err(), "{wrong} is accepted");
    }
}

fn write_files(folder: &Path) {
    for (path, heading, rows) in FILES {
        let mut lines = vec![heading.to_owned()];
        for quarter in 0..96 {
            let time = format!("2026-06-01T{:02}:{:02}+02:00", quarter / 4, quarter % 4 * 15);
            // The last digit varies, because constant values could also be a counter's readings.
            let digit = quarter * 7 % 10;
            lines.extend(rows.split(';').map(|row| format!("{time},{row}{digit}")));
        }
        let path = folder.join(path);
        fs::create_dir_all(path.parent().expect("a parent")).expect("the folder");
        fs::write(path, lines.join("\n") + "\n").expect("the file");
    }
}

/// Reads a cluster's or a forwarder's file, or runs a study with these keys at the top level, in a tariff or
/// in `[sharing]`.
fn read(text: &str, folder: &Path) -> Result<(), String> {
    let fragment: Table = toml::from_str(text).map_err(|error| error.to_string())?;
    if fragment.contains_key("node") {
        // A reader who copies the file must not get a default that can't be changed later.
        if !fragment.contains_key("epoch_ms") || !fragment.contains_key("development") {
            return Err("a cluster file must state epoch_ms and development".to_owned());
        }
        let parsed = Cluster::parse("cluster.toml", text).and(Tls::parse("cluster.toml", text));
        return parsed.map(drop).map_err(|error| error.to_string());
    }
    if fragment.contains_key("mqtt") {
        let parsed = forward::Config::parse(Path::new("forward.toml"), text);
        return parsed.map(drop).map_err(|error| error.to_string());
    }
    let mut errors = Vec::new();
    for place in ["the top level", "tariff", "sharing"] {
        let mut community = Value::Table(toml::from_str(COMMUNITY).expect("TOML"));
        let target = match place {
            "tariff" => &mut community[place][0],
            "sharing" => &mut community[place],
            _ => &mut community,
        };
        let target = target.as_table_mut().expect("a table");
        for (key, mut value) in fragment.clone() {
            if let (Some(Value::Array(base)), Value::Array(files), "files") =
                (target.get(&key), &mut value, key.as_str())
            {
                files.extend_from_slice(base);
            }
            target.insert(key, value);
        }
        let file = folder.join("community.toml");
        fs::write(&file, toml::to_string(&community).expect("TOML")).expect("the file");
        match Study::run(&file) {
            Ok(_) => return Ok(()),
            Err(error) => errors.push(format!("in {place}: {error}")),
        }
    }
    Err(errors.join("\n"))
}
