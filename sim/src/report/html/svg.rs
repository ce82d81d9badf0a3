//! Draws the timeline as SVG: time runs to the right, with one lane per node and program, faults above and
//! seals below.
//!
//! A lane has two rows: the node's state, and its requests with their results. Partitions are shaded, and a
//! node that is cut off from the majority is hatched. The final checks have a grey background. Each colour
//! has one meaning.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::ops::{Range, RangeInclusive};

use checkers::wording::counted;

use super::escaped;
use crate::faults::Fault;
use crate::faults::moments::Moments;
use crate::faults::timeline::program_report::ProgramReport;
use crate::faults::timeline::{Attempt, AttemptResult, Cut, EventKind, NodePhase, Role, Timeline, cuts};
use crate::outcome::Report;
use crate::report::agreement::AroundFault;
use crate::report::text::findings::{self, shortened};
use crate::report::text::label;
use crate::scenario::RunSpec;

/// The width of the left margin, which holds the lanes' names.
const LEFT_MARGIN: f64 = 76.0;
/// The width of the picture. A long run makes it wider.
const WIDTH: f64 = 1_440.0;
/// The minimum width of one second.
const MIN_SECOND_WIDTH: f64 = 12.0;
/// The number of rows for fault labels.
const LABEL_ROWS: usize = 7;
/// The height of a row of fault labels.
const ROW_HEIGHT: f64 = 15.0;
/// The height of a node's lane.
const LANE_HEIGHT: f64 = 54.0;
/// The space below a node's lane.
const LANE_GAP: f64 = 10.0;
/// The height of a program's lane, with the space below it.
const PROGRAM_HEIGHT: f64 = 40.0;
/// The height of the lane of seals.
const SEALS_HEIGHT: f64 = 56.0;
/// The width of the mark for a response.
const RESPONSE_WIDTH: f64 = 1.5;

/// Draws the timeline. The final checks get a picture of their own, which is folded away unless a guarantee
/// was violated in them. If `labels` are given for the time axis, there is a single picture that fits the
/// page however long the run is.
pub(super) fn draw(
    case: &RunSpec,
    run: &Report,
    faults: &[AroundFault],
    labels: Option<&[(u64, String)]>,
) -> String {
    let violations = run.violations.iter().map(|violation| violation.at_ms);
    let events = run.timeline.events.iter().map(|event| event.at_ms);
    let end_ms = events.chain(violations.clone()).max().unwrap_or(0).max(1_000);
    let picture = |window| picture(case, run, faults, labels, window, end_ms);
    if labels.is_some() || end_ms <= case.duration_ms {
        return picture(0..=end_ms);
    }
    let moments = Moments::of(&run.timeline.events);
    format!(
        "{}<details{}><summary>the final checks, from {} to {}</summary>\n{}</details>",
        picture(0..=case.duration_ms),
        if violations.max() > Some(case.duration_ms) {
            " open"
        } else {
            ""
        },
        moments.at(case.duration_ms),
        moments.at(end_ms),
        picture(case.duration_ms..=end_ms)
    )
}

