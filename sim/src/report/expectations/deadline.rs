//! Judges every expectation with `within`, by comparing one measured wait with its limit.

use crate::faults::moments::Moments;
use crate::outcome::Report;
use crate::report::availability::Wait;
use crate::report::verdict::Verdict;
use crate::report::waits::{self, Bounds, End, Measured};
use crate::scenario::RunSpec;
use crate::scenario::expect::Expect;

impl Expect {
    /// The wait that is compared with the limit, if there is one.
    pub(crate) fn wait(&self, case: &RunSpec, report: &Report) -> Option<Wait> {
        let measurement = self.measure(case, report).ok()?;
        Some(measurement.wait.figure())
    }

    pub(super) fn measure(&self, case: &RunSpec, report: &Report) -> Measured {
        let events = &report.timeline.events;
        let faults_end_ms = report.faults_end_ms();

        // Clients time their writes themselves. Only polls show the roles and blocks of real processes.
        let polled = match self.in_virtual_time() {
            Expect::Answers(node, _) => return waits::responses(events, *node, faults_end_ms),
            Expect::WritesResume(_) => return waits::writes(events, faults_end_ms),
            Expect::Leader(_) => waits::leader(events, case.duration_ms),
            Expect::CatchesUp(node, _) => waits::catch_up(case, &report.timeline, *node)?,
            Expect::CertificatesWithin(_) => waits::certificates(events, case.trade.as_ref(), faults_end_ms)?,
            Expect::FinalSealsWithin(_) => {
                waits::final_seals(events, &report.awaited_seals, case.trade.as_ref())?
            }
            _ => return Err("the expectation has no limit".to_owned()),
        };
        Ok(polled.polled_if(report.is_real()))
    }
}

/// A deadline is violated if the wait was certainly longer than its limit, and met if it certainly wasn't.
pub(super) fn judge(measured: Measured, limit_ms: u64, moments: &Moments) -> Verdict {
    let measurement = match measured {
        Ok(measurement) => measurement,
        Err(why) => return Verdict::NotChecked(why),
    };

    let wait = measurement.wait;
    let mut text = format!("{} {}", measurement.name, describe(wait, moments));
    if moments.has_day() {
        text += &format!("; the limit is {}", moments.length(limit_ms));
    }
    text += &format!("; {}", measurement.detail);

    match wait.end {
        End::Never => Verdict::missing(text),
        End::Unseen if wait.min_ms > limit_ms => Verdict::missing(text),
        End::Within(_) if wait.min_ms > limit_ms => Verdict::wrong(text),
        End::Within(max_ms) if max_ms <= limit_ms => match measurement.inconclusive {
            Some(why) => Verdict::NotChecked(format!("{why}; {text}")),
            None => Verdict::Met(text),
        },
        End::Within(_) => {
            Verdict::NotChecked(format!("the measurement is too coarse for this limit; {text}"))
        }
        End::Unseen => Verdict::NotChecked(format!("the end of a wait was not seen; {text}")),
    }
}

/// The predicate of a sentence about a wait.
fn describe(wait: Bounds, moments: &Moments) -> String {
    let min = moments.length(wait.min_ms);
    let from = moments.as_written(wait.from_ms);
    match wait.end {
        End::Within(max_ms) if max_ms == wait.min_ms => format!("was {min}, from {from}"),
        End::Within(max_ms) if wait.min_ms == 0 => {
            format!("was up to {}, from {from}", moments.length(max_ms))
        }
        End::Within(max_ms) => format!("was between {min} and {}, from {from}", moments.length(max_ms)),
        End::Unseen => format!("was at least {min}, from {from}"),
        End::Never => format!("lasted {min}, from {from} to the end of the run"),
    }
}

#[cfg(test)]
mod tests {

    use phrases::{Only, Says as _, phrase};

    use super::*;
    use crate::report::waits::Measurement;

    fn measurement(min_ms: u64, end: End) -> Measurement {
        Measurement {
            wait: Bounds {
                from_ms: 2_000,
                min_ms,
                end,
            },
            name: "the wait".to_owned(),
            detail: "3 writes".to_owned(),
            inconclusive: None,
        }
    }

    /// The marks for the limits 99, 100, 199 and 200 ms.
    fn marks(measurement: &Measurement) -> String {
        let verdict = |limit_ms| judge(Ok(measurement.clone()), limit_ms, &Moments::default());
        String::from_iter([99, 100, 199, 200].map(|limit_ms| verdict(limit_ms).mark()))
    }

    #[test]
    fn only_a_wait_that_certainly_kept_its_limit_gets_a_tick() {
        assert_eq!(marks(&measurement(100, End::Within(100))), "✗✓✓✓");
        assert_eq!(marks(&measurement(100, End::Within(200))), "✗??✓");
        assert_eq!(marks(&measurement(100, End::Unseen)), "✗???");
        assert_eq!(marks(&measurement(100, End::Never)), "✗✗✗✗");

        let inconclusive = Measurement {
            inconclusive: Some("no fault struck".to_owned()),
            ..measurement(100, End::Within(100))
        };
        assert_eq!(marks(&inconclusive), "✗???");
    }

    #[test]
    fn a_limit_below_the_polls_interval_gets_no_tick() {
        assert_eq!(marks(&measurement(0, End::Within(0)).polled_if(true)), "?✓✓✓");
        assert_eq!(marks(&measurement(103, End::Within(103)).polled_if(true)), "???✓");
        assert_eq!(marks(&measurement(205, End::Within(205)).polled_if(true)), "✗✗??");
    }

    #[test]
    fn every_verdict_gives_the_wait() {
        let text = |end, limit_ms| judge(Ok(measurement(100, end)), limit_ms, &Moments::default()).detail();
        for limit_ms in [99, 100] {
            assert_eq!(
                text(End::Within(100), limit_ms),
                Only(phrase!("the wait was 100ms, from 2s; 3 writes"))
            );
        }
        assert!(text(End::Unseen, 100).says(phrase!("was at least 100ms, from 2s")));
        assert!(text(End::Within(200), 100).says(phrase!("was between 100ms and 200ms")));
    }
}
