//! The patch format of `bugs/NAME.diff`.
//!
//! ```text
//! --- node/core/server/src/runtime/admin_command.rs
//! -    if !fits {
//! +    if !fits && !planted::is("order-by-anyone") {
//! ```
//!
//! `--- FILE` starts a hunk. Lines with `-` are removed, lines with `+` added, and lines with a space are
//! context. There are no line numbers: the context and removed lines must match exactly once, ignoring
//! indentation. All patches apply to the same sources. Two may add lines at the same place, in the order of
//! their names, but may not replace the same line.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::path::Path;

/// Applies all patches in memory, and returns the new text of each patched file by its path relative to
/// `root`.
///
/// # Errors
/// A patch can't be read, or some hunks don't apply. The error lists each such hunk and explains how to fix
/// it.
pub fn apply(root: &Path) -> Result<BTreeMap<String, String>, String> {
    let mut bugs = BTreeMap::new();
    let dir = root.join("sim/planted/bugs");
    for entry in fs::read_dir(&dir).map_err(|error| format!("{}: {error}", dir.display()))? {
        let path = entry.map_err(|error| error.to_string())?.path();
        let name = path
            .file_stem()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned();
        let diff = fs::read_to_string(&path).map_err(|error| format!("{}: {error}", path.display()))?;
        bugs.insert(name, diff);
    }
    apply_to(&bugs, |file| {
        fs::read_to_string(root.join(file)).unwrap_or_default()
    })
}

fn apply_to(
    bugs: &BTreeMap<String, String>,
    read: impl Fn(&str) -> String,
) -> Result<BTreeMap<String, String>, String> {
    let mut sources: BTreeMap<&str, Source> = BTreeMap::new();
    let mut errors = String::new();
    for (bug, diff) in bugs {
        for hunk in diff.trim_start_matches("--- ").split("\n--- ") {
            let (file, lines) = hunk.split_once('\n').unwrap_or((hunk, ""));
            let source = sources.entry(file).or_insert_with(|| Source::new(&read(file)));
            if let Err(why) = source.apply_hunk(bug, lines) {
                let _ = writeln!(
                    errors,
                    "\nsim/planted/bugs/{bug}.diff does not fit {file}: {why}\n{lines}"
                );
            }
        }
    }
    if errors.is_empty() {
        Ok(sources
            .into_iter()
            .map(|(file, source)| (file.to_owned(), source.text()))
            .collect())
    } else {
        Err(format!("{errors}\n{HELP}"))
    }
}

const HELP: &str = "A planted bug's patch no longer matches the source. Copy the current lines into the .diff: prefix those that the bug \
replaces with `-`, and context with a space. Prefix the buggy lines with `+`, guarded by `planted::is(\"NAME\")`. If the bug is no longer \
possible, delete the file and its entries in sim/src/search/mutants.";

/// A source file's lines, with the changes that patches make to them.
struct Source {
    lines: Vec<Line>,
}

/// A source line, with the lines that are added before it and the name of the bug that removes it, if any.
#[derive(Default)]
struct Line {
    text: String,
    added: Vec<String>,
    replaced_by: Option<String>,
}

impl Source {
    fn new(text: &str) -> Source {
        let line = |text: &str| Line {
            text: text.to_owned(),
            ..Line::default()
        };
        Source {
            lines: text.split('\n').map(line).collect(),
        }
    }

    fn apply_hunk(&mut self, bug: &str, hunk: &str) -> Result<(), String> {
        let old: Vec<&str> = hunk
            .lines()
            .filter(|line| !line.starts_with('+'))
            .map(|line| line.get(1..).unwrap_or_default().trim())
            .collect();
        let positions: Vec<usize> = (0..self.lines.len())
            .filter(|at| {
                let following = self.lines[*at..].iter().map(|line| line.text.trim());
                !old.is_empty() && following.take(old.len()).eq(old.iter().copied())
            })
            .collect();
        let mut at = match positions[..] {
            [at] => at,
            [] if self.lines.len() == 1 => return Err("there is no such file".to_owned()),
            [] => return Err("these lines are not in the file".to_owned()),
            _ => {
                return Err(format!(
                    "these lines match {} times; add a line of context",
                    positions.len()
                ));
            }
        };
        for line in hunk.lines() {
            match line.strip_prefix('+') {
                Some(added) => self.lines[at].added.push(added.to_owned()),
                None => {
                    if line.starts_with('-')
                        && let Some(other) = self.lines[at].replaced_by.replace(bug.to_owned())
                    {
                        return Err(format!(
                            "{other} replaces the same line; let one of them add lines instead"
                        ));
                    }
                    at += 1;
                }
            }
        }
        Ok(())
    }

    fn text(self) -> String {
        let lines = self.lines.into_iter().flat_map(|line| {
            let kept = line.replaced_by.is_none().then_some(line.text);
            line.added.into_iter().chain(kept)
        });
        lines.collect::<Vec<_>>().join("\n")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE: &str = "fn one() {\n    go();\n}\nfn two() {\n    go();\n}\n";

    fn applied(bugs: &[(&str, &str)]) -> Result<String, String> {
        let bugs = bugs
            .iter()
            .map(|(name, diff)| ((*name).to_owned(), format!("--- a.rs\n{diff}")));
        Ok(apply_to(&bugs.collect(), |_| SOURCE.to_owned())?
            .remove("a.rs")
            .expect("the file is patched"))
    }

    #[test]
    fn hunks_are_located_by_their_context() {
        let patches = [
            ("b", " fn two() {\n-go();\n+    stop();\n"),
            ("a", "+// first\n fn one() {\n"),
            ("c", " fn two() {\n+    wait();\n"),
        ];
        let expected = "// first\nfn one() {\n    go();\n}\nfn two() {\n    wait();\n    stop();\n}\n";
        assert_eq!(applied(&patches).as_deref(), Ok(expected));
    }

    #[test]
    fn errors_name_the_patch_that_does_not_apply() {
        let error = |bugs: &[(&str, &str)]| applied(bugs).expect_err("a patch does not apply");
        let missing = error(&[("old", "-    halt();\n"), ("good", " fn one() {\n+    stop();\n")]);
        assert!(
            missing.contains("old.diff does not fit a.rs: these lines are not in the file"),
            "{missing}"
        );
        assert!(!missing.contains("good.diff"), "{missing}");
        assert!(error(&[("vague", "-    go();\n")]).contains("match 2 times"));
        let conflict = error(&[
            ("x", "-fn one() {\n+fn x() {\n"),
            ("y", "-fn one() {\n+fn y() {\n"),
        ]);
        assert!(
            conflict.contains("y.diff does not fit a.rs: x replaces the same line"),
            "{conflict}"
        );
        assert!(error(&[("empty", "")]).contains("empty.diff"));
    }
}
