//! Users' programs in scenarios. The tests of `gridseal call` and the other clients are with those.

use std::io::{BufRead as _, BufReader, Read as _};
use std::path::Path;
use std::process::{Command, Output, Stdio};

use phrases::{Only, Says as _, phrase};
use serde_json::{Value, json};
use sim::testing::RunSpec;

const ONE_NODE: &str = "title = \"test\"\nnodes = 1\nclients = 0\nduration = \"3s\"\n";

fn sim(folder: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_sim"));
    command.current_dir(folder);
    command
}

/// A `[[program]]` table that runs a shell script.
fn program(script: &str, settings: &str) -> String {
    let command = toml::Value::from(vec!["sh", "-c", script]);
    format!("[[program]]\nname = \"agent\"\ncommand = {command}\n{settings}\n")
}

fn run_file(folder: &Path, file: &str) -> Output {
    let output = sim(folder).args(["scenario", "--json", file]).output();
    output.expect("the simulator starts")
}

fn run(scenario: &str) -> Output {
    let folder = tempfile::tempdir().expect("a temporary directory");
    std::fs::write(folder.path().join("test.toml"), scenario).expect("a file");
    run_file(folder.path(), "test.toml")
}

#[track_caller]
fn report(output: &Output, exit_code: i32) -> Value {
    let [printed, errors] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    assert_eq!(output.status.code(), Some(exit_code), "{printed}{errors}");
    serde_json::from_str::<Value>(&printed).expect("JSON")["report"].take()
}

/// Runs a program that must fail the run, and returns the report.
#[track_caller]
fn assert_fails(script: &str, settings: &str, checker: &str, message: &str) -> Value {
    let report = report(&run(&format!("{ONE_NODE}{}", program(script, settings))), 1);
    let [violation] = &report["violations"].as_array().expect("a list")[..] else {
        panic!("{script}: {}", report["violations"]);
    };
    assert_eq!(violation["checker"], checker, "{violation}");
    let what = violation["what"].as_str().expect("a text");
    assert!(
        what.split_once("`agent` ").is_some_and(
            |(subject, rest)| subject == Only(phrase!("the program ")) && rest.says_first(message)
        ),
        "{what}"
    );
    report
}

#[test]
fn a_scenario_that_cannot_run_is_not_shrunk() {
    let folder = tempfile::tempdir().expect("a temporary directory");
    let scenario = format!("{ONE_NODE}[[program]]\ncommand = ['./absent']");
    std::fs::write(folder.path().join("test.toml"), scenario).expect("a file");
    let output = sim(folder.path())
        .args(["shrink", "test.toml"])
        .output()
        .expect("the simulator starts");
    assert_eq!(output.status.code(), Some(2), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stderr).says(phrase!("can't start the program")));
    assert_eq!(std::fs::read_dir(folder.path()).expect("a folder").count(), 1);
}

#[test]
fn a_run_that_ends_before_the_genesis_names_no_wrong_rules() {
    let report = report(
        &run(&format!("rules = 4\n{ONE_NODE}{}", program("exit 3", ""))),
        1,
    );
    assert!(
        matches!(report["counts"]["rules"].as_u64(), Some(0 | 4)),
        "{report}"
    );
}

#[test]
fn an_invalid_or_missing_program_is_an_error() {
    for (table, message) in [
        ("command = []", phrase!("test.toml:5: `command` is empty")),
        (
            "command = [\"true\"]\nsite = 2",
            phrase!("test.toml:5: `site` is 2"),
        ),
        (
            "command = [\"true\"]\ntimeout = \"soon\"",
            phrase!("`timeout` is `soon`"),
        ),
        (
            "command = [\"true\"]\n[[program]]\ncommand = [\"true\"]",
            phrase!("two programs are called `true`"),
        ),
        (
            "command = [\"./absent\"]",
            phrase!("can't start the program `./absent`"),
        ),
        (
            "command = [\"true\"]\ndirectory = \"absent\"",
            phrase!("absent is not a directory"),
        ),
    ] {
        let output = run(&format!("{ONE_NODE}[[program]]\n{table}"));
        let errors = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{table}: {errors}");
        assert!(errors.says(message), "{table}: {errors}");
    }
}

