//! Folders are the layers: in every source folder, the imports among its files and subfolders form no cycle.
//!
//! A subfolder counts as one node in its parent and is then checked in the same way. A re-exported name
//! belongs to the module that defines it. A `mod.rs` holds what its folder shares, so it may both use its
//! children and be used by them. Tests and comments are ignored.
//!
//! Among the crates, Cargo forbids cycles. These tests add that their folders form none either, what a crate
//! must not depend on, and that the commands' libraries neither print nor remember.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use regex::Regex;
use serde_json::Value;

/// A folder with more source files than this should be split.
const MAX_FILES: usize = 22;

/// The libraries of the commands. They return values, and leave the terminal to the program.
const QUIET_LIBRARIES: [&str; 8] = [
    "node/billing/certifier",
    "node/billing/community-manager",
    "node/billing/ppa",
    "node/billing/trading",
    "node/core/session",
    "node/metering/upload",
    "node/tools/admin",
    "node/tools/history",
];

/// A module path without the leading `crate`.
type ModulePath = Vec<String>;

/// For each node of a folder, the nodes it imports and where it first does so.
type Graph = BTreeMap<String, BTreeMap<String, String>>;

#[test]
fn no_folder_has_an_import_cycle_or_too_many_files() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let problems = problems(root);
    assert!(problems.is_empty(), "\n{}", problems.join("\n"));
}

#[test]
fn no_crate_depends_on_the_libraries_of_a_higher_layer() {
    const SERVER_ONLY: &[&str] = &[
        "gridseal-server",
        "openraft",
        "actix",
        "axum",
        "parquet",
        "plotly",
    ];
    const NETWORKING: &[&str] = &["tokio", "hyper", "rustls"];
    for (package, banned) in [
        ("gridseal-proofs", [SERVER_ONLY, NETWORKING].concat()),
        ("gridseal-books", [SERVER_ONLY, NETWORKING, &["clap"]].concat()),
        ("gridseal-import", [SERVER_ONLY, NETWORKING, &["clap"]].concat()),
        ("gridseal-config", vec!["gridseal-server", "clap"]),
        ("gridseal-shadow", vec!["gridseal-server"]),
        ("gridseal-server", vec!["gridseal-terminal", "clap"]),
        ("gridseal-protocol", SERVER_ONLY.to_vec()),
        ("gridseal-client", SERVER_ONLY.to_vec()),
    ] {
        // By default, the tree includes build dependencies and the package's own dev-dependencies.
        let output = Command::new(env!("CARGO"))
            .args(["tree", "--locked", "--prefix=none", "--package", package])
            .current_dir(env!("CARGO_MANIFEST_DIR"))
            .output()
            .expect("cargo runs");
        let tree = String::from_utf8_lossy(&output.stdout);
        assert!(tree.contains("gridseal-ledger"), "{output:?}");
        for line in tree.lines() {
            assert!(
                !banned.iter().any(|name| line.starts_with(name)),
                "{package} depends on {line}"
            );
        }
    }
}

/// For each crate's folder, the folders of the crates that it depends on, without dev-dependencies.
fn crate_dependencies() -> BTreeMap<PathBuf, Vec<PathBuf>> {
    let output = Command::new(env!("CARGO"))
        .args(["metadata", "--no-deps", "--format-version=1"])
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .output()
        .expect("cargo runs");
    let metadata: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    let root = metadata["workspace_root"].as_str().expect("a root");
    let relative = |path: &Value| Some(Path::new(path.as_str()?).strip_prefix(root).ok()?.to_owned());

    let mut crates = BTreeMap::new();
    for package in metadata["packages"].as_array().expect("packages") {
        let manifest = relative(&package["manifest_path"]).expect("a manifest");
        let dependencies = package["dependencies"].as_array().expect("dependencies");
        let built_in = dependencies
            .iter()
            .filter(|dependency| dependency["kind"] != "dev");
        let folders = built_in.filter_map(|dependency| relative(&dependency["path"]));
        crates.insert(manifest.parent().expect("a folder").to_owned(), folders.collect());
    }
    crates
}

/// The layer of the crate in this folder, such as `node/core` or `sim`.
fn layer(folder: &Path) -> String {
    let depth = if folder.starts_with("node") { 2 } else { 1 };
    PathBuf::from_iter(folder.iter().take(depth))
        .display()
        .to_string()
}

