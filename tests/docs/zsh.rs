//! Every shell example can be pasted into an interactive zsh with default options. The other tests run them
//! as bash scripts, which accept more.

use std::sync::LazyLock;

use regex::{Captures, Regex};

use super::page::Page;

/// The patterns that are meant to be expanded, and that match a file when the reader gets to them.
const INTENDED_GLOBS: [&str; 2] = ["../*.card", "data/node-*/"];

/// Text that zsh reads differently from a bash script.
struct Hazard {
    pattern: Regex,
    applies_in_double_quotes: bool,
    advice: &'static str,
}

const COMMENT: &str =
    "`#` starts no comment, so the rest of the line is run; explain the command in the text";
const GLOB: &str = "a pattern that matches no file is an error; quote the argument";
const EQUALS: &str = "a word that begins with `=` is looked up as a command; quote it";
const OPEN_QUOTE: &str = "the shell waits for the closing quote";
const HISTORY: &str = "`!` recalls an earlier command; put it in single quotes";
const MODIFIER: &str = "`:` or `[` after a variable changes its value; write `${name}`";

static HAZARDS: LazyLock<[Hazard; 6]> = LazyLock::new(|| {
    let hazard = |pattern, applies_in_double_quotes, advice| Hazard {
        pattern: Regex::new(pattern).expect("an expression"),
        applies_in_double_quotes,
        advice,
    };
    [
        hazard(r"(^|[\s;&|(])#", false, COMMENT),
        hazard(r"[^$][?*]|\[[^\s\[]", false, GLOB),
        hazard(r"(^|\s)=\S", false, EQUALS),
        hazard(r#"['"]"#, false, OPEN_QUOTE),
        hazard(r"(^|[^$])![^\s=(]", true, HISTORY),
        hazard(r"\$\w+(:[A-Za-z&]|\[)", true, MODIFIER),
    ]
});

/// The advice for the first hazard in an example.
fn find_hazard(example: &str) -> Option<&'static str> {
    static QUOTED: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r#"(?s)\\.|'[^']*'|"(\\.|[^"\\])*""#).expect("an expression"));
    static ARITHMETIC_OR_VARIABLE: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"\(\(.*?\)\)|\$\{[^}]*\}").expect("an expression"));

    let commands = without_here_documents(example);
    let with_double_quotes = QUOTED.replace_all(&commands, |found: &Captures<'_>| {
        let is_kept = found[0].starts_with('"');
        String::from(if is_kept { &found[0] } else { "-" })
    });
    let unquoted = QUOTED.replace_all(&commands, "-");
    let mut unquoted = ARITHMETIC_OR_VARIABLE.replace_all(&unquoted, "-").into_owned();
    for glob in INTENDED_GLOBS {
        unquoted = unquoted.replace(glob, "-");
    }

    let found = HAZARDS
        .iter()
        .find(|hazard| match hazard.applies_in_double_quotes {
            true => hazard.pattern.is_match(&with_double_quotes),
            false => hazard.pattern.is_match(&unquoted),
        });
    found.map(|hazard| hazard.advice)
}

/// Leaves out the text between `<<END` and `END`, in which comments, quotes and patterns mean nothing to
/// either shell.
fn without_here_documents(example: &str) -> String {
    static HERE_DOCUMENT: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"(?ms)(<<'?END\b[^\n]*\n).*?^END$").expect("an expression"));
    HERE_DOCUMENT.replace_all(example, "$1").into_owned()
}

#[test]
fn every_shell_example_can_be_pasted_into_zsh() {
    let mut pages = Page::all();
    pages.push(Page::read("CONTRIBUTING.md"));

    let mut problems = Vec::new();
    for page in &pages {
        for block in page.blocks().iter().filter(|block| block.language == "sh") {
            if let Some(advice) = find_hazard(block.body) {
                problems.push(format!(
                    "{}, the example on line {}: {advice}",
                    page.name, block.line
                ));
            }
        }
    }
    assert!(problems.is_empty(), "in zsh:\n{}", problems.join("\n"));
}

#[test]
fn text_that_zsh_reads_differently_is_found() {
    for (example, advice) in [
        ("# on coop\nls", COMMENT),
        ("ls  # books nothing", COMMENT),
        ("ls  # Ann's bill\nls  # Ben's bill", COMMENT),
        ("cat <<END # a file\ntext\nEND", COMMENT),
        ("cat <<END\ntext\nEND\nls;# a list", COMMENT),
        ("curl localhost/seal?epoch=1", GLOB),
        ("gridseal role grant --on coop/*", GLOB),
        ("pip install gridseal[pandas]", GLOB),
        ("echo =sum", EQUALS),
        ("echo Ann's bill", OPEN_QUOTE),
        ("echo \"it's!here, isn't it\"", HISTORY),
        ("echo \"$host:http\"", MODIFIER),
        ("echo \"$row[1]\"", MODIFIER),
    ] {
        assert_eq!(find_hazard(example), Some(advice), "{example}");
    }
}

#[test]
fn text_that_both_shells_read_alike_is_accepted() {
    for example in [
        "curl 'localhost/seal?epoch=1#top' --on '*' \"a # b?\" \\*",
        "cat > a.toml <<'END'\n[[ppa]] # Ann's!\nEND\nls",
        "echo $(( 2 * 900 )) ${asset%/*} \"$hour:00\" $? a=b",
        "kill $!; [ a != b ] && ! ls ../*.card",
        ": on coop, grid",
    ] {
        assert_eq!(find_hazard(example), None, "{example}");
    }
}
