//! `[sweep]`: runs each variant once for every combination of the listed values.

mod path;

use toml::{Table, Value};

use crate::CommunityError;
use crate::input::limits;

/// Optional tables, with the keys that a sweep must set in order to add one to a variant.
const OPTIONAL: [(&str, [&str; 2]); 2] = [("sharing", ["key", "price"]), ("random_ppa", ["count", "price"])];

/// One line of the sweep.
struct Axis {
    path: String,
    values: Vec<Value>,
}

/// A parsed `[sweep]`.
#[derive(Default)]
pub(crate) struct Sweep {
    axes: Vec<Axis>,
}

/// A variant before the sweep, with the axes that apply to it.
pub(crate) struct Base<'a> {
    name: String,
    file: Table,
    axes: Vec<&'a Axis>,
}

/// A variant's position in the sweep.
#[derive(Clone, Debug, serde::Serialize)]
pub(crate) struct SweepPoint {
    /// The variant's name before the sweep.
    pub(crate) base: String,
    /// Each path that applies to the variant, with its value.
    pub(crate) values: Vec<(String, String)>,
}

impl Sweep {
    pub(crate) fn parse(sweep: Value) -> Result<Self, CommunityError> {
        let Value::Table(table) = sweep else {
            let message =
                "[sweep] must be a table with lines such as \"sharing.price\" = [\"8 ct\", \"12 ct\"]";
            return Err(CommunityError::about("sweep", message));
        };
        let mut sweep = Self::default();
        sweep.add("", table)?;
        Ok(sweep)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.axes.is_empty()
    }

    fn add(&mut self, prefix: &str, table: Table) -> Result<(), CommunityError> {
        for (key, value) in table {
            let path = format!("{prefix}{key}");
            let values = match value {
                Value::Array(list) if !list.is_empty() => list,
                // TOML reads a path without quotes as nested tables.
                Value::Table(inner) if is_nested(&inner) => {
                    self.add(&format!("{path}."), inner)?;
                    continue;
                }
                Value::Table(range) => expand(&range).map_err(|reason| invalid(&path, &reason))?,
                _ => return Err(invalid(&path, LIST_OR_RANGE)),
            };
            path::check(&path).map_err(|reason| invalid(&path, &reason))?;
            if self.axes.iter().any(|axis| axis.path == path) {
                return Err(invalid(
                    &path,
                    "the path is swept twice; list all its values on one line",
                ));
            }
            if self.axes.len() == limits::SWEEP_PATHS {
                let message = format!("a sweep has at most {} paths", limits::SWEEP_PATHS);
                return Err(CommunityError::about("sweep", message));
            }
            self.axes.push(Axis { path, values });
        }
        Ok(())
    }

    /// Lets a path such as `market.bids.random` apply to every auction, unless some already have such a
    /// table.
    fn add_market_tables(&self, files: &mut [(String, Table)]) {
        for axis in &self.axes {
            let inner = axis
                .path
                .strip_prefix("market.")
                .and_then(|rest| rest.split_once('.'));
            let Some((key @ ("bids" | "forecast"), _)) = inner else {
                continue;
            };
            let markets: Vec<&mut Table> = files
                .iter_mut()
                .filter_map(|(_, file)| file.get_mut("market")?.as_table_mut())
                .collect();
            if !markets
                .iter()
                .any(|market| market.get(key).is_some_and(Value::is_table))
            {
                for market in markets {
                    market.insert(key.to_owned(), Table::new().into());
                }
            }
        }
    }

    /// Finds the axes that apply to each variant, and checks the size of the sweep before anything is
    /// expanded. A variant that lacks the block of a path is not swept along it; a path that applies to no
    /// variant is an error.
    pub(crate) fn plan(&self, mut files: Vec<(String, Table)>) -> Result<Vec<Base<'_>>, CommunityError> {
        self.add_market_tables(&mut files);
        let mut bases = Vec::new();
        // For each axis: whether it matched, or else the first reason why not.
        let mut matched: Vec<Option<Result<(), String>>> = vec![None; self.axes.len()];
        for (name, mut file) in files {
            for (table, keys) in OPTIONAL {
                let is_set = |key: &&str| self.axes.iter().any(|axis| axis.path == format!("{table}.{key}"));
                if keys.iter().all(is_set) {
                    file.entry(table).or_insert_with(|| Table::new().into());
                }
            }
            let mut axes = Vec::new();
            for (axis, matched) in self.axes.iter().zip(&mut matched) {
                match path::set(&mut file, &axis.path, &axis.values[0]) {
                    Ok(()) => {
                        *matched = Some(Ok(()));
                        axes.push(axis);
                    }
                    Err(path::Miss::Absent(reason)) => {
                        matched.get_or_insert(Err(reason));
                    }
                    Err(path::Miss::Ambiguous(reason)) => return Err(invalid(&axis.path, &reason)),
                }
            }
            bases.push(Base { name, file, axes });
        }
        for (axis, matched) in self.axes.iter().zip(matched) {
            if let Some(Err(reason)) = matched {
                return Err(invalid(
                    &axis.path,
                    &format!("the path matches nothing: {reason}"),
                ));
            }
        }
        limits::check_variants(bases.iter().map(Base::count).fold(0, usize::saturating_add))?;
        Ok(bases)
    }
}

