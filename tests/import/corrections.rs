//! Energy counts once, however often and under whichever heading it is imported.

use phrases::{Says as _, phrase};
use serde::Deserialize;
use serde_json::json;

use super::quantities::{Counts, Metered};
use super::{DAY, FIRST, Imported, Node, table, write};
use crate::common::{Output, Plan, gridseal};

/// What `import --json` prints.
#[derive(Debug, PartialEq, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Summary {
    #[serde(flatten)]
    counts: Counts,
    late: u64,
    sealed_epochs: u64,
}

#[test]
fn under_rules_1_an_import_is_refused_until_the_advised_rules_are_adopted() {
    let node = Node(Plan::nodes(1).rules(1).start());
    let Output { code, stderr, .. } = node.run(&[], &[DAY]);
    assert!(code == 1 && stderr.contains("rules adopt 2"), "{stderr}");

    node.0.adopt_rules(2);
    assert_eq!(node.import(&["--seal"], &[DAY]).counts, Counts::only_new(2));
}

#[test]
fn a_file_counts_once_and_better_values_correct() {
    let cluster = Plan::nodes(1).start();
    let import = |text: &str, options: &[&str]| {
        let file = cluster.path("day.csv");
        std::fs::write(&file, text).expect("written");
        let mut arguments = vec!["import", "--json"];
        arguments.extend(options);
        arguments.push(file.to_str().expect("a name"));
        cluster.cli(&arguments)
    };

    let summary = |output: Output| -> Summary {
        assert_eq!(output.code, 0, "{}", output.stderr);
        serde_json::from_str(&output.stdout).expect("a summary")
    };
    assert_eq!(
        summary(import(DAY, &["--seal"])),
        Summary {
            counts: Counts::only_new(2),
            late: 0,
            sealed_epochs: 2
        }
    );
    assert_eq!(
        summary(import(DAY, &["--seal"])),
        Summary {
            counts: Counts::only_known(2),
            late: 0,
            sealed_epochs: 0
        }
    );
    assert_eq!(
        summary(import(&DAY.replace("0,25", "0,3"), &[])),
        Summary {
            counts: Counts {
                new: 0,
                changed: 1,
                known: 1
            },
            late: 1,
            sealed_epochs: 0
        }
    );
    let meter = "AT0020000000000000000000000099902";
    let journal = cluster.ok(
        1,
        "balancing.journal",
        &json!({"assetId": meter, "epoch": 1_978_073}),
    );
    let drawn: i64 = journal["statements"]
        .as_array()
        .expect("a list")
        .iter()
        .filter_map(|statement| statement["energy"].as_i64())
        .sum();
    assert_eq!(drawn, 300, "{journal}");
}

#[test]
fn another_heading_or_format_is_known_or_a_correction() {
    let node = Node::start();
    let ha = ["--meter", "ha"];
    let measured = table(
        "Gemessener Verbrauch (kWh);Einspeisung (kWh)",
        &["0,400;0,050", "0,300;0,000"],
    );
    assert_eq!(node.import(&ha, &[&measured]).counts, Counts::only_new(4));
    assert_eq!(
        node.import(&ha, &[&table("Verbrauch (kWh)", &["0,400", "0,300"])])
            .counts,
        Counts::only_known(2)
    );
    assert_eq!(
        node.metered("ha", 0),
        Metered {
            drawn_wh: 400,
            fed_in_wh: 50
        }
    );

    let better = table("Bezug (kWh)", &["0,401", "0,300", "0,100"]);
    let replacing = [&ha[..], &["--replace-label", "Gemessener Verbrauch"]].concat();
    let Imported { counts, notes } = node.import(&replacing, &[&better]);
    assert_eq!(
        counts,
        Counts {
            new: 1,
            changed: 1,
            known: 1
        }
    );
    assert_eq!(
        node.metered("ha", 0),
        Metered {
            drawn_wh: 401,
            fed_in_wh: 50
        }
    );
    assert!(
        notes.says(phrase!(
            "\"Gemessener Verbrauch\" in the ledger, 1 value (400 Wh): replaced"
        )),
        "{notes}"
    );
    assert_eq!(node.import(&ha, &[&better]).counts, Counts::only_known(3));
    let reverting = [
        &ha[..],
        &["--replace-label", "Bezug", "--accept", "undone-correction"],
    ]
    .concat();
    assert_eq!(
        node.import(&reverting, &[&measured]).counts,
        Counts {
            new: 0,
            changed: 1,
            known: 3
        }
    );
    assert_eq!(
        node.metered("ha", 0),
        Metered {
            drawn_wh: 400,
            fed_in_wh: 50
        }
    );

    let mscons = "UNA:+,? 'UNB+UNOC:3+9900000000001:500+9900000000002:500+250305:0400+1++TL'UNH+1+MSCONS:D:04B:UN:2.4c'\
                  BGM+7+1+9'UNS+D'NAD+DP'LOC+172+hb'LIN+1'PIA+5+1-1?:1.29.0:SRW'QTY+220:0,400'DTM+163:202503032300?+00:303'\
                  DTM+164:202503032315?+00:303'UNT+10+1'UNZ+1+1'";
    assert_eq!(node.import(&["--seal"], &[mscons]).counts, Counts::only_new(1));
    assert_eq!(
        node.import(&["--meter", "hb"], &[&table("Bezug (kWh)", &["0,400"])])
            .counts,
        Counts::only_known(1)
    );
    assert_eq!(node.metered("hb", 0), Metered::only_drawn(400));
}

