//! The names of the causes that a user has accepted.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::report::Report;

/// The names that `--accept` or `accept = [...]` has given.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Accepted(BTreeSet<String>);

/// An accepted name that no cause has.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("there is no cause {name:?}; expected one of {}", .known.join(", "))]
pub struct UnknownName {
    /// The name as it was given.
    pub name: String,
    /// The names that could have been given.
    pub known: Vec<&'static str>,
}

impl Accepted {
    /// Adds the name for which an option such as `--allow-missing` stands, if that was given.
    #[must_use]
    pub fn with(mut self, name: &str, is_given: bool) -> Accepted {
        if is_given {
            self.0.insert(name.to_owned());
        }
        self
    }

    /// Whether the cause of this name is accepted.
    pub fn contains(&self, name: &str) -> bool {
        self.0.contains(name)
    }

    /// Whether nothing is accepted.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The names, in alphabetical order.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }

    /// Checks the names of a file or a request against those of the causes that it can meet.
    ///
    /// # Errors
    /// The first name that is in none of the lists.
    pub fn check(&self, lists: &[&[&'static str]]) -> Result<(), UnknownName> {
        let known = lists.concat();
        let Some(name) = self.names().find(|name| !known.contains(name)) else {
            return Ok(());
        };
        let name = name.to_owned();
        Err(UnknownName { name, known })
    }

    /// The names that accept one of these causes. A result records only those.
    #[must_use]
    pub fn used(&self, reports: &[Report]) -> Accepted {
        let names = reports.iter().map(|report| report.name.as_str());
        names.filter(|name| self.contains(name)).collect()
    }

    /// The causes that aren't accepted.
    pub fn open(&self, reports: &[Report]) -> Vec<Report> {
        let open = reports.iter().filter(|report| !self.contains(&report.name));
        open.cloned().collect()
    }
}

impl<Name: Into<String>> FromIterator<Name> for Accepted {
    fn from_iter<I: IntoIterator<Item = Name>>(names: I) -> Accepted {
        Accepted(names.into_iter().map(Into::into).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(name: &str) -> Report {
        Report {
            name: name.to_owned(),
            facts: serde_json::Map::new(),
            message: String::new(),
            mentions: Vec::new(),
            remedies: Vec::new(),
        }
    }

    #[test]
    fn a_name_accepts_only_its_own_cause_and_is_recorded_only_if_that_occurs() {
        let accepted = Accepted::from_iter(["gap"])
            .with("stale", true)
            .with("swap", false);
        let found = [report("gap"), report("swap")];

        assert_eq!(accepted.open(&found), [report("swap")]);
        assert_eq!(accepted.used(&found), Accepted::from_iter(["gap"]));
    }

    #[test]
    fn no_name_accepts_everything() {
        let known: &[&[&str]] = &[&["gap"], &["swap"]];

        assert_eq!(Accepted::from_iter(["swap"]).check(known), Ok(()));
        let error = Accepted::from_iter(["all"]).check(known).expect_err("unknown");
        assert_eq!((error.name.as_str(), error.known), ("all", vec!["gap", "swap"]));
    }
}
