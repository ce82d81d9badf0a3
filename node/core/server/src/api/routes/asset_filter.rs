//! A safe subset of Mongo queries, for EAF's `asset.query`.
//!
//! ```text
//! query      { path: condition, …, "$or": [query…], "$and": [query…] }      all must hold
//! condition  value                                                          equality
//!            { "$in": [value…], "$ne": value, "$exists": bool, "$regex": text }   all must hold
//! path       name.name…
//! ```
//!
//! A string in a query also equals a number with the same text, because query strings have no numbers. A
//! query is matched against every asset while no entry can be applied, so its cost is bounded: the parser
//! limits depth, this module limits conditions and regular expressions, and those run in linear time.
//! `$where` and other computing operators are deliberately absent.

use regex::{Regex, RegexBuilder};
use serde_json::Value;

use crate::api::http::{Json, parse};

/// The maximum number of comparison values in one query.
const MAX_VALUES: usize = 1_000;
/// The maximum number of regular expressions in one query. Each may use 1 MiB.
const MAX_PATTERNS: usize = 16;

/// Conditions that must all hold.
#[derive(Debug)]
pub(crate) struct Filter(Vec<Term>);

/// What the rest of a query may still contain.
struct Budget {
    values: usize,
    patterns: usize,
}

impl Budget {
    fn spend_values(&mut self, count: usize) -> Result<(), String> {
        let remaining = self.values.checked_sub(count);
        self.values =
            remaining.ok_or_else(|| format!("a query of at most {MAX_VALUES} conditions and values"))?;
        Ok(())
    }

    fn spend_pattern(&mut self) -> Result<(), String> {
        let remaining = self.patterns.checked_sub(1);
        self.patterns =
            remaining.ok_or_else(|| format!("a query of at most {MAX_PATTERNS} regular expressions"))?;
        Ok(())
    }
}

#[derive(Debug)]
enum Term {
    Or(Vec<Filter>),
    And(Vec<Filter>),
    /// A condition on the value at a path of field names.
    At(Vec<String>, Condition),
}

#[derive(Debug)]
enum Condition {
    Equals(Json),
    Differs(Json),
    In(Vec<Json>),
    Exists(bool),
    Matches(Regex),
}

impl Filter {
    /// Parses a query. The error describes the expected input.
    pub(crate) fn parse(json: &Json) -> Result<Filter, String> {
        let budget = &mut Budget {
            values: MAX_VALUES,
            patterns: MAX_PATTERNS,
        };
        Filter::read(json, budget)
    }

    fn read(json: &Json, budget: &mut Budget) -> Result<Filter, String> {
        let Json::Object(fields) = json else {
            return Err("a query object, as {\"balancerule.to\": \"g\"}".to_owned());
        };

        let mut terms = Vec::new();
        for (name, value) in fields {
            budget.spend_values(1)?;
            match name.as_str() {
                "$or" => terms.push(Term::Or(branches(name, value, budget)?)),
                "$and" => terms.push(Term::And(branches(name, value, budget)?)),
                _ if name.starts_with('$') => return Err(format!("one of $or, $and or a path, not {name}")),
                _ => {
                    let path: Vec<String> = name.split('.').map(str::to_owned).collect();
                    for condition in conditions(value, budget)? {
                        terms.push(Term::At(path.clone(), condition));
                    }
                }
            }
        }
        Ok(Filter(terms))
    }

    pub(crate) fn matches(&self, object: &Value) -> bool {
        self.0.iter().all(|term| match term {
            Term::Or(branches) => branches.iter().any(|branch| branch.matches(object)),
            Term::And(branches) => branches.iter().all(|branch| branch.matches(object)),
            Term::At(path, condition) => {
                condition.holds_for(path.iter().try_fold(object, |value, name| value.get(name)))
            }
        })
    }
}

