//! The shipped examples, bad input and the folder. The program's tests add a broker and a cluster.

use std::path::Path;

use phrases::{Says as _, phrase};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::json;

use super::*;
use crate::input::Arrival;

const METER: &str =
    "[[meter]]\nid = 'm'\ntopic = 'a b'\nunit = 'Wh'\nmax_kw = 100\nregisters = [{ direction = 'drawn' }]\n";

fn config(text: &str) -> Result<Config, Error> {
    Config::parse(Path::new("f.toml"), text)
}

fn example(name: &str) -> String {
    std::fs::read_to_string(format!(
        "{}/../../deploy/forward/{name}.toml",
        env!("CARGO_MANIFEST_DIR")
    ))
    .unwrap()
}

fn fed(text: &str, lines: &str) -> Recorder {
    let config = config(text).unwrap();
    let recorder = Mutex::new(Recorder::new(
        &config,
        new_site(&config).unwrap(),
        Output::Print(|_| ()),
    ));
    futures::executor::block_on(lines::receive(lines.as_bytes(), &recorder)).unwrap();
    recorder.into_inner()
}

fn now_ms() -> i64 {
    jiff::Timestamp::now().as_millisecond()
}

fn sums(recorder: &mut Recorder) -> Vec<i64> {
    let mut sums = vec![0; recorder.registers().count()];
    for due in recorder.due(true) {
        sums[due.register] += due.total.drawn;
    }
    sums
}

#[test]
fn the_examples_read_their_devices_messages() {
    let tasmota = r#"tele/plug/SENSOR {"Time":"2026-03-04T10:15:00","ENERGY":{"Total":412.337,"Power":96}}
        tele/reader/SENSOR {"Time":"2026-03-04T10:15:00+01:00","SML":{"Total_in":8350.274,"Total_out":70.5}}
        tele/plug/SENSOR {"Time":"2026-03-04T10:30:00","ENERGY":{"Total":412.361,"Power":96}}
        tele/reader/SENSOR {"Time":"2026-03-04T10:30:00+01:00","SML":{"Total_in":8350.3,"Total_out":71}}"#;
    let shelly = r#"shellypro3em-ID/events/rpc {"params":{"ts":1772615700.00,"emdata:0":{"total_act":81234.56,"total_act_ret":920.4}}}
        shellypro3em-ID/events/rpc {"params":{"ts":1772615710.12,"em:0":{"a_act_power":3}}}
        shellypro3em-ID/events/rpc {"params":{"ts":1772616600.00,"emdata:0":{"total_act":81300.1,"total_act_ret":925}}}"#;
    let assistant = "homeassistant/sensor/grid_import/state 12.5\nhomeassistant/sensor/grid_export/state 3\n\
        homeassistant/sensor/grid_import/state 12.51\nhomeassistant/sensor/grid_export/state 3.002";
    let eaf = "stromdao-eaf/metering/updateReading/house 1000\r\n\nstromdao-eaf/metering/updateReading/house 001042";
    for (name, lines, expected) in [
        ("tasmota", tasmota, &[24, 26, -500][..]),
        ("shelly", shelly, &[65, -5]),
        ("home-assistant", assistant, &[10, -2]),
        ("eaf", eaf, &[42]),
    ] {
        let mut recorder = fed(&example(name), lines);
        assert_eq!(sums(&mut recorder), expected, "{name}");
        assert!(recorder.report().problems.is_empty(), "{name}");
        if config(&example(name)).unwrap().registers[0].time.is_some() {
            assert!(
                recorder
                    .due(true)
                    .iter()
                    .all(|due| due.epoch == 1_772_615_700 / 900 && !due.total.is_estimate)
            );
        }
    }
}

#[test]
fn bad_messages_are_counted_and_stop_nothing() {
    let bad = [
        "unavailable",
        "-1",
        "NaN",
        "1e99",
        "{}",
        "1,5",
        "",
        &"1".repeat(600_000),
        &"[".repeat(9_000),
    ]
    .map(|bad| format!("a b {bad}\n"));
    let mut recorder = fed(
        METER,
        &format!("{}{}other 5\na b 130", "a b 100\n".repeat(1_300), bad.concat()),
    );
    assert_eq!(sums(&mut recorder), [30]);
    let page = metrics::render(&recorder);
    for line in [
        "{kind=\"unreadable\"} 9\n",
        "{kind=\"unknown_topic\"} 1\n",
        "{kind=\"flood\"}",
    ] {
        assert!(page.contains(line), "{line} in {page}");
    }
    assert!(matches!(
        fed(METER, "other 5").report().outcome(),
        Err(Error::NoReadings)
    ));
}

