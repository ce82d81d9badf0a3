//! Draws the timeline as SVG: time runs to the right, with one lane per node, faults above and seals below.
//!
//! A lane has three rows: the node's state, its requests and their results, and certification progress. Partitions are shaded.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::ops::Range;

use super::{escaped, seconds};
use crate::case::Case;
use crate::case::report::Report;
use crate::faults::Fault;
use crate::faults::timeline::{Attempt, AttemptResult, Cut, EventKind, NodePhase, Role, Timeline, cuts};
use crate::tools::text_report::{label, shortened};

/// Room for the lanes' names.
const LEFT: f64 = 76.0;
/// Width of the picture, unless the run is long.
const WIDTH: f64 = 1_440.0;
/// A second is at least so wide.
const SECOND: f64 = 12.0;
/// The part of the picture that a scenario has at least, however long its final checks take.
const SCENARIO: f64 = 0.6;
/// Rows of labels for faults.
const ROWS: usize = 7;
/// Height of such a row.
const ROW: f64 = 15.0;
/// Height of a lane, and the space below it.
const LANE: f64 = 58.0;
const GAP: f64 = 10.0;
/// Height of the lane of seals.
const SEALS: f64 = 44.0;

/// Draws it. With `labels` for the time axis, it has one scale and fits the page however long the run is.
pub(super) fn draw(case: &Case, report: &Report, labels: Option<&[(u64, String)]>) -> String {
    let timeline = &report.timeline;
    let last = timeline
        .events
        .iter()
        .map(|event| event.at_ms)
        .chain(report.violations.iter().map(|v| v.at_ms));
    let end_ms = last.max().unwrap_or(0).max(1_000);
    let (second, least) = if labels.is_some() {
        (0.0, 0.0)
    } else {
        (SECOND, SCENARIO)
    };
    let width = (number(end_ms) / 1_000.0 * second).max(WIDTH - LEFT - 20.0);
    let quiet_ms = case.duration_ms.min(end_ms);
    let scenario = width * (number(quiet_ms) / number(end_ms)).max(least);
    let lanes_at = 34.0 + ROW * number(ROWS as u64);
    let nodes = timeline.nodes(case.nodes);
    let seals_at = lanes_at + number(nodes.len() as u64) * (LANE + GAP);
    let mut picture = Canvas {
        out: String::new(),
        scenario: if quiet_ms < end_ms { scenario } else { width },
        width,
        quiet_ms,
        end_ms,
        lanes_at,
        seals_at,
        bottom: seals_at + SEALS,
        rows: [f64::MIN; ROWS],
        nodes: nodes.clone(),
    };
    let (all_width, height) = (width + LEFT + 20.0, picture.bottom + 26.0);
    picture.add(&format!(
        "<div class=\"picture\"><svg xmlns=\"http://www.w3.org/2000/svg\" style=\"width:100%;min-width:{:.0}px\" \
         viewBox=\"0 0 {all_width:.0} {height:.0}\" role=\"img\" aria-label=\"Timeline of the run\">",
        // Smaller, its words could not be read.
        all_width * 0.7
    ));
    picture.add(PATTERNS);
    picture.axis(labels);
    for &node in &nodes {
        picture.lane(timeline, node);
    }
    picture.cuts(timeline);
    for &node in &nodes {
        picture.requests(timeline, node);
    }
    picture.seals(timeline);
    picture.faults(timeline);
    for violation in &report.violations {
        let title = format!(
            "{} {} violated: {}",
            seconds(violation.at_ms),
            violation.checker,
            violation.what
        );
        let (x, bottom) = (picture.x(violation.at_ms), picture.bottom);
        picture.add(&format!(
            "<g><line x1=\"{x:.1}\" y1=\"14\" x2=\"{x:.1}\" y2=\"{bottom:.0}\" stroke=\"#c1121f\" stroke-width=\"2.5\"/>\
             <path d=\"M{x:.1} 4l6 10h-12z\" fill=\"#c1121f\"/>{}</g>",
            titled(&title)
        ));
    }
    picture.add("</svg></div>");
    picture.out
}

const PATTERNS: &str = "<defs><pattern id=\"paused\" width=\"6\" height=\"6\" patternTransform=\"rotate(45)\" \
    patternUnits=\"userSpaceOnUse\"><rect width=\"3\" height=\"6\" fill=\"#cc79a7\"/></pattern></defs>";