/// Draws the part of a run within a window of virtual milliseconds.
fn picture(
    case: &RunSpec,
    report: &Report,
    faults: &[AroundFault],
    labels: Option<&[(u64, String)]>,
    window: RangeInclusive<u64>,
    end_ms: u64,
) -> String {
    let timeline = &report.timeline;
    let second_width = if labels.is_some() { 0.0 } else { MIN_SECOND_WIDTH };
    let width =
        (to_f64(window.end() - window.start()) / 1_000.0 * second_width).max(WIDTH - LEFT_MARGIN - 20.0);
    let quiet_ms = case.duration_ms.min(end_ms);
    let lanes_y = 34.0 + ROW_HEIGHT * to_f64(LABEL_ROWS as u64);
    let nodes = timeline.nodes(case.nodes);
    let programs_y = lanes_y + to_f64(nodes.len() as u64) * (LANE_HEIGHT + LANE_GAP);
    let seals_y = programs_y + to_f64(report.programs.len() as u64) * PROGRAM_HEIGHT;
    let mut canvas = Canvas {
        out: String::new(),
        moments: Moments::of(&timeline.events),
        window: window.clone(),
        width,
        quiet_ms,
        end_ms,
        lanes_y,
        seals_y,
        bottom: seals_y + SEALS_HEIGHT,
        row_ends: [f64::MIN; LABEL_ROWS],
        nodes: nodes.clone(),
    };
    let total_width = width + LEFT_MARGIN + 20.0;
    let height = canvas.bottom + 26.0;
    canvas.add(&format!(
        "<div class=\"picture\"><svg xmlns=\"http://www.w3.org/2000/svg\" style=\"width:100%;min-width:{:.0}px\" \
         viewBox=\"0 0 {total_width:.0} {height:.0}\" role=\"img\" aria-label=\"Timeline of the run\">",
        // At a smaller size the text would be unreadable.
        total_width * 0.7
    ));
    canvas.add(PATTERNS);
    canvas.final_checks(timeline);
    canvas.axis(labels);
    for &node in &nodes {
        canvas.lane(timeline, node);
    }
    canvas.cuts(timeline);
    for &node in &nodes {
        canvas.cut_off(timeline, node);
        canvas.requests(timeline, node);
    }
    for (position, program) in (0..).zip(&report.programs) {
        canvas.program(timeline, program, programs_y + to_f64(position) * PROGRAM_HEIGHT);
    }
    canvas.seals(timeline);
    canvas.uncertified(faults);
    canvas.faults(timeline);
    for violation in report
        .violations
        .iter()
        .filter(|violation| window.contains(&violation.at_ms))
    {
        let title = format!(
            "{} {} violated: {}",
            canvas.moments.at(violation.at_ms),
            violation.checker,
            violation.what
        );
        let x = canvas.x(violation.at_ms);
        let bottom = canvas.bottom;
        canvas.add(&format!(
            "<g><line x1=\"{x:.1}\" y1=\"14\" x2=\"{x:.1}\" y2=\"{bottom:.0}\" stroke=\"#c1121f\" stroke-width=\"2.5\"/>\
             <path d=\"M{x:.1} 4l6 10h-12z\" fill=\"#c1121f\"/>{}</g>",
            tooltip(&title)
        ));
    }
    canvas.add("</svg></div>");
    canvas.out
}

const PATTERNS: &str = "<defs><pattern id=\"paused\" width=\"6\" height=\"6\" patternTransform=\"rotate(45)\" \
    patternUnits=\"userSpaceOnUse\"><rect width=\"3\" height=\"6\" fill=\"#cc79a7\"/></pattern>\
    <pattern id=\"cut-off\" width=\"6\" height=\"6\" patternTransform=\"rotate(-45)\" patternUnits=\"userSpaceOnUse\">\
    <rect width=\"2\" height=\"6\" fill=\"#5b2c83\" fill-opacity=\"0.55\"/></pattern></defs>";

struct Canvas {
    out: String,
    moments: Moments,
    /// The width of the whole time axis, in pixels.
    width: f64,
    /// The virtual milliseconds that the picture shows.
    window: RangeInclusive<u64>,
    quiet_ms: u64,
    end_ms: u64,
    lanes_y: f64,
    seals_y: f64,
    bottom: f64,
    /// For each row of fault labels, the x coordinate up to which it is occupied.
    row_ends: [f64; LABEL_ROWS],
    /// The nodes that have a lane, from top to bottom.
    nodes: Vec<u64>,
}

#[expect(clippy::cast_precision_loss, reason = "only used for coordinates")]
pub(super) fn to_f64(n: u64) -> f64 {
    n as f64
}

pub(super) fn tooltip(text: &str) -> String {
    format!("<title>{}</title>", escaped(text))
}

impl Canvas {
    fn add(&mut self, text: &str) {
        self.out.push_str(text);
        self.out.push('\n');
    }