impl Condition {
    /// Tests a field's value, which is `None` if the field is absent.
    fn holds_for(&self, value: Option<&Value>) -> bool {
        // A null value counts as an absent field.
        let value = value.filter(|value| !value.is_null());
        let equals = |wanted: &Json| match wanted {
            Json::Null => value.is_none(),
            wanted => value.is_some_and(|value| equal(wanted, value)),
        };

        match self {
            Condition::Equals(wanted) => equals(wanted),
            Condition::Differs(unwanted) => !equals(unwanted),
            Condition::In(choices) => choices.iter().any(equals),
            Condition::Exists(wanted) => value.is_some() == *wanted,
            Condition::Matches(regex) => value
                .and_then(Value::as_str)
                .is_some_and(|text| regex.is_match(text)),
        }
    }
}

/// Compiles a regular expression with size limits, so that matching takes time linear in the length of the
/// text.
pub(crate) fn pattern(text: &str) -> Result<Regex, String> {
    const EXPECTED: &str = "an exact id, or a regular expression of at most 256 characters";
    if text.chars().count() > 256 {
        return Err(EXPECTED.to_owned());
    }

    RegexBuilder::new(text)
        .size_limit(1 << 20)
        .build()
        .map_err(|error| {
            // The last line of the error has the reason; the earlier ones only mark its position in the
            // pattern.
            let error = error.to_string();
            format!("{EXPECTED}: {}", error.lines().last().unwrap_or_default())
        })
}

fn branches(name: &str, json: &Json, budget: &mut Budget) -> Result<Vec<Filter>, String> {
    let branches = json.items().filter(|branches| !branches.is_empty());
    branches
        .ok_or_else(|| format!("a list of queries in {name}"))?
        .into_iter()
        .map(|branch| Filter::read(branch, budget))
        .collect()
}

/// Reads what a query demands of one path. Anything but an object with operators demands equality.
fn conditions(json: &Json, budget: &mut Budget) -> Result<Vec<Condition>, String> {
    let fields = match json {
        Json::Object(fields) if fields.keys().any(|name| name.starts_with('$')) => fields,
        _ => return Ok(vec![Condition::Equals(json.clone())]),
    };
    fields
        .iter()
        .map(|(name, value)| match (name.as_str(), value) {
            ("$eq", value) => Ok(Condition::Equals(value.clone())),
            ("$ne", value) => Ok(Condition::Differs(value.clone())),
            ("$in", value) => {
                let all = value.items().ok_or("a list of values in $in")?;
                budget.spend_values(all.len())?;
                Ok(Condition::In(all.into_iter().cloned().collect()))
            }
            ("$exists", value) => match parse::flag(value) {
                Ok(wanted) => Ok(Condition::Exists(wanted)),
                Err(_) => Err("true or false in $exists".to_owned()),
            },
            ("$regex", Json::Text(text)) => {
                budget.spend_pattern()?;
                Ok(Condition::Matches(pattern(text)?))
            }
            ("$regex", _) => Err("a regular expression in $regex".to_owned()),
            (name, _) => Err(format!("one of $eq, $ne, $in, $exists, $regex, not {name}")),
        })
        .collect()
}

