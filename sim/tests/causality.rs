//! A fault changes nothing before it is injected.

use phrases::{Says as _, phrase};
use sim::testing::fault_names;

use crate::folder::Folder;
use crate::single_faults::{WITH_DURATION, fields};

const FAULT_MS: u64 = 1_700;

/// The events of a trade before [`FAULT_MS`]. It names its timing, which some faults would otherwise choose.
fn events_before_fault(keys: &str) -> Vec<String> {
    let scenario = format!(
        "title = 't'\nnodes = 3\nduration = '2s'\nnetwork = 'lan'\ntest_writes = true
        meter = [{{ name = 'pv', node = 1, wh = [-900] }}, {{ name = 'ann', node = 2, wh = 500 }}]
        ppa = [{{ id = 'sun', seller = 'pv', buyer = 'ann', energy = '1kWh', price = '20ct' }}]\n{keys}"
    );
    let folder = Folder::with(&[("s.toml", &scenario)]);
    folder.run("scenario s.toml --log s.log", 0);

    let is_early = |line: &&str| {
        let seconds = line.split_whitespace().next().unwrap_or_default();
        seconds
            .replace('.', "")
            .parse::<u64>()
            .is_ok_and(|ms| ms < FAULT_MS)
    };
    // The lines of openraft have readings of the real clock.
    let log = folder.read("s.log");
    let events = log
        .lines()
        .filter(is_early)
        .filter(|line| !line.contains(" openraft"));
    events.map(str::to_owned).collect()
}

fn assert_past_is_unchanged<'a>(keys: &str, faults: impl IntoIterator<Item = &'a str>) {
    let calm = events_before_fault(keys);
    assert!(calm.len() > 500, "only {} events", calm.len());

    for name in faults {
        // A node that is named is known in advance, which the leader is not.
        let mut fields = fields(name).remove(0).replace("'leader'", "1");
        if WITH_DURATION.split(' ').any(|known| known == name) {
            fields += "\nfor = '200ms'";
        }

        let events = events_before_fault(&format!(
            "{keys}\n[[fault]]\nat = '{FAULT_MS}ms'\ndo = '{name}'\n{fields}"
        ));
        let difference = calm.iter().zip(&events).find(|(without, with)| without != with);
        assert_eq!((difference, events.len()), (None, calm.len()), "{name}");
    }
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_wrong_node_a_damaged_disk_and_an_order_change_nothing_earlier() {
    assert_past_is_unchanged("", ["wrong", "empty-disk", "transfer"]);
}

/// In half of the seeds, the final checks keep a node down, unless a fault rules that out.
#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_the_choice_of_final_checks_changes_nothing_earlier() {
    for seed in 0..3 {
        assert_past_is_unchanged(&format!("thorough = true\nseed = {seed}"), ["empty-disk"]);
    }
}

/// The founders' cluster file lists a node that will join.
#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn no_fault_but_join_changes_anything_before_its_time() {
    assert_past_is_unchanged("", fault_names().filter(|name| *name != "join"));
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_invalid_requests_are_sent_amid_the_faults_whatever_the_orders() {
    let first_invalid_s = |faults: &str| {
        let scenario = format!("title = 't'\nnodes = 3\nclients = 1\nduration = '3s'\nfault = [{faults}]");
        let folder = Folder::with(&[("s.toml", &scenario)]);
        folder.run("scenario s.toml --log s.log", 0);

        let log = folder.read("s.log");
        let line = log
            .lines()
            .find(|line| line.says(phrase!("admin submits RegisterNode")));
        let seconds = line.and_then(|line| line.split_whitespace().next());
        seconds.expect("a request").parse::<f64>().expect("a time")
    };

    let without_order_s = first_invalid_s("");
    assert!(without_order_s < 3.0, "{without_order_s}");
    let with_order_s = first_invalid_s("{ at = '2900ms', do = 'snapshot', node = 1 }");
    assert_eq!(with_order_s.to_string(), without_order_s.to_string());
}