    /// Returns the position of a time, or the nearer edge if it is outside the picture.
    fn x(&self, ms: u64) -> f64 {
        let from_ms = *self.window.start();
        let until_ms = *self.window.end();
        LEFT_MARGIN + to_f64(ms.clamp(from_ms, until_ms) - from_ms) * self.scale()
    }

    /// Returns the pixels per millisecond.
    fn scale(&self) -> f64 {
        self.width / to_f64((self.window.end() - self.window.start()).max(1))
    }

    /// Whether a period reaches into the picture. One that only touches an edge from outside doesn't.
    fn shows(&self, from_ms: u64, to_ms: u64) -> bool {
        let is_inside = self.window.contains(&from_ms) && self.window.contains(&to_ms);
        is_inside || (from_ms < *self.window.end() && to_ms > *self.window.start())
    }

    fn lane_y(&self, node: u64) -> f64 {
        let index = self.nodes.iter().position(|lane| *lane == node).unwrap_or(0);
        self.lanes_y + to_f64(index as u64) * (LANE_HEIGHT + LANE_GAP)
    }

    fn bar(&mut self, from_ms: u64, to_ms: u64, y: f64, height: f64, fill: &str, title: &str) {
        if !self.shows(from_ms, to_ms) {
            return;
        }
        let x = self.x(from_ms);
        let width = (self.x(to_ms) - x).max(1.0);
        let title = if title.is_empty() {
            String::new()
        } else {
            tooltip(title)
        };
        self.add(&format!(
            "<rect x=\"{x:.1}\" y=\"{y:.1}\" width=\"{width:.1}\" height=\"{height:.1}\" fill=\"{fill}\">{title}</rect>"
        ));
    }

    /// Shades the final checks.
    fn final_checks(&mut self, timeline: &Timeline) {
        if self.quiet_ms >= *self.window.end() {
            return;
        }
        self.bar(self.quiet_ms, self.end_ms, 4.0, self.bottom - 4.0, "#f1f2f4", "");
        let mut heading = "final checks".to_owned();
        let mut later = timeline.events.iter().filter(|event| event.at_ms > self.quiet_ms);
        if later.any(|event| matches!(&event.what, EventKind::Step(step) if !step.is_ending())) {
            heading += ", with the simulator's own faults";
        }
        // Align the heading to the right, so that it stays in the picture however short the final checks are.
        self.add(&format!(
            "<text x=\"{:.1}\" y=\"17\" text-anchor=\"end\" font-weight=\"600\" fill=\"#59616b\">{heading}</text>",
            self.x(self.end_ms) - 6.0
        ));
    }

    /// Hatches a node's state while partitions keep it from a majority, whatever role it believes to have.
    fn cut_off(&mut self, timeline: &Timeline, node: u64) {
        let y = self.lane_y(node);
        let mut changes = timeline.of(node).filter_map(|event| match event.what {
            EventKind::CutOff(_) => Some(event.at_ms),
            _ => None,
        });
        // The changes alternate, and the first one cuts the node off.
        while let Some(since) = changes.next() {
            let until = changes.next().unwrap_or(self.end_ms);
            let title = format!(
                "n{node} is cut off from the majority, {} to {}",
                self.moments.at(since),
                self.moments.at(until)
            );
            self.bar(since, until, y, 22.0, "url(#cut-off)", &title);
            if self.x(until) - self.x(since) > 52.0 {
                let x = self.x(until) - 48.0;
                self.add(&format!(
                    "<g pointer-events=\"none\"><rect x=\"{x:.1}\" y=\"{:.1}\" width=\"44\" height=\"16\" rx=\"3\" fill=\"#5b2c83\"/>\
                     <text x=\"{:.1}\" y=\"{:.1}\" text-anchor=\"middle\" fill=\"#fff\">cut off</text></g>",
                    y + 3.0,
                    x + 22.0,
                    y + 15.0
                ));
            }
        }
    }

