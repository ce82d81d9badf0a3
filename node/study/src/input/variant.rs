//! Ways of trading to compare: the file as it is, what each variant changes in it, and what a sweep runs through.

use toml::{Table, Value};

use crate::community::Community;
use crate::sweep::Sweep;
use crate::{Error, Mistake, currency, limits};

/// The community under one way of trading.
#[derive(Clone, Debug)]
pub struct Variant {
    /// What tables and charts call it.
    pub name: String,
    /// The community with the changes.
    pub community: Community,
}

/// The variant that the others are compared with.
pub const BASELINE: &str = "no community";

/// The community as its file describes it.
const AS_AGREED: &str = "as agreed";

/// Reads a community's file: the baseline, the community as described, and its variants.
pub(crate) fn read(text: &str) -> Result<Vec<Variant>, Error> {
    let parsed = |error: toml::de::Error| Mistake::of_toml(&error, text);
    let mut file: Table = toml::from_str(text).map_err(parsed)?;
    let changes = take_list(&mut file, "variant")?;
    let sweep = file.remove("sweep").map(Sweep::parse).transpose()?;
    let sweep = sweep.unwrap_or_default();
    // From the text itself, so that a mistake is shown with its line.
    let described: Community = toml::from_str(text).map_err(parsed)?;
    described.check()?;
    currency::check(&file, &described.currency)?;
    limits::check_variants(changes.len())?;
    let has_trades =
        !described.ppa.is_empty() || described.random_ppa.is_some() || described.sharing.is_some();
    let mut variants = vec![Variant {
        name: BASELINE.to_owned(),
        community: described.without_trading(),
    }];
    let mut files = Vec::new();
    if has_trades {
        files.push((AS_AGREED.to_owned(), file.clone()));
    }
    let blocks = blocks(text);
    for (place, mut change) in changes.into_iter().enumerate() {
        let block = || blocks.get(place).cloned().unwrap_or(0..text.len());
        let wrong = |mistake: Mistake| mistake.located(text, block());
        let name = match change.remove("name") {
            Some(Value::String(name)) => name,
            _ => {
                return Err(wrong(Mistake::new(
                    "each [[variant]] needs a name, as in name = \"dear\"",
                ))
                .into());
            }
        };
        if name == BASELINE || files.iter().any(|(other, _)| *other == name) {
            let message = format!("there is another variant called {name:?}");
            return Err(wrong(Mistake::about(&name, message)).into());
        }
        same_meters(&described, &change).map_err(wrong)?;
        let mut changed = file.clone();
        merge(&mut changed, change);
        community(&changed, &name, &described).map_err(wrong)?;
        files.push((name, changed));
    }
    if files.is_empty() && !sweep.is_empty() {
        // Nobody trades, but tariffs can be compared all the same.
        files.push((AS_AGREED.to_owned(), file));
    }
    let in_sweep = |mistake: Mistake| match text.find("[sweep]") {
        Some(start) => mistake.located(text, start..text.len()),
        None => mistake,
    };
    for base in sweep.plan(files).map_err(in_sweep)? {
        for number in 0..base.count() {
            let (name, file) = base.combination(number).map_err(in_sweep)?;
            let community = community(&file, &name, &described).map_err(in_sweep)?;
            variants.push(Variant { name, community });
        }
    }
    Ok(variants)
}

/// Values are read once: a variant can't have others.
fn same_meters(described: &Community, change: &Table) -> Result<(), Mistake> {
    if let Some(key) = ["files", "time_zone", "currency"]
        .iter()
        .find(|key| change.contains_key(**key))
    {
        return Err(Mistake::about(
            key,
            format!("`{key}` is the same in every variant: leave it out here"),
        ));
    }
    let members = change.get("member").and_then(Value::as_array);
    for member in members.into_iter().flatten() {
        let name = member.get("name").and_then(Value::as_str).unwrap_or_default();
        if described.place(name).is_none() || member.get("meters").is_some() {
            let message = format!(
                "{name:?}: who belongs to the community, with which meters, is the same in every variant"
            );
            return Err(Mistake::about(name, message));
        }
    }
    Ok(())
}

fn community(file: &Table, name: &str, described: &Community) -> Result<Community, Mistake> {
    let text = toml::to_string(file).map_err(|error| Mistake::new(error.to_string()))?;
    let read: Result<Community, _> = toml::from_str(&text);
    let read = read.map_err(|error| Mistake::of_toml(&error, &text).within(name))?;
    read.check().map_err(|mistake| mistake.within(name))?;
    currency::check(file, &read.currency).map_err(|mistake| mistake.within(name))?;
    let [own, others] =
        [&read, described].map(|community| community.member.iter().map(|one| (&one.name, &one.meters)));
    if !own.eq(others) {
        let message = "who belongs to the community, with which meters, is the same in every variant";
        return Err(Mistake::about("member", message).within(name));
    }
    Ok(read)
}

/// Where each `[[variant]]` stands.
fn blocks(text: &str) -> Vec<std::ops::Range<usize>> {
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
    let wrong = || -> Error {
        let message = format!("[[{key}]] has two brackets on each side, one block for each");
        Mistake::about(key, message).into()
    };
    match file.remove(key) {
        None => Ok(Vec::new()),
        Some(Value::Array(list)) => list
            .into_iter()
            .map(|one| one.try_into().map_err(|_| wrong()))
            .collect(),
        Some(_) => Err(wrong()),
    }
}

/// Puts a change over a file: tables are merged, blocks with a name found by it, anything else replaced.
fn merge(file: &mut Table, change: Table) {
    for (key, new) in change {
        match (file.get_mut(&key), new) {
            (Some(Value::Table(old)), Value::Table(new)) => merge(old, new),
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
