//! Which `gridseal` each node runs.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use crate::support::cargo;

/// Splits a value of `--gridseal` into its nodes and its path. The name of an existing file is never split.
pub(super) fn split(value: &Path) -> (Vec<u64>, PathBuf) {
    if !value.exists()
        && let Some((nodes, path)) = value.to_str().and_then(|text| text.split_once('='))
        && let Ok(nodes) = nodes.split(',').map(str::parse).collect()
    {
        return (nodes, path.into());
    }
    (Vec::new(), value.to_owned())
}

/// Returns the absolute path of each node's binary, given the values of `--gridseal`.
pub(super) fn by_node(values: &[PathBuf], nodes: u64) -> io::Result<BTreeMap<u64, PathBuf>> {
    let mut binaries = BTreeMap::new();
    let mut of_others = None;
    for value in values {
        let mistake = |what: String| io::Error::other(format!("--gridseal {}: {what}", value.display()));
        let (named, path) = split(value);
        let path = existing(&path)?;

        if named.is_empty() && of_others.replace(path.clone()).is_some() {
            return Err(mistake(
                "a second program needs its nodes, as in --gridseal 1,2=PATH".to_owned(),
            ));
        }
        for node in named {
            if !(1..=nodes).contains(&node) || binaries.insert(node, path.clone()).is_some() {
                return Err(mistake(format!("expected nodes from 1 to {nodes}, each once")));
            }
        }
    }

    if (binaries.len() as u64) < nodes {
        let of_others = match of_others {
            Some(path) => path,
            None => existing(&default_binary()?)?,
        };
        for node in 1..=nodes {
            binaries.entry(node).or_insert_with(|| of_others.clone());
        }
    }
    Ok(binaries)
}

fn existing(binary: &Path) -> io::Result<PathBuf> {
    if binary.is_file() {
        return binary.canonicalize();
    }

    let what = format!(
        "no gridseal at {}: install or build it there, or pass --gridseal PATH, or for single nodes --gridseal 1,2=PATH",
        binary.display()
    );
    Err(io::Error::new(io::ErrorKind::NotFound, what))
}

/// Returns the path of the `gridseal` next to this executable. `cargo run -p sim` builds only the simulator,
/// so under cargo this first builds `gridseal` in the same profile; otherwise a stale binary would be tested.
fn default_binary() -> io::Result<PathBuf> {
    let executable = std::env::current_exe()?;
    if std::env::var_os("CARGO_MANIFEST_DIR").is_some_and(|package| package == env!("CARGO_MANIFEST_DIR"))
        && let Some(profile) = executable.parent()
        // Cargo's variables also reach an installed copy that a build tool or a test starts.
        && profile.join("build").is_dir()
        && let Some(target) = profile.parent()
    {
        let selection = ["--package", "gridseal", "--bin", "gridseal", "--release"];
        let is_release = profile.ends_with("release");
        cargo::build(&selection[..selection.len() - usize::from(!is_release)], target)?;
    }
    Ok(executable.with_file_name("gridseal"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::support::rng::Rng;

    #[test]
    fn every_node_gets_one_binary() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path().canonicalize().unwrap();
        for name in ["a", "2=b"] {
            std::fs::write(root.join(name), "").unwrap();
        }
        let read = |values: &str| {
            let values = values
                .split(' ')
                .map(|value| value.replace('~', root.to_str().unwrap()).into());
            by_node(&Vec::from_iter(values), 3).map(|binaries| Vec::from_iter(binaries.into_values()))
        };

        for values in ["~/a 2=~/2=b", "1,3=~/a ~/2=b", "3=~/a 2=~/2=b 1=~/a"] {
            assert_eq!(
                read(values).unwrap(),
                ["a", "2=b", "a"].map(|name| root.join(name))
            );
        }
        for values in [
            "~/a ~/a",
            "~/a 4=~/a",
            "~/a 0=~/a",
            "~/a 1,1=~/a",
            "~/a 1=",
            "~/a 1,=~/a",
            "~/c",
        ] {
            assert!(read(values).is_err(), "{values}");
        }
    }

    #[test]
    fn splitting_loses_nothing() {
        let rng = &mut Rng::new(1);
        for _ in 0..2_000 {
            let text = String::from_iter(
                (0..rng.below(7)).map(|_| *rng.pick(&["1", "99999999999", ",", "=", "é", "-", " "])),
            );
            let (nodes, path) = split(Path::new(&text));
            let nodes = Vec::from_iter(nodes.iter().map(u64::to_string)).join(",");
            let separator = if nodes.is_empty() { "" } else { "=" };
            assert_eq!(format!("{nodes}{separator}{}", path.display()), text);
        }
    }
}
