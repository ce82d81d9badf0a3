//! The built-in example scenarios, which `--example NAME` writes into the working directory and
//! `scenario NAME` runs.

use std::io;
use std::path::{Path, PathBuf};

use tempfile::TempDir;
use terminal::{errln, outln};

use crate::support::output::write_error;
use crate::support::program;

/// The files of `sim/scenarios`, by name.
const SCENARIOS: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/scenarios.rs"));
/// The files of `sim/communities`, which use the example community of studies.
const COMMUNITIES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/communities.rs"));

/// The examples that the list begins with.
const FOR_NEWCOMERS: [&str; 12] = [
    "ppa-partition",
    "lesson",
    "long-lines",
    "isolated-leader",
    "minority-partition",
    "power-loss-of-all",
    "rolling-restart",
    "wrong-ledger-falls-out",
    "three-distant-sites",
    "outage",
    "agents",
    "retry",
];

/// The other scenarios with the built-in clients that are meant for users. The rest are regression tests.
const FOR_USERS: [&str; 14] = [
    "clock-jump",
    "false-signer",
    "full-disk",
    "grow-and-shrink-under-partitions",
    "homes-behind-routers",
    "hung-disk",
    "key-rotation",
    "leader-drops-writes",
    "one-way-cut",
    "replace-a-lost-disk",
    "ring-and-bridge",
    "slow-disk",
    "two-logs-of-five",
    "two-logs-of-three",
];

/// In place of a name, this asks for the regression tests too.
const ALL: &str = "all";

/// Which examples a list has.
#[derive(Clone, Copy, PartialEq)]
enum Listed {
    ForUsers,
    All,
}

/// The example with a user's program.
const RETRY: &str = "retry";
const RETRY_SCENARIO: &str = include_str!("../../programs/retry/scenario.toml");
const RETRY_CLIENT: &str = include_str!("../../programs/retry/client.sh");

/// The community with trading agents.
const AGENTS: &str = "agents";
const AGENT_PROGRAMS: [(&str, &str); 3] = [
    ("truthful.py", include_str!("../../programs/agents/truthful.py")),
    (
        "zero_intelligence.py",
        include_str!("../../programs/agents/zero_intelligence.py"),
    ),
    ("learning.py", include_str!("../../programs/agents/learning.py")),
];

/// Appended to the example community for the agents.
const MARKET: &str = r#"
[[variant]]
name = "market"
market = { kind = "uniform", price_rule = "last-pair", bids = { random = 1 } }
sharing = false
ppa = false
"#;
/// Appended to the example community otherwise.
const AUCTION: &str = "\n[[variant]]\nname = \"auction\"\nmarket = { kind = \"uniform\" }\n";

