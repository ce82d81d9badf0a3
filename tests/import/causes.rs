//! An import stops before it replaces a value that it can't rank, and its remedies work.

use serde_json::{Value, json};

use super::quantities::Metered;
use super::{FIRST, Node, table, write};
use crate::common::{Output, gridseal};

/// The causes of an import that must stop.
#[track_caller]
pub(super) fn causes(output: &Output) -> Vec<Value> {
    assert_eq!(output.code, 1, "{}", output.stderr);
    let printed: Value = serde_json::from_str(&output.stdout).expect("JSON");
    printed["causes"].as_array().expect("a list").clone()
}

impl Node {
    #[track_caller]
    pub(super) fn follow(&self, remedy: &Value) {
        let commands: Vec<Vec<String>> =
            serde_json::from_value(remedy["commands"].clone()).expect("commands");
        assert!(!commands.is_empty(), "{remedy}");
        for command in commands {
            let mut arguments = Vec::from_iter(command.iter().map(String::as_str));
            let cluster = self.0.path("cluster.toml").display().to_string();
            if !arguments.contains(&"--cluster") {
                arguments.extend(["--cluster", &cluster]);
            }
            let Output { code, stderr, .. } = gridseal(&arguments);
            assert_eq!(code, 0, "{command:?}: {stderr}");
        }
    }
}

#[test]
fn a_file_that_sets_a_correction_back_stops_under_any_heading() {
    let node = Node::start();
    for (wrong, right, right_wh) in [
        ("0,900", "0,100", 100),
        ("0,000", "0,100", 100),
        ("0,900", "0,000", 0),
    ] {
        for headings in [
            ["Bezug"; 3],
            ["Bezug", "Verbrauch", "Bezug"],
            ["Bezug", "Bezug", "Verbrauch"],
        ] {
            let meter = format!("{wrong}-{right}-{}", headings.join("-"));
            let options = [
                "--meter",
                &meter,
                "--replace-label",
                "Bezug",
                "--replace-label",
                "Verbrauch",
            ];
            let file = |step: usize, cells: &[&str]| table(&format!("{} (kWh)", headings[step]), cells);
            node.import(&options, &[&file(0, &["0,500", wrong])]);
            node.import(&options, &[&file(1, &["0,500", right])]);

            let found = causes(&node.run(&options, &[&file(2, &["0,500", wrong, "0,700"])]));
            let facts = Vec::from_iter(
                found
                    .iter()
                    .map(|cause| json!([cause["name"], cause["meter"], cause["firstEpoch"]])),
            );
            assert_eq!(facts, [json!(["undone-correction", meter, FIRST + 1])]);
            assert_eq!(node.metered(&meter, 2), Metered::default());

            node.follow(&found[0]["remedies"][1]);
            let booked = [0, 1, 2].map(|quarter| node.metered(&meter, quarter));
            assert_eq!(booked, [500, right_wh, 700].map(Metered::only_drawn), "{meter}");
        }
    }
}

#[test]
fn a_second_inverter_is_kept_or_replaced_as_the_user_says() {
    let node = Node::start();
    for (remedy, fed_in_wh) in [(0, 700), (1, 300)] {
        let meter = format!("roof{remedy}");
        node.import(&["--meter", &meter], &[&table("Erzeugung (kWh)", &["0,400"])]);

        let found = causes(&node.run(&["--meter", &meter], &[&table("Einspeisung (kWh)", &["0,300"])]));
        assert_eq!(
            json!([found[0]["name"], found[0]["label"], found[0]["wattHours"]]),
            json!(["replaced-label", "Erzeugung", 400])
        );
        assert_eq!(node.metered(&meter, 0).fed_in_wh, 400);

        node.follow(&found[0]["remedies"][remedy]);
        assert_eq!(node.metered(&meter, 0).fed_in_wh, fed_in_wh);
    }
}

