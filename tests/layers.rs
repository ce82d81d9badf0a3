//! Modules lie in layers: none uses one that uses it, by whichever way round. A folder counts as one module.
//!
//! `docs/architecture.md` draws the layers of the larger crates, and is read here: a line may use those below it. Modules of one line may
//! use each other, so long as that closes no circle.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use regex::Regex;

const CRATES: [&str; 8] = [
    "node/deal/src",
    "node/ledger/src",
    "node/meters/src",
    "node/server/src",
    "node/study/src",
    "raft/src",
    "sim/checkers/src",
    "sim/src",
];

/// Which modules each one uses, and where it says so first.
type Uses = BTreeMap<String, BTreeMap<String, String>>;

#[test]
fn no_module_uses_one_above_it() {
    let page = fs::read_to_string(root().join("docs/architecture.md")).expect("the page");
    for source in CRATES {
        let uses = uses(source);
        assert!(uses.len() > 5, "{source} has {uses:?}");
        if let Some(circle) = shortest_circle(&uses) {
            panic!("modules of {source} use each other in a circle:\n{circle}");
        }
        let Some(layers) = layers(&page, source) else {
            continue;
        };
        let drawn: BTreeSet<&str> = layers.iter().flatten().copied().collect();
        let there: BTreeSet<&str> = uses.keys().map(String::as_str).collect();
        let odd: Vec<&&str> = drawn.symmetric_difference(&there).collect();
        assert!(
            odd.is_empty(),
            "{source}: {odd:?} must be drawn in docs/architecture.md if they are there, and only then"
        );
        let depth = |module: &str| layers.iter().position(|layer| layer.contains(&module));
        for (module, used) in &uses {
            for (other, at) in used {
                assert!(
                    depth(module) <= depth(other),
                    "{at}: `{module}` uses `{other}`, which docs/architecture.md draws above it"
                );
            }
        }
    }
}

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// The layers of a crate, the highest first: the lines below its path in the page's drawing.
fn layers<'a>(page: &'a str, source: &str) -> Option<Vec<Vec<&'a str>>> {
    let (_, drawing) = page.split_once(&format!("```text\n{source}\n"))?;
    let (drawing, _) = drawing.split_once("```")?;
    let modules = |line: &'a str| line.split_once('|').map_or(line, |(_, modules)| modules);
    let layers = drawing.lines().map(|line| modules(line).split_whitespace());
    Some(layers.map(Iterator::collect).collect())
}

fn uses(source: &str) -> Uses {
    let mut files = Vec::new();
    list(&root().join(source), &mut files);
    let module = |file: &str| {
        let inside = file.trim_start_matches(source).trim_start_matches('/');
        inside.split(['/', '.']).next().unwrap_or_default().to_owned()
    };
    let mut uses: Uses = files.iter().map(|file| (module(file), BTreeMap::new())).collect();
    uses.remove("main");
    uses.remove("lib");

    // What the crate shows at its root is some module's.
    let face = fs::read_to_string(root().join(source).join("lib.rs")).expect("a library");
    let shows = regex(r"pub use (\w+)::(\w+|\{[^}]*\})");
    let mut shown = BTreeMap::new();
    for (_, [module, list]) in shows.captures_iter(&face).map(|found| found.extract()) {
        shown.extend(names(list).map(|name| (name, module)));
    }

    let named = regex(r"\bcrate::(\w+|\{[^}]*\})");
    for file in &files {
        let text = product(&fs::read_to_string(root().join(file)).expect("a file"));
        // Without itself: what it uses of its own is no matter.
        let Some(mut used) = uses.remove(&module(file)) else {
            continue;
        };
        for found in named.captures_iter(&text) {
            let line = text[..found.get_match().start()].lines().count();
            for name in names(&found[1]) {
                let other = shown.get(name).copied().unwrap_or(name);
                if uses.contains_key(other) {
                    let at = || format!("{file}:{line}");
                    used.entry(other.to_owned()).or_insert_with(at);
                }
            }
        }
        uses.insert(module(file), used);
    }
    uses
}

/// The names in `one`, or in `{one, other}`.
fn names(list: &str) -> impl Iterator<Item = &str> {
    let names = list.split(|c: char| !c.is_alphanumeric() && c != '_');
    names.filter(|name| !name.is_empty())
}

fn regex(pattern: &str) -> Regex {
    Regex::new(pattern).expect("a pattern")
}

/// All files of the product below a folder, by their paths from the root.
fn list(folder: &Path, files: &mut Vec<String>) {
    for file in fs::read_dir(folder).expect("a folder") {
        let path = file.expect("a file").path();
        let name = path.file_stem().unwrap_or_default().to_string_lossy();
        if name.ends_with("tests") || name == "testing" {
            continue;
        }
        if path.is_dir() {
            list(&path, files);
        } else if path.extension().is_some_and(|kind| kind == "rs") {
            let path = path.strip_prefix(root()).expect("below the root");
            files.push(path.to_string_lossy().into_owned());
        }
    }
}

/// A file's lines, those empty that are comments or belong to tests.
fn product(text: &str) -> String {
    let mut product = String::new();
    // How far what is tested only is indented, while it lasts: `cargo fmt` lets it end there.
    let mut tested = None;
    for line in text.lines() {
        let indent = line.len() - line.trim_start().len();
        if line.trim() == "#[cfg(test)]" {
            tested = Some(indent);
        } else if let Some(begun) = tested {
            tested = tested.filter(|_| indent != begun || !line.ends_with(['}', ';', ',']));
        } else if !line.trim_start().starts_with("//") {
            product.push_str(line);
        }
        product.push('\n');
    }
    product
}

/// The fewest modules that use each other in a circle, each with where it does.
fn shortest_circle(uses: &Uses) -> Option<String> {
    let circles = uses.keys().filter_map(|start| {
        let mut ways = vec![vec![start]];
        let mut seen = BTreeSet::new();
        while let Some(way) = ways.iter().find(|way| seen.insert(way[way.len() - 1])).cloned() {
            for next in uses[way[way.len() - 1]].keys() {
                let way: Vec<&String> = way.iter().copied().chain([next]).collect();
                if next == start {
                    return Some(way);
                }
                ways.push(way);
            }
        }
        None
    });
    let circle = circles.min_by_key(Vec::len)?;
    let steps = circle
        .windows(2)
        .map(|step| format!("{}: `{}` uses `{}`\n", uses[step[0]][step[1]], step[0], step[1]));
    Some(steps.collect())
}