#[test]
fn a_total_and_its_registers_count_once_in_any_order() {
    let node = Node::start();
    let total = table("Bezug (kWh)", &["0,400", "0,300"]);
    let both = table("Bezug HT (kWh);Bezug NT (kWh)", &["0,100;0,300", "0,300;0,000"]);
    let (high, low) = (
        table("Bezug HT (kWh)", &["0,100", "0,300"]),
        table("Bezug NT (kWh)", &["0,300", "0,000"]),
    );
    let orders: [&[&str]; 4] = [
        &[&total, &both],
        &[&both, &total],
        &[&high, &low, &total],
        &[&total, &high, &low],
    ];
    for (number, files) in orders.into_iter().enumerate() {
        let (apart, together) = (format!("apart {number}"), format!("together {number}"));
        for file in files {
            assert_eq!(
                node.import(&["--meter", &apart], &[file]).counts.changed,
                0,
                "{number}"
            );
        }
        node.import(&["--meter", &together], files);
        for meter in [apart, together] {
            assert_eq!(
                [0, 1].map(|quarter| node.metered(&meter, quarter)),
                [Metered::only_drawn(400), Metered::only_drawn(300)],
                "{meter}"
            );
        }
    }
    // Earlier releases booked a total in addition to its registers.
    for (label, drawn) in [("Bezug", 400), ("Bezug HT", 100), ("Bezug NT", 300)] {
        node.set("twice", label, drawn);
    }
    assert_eq!(
        node.import(&["--meter", "twice", "--accept", "replaced-label"], &[&total])
            .counts,
        Counts {
            new: 1,
            changed: 1,
            known: 0
        }
    );
    assert_eq!(node.metered("twice", 0), Metered::only_drawn(400));
}

#[test]
fn a_zero_under_another_label_is_booked_and_reported_as_new() {
    let node = Node::start();
    node.import(&["--meter", "m"], &[&table("Bezug (kWh)", &["0,000", "0,200"])]);
    let better = table("Verbrauch (kWh)", &["0,000", "0,300"]);
    assert_eq!(
        node.import(&["--meter", "m", "--replace-label", "Bezug"], &[&better])
            .counts,
        Counts {
            new: 1,
            changed: 1,
            known: 0
        }
    );

    let journal = node
        .0
        .ok(1, "balancing.journal", &json!({"assetId": "m", "epoch": FIRST}));
    assert!(journal.to_string().contains("Verbrauch"), "{journal}");

    // Values that are reported as known leave the journal as it is.
    assert_eq!(
        node.import(&["--meter", "m"], &[&better]).counts,
        Counts::only_known(2)
    );
    let again = node
        .0
        .ok(1, "balancing.journal", &json!({"assetId": "m", "epoch": FIRST}));
    assert_eq!(again["statements"], journal["statements"]);
}

#[test]
fn a_net_file_names_the_other_directions_value_that_it_keeps() {
    let node = Node::start();
    node.set("m", "feed-in", -700);
    let net = table("Verbrauch (kWh)", &["1,000", "-0,200", "0,300"]);
    for _ in 0..2 {
        let notes = node.import(&["--meter", "m"], &[&net]).notes;
        assert!(
            notes.says(phrase!("\"feed-in\" in the ledger, 1 value (700 Wh): kept")),
            "{notes}"
        );
        assert_eq!(
            node.metered("m", 0),
            Metered {
                drawn_wh: 1000,
                fed_in_wh: 700
            }
        );
    }

    node.import(&["--meter", "m", "--replace-label", "feed-in"], &[&net]);
    assert_eq!(node.metered("m", 0), Metered::only_drawn(1000));
}

#[test]
fn a_rounded_value_within_a_watt_hour_is_known() {
    let node = Node::start();
    node.set("m", "Verbrauch", 19);
    let import = |heading, value| {
        node.import(&["--meter", "m"], &[&table(heading, &[value])])
            .counts
    };
    assert_eq!(import("Verbrauch (kWh)", "0,01825"), Counts::only_known(1));
    assert_eq!(import("Bezug (kWh)", "0,01825"), Counts::only_known(1));
    assert_eq!(node.metered("m", 0), Metered::only_drawn(19));
    assert_eq!(
        import("Verbrauch (kWh)", "0,018"),
        Counts::only_changed(1),
        "an exact value corrects"
    );
}

