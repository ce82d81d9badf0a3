//! The built-in example scenarios, which `--example NAME` writes into the working directory.

use std::io;
use std::path::Path;

use server::outln;

use crate::support::output::write_error;
use crate::support::program;

/// The files of `sim/scenarios`, by name.
const SCENARIOS: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/scenarios.rs"));
/// The files of `sim/communities`, which use the example community of studies.
const COMMUNITIES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/communities.rs"));

/// The example with a user's program: its name, and its files with the scenario first.
const PROGRAM: (&str, [(&str, &str); 2]) = (
    "retry",
    [
        ("scenario.toml", include_str!("../programs/retry/scenario.toml")),
        ("client.sh", include_str!("../programs/retry/client.sh")),
    ],
);

/// The example with trading agents: its name among the communities, and its programs.
const AGENTS: (&str, [(&str, &str); 3]) = (
    "agents",
    [
        ("truthful.py", include_str!("../programs/agents/truthful.py")),
        (
            "zero_intelligence.py",
            include_str!("../programs/agents/zero_intelligence.py"),
        ),
        ("learning.py", include_str!("../programs/agents/learning.py")),
    ],
);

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

/// Returns an example's paths and contents, the scenario first.
fn files(name: &str) -> Option<Vec<(String, String)>> {
    if let Some(text) = find(SCENARIOS, name) {
        return Some(vec![(format!("{name}.toml"), text.to_owned())]);
    }
    if name == PROGRAM.0 {
        let file = |(file, text): (&str, &str)| (format!("{name}/{file}"), text.to_owned());
        return Some(PROGRAM.1.map(file).into());
    }
    let mut files = vec![(
        format!("{name}/scenario.toml"),
        find(COMMUNITIES, name)?.to_owned(),
    )];
    let (variant, programs) = match name == AGENTS.0 {
        true => (MARKET, &AGENTS.1[..]),
        false => (AUCTION, &[][..]),
    };
    for &(file, text) in study::EXAMPLE.iter().chain(programs) {
        let variant = if file == "community.toml" { variant } else { "" };
        files.push((format!("{name}/{file}"), format!("{text}{variant}")));
    }
    Some(files)
}

fn format_list(examples: &[(&str, &str)]) -> String {
    let line = |(name, text): &(&str, &str)| {
        let table: toml::Table = text.parse().unwrap_or_default();
        let title = table.get("title").and_then(toml::Value::as_str);
        format!("\n  {name:<40} {}", title.unwrap_or_default())
    };
    examples.iter().map(line).collect()
}

/// Writes an example's files. Fails instead of overwriting a file with different content.
pub fn write(name: &str) -> io::Result<bool> {
    let Some(files) = files(name) else {
        let problem = match name {
            "" => "--example needs a name".to_owned(),
            _ => format!("unknown example {name:?}"),
        };
        let (communities, scenarios) = (format_list(COMMUNITIES), format_list(SCENARIOS));
        let programs = format_list(&[(PROGRAM.0, PROGRAM.1[0].1)]);
        return Err(io::Error::other(format!(
            "{problem}.\nA community of twenty houses under faults:{communities}\nA program of your own under faults:{programs}\nThe built-in workload under faults:{scenarios}"
        )));
    };
    for (path, text) in &files {
        if Path::new(path).exists() && std::fs::read(path).ok().as_deref() != Some(text.as_bytes()) {
            let what = format!("{path} exists and differs from the example; move it, or use another folder");
            return Err(io::Error::new(io::ErrorKind::AlreadyExists, what));
        }
    }
    for (path, text) in &files {
        let path = Path::new(path);
        let folder = path.parent().map_or(Ok(()), std::fs::create_dir_all);
        folder
            .and_then(|()| std::fs::write(path, text))
            .map_err(|e| write_error(path, &e))?;
    }
    let paths: Vec<&str> = files.iter().map(|(path, _)| path.as_str()).collect();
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
    use super::*;
    use crate::community::{Overrides, load};

    #[test]
    fn every_example_is_valid() {
        assert!(SCENARIOS.len() > 30 && find(COMMUNITIES, "outage").is_some());
        for (name, text) in SCENARIOS {
            assert!(
                find(COMMUNITIES, name).is_none(),
                "{name} is both a scenario and a community"
            );
            crate::case::RunSpec::parse(name, text).unwrap();
        }
        let folder = tempfile::tempdir().unwrap();
        for (name, _) in COMMUNITIES {
            std::fs::create_dir(folder.path().join(name)).unwrap();
            let files = files(name).unwrap();
            for (path, text) in &files {
                std::fs::write(folder.path().join(path), text).unwrap();
            }
            load(&folder.path().join(&files[0].0), Overrides::default()).unwrap();
        }
    }
}
