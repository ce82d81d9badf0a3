//! `gridseal community import` on a development cluster. `parties::community_page` runs it on a jointly
//! founded one.

use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use crate::common::{Cluster, Output, Plan};

/// 1 June 2026, 00:00 UTC.
const FIRST: u64 = 1_978_080;

const VALUES: &str = "\
Metering point,start,Consumption (kWh)
old,2026-06-01T00:00Z,0.4
old,2026-06-01T00:15Z,0
new,2026-06-01T00:30Z,1.5
new,2026-06-01T00:45Z,0.5
";

struct Lane(Cluster);

impl Lane {
    fn write(&self, name: &str, text: &str) -> String {
        std::fs::write(self.0.path(name), text).expect("written");
        self.0.path(name).display().to_string()
    }

    fn set_meters(&self, meters: &str) {
        let text = format!(
            "name = 'lane'\ntime_zone = 'UTC'\nfiles = [{{ path = 'values*.csv', layout = 'layout.toml' }}]\n\
             [operation]\nfrom = '2026-06-01'\n[[tariff]]\nname = 'all'\nbuy = '30 ct'\nsell = '5 ct'\n\
             [[member]]\nname = 'Ann'\nmeters = {meters}\n[[member]]\nname = 'Ben'\n[sharing]\nkey = 'dynamic'\nprice = '10 ct'\n"
        );
        self.write("community.toml", &text);
    }

    /// Runs a subcommand that must exit with this code.
    #[track_caller]
    fn run(&self, command: &str, arguments: &[&str], expected: i32) -> Output {
        let file = self.0.path("community.toml").display().to_string();
        let output = self.0.cli(&[&["community", command, &file], arguments].concat());
        assert_eq!(output.code, expected, "{}", output.text());
        output
    }

    /// The energy of each statement of a meter's first four epochs, all of which must be certified.
    fn values(&self, meter: &str) -> Value {
        let epochs = self.0.ok(1, "balancing.epochs", &json!({}));
        for epoch in epochs.as_array().expect("a list") {
            assert!(
                epoch["certified"] == true && epoch["open"].as_u64().unwrap_or(0) == 0,
                "{epoch}"
            );
        }
        let of = |epoch| {
            let journal = self.0.ok(
                1,
                "balancing.journal",
                &json!({"assetId": format!("lane/meter/{meter}"), "epoch": epoch}),
            );
            let statements = journal["statements"].as_array().expect("a list").iter();
            statements
                .map(|statement| statement["energy"].clone())
                .collect::<Value>()
        };
        (FIRST..FIRST + 4).map(of).collect()
    }
}

#[test]
fn an_exchanged_meter_is_named_and_booked_once_the_file_has_it() {
    let lane = Lane(Plan::nodes(1).start());
    let (values, layout) = (
        lane.write("values.csv", VALUES),
        lane.0.path("layout.toml").display().to_string(),
    );
    let Output { code, stderr, .. } =
        crate::common::gridseal(&["import", "--dry-run", "--save-layout", &layout, &values]);
    assert_eq!(code, 0, "{stderr}");
    lane.set_meters("['old']");
    let notes = lane.run("import", &[], 1).stderr;
    assert!(notes.says(phrase!("Run `gridseal community apply")), "{notes}");
    lane.run("apply", &["--allow-names"], 0);

    let notes = lane
        .run("import", &[&lane.write("no-layout.csv", VALUES)], 2)
        .stderr;
    assert!(notes.contains("--save-layout"), "{notes}");
    let strangers = lane.write("strangers.csv", &VALUES.replace("old,", "other,"));
    let notes = lane.run("import", &[&strangers, "--layout", &layout], 2).stderr;
    assert!(notes.says(phrase!("has these meters: new, other.")), "{notes}");
    assert_eq!(lane.values("old"), json!([[], [], [], []]));

    let Output { stdout, stderr, .. } = lane.run("import", &["--json"], 0);
    let summary: Value = serde_json::from_str(&stdout).expect("JSON");
    assert_eq!(
        json!([summary["new"], summary["unknownMeters"]]),
        json!([2, ["new"]])
    );
    for line in [
        phrase!("has these meters: new."),
        phrase!("old: 2 quarter-hours missing"),
        phrase!("no values of: Ben\n"),
    ] {
        assert!(stderr.says(line), "{line}: {stderr}");
    }
    assert_eq!(lane.values("old"), json!([[400], [0], [], []]));
    let assets = lane.0.ok(1, "asset.find", &json!({})).to_string();
    assert!(assets.contains("old\"") && !assets.contains("new\""), "{assets}");

    lane.set_meters(
        "[{ id = 'old', until = '2026-06-01 00:30' }, { id = 'new', from = '2026-06-01 00:30' }]",
    );
    lane.run("apply", &["--allow-names"], 0);
    let Output { stdout, stderr, .. } = lane.run("import", &[], 0);
    assert!(
        stdout.says_first(phrase!("2 values are new, 0 changed, 2 were known")),
        "{stdout}"
    );
    assert!(
        !stderr.contains("missing") && stderr.omits(phrase!("not booked")),
        "{stderr}"
    );
    assert_eq!(lane.values("new"), json!([[], [], [1500], [500]]));

    lane.write("values-ahead.csv", &VALUES.replace("2026", "2076"));
    let Output { stdout, stderr, .. } = lane.run("import", &[], 0);
    assert!(
        stdout.says_first(phrase!("0 values are new")) && stderr.says(phrase!("not booked: 4 values")),
        "{stdout}{stderr}"
    );
}

#[test]
fn no_file_undoes_a_correction_unless_that_is_accepted() {
    let lane = Lane(Plan::nodes(1).start());
    let values = lane.write("values.csv", VALUES);
    let layout = lane.0.path("layout.toml").display().to_string();
    let Output { code, stderr, .. } =
        crate::common::gridseal(&["import", "--dry-run", "--save-layout", &layout, &values]);
    assert_eq!(code, 0, "{stderr}");
    lane.set_meters("['old', 'new']");
    lane.run("apply", &["--allow-names"], 0);
    lane.run("import", &[], 0);
    let import = |files: &[&str], summary: &str| {
        let out = lane.run("import", files, 0).stdout;
        assert!(out.says(summary), "{out}");
    };

    for (old, new, refusal) in [
        (",0.4\n", ",0.7\n", phrase!("back to 400 Wh")),
        (",0\n", ",0.2\n", phrase!("back to 0 Wh")),
    ] {
        // Its name sorts before that of the file that it corrects.
        let correction = lane.write("values-corrected.csv", &VALUES.replace(old, new));
        import(&[&correction], phrase!(" 1 changed"));
        let notes = lane.run("import", &[], 1).stderr;
        assert!(notes.says(refusal), "{notes}");
        import(&[&correction], phrase!(" 0 changed"));
        lane.run("import", &[&values], 1);
        import(&[&values, "--accept", "undone-correction"], phrase!(" 1 changed"));
    }
    lane.write("values2.csv", &VALUES.replace(",0.4\n", ",0.9\n"));
    import(&[], phrase!(" 1 changed"));
    import(&[], phrase!(" 0 changed"));
}