    fn axis(&mut self, labels: Option<&[(u64, String)]>) {
        let bottom = self.bottom;
        let mut steps = [1, 2, 5, 10, 30, 60].into_iter();
        let step = steps.find(|step| to_f64(*step) * self.scale() * 1_000.0 >= 44.0);
        let in_seconds = self.window.start().div_ceil(1_000)..=self.window.end() / 1_000;
        let in_seconds = in_seconds.filter(|at| at.is_multiple_of(step.unwrap_or(300)));
        let mut own_labels = self.moments.hours(&self.window);
        if !self.moments.has_day() {
            own_labels.extend(in_seconds.map(|at| (at * 1_000, format!("{at} s"))));
        } else if own_labels.len() < 2 {
            own_labels = in_seconds
                .map(|at| (at * 1_000, self.moments.at(at * 1_000)))
                .collect();
        }

        let mut next_free_x = 0.0;
        for (at_ms, label) in labels.unwrap_or(&own_labels) {
            let x = self.x(*at_ms);
            if x < next_free_x {
                continue;
            }
            // A label with its day is twice as wide as the time alone.
            next_free_x = x + (7.0 * to_f64(label.len() as u64)).max(40.0);
            self.add(&format!(
                "<line x1=\"{x:.1}\" y1=\"22\" x2=\"{x:.1}\" y2=\"{bottom:.0}\" stroke=\"#e3e6eb\"/>\
                 <text x=\"{x:.1}\" y=\"{:.0}\" text-anchor=\"middle\" fill=\"#59616b\">{label}</text>",
                bottom + 16.0
            ));
        }
        self.add("<text x=\"8\" y=\"46\" font-weight=\"600\">faults</text>");
    }

    /// Draws a node's lane: its state over time, and marks for exits, alarms and slow or failed syncs.
    fn lane(&mut self, timeline: &Timeline, node: u64) {
        let y = self.lane_y(node);
        self.add(&format!(
            "<text x=\"8\" y=\"{:.0}\" font-size=\"15\" font-weight=\"600\">n{node}</text>\
             <text x=\"8\" y=\"{:.0}\" fill=\"#59616b\">requests</text>",
            y + 16.0,
            y + 40.0
        ));
        self.bar(0, self.end_ms, y, 22.0, "#eef0f3", "");
        for (lasts, phase) in timeline.life(node, self.end_ms) {
            self.phase(lasts, &phase, y, node);
        }
        let mut marks = Vec::new();
        let mut pauses = Vec::new();
        for event in timeline.of(node) {
            let at = event.at_ms;
            match &event.what {
                EventKind::Stopped(why) => {
                    let title = format!("{} n{node} exited: {}", self.moments.at(at), shortened(why, 300));
                    marks.push((at, "#c1121f", title));
                }
                EventKind::Paused(until) => {
                    let title = format!(
                        "{} n{node} is paused until {}",
                        self.moments.at(at),
                        self.moments.at(*until)
                    );
                    pauses.push((at, *until, title));
                }
                EventKind::Sync { ms, failed } => {
                    let (colour, what) = if *failed {
                        ("#c1121f", "a sync fails".to_owned())
                    } else {
                        ("#7a4a12", format!("a sync takes {ms} ms"))
                    };
                    marks.push((at, colour, format!("{} n{node}: {what}", self.moments.at(at))));
                }
                EventKind::Alarm(why) => {
                    marks.push((
                        at,
                        "#c1121f",
                        format!("{} n{node} raises an alarm: {why}", self.moments.at(at)),
                    ));
                }
                _ => {}
            }
        }
        for (at, until, title) in pauses {
            self.bar(at, until, y, 22.0, "url(#paused)", &title);
        }
        marks.retain(|(at, ..)| self.window.contains(at));
        for (at, colour, title) in marks {
            let x = self.x(at);
            self.add(&format!(
                "<circle cx=\"{x:.1}\" cy=\"{:.1}\" r=\"3.2\" fill=\"{colour}\" stroke=\"#fff\">{}</circle>",
                y + 26.5,
                tooltip(&title)
            ));
        }
    }