struct Canvas {
    out: String,
    /// Pixels from the beginning to the end, and to where the faults are over and the final checks begin.
    width: f64,
    scenario: f64,
    quiet_ms: u64,
    end_ms: u64,
    lanes_at: f64,
    seals_at: f64,
    bottom: f64,
    /// How far each row of labels is taken.
    rows: [f64; ROWS],
    /// Who has a lane, from above.
    nodes: Vec<u64>,
}

#[expect(clippy::cast_precision_loss, reason = "a place in a picture")]
fn number(n: u64) -> f64 {
    n as f64
}

fn titled(text: &str) -> String {
    format!("<title>{}</title>", escaped(text))
}

impl Canvas {
    fn add(&mut self, text: &str) {
        self.out.push_str(text);
        self.out.push('\n');
    }

    fn x(&self, ms: u64) -> f64 {
        let checks_ms = ms.min(self.end_ms).saturating_sub(self.quiet_ms);
        LEFT + number(ms.min(self.quiet_ms)) * self.scale() + number(checks_ms) * self.scale_of_checks()
    }

    /// Pixels a millisecond, while faults strike.
    fn scale(&self) -> f64 {
        self.scenario / number(self.quiet_ms)
    }

    /// The same for the final checks.
    fn scale_of_checks(&self) -> f64 {
        (self.width - self.scenario) / number((self.end_ms - self.quiet_ms).max(1))
    }

    fn lane_y(&self, node: u64) -> f64 {
        let place = self.nodes.iter().position(|lane| *lane == node).unwrap_or(0);
        self.lanes_at + number(place as u64) * (LANE + GAP)
    }

    fn bar(&mut self, from_ms: u64, to_ms: u64, y: f64, height: f64, fill: &str, title: &str) {
        let x = self.x(from_ms);
        let width = (self.x(to_ms) - x).max(1.0);
        let title = if title.is_empty() {
            String::new()
        } else {
            titled(title)
        };
        self.add(&format!(
            "<rect x=\"{x:.1}\" y=\"{y:.1}\" width=\"{width:.1}\" height=\"{height:.1}\" fill=\"{fill}\">{title}</rect>"
        ));
    }

    fn axis(&mut self, labels: Option<&[(u64, String)]>) {
        let (quiet, bottom) = (self.quiet_ms / 1_000, self.bottom);
        let step = |scale: f64| {
            let mut steps = [1, 2, 5, 10, 30, 60].into_iter();
            steps
                .find(|step| number(*step) * scale * 1_000.0 >= 44.0)
                .unwrap_or(300)
        };
        let (fine, coarse) = (step(self.scale()), step(self.scale_of_checks()));
        let marked = |at: &u64| at.is_multiple_of(if *at <= quiet { fine } else { coarse });
        let in_seconds = (0..=self.end_ms / 1_000).filter(marked);
        let in_seconds: Vec<_> = in_seconds.map(|at| (at * 1_000, format!("{at} s"))).collect();
        let mut taken = 0.0;
        for (at_ms, label) in labels.unwrap_or(&in_seconds) {
            let x = self.x(*at_ms);
            if labels.is_some() && x < taken {
                continue;
            }
            taken = x + 40.0;
            self.add(&format!(
                "<line x1=\"{x:.1}\" y1=\"22\" x2=\"{x:.1}\" y2=\"{bottom:.0}\" stroke=\"#e3e6eb\"/>\
                 <text x=\"{x:.1}\" y=\"{:.0}\" text-anchor=\"middle\" fill=\"#59616b\">{label}</text>",
                bottom + 16.0
            ));
        }
        self.add("<text x=\"8\" y=\"46\" font-weight=\"600\">faults</text>");
    }

