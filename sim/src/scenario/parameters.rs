//! Puts the values of a scenario's `[parameters]` into its faults, its timing and its programs' commands.
//!
//! It works on the parsed TOML, so a value can't change the file's structure, and errors keep their lines.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use serde::de::DeserializeOwned;
use toml::Spanned;
use toml::de::{DeTable, DeValue, Deserializer};

use super::mistake::Mistake;

/// The keys of a fault that take numbers. TOML allows a placeholder only in a string.
const NODE_KEYS: [&str; 5] = ["node", "nodes", "other", "from", "to"];

/// By the parameter's name.
type Values = BTreeMap<String, String>;

#[derive(Deserialize)]
struct Defaults {
    #[serde(default)]
    parameters: BTreeMap<String, Spanned<toml::Value>>,
}

fn unknown_parameter(name: &str) -> String {
    format!("unknown parameter {name:?}; give it a default value in [parameters]")
}

/// Parses the value of the option `--parameter`.
pub(crate) fn read_parameter(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, value)) if !name.is_empty() && !value.is_empty() => {
            Ok((name.to_owned(), value.to_owned()))
        }
        _ => Err("expected a name, `=` and a value, such as `margin=0.02`".to_owned()),
    }
}

/// Parses a scenario with its placeholders replaced. The `given` values replace the defaults.
pub(crate) fn parse<T: DeserializeOwned>(text: &str, given: &[(String, String)]) -> Result<T, Mistake> {
    let defaults: Defaults = toml::from_str(text)?;
    let values = defaults.values(given)?;

    let mut document = DeTable::parse(text)?;
    let mut substitution = Substitution {
        values: &values,
        used: BTreeSet::new(),
    };
    substitution.in_document(document.get_mut())?;
    let file = T::deserialize(Deserializer::from(document))?;

    for (name, default) in defaults.parameters {
        if !substitution.used.contains(&name) {
            let what = format!(
                "nothing uses this parameter; add \"{{{name}}}\" to a [[fault]], a `command` or [timing]"
            );
            return Err(Mistake::at(&default, what));
        }
    }
    Ok(file)
}

impl Defaults {
    fn values(&self, given: &[(String, String)]) -> Result<Values, Mistake> {
        let mut values = Values::new();
        for (name, value) in given.iter().cloned() {
            if !self.parameters.contains_key(&name) {
                return Err(Mistake::at_start(unknown_parameter(&name)));
            }
            if values.insert(name.clone(), value).is_some() {
                let what = format!("--parameter sets {name:?} twice; remove one");
                return Err(Mistake::at_start(what));
            }
        }

        for (name, default) in &self.parameters {
            if !name.chars().all(|c| c.is_alphanumeric() || "_-".contains(c)) {
                let what = format!("invalid name {name:?}; expected letters, digits, `_` and `-`");
                return Err(Mistake::at(default, what));
            }

            let text = match default.get_ref() {
                toml::Value::String(text) => text.clone(),
                value @ (toml::Value::Integer(_) | toml::Value::Float(_) | toml::Value::Boolean(_)) => {
                    value.to_string()
                }
                _ => {
                    let what = "expected one number, string or boolean; `sweep --parameter` takes a list";
                    return Err(Mistake::at(default, what));
                }
            };
            values.entry(name.clone()).or_insert(text);
        }
        Ok(values)
    }
}

struct Substitution<'a> {
    values: &'a Values,
    /// The names in the placeholders so far.
    used: BTreeSet<String>,
}

impl<'a> Substitution<'a> {
    fn in_document(&mut self, document: &mut DeTable<'a>) -> Result<(), Mistake> {
        for fault in tables(document, "fault") {
            for (key, value) in fault.iter_mut() {
                for item in items(value) {
                    self.in_value(item, NODE_KEYS.contains(&key.get_ref().as_ref()))?;
                }
            }
        }

        if let Some(network) = document.get_mut("network") {
            self.in_value(network, false)?;
        }
        for timing in tables(document, "timing") {
            for (_, value) in timing.iter_mut() {
                self.in_value(value, true)?;
            }
        }

        for program in tables(document, "program") {
            for word in program.get_mut("command").into_iter().flat_map(items) {
                self.in_string(word.get_mut());
            }
        }
        Ok(())
    }

