//! Tests `exhaust --steps` through the built binary.

use phrases::{Says as _, phrase};
use serde_json::{Value, json};

use crate::folder::{Folder, SMALL_TRADE, assert_contains};

fn list(value: &Value) -> &[Value] {
    value.as_array().expect("a list")
}

/// The bill is wrong on purpose, so that every cell is saved.
#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn each_row_tells_what_a_power_cut_loses_and_a_saved_cell_replays() {
    let scenario = "title = '<mine>'\nnodes = 3\nduration = '3100ms'\nexpect = ['bill of ann is 9.99']
        meter = [{ name = 'pv', node = 1, wh = [-900, 0, -900] }, { name = 'ann', node = 2, wh = 500 }]
        ppa = [{ id = 'sun', seller = 'pv', buyer = 'ann', energy = '1kWh', price = '20ct' }]";
    let folder = Folder::with(&[("s.toml", scenario)]);
    let result = folder.json("exhaust s.toml --steps --html s.html", 1);
    assert_eq!([&result["epoch"], &result["requested_ms"]], [3, 3_500]);
    assert_contains(
        &folder.read("s.html"),
        &[
            "&lt;mine&gt;",
            " (leader)</th>",
            ">recomputed</td>",
            phrase!(" exhaust s.toml --steps --write power-cut-all-at-3500ms</code>"),
        ],
    );

    let steps = list(&result["steps"]);
    let mut seen = Vec::new();
    for step in steps {
        for cell in list(&step["cells"]) {
            assert_eq!(cell["nodes_agree"], true, "{cell}");
            assert!(
                cell["why"]
                    .as_str()
                    .expect("a reason")
                    .says_first(phrase!("bill of ann")),
                "{cell}"
            );
            for (node, has_entry) in cell["entry_at_restart"].as_object().expect("a map") {
                let has_stored = list(&step["done"][node]).contains(&json!("stored"));
                assert_eq!(*has_entry, has_stored, "n{node} in {step}");
                seen.push(has_stored);
            }
        }
    }
    assert_eq!(
        seen.len(),
        6 * steps.len(),
        "each node loses power alone and with all"
    );
    assert!(seen.contains(&true) && seen.contains(&false));

    let last = &steps[steps.len() - 1]["done"];
    assert_eq!(steps[0]["done"], json!({"1": [], "2": [], "3": []}));
    assert!(
        ["1", "2", "3"]
            .iter()
            .all(|node| list(&last[node]).contains(&json!("signed"))),
        "{last}"
    );

    // At the request, only the loss of the leader needs an election.
    let leader = result["leader"].as_u64().expect("a leader") as usize;
    for (node, cell) in (1..=3).zip(list(&steps[0]["cells"])) {
        assert_eq!(
            cell["certificate_ms"].as_u64() > Some(100),
            node == leader,
            "{cell}"
        );
    }

    let cell = &steps[steps.len() / 2]["cells"][6];
    let replayed = folder.json(&format!("replay {}", cell["file"].as_str().expect("a file")), 1);
    assert_eq!(
        [&replayed["trace"], &replayed["unmet"][0]],
        [&cell["trace"], &cell["why"]]
    );
}

#[test]
fn every_node_passes_through_every_stage_and_following_changes_no_event() {
    let folder = Folder::with(&[("s.toml", &format!("{SMALL_TRADE}duration = '2s'"))]);
    let followed = folder.json("replay s.toml --follow-seal=1", 0);
    assert_eq!(followed["trace"], folder.json("replay s.toml", 0)["trace"]);

    let advances = list(&followed["followed_seal"]["advances"]);
    for stage in [
        "stored",
        "sealed",
        "recomputed",
        "signed",
        "signatures_stored",
        "certified",
    ] {
        let nodes = advances.iter().filter(|advance| advance["stage"] == stage);
        assert_eq!(nodes.count(), 3, "{stage}: {advances:?}");
    }
}

#[test]
fn the_scenario_of_one_cell_is_written_without_the_search() {
    let folder = Folder::with(&[("s.toml", &format!("{SMALL_TRADE}duration = '2s'"))]);
    let unknown = folder.run("exhaust s.toml --steps=1 --write cut-off-1-at-7ms", 2);
    assert_contains(&unknown, &[phrase!("such as `cut-off-1-at-1500ms`")]);

    folder.run("exhaust s.toml --steps=1 --write power-cut-2-at-1500ms", 0);
    assert_contains(
        &folder.run("scenario 3-voters-power-cut-2-at-1500ms.toml", 0),
        &[phrase!("from 1.500 s to 3.500 s, n2 loses power")],
    );
}

#[test]
fn bad_input_is_refused() {
    let folder = Folder::with(&[("s.toml", &format!("{SMALL_TRADE}duration = '2s'"))]);
    for (args, message) in [
        ("--nodes 3 --steps", "<FILE>"),
        (
            "isolated-leader --steps",
            phrase!("expected a scenario with the lists `meter` and `ppa`"),
        ),
        ("s.toml --steps --only cut12", phrase!("cannot be used with")),
        ("s.toml --steps --node-faults", phrase!("cannot be used with")),
        ("s.toml --steps --refusals", phrase!("cannot be used with")),
        ("s.toml --steps 1", phrase!("unexpected argument '1'")),
        ("s.toml --steps=0", phrase!("expected --steps=1 to --steps=1")),
        ("s.toml --steps=2", phrase!("the trade has no epoch 2")),
        ("s.toml --steps --html s.toml", phrase!("nothing was written")),
        ("s.toml --steps", phrase!("choose an epoch, as in --steps=1")),
    ] {
        assert_contains(&folder.run(&format!("exhaust {args}"), 2), &[message]);
    }
}