    /// What a node is, over time, and its disk's trouble.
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
        let mut chain: Option<(u64, bool, String)> = None;
        let mut marks = Vec::new();
        let mut pauses = Vec::new();
        for event in timeline.of(node) {
            let at = event.at_ms;
            match &event.what {
                EventKind::Down => self.chain(chain.take(), at, y),
                EventKind::Stopped(why) => {
                    self.chain(chain.take(), at, y);
                    let title = format!("{} n{node} exited: {}", seconds(at), shortened(why, 300));
                    marks.push((at, "#c1121f", title));
                }
                EventKind::Certified(index, head) => {
                    self.chain(chain.take(), at, y);
                    chain = Some((at, index == head, format!("block {index} of {head} certified")));
                }
                EventKind::Paused(until) => {
                    let title = format!("{} n{node} is paused until {}", seconds(at), seconds(*until));
                    pauses.push((at, *until, title));
                }
                EventKind::Sync { ms, failed } => {
                    let (colour, what) = match failed {
                        true => ("#c1121f", "a sync fails".to_owned()),
                        false => ("#e69f00", format!("a sync takes {ms} ms")),
                    };
                    marks.push((at, colour, format!("{} n{node}: {what}", seconds(at))));
                }
                EventKind::Alarm(why) => {
                    marks.push((
                        at,
                        "#c1121f",
                        format!("{} n{node} raises an alarm: {why}", seconds(at)),
                    ));
                }
                _ => {}
            }
        }
        self.chain(chain, self.end_ms, y);
        for (at, until, title) in pauses {
            self.bar(at, until, y, 22.0, "url(#paused)", &title);
        }
        for (at, colour, title) in marks {
            let x = self.x(at);
            self.add(&format!(
                "<circle cx=\"{x:.1}\" cy=\"{:.1}\" r=\"3.2\" fill=\"{colour}\" stroke=\"#fff\">{}</circle>",
                y + 26.5,
                titled(&title)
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
        let more = match phase {
            NodePhase::Off(why) => shortened(why, 300),
            NodePhase::Is(_, term) => format!("term {term}"),
        };
        let (since, until) = (seconds(lasts.start), seconds(lasts.end));
        let title = format!("n{node} {what}, {since} to {until}: {more}");
        self.bar(lasts.start, lasts.end, y, 22.0, colour, &title);
        let x = self.x(lasts.start);
        if matches!(phase, NodePhase::Is(Role::Leads, _)) && self.x(lasts.end) - x > 62.0 {
            self.add(&format!(
                "<text x=\"{:.1}\" y=\"{:.1}\" fill=\"#fff\" pointer-events=\"none\">leads, {more}</text>",
                x + 5.0,
                y + 15.0
            ));
        }
    }

    fn chain(&mut self, chain: Option<(u64, bool, String)>, until: u64, y: f64) {
        if let Some((since, whole, title)) = chain {
            let colour = if whole { "#009e73" } else { "#e69f00" };
            self.bar(since, until, y + LANE - 6.0, 4.0, colour, &title);
        }
    }

    /// What was asked of a node: a line as long as the client waited, in the colour of how it ended.
    fn requests(&mut self, timeline: &Timeline, node: u64) {
        let y = self.lane_y(node) + 32.0;
        for event in &timeline.events {
            let EventKind::Attempt(attempt) = &event.what else {
                continue;
            };
            if attempt.node != node {
                continue;
            }
            let Attempt {
                key,
                action,
                asked_ms,
                heard,
                ..
            } = attempt;
            let (colour, row, what) = match heard {
                AttemptResult::Done => ("#009e73", 0.0, "done".to_owned()),
                AttemptResult::Refused(status, code) => ("#8a8f98", 5.0, format!("refused, {status} {code}")),
                AttemptResult::Unsure(status) => ("#d55e00", 10.0, format!("unknown, {status}")),
                AttemptResult::NoResponse => ("#d55e00", 10.0, "unknown, no response".to_owned()),
            };
            let title = format!(
                "{key} {action}, sent at {}, {what} at {}",
                seconds(*asked_ms),
                seconds(event.at_ms)
            );
            self.bar(*asked_ms, event.at_ms, y + row, 4.0, colour, &title);
        }
    }

    /// Cuts lie over those they cut off, from the cut to the heal.
    fn cuts(&mut self, timeline: &Timeline) {
        for Cut { lasts, fault, leader } in cuts(&timeline.events) {
            let nodes = match (leader, &fault) {
                (Some(leader), _) => vec![leader],
                (_, Fault::Ring | Fault::Bridge(_) | Fault::Shatter) => self.nodes.clone(),
                _ => fault.nodes(),
            };
            let aimed = leader.map_or(String::new(), |leader| format!(": n{leader}"));
            let (since, until) = (lasts.start, lasts.end.min(self.end_ms));
            let title = format!("{fault}{aimed}, {} to {}", seconds(since), seconds(until));
            let (x, width) = (self.x(since), (self.x(until) - self.x(since)).max(1.0));
            for node in nodes {
                let y = self.lane_y(node) - 3.0;
                self.add(&format!(
                    "<rect x=\"{x:.1}\" y=\"{y:.1}\" width=\"{width:.1}\" height=\"{LANE:.1}\" fill=\"#8e44ad\" \
                     fill-opacity=\"0.16\" stroke=\"#8e44ad\" stroke-opacity=\"0.55\">{}</rect>",
                    titled(&title)
                ));
            }
        }
    }

    /// Seals that clients heard of: one tick each, higher for later versions, with a line from there to its certificate.
    fn seals(&mut self, timeline: &Timeline) {
        let y = self.seals_at;
        self.add(&format!(
            "<text x=\"8\" y=\"{:.0}\" font-weight=\"600\">seals</text>",
            y + 20.0
        ));
        // When any node first showed a block this far certified.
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
                Some(Some(since)) => format!("; certified at {}", seconds(since)),
                Some(None) => "; never seen certified".to_owned(),
                None => String::new(),
            };
            let title = format!(
                "{} {asset} of epoch {epoch} sealed, version {version}{certificate}",
                seconds(at)
            );
            let (x, height) = (self.x(at), 10.0 + 8.0 * number((*version).min(3)));
            let foot = y + SEALS - 4.0;
            self.add(&format!(
                "<rect x=\"{x:.1}\" y=\"{:.1}\" width=\"1.6\" height=\"{height:.1}\" fill=\"#56b4e9\">{}</rect>",
                foot - height,
                titled(&title)
            ));
            match since {
                Some(Some(since)) => self.bar(at, since.max(at), foot, 3.0, "#009e73", &title),
                Some(None) => self.bar(at, self.end_ms, foot, 3.0, "#e69f00", &title),
                None => {}
            }
        }
    }

