//! Expands a community file into its variants: the baseline, the file as written, each `[[variant]]` and
//! their sweep combinations.

use std::collections::{BTreeMap, BTreeSet};

use toml::{Table, Value};

use crate::input::community::Community;
use crate::input::quantity::{currency, spelling};
use crate::input::sweep::Sweep;
use crate::input::{limits, names};
use crate::{CommunityError, Error};

/// The community under one way of trading.
#[derive(Clone, Debug)]
pub struct Variant {
    /// What tables and charts call it.
    pub name: String,
    /// The community with the variant's changes.
    pub community: Community,
}

impl Variant {
    /// Returns the variant's name before the sweep, and each swept path with its value.
    pub fn sweep_values(&self) -> (&str, &[(String, String)]) {
        match &self.community.sweep_point {
            Some(point) => (&point.base, &point.values),
            None => (&self.name, &[]),
        }
    }
}

/// The variant that the others are compared with.
pub const BASELINE: &str = "no community";

/// The community as its file describes it.
pub(crate) const AS_AGREED: &str = "as agreed";

/// What a variant or a sweep can remove with `false`.
const REMOVABLE: [&str; 8] = [
    "sharing",
    "market",
    "trades",
    "fairness",
    "random_ppa",
    "ppa",
    "battery",
    "line",
];

const ONLY_REORDERED: &str = "listing named agreements in another order doesn't change the merit order; give them a `priority`, \
                              where the lowest is served first";

/// Reads a community's file: the baseline, the community as described, and its variants.
pub(crate) fn read(text: &str) -> Result<Vec<Variant>, Error> {
    spelling::check(text)?;
    let variants = expand(text, no_empty_blocks)?;
    for variant in &variants {
        variant.community.check_time_zone()?;
    }
    Ok(variants)
}

/// Like [`read`], for the terms of certified results. It accepts the misleading terms that release 0.2.0 did.
pub(crate) fn read_certified(text: &str) -> Result<Vec<Variant>, Error> {
    expand(text, |_| Ok(()))
}

fn no_empty_blocks(change: &Table) -> Result<(), CommunityError> {
    let is_empty = |key: &&str| {
        change
            .get(*key)
            .and_then(Value::as_table)
            .is_some_and(Table::is_empty)
    };
    match REMOVABLE.into_iter().find(is_empty) {
        Some(key) => Err(CommunityError::about(
            key,
            format!("an empty `{key}` changes nothing; to remove it from a variant, write {key} = false"),
        )),
        None => Ok(()),
    }
}

fn expand(text: &str, check_change: fn(&Table) -> Result<(), CommunityError>) -> Result<Vec<Variant>, Error> {
    let text = &*names::as_declared(text);
    let parsed = |error: toml::de::Error| CommunityError::from_toml(&error, text);
    let mut file: Table = toml::from_str(text).map_err(parsed)?;
    let changes = take_list(&mut file, "variant")?;
    let sweep = file.remove("sweep").map(Sweep::parse).transpose()?;
    let sweep = sweep.unwrap_or_default();
    // Parsed from the text, so that an error has its line.
    let described: Community = toml::from_str(text).map_err(parsed)?;
    described.check()?;
    currency::check(&file, &described.currency)?;
    limits::check_variants(changes.len())?;
    let mut variants = vec![Variant {
        name: BASELINE.to_owned(),
        community: described.baseline(),
    }];
    let mut files = Vec::new();
    if described.has_trades() || !described.batteries.is_empty() {
        files.push((AS_AGREED.to_owned(), file.clone()));
    }
    let blocks = blocks(text);
    let mut only_reordered = BTreeSet::new();
    for (index, mut change) in changes.into_iter().enumerate() {
        let block = || blocks.get(index).cloned().unwrap_or(0..text.len());
        let invalid = |error: CommunityError| error.located(text, block());
        let name = match change.remove("name") {
            Some(Value::String(name)) => name,
            _ => {
                return Err(invalid(CommunityError::new(
                    "each [[variant]] needs a name, as in name = \"dear\"",
                ))
                .into());
            }
        };
        if name == BASELINE || files.iter().any(|(other, _)| *other == name) {
            let message = format!("duplicate variant {name:?}: names must be unique");
            return Err(invalid(CommunityError::about(&name, message)).into());
        }
        same_meters(&described, &change).map_err(invalid)?;
        check_change(&change).map_err(invalid)?;
        let mut changed = file.clone();
        let is_reordered = reorders_agreements(&described, &change);
        merge(&mut changed, change);
        if is_reordered && changed.get("ppa") == file.get("ppa") {
            only_reordered.insert(name.clone());
        }
        community(&changed, &name, &described).map_err(invalid)?;
        files.push((name, changed));
    }
    if files.is_empty() && !sweep.is_empty() {
        // Nobody trades, but tariffs can be compared all the same.
        files.push((AS_AGREED.to_owned(), file));
    }
    let in_sweep = |error: CommunityError| match text.find("[sweep]") {
        Some(start) => error.located(text, start..text.len()),
        None => error,
    };
    for base in sweep.plan(files).map_err(in_sweep)? {
        for number in 0..base.count() {
            let (name, file, point) = base.combination(number).map_err(in_sweep)?;
            let mut community = community(&file, &name, &described).map_err(in_sweep)?;
            if only_reordered.contains(&point.base) {
                community.warnings.push(ONLY_REORDERED.to_owned());
            }
            community.sweep_point = Some(point);
            variants.push(Variant { name, community });
        }
    }
    Ok(variants)
}