impl Base<'_> {
    /// The number of combinations.
    pub(crate) fn count(&self) -> usize {
        let lengths = self.axes.iter().map(|axis| axis.values.len());
        lengths.fold(1, usize::saturating_mul)
    }

    /// The name, the file and the position of one combination. The last axis changes fastest.
    pub(crate) fn combination(&self, number: usize) -> Result<(String, Table, SweepPoint), CommunityError> {
        let mut values = Vec::new();
        let mut name = self.name.clone();
        let mut file = self.file.clone();
        let mut stride = self.count();
        for axis in &self.axes {
            stride /= axis.values.len();
            let value = &axis.values[number / stride % axis.values.len()];
            path::set(&mut file, &axis.path, value).map_err(|miss| invalid(&axis.path, miss.reason()))?;
            let shown = value
                .get("mechanism")
                .unwrap_or(value)
                .as_str()
                .map_or_else(|| value.to_string(), str::to_owned);
            name = format!("{name}, {} {shown}", self.label(axis));
            values.push((axis.path.clone(), shown));
        }
        let base = self.name.clone();
        Ok((name, file, SweepPoint { base, values }))
    }

    /// The last key of the path; or all of a path into a block, if another axis ends in the same key.
    fn label<'a>(&self, axis: &'a Axis) -> &'a str {
        let key = path::last(&axis.path);
        let alike = self.axes.iter().filter(|other| path::last(&other.path) == key);
        if alike.count() > 1 && path::enters_block(&axis.path) {
            &axis.path
        } else {
            key
        }
    }
}

const LIST_OR_RANGE: &str =
    "expected a list, or a range such as { from = 8, to = 20, step = 4, unit = \"ct\" }";

fn invalid(path: &str, reason: &str) -> CommunityError {
    const SHOWN: usize = 80;
    let shown: String = path.chars().take(SHOWN).collect();
    let cut = if shown.len() < path.len() { "…" } else { "" };
    CommunityError::about(path, format!("sweep {shown}{cut}: {reason}"))
}

fn is_nested(table: &Table) -> bool {
    !table.is_empty() && table.values().all(|value| value.is_array() || value.is_table())
}

/// The values of a range.
fn expand(range: &Table) -> Result<Vec<Value>, String> {
    let expected = || LIST_OR_RANGE.to_owned();
    let keys = ["from", "to", "step", "unit"];
    if let Some(key) = range.keys().find(|key| !keys.contains(&key.as_str())) {
        return Err(format!("a range has no `{key}`; {LIST_OR_RANGE}"));
    }
    let number = |key: &str, default: Option<f64>| match range.get(key) {
        Some(Value::Integer(number)) => Ok(*number as f64),
        Some(Value::Float(number)) if number.is_finite() => Ok(*number),
        Some(_) => Err(expected()),
        None => default.ok_or_else(expected),
    };
    let from = number("from", None)?;
    let to = number("to", None)?;
    let step = number("step", Some(1.0))?;
    let unit = range.get("unit").map(|unit| unit.as_str().ok_or_else(expected));
    let unit = unit.transpose()?;
    if step <= 0.0 || to < from {
        return Err("`step` must be above 0, and `to` at least `from`".to_owned());
    }
    let steps = ((to - from) / step + 1e-9).floor();
    if steps >= limits::VARIANTS as f64 {
        let max = limits::VARIANTS;
        return Err(format!(
            "the range has more than {max} values; a study has at most {max} variants"
        ));
    }
    // No value has more decimals than `from` and `step` were written with; further ones are floating-point
    // error.
    let decimals = |number: f64| {
        number
            .to_string()
            .split_once('.')
            .map_or(0, |(_, digits)| digits.len())
    };
    let decimals = decimals(from).max(decimals(step));
    let value = |index: i32| {
        let exact = from + f64::from(index) * step;
        // Adding 0 turns -0 into 0.
        let number = format!("{exact:.decimals$}").parse().unwrap_or(exact) + 0.0;
        match unit {
            Some(unit) => Value::String(format!("{number} {unit}")),
            None if number.fract() == 0.0 => Value::Integer(number as i64),
            None => Value::Float(number),
        }
    };
    Ok((0..=steps as i32).map(value).collect())
}