#[test]
fn one_run_names_all_causes_and_each_is_accepted_by_its_own_name() {
    let node = Node::start();
    let load = |cells: &[&str]| table("Bezug (kWh)", cells);
    node.import(&["--meter", "m"], &[&load(&["0,900"])]);
    node.import(&["--meter", "m"], &[&load(&["0,100"])]);

    let files = [load(&["0,900", "0,200"]), load(&["0,900", "0,300"])];
    let run = |options: &str| node.run(&Vec::from_iter(options.split(' ')), &[&files[0], &files[1]]);
    let names = |options| Vec::from_iter(causes(&run(options)).iter().map(|cause| cause["name"].clone()));
    assert_eq!(names("--meter m"), ["conflicting-files", "undone-correction"]);
    assert_eq!(
        names("--meter m --accept conflicting-files"),
        ["undone-correction"]
    );

    let accepted =
        run("--meter m --accept conflicting-files --accept undone-correction --accept replaced-label");
    assert_eq!(
        accepted.parse().json["accepted"],
        json!(["conflicting-files", "undone-correction"])
    );
    assert_eq!(
        [0, 1].map(|quarter| node.metered("m", quarter)),
        [900, 300].map(Metered::only_drawn)
    );
}

#[test]
fn a_dry_run_stops_at_files_that_differ_and_its_remedy_has_no_token() {
    let folder = tempfile::tempdir().expect("a folder");
    let first = write(folder.path(), "first.csv", &table("Bezug (kWh)", &["0,400"]));
    let second = write(folder.path(), "second.csv", &table("Verbrauch (kWh)", &["0,410"]));
    let dry_run = |options: &[&str]| {
        gridseal(
            &[
                &["import", "--dry-run", "--json", "--meter", "m", &first, &second],
                options,
            ]
            .concat(),
        )
    };

    let stopped = dry_run(&["--token", "secret"]);
    assert_eq!(causes(&stopped)[0]["files"], json!([first, second]));
    assert!(!(stopped.stdout + &stopped.stderr).contains("secret"));

    assert_eq!(
        dry_run(&["--accept", "conflicting-files"]).parse().json["drawn"],
        410
    );
}

/// Five-minute rows from the first quarter-hour of [`table`] on.
fn by_minute(heading: &str, minutes: impl Iterator<Item = u64>) -> String {
    let mut text = format!("start,{heading} (Wh)\n");
    for minute in minutes {
        let start = jiff::Timestamp::from_second((FIRST * 900 + minute * 60).cast_signed()).expect("a time");
        text += &format!("{start},{}\n", 100 + minute * 7 % 90);
    }
    text
}

#[test]
fn a_quarter_hour_that_lacks_a_row_stops_until_it_is_accepted() {
    let node = Node::start();
    let minutes = (0..1440).step_by(5).filter(|minute| *minute != 725);
    let file = by_minute("consumption", minutes);

    let found = causes(&node.run(&["--meter", "ann"], &[&file]));
    let facts = Vec::from_iter(found.iter().map(|cause| {
        json!([
            cause["name"],
            cause["meters"],
            cause["firstEpoch"],
            cause["values"]
        ])
    }));
    assert_eq!(facts, [json!(["missing-values", ["ann"], FIRST + 48, 1])]);

    node.import(&["--meter", "ann", "--accept", "missing-values"], &[&file]);
    assert_eq!(node.metered("ann", 48).drawn_wh, 270);

    // A community imports all of its files again each month.
    node.import(&["--meter", "ann"], &[&file]);
}

#[test]
fn a_plants_outage_at_noon_is_no_night_and_stops_a_dry_run_too() {
    let node = Node::start();
    let minutes = (0..1440).step_by(5).filter(|minute| !(725..790).contains(minute));
    let file = by_minute("production", minutes);
    let path = write(&node.0.path("files"), "roof.csv", &file);

    let import = node.run(&["--meter", "roof"], &[&file]);
    let dry_run = gridseal(&["import", "--dry-run", "--json", "--meter", "roof", &path]);
    for output in [import, dry_run] {
        let found = causes(&output);
        let facts = Vec::from_iter(found.iter().map(|cause| json!([cause["name"], cause["values"]])));
        assert_eq!(facts, [json!(["missing-values", 2])]);
    }
}

#[test]
fn whole_missing_quarter_hours_and_a_plants_nights_stop_no_import() {
    let node = Node::start();
    let minutes = || (0..2880).step_by(5);

    let load = by_minute(
        "consumption",
        minutes().filter(|minute| !(720..735).contains(minute)),
    );
    node.import(&["--meter", "ann"], &[&load]);
    assert_eq!(node.metered("ann", 48), Metered::default());

    let daylight = minutes().filter(|minute| (365..1180).contains(&(minute % 1440)));
    node.import(&["--meter", "roof"], &[&by_minute("production", daylight)]);
    assert_eq!(node.metered("roof", 24).fed_in_wh, 305);
}
