//! A recovery stops at actions and revocations that it can see and would give up, and at nothing else.

use phrases::phrase;

use super::*;
use crate::common::{Plan, gridseal_in};

fn run_here(cluster: &Cluster, line: &str) -> Output {
    gridseal_in(&cluster.path(""), &Vec::from_iter(line.split(' ')))
}

/// The commands that a refusal has printed as its remedies, without the program's name.
fn printed_commands(output: &Output) -> Vec<String> {
    let lines = output.stderr.lines();
    let commands = lines.filter_map(|line| line.strip_prefix("    gridseal "));
    commands.map(str::to_owned).collect()
}

const RESTORE: &str = "recover --from monday --yes";

#[test]
fn later_actions_stop_a_recovery_but_later_elections_and_snapshots_do_not() {
    let mut cluster = Plan::nodes(1).start();
    seal(&cluster, &[1], 1, 7);
    cluster.wait_until_rules_are_known();
    assert_says(run_here(&cluster, "backup monday"), 0, &[]);
    cluster.kill9(1);
    cluster.restart(1);
    cluster.drop_log(&[1]);
    cluster.kill9(1);
    let unconfirmed = run_here(&cluster, "recover --from monday");
    assert_says(
        unconfirmed,
        2,
        &[phrase!("Keys that will be valid"), phrase!("with --yes")],
    );

    cluster.restart(1);
    assert_says(
        run_here(&cluster, "book shop --drawn 1.5kWh --at 2024-06-01T12:15"),
        0,
        &[],
    );
    cluster.kill9(1);
    let words = [
        phrase!("1 action in data/node-1/disk"),
        phrase!("Book 1.5 kWh drawn by shop at 2024-06-01 12:15"),
    ];
    assert_stderr_says(run_here(&cluster, RESTORE), 1, &words);

    // This cluster doesn't keep its log, so a snapshot hides the action.
    cluster.restart(1);
    cluster.drop_log(&[1]);
    cluster.kill9(1);
    let refusal = run_here(&cluster, RESTORE);
    let remedies = printed_commands(&refusal);
    assert_stderr_says(refusal, 1, &[phrase!("can't be listed"), "--accept lost-actions"]);
    assert!(!cluster.path("data/generation.json").exists());

    assert_eq!(remedies, ["recover --from data/node-1/disk"]);
    assert_says(
        run_here(&cluster, &format!("{} --yes", remedies[0])),
        0,
        &[phrase!("Generation 1")],
    );
}

#[test]
fn a_kept_log_lists_the_actions_that_a_snapshot_covers() {
    let mut cluster = Plan::nodes(1).prepare();
    remove(&cluster, "data");
    assert_says(run_here(&cluster, "keys init --keep-log"), 0, &[]);
    cluster.restart(1);
    assert_says(
        run_here(&cluster, "book roof --fed-in 3kWh --at 2024-06-01T12:00"),
        0,
        &[],
    );
    assert_says(run_here(&cluster, "backup monday"), 0, &[]);
    assert_says(
        run_here(&cluster, "book shop --drawn 2kWh --at 2024-06-01T12:15"),
        0,
        &[],
    );
    cluster.drop_log(&[1]);
    cluster.kill9(1);

    let words = [
        phrase!("1 action in data/node-1/disk. Entry"),
        phrase!("Book 2 kWh drawn by shop"),
    ];
    assert_stderr_says(run_here(&cluster, RESTORE), 1, &words);
}

#[test]
fn a_running_node_with_more_is_a_cause_and_the_silent_voters_are_named() {
    let mut cluster = Plan::nodes(3).start();
    assert_says(run_here(&cluster, "backup new/monday"), 0, &[]);
    seal(&cluster, &[3, 1, 2], 1, 7);
    kill_all(&mut cluster);
    cluster.spawn(3);
    eventually("node 3 responds, and knows that it is alone", SOON, || {
        (cluster.status(3)?["majority"] == false).then_some(())
    });

    let new = cluster.path("new");
    std::fs::create_dir(new.join("data")).expect("a directory");
    copy(&cluster.path("data/admin.key"), &new.join("data"));
    copy(&cluster.path("cluster.toml"), &new);
    let output = gridseal_in(&new, &Vec::from_iter(RESTORE.split(' ')));
    assert_says(
        output,
        1,
        &[
            phrase!("the running node 3"),
            phrase!("of theirs: nodes 1 and 2."),
        ],
    );
}

