//! What faults cost the clients of a run, and the worst of many runs.

use std::collections::BTreeSet;

use checkers::wording::nodes;
use serde::{Deserialize, Serialize};

/// The names of the two kinds of [`Wait`].
const OUTAGE: &str = "longest time in which clients tried and no write was acknowledged";
const CERTIFICATE: &str = "longest wait for a certificate after a seal";

/// A time in which something was awaited.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Wait {
    /// Its length, in virtual milliseconds.
    pub(crate) ms: u64,
    pub(crate) from_ms: u64,
    /// Whether it was still going on when the measurement ended.
    pub(crate) ongoing: bool,
}

impl std::fmt::Display for Wait {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let [length, from] = [self.ms, self.from_ms].map(|ms| format!("{}.{:03} s", ms / 1_000, ms % 1_000));
        let until = if self.ongoing { " to the end" } else { "" };
        write!(f, "{length}, from {from}{until}")
    }
}

/// A message that nodes logged as a warning or an error.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Warning {
    pub(crate) message: String,
    pub(crate) count: u64,
}

/// A run's availability before its final checks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Availability {
    /// `None` if no client wrote.
    pub(crate) longest_outage: Option<Wait>,
    /// The nodes at which writes failed in that time. Few clients that all wait at one cut-off node make an outage too.
    pub(crate) outage_nodes: BTreeSet<u64>,
    /// `None` if nothing was sealed, or if this kind of run doesn't record blocks.
    pub(crate) longest_certificate_wait: Option<Wait>,
    pub(crate) elections: u64,
    pub(crate) commonest_warning: Option<Warning>,
}

impl Availability {
    /// One line for each figure that was measured.
    pub(crate) fn lines(&self) -> Vec<String> {
        let outage = self
            .longest_outage
            .map(|wait| match self.outage_nodes.is_empty() {
                true => format!("{OUTAGE}: {wait}"),
                false => format!("{OUTAGE}: {wait}; writes failed at {}", nodes(&self.outage_nodes)),
            });
        let certificate = self
            .longest_certificate_wait
            .map(|wait| format!("{CERTIFICATE}: {wait}"));
        let waits = outage.into_iter().chain(certificate);
        let warning = match &self.commonest_warning {
            Some(Warning { message, count }) => format!("the nodes' commonest warning, {count} ×: {message}"),
            None => "the nodes logged no warning".to_owned(),
        };
        let elections = format!("elections, including the first: {}", self.elections);
        waits
            .chain([elections, warning.replace(char::is_control, " ")])
            .collect()
    }
}

/// A wait, and the run that had it, such as `seed 7`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct WaitOfRun {
    run: String,
    #[serde(flatten)]
    wait: Wait,
}

/// The longest waits of many runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Worst {
    longest_outage: Option<WaitOfRun>,
    longest_certificate_wait: Option<WaitOfRun>,
}

impl Worst {
    /// Adds a run. The result doesn't depend on the order in which runs are added.
    pub(crate) fn add(&mut self, run: &str, availability: &Availability) {
        for (worst, wait) in [
            (&mut self.longest_outage, availability.longest_outage),
            (
                &mut self.longest_certificate_wait,
                availability.longest_certificate_wait,
            ),
        ] {
            let new = wait.map(|wait| WaitOfRun {
                run: run.to_owned(),
                wait,
            });
            let both = worst.take().into_iter().chain(new);
            *worst = both.max_by(|a, b| (a.wait.ms, &b.run).cmp(&(b.wait.ms, &a.run)));
        }
    }

    /// One line for each kind of wait that some run had.
    pub(crate) fn lines(&self) -> Vec<String> {
        let waits = [
            (OUTAGE, &self.longest_outage),
            (CERTIFICATE, &self.longest_certificate_wait),
        ];
        Vec::from_iter(waits.into_iter().filter_map(|(what, worst)| {
            let WaitOfRun { run, wait } = worst.as_ref()?;
            Some(format!("{what}: {wait}, in {run}"))
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_worst_run_is_the_same_in_any_order() {
        let mut runs = [("a", Some(5)), ("b", Some(9)), ("c", None), ("d", Some(9))];
        for _ in 0..runs.len() {
            runs.rotate_left(1);
            let mut worst = Worst::default();
            for (run, ms) in runs {
                let longest_outage = ms.map(|ms| Wait {
                    ms,
                    from_ms: 1_000,
                    ongoing: true,
                });
                worst.add(
                    run,
                    &Availability {
                        longest_outage,
                        ..Availability::default()
                    },
                );
            }
            assert_eq!(
                worst.lines(),
                [format!("{OUTAGE}: 0.009 s, from 1.000 s to the end, in b")]
            );
        }
    }
}