#[test]
fn times_and_paths_have_several_forms() {
    let zone = jiff::tz::TimeZone::get("Europe/Berlin").unwrap();
    // 02:30 occurs twice in this night.
    let (local, first) = (json!("2025-10-26T02:30:00"), 1_761_438_600_000);
    for expected in [first, first + 3_600_000] {
        assert_eq!(
            payload::time_ms(&local, Some(&zone), [0, expected - 300_000]),
            Ok(expected)
        );
    }
    assert_eq!(
        payload::time_ms(&local, None, [0; 2]),
        Err(payload::Invalid::NoZone)
    );
    for time in [json!(first), json!(first / 1_000), json!("2025-10-26 00:30:00Z")] {
        assert_eq!(payload::time_ms(&time, None, [0; 2]), Ok(first));
    }
    assert_eq!(
        payload::find(&json!({"SML": {"1.8.0": [4, 5]}}), "SML.1.8.0.1"),
        Some(&json!(5))
    );
}

#[test]
fn a_wrong_file_is_explained() {
    for (text, part) in [
        (String::new(), phrase!("needs a [[meter]]")),
        (
            METER.replace("Wh", "kW"),
            phrase!("f.toml: line 4: unknown variant `kW`"),
        ),
        (METER.replace("a b", "a/#"), phrase!("meter \"m\": it or each")),
        (METER.repeat(2), phrase!("same label")),
        (METER.replace("'m'", "'n'") + METER, phrase!("count twice")),
        (format!("replace_folders = ['old']\n{METER}"), "`replace_folders`"),
        (METER.replace("100", "nan"), phrase!("`max_kw` must be")),
        (
            (METER.replace("'m'", "'n'") + METER).replace("max_kw = 100", ""),
            phrase!("`max_kw` is missing for the meters \"n\", \"m\""),
        ),
        (format!("{METER}time = 't'"), phrase!("needs a `path`")),
        (
            format!("{METER}[mqtt]\nurl = 'localhost'"),
            phrase!("line 8: expected mqtt://"),
        ),
        (
            format!("{METER}[mqtt]\nurl = 'mqtt://[::1]'\nca = 'ca.pem'"),
            "mqtts://",
        ),
    ] {
        let error = config(&text).unwrap_err().to_string();
        assert!(error.says(part), "{error}");
    }
}

#[tokio::test(start_paused = true)]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux's /dev/full")]
async fn the_folder_has_one_user_and_recovers_from_a_full_disk() {
    let (folder, config) = (tempfile::tempdir().unwrap(), config(METER).unwrap());
    let open = || {
        Store::open(folder.path(), new_site(&config)?)
            .map(|(store, site)| Recorder::new(&config, site, Output::Folder(store)))
    };
    let mut recorder = open().unwrap();
    assert!(matches!(open(), Err(Error::InUse(_))));
    std::os::unix::fs::symlink("/dev/full", folder.path().join("journal.new")).unwrap();
    for (payload, is_saved) in [(b"100", false), (b"110", true), (b"125", true)] {
        recorder.receive(b"a b", payload, Arrival::Line);
        assert_eq!(
            (recorder.save(), recorder.report().is_disk_failing),
            (is_saved, !is_saved)
        );
        tokio::time::advance(Duration::from_secs(3)).await;
    }
    drop(recorder);
    assert_eq!(sums(&mut open().unwrap()), [25]);
}

#[test]
fn a_direction_can_be_added_but_not_changed_once_it_has_readings() {
    for before in [METER.to_owned(), METER.replace(" }", ", label = 'mains' }")] {
        let reversed = before.replace("drawn", "fed-in");
        let both = METER.replace(" }", " }, { direction = 'fed-in', topic = 'c' }");
        for (after, lines, is_accepted) in [
            (&before, "a b 100", true),
            (&both, "a b 100", true),
            (&reversed, "", true),
            (&reversed, "a b 100", false),
        ] {
            let result = check_directions(&config(after).unwrap(), fed(&before, lines).site());
            assert_eq!(result.is_ok(), is_accepted, "{after}");
        }
    }
}