    fn in_value(&mut self, value: &mut Spanned<DeValue<'a>>, takes_number: bool) -> Result<(), Mistake> {
        let Some(text) = value.get_ref().as_str() else {
            return Ok(());
        };
        // Unlike a command, such a value has no other use for braces.
        if let Some(name) = placeholders(text).find(|name| !self.values.contains_key(*name)) {
            return Err(Mistake::at(value, unknown_parameter(name)));
        }

        let integer = self.integer(text);
        self.in_string(value.get_mut());
        if let Some(integer) = integer
            && takes_number
        {
            *value.get_mut() = integer;
        }
        Ok(())
    }

    fn in_string(&mut self, value: &mut DeValue<'a>) {
        if let DeValue::String(text) = value {
            self.used.extend(placeholders(text).map(str::to_owned));
            *text = substitute(text, self.values).into();
        }
    }

    /// Returns the value of a text that is only a placeholder, if that value is an integer.
    fn integer(&self, text: &str) -> Option<DeValue<'a>> {
        let name = text.strip_prefix('{')?.strip_suffix('}')?;
        let value = DeValue::parse(self.values.get(name)?).ok()?.into_inner();
        value.is_integer().then_some(value)
    }
}

/// Returns the items of an array, or else the value itself.
fn items<'v, 'a>(value: &'v mut Spanned<DeValue<'a>>) -> Vec<&'v mut Spanned<DeValue<'a>>> {
    if !value.get_ref().is_array() {
        return vec![value];
    }
    match value.get_mut() {
        DeValue::Array(array) => array.iter_mut().collect(),
        _ => Vec::new(),
    }
}

/// Returns the tables under a key. Deserializing reports whatever else is there.
fn tables<'v, 'a>(document: &'v mut DeTable<'a>, key: &str) -> Vec<&'v mut DeTable<'a>> {
    let mut tables = Vec::new();
    for item in document.get_mut(key).into_iter().flat_map(items) {
        if let DeValue::Table(table) = item.get_mut() {
            tables.push(table);
        }
    }
    tables
}

/// Returns the names between braces.
fn placeholders(text: &str) -> impl Iterator<Item = &str> {
    let parts = text.split('{').skip(1);
    parts
        .filter_map(|part| part.split_once('}'))
        .map(|(name, _)| name)
}

/// Replaces each `{name}` of a parameter with its value. Other braces stay, also those in a value.
fn substitute(word: &str, parameters: &Values) -> String {
    let mut parts = word.split('{');
    let mut result = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        if let Some((name, rest)) = part.split_once('}')
            && let Some(value) = parameters.get(name)
        {
            result.extend([value.as_str(), rest]);
        } else {
            result.extend(["{", part]);
        }
    }
    result
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::support::rng::Rng;

    #[test]
    fn only_the_placeholders_of_parameters_are_replaced() {
        let parameters = BTreeMap::from([("a".to_owned(), "{ä}".to_owned())]);
        let rng = &mut Rng::new(1);
        let parts = ["{", "}", "a", "ä", "{a}", "="];
        for _ in 0..5_000 {
            let word: String = (0..rng.within(0..=6)).map(|_| *rng.pick(&parts)).collect();
            assert_eq!(substitute(&word, &parameters), word.replace("{a}", "{ä}"));
            if let Ok((name, value)) = read_parameter(&word) {
                assert_eq!(format!("{name}={value}"), word);
            }
        }
    }

    #[test]
    fn any_value_stays_one_value_and_is_a_number_only_as_a_node() {
        let text = "title = '{a}'\nparameters = { a = 0 }\nfault = [{ nodes = [9, '{a}'], by = '{a}' }]";
        let parts = ["1", "7", "\"", "'", "]", "[", ",", "{a}", "\nb = ", "leader", "ä"];
        let rng = &mut Rng::new(1);
        for _ in 0..300 {
            let value: String = (0..rng.within(1..=3)).map(|_| *rng.pick(&parts)).collect();
            let node = value.parse::<u64>().map_or_else(|_| json!(value), |id| json!(id));

            let parsed: Value = parse(text, &[("a".to_owned(), value.clone())]).unwrap();
            assert_eq!(
                parsed,
                json!({"title": "{a}", "parameters": {"a": 0}, "fault": [{"nodes": [9, node], "by": value}]})
            );
        }
    }
}