fn find(examples: &[(&str, &'static str)], name: &str) -> Option<&'static str> {
    examples
        .iter()
        .find(|(known, _)| *known == name)
        .map(|(_, text)| *text)
}

struct ExampleFile {
    path: String,
    text: String,
}

/// Returns an example's files, the scenario first.
fn files(name: &str) -> Option<Vec<ExampleFile>> {
    if let Some(text) = find(SCENARIOS, name) {
        let path = format!("{name}.toml");
        return Some(vec![ExampleFile {
            path,
            text: text.to_owned(),
        }]);
    }

    let in_folder = |file: &str, text: &str| ExampleFile {
        path: format!("{name}/{file}"),
        text: text.to_owned(),
    };
    if name == RETRY {
        return Some(vec![
            in_folder("scenario.toml", RETRY_SCENARIO),
            in_folder("client.sh", RETRY_CLIENT),
        ]);
    }

    let mut files = vec![in_folder("scenario.toml", find(COMMUNITIES, name)?)];
    let variant = if name == AGENTS { MARKET } else { AUCTION };
    for &(file, text) in study::EXAMPLE.iter() {
        let appended = if file == "community.toml" { variant } else { "" };
        files.push(in_folder(file, &format!("{text}{appended}")));
    }
    if name == AGENTS {
        files.extend(AGENT_PROGRAMS.map(|(file, text)| in_folder(file, text)));
    }
    Some(files)
}

fn format_line(&(name, text): &(&str, &str)) -> String {
    let table: toml::Table = text.parse().unwrap_or_default();
    let title = table.get("title").and_then(toml::Value::as_str);
    format!("  {name:<38} {}\n", title.unwrap_or_default())
}

fn has_trade(scenario: &str) -> bool {
    let table: toml::Table = scenario.parse().unwrap_or_default();
    table.contains_key("meter")
}

/// Lists each example once, with its title.
fn list(listed: Listed) -> String {
    let program = [(RETRY, RETRY_SCENARIO)];
    let all = || SCENARIOS.iter().chain(COMMUNITIES).chain(&program);
    let first = FOR_NEWCOMERS
        .iter()
        .filter_map(|first| all().find(|(name, _)| name == first));
    let first = String::from_iter(first.map(format_line));
    let others = |examples: &[(&str, &str)]| {
        let others = examples.iter().filter(|(name, _)| !FOR_NEWCOMERS.contains(name));
        String::from_iter(others.map(format_line))
    };

    let (trades, with_clients): (Vec<_>, Vec<_>) = SCENARIOS.iter().partition(|(_, text)| has_trade(text));
    let (for_users, tests): (Vec<_>, Vec<_>) = with_clients
        .into_iter()
        .partition(|(name, _)| FOR_USERS.contains(name));

    let name = program::name();
    let tests = match listed {
        Listed::All => format!("GridSeal's own regression tests:\n{}\n", others(&tests)),
        Listed::ForUsers => format!("`{name} --example {ALL}` also lists GridSeal's own regression tests.\n"),
    };
    format!(
        "Start with these:\n{first}\nMore with a trade:\n{}\nMore with a community of twenty houses:\n{}\n\
         More with the built-in clients:\n{}\n{tests}\
         `{name} scenario NAME` runs an example, and `{name} --example NAME` writes it here for you to edit.",
        others(&trades),
        others(COMMUNITIES),
        others(&for_users),
    )
}

fn write_files(folder: &Path, files: &[ExampleFile]) -> io::Result<()> {
    for ExampleFile { path, text } in files {
        let path = folder.join(path);
        if let Some(parent) = path.parent() {
            std::fs::create_dir_all(parent).map_err(|e| write_error(&path, &e))?;
        }
        std::fs::write(&path, text).map_err(|e| write_error(&path, &e))?;
    }
    Ok(())
}

/// A scenario that the command line names: a file, or else a built-in example.
pub(crate) struct Source {
    pub(crate) file: PathBuf,
    /// Holds the files of a built-in example while it runs.
    folder: Option<TempDir>,
}

impl Source {
    pub(crate) fn find(name: &Path) -> io::Result<Source> {
        if let Some(files) = example_named(name) {
            let folder = tempfile::Builder::new().prefix("gridseal-example-").tempdir()?;
            write_files(folder.path(), &files)?;
            return Ok(Source {
                file: folder.path().join(&files[0].path),
                folder: Some(folder),
            });
        }

        let file = name.to_owned();
        if !file.exists() && file.extension().is_none() {
            let name = name.display();
            let program = program::name();
            let what = format!("{name}: no such file or example; `{program} --example` lists the examples");
            return Err(io::Error::new(io::ErrorKind::NotFound, what));
        }
        Ok(Source { file, folder: None })
    }

    /// Like [`Source::find`], for a scenario that is about to run.
    pub(crate) fn open(name: &Path) -> io::Result<Source> {
        let source = Source::find(name)?;
        if let Some(warning) = warning_of_copy(name) {
            errln!("warning: {warning}");
        }
        Ok(source)
    }

    pub(crate) fn is_built_in(&self) -> bool {
        self.folder.is_some()
    }
}

/// Returns the files of the example that `name` stands for, unless there is a file of that name.
fn example_named(name: &Path) -> Option<Vec<ExampleFile>> {
    if name.exists() && !name.is_dir() {
        return None;
    }
    files(name.to_str()?)
}

/// Returns a warning if `name` is an example of which the working directory has a copy, because the user may
/// have edited that.
pub(crate) fn warning_of_copy(name: &Path) -> Option<String> {
    let files = example_named(name)?;
    let copy = &files.first()?.path;
    Path::new(copy)
        .exists()
        .then(|| format!("this runs the built-in example; to run your copy, name the file {copy}"))
}

/// Writes an example's files, or lists the examples if the name is empty or `all`. Fails instead of
/// overwriting a file with different content.
pub(crate) fn write(name: &str) -> io::Result<bool> {
    if name.is_empty() || name == ALL {
        let listed = if name == ALL {
            Listed::All
        } else {
            Listed::ForUsers
        };
        outln!("{}", list(listed));
        return Ok(true);
    }

    let Some(files) = files(name) else {
        return Err(io::Error::other(format!(
            "unknown example {name:?}.\n{}",
            list(Listed::ForUsers)
        )));
    };
    for ExampleFile { path, text } in &files {
        if Path::new(path).exists() && std::fs::read(path).ok().as_deref() != Some(text.as_bytes()) {
            let what = format!("{path} exists and differs from the example; move it, or use another folder");
            return Err(io::Error::new(io::ErrorKind::AlreadyExists, what));
        }
    }

    write_files(Path::new(""), &files)?;
    let paths: Vec<&str> = files.iter().map(|file| file.path.as_str()).collect();
    outln!(
        "Wrote {}.\nRun it with: {} scenario {}",
        paths.join(", "),
        program::name(),
        paths[0]
    );
    Ok(true)
}

#[cfg(test)]
mod tests {
    use phrases::{Says as _, phrase};

    use super::*;
    use crate::community::{Settings, load};

    #[test]
    fn the_list_has_each_example_once_and_the_most_useful_first() {
        let list = list(Listed::All);
        let names = list
            .lines()
            .filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
        let names = Vec::from_iter(names);
        assert_eq!(names[..FOR_NEWCOMERS.len()], FOR_NEWCOMERS);
        assert_eq!(names.len(), SCENARIOS.len() + COMMUNITIES.len() + 1);
        assert!(names.iter().all(|name| files(name).is_some()));

        let heading = phrase!("built-in clients:");
        assert!(list.says(heading), "{list}");
        let (before, with_clients) = list.split_once(heading).unwrap();
        assert!(before.contains("ppa-bad-day") && !with_clients.contains("ppa-"));
    }

    #[test]
    fn regression_tests_are_listed_only_on_request() {
        let list = list(Listed::ForUsers);
        for name in FOR_NEWCOMERS.iter().chain(&FOR_USERS) {
            assert!(list.contains(&format!("\n  {name} ")), "{name}");
        }
        assert!(!list.contains("zeroed-log-end") && list.contains("--example all`"));
        assert!(files(ALL).is_none());
    }

    #[test]
    fn every_example_is_valid() {
        assert!(SCENARIOS.len() > 30 && find(COMMUNITIES, "outage").is_some());
        for (name, text) in SCENARIOS {
            assert!(
                find(COMMUNITIES, name).is_none(),
                "{name} is both a scenario and a community"
            );
            crate::scenario::RunSpec::parse(name, text).unwrap();
        }
        let folder = tempfile::tempdir().unwrap();
        for (name, _) in COMMUNITIES {
            std::fs::create_dir(folder.path().join(name)).unwrap();
            let files = files(name).unwrap();
            for ExampleFile { path, text } in &files {
                std::fs::write(folder.path().join(path), text).unwrap();
            }
            load(&folder.path().join(&files[0].path), &Settings::default()).unwrap();
        }
    }
}
