use super::connection::Connection;
use super::*;

/// A key file must exist, and tests run in the package's directory.
const LAPTOP: &str = "--node https://a:1 --node b:2 --ca ca.pem --key Cargo.toml";

fn connection(line: &str) -> Connection {
    let words = [NAME].into_iter().chain(line.split(' '));
    let matches = Cli::command().try_get_matches_from(words).expect(line);
    Connection::of(&matches).expect("it calls nodes")
}

fn on_laptop(command: &Command) -> Command {
    connection(&format!("ppa list {LAPTOP} --token secret")).complete(command)
}

/// The words that a shell makes of a line.
fn in_shell(line: &str) -> Vec<String> {
    let script = format!("printf '%s\\0' {line}");
    let output = std::process::Command::new("sh").args(["-c", &script]).output();
    let words = String::from_utf8(output.expect("a shell").stdout).expect("text");
    words.split_terminator('\0').map(str::to_owned).collect()
}

#[test]
fn a_command_gets_the_options_that_it_takes_once_and_never_the_token() {
    let admin = "--node https://a:1 --node b:2 --ca ca.pem";
    for (before, options, after) in [
        ("seal --at 7", LAPTOP, ""),
        ("call a.b c=d", LAPTOP, ""),
        ("approve --terms t", LAPTOP, " -- -id"),
        ("member key --id 2 --key X", admin, ""),
        ("member endorse", admin, ""),
        ("break mend", admin, ""),
        ("pending --key data/admin.key", admin, ""),
    ] {
        let expected = Command::new(&format!("{before} {options}{after}"));
        assert_eq!(on_laptop(&Command::new(&format!("{before}{after}"))), expected);
        assert_eq!(on_laptop(&expected), expected);
    }

    let of_rules = connection("rules --data d adopt 5 --cluster=-c");
    for (words, expected) in [
        ("member endorse", "member endorse --cluster=-c --data d"),
        ("status", "status --cluster=-c"),
    ] {
        assert_eq!(of_rules.complete(&Command::new(words)), Command::new(expected));
    }

    let status = Command::new("status");
    assert_eq!(connection("call a.b --key retry-1").complete(&status), status);
}

#[test]
fn offline_commands_and_those_of_other_parties_stay_as_they_are() {
    for words in ["approve 12ab --key FILE", "verify a.json", "up", "forward"] {
        let command = Command::new(words);
        assert_eq!(on_laptop(&command), command);
    }
}

#[test]
fn any_id_reaches_the_command_unchanged() {
    const PIECES: [&str; 9] = [
        "-",
        "--",
        " ",
        "'",
        "`",
        "\\",
        "$(a)é",
        " --key FILE",
        "`gridseal seal`",
    ];

    let mut lines = Vec::new();
    let mut expected = Vec::new();
    for id in PIECES
        .iter()
        .flat_map(|first| PIECES.map(|second| format!("{first}{second}")))
    {
        let command = Command::new("ppa end").operand(&id).option("from", "start");
        lines.push(connection("status --node a:1").complete(&command).line("t/g"));

        let options = ["--from", "start", "--node", "a:1"];
        expected.extend(["t/g", "ppa", "end"].map(str::to_owned));
        if id.starts_with('-') {
            expected.extend(options.into_iter().chain(["--", &id]).map(str::to_owned));
        } else {
            expected.extend([id.as_str()].into_iter().chain(options).map(str::to_owned));
        }
    }
    assert_eq!(in_shell(&lines.join(" ")), expected);
}

#[test]
fn a_password_in_a_url_is_not_printed() {
    let connection = connection("status --node http://ann:secret@a:1");
    assert_eq!(
        connection.complete(&Command::new("ppa list")),
        Command::new("ppa list --node http://a:1")
    );
}
