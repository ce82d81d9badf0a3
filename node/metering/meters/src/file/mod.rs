//! Reads one file, whatever its format.

mod archive;
mod detect;
#[cfg(test)]
mod fast_path_tests;
pub(crate) mod records;

use std::io::Read;

use crate::base::decision::{Assumption, Key, Point, Reason};
use crate::base::error::Error;
use crate::base::limits;
use crate::counters::Pass;
use crate::formats::channels::Channels;
use crate::output::Value;
use crate::output::collector::Collector;
use crate::output::report::Report;
use crate::saved::Layout;
use detect::{File, open, read_table};

/// Not generic: every crate that reads would compile all formats again.
pub(crate) fn read(
    name: &str,
    input: &mut dyn Read,
    layout: &Layout,
    sink: &mut dyn FnMut(&Value),
) -> Result<Report, Error> {
    let mut report = Report::default();
    read_into(name, input, layout, sink, &mut report)?;
    if let Pass::First(forecast) = &layout.counters.pass {
        report.counter_ends.forecast = forecast.clone();
    }
    let is_denied = |one: &&Assumption| one.reason != Reason::Stated && layout.denied.contains(&one.what);
    let is_refused = |one: &&Assumption| one.reason == Reason::Guessed && !layout.allows_guesses();
    // What looks like a jump or a restart may be a glitch that began in another file.
    let can_wait = |one: &&Assumption| {
        matches!(
            (&layout.counters.pass, &one.point),
            (Pass::First(_), Point::Key(Key::MaxKw | Key::Restarts))
        )
    };
    let (waiting, due): (Vec<_>, Vec<_>) = report.assumed.iter().partition(can_wait);
    report.counter_ends.has_question = waiting.iter().any(|one| is_denied(one) || is_refused(one));
    if let Some(denied) = due.iter().copied().find(is_denied) {
        // No draft follows, since it would only repeat the question.
        let question = denied.denial();
        let flag = denied.advice.render(layout.syntax);
        return Err(if denied.advice.has_setting() {
            Error::Ask { question, flag }
        } else {
            Error::Unreadable(format!("{question}: use {flag}"))
        });
    }
    if let Some(guess) = due.into_iter().find(is_refused) {
        let finding = format!("it would be a guess that {}", guess.with_stake());
        return Err(Error::ask(guess.point.clone(), finding, guess.answers()));
    }
    Ok(report)
}

/// Allows guesses, and leaves in `report` what was decided before an error.
pub(crate) fn read_into(
    name: &str,
    input: &mut dyn Read,
    layout: &Layout,
    sink: &mut dyn FnMut(&Value),
    report: &mut Report,
) -> Result<(), Error> {
    report.series_period.clone_from(&layout.series_period);
    let result = read_format(name, input, layout, sink, report);

    if let Some(skipped) = report.summer_time.doubt().cloned() {
        skipped.explain(&mut report.problems, layout.syntax);
        report.decide(skipped.guess());
    }

    report.weigh_guesses(&layout.accepted);
    result
}

fn read_format(
    name: &str,
    input: &mut dyn Read,
    layout: &Layout,
    sink: &mut dyn FnMut(&Value),
    report: &mut Report,
) -> Result<(), Error> {
    let options = &layout.options;
    match open(input, options)? {
        File::Archive(archive) => archive::read(archive, name, layout, &mut |value| sink(&value), report)?,
        File::Table(rows) => read_table(rows, name, layout, sink, report)?,
        File::Standard(format, mut input) => {
            let mut channels = Channels::new(layout, Collector::new(sink), report);
            if !format.read(&mut input, name, &mut channels)? {
                return Err(Error::NoFeed);
            }
            channels.finish()?;
        }
    }
    if let Some((first, last)) = report.first.zip(report.last) {
        limits::check_span((last - first) * crate::base::energy::EPOCH_SECONDS)?;
    }
    Ok(())
}
