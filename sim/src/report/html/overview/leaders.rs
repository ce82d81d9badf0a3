//! The second panel: a row with each node's role.

use std::collections::BTreeSet;
use std::ops::Range;

use super::canvas::{Anchor, BLUE, Canvas, GREY, LEFT, PURPLE, RED, swatch, text_width};
use crate::faults::moments::Moments;
use crate::faults::timeline::{EventKind, NodePhase, Role, Timeline};

const ROW_HEIGHT: f64 = 20.0;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum State {
    Leader,
    Follower,
    NoLeader,
    Alarmed,
    CutOff,
    Paused,
    Down,
}

impl State {
    fn colour(self) -> &'static str {
        match self {
            State::Leader => BLUE,
            State::Follower => "#cfe3f2",
            State::NoLeader => "#f6d58a",
            State::Alarmed => RED,
            State::CutOff => PURPLE,
            State::Paused => "#cc79a7",
            State::Down => "#8a8f98",
        }
    }

    fn name(self) -> &'static str {
        match self {
            State::Leader => "leader",
            State::Follower => "follower",
            State::NoLeader => "knows no leader",
            State::Alarmed => "alarm",
            State::CutOff => "cut off",
            State::Paused => "paused",
            State::Down => "down",
        }
    }
}

struct Bar {
    lasts: Range<u64>,
    state: State,
    /// It is written into the bar if it fits.
    caption: String,
}

pub(super) fn draw(canvas: &mut Canvas, timeline: &Timeline, nodes: &[u64]) {
    let rows = Vec::from_iter(nodes.iter().map(|node| bars(timeline, *node, canvas.end_ms)));
    let states = BTreeSet::from_iter(rows.iter().flatten().map(|bar| bar.state));
    let legend = states
        .iter()
        .map(|state| (swatch(state.colour(), 10.0), state.name().to_owned()));
    canvas.heading("Who leads", &Vec::from_iter(legend));

    let moments = Moments::of(&timeline.events);
    for (node, row) in nodes.iter().zip(rows) {
        let y = canvas.y;
        canvas.text(LEFT - 8.0, y + 13.0, Anchor::End, GREY, &format!("n{node}"));
        for Bar {
            lasts,
            state,
            caption,
        } in row
        {
            let title = format!(
                "n{node}: {}, {} to {}",
                state.name(),
                moments.at(lasts.start),
                moments.at(lasts.end)
            );
            canvas.bar(&lasts, y, ROW_HEIGHT - 3.0, state.colour(), &title);

            let x = canvas.x(lasts.start) + 5.0;
            if !caption.is_empty() && x + text_width(&caption) <= canvas.x(lasts.end) {
                canvas.text(x, y + 13.0, Anchor::Start, "#fff", &caption);
            }
        }
        canvas.y += ROW_HEIGHT;
    }
}

/// A node's bars, which don't overlap.
fn bars(timeline: &Timeline, node: u64, end_ms: u64) -> Vec<Bar> {
    let life = timeline.life(node, end_ms);
    let mut pauses = Vec::new();
    let mut cut_off_changes = Vec::new();
    for event in timeline.of(node) {
        match event.what {
            EventKind::Paused(until_ms) => pauses.push(event.at_ms..until_ms),
            EventKind::CutOff(is_cut_off) => cut_off_changes.push((event.at_ms, is_cut_off)),
            _ => {}
        }
    }

    let periods = life.iter().map(|(lasts, _)| lasts).chain(&pauses);
    let mut edges = BTreeSet::from_iter(periods.flat_map(|lasts| [lasts.start, lasts.end]));
    edges.extend(cut_off_changes.iter().map(|(at_ms, _)| *at_ms));
    let alarm_ms = timeline.first_alarm_ms(node);
    edges.extend(alarm_ms);

    let mut bars = Vec::new();
    for (&from_ms, &until_ms) in edges.range(..end_ms).zip(edges.iter().skip(1)) {
        let Some((_, phase)) = life.iter().find(|(lasts, _)| lasts.contains(&from_ms)) else {
            continue;
        };
        let is_paused = pauses.iter().any(|lasts| lasts.contains(&from_ms));
        let is_cut_off = matches!(
            cut_off_changes.iter().rfind(|(at_ms, _)| *at_ms <= from_ms),
            Some((_, true))
        );
        let (state, caption) = match phase {
            // The node has yet to start.
            NodePhase::Off(_) if from_ms == 0 => continue,
            NodePhase::Off(_) => (State::Down, String::new()),
            _ if is_paused => (State::Paused, String::new()),
            NodePhase::Is(Role::Leads, _) if is_cut_off => (
                State::CutOff,
                "cut off, but still believes that it leads".to_owned(),
            ),
            _ if is_cut_off => (State::CutOff, String::new()),
            NodePhase::Is(Role::Leads, term) => (State::Leader, format!("leads, term {term}")),
            NodePhase::Is(Role::Follows, _) if alarm_ms.is_some_and(|at_ms| at_ms <= from_ms) => {
                (State::Alarmed, "follows, but has stopped signing".to_owned())
            }
            NodePhase::Is(Role::Follows, _) => (State::Follower, String::new()),
            NodePhase::Is(Role::Seeks, _) => (State::NoLeader, String::new()),
        };
        bars.push(Bar {
            lasts: from_ms..until_ms,
            state,
            caption,
        });
    }
    bars
}
