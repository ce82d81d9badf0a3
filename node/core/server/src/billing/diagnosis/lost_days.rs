//! Decides whether the days around the period matter, if their archive file is lost.

use super::case::Case;
use super::found::{Finding, Found};
use super::survey::{Check, Survey};

/// The lost files that could have shown a flaw.
pub(super) fn of(case: &Case<'_>, survey: &Survey) -> Vec<Found> {
    let mut found = Vec::new();
    for (file, epochs) in survey.observations.lost() {
        // Any earlier day may have a register that the period lacks.
        let is_before = epochs.span().start < case.period.start;
        if is_before || depends_on_later_days(case, survey) {
            found.push(Found::own(None, Finding::LostDays(file.clone())));
        }
    }
    found
}

/// Later days tell nights from gaps, show how far an estimate was spread, and help to judge a PPA that has
/// never delivered or whose cap may have room.
fn depends_on_later_days(case: &Case<'_>, survey: &Survey) -> bool {
    let has_open_question = |Check { meter, .. }: &Check| {
        let Some(history) = survey.observations.history(meter.number) else {
            return true;
        };

        let needed = meter.epochs.within(case.ended());
        let mut feed_ins = history.labels.values().filter(|series| series.feeds_in);
        let may_have_nights = feed_ins.any(|series| !needed.without(&series.epochs).is_empty());
        may_have_nights || !history.estimated.intersection(&needed).is_empty()
    };

    survey.checks.iter().any(has_open_question)
        || case
            .active_ppas
            .iter()
            .any(|ppa| ppa.may_be_mistaken(&case.period))
        || survey.observations.watches_caps()
}
