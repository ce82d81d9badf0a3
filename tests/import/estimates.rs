//! Estimates and revisions.

use serde_json::{Value, json};

use super::quantities::Counts;
use super::{FIRST, Node, table, write};
use crate::common::cluster::SOON;
use crate::common::{Output, eventually, gridseal};

/// An MSCONS message that was issued on a day of March 2025, with two equal values from [`FIRST`] on.
pub(super) fn message(day: u8, is_estimate: bool, kwh: u8) -> String {
    let (date, quality) = (format!("202503{day:02}"), if is_estimate { 67 } else { 220 });
    let values = [(2300, 2315), (2315, 2330)].map(|(from, to)| {
        format!("QTY+{quality}:{kwh}'DTM+163:20250303{from}?+00:303'DTM+164:20250303{to}?+00:303'")
    });
    format!(
        "UNA:+.? 'UNB+UNOC:3+9900000000001:500+9900000000002:500+{}:0800+R++TL'UNH+1+MSCONS:D:04B:UN:2.4c'BGM+7+D+9'\
         DTM+137:{date}0800?+00:303'UNS+D'NAD+DP'LOC+172+{LOCATION}'LIN+1'PIA+5+1-1?:1.29.0:SRW'{}UNT+15+1'UNZ+1+R'",
        &date[2..],
        values.concat()
    )
}

pub(super) const LOCATION: &str = "50000000001";

#[test]
fn across_files_a_measured_value_wins_and_then_the_one_issued_later() {
    let folder = tempfile::tempdir().expect("a folder");
    let winner = |options: &[&str], messages: [(u8, bool, u8); 3], expected: (i64, bool)| {
        let files = messages.map(|(day, is_estimate, kwh)| {
            write(
                folder.path(),
                &format!("{day}/message.txt"),
                &message(day, is_estimate, kwh),
            )
        });
        for order in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
            let files = order.map(|place| files[place].as_str());
            let Output { code, stdout, stderr } =
                gridseal(&[&["import", "--dry-run", "--json"], options, &files].concat());
            assert_eq!((code, stdout.lines().count()), (0, 2), "{stderr}");
            for line in stdout.lines() {
                let value: Value = serde_json::from_str(line).expect("JSON");
                assert_eq!(
                    json!([value["drawn"], value["estimated"]]),
                    json!(expected),
                    "{messages:?} {order:?}"
                );
            }
        }
    };
    winner(&[], [(5, true, 4), (6, false, 2), (7, false, 1)], (1000, false));
    winner(&[], [(5, false, 1), (6, false, 2), (7, false, 1)], (1000, false));
    winner(&[], [(5, false, 1), (6, false, 2), (7, true, 1)], (2000, false));
    winner(&[], [(5, true, 3), (6, false, 3), (7, true, 4)], (3000, false));
    winner(&[], [(5, true, 3), (6, true, 2), (7, true, 4)], (4000, true));
    winner(
        &["--replace-measured"],
        [(5, true, 3), (6, false, 2), (7, true, 4)],
        (4000, true),
    );
}

#[test]
fn an_estimate_is_billed_as_one_and_replaces_no_measured_value_unless_asked() {
    let node = Node::start();
    let other_label = table("Verbrauch (kWh)", &["3,0", "3,0"]);
    let (asked, named) = (&["--replace-measured"][..], &["--meter", LOCATION][..]);
    let estimate = |kwh| message(5, true, kwh);
    let measured = |kwh| message(6, false, kwh);
    // The options and the file; how many values are new, changed and known; the bill's kWh, and whether it
    // names estimates.
    let steps = [
        (&[][..], estimate(4), Counts::only_new(2), "8.000", true),
        (&[], estimate(4), Counts::only_known(2), "8.000", true),
        (&[], estimate(0), Counts::only_changed(2), "0.000", true),
        (&[], measured(0), Counts::only_changed(2), "0.000", false),
        (&[], estimate(4), Counts::NONE, "0.000", false),
        (&[], measured(1), Counts::only_changed(2), "2.000", false),
        (&[], estimate(1), Counts::only_known(2), "2.000", false),
        (asked, estimate(3), Counts::only_changed(2), "6.000", true),
        (
            named,
            other_label.clone(),
            Counts::only_changed(2),
            "6.000",
            false,
        ),
        (asked, estimate(5), Counts::only_changed(2), "10.000", true),
        (named, other_label, Counts::only_changed(2), "6.000", false),
        (&[], estimate(5), Counts::NONE, "6.000", false),
        (asked, estimate(5), Counts::only_changed(2), "10.000", true),
        (&[], estimate(6), Counts::only_changed(2), "12.000", true),
    ];
    for (step, (options, file, counts, kwh, is_estimated)) in steps.into_iter().enumerate() {
        let imported = node.import(&[&["--seal"], options].concat(), &[&file]);
        assert_eq!(imported.counts, counts, "step {step}: {}", imported.notes);
        let period = eventually("a final bill", SOON, || {
            let answer = node.0.ok(
                1,
                "balancing.bill",
                &json!({"assetId": LOCATION, "from": FIRST, "to": FIRST + 1}),
            );
            (answer["bill"]["final"] == true).then(|| answer["bill"]["period"].clone())
        });
        assert_eq!(period["drawnKwh"], kwh, "step {step}");
        assert_eq!(
            period["remarks"][0]["remark"] == "estimated",
            is_estimated,
            "step {step}"
        );
        assert!(!period["metered"].to_string().contains('#'), "{period}");
    }
}
