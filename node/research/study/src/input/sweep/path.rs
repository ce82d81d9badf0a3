//! Sets values in a community file by dotted path: `sharing.price`, `tariff.night.buy`, `ppa.*.price`.

use toml::{Table, Value};

/// Top-level keys that a sweep may change.
const SWEPT: [&str; 10] = [
    "sharing",
    "tariff",
    "ppa",
    "random_ppa",
    "member",
    "grid_co2",
    "battery",
    "market",
    "trades",
    "line",
];
/// Lists of blocks.
const BLOCKS: [&str; 5] = ["tariff", "ppa", "member", "battery", "line"];

/// Why a path set nothing.
pub(super) enum Miss {
    /// This variant lacks what the path names.
    Absent(String),
    /// The path fits several blocks.
    Ambiguous(String),
}

impl Miss {
    pub(super) fn reason(&self) -> &str {
        match self {
            Self::Absent(reason) | Self::Ambiguous(reason) => reason,
        }
    }
}

fn first(path: &str) -> &str {
    path.split('.').next().unwrap_or(path)
}

pub(super) fn last(path: &str) -> &str {
    path.rsplit('.').next().unwrap_or(path)
}

pub(super) fn enters_block(path: &str) -> bool {
    BLOCKS.contains(&first(path))
}

/// Refuses paths to settings that all variants share, or that no result depends on.
pub(super) fn check(path: &str) -> Result<(), String> {
    if !SWEPT.contains(&first(path)) {
        return Err(format!("a path must start with one of {}", SWEPT.join(", ")));
    }
    if enters_block(path) && ["name", "meters"].contains(&last(path)) {
        return Err(format!("`{}` must be the same in every variant", last(path)));
    }
    Ok(())
}

/// Sets the value at a path. Recursion follows only what the file has, so its depth does not depend on the
/// path.
pub(super) fn set(table: &mut Table, path: &str, value: &Value) -> Result<(), Miss> {
    let Some((key, rest)) = path.split_once('.') else {
        table.insert(path.to_owned(), value.clone());
        return Ok(());
    };
    if key == "shares" {
        // Its keys are members' names, which may contain dots.
        let shares = table.entry(key).or_insert_with(|| Table::new().into());
        if let Value::Table(shares) = shares {
            shares.insert(rest.to_owned(), value.clone());
            return Ok(());
        }
    }
    match table.get_mut(key) {
        Some(Value::Table(inner)) => set(inner, rest, value),
        Some(Value::Array(blocks)) => set_in_blocks(key, blocks, rest, value),
        Some(_) => Err(Miss::Absent(format!("`{key}` is a single value"))),
        None => Err(Miss::Absent(format!("the file has no `{key}` there"))),
    }
}

/// Sets the value in the block that `path` begins with: one by its name, all by `*`, or the only one without
/// a name.
fn set_in_blocks(key: &str, blocks: &mut [Value], path: &str, value: &Value) -> Result<(), Miss> {
    let name_of = |block: &Table| block.get("name").and_then(Value::as_str).map(str::to_owned);
    let mut blocks: Vec<&mut Table> = blocks.iter_mut().filter_map(Value::as_table_mut).collect();
    if blocks.is_empty() {
        return Err(Miss::Absent(format!("`{key}` has no blocks")));
    }
    let names: Vec<String> = blocks.iter().filter_map(|block| name_of(block)).collect();
    // Names may contain dots, so the longest one that fits is meant.
    let rest_after = |name: &str| path.strip_prefix(name)?.strip_prefix('.');
    let named = names.iter().filter_map(|name| Some((name, rest_after(name)?)));
    let rest = if let Some((name, rest)) = named.max_by_key(|(name, _)| name.len()) {
        blocks.retain(|block| name_of(block).as_ref() == Some(name));
        rest
    } else if let Some(rest) = rest_after("*") {
        rest
    } else if path.contains('.') && first(path) != "at" {
        return Err(Miss::Absent(format!(
            "no `{key}` has that name; {}",
            choices(key, &names)
        )));
    } else if blocks.len() > 1 {
        let count = blocks.len();
        return Err(Miss::Ambiguous(format!(
            "there are {count} `{key}` blocks; {}",
            choices(key, &names)
        )));
    } else {
        path
    };
    let results = blocks.into_iter().map(|block| set(block, rest, value));
    // With `*`, one block that has the rest of the path is enough.
    let merged = results.reduce(|one, other| match (one, other) {
        (Err(Miss::Ambiguous(reason)), _) | (_, Err(Miss::Ambiguous(reason))) => Err(Miss::Ambiguous(reason)),
        (one, other) => one.or(other),
    });
    merged.unwrap_or(Ok(()))
}

/// What may follow `key` in a path.
fn choices(key: &str, names: &[String]) -> String {
    const NAMED: usize = 8;
    let all = format!("`{key}.*.` for all");
    match names {
        [] if BLOCKS.contains(&key) => format!("write {all}, or give one a `name` and write `{key}.NAME.`"),
        [] => format!("write {all}"),
        _ => {
            let more = if names.len() > NAMED { ", …" } else { "" };
            let names = names[..names.len().min(NAMED)].join(", ");
            format!("write {all}, or `{key}.NAME.` with one of {names}{more}")
        }
    }
}