#[test]
fn values_of_other_clients_are_replaced_only_on_request() {
    let node = Node::start();
    let file = table("Verbrauch (kWh)", &["0,400", "0,300"]);
    for (meter, option, sum) in [
        ("kept", "--keep-label", 550),
        ("replaced", "--replace-label", 400),
    ] {
        node.set(meter, "virtual_1", 150);
        let Output { code, stderr, .. } = node.run(&["--meter", meter], &[&file]);
        assert!(
            code == 2 && stderr.contains(&format!("{option} \"virtual_1\"")),
            "{stderr}"
        );
        assert_eq!(
            [0, 1].map(|quarter| node.metered(meter, quarter)),
            [Metered::only_drawn(150), Metered::only_drawn(0)]
        );
        node.import(&["--meter", meter, option, "virtual_1"], &[&file]);
        assert_eq!(node.metered(meter, 0), Metered::only_drawn(sum));
        let Imported { counts, notes } = node.import(&["--meter", meter], &[&file]);
        assert_eq!(counts, Counts::only_known(2));
        assert_eq!(node.metered(meter, 0), Metered::only_drawn(sum));
        assert_eq!(notes.says(phrase!("kept, although")), meter == "kept", "{notes}");
    }
}

#[test]
fn one_heading_for_both_directions_overwrites_nothing() {
    let node = Node::start();
    let options = |flow| ["--meter", "m", "--time-zone", "Europe/Vienna", "--flow", flow];
    let (drawn, fed_in) = (
        table("Wert (kWh)", &["0,400", "0,300"]),
        table("Wert (kWh)", &["0,000", "0,050"]),
    );
    node.import(&options("fed-in"), &[&drawn]);
    assert_eq!(
        node.import(&options("drawn"), &[&drawn]).counts,
        Counts::only_changed(2),
        "a wrong direction is corrected"
    );
    let Output { code, stderr, .. } = node.run(&options("fed-in"), &[&fed_in]);
    assert!(code == 2 && stderr.contains("label = \"NAME\""), "{stderr}");
    let layout = write(
        &node.0.path("files"),
        "layout.toml",
        "columns = { 'Wert (kWh)' = { label = 'out' } }",
    );
    node.import(
        &[&options("fed-in")[..], &["--layout", &layout]].concat(),
        &[&fed_in],
    );
    assert_eq!(
        [0, 1].map(|quarter| node.metered("m", quarter)),
        [
            Metered::only_drawn(400),
            Metered {
                drawn_wh: 300,
                fed_in_wh: 50
            }
        ]
    );
}

#[test]
fn many_meters_are_known_in_whichever_group_they_are() {
    let node = Node::start();
    let meters: Vec<String> = (0..9)
        .map(|number| format!("AT00200000000000000000000000999{number:02}"))
        .collect();
    let rules = [
        json!({"to": "street"}),
        json!({"from": "eaf_generic_balancegroup", "to": "street"}),
    ];
    for (meter, rule) in meters.iter().zip(rules.iter().cycle().take(6)) {
        node.0
            .ok(1, "asset.upsert", &json!({"assetId": meter, "balancerule": rule}));
    }
    let file = |drawn: &str, fed_in: &str, cells: &str| {
        let headings: Vec<String> = meters
            .iter()
            .map(|meter| format!("{meter} {drawn} [kWh];{meter} {fed_in} [kWh]"))
            .collect();
        table(&headings.join(";"), &[&*[cells; 9].join(";"); 6])
    };
    assert_eq!(
        node.import(&["--seal"], &[&file("Verbrauch", "Erzeugung", "0,4;0,1")])
            .counts,
        Counts::only_new(108)
    );
    assert_eq!(
        node.import(&[], &[&file("Bezug", "Einspeisung", "0,4;0,1")])
            .counts,
        Counts::only_known(108)
    );
    assert_eq!(
        node.import(
            &["--replace-label", "Erzeugung"],
            &[&file("Bezug", "Einspeisung", "0,4;0,2")]
        )
        .counts,
        Counts {
            new: 0,
            changed: 54,
            known: 54
        }
    );
    for meter in &meters {
        assert_eq!(
            node.metered(meter, 5),
            Metered {
                drawn_wh: 400,
                fed_in_wh: 200
            }
        );
    }
}

#[test]
fn files_of_the_same_name_do_not_overwrite_each_other() {
    let node = Node::start();
    let file = |name: &str, value| write(&node.0.path("files"), name, &table("Verbrauch (kWh)", &[value]));
    let (anna, ben) = (file("anna/export.csv", "0,400"), file("ben/export.csv", "0,150"));
    for Output { code, stdout, stderr } in [
        node.0.cli(&["import", &anna, &ben]),
        gridseal(&["import", "--dry-run", "--json", &anna, &ben]),
    ] {
        assert!(code == 2 && stdout.is_empty(), "{stdout}{stderr}");
        assert!(
            stderr.says(phrase!("{anna} and {ben} differ", anna, ben)) && stderr.contains("--meter"),
            "{stderr}"
        );
    }
    assert_eq!(
        node.0.call(1, "asset.get", &json!({"assetId": "export"})).code(),
        "unknown_asset"
    );
    for (meter, path) in [("anna", &anna), ("ben", &ben)] {
        assert_eq!(node.0.cli(&["import", "--meter", meter, path]).code, 0);
    }
    assert_eq!(
        ["anna", "ben"].map(|meter| node.metered(meter, 0)),
        [Metered::only_drawn(400), Metered::only_drawn(150)]
    );
}