#[test]
fn revocations_are_a_cause_of_their_own_whose_commands_repeat_them() {
    let mut cluster = Plan::nodes(1).start();
    let [tenant, clerk] = ["tenant", "clerk"].map(|name| {
        let key = run_here(&cluster, &format!("keys new {name}.key"))
            .stdout
            .trim()
            .to_owned();
        assert_says(
            run_here(&cluster, &format!("role grant reader --to {key} --on flat")),
            0,
            &[],
        );
        key
    });
    assert_says(run_here(&cluster, "backup monday"), 0, &[]);
    let revoke_key = format!("call access.replaceKey old={tenant} --key data/admin.key");
    for line in [revoke_key, format!("role revoke reader --from {clerk} --on flat")] {
        assert_says(run_here(&cluster, &line), 0, &[]);
    }
    cluster.kill9(1);

    let go_back = format!("{RESTORE} --accept lost-actions");
    let refusal = run_here(&cluster, &go_back);
    let remedies = printed_commands(&refusal);
    assert_stderr_says(refusal, 1, &["revived-keys: ", &tenant, &clerk]);
    assert_says(
        run_here(&cluster, &format!("{go_back} --accept revived-keys")),
        0,
        &[phrase!("Generation 1")],
    );

    cluster.restart(1);
    let holders = || {
        let listed = run_here(&cluster, "role list").stdout;
        [&tenant, &clerk].map(|key| listed.contains(key))
    };
    assert_eq!(holders(), [true, true]);
    for remedy in remedies {
        assert_says(run_here(&cluster, &remedy), 0, &[]);
    }
    assert_eq!(holders(), [false, false]);
}

/// A stopped node without its disk. The backup `monday` is of generation 0, and `tuesday` of generation 1.
fn lost_after_a_recovery() -> Cluster {
    let mut cluster = Plan::nodes(1).start();
    assert_says(run_here(&cluster, "backup monday"), 0, &[]);
    cluster.kill9(1);
    assert_says(run_here(&cluster, "recover --yes"), 0, &[]);

    cluster.restart(1);
    seal(&cluster, &[1], 1, 7);
    assert_says(run_here(&cluster, "backup tuesday"), 0, &[]);
    cluster.kill9(1);
    remove(&cluster, "data/node-1/disk");
    cluster
}

#[test]
fn a_backup_from_before_the_last_recovery_stops_even_if_no_disk_is_left() {
    let cluster = lost_after_a_recovery();
    let words = ["lost-actions: ", phrase!("would give up all of generation 1")];
    assert_stderr_says(run_here(&cluster, RESTORE), 1, &words);
    assert!(!cluster.path("data/node-1/disk").exists());

    let on_purpose = format!("{RESTORE} --accept lost-actions");
    assert_says(run_here(&cluster, &on_purpose), 0, &[phrase!("Generation 1")]);
}

#[test]
fn a_backup_of_the_current_generation_replaces_a_lost_disk() {
    let cluster = lost_after_a_recovery();
    let output = run_here(&cluster, "recover --from tuesday --yes");
    assert_says(output, 0, &[phrase!("Generation 2")]);
}

/// Three stopped nodes, each of which has recorded a loss of data.
fn with_incomplete_disks() -> Cluster {
    let mut cluster = Plan::nodes(3).start();
    seal(&cluster, &[1, 2, 3], 1, 7);
    kill_all(&mut cluster);
    for node in cluster.ids() {
        let mark = cluster.path(&format!("data/node-{node}/disk/manifest/incomplete"));
        std::fs::write(mark, "the end of the log").expect("written");
    }
    cluster
}

#[test]
fn a_source_that_has_lost_data_stops_while_another_voter_may_have_it() {
    let cluster = with_incomplete_disks();
    remove(&cluster, "data/node-2/disk");
    remove(&cluster, "data/node-3/disk");
    let words = ["lost-actions: ", phrase!("that another voter still has")];
    assert_stderr_says(run_here(&cluster, "recover --yes"), 1, &words);
    assert!(!cluster.path("data/generation.json").exists());

    let output = run_here(&cluster, "recover --yes --accept lost-actions");
    assert_says(output, 0, &[phrase!("Generation 1")]);
}

#[test]
fn a_source_that_has_lost_data_passes_if_no_voter_has_more() {
    let cluster = with_incomplete_disks();
    let words = [phrase!("has lost data"), phrase!("Generation 1")];
    assert_says(run_here(&cluster, "recover --yes"), 0, &words);
}