#[test]
fn a_program_round_trips_through_toml() {
    let text = format!(
        "{ONE_NODE}{}",
        program("echo \"a\"\necho 'b'", "site = 1\ntimeout = \"300ms\"")
    );
    let case = RunSpec::parse("here/test.toml", &text).expect("a case");
    assert_eq!(RunSpec::parse("elsewhere/copy.toml", &case.to_toml()), Ok(case));
}

#[test]
fn a_crashing_silent_or_endlessly_talking_program_fails_the_run() {
    let report = assert_fails(
        "echo $GRIDSEAL_NODES; printf oops >&2; exit 3",
        "",
        "program",
        phrase!("exited with code 3"),
    );
    assert_eq!(report["programs"][0]["exit_code"], 3);
    let at_ms = &report["programs"][0]["ended_ms"];
    let output = json!([{"at_ms": at_ms, "text": "n1"}, {"at_ms": at_ms, "text": "oops"}]);
    assert_eq!(report["programs"][0]["output"], output);
    assert_fails(
        "kill -s KILL $$",
        "",
        "program",
        phrase!("was ended by signal: 9"),
    );
    assert_fails(
        "sleep 600",
        "patience = \"200ms\"",
        "lockstep",
        phrase!("neither sent a request nor ended"),
    );
    assert_fails("yes", "", "lockstep", phrase!("wrote more than"));
    assert_fails("cat /dev/zero", "", "lockstep", phrase!("wrote more than"));
}

/// The program's child holds a named pipe open, so that the pipe's end shows that the child is dead.
#[test]
fn no_process_outlives_its_program_or_the_simulator() {
    for (rest, kills_simulator) in [("read _ <go; exit 1", false), ("wait", true)] {
        let folder = tempfile::tempdir().expect("a temporary directory");
        let path = |name| folder.path().join(name);
        // macOS lacks `mknodat`, with which rustix would make these.
        let made = Command::new("mkfifo").args(["alive", "go"].map(path)).status();
        assert!(made.expect("mkfifo runs").success());
        let script = format!("(echo \"$GRIDSEAL_DATA\"; exec sleep 600) >alive & {rest}");
        std::fs::write(path("test.toml"), format!("{ONE_NODE}{}", program(&script, ""))).expect("a file");
        let mut simulator = sim(folder.path());
        simulator.args(["scenario", "test.toml"]).stdout(Stdio::null());
        let mut simulator = simulator.spawn().expect("the simulator starts");
        let mut alive = BufReader::new(std::fs::File::open(path("alive")).expect("the pipe"));
        let mut data = String::new();
        alive.read_line(&mut data).expect("a line");
        let data = Path::new(data.trim_end());
        assert!(data.join("genesis.json").exists());
        match kills_simulator {
            true => simulator.kill().expect("the simulator is killed"),
            false => std::fs::write(path("go"), "\n").expect("the pipe"),
        }
        assert!(!simulator.wait().expect("a status").success());
        assert_eq!(alive.read_to_end(&mut Vec::new()).expect("the pipe's end"), 0);
        assert!(!data.exists());
    }
}

#[test]
#[ignore = "needs curl: run by `.ci/run`"]
fn external_a_program_that_never_stops_calling_fails_the_run() {
    let spin = "while curl -s -o /dev/null $GRIDSEAL_SIM/sim/now; do :; done";
    assert_fails(
        spin,
        "patience = \"2s\"",
        "lockstep",
        phrase!("sent only requests that take no virtual time"),
    );
    let rush = "curl -s $GRIDSEAL_SIM/sim/sleep -d ms=$(($(curl -s $GRIDSEAL_SIM/sim/now | sed 's/.*remaining_ms\":\\([0-9]*\\).*/\\1/') - 5))
        while curl -s $GRIDSEAL_SIM/sim/sleep -d ms=1; do :; done";
    assert_fails(
        rush,
        "",
        "lockstep",
        phrase!("was still running at the scenario's end"),
    );
    let poll = "while curl -s $GRIDSEAL_SIM/sim/sleep -d ms=900; do echo; done";
    let report = assert_fails(
        poll,
        "",
        "lockstep",
        phrase!("was still running at the scenario's end"),
    );
    let line = &report["programs"][0]["output"][1];
    let time: Value = serde_json::from_str(line["text"].as_str().expect("a text")).expect("JSON");
    let at_ms = |line: &Value| line["at_ms"].as_u64().expect("a time");
    assert_eq!(at_ms(line) - at_ms(&report["programs"][0]["output"][0]), 900);
    assert_eq!(
        [&time["elapsed_ms"], &time["remaining_ms"]],
        [at_ms(line), 3_000 - at_ms(line)]
    );
}

