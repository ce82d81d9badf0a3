use super::*;

/// A key file must exist, and tests run in the package's directory.
const LAPTOP: &str = "--node https://a:1 --node b:2 --ca ca.pem --key Cargo.toml";

fn connection(line: &str) -> Connection {
    let words = [NAME].into_iter().chain(line.split(' '));
    let matches = Cli::command().try_get_matches_from(words).expect(line);
    Connection::of(&matches).expect("it calls nodes")
}

fn on_laptop(text: &str) -> String {
    complete(
        text,
        NAME,
        &connection(&format!("ppa list {LAPTOP} --token secret")),
    )
}

/// The words that a shell makes of a line.
fn in_shell(line: &str) -> Vec<String> {
    let script = format!("printf '%s\\0' {line}");
    let output = std::process::Command::new("sh").args(["-c", &script]).output();
    let words = String::from_utf8(output.expect("a shell").stdout).expect("text");
    words.split_terminator('\0').map(str::to_owned).collect()
}

#[test]
fn only_commands_get_the_programs_path() {
    let text = "Try: gridseal status\n`gridseal keys init` of gridseal makes data/gridseal up; Usage: gridseal [OPTIONS]";
    let expected = "Try: t/gridseal status\n`t/gridseal keys init` of gridseal makes data/gridseal up; Usage: t/gridseal [OPTIONS]";
    assert_eq!(complete(text, "t/gridseal", &connection("status")), expected);
    assert_eq!(complete(text, NAME, &connection("status")), text);
}

#[test]
fn a_users_text_stays_as_it_is() {
    let complete = |text: &str| complete(text, "t/gridseal", &connection("status"));
    for text in [
        r#"unknown time zone "my gridseal study zone""#,
        r#"unknown member "a \" or: gridseal study x""#,
        r#"unknown member "see `gridseal study`""#,
        "unknown field `a gridseal study`, expected `name`",
        "no file matches my gridseal study.csv",
        "TOML parse error\n  |\n1 | gridseal study = 3\n",
    ] {
        assert_eq!(complete(text), text);
    }

    for before in [r#"The column "a`" is new"#, r#"The PPA `5" pipe` exists"#] {
        let completed = complete(&format!("{before}; run `gridseal status`"));
        assert_eq!(completed, format!("{before}; run `t/gridseal status`"));
    }
}

#[test]
fn a_command_gets_the_options_that_it_takes_once_and_never_the_token() {
    let admin = "--node https://a:1 --node b:2 --ca ca.pem";
    for (before, options, after) in [
        ("Run `gridseal seal --at 7", LAPTOP, "`, and bill again"),
        ("Withdraw it:\n  gridseal call a.b c=d", LAPTOP, "\nor wait."),
        ("To confirm: gridseal approve --terms t", LAPTOP, " -- -id"),
        ("`gridseal member key --id 2 --key X", admin, "`"),
        ("`gridseal member endorse", admin, "`"),
        ("`gridseal break mend", admin, "`"),
        ("`gridseal pending --key data/admin.key", admin, "`"),
    ] {
        let expected = format!("{before} {options}{after}");
        assert_eq!(on_laptop(&format!("{before}{after}")), expected);
        assert_eq!(on_laptop(&expected), expected);
    }

    let text = "`gridseal member endorse`, `gridseal status`";
    assert_eq!(
        complete(text, NAME, &connection("rules --data d adopt 5 --cluster=-c")),
        "`gridseal member endorse --cluster=-c --data d`, `gridseal status --cluster=-c`"
    );
    assert_eq!(complete(text, NAME, &connection("call a.b --key retry-1")), text);
}

#[test]
fn prose_offline_commands_and_those_of_other_parties_stay_as_they_are() {
    for text in [
        "  gridseal approve 12ab --key FILE",
        "`gridseal verify a.json`, `gridseal up` or `gridseal forward`",
        "a bill of gridseal bill is final",
        "`gridseal seal isn't closed",
    ] {
        assert_eq!(on_laptop(text), text);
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
        let command = command_line("ppa end", &[&id], "--from start");
        let message = complete(
            &format!("Run `{command}`."),
            "t/g",
            &connection("status --node a:1"),
        );
        lines.push(message["Run `".len()..message.len() - "`.".len()].to_owned());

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
fn no_text_is_lost_or_makes_it_panic() {
    const PIECES: [&str; 10] = [
        "gridseal seal",
        "gridseal ",
        " ",
        "`",
        "'",
        "\\",
        "\r\n",
        ": ",
        " --",
        "é",
    ];

    let connection = connection("status --node a:1");
    for number in 0..10_000 {
        let text = String::from_iter([1, 10, 100, 1_000].map(|unit| PIECES[number / unit % 10]));
        assert_eq!(
            complete(&text, NAME, &connection).replace(" --node a:1", ""),
            text
        );
    }
}

#[test]
fn a_password_in_a_url_is_not_printed() {
    let connection = connection("status --node http://ann:secret@a:1");
    assert_eq!(
        complete("`gridseal ppa list`", NAME, &connection),
        "`gridseal ppa list --node http://a:1`"
    );
}