/// Whether a value of the query (`json`) equals a value of the asset. A text also matches the number or
/// boolean that it spells.
fn equal(json: &Json, value: &Value) -> bool {
    match (json, value) {
        (Json::Null, Value::Null) => true,
        (Json::Flag(a), Value::Bool(b)) => a == b,
        (Json::Text(a), Value::Bool(b)) => *a == b.to_string(),
        (Json::Text(a), Value::String(b)) => a == b,
        (Json::Number(a) | Json::Text(a), Value::Number(b)) => {
            *a == b.to_string() || a.parse::<f64>().is_ok_and(|a| Some(a) == b.as_f64())
        }
        (Json::List(a), Value::Array(b)) => a.len() == b.len() && a.iter().zip(b).all(|(a, b)| equal(a, b)),
        (Json::Object(a), Value::Object(b)) => {
            a.len() == b.len() && a.iter().all(|(name, a)| b.get(name).is_some_and(|b| equal(a, b)))
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use phrases::{Only, phrase};
    use serde_json::json;

    fn matches(filter: &str, object: &Value) -> Result<bool, String> {
        Filter::parse(&Json::parse(filter.as_bytes()).expect("the test's JSON"))
            .map(|filter| filter.matches(object))
    }

    #[test]
    fn supported_operators_match_as_documented() {
        let asset =
            json!({ "assetId": "m1", "type": "balance", "balancerule": { "to": "g" }, "n": 5, "flag": true });
        for (filter, yes) in [
            ("{}", true),
            (r#"{"assetId":"m1"}"#, true),
            (r#"{"assetId":"m2"}"#, false),
            (r#"{"balancerule.to":"g"}"#, true),
            (r#"{"balancerule":{"to":"g"}}"#, true),
            (r#"{"balancerule.from":null}"#, true),
            (r#"{"$or":[{"balancerule.to":"x"},{"balancerule.to":"g"}]}"#, true),
            (r#"{"$or":{"0":{"balancerule.to":"g"}}}"#, true),
            (r#"{"$and":[{"type":"balance"},{"assetId":"m2"}]}"#, false),
            (r#"{"assetId":{"$in":["m0","m1"]}}"#, true),
            (r#"{"assetId":{"$ne":"m1"}}"#, false),
            (r#"{"assetId":{"$ne":null}}"#, true),
            (r#"{"nothing":{"$ne":null}}"#, false),
            (r#"{"nothing":{"$in":["x",null]}}"#, true),
            (r#"{"assetId":{"$in":["x",null]}}"#, false),
            (r#"{"assetId":{"$regex":"^m[0-9]$"}}"#, true),
            (r#"{"nothing":{"$exists":false},"flag":{"$exists":"true"}}"#, true),
            (r#"{"n":"5","flag":"true"}"#, true),
            (r#"{"n":5.0}"#, true),
            (r#"{"n":6}"#, false),
        ] {
            assert_eq!(matches(filter, &asset), Ok(yes), "{filter}");
        }
    }

    #[test]
    fn unsupported_queries_are_refused() {
        let asset = json!({});
        for filter in [
            "[]",
            r#"{"$where":"1"}"#,
            r#"{"a":{"$gt":1}}"#,
            r#"{"$or":[]}"#,
            r#"{"$or":"x"}"#,
            r#"{"a":{"$regex":"("}}"#,
            r#"{"a":{"$regex":"(a{1000}){1000}{1000}"}}"#,
            r#"{"a":{"$in":"x"}}"#,
        ] {
            assert!(matches(filter, &asset).is_err(), "{filter}");
        }
    }

    #[test]
    fn the_size_of_a_query_is_limited() {
        let many = |one: &str, n: usize| format!(r#"{{"$or":[{}]}}"#, vec![one; n].join(","));
        let values = |n: usize| format!(r#"{{"a":{{"$in":[{}]}}}}"#, vec!["1"; n].join(","));
        let asset = json!({"a": "x"});
        for (filter, permit) in [
            // The `$or` is a condition too.
            (many(r#"{"a":"y"}"#, MAX_VALUES - 1), true),
            (many(r#"{"a":"y"}"#, MAX_VALUES), false),
            (values(MAX_VALUES - 1), true),
            (values(MAX_VALUES), false),
            (many(r#"{"a":{"$regex":"y"}}"#, MAX_PATTERNS), true),
            (many(r#"{"a":{"$regex":"y"}}"#, MAX_PATTERNS + 1), false),
        ] {
            let found = matches(&filter, &asset);
            assert_eq!(found.is_ok(), permit, "{:.80}: {found:?}", filter);
        }
        let refused = matches(&many(r#"{"a":"y"}"#, MAX_VALUES), &asset).expect_err("too many");
        assert_eq!(
            refused,
            Only(phrase!("a query of at most 1000 conditions and values"))
        );
    }
}
