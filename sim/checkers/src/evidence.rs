//! Evidence: what each checker examined. A guarantee without a violation is met only if its checker had
//! something to examine.
//!
//! A checker reports its evidence in one line:
//!
//! ```
//! # use checkers::Checker;
//! # let mut evidence = checkers::evidence::Evidence::default();
//! evidence.add(Checker::Certificates, 12, "proof(s) verified offline");
//! assert_eq!(evidence.describe(Checker::Certificates), Ok("12 proofs verified offline".to_owned()));
//! ```

use std::borrow::Cow;
use std::collections::BTreeMap;

use crate::Checker;
use crate::wording::counted;

/// Why a guarantee was not checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Unchecked {
    /// The checker ran, but nothing that it examines occurred.
    NothingToCheck,
    /// The run ended before the checker could finish.
    EndedEarly,
    /// This kind of run doesn't have the checker.
    NotRun,
}

impl std::fmt::Display for Unchecked {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Unchecked::NothingToCheck => "there was nothing to check",
            Unchecked::EndedEarly => "the run ended early",
            Unchecked::NotRun => "this kind of run doesn't check it",
        })
    }
}

/// A node that some checkers ignore.
#[derive(Clone, Debug, PartialEq, Eq)]
struct LeftOut {
    why: &'static str,
    checkers: Vec<Checker>,
}

/// What the checkers of a run examined, by checker.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Evidence {
    counts: BTreeMap<Checker, Vec<(u64, Cow<'static, str>)>>,
    /// The checkers that could not finish, or `None` if the run reached its end.
    unfinished: Option<Vec<Checker>>,
    left_out: BTreeMap<u64, LeftOut>,
    /// The number of seals that at least two nodes computed alike.
    pub seals_compared: u64,
    /// The number of contracts' deliveries and their corrections that were compared with the oracle.
    pub deliveries_compared: u64,
}

impl Evidence {
    /// Records that a checker examined `count` more of `what`, which marks its plurals as [`counted`]
    /// expects.
    pub fn add(&mut self, checker: Checker, count: u64, what: impl Into<Cow<'static, str>>) {
        let counts = self.counts.entry(checker).or_default();
        let what = what.into();
        match counts.iter_mut().find(|(_, known)| *known == what) {
            Some((total, _)) => *total += count,
            None => counts.push((count, what)),
        }
    }

    /// Records that the run ended early, so that these checkers could not finish, whatever they had examined
    /// by then.
    pub fn end_early(&mut self, unfinished: &[Checker]) {
        self.unfinished.get_or_insert_default().extend(unfinished);
    }

    /// Whether the run ended before its final checks were complete.
    pub fn ended_early(&self) -> bool {
        self.unfinished.is_some()
    }

    /// Records that these checkers ignore a node. The first reason given for a node is kept.
    pub fn leave_out(&mut self, node: u64, why: &'static str, checkers: &[Checker]) {
        let left_out = self.left_out.entry(node).or_insert(LeftOut {
            why,
            checkers: Vec::new(),
        });
        left_out.checkers.extend(checkers);
    }

    /// Adds all of `other`.
    pub fn merge(&mut self, other: &Evidence) {
        self.seals_compared += other.seals_compared;
        self.deliveries_compared += other.deliveries_compared;
        for (checker, counts) in &other.counts {
            for (count, what) in counts {
                self.add(*checker, *count, what.clone());
            }
        }
        if let Some(unfinished) = &other.unfinished {
            self.end_early(unfinished);
        }
        for (node, left_out) in &other.left_out {
            self.leave_out(*node, left_out.why, &left_out.checkers);
        }
    }

    /// The checkers that took part in the run, including those that had nothing to examine or could not
    /// finish.
    pub fn checkers(&self) -> impl Iterator<Item = Checker> {
        let unfinished = self.unfinished.iter().flatten();
        self.counts.keys().chain(unfinished).copied()
    }

    /// A checker's nonzero counts, each with its description.
    pub fn counts(&self, checker: Checker) -> impl Iterator<Item = (u64, String)> {
        let counts = self.counts.get(&checker).into_iter().flatten();
        let nonzero = counts.filter(|(count, _)| *count > 0);
        nonzero.map(|(count, what)| (*count, counted(*count, what)))
    }

    /// Describes what a checker examined.
    ///
    /// # Errors
    /// Its guarantee was not checked.
    pub fn describe(&self, checker: Checker) -> Result<String, Unchecked> {
        let counts: Vec<String> = self.counts(checker).map(|(_, text)| text).collect();
        if self.unfinished.iter().flatten().any(|name| *name == checker) {
            Err(Unchecked::EndedEarly)
        } else if !counts.is_empty() {
            Ok(counts.join(", "))
        } else if self.counts.contains_key(&checker) {
            Err(Unchecked::NothingToCheck)
        } else if self.ended_early() {
            Err(Unchecked::EndedEarly)
        } else {
            Err(Unchecked::NotRun)
        }
    }

    /// The nodes that any checker ignores, each with the reason.
    pub fn left_out(&self) -> impl Iterator<Item = (u64, &'static str)> {
        self.left_out.iter().map(|(node, left_out)| (*node, left_out.why))
    }

    /// The nodes that one checker ignores.
    pub fn left_out_of(&self, checker: Checker) -> Vec<u64> {
        let nodes = self.left_out.iter();
        let ignored = nodes.filter(|(_, left_out)| left_out.checkers.contains(&checker));
        ignored.map(|(node, _)| *node).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_guarantee_is_checked_only_with_a_nonzero_count_and_a_finished_checker() {
        let mut evidence = Evidence::default();
        evidence.add(Checker::Durability, 1, "write(s)");
        evidence.add(Checker::Durability, 0, "batch(es)");
        evidence.add(Checker::Archive, 0, "file(s)");
        assert_eq!(evidence.describe(Checker::Durability).as_deref(), Ok("1 write"));
        assert_eq!(
            evidence.describe(Checker::Archive),
            Err(Unchecked::NothingToCheck)
        );
        assert_eq!(evidence.describe(Checker::Books), Err(Unchecked::NotRun));

        let mut later = evidence.clone();
        later.merge(&evidence);
        assert_eq!(later.describe(Checker::Durability).as_deref(), Ok("2 writes"));
        later.end_early(&[Checker::Durability]);
        later.leave_out(3, "its disk was damaged", &[Checker::Archive]);
        evidence.merge(&later);
        assert_eq!(evidence.describe(Checker::Durability), Err(Unchecked::EndedEarly));
        assert_eq!(evidence.left_out_of(Checker::Archive), [3]);
        assert!(evidence.left_out_of(Checker::Durability).is_empty());
    }
}