/// Whether a variant names agreements in another order than the file does.
fn reorders_agreements(described: &Community, change: &Table) -> bool {
    let place = |block: &Value| {
        let name = block.get("name")?.as_str()?;
        described
            .ppa
            .iter()
            .position(|ppa| ppa.name.as_deref() == Some(name))
    };
    let listed = change.get("ppa").and_then(Value::as_array);
    !listed.into_iter().flatten().filter_map(place).is_sorted()
}

/// Refuses changes that would affect the meter values or the series, which are read only once, or the choice
/// of results.
fn same_meters(described: &Community, change: &Table) -> Result<(), CommunityError> {
    if let Some(key) = [
        "files",
        "guess",
        "no_guess",
        "series",
        "results",
        "time_zone",
        "currency",
        "operation",
        "accept",
    ]
    .iter()
    .find(|key| change.contains_key(**key))
    {
        return Err(CommunityError::about(
            key,
            format!("`{key}` must be the same in every variant; remove it here"),
        ));
    }
    let members = change.get("member").and_then(Value::as_array);
    for member in members.into_iter().flatten() {
        let name = member.get("name").and_then(Value::as_str).unwrap_or_default();
        if described.member_index(name).is_none() || member.get("meters").is_some() {
            let message = format!("{name:?}: the members and their meters must be the same in every variant");
            return Err(CommunityError::about(name, message));
        }
    }
    Ok(())
}

fn community(file: &Table, name: &str, described: &Community) -> Result<Community, CommunityError> {
    let is_kept = |(key, value): &(&String, &Value)| {
        value.as_bool() != Some(false) || !REMOVABLE.contains(&key.as_str())
    };
    let kept: BTreeMap<_, _> = file.iter().filter(is_kept).collect();
    let text = toml::to_string(&kept).map_err(|error| CommunityError::new(error.to_string()))?;
    let read: Result<Community, _> = toml::from_str(&text);
    let read = read.map_err(|error| CommunityError::from_toml(&error, &text).within(name))?;
    read.check().map_err(|error| error.within(name))?;
    currency::check(file, &read.currency).map_err(|error| error.within(name))?;
    let [own, others] = [&read, described].map(|community| {
        community
            .member
            .iter()
            .map(|one| (&one.name, Vec::from_iter(one.meter_ids())))
    });
    if !own.eq(others) {
        let message = "the members and their meters must be the same in every variant";
        return Err(CommunityError::about("member", message).within(name));
    }
    if read.served_meters() != described.served_meters() {
        let message = "the meters in `serves` and their owners must be the same in every variant, or the bills would cover other loads; \
                       to run a load as it was metered, write control = \"on-arrival\"";
        return Err(CommunityError::about("battery", message).within(name));
    }
    let mut pairs = read.member.iter().zip(&described.member);
    let has_other_dates = pairs.any(|(own, other)| {
        own.terms != other.terms
            || own
                .meters
                .iter()
                .zip(&other.meters)
                .any(|(a, b)| a.time != b.time)
    });
    if has_other_dates && read.meters() != described.meters() {
        let message =
            "the dates of meters, and of members who have the same meter, must be the same in every variant";
        return Err(CommunityError::about("member", message).within(name));
    }
    Ok(read)
}

/// Returns the byte range of each `[[variant]]` block.
pub(crate) fn blocks(text: &str) -> Vec<std::ops::Range<usize>> {
    let heads = text.match_indices("[[variant]]").map(|(at, _)| at);
    let heads: Vec<usize> = heads
        .filter(|at| {
            text[..*at]
                .rsplit('\n')
                .next()
                .is_some_and(|before| before.trim().is_empty())
        })
        .collect();
    let ends = heads.iter().copied().skip(1).chain([text.len()]);
    heads.iter().zip(ends).map(|(from, until)| *from..until).collect()
}

fn take_list(file: &mut Table, key: &str) -> Result<Vec<Table>, Error> {
    let invalid = || -> Error {
        let message = format!("`{key}` must be a list of blocks: start each with [[{key}]]");
        CommunityError::about(key, message).into()
    };
    match file.remove(key) {
        None => Ok(Vec::new()),
        Some(Value::Array(list)) => list
            .into_iter()
            .map(|one| one.try_into().map_err(|_| invalid()))
            .collect(),
        Some(_) => Err(invalid()),
    }
}

/// Applies a change: tables are merged, named blocks are matched by name, and anything else is replaced.
fn merge(file: &mut Table, change: Table) {
    for (key, new) in change {
        match (file.get_mut(&key), new) {
            // The keys of `bids` and `trades` are alternatives.
            (Some(Value::Table(old)), Value::Table(new)) if key != "bids" && key != "trades" => {
                merge(old, new)
            }
            (Some(Value::Array(old)), Value::Array(new))
                if !new.is_empty() && new.iter().all(|one| one.get("name").is_some()) =>
            {
                for one in new {
                    let same = old.iter_mut().find(|old| old.get("name") == one.get("name"));
                    match (same, one) {
                        (Some(Value::Table(old)), Value::Table(one)) => merge(old, one),
                        (_, one) => old.push(one),
                    }
                }
            }
            (_, new) => {
                file.insert(key, new);
            }
        }
    }
}
