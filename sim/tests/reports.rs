//! A report says what a run didn't show, and what else could mislead its reader.

use phrases::{Says as _, phrase};

use crate::folder::{Folder, SMALL_TRADE, assert_contains};

fn report(keys: &str, code: i32) -> String {
    let scenario = format!("{SMALL_TRADE}duration = '2s'\n{keys}");
    Folder::with(&[("s.toml", &scenario)]).run("scenario s.toml", code)
}

#[test]
fn only_the_limits_and_dishonest_nodes_without_an_effect_are_missed_faults() {
    let text = report(
        "corrupt = [{ node = 2, from_entry = 0, what = 'forged-balance' }, { node = 3, from_entry = 0, what = 'withholds' }]
        fault = [
            { at = '900ms', do = 'mtu', node = 3, by = '256 bytes' },
            { at = '900ms', do = 'tunnel-mtu', nodes = [3], by = '257 bytes' },
            { at = '800ms', do = 'mtu', node = 2, by = '1499 bytes', for = '100ms' },
            { at = '800ms', do = 'tunnel-mtu', nodes = [1], by = '1499 bytes', for = '100ms' },
        ]",
        0,
    );

    assert_contains(
        &text,
        &[
            phrase!("corrupt of n2"),
            phrase!(" mtu of n2"),
            phrase!("tunnel-mtu of n1"),
            phrase!("; 3 faults never struck"),
        ],
    );
    assert!(
        !text.contains("founding") && text.omits(phrase!("The timing")),
        "{text}"
    );
}

#[test]
fn a_deaf_or_mute_leader_has_no_missed_link() {
    for word in ["deaf", "mute"] {
        let keys = format!("fault = [{{ at = '1200ms', do = '{word}', node = 'leader', for = '300ms' }}]");
        let text = report(&keys, 0);
        assert!(
            text.says(phrase!("one-way partition")) && text.omits(phrase!("never struck")),
            "{text}"
        );
    }
}

#[test]
fn a_trade_without_bills_fails_unless_its_dishonest_node_never_acted() {
    for (from_entry, code, verdict) in [(0, 1, "FAILED"), (9_999, 0, "PASSED")] {
        let keys = format!(
            "corrupt = [{{ node = 2, from_entry = {from_entry}, what = 'drops-writes' }}]
            fault = [{{ at = '700ms', do = 'transfer', node = 2 }}]"
        );
        let text = report(&keys, code);
        assert_contains(
            text.lines().last().expect("a verdict"),
            &[verdict, phrase!("the trade never got its bills")],
        );
    }
}