#[test]
fn a_cluster_whose_clock_is_behind_drops_no_readings() {
    let mut recorder = fed(METER, "a b 100\na b 130");
    let behind_ms = now_ms() - 3_600_000;
    assert_eq!(recorder.confirm_clock(behind_ms), None);
    recorder.receive(b"a b", b"150", Arrival::Line);
    assert_eq!(sums(&mut recorder), [50]);
}

#[test]
fn old_readings_from_a_broker_are_reported() {
    const HOUR_MS: i64 = 3_600_000;
    let text = METER.replace(" }]", ", path = 'wh' }]\ntime = 't'");
    for (arrival, age_ms, problem, sum) in [
        (Arrival::Live, 60_000, None, 10),
        (Arrival::Live, HOUR_MS, Some("old_reading"), 10),
        (Arrival::Queued, HOUR_MS, None, 10),
        (Arrival::Retained, HOUR_MS, None, 10),
        (Arrival::Queued, 500 * HOUR_MS, Some("old_first_reading"), 10),
        (Arrival::Retained, 500 * HOUR_MS, Some("old_first_reading"), 0),
        (Arrival::Line, 500 * HOUR_MS, None, 10),
    ] {
        let mut recorder = fed(&text, "");
        for (age_ms, wh, arrival) in [(age_ms, 100, arrival), (0, 110, Arrival::Live)] {
            let message = json!({"t": now_ms() - age_ms, "wh": wh}).to_string();
            recorder.receive(b"a b", message.as_bytes(), arrival);
        }
        assert_eq!(sums(&mut recorder), [sum], "{arrival:?} {age_ms}");
        assert_eq!(
            Vec::from_iter(recorder.report().problems.keys().copied()),
            Vec::from_iter(problem)
        );
    }
}

#[test]
fn a_topic_without_messages_is_reported_once() {
    let text = METER.replace("'m'", "'n'").replace("a b", "typo") + METER;
    for (lines, count) in [("", None), ("a b 5", Some(&1)), ("a b 5\ntypo 7", None)] {
        let mut recorder = fed(&text, lines);
        for has_ended in [false, true, true] {
            recorder.due(has_ended);
        }
        assert_eq!(recorder.report().problems.get("unheard_topic"), count, "{lines}");
    }
}

#[test]
fn a_folder_remembers_its_client_id_and_its_sources() {
    let folder = tempfile::tempdir().unwrap();
    let [first, edited] = [METER, &METER.replace("a b", "c")].map(|text| config(text).unwrap());
    assert_ne!(derived_client_id(&first), derived_client_id(&edited));
    for (config, changes, former) in [
        (&first, None, None),
        (&edited, Some(&1), Some("a b")),
        (&edited, None, Some("a b")),
    ] {
        let new = new_site(config)
            .unwrap()
            .with_client_id(derived_client_id(config));
        let (store, site) = Store::open(folder.path(), new).unwrap();
        let mut recorder = Recorder::new(config, site, Output::Folder(store));
        assert_eq!(recorder.site().client_id(), derived_client_id(&first));
        assert_eq!(recorder.report().problems.get("source_changed"), changes);
        assert_eq!(recorder.former_topics().next(), former);
        recorder.receive(config.registers[0].topic.as_bytes(), b"100", Arrival::Line);
        assert!(recorder.save());
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn any_message_is_a_reading_or_a_problem(
        time in r#"-?[0-9]{1,20}(e[0-9]{1,3})?|"[0-9]{4}-[01][0-9]-[0-3][0-9]T[0-2][0-9]:00Z?"|[ -~]{0,9}"#,
        value in r"-?[0-9]{1,18}(\.[0-9]{1,9})?|[ -~ä]{0,9}",
    ) {
        let mut recorder = fed(&example("tasmota"), &format!(r#"tele/plug/SENSOR {{"Time":{time},"ENERGY":{{"Total":{value}}}}}"#));
        prop_assert_eq!(sums(&mut recorder), [0; 3]);
        prop_assert_eq!(recorder.report().readings + recorder.report().problems.get("unreadable").unwrap_or(&0), 1);
    }
}
