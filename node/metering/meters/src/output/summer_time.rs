//! Notices a file that keeps standard time all year, but is read in a zone with summer time.
//!
//! Such a file has a value in the hour that the clocks skip. So do some portals' files, which fill that hour
//! with zeros, but they also repeat an hour in autumn.

use crate::base::advice::{Advice, Syntax};
use crate::base::decision::{Assumption, Key};
use crate::base::error::Problem;
use crate::base::zone;

/// What a file's rows do when the clocks change.
#[derive(Clone, Debug, Default)]
pub(crate) struct SummerTime {
    pub(crate) first_skipped: Option<SkippedHour>,
    pub(crate) repeats_hour: bool,
}

/// A value in the hour that the clocks skip.
#[derive(Clone, Debug)]
pub(crate) struct SkippedHour {
    pub(crate) line: u64,
    pub(crate) zone: String,
    /// The seconds that the zone's standard time is ahead of UTC.
    pub(crate) standard_offset: i64,
}

impl SummerTime {
    /// The value that suggests a file without summer time, unless its autumn refutes that.
    pub(crate) fn doubt(&self) -> Option<&SkippedHour> {
        if self.repeats_hour {
            return None;
        }
        self.first_skipped.as_ref()
    }
}

impl SkippedHour {
    /// Only the user can tell, because a portal's file for March alone looks the same.
    pub(crate) fn guess(&self) -> Assumption {
        let what = format!(
            "the file follows the summer time of {}, although it has a value in the hour that the clocks skip",
            self.zone
        );
        let advice = Advice::set(Key::Zone, zone::of_offset(self.standard_offset))
            .remark(" for every file without summer time");

        Assumption::to_confirm(what, advice)
    }

    /// Adds the remedy to the first invalid row from here on. If times name ends, that is the later row with
    /// which this one collides.
    pub(crate) fn explain(&self, problems: &mut [Problem], syntax: Syntax) {
        let Some(problem) = problems.iter_mut().find(|problem| problem.line >= self.line) else {
            return;
        };

        let advice = match syntax {
            Syntax::Flags => self.guess().option,
            Syntax::Layout => self.guess().option_in_layout(),
        };
        problem.reason += &format!(
            ". The file seems to have no summer time. If it keeps the standard time of {} all year, use {advice}, so that they stay on one clock. If it was written in another zone, such as UTC, state that",
            self.zone
        );
    }
}
