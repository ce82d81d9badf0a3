//! An import stops at values that are worse than the ledger's, or can't be right, and its remedies work.

use serde_json::{Value, json};

use super::causes::causes;
use super::quantities::Metered;
use super::{FIRST, Node, write};
use crate::common::gridseal;

/// A day's rows of so many minutes. Days count from the first quarter-hour of [`super::table`].
fn day(heading: &str, day: u64, step: u64, energy_wh: impl Fn(u64) -> u64) -> String {
    let mut text = format!("start,{heading} (Wh)\n");
    for minute in (0..1_440).filter(|minute| minute % step == 0) {
        let seconds = (FIRST + day * 96) * 900 + minute * 60;
        let start = jiff::Timestamp::from_second(seconds.cast_signed()).expect("a time");
        text += &format!("{start},{}\n", energy_wh(minute));
    }
    text
}

fn household(minute: u64) -> u64 {
    200 + minute * 7 % 90
}

impl Node {
    /// The only cause of an import that must stop.
    #[track_caller]
    fn cause(&self, options: &[&str], file: &str, name: &str) -> Value {
        let found = causes(&self.run(options, &[file]));
        assert_eq!(Vec::from_iter(found.iter().map(|cause| &cause["name"])), [name]);
        found[0].clone()
    }
}

#[test]
fn hours_replace_quarter_hours_only_on_request() {
    let node = Node::start();
    let options = ["--meter", "sauna"];
    let quarters = day(
        "consumption",
        0,
        15,
        |minute| if minute % 60 == 0 { 4_000 } else { 0 },
    );
    node.import(&options, &[&quarters]);

    let same = node
        .run(&options, &[&day("consumption", 0, 60, |_| 4_000)])
        .parse()
        .json;
    assert_eq!(
        json!([same["booked"], same["ignoredCoarseOrCut"]]),
        json!([0, 96])
    );

    // The hour from minute 960 begins the second batch that is read from the ledger.
    let other = day(
        "consumption",
        0,
        60,
        |minute| if minute == 960 { 4_400 } else { 4_000 },
    );
    let cause = node.cause(&options, &other, "coarser-values");
    assert_eq!(cause["first"], json!({"ledgerWh": 4_000, "filesWh": 4_400}));

    node.follow(&cause["remedies"][1]);
    let booked = [60, 63, 64, 67].map(|quarter| node.metered("sauna", quarter));
    assert_eq!(booked, [4_000, 0, 1_100, 1_100].map(Metered::only_drawn));
}

#[test]
fn a_second_file_with_the_same_heading_is_added_or_corrects_as_the_user_says() {
    let node = Node::start();
    let inverter = |peak_wh| {
        day("production", 0, 60, |minute| {
            if (600..900).contains(&minute) { peak_wh } else { 0 }
        })
    };

    for (remedy, fed_in_wh) in [(0, 2_000), (2, 500)] {
        let meter = format!("roof{remedy}");
        let options = ["--meter", &meter];
        node.import(&options, &[&inverter(6_000)]);

        let cause = node.cause(&options, &inverter(2_000), "overwritten-meter");
        assert_eq!(
            json!([cause["ledgerWh"], cause["filesWh"]]),
            json!([30_000, 10_000])
        );
        assert_eq!(node.metered(&meter, 40).fed_in_wh, 1_500);

        node.follow(&cause["remedies"][remedy]);
        assert_eq!(node.metered(&meter, 40).fed_in_wh, fed_in_wh);
    }
}

#[test]
fn an_impossible_value_stops_an_import_and_its_dry_run_until_a_fuse_carries_it() {
    let node = Node::start();
    let file = day("consumption", 0, 15, |minute| {
        if minute == 750 { 400_000 } else { household(minute) }
    });

    let path = write(&node.0.path("files"), "flat.csv", &file);
    let dry_run = causes(&gridseal(&["import", "--dry-run", "--json", &path]));
    assert_eq!(dry_run[0]["name"], "impossible-value");

    let cause = node.cause(&["--meter", "flat", "--fuse=80"], &file, "impossible-value");
    assert_eq!(cause["largest"]["epoch"], FIRST + 50);

    node.follow(&cause["remedies"][1]);
    assert_eq!(node.metered("flat", 50), Metered::only_drawn(400_000));
}

#[test]
fn a_later_file_with_the_wrong_flow_stops_and_its_remedy_has_the_right_one() {
    let node = Node::start();
    let file = |number| day("value", number, 15, household);
    node.import(&["--meter", "west", "--flow", "drawn"], &[&file(0)]);

    let cause = node.cause(
        &["--meter", "west", "--flow", "fed-in"],
        &file(3),
        "reversed-meter",
    );
    assert_eq!(json!([cause["meter"], cause["flow"]]), json!(["west", "fed-in"]));

    node.follow(&cause["remedies"][0]);
    assert_eq!(node.metered("west", 3 * 96), Metered::only_drawn(200));
}
