//! `gridseal import`, without a cluster and with one.

mod caps;
mod causes;
mod clearing;
mod corrections;
mod estimates;
mod history;
mod quantities;
mod reading;
mod registers;
mod resealing;
mod sealing;
mod values;

use serde_json::json;

use self::quantities::{Counts, Metered};
use crate::common::{Cluster, Output, Plan};

const DAY: &str = "\
Zählpunkt;Datum;Zeit von (Europe/Vienna);Zeit bis;Verbrauch [kWh]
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
    rows.fold(format!("Von (Europe/Vienna);Bis;{headings}\n"), |text, row| {
        text + &row
    })
}

/// The same file with times that name no zone.
fn without_zone(text: &str) -> String {
    text.replace(" (Europe/Vienna)", "")
}

fn write(folder: &std::path::Path, name: &str, text: &str) -> String {
    let path = folder.join(name);
    std::fs::create_dir_all(path.parent().expect("a folder")).expect("created");
    std::fs::write(&path, text).expect("written");
    path.display().to_string()
}

/// What a successful import reports.
struct Imported {
    counts: Counts,
    notes: String,
}

/// A node that works by rules 2.
struct Node(Cluster);

impl Node {
    fn start() -> Self {
        let cluster = Plan::nodes(1).start();
        Self(cluster)
    }

    fn run(&self, options: &[&str], files: &[&str]) -> Output {
        let paths = files.iter().enumerate();
        let paths: Vec<String> = paths
            .map(|(place, text)| write(&self.0.path("files"), &format!("{place}.csv"), text))
            .collect();
        let paths: Vec<&str> = paths.iter().map(String::as_str).collect();
        self.0.cli(&[&["import", "--json"], options, &paths].concat())
    }

    /// Runs a command line that must succeed.
    #[track_caller]
    fn command(&self, line: &str) -> Output {
        let output = self.0.cli(&Vec::from_iter(line.split(' ')));
        assert_eq!(output.code, 0, "{line}: {}", output.stderr);
        output
    }

    /// Runs an import that must succeed.
    #[track_caller]
    fn import(&self, options: &[&str], files: &[&str]) -> Imported {
        let Output { code, stdout, stderr } = self.run(options, files);
        assert_eq!(code, 0, "{stderr}");
        Imported {
            counts: serde_json::from_str(&stdout).expect("the counts"),
            notes: stderr,
        }
    }

    /// Books the first quarter-hour as any client can, and as earlier releases imported it.
    fn set(&self, meter: &str, label: &str, drawn: i64) {
        let total = json!({"meterId": meter, "epoch": FIRST, "drawn": drawn, "label": label});
        self.0.ok(1, "balancing.setSettlement", &total);
    }

    /// What a meter drew and fed in during a quarter-hour, over all labels.
    fn metered(&self, meter: &str, quarter: u64) -> Metered {
        let journal = self.0.ok(
            1,
            "balancing.journal",
            &json!({"assetId": meter, "epoch": FIRST + quarter}),
        );
        let mut metered = Metered::default();
        for statement in journal["statements"].as_array().expect("a list") {
            if statement["kind"] == "metered" {
                let is_back = statement["back"] == true;
                let energy = statement["energy"].as_i64().expect("a number");

                // A statement that takes energy back runs against the flow that it corrects.
                let is_inbound = statement["to"] == meter;
                let sum = if is_inbound == is_back {
                    &mut metered.fed_in_wh
                } else {
                    &mut metered.drawn_wh
                };
                *sum += if is_back { -energy } else { energy };
            }
        }
        metered
    }
}