#[test]
#[ignore = "needs curl: run by `.ci/run`"]
fn external_a_program_shares_the_partition_of_its_site() {
    let script = "set -- $GRIDSEAL_NODES; curl -s -o /dev/null $GRIDSEAL_SIM/sim/sleep -d ms=1000
        for url in $1/healthz $2/healthz $1/api/events; do
            curl -s -o /dev/null -w '%{http_code}\\n' -H 'GridSeal-Sim-Timeout: 200' $url || true
        done
        exit 1 # skips the final checks";
    let fault = "[[fault]]\nat = \"900ms\"\ndo = \"partition\"\nnodes = [1]\n";
    let scenario = format!(
        "{}{}{fault}",
        ONE_NODE.replace("nodes = 1", "nodes = 2"),
        program(script, "site = 1")
    );
    let report = report(&run(&scenario), 1);
    let output = &report["programs"][0]["output"];
    assert_eq!([0, 1, 2].map(|line| &output[line]["text"]), ["200", "000", "400"]);
    let at_ms = |line: usize| output[line]["at_ms"].as_u64().expect("a time");
    assert!((200..205).contains(&(at_ms(1) - at_ms(0))), "{output}");
}

#[test]
#[ignore = "needs curl: run by `.ci/run`"]
fn external_the_example_books_twice_until_it_is_fixed() {
    let folder = tempfile::tempdir().expect("a temporary directory");
    let folder = folder.path();
    assert!(
        sim(folder)
            .args(["--example", "retry"])
            .output()
            .expect("an output")
            .status
            .success()
    );
    let first = report(&run_file(folder, "retry/scenario.toml"), 1);
    let violations = first["violations"].as_array().expect("a list");
    assert!(!violations.is_empty());
    assert!(
        violations
            .iter()
            .all(|violation| violation["checker"] == "double booking"),
        "{violations:?}"
    );

    let client = folder.join("retry/client.sh");
    let script = std::fs::read_to_string(&client).expect("the script");
    let fixed = script.replace("curl -fs", "curl -fs -H \"Idempotency-Key: roof-$epoch\"");
    std::fs::write(&client, fixed).expect("the script");
    let report = report(&run_file(folder, "retry/scenario.toml"), 0);
    assert!(
        report["programs"][0]["requests"].as_u64() > Some(6),
        "it still retries"
    );
}

#[test]
#[ignore = "needs curl: run by `.ci/run`"]
fn external_reads_are_checked_exported_and_drawn() {
    let script = "set -e; api=$GRIDSEAL_NODES/api/balancing
        for _ in 1 2; do curl -fs $api/addSettlement -d 'meterId=roof&epoch=1&consumption=5&label=grid'; done
        curl -fs $api/journal -d 'assetId=roof&epoch=1'
        curl -fsG $api/journal -d 'assetId=roof&epoch=1&limit=1'
        curl -fsG $api/journal -d 'assetId=roof&epoch=1&offset=1&consistency=local'";
    let folder = tempfile::tempdir().expect("a temporary directory");
    let folder = folder.path();
    std::fs::write(
        folder.join("test.toml"),
        format!("{ONE_NODE}{}", program(script, "")),
    )
    .expect("a file");
    let arguments = "scenario test.toml --guarantees --history h.jsonl --html run.html";
    let output = sim(folder)
        .args(arguments.split(' '))
        .output()
        .expect("the simulator starts");
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(
        output.status.success() && text.says(phrase!("3 reads of programs compared with the log")),
        "{text}"
    );
    let [history, page] =
        ["h.jsonl", "run.html"].map(|name| std::fs::read_to_string(folder.join(name)).expect(name));
    let lines = history
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).expect(line));
    let own = Vec::from_iter(lines.filter(|line| line["client"] == "agent"));
    assert_eq!(own.len(), 5);
    assert_eq!(own[4]["action"], "balancing.journal?consistency=local");
    assert!(
        page.says(phrase!(">program agent</text>"))
            && page.says(phrase!("agent balancing.journal, sent to n1"))
    );
}

