//! A documentation page: its code blocks, inline code, links and headings.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use regex::Regex;

use super::command::Command;

/// A page.
pub(crate) struct Page {
    /// Its path from the repository's root.
    pub(crate) name: String,
    pub(crate) text: String,
}

/// A code block.
pub(crate) struct Block<'a> {
    /// The line of the page on which it begins.
    pub(crate) line: usize,
    /// What it is: `sh`, `text`, …
    pub(crate) language: &'a str,
    /// What stands after the language.
    pub(crate) note: &'a str,
    pub(crate) body: &'a str,
}

impl Page {
    /// A page by its path from the repository's root.
    pub(crate) fn read(name: &str) -> Page {
        Self::at(&root().join(name))
    }

    pub(crate) fn at(path: &Path) -> Page {
        let text =
            std::fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        let name = path.strip_prefix(root()).unwrap_or(path).display().to_string();
        Page { name, text }
    }

    /// The README and every page under `docs/`, apart from the old changelog, whose commands are those of
    /// earlier releases.
    pub(crate) fn all() -> Vec<Page> {
        let mut pages = vec![Page::read("README.md")];
        let mut folders = vec![root().join("docs")];
        while let Some(folder) = folders.pop() {
            for entry in std::fs::read_dir(folder).expect("a folder of the manual") {
                let path = entry.expect("a file").path();
                if path.is_dir() && !path.ends_with("changelog") {
                    folders.push(path);
                } else if path.extension().is_some_and(|extension| extension == "md") {
                    pages.push(Page::at(&path));
                }
            }
        }
        pages
    }

    /// The part before a heading, and the part from it on. Both keep their line numbers.
    pub(crate) fn split_at(&self, heading: &str) -> (Page, Page) {
        let Some((before, after)) = self.text.split_once(heading) else {
            panic!("{} has no heading {heading:?}", self.name);
        };
        let part = |text| Page {
            name: self.name.clone(),
            text,
        };
        let blank_lines = "\n".repeat(before.lines().count());
        (part(before.to_owned()), part(blank_lines + heading + after))
    }

    /// Both pages as one, so that their examples share a shell.
    pub(crate) fn followed_by(self, next: &Page) -> Page {
        let lines = self.text.lines().count();
        Page {
            name: format!("{} and (after line {lines}) {}", self.name, next.name),
            text: self.text + &next.text,
        }
    }

    pub(crate) fn path(&self) -> PathBuf {
        root().join(&self.name)
    }

    pub(crate) fn blocks(&self) -> Vec<Block<'_>> {
        static FENCED: LazyLock<Regex> =
            LazyLock::new(|| Regex::new(r"(?ms)^```(\w*) ?([^\n]*)\n(.*?)^```$").expect("an expression"));
        let found = FENCED.captures_iter(&self.text).map(|found| {
            let [language, note, body] = found.extract().1;
            let line = self.text[..found.get(0).expect("the match").start()]
                .lines()
                .count()
                + 1;
            Block {
                line,
                language,
                note,
                body,
            }
        });
        found.collect()
    }

    /// The page without its code blocks.
    fn prose(&self) -> String {
        let mut prose = self.text.clone();
        for block in self.blocks() {
            prose = prose.replace(block.body, "");
        }
        // Fences would pair up with the backticks of inline code.
        prose.replace("```", "")
    }

    /// Commands within lines and in blocks that aren't run.
    pub(crate) fn commands(&self) -> Vec<Command> {
        static CODE: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"`([^`]+)`").expect("an expression"));
        let prose = self.prose();
        let within = CODE.captures_iter(&prose).map(|found| found[1].to_owned());
        let blocks = self.blocks().into_iter().filter(|block| block.note == "not-run");
        let lines = blocks.flat_map(|block| {
            block
                .body
                .replace("\\\n", " ")
                .lines()
                .map(str::to_owned)
                .collect::<Vec<_>>()
        });
        within
            .chain(lines)
            .filter_map(|text| Command::parse(&text))
            .collect()
    }

    /// Where it links to within the repository.
    pub(crate) fn links(&self) -> Vec<&str> {
        static LINK: LazyLock<Regex> =
            LazyLock::new(|| Regex::new(r"\]\(([^)\s]+)\)").expect("an expression"));
        let all = LINK
            .captures_iter(&self.text)
            .map(|found| found.extract::<1>().1[0]);
        all.filter(|link| !link.contains("://")).collect()
    }

    /// Its headings, as links name them.
    pub(crate) fn anchors(&self) -> BTreeSet<String> {
        let headings = self.text.lines().filter(|line| line.starts_with('#'));
        let anchor = |heading: &str| -> String {
            let words = heading.trim_start_matches('#').trim().to_lowercase();
            let kept = words
                .chars()
                .filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
            kept.map(|c| if c == ' ' { '-' } else { c }).collect()
        };
        headings.map(anchor).collect()
    }
}

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}