#[test]
fn the_folders_of_crates_form_no_cycle_and_support_needs_no_other() {
    let mut layers = Graph::new();
    for (user, used) in crate_dependencies() {
        for other in used.iter().filter(|used| layer(used) != layer(&user)) {
            let edges = layers.entry(layer(&user)).or_default();
            edges.insert(layer(other), format!("{} on {}", user.display(), other.display()));
        }
    }

    assert!(layers["node/core"].contains_key("node/support"), "{layers:?}");
    assert_eq!(layers.get("node/support"), None);
    assert_eq!(shortest_cycle(&layers), None);
}

#[test]
fn no_library_of_a_command_depends_on_the_terminal() {
    let crates = crate_dependencies();
    for library in QUIET_LIBRARIES {
        let mut open = vec![Path::new(library)];
        let mut reached = BTreeSet::new();
        while let Some(folder) = open.pop() {
            if reached.insert(folder) {
                open.extend(crates[folder].iter().map(PathBuf::as_path));
            }
        }

        assert!(reached.contains(Path::new("node/support/causes")), "{library}");
        assert!(!reached.contains(Path::new("node/support/terminal")), "{library}");
    }
}

/// The lines of product code in these crates that match a pattern, each with its file.
fn lines_matching(crates: &[&str], pattern: &str) -> Vec<(PathBuf, String)> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let pattern = Regex::new(pattern).expect("a valid pattern");
    let mut files = Vec::new();
    for folder in crates {
        list_sources(&root.join(folder), &mut files);
    }

    let mut found = Vec::new();
    for file in files {
        let text = fs::read_to_string(&file).expect("a file");
        let name = file.strip_prefix(root).expect("below the root");
        let matching = product_lines(&text).filter(|(_, line)| pattern.is_match(line));
        found.extend(matching.map(|(_, line)| (name.to_owned(), line.trim().to_owned())));
    }
    found
}

#[test]
fn the_libraries_of_commands_neither_print_nor_exit() {
    const PRINTING: &str = r"\b(e?print(ln)?!|(outln|errln)!|std(out|err)\(\)|process::exit|ExitCode)";

    assert_ne!(lines_matching(&["node/src"], PRINTING), []);
    assert_eq!(lines_matching(&QUIET_LIBRARIES, PRINTING), []);
}

/// A `Failure` is an error in words. Only the explanation of an error enum makes one.
#[test]
fn the_libraries_of_commands_return_errors_of_their_own() {
    let uses = lines_matching(&QUIET_LIBRARIES, r"\bFailure\b");
    let (explanations, others): (Vec<_>, Vec<_>) =
        uses.into_iter().partition(|(file, _)| file.ends_with("error.rs"));

    assert_eq!(others, []);
    for library in QUIET_LIBRARIES {
        assert!(
            explanations.iter().any(|(file, _)| file.starts_with(library)),
            "{library}"
        );
    }
}

#[test]
fn no_library_keeps_a_setting_of_one_command() {
    let mut libraries = Vec::from(QUIET_LIBRARIES);
    libraries.extend([
        "node/core/client",
        "node/core/config",
        "node/support/causes",
        "node/support/reporter",
    ]);
    let statics = lines_matching(
        &libraries,
        r"\bstatic (mut |[A-Z_]+:.*(Once|Atomic|Mutex|RwLock|Cell))",
    );

    // It has the documented default of new clients.
    let files = Vec::from_iter(statics.iter().filter_map(|(file, _)| file.to_str()));
    assert_eq!(files, ["node/core/client/src/connector/process_default.rs"]);

    let setters = lines_matching(&["node", "sim"], r"\b(trust_ca_file|accept_plain_text)\(");
    assert!(
        setters.iter().all(|(_, line)| line.starts_with("pub fn ")),
        "{setters:?}"
    );
}