    /// Draws one phase of a node.
    fn phase(&mut self, lasts: Range<u64>, phase: &NodePhase, y: f64, node: u64) {
        let (colour, what) = match phase {
            NodePhase::Off(_) if lasts.is_empty() => return,
            NodePhase::Off(_) => ("#3b424b", "is down"),
            NodePhase::Is(Role::Leads, _) => ("#0072b2", "leads"),
            NodePhase::Is(Role::Follows, _) => ("#bcd9ee", "follows"),
            NodePhase::Is(Role::Seeks, _) => ("#f6d58a", "has no known leader"),
        };
        let detail = match phase {
            NodePhase::Off(why) => shortened(why, 300),
            NodePhase::Is(_, term) => format!("term {term}"),
        };
        let since = self.moments.at(lasts.start);
        let until = self.moments.at(lasts.end);
        let title = format!("n{node} {what}, {since} to {until}: {detail}");
        self.bar(lasts.start, lasts.end, y, 22.0, colour, &title);
        let x = self.x(lasts.start);
        if matches!(phase, NodePhase::Is(Role::Leads, _)) && self.x(lasts.end) - x > 62.0 {
            self.add(&format!(
                "<text x=\"{:.1}\" y=\"{:.1}\" fill=\"#fff\" pointer-events=\"none\">leads, {detail}</text>",
                x + 5.0,
                y + 15.0
            ));
        }
    }

    /// Draws the requests sent to a node.
    fn requests(&mut self, timeline: &Timeline, node: u64) {
        let y = self.lane_y(node) + 32.0;
        for event in &timeline.events {
            if let EventKind::Attempt(attempt) = &event.what
                && attempt.node == node
            {
                self.request(attempt, event.at_ms, y);
            }
        }
    }

    /// Draws a program's lane: its name, its calls, and a mark where it ended.
    fn program(&mut self, timeline: &Timeline, program: &ProgramReport, y: f64) {
        self.add(&format!(
            "<text x=\"8\" y=\"{:.0}\" font-weight=\"600\">program {}</text>",
            y + 10.0,
            escaped(&shortened(&program.name, 80))
        ));
        self.bar(0, program.ended_ms, y + 15.0, 18.0, "#eef0f3", "");
        for event in &timeline.events {
            if let EventKind::ProgramCall(call) = &event.what
                && call.key == program.name
            {
                self.request(call, event.at_ms, y + 17.0);
            }
        }
        if !self.window.contains(&program.ended_ms) {
            return;
        }
        self.add(&format!(
            "<circle cx=\"{:.1}\" cy=\"{:.1}\" r=\"3.2\" fill=\"{}\">{}</circle>",
            self.x(program.ended_ms) + 5.0,
            y + 24.0,
            if program.exit_code == Some(0) {
                "#3b424b"
            } else {
                "#c1121f"
            },
            tooltip(&shortened(&program.to_string(), 300))
        ));
    }

    /// Draws a thin line while the client waited, and a mark where the wait ended. The colour and the row of
    /// the mark show the outcome.
    fn request(&mut self, attempt: &Attempt, ended_ms: u64, y: f64) {
        let Attempt {
            key,
            node,
            action,
            asked_ms,
            heard,
        } = attempt;
        if !self.shows(*asked_ms, ended_ms) {
            return;
        }
        let (colour, row, what) = match heard {
            AttemptResult::Done if attempt.is_write() => ("#009e73", 0.0, "acknowledged".to_owned()),
            AttemptResult::Done => ("#1b1f24", 5.0, "answered".to_owned()),
            AttemptResult::Refused(status, code) => ("#8a8f98", 5.0, format!("refused, {status} {code}")),
            AttemptResult::Unsure(status) => ("#d55e00", 10.0, format!("unknown, {status}")),
            AttemptResult::NoResponse => ("#d55e00", 10.0, "unknown, no response".to_owned()),
        };
        let title = format!(
            "{key} {action}, sent to n{node} at {}, {what} at {}",
            self.moments.at(*asked_ms),
            self.moments.at(ended_ms)
        );
        let sent_x = self.x(*asked_ms);
        let x = self.x(ended_ms);
        let y = y + row;
        let wait = if x - sent_x >= RESPONSE_WIDTH {
            format!(
                "<path d=\"M{sent_x:.1} {:.1}H{x:.1}\" stroke=\"#aab1bb\"/>",
                y + 2.5
            )
        } else {
            String::new()
        };
        let mark = if self.window.contains(&ended_ms) {
            format!(
                "<rect x=\"{x:.1}\" y=\"{y:.1}\" width=\"{RESPONSE_WIDTH}\" height=\"5\" fill=\"{colour}\"/>"
            )
        } else {
            String::new()
        };
        self.add(&format!("<g>{wait}{mark}{}</g>", tooltip(&title)));
    }

