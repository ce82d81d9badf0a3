//! What faults cost the clients of a run, and the worst of many runs.

use std::collections::BTreeSet;

use checkers::wording::{counted, nodes};
use serde::{Deserialize, Serialize};

use crate::faults::moments::{Moments, seconds};
use crate::support::warnings::without_advice;

/// The names of the kinds of [`Wait`].
const OUTAGE: &str = "longest wait for the cluster to confirm any write";
const OWN_CLIENTS: &str = "longest wait of the run's own clients for the cluster to confirm any write";
const CERTIFICATE: &str = "longest wait for a certificate";
const FINAL_SEAL: &str = "longest wait for a final seal";

/// Replaces the wait of a trade's own clients, which is mostly the pause between their writes.
const NOT_MEASURED: &str = "the outage was not measured; `test_writes = true` does that";

fn outage_name(has_test_writes: bool) -> &'static str {
    if has_test_writes { OUTAGE } else { OWN_CLIENTS }
}

/// A time in which something was awaited.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Wait {
    /// Its length, in virtual milliseconds.
    pub(crate) ms: u64,
    pub(crate) from_ms: u64,
    /// Whether it was still going on when the measurement ended.
    pub(crate) ongoing: bool,
}

impl Wait {
    pub(crate) fn between(from_ms: u64, until_ms: u64, ongoing: bool) -> Self {
        let ms = until_ms - from_ms;
        Wait { ms, from_ms, ongoing }
    }

    pub(super) fn until_ms(self) -> u64 {
        self.from_ms + self.ms
    }

    fn describe(self, moments: &Moments) -> String {
        format!(
            "{}{}, {}",
            seconds(self.ms),
            moments.on_day_clock(self.ms),
            self.period(moments)
        )
    }

    fn period(self, moments: &Moments) -> String {
        let until = if self.ongoing { " to the end" } else { "" };
        format!("from {}{until}", moments.at(self.from_ms))
    }
}

/// A time in which one node confirmed none of its clients' writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WaitAtNode {
    pub(crate) node: u64,
    #[serde(flatten)]
    pub(crate) wait: Wait,
}

/// A message that nodes logged as a warning or an error.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Warning {
    pub(crate) message: String,
    pub(crate) count: u64,
}

/// A run's availability. A wait that began before the final checks counts in full.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Availability {
    /// `None` if no client wrote.
    pub(crate) longest_outage: Option<Wait>,
    /// Whether test writes measured that. Otherwise it depends on when the clients happened to write.
    #[serde(default)]
    pub(crate) test_writes: bool,
    /// Whether the clients are those of a trade.
    #[serde(default)]
    pub(crate) is_of_trade: bool,
    /// The nodes at which writes failed in that time.
    pub(crate) outage_nodes: BTreeSet<u64>,
    /// The longest wait at a node that was cut off or down while a majority existed elsewhere, which is no
    /// outage of the cluster.
    pub(crate) longest_cut_off_wait: Option<WaitAtNode>,
    /// `None` if nothing was sealed, or if this kind of run doesn't record blocks.
    pub(crate) longest_certificate_wait: Option<Wait>,
    /// `None` without a trade or a community, and if the run ended before it was known.
    pub(crate) longest_final_seal_wait: Option<Wait>,
    /// `None` if no leader was lost.
    pub(crate) longest_new_leader_wait: Option<Wait>,
    pub(crate) elections: u64,
    pub(crate) commonest_warning: Option<Warning>,
    /// Whether the nodes were real processes. Their warnings aren't collected, and polls measure the wait for
    /// their certificates.
    #[serde(skip)]
    pub(crate) is_real: bool,
}

impl Availability {
    /// One line for each figure that was measured.
    pub(crate) fn lines(&self, moments: &Moments) -> Vec<String> {
        let mut lines = Vec::new();
        let outage = outage_name(self.test_writes);
        match self.longest_outage.map(|wait| wait.describe(moments)) {
            _ if self.is_of_trade && !self.test_writes => lines.push(NOT_MEASURED.to_owned()),
            Some(wait) if self.outage_nodes.is_empty() => lines.push(format!("{outage}: {wait}")),
            Some(wait) => lines.push(format!(
                "{outage}: {wait}; writes failed at {}",
                nodes(&self.outage_nodes)
            )),
            None => {}
        }

        if let Some(WaitAtNode { node, wait }) = self.longest_cut_off_wait {
            lines.push(format!(
                "longest wait at a node that was cut off or down: {}, at n{node}",
                wait.describe(moments)
            ));
        }
        for (name, wait) in [
            (CERTIFICATE, self.longest_certificate_wait),
            (FINAL_SEAL, self.longest_final_seal_wait),
        ] {
            match wait {
                Some(wait) if self.is_real && !wait.ongoing => lines.push(format!(
                    "{name}: up to {} ms{}, {}",
                    wait.ms,
                    moments.on_day_clock(wait.ms),
                    wait.period(moments)
                )),
                Some(wait) => lines.push(format!("{name}: {}", wait.describe(moments))),
                None => {}
            }
        }

        lines.push(counted(self.elections, "election(s)"));
        if let Some(Warning { message, count }) = &self.commonest_warning {
            lines.push(format!(
                "most frequent warning in the nodes' logs: {} ({count} ×)",
                without_advice(message).replace(char::is_control, " ")
            ));
        }
        lines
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
    test_writes: bool,
    #[serde(skip)]
    is_of_trade: bool,
    longest_certificate_wait: Option<WaitOfRun>,
    longest_final_seal_wait: Option<WaitOfRun>,
}

impl Worst {
    /// Adds a run. The result doesn't depend on the order in which runs are added.
    pub(crate) fn add(&mut self, run: &str, availability: &Availability) {
        self.test_writes |= availability.test_writes;
        self.is_of_trade |= availability.is_of_trade;

        for (worst, wait) in [
            (&mut self.longest_outage, availability.longest_outage),
            (
                &mut self.longest_certificate_wait,
                availability.longest_certificate_wait,
            ),
            (
                &mut self.longest_final_seal_wait,
                availability.longest_final_seal_wait,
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
    pub(crate) fn lines(&self, moments: &Moments) -> Vec<String> {
        let mut lines = Vec::new();
        if self.is_of_trade && !self.test_writes {
            lines.push(NOT_MEASURED.to_owned());
        } else if let Some(WaitOfRun { run, wait }) = &self.longest_outage {
            lines.push(format!(
                "{}: {}, in {run}",
                outage_name(self.test_writes),
                wait.describe(moments)
            ));
        }

        for (name, worst) in [
            (CERTIFICATE, &self.longest_certificate_wait),
            (FINAL_SEAL, &self.longest_final_seal_wait),
        ] {
            if let Some(WaitOfRun { run, wait }) = worst {
                lines.push(format!("{name}: {}, in {run}", wait.describe(moments)));
            }
        }
        lines
    }
}

#[cfg(test)]
mod tests {
    use phrases::{Only, phrase};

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
                worst.lines(&crate::faults::moments::Moments::default()),
                [Only(phrase!(
                    "{OWN_CLIENTS}: 0.009 s, from 1.000 s to the end, in b",
                    OWN_CLIENTS
                ))]
            );
        }
    }
}