/// A re-exported crate would give each of its items a second path, and hide who depends on it.
#[test]
fn nothing_re_exports_a_whole_crate() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let manifest: toml::Table = toml::from_str(include_str!("../Cargo.toml")).expect("a manifest");
    let dependencies = manifest["workspace"]["dependencies"].as_table().expect("a table");
    let crates = BTreeSet::from_iter(dependencies.keys().map(|name| name.replace('-', "_")));

    let mut files = Vec::new();
    for top in ["node", "raft", "sim"] {
        list_sources(&root.join(top), &mut files);
    }
    for file in files {
        let text = fs::read_to_string(&file).expect("a file");
        for name in wholly_re_exported(&text) {
            assert!(!crates.contains(name), "{} re-exports {name}", file.display());
        }
    }
}

#[test]
fn each_form_of_re_exporting_a_crate_is_found() {
    let text = "pub use a;\npub use ::b as other;\npub use c::*;\npub use d::{self, Item};\npub extern crate e;\n\
                pub use f::Item;\nuse g::*;\nmod h;\npub use h::*;";
    assert_eq!(wholly_re_exported(text), ["a", "b", "c", "d", "e"]);
}

/// The names whose whole contents a file re-exports, except those of its own modules.
fn wholly_re_exported(text: &str) -> Vec<&str> {
    static RE_EXPORT: LazyLock<Regex> = LazyLock::new(|| {
        let pattern = r"(?m)^ *pub (?:use|extern crate) (?:::)?(\w+)(?:;| as |::\*|::\{\s*self\b)";
        Regex::new(pattern).expect("a valid pattern")
    });

    let names = RE_EXPORT
        .captures_iter(text)
        .map(|found| found.extract())
        .map(|(_, [name])| name);
    names
        .filter(|name| !text.contains(&format!("mod {name};")))
        .collect()
}

#[test]
fn a_cycle_is_found_in_a_subfolder_and_through_a_re_export() {
    let files = [
        ("lib.rs", "pub mod outer;\npub use outer::b::B;"),
        ("outer/mod.rs", "pub mod a;\npub mod b;\npub mod c;"),
        ("outer/a.rs", "use crate::{outer::c, B as Renamed};"),
        ("outer/b.rs", "fn f() { super::a::g() }"),
        ("outer/c.rs", "// super::a\n#[cfg(test)]\nuse super::a;"),
    ];
    let modules = files.map(|(file, text)| (module_path(Path::new(file)), Module::parse(file, text)));
    assert_eq!(
        cycles(&BTreeMap::from(modules)),
        ["import cycle:\n  outer/a.rs:1: a uses b\n  outer/b.rs:1: b uses a\n"]
    );
}

/// What two commands need belongs in `cli/support` or in a crate.
#[test]
fn no_command_imports_another() {
    let src = Path::new(env!("CARGO_MANIFEST_DIR")).join("node/src");
    let mut files = Vec::new();
    list_sources(&src, &mut files);

    let mut modules = BTreeMap::new();
    for file in &files {
        let name = file.strip_prefix(&src).expect("below src");
        let text = fs::read_to_string(file)
            .expect("a file")
            .replace("r#break", "break");
        modules.insert(module_path(name), Module::parse(&name.to_string_lossy(), &text));
    }

    let commands = command_modules(include_str!("../node/src/cli/mod.rs"));
    assert!(commands.len() >= 20, "only {commands:?} were found");
    let imports = imports_of_commands(&modules, &commands);
    assert!(imports.is_empty(), "\n{}", imports.join("\n"));
}

#[test]
fn an_import_of_a_command_is_found_also_in_shared_code() {
    let root = "enum Command {\n    Bill(bill::Command),\n    Ppa(Box<ppa::Command>),\n}";
    let files = [
        ("cli/mod.rs", root),
        ("cli/bill.rs", "use super::{ppa, support};"),
        ("cli/ppa/mod.rs", "use self::add::Add;"),
        ("cli/ppa/add.rs", "use crate::cli::ppa::Command;"),
        ("cli/support.rs", "fn f() { super::bill::run() }"),
    ];
    let modules = files.map(|(file, text)| (module_path(Path::new(file)), Module::parse(file, text)));
    assert_eq!(
        imports_of_commands(&BTreeMap::from(modules), &command_modules(root)),
        [
            "cli/bill.rs:1: bill uses ppa",
            "cli/support.rs:1: support uses bill"
        ]
    );
}