    /// Shades the lanes of the partitioned nodes from the start of each partition until it heals.
    fn cuts(&mut self, timeline: &Timeline) {
        for Cut { lasts, fault, leader } in cuts(&timeline.events) {
            let nodes = match (leader, &fault) {
                (Some(leader), _) => vec![leader],
                (_, Fault::Partition(partition)) if partition.affects_all_nodes() => self.nodes.clone(),
                _ => fault.nodes(),
            };
            let leader_suffix = leader.map_or(String::new(), |leader| format!(": n{leader}"));
            let since = lasts.start;
            let until = lasts.end.min(self.end_ms);
            if !self.shows(since, until) {
                continue;
            }
            let title = format!(
                "{fault}{leader_suffix}, {} to {}",
                self.moments.at(since),
                self.moments.at(until)
            );
            let x = self.x(since);
            let width = (self.x(until) - self.x(since)).max(1.0);
            for node in nodes {
                let y = self.lane_y(node) - 3.0;
                self.add(&format!(
                    "<rect x=\"{x:.1}\" y=\"{y:.1}\" width=\"{width:.1}\" height=\"{LANE_HEIGHT:.1}\" fill=\"#8e44ad\" \
                     fill-opacity=\"0.16\" stroke=\"#8e44ad\" stroke-opacity=\"0.55\">{}</rect>",
                    tooltip(&title)
                ));
            }
        }
    }

    /// Draws a tick for each seal that a client observed, taller for later versions, with a line for as long
    /// as it had no certificate.
    fn seals(&mut self, timeline: &Timeline) {
        let y = self.seals_y;
        self.add(&format!(
            "<text x=\"8\" y=\"{:.0}\" font-weight=\"600\">seals</text>",
            y + 44.0
        ));
        // By block index: the time at which any node first reported that block as certified.
        let mut certified: BTreeMap<u64, u64> = BTreeMap::new();
        for event in &timeline.events {
            if let EventKind::Certified(index, _) = event.what {
                certified.entry(index).or_insert(event.at_ms);
            }
        }
        for event in &timeline.events {
            let EventKind::Sealed {
                asset,
                epoch,
                version,
                block,
            } = &event.what
            else {
                continue;
            };
            let at = event.at_ms;
            let since = |block| certified.range(block..).map(|(_, ms)| *ms).min();
            let since = block.map(since);
            let certificate = match since {
                Some(Some(since)) if since <= at => "; certified by then".to_owned(),
                Some(Some(since)) => format!("; certified at {}", self.moments.at(since)),
                Some(None) => "; never seen certified".to_owned(),
                None => String::new(),
            };
            let title = format!(
                "{} {asset} of epoch {epoch} sealed, version {version}{certificate}",
                self.moments.at(at)
            );
            let x = self.x(at);
            let height = 10.0 + 8.0 * to_f64((*version).min(3));
            let foot = y + SEALS_HEIGHT - 4.0;
            if self.window.contains(&at) {
                self.add(&format!(
                "<rect x=\"{x:.1}\" y=\"{:.1}\" width=\"1.6\" height=\"{height:.1}\" fill=\"#56b4e9\">{}</rect>",
                foot - height,
                tooltip(&title)
            ));
            }
            if let Some(until) = since
                .map(|since| since.unwrap_or(self.end_ms))
                .filter(|until| *until > at)
            {
                self.bar(at, until, foot, 4.0, "#e69f00", &title);
            }
        }
    }