#[test]
#[ignore = "needs curl: run by `.ci/run`"]
fn external_a_program_outlives_a_write_that_the_leader_drops() {
    let script = "set -e -- $GRIDSEAL_NODES; curl -s $GRIDSEAL_SIM/sim/sleep -d ms=1400
        curl -fs $1/api/balancing/addSettlement -d 'meterId=roof&epoch=1&consumption=5&label=grid'
        curl -s $GRIDSEAL_SIM/sim/sleep -d ms=300
        curl -fs $2/api/balancing/journal -d 'assetId=roof&epoch=1' | grep -q grid || exit 9";
    let scenario = format!(
        "{}corrupt = [{{ node = 1, from_entry = 0, what = 'drops-writes' }}]
        fault = [{{ at = '1s', do = 'transfer', node = 1 }}]\n{}",
        ONE_NODE.replace("nodes = 1", "nodes = 3"),
        program(script, "")
    );
    let report = report(&run(&scenario), 1);
    assert_eq!(report["programs"][0]["exit_code"], 9, "{report}");
    assert_eq!(report["virtual_s"], 3.0);
}

/// Shell functions that send JSON to an action of `balancing`, and that report a value for each given epoch.
const CALL: &str = r#"call() { curl -fs -o /dev/null -H 'Content-Type: application/json' -d "$2" "$GRIDSEAL_NODES/api/balancing/$1" || exit 1; }
    report() { for epoch; do call addSettlement '{"meterId":"dairy","consumption":7,"label":"grid","epoch":'$epoch'}'; done; }
"#;

#[test]
#[ignore = "needs curl: run by `.ci/run`"]
fn external_a_late_value_behind_fifty_open_epochs_is_no_violation() {
    let script = format!("{CALL}report $(seq 2881 2940); report 2880");
    report(
        &run(&format!("settings = 'drawn'\n{ONE_NODE}{}", program(&script, ""))),
        0,
    );
}

#[test]
#[ignore = "needs curl: run by `.ci/run`"]
fn external_the_seals_of_a_program_are_proven_and_drawn() {
    let proofs = |script: &str| {
        let folder = tempfile::tempdir().expect("a temporary directory");
        let scenario = format!(
            "settings = 'drawn'\n{ONE_NODE}{}",
            program(&format!("{CALL}{script}"), "")
        );
        std::fs::write(folder.path().join("test.toml"), scenario).expect("a file");
        let args = ["scenario", "test.toml", "--json", "--html", "run.html"];
        let output = sim(folder.path())
            .args(args)
            .output()
            .expect("the simulator starts");
        report(&output, 0);
        let result: Value = serde_json::from_slice(&output.stdout).expect("JSON");
        let mut guarantees = result["guarantees"].as_array().expect("a list").iter();
        let certificates = guarantees.find(|guarantee| guarantee["what"] == "certificates");
        let count = certificates.expect("the guarantee")["counts"][0]["count"].as_u64();
        let page = std::fs::read_to_string(folder.path().join("run.html")).expect("the page");
        let drawn = (4100..4104).filter(|epoch| page.says(phrase!("dairy of epoch {epoch} sealed", epoch)));
        (count.expect("a count"), drawn.count())
    };
    let (own, _) = proofs("");
    let sealed = proofs(
        r#"report 4100 4101 4102 4103
        call seal '{"assetId":"dairy","epoch":4100}'
        call sealEpoch '{"epoch":4101}'
        call sealEpochs '{"epochs":[4102,4103]}'"#,
    );
    assert_eq!(sealed, (own + 4, 4));
}