/// The modules that the variants of `enum Command` name in this text.
fn command_modules(text: &str) -> BTreeSet<&str> {
    let variant = Regex::new(r"(?m)^    [A-Z]\w*\((?:Box<)?(?:r#)?(\w+)::").expect("a valid pattern");
    let found = variant.captures_iter(text).map(|found| found.extract());
    found.map(|(_, [module])| module).collect()
}

/// The places where a command's module is used by anything but itself and `cli/mod.rs`.
fn imports_of_commands(modules: &BTreeMap<ModulePath, Module>, commands: &BTreeSet<&str>) -> Vec<String> {
    let mut imports = Vec::new();
    for (from, module) in modules {
        let [_, user, ..] = &from[..] else {
            continue;
        };

        for (path, place) in &module.uses {
            if let Some([_, used, ..]) = resolve(modules, from, path).as_deref()
                && used != user
                && commands.contains(used.as_str())
            {
                imports.push(format!("{place}: {user} uses {used}"));
            }
        }
    }
    imports
}

/// Checks every crate below `root`.
fn problems(root: &Path) -> Vec<String> {
    let mut files = Vec::new();
    for top in ["node", "raft", "sim"] {
        list_sources(&root.join(top), &mut files);
    }
    let mut crates: BTreeMap<&Path, BTreeMap<ModulePath, Module>> = BTreeMap::new();
    let mut folders: BTreeMap<&Path, usize> = BTreeMap::new();
    for file in &files {
        let name = file.strip_prefix(root).expect("below the root");
        *folders.entry(name.parent().expect("a folder")).or_default() += 1;
        if let Some(src) = name.ancestors().find(|folder| folder.ends_with("src")) {
            let module = Module::parse(
                &name.to_string_lossy(),
                &fs::read_to_string(file).expect("a file"),
            );
            let path = module_path(name.strip_prefix(src).expect("below src"));
            crates.entry(src).or_default().insert(path, module);
        }
    }
    assert!(crates.len() >= 10, "only {:?} were found", crates.keys());
    let overfull = folders.iter().filter(|(_, files)| **files > MAX_FILES);
    let overfull = overfull.map(|(folder, files)| format!("{} has {files} files", folder.display()));
    crates.values().flat_map(cycles).chain(overfull).collect()
}

fn list_sources(folder: &Path, files: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(folder).expect("a folder") {
        let path = entry.expect("an entry").path();
        let name = path.file_stem().unwrap_or_default().to_string_lossy();
        if name.ends_with("tests") || ["testing", "main", "target"].contains(&&*name) {
            continue;
        }
        if path.is_dir() {
            list_sources(&path, files);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            files.push(path);
        }
    }
}

fn module_path(file: &Path) -> ModulePath {
    let path = file.with_extension("");
    let names = path.iter().map(|name| name.to_string_lossy().into_owned());
    names.filter(|name| name != "mod" && name != "lib").collect()
}

/// The paths that one file names, as written.
#[derive(Default)]
struct Module {
    /// Paths that its code uses, each with file and line. Re-exports are not uses.
    uses: Vec<(Vec<String>, String)>,
    /// The names that its `use` declarations bind.
    imports: BTreeMap<String, Vec<String>>,
}

impl Module {
    fn parse(file: &str, text: &str) -> Module {
        let mut module = Module::default();
        // The prefixes of the open braces of a `use` tree, and the path being read.
        let (mut prefixes, mut path): (Vec<Vec<String>>, Vec<String>) = Default::default();
        let (mut previous, mut re_export) = ("", false);
        for (number, line) in product_lines(text) {
            re_export |= line.trim_start().starts_with("pub") && line.contains(" use ");
            let mut tokens = tokens(line).peekable();
            while let Some(token) = tokens.next() {
                let is_name = token.starts_with(is_name_char);
                if token == "{" && previous == ":" {
                    prefixes.push(std::mem::take(&mut path));
                } else if is_name && token != "as" && previous != "as" && (previous == ":" || path.is_empty())
                {
                    if path.is_empty() {
                        path = prefixes.last().cloned().unwrap_or_default();
                    }
                    path.push(token.to_owned());
                }
                let continues = tokens.peek() == Some(&"::")
                    || token == "::"
                    || tokens.peek() == Some(&"as")
                    || token == "as";
                if !continues && !path.is_empty() {
                    let path = std::mem::take(&mut path);
                    if path.len() > 1 {
                        module.imports.entry(token.to_owned()).or_insert(path.clone());
                        if !re_export {
                            module.uses.push((path, format!("{file}:{number}")));
                        }
                    }
                }
                match token {
                    "}" => drop(prefixes.pop()),
                    ";" => re_export = false,
                    _ => {}
                }
                previous = if token == "::" {
                    ":"
                } else if token == ":" {
                    ""
                } else {
                    token
                };
            }
        }
        module
    }
}

