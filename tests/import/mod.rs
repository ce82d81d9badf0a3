//! `gridseal import`, without a cluster and with one.

mod clearing;
mod corrections;
mod estimates;
mod history;
mod reading;
mod registers;
mod resealing;
mod sealing;

use serde_json::{Value, json};

use crate::common::{Cluster, Plan};

const DAY: &str = "\
Zählpunkt;Datum;Zeit von;Zeit bis;Verbrauch [kWh]
AT0020000000000000000000000099902;01.06.2026;00:00;00:15;0,1
AT0020000000000000000000000099902;01.06.2026;00:15;00:30;0,25
";

/// The first quarter-hour of [`table`].
const FIRST: u64 = 1_934_492;

/// Quarter-hours from 4 March 2025 00:00 in central Europe on, a row of cells each.
fn table(headings: &str, rows: &[&str]) -> String {
    let time = |quarter: usize| format!("04.03.2025 {:02}:{:02}", quarter / 4, quarter % 4 * 15);
    let rows = rows.iter().enumerate();
    let rows = rows.map(|(quarter, cells)| format!("{};{};{cells}\n", time(quarter), time(quarter + 1)));
    rows.fold(format!("Von;Bis;{headings}\n"), |text, row| text + &row)
}

fn write(folder: &std::path::Path, name: &str, text: &str) -> String {
    let path = folder.join(name);
    std::fs::create_dir_all(path.parent().expect("a folder")).expect("created");
    std::fs::write(&path, text).expect("written");
    path.display().to_string()
}

/// A node that works by rules 2.
struct Node(Cluster);

impl Node {
    fn start() -> Self {
        let cluster = Plan::nodes(1).start();
        Self(cluster)
    }

    fn run(&self, options: &[&str], files: &[&str]) -> (i32, String, String) {
        let paths = files.iter().enumerate();
        let paths: Vec<String> = paths
            .map(|(place, text)| write(&self.0.path("files"), &format!("{place}.csv"), text))
            .collect();
        let paths: Vec<&str> = paths.iter().map(String::as_str).collect();
        self.0.cli(&[&["import", "--json"], options, &paths].concat())
    }

    /// Runs a command line that must succeed, and returns its output and its notes.
    #[track_caller]
    fn command(&self, line: &str) -> (String, String) {
        let (code, out, notes) = self.0.cli(&Vec::from_iter(line.split(' ')));
        assert_eq!(code, 0, "{line}: {notes}");
        (out, notes)
    }

    /// How many values were new, changed and known, and the notes.
    #[track_caller]
    fn import(&self, options: &[&str], files: &[&str]) -> ([u64; 3], String) {
        let (code, out, notes) = self.run(options, files);
        assert_eq!(code, 0, "{notes}");
        let counts: Value = serde_json::from_str(&out).expect("JSON");
        (
            ["new", "changed", "known"].map(|name| counts[name].as_u64().expect("a number")),
            notes,
        )
    }

    /// Books the first quarter-hour as any client can, and as earlier releases imported it.
    fn set(&self, meter: &str, label: &str, drawn: i64) {
        let total = json!({"meterId": meter, "epoch": FIRST, "drawn": drawn, "label": label});
        self.0.ok(1, "balancing.setSettlement", &total);
    }

    /// What a meter drew and fed in during a quarter-hour, over all labels.
    fn metered(&self, meter: &str, quarter: u64) -> [i64; 2] {
        let journal = self.0.ok(
            1,
            "balancing.journal",
            &json!({"assetId": meter, "epoch": FIRST + quarter}),
        );
        let mut sums = [0; 2];
        for statement in journal["statements"].as_array().expect("a list") {
            if statement["kind"] == "metered" {
                let is_back = statement["back"] == true;
                let energy = statement["energy"].as_i64().expect("a number");
                sums[usize::from((statement["to"] == meter) == is_back)] +=
                    if is_back { -energy } else { energy };
            }
        }
        sums
    }
}
