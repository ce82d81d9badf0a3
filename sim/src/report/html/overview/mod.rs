//! The picture at the top of a run's page: what each node had sealed, who led, and how long writes took, over
//! one time axis.

mod canvas;
mod deception;
mod gap;
mod labels;
mod latency;
mod leaders;
mod sealed;
mod series;
mod strips;

use checkers::Checker;
use formatting::short_decimal;

use self::canvas::{Anchor, Canvas, GREY, LEFT, WIDTH, round_step, text_width};
use self::deception::Deception;
use self::gap::Gap;
use self::sealed::{Alarm, Findings};
use self::strips::Strips;
use super::failures::{Failure, When};
use super::named_faults::NamedFault;
use crate::faults::timeline::EventKind;
use crate::outcome::Report;
use crate::report::assessment::Assessment;
use crate::scenario::RunSpec;

/// Draws the picture as SVG. `axis` replaces the time axis's labels, which are seconds or a day's hours
/// otherwise.
pub(super) fn draw(
    case: &RunSpec,
    assessment: &Assessment,
    faults: &[NamedFault],
    failures: &[Failure],
    axis: Option<&[(u64, String)]>,
) -> String {
    let run = assessment.report;
    let timeline = &run.timeline;
    let left_out = assessment.guarantees.evidence.left_out_of(Checker::Agreement);
    let deception = Deception::of(case, run);

    // A deceived node isn't behind, whatever it lacks.
    let not_compared = Vec::from_iter(left_out.iter().chain(deception.deceived_ms.keys()).copied());
    let agreement = assessment.agreement.as_ref();
    let gap = agreement.and_then(|agreement| Gap::widest(&agreement.faults, &not_compared));

    let end_ms = end_ms(case, run, gap.as_ref(), failures);
    let strips = Strips::arrange(faults, failures, end_ms);

    let mut panels = Canvas::new(end_ms, strips.height());
    let mut shown = timeline.events.iter().take_while(|event| event.at_ms <= end_ms);
    if shown.any(|event| matches!(event.what, EventKind::NewestBlock { .. })) {
        let series = series::sample(&timeline.events, &run.deliveries, &left_out, &deception, end_ms);
        let findings = Findings {
            gap: gap.as_ref(),
            alarms: alarms(case, assessment),
            deception: &deception,
        };
        let is_energy = run.deliveries.last_change_ms().is_some();
        sealed::draw(&mut panels, &series, is_energy, &findings, &assessment.moments);
    }
    leaders::draw(&mut panels, timeline, &timeline.nodes(case.nodes));
    latency::draw(&mut panels, timeline);

    let mut background = Canvas::new(end_ms, panels.y);
    strips.draw(
        &mut background,
        gap.as_ref(),
        &assessment.moments,
        run.action_logs.is_none(),
    );
    let own_axis = if assessment.moments.has_day() {
        assessment.moments.hours(&(0..=end_ms))
    } else {
        in_seconds(end_ms)
    };
    label_axis(&mut background, axis.unwrap_or(&own_axis));

    format!(
        "<div class=\"overview\"><svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {WIDTH} {:.0}\" font-size=\"13\" \
         font-family=\"system-ui, sans-serif\" role=\"img\" aria-label=\"The nodes' results, the leaders and the writes over time\">\n{}{}</svg></div>",
        panels.y + 28.0,
        background.svg,
        panels.svg
    )
}

/// Each node's first alarm, in chronological order.
fn alarms(case: &RunSpec, assessment: &Assessment) -> Vec<Alarm> {
    let timeline = &assessment.report.timeline;
    let first = |node| {
        Some(Alarm {
            node,
            at_ms: timeline.first_alarm_ms(node)?,
            meaning: assessment.meaning_of_alarm(node),
        })
    };

    let mut alarms = Vec::from_iter(timeline.nodes(case.nodes).into_iter().filter_map(first));
    alarms.sort_by_key(|alarm| alarm.at_ms);
    alarms
}

/// The picture covers the scenario. It reaches into the final checks only to show a catch-up, a trade's last
/// correction, a violation or another failure.
fn end_ms(case: &RunSpec, run: &Report, gap: Option<&Gap>, failures: &[Failure]) -> u64 {
    let mut last_ms = run.violations.first().map(|violation| violation.at_ms);
    for failure in failures {
        if !matches!(failure.when, When::End(_)) {
            last_ms = last_ms.max(Some(failure.when.at_ms()));
        }
    }
    if let Some(gap) = gap.filter(|gap| gap.closed.is_some()) {
        last_ms = last_ms.max(Some(gap.fault.after_ms));
    }
    if case.trade.is_some() {
        last_ms = last_ms.max(run.deliveries.last_change_ms());
    }

    let with_margin_ms = last_ms.map_or(0, |ms| ms + ms / 20);
    case.duration_ms.max(with_margin_ms).min(run.end_ms()).max(1)
}

fn in_seconds(end_ms: u64) -> Vec<(u64, String)> {
    let step_ms = round_step(end_ms, 16);
    let times_ms = (0..=end_ms / step_ms).map(|step| step * step_ms);
    times_ms
        .map(|at_ms| (at_ms, format!("{} s", short_decimal(at_ms, 3, 0))))
        .collect()
}

fn label_axis(canvas: &mut Canvas, labels: &[(u64, String)]) {
    let mut next_free_x = LEFT;
    for (at_ms, label) in labels {
        let x = canvas.x(*at_ms);
        if x >= next_free_x && *at_ms <= canvas.end_ms {
            canvas.text(x, canvas.y + 20.0, Anchor::Middle, GREY, label);
            next_free_x = x + text_width(label) + 16.0;
        }
    }
}