    /// Labels the faults during which seals stayed without a certificate, as far as there is room.
    fn uncertified(&mut self, faults: &[AroundFault]) {
        let mut next_free_x = 0.0;
        for fault in faults {
            let Some(waiting) = &fault.uncertified else {
                continue;
            };
            let text = counted(waiting.seals, "seal(s) without a certificate");
            let x = self.x(fault.from_ms);
            let width = 6.0 * to_f64(text.len() as u64);
            if x >= next_free_x && x + width <= self.x(fault.until_ms) {
                next_free_x = x + width;
                self.add(&format!(
                    "<text x=\"{:.1}\" y=\"{:.0}\">{text}{}</text>",
                    x + 5.0,
                    self.seals_y + 10.0,
                    tooltip(&findings::uncertified(fault, &self.moments).join(" "))
                ));
            }
        }
    }

    /// Draws a marker for each fault, and its label in the first row that is free at that position.
    fn faults(&mut self, timeline: &Timeline) {
        let mut previous = None;
        let quiet = self.quiet_ms;
        let lanes_y = self.lanes_y;
        for event in &timeline.events {
            let (text, title) = match &event.what {
                _ if !self.window.contains(&event.at_ms) => continue,
                // The steps that heal all faults at the end are represented by the start of the final checks.
                EventKind::Step(_) if event.at_ms == quiet => continue,
                EventKind::Step(step) if previous.as_ref() == Some(&(event.at_ms, step.clone())) => {
                    continue;
                }
                EventKind::Step(step) => {
                    previous = Some((event.at_ms, step.clone()));
                    let origin = if event.at_ms > quiet {
                        " (final checks)"
                    } else {
                        ""
                    };
                    (label(step), format!("{step}{origin}"))
                }
                _ => continue,
            };
            let x = self.x(event.at_ms);
            // A character is about six pixels wide.
            let width = 6.0 * to_f64(text.chars().count() as u64) + 10.0;
            // A step that ends a fault needs no label, because the picture shows its effect.
            let ends_fault = matches!(&event.what, EventKind::Step(step) if step.is_ending());
            let has_label = !ends_fault && x + width <= LEFT_MARGIN + self.width + 20.0;
            let row = (0..LABEL_ROWS)
                .find(|row| self.row_ends[*row] < x)
                .filter(|_| has_label);
            let title = tooltip(&format!("{} {title}", self.moments.at(event.at_ms)));
            let y = 36.0 + ROW_HEIGHT * to_f64(row.unwrap_or(LABEL_ROWS - 1) as u64);
            // The final checks' faults are hollow and pale, to keep them apart from the scenario's.
            let (dot, ink) = if event.at_ms > quiet {
                ("#fff", "#737b85")
            } else {
                ("#3b424b", "#1b1f24")
            };
            let mut drawn = format!(
                "<g><line x1=\"{x:.1}\" y1=\"{y:.1}\" x2=\"{x:.1}\" y2=\"{lanes_y:.1}\" stroke=\"#9aa1ab\"/>\
                 <circle cx=\"{x:.1}\" cy=\"{:.1}\" r=\"2.6\" fill=\"{dot}\" stroke=\"{ink}\"/>",
                y - 4.0
            );
            // If all rows are occupied, only the dot and its tooltip are drawn.
            if let Some(row) = row {
                self.row_ends[row] = x + width;
                let _ = write!(
                    drawn,
                    "<text x=\"{:.1}\" y=\"{y:.1}\" fill=\"{ink}\">{}</text>",
                    x + 5.0,
                    escaped(&text)
                );
            }
            self.add(&format!("{drawn}{title}</g>"));
        }
    }
}