#[test]
fn an_implied_timing_and_a_fault_in_the_founding_are_noted() {
    assert_contains(
        &report("fault = [{ at = '0s', do = 'round-trip', by = '2ms' }]", 0),
        &[
            phrase!("The timing is \"wan\", because"),
            phrase!("A fault hit the founding"),
            phrase!("not measured; `test_writes = true`"),
        ],
    );
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_day_is_reported_on_its_clock_and_values_wait_from_when_they_were_due() {
    let scenario = r#"nodes = 3
        day = 2025-07-01
        time_zone = 'UTC'
        meter = [{ name = 'pv', node = 1, wh = -900 }, { name = 'ann', node = 2, wh = 500 }]
        ppa = [{ id = 'sun', seller = 'pv', buyer = 'ann', energy = '1kWh', price = '20ct' }]
        expect = ["writes resume within 15m on the day's clock", 'node 2 catches up within 4s']
        fault = [
            { at = '05:00', do = 'partition', nodes = [3], for = '6s' },
            { at = '11:00', do = 'partition', nodes = [2], for = '3h' },
        ]"#;
    let folder = Folder::with(&[("s.toml", scenario)]);

    let text = folder.run("scenario s.toml --html s.html", 0);
    assert_contains(
        &text,
        &[
            phrase!("from 11:00 to 14:00, n2 is cut off"),
            phrase!("Warning: the `partition` at 05:00 lasts only 6 ms"),
            phrase!("✓ writes resume within 15m on the day's clock: the longest wait"),
            phrase!("the limit is 1s (15m on the day's clock)"),
            phrase!("the limit is 4s (1h on the day's clock)"),
        ],
    );
    assert!(
        text.matches("Warning").count() == 1 && !text.contains("44.000 s"),
        "{text}"
    );

    let waits = text
        .lines()
        .filter(|line| line.contains("wait") || line.contains("median"));
    let waits = Vec::from_iter(waits);
    assert!(
        waits.len() >= 5
            && waits
                .iter()
                .all(|line| line.says(phrase!(" on the day's clock)"))),
        "{text}"
    );

    // The value of 11:15 waits behind that of 11:00, and is sent only after the partition.
    let page = folder.read("s.html");
    let picture = page.split("</svg>").next().expect("a picture");
    let waits = picture
        .split("<title>n2: ")
        .filter_map(|rest| rest.split_once(" ms<")?.0.parse::<u64>().ok());
    assert!(waits.filter(|ms| *ms > 10_000).count() >= 2, "{picture}");
    assert_contains(picture, &[">12:00</text>"]);
}

#[test]
fn a_first_scenario_gets_a_report_without_defaults_advice_or_terminal_codes() {
    let scenario = "title = \"\\u001b[2Jmine\"\nnodes = 3\nclients = 1\nduration = '3s'
        expect = ['the nodes agree']
        fault = [
            { at = '1s', do = 'partition', node = 3, for = '1s' },
            { at = '1500ms', do = 'power-cut', node = 3, for = '1s' },
        ]";
    let folder = Folder::with(&[("\u{1b}[31m.toml", scenario)]);

    let text = folder.run("scenario \u{1b}[31m.toml --html s.html", 0);
    assert_contains(
        &text,
        &[
            phrase!("✓ the nodes agree: "),
            phrase!("PASSED: 2 of 2 expectations met"),
        ],
    );
    assert_eq!(text.matches('✓').count(), 2, "{text}");
    for absent in [
        "\u{1b}",
        phrase!("settlement rules"),
        "ettings",
        phrase!("The timing"),
        "`gridseal ",
    ] {
        assert!(text.omits(absent), "{absent}: {text}");
    }

    let page = folder.read("s.html");
    assert_contains(
        page.split("</svg>").next().expect("a picture"),
        &[
            phrase!(">n3 is cut off from the other nodes</text>"),
            phrase!(">n3 loses power; all unsynced writes are lost</text>"),
        ],
    );
}

#[test]
fn a_nodes_exit_and_alarm_are_quoted_without_commands_or_fragments() {
    let report = |fault: &str| {
        let scenario = format!(
            "nodes = 3\nduration = '3s'
            meter = [{{ name = 'pv', node = 1, wh = -900 }}, {{ name = 'ann', node = 2, wh = 500 }}]
            ppa = [{{ seller = 'pv', buyer = 'ann', energy = '1kWh', price = '20ct' }}]
            fault = [{{ at = '1200ms', do = '{fault}', node = 3 }}]"
        );
        let folder = Folder::with(&[("s.toml", &scenario)]);
        folder.run("scenario s.toml --html s.html", 0) + &folder.read("s.html")
    };

    let lost_disk = report("empty-disk");
    assert_contains(&lost_disk, &[phrase!("so node 3 has lost its data")]);
    assert!(!lost_disk.contains("`gridseal "));

    assert_contains(&report("wrong"), &[phrase!("in the nodes' logs: ALARM (1 ×)")]);
}

#[test]
fn only_a_difference_between_honest_nodes_violates_their_agreement() {
    // In the first run, the deceived node lacks all values of the last epoch, and makes no block of it.
    for (what, status) in [("two-logs", "violated"), ("drops-writes", "met")] {
        let scenario = format!(
            "nodes = 3\nduration = '3s'
            meter = [{{ name = 'pv', node = 1, wh = -900 }}, {{ name = 'ann', node = 2, wh = 500 }}]
            ppa = [{{ seller = 'pv', buyer = 'ann', energy = '1kWh', price = '20ct' }}]
            corrupt = [{{ node = 1, from_entry = 17, what = '{what}' }}]
            fault = [{{ at = '600ms', do = 'transfer', node = 1 }}]
            expect = ['the nodes agree']"
        );
        let folder = Folder::with(&[("s.toml", &scenario)]);
        let result = folder.json("scenario s.toml --log log --html s.html", 1);

        assert_eq!(result["expectations"][1]["status"], status, "{result}");
        assert_eq!(result["nodes_agree"], status == "met");
        assert_eq!(result["never_struck"], serde_json::json!([]));
        assert_eq!(
            folder.read("log").says(phrase!("VIOLATION agreement")),
            status == "violated"
        );

        let page = folder.read("s.html");
        assert_contains(&page, &[phrase!("PPA energy sealed on each node")]);
        assert!(page.omits(phrase!("the final checks begin")));
    }
}

#[test]
fn a_scenario_needs_something_to_test() {
    let settings = "title = 'Draft'\nnodes = 1\nduration = '1s'\n";
    let folder = Folder::with(&[
        ("empty.toml", ""),
        ("settings.toml", settings),
        ("clients.toml", &format!("{settings}clients = 1")),
    ]);

    for command in [
        "scenario empty.toml",
        "scenario settings.toml",
        "explore settings.toml --seeds 0..1",
    ] {
        assert_contains(
            &folder.run(command, 2),
            &[phrase!("the scenario has nothing to test")],
        );
    }
    folder.run("scenario clients.toml", 0);
}