fn is_name_char(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

/// Splits a line into names, `::` and single other characters.
fn tokens(mut line: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        line = line.trim_start();
        let first = line.chars().next()?;
        let length = match first {
            _ if line.starts_with("::") => 2,
            _ if is_name_char(first) => line.find(|c| !is_name_char(c)).unwrap_or(line.len()),
            _ => first.len_utf8(),
        };
        let (token, rest) = line.split_at(length);
        line = rest;
        Some(token)
    })
}

/// The numbered lines of a file, without comments and `#[cfg(test)]` items.
fn product_lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    // The indentation of the test item being skipped: `cargo fmt` ends the item at the same depth.
    let mut test_item = None;
    (1..).zip(text.lines()).filter(move |(_, line)| {
        let indent = line.len() - line.trim_start().len();
        if line.trim() == "#[cfg(test)]" {
            test_item = Some(indent);
        } else if let Some(start) = test_item {
            test_item = test_item.filter(|_| indent != start || !line.ends_with(['}', ';', ',']));
        } else {
            return !line.trim_start().starts_with("//");
        }
        false
    })
}

/// The module that defines what `path` names in module `from`; `None` if it is outside the crate.
fn resolve(modules: &BTreeMap<ModulePath, Module>, from: &[String], path: &[String]) -> Option<ModulePath> {
    let mut at = from.to_vec();
    for (position, name) in path.iter().enumerate() {
        let child = [&at[..], std::slice::from_ref(name)].concat();
        match name.as_str() {
            "crate" => at.clear(),
            "super" => drop(at.pop()),
            "self" => {}
            _ if modules.contains_key(&child) => at = child,
            _ if position == 0 => return None,
            _ => {
                let import = modules[&at].imports.get(name).filter(|_| at != from);
                return import
                    .and_then(|import| resolve(modules, &at, import))
                    .or(Some(at));
            }
        }
    }
    Some(at)
}

/// Returns the shortest cycle of each folder that has one.
fn cycles(modules: &BTreeMap<ModulePath, Module>) -> Vec<String> {
    let mut folders: BTreeMap<&[String], Graph> = BTreeMap::new();
    for (from, module) in modules {
        for (path, place) in &module.uses {
            let Some(to) = resolve(modules, from, path) else {
                continue;
            };
            let depth = from.iter().zip(&to).take_while(|(a, b)| a == b).count();
            if let (Some(user), Some(used)) = (from.get(depth), to.get(depth)) {
                let edges = folders
                    .entry(&from[..depth])
                    .or_default()
                    .entry(user.clone())
                    .or_default();
                edges.entry(used.clone()).or_insert_with(|| place.clone());
            }
        }
    }
    folders.values().filter_map(shortest_cycle).collect()
}

fn shortest_cycle(graph: &Graph) -> Option<String> {
    let cycles = graph.keys().filter_map(|start| {
        let mut queue = VecDeque::from([vec![start]]);
        let mut seen = BTreeSet::new();
        while let Some(walk) = queue.pop_front() {
            for next in graph
                .get(walk[walk.len() - 1])
                .into_iter()
                .flat_map(BTreeMap::keys)
            {
                let longer = [&walk[..], &[next]].concat();
                if next == start {
                    return Some(longer);
                } else if seen.insert(next) {
                    queue.push_back(longer);
                }
            }
        }
        None
    });
    let cycle = cycles.min_by_key(Vec::len)?;
    let steps = cycle
        .windows(2)
        .map(|step| format!("  {}: {} uses {}\n", graph[step[0]][step[1]], step[0], step[1]));
    Some(format!("import cycle:\n{}", steps.collect::<String>()))
}