    /// Faults by name, each in a row that is free there.
    fn faults(&mut self, timeline: &Timeline) {
        let (mut before, quiet) = (None, self.quiet_ms);
        let lanes_at = self.lanes_at;
        for event in &timeline.events {
            let (text, title) = match &event.what {
                // What makes everything well at the end is told once.
                EventKind::Fault(_) if event.at_ms == quiet => continue,
                EventKind::Quiet => (
                    "final checks".to_owned(),
                    "planned faults end; the final checks may still stop a node or cut power".to_owned(),
                ),
                EventKind::Fault(fault) if before.as_ref() == Some(&(event.at_ms, fault.clone())) => continue,
                EventKind::Fault(fault) => {
                    before = Some((event.at_ms, fault.clone()));
                    (label(fault), fault.to_string())
                }
                _ => continue,
            };
            let x = self.x(event.at_ms);
            // About six pixels a letter.
            let width = 6.0 * number(text.chars().count() as u64) + 10.0;
            // What undoes something needs no label: the picture shows it.
            let undoes = matches!(&event.what, EventKind::Fault(fault) if undoes(fault));
            let has_label = !undoes && x + width <= LEFT + self.width + 20.0;
            let row = (0..ROWS).find(|row| self.rows[*row] < x).filter(|_| has_label);
            let title = titled(&format!("{} {title}", seconds(event.at_ms)));
            let y = 36.0 + ROW * number(row.unwrap_or(ROWS - 1) as u64);
            let mut drawn = format!(
                "<g><line x1=\"{x:.1}\" y1=\"{y:.1}\" x2=\"{x:.1}\" y2=\"{lanes_at:.1}\" stroke=\"#9aa1ab\"/>\
                 <circle cx=\"{x:.1}\" cy=\"{:.1}\" r=\"2.6\" fill=\"#3b424b\"/>",
                y - 4.0
            );
            // Where all rows are taken, the dot and its title must do.
            if let Some(row) = row {
                self.rows[row] = x + width;
                let _ = write!(
                    drawn,
                    "<text x=\"{:.1}\" y=\"{y:.1}\" fill=\"#1b1f24\">{}</text>",
                    x + 5.0,
                    escaped(&text)
                );
            }
            self.add(&format!("{drawn}{title}</g>"));
        }
    }
}

/// Whether a fault only ends another.
fn undoes(fault: &Fault) -> bool {
    matches!(
        fault,
        Fault::Heal
            | Fault::Ends(_)
            | Fault::Start(_)
            | Fault::SlowDisk(_, false)
            | Fault::FullDisk(_, false)
            | Fault::SlowNode(_, false)
            | Fault::NewerBuild(_, false)
            | Fault::Link(.., crate::faults::LinkKind::Good)
    )
}
