//! Shows the events of a long operation. Progress is a bar on a terminal, and otherwise a line every 10 %.

use std::io::IsTerminal as _;

use causes::Command;
use formatting::thousands;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use parking_lot::Mutex;
use reporter::{Event, Reporter, Task};

use crate::{errln, text};

/// A reporter that prints. `write` gives each command in a message the form that the user can paste.
pub fn printer(write: fn(&Command) -> String) -> Reporter {
    let bars = Mutex::new(Bars::default());
    Reporter::new(move |event| match event {
        Event::Waiting(why) => text::note(&format!("Still waiting: {}", why.completed(write))),
        Event::WaitingForLeader => errln!(
            "Still waiting: the nodes that respond have no leader. Electing one needs a majority that runs and is connected."
        ),
        Event::Began(task) => bars.lock().begin(task),
        Event::Advanced { task, before, done } => bars.lock().advance(task, before, done),
        Event::Ended(task) => bars.lock().end(task),
        Event::Done(step) => text::say(&step.completed(write)),
        Event::Note(remark) => text::note(&remark.completed(write)),
    })
}

/// The tasks that have a bar.
#[derive(Default)]
struct Bars(Vec<(Task, ProgressBar)>);

impl Bars {
    fn begin(&mut self, task: Task) {
        if !std::io::stderr().is_terminal() {
            return;
        }

        let Task { unit, total } = task;
        let bar = ProgressBar::with_draw_target(Some(total), ProgressDrawTarget::stderr_with_hz(10));
        let template =
            format!("  {{bar:40}} {{human_pos}} of {{human_len}} {unit}, {{per_sec}}, {{eta}} left");
        // An invalid template only costs the styling.
        bar.set_style(
            ProgressStyle::with_template(&template).unwrap_or_else(|_| ProgressStyle::default_bar()),
        );
        self.0.push((task, bar));
    }

    fn advance(&self, task: Task, before: u64, done: u64) {
        if std::io::stderr().is_terminal() {
            if let Some((_, bar)) = self.0.iter().find(|(shown, _)| *shown == task) {
                bar.inc(done - before);
            }
        } else if let Some(tenths) = tenth_passed(before, done, task.total) {
            let done = thousands(i128::from(done));
            let total = thousands(i128::from(task.total));
            errln!("  {tenths}0 %: {done} of {total} {}", task.unit);
        }
    }

    fn end(&mut self, task: Task) {
        for (_, bar) in self.0.extract_if(.., |(shown, _)| *shown == task) {
            bar.finish_and_clear();
        }
    }
}

/// The last tenth of `total` that lies in `(before, after]`, if one does.
fn tenth_passed(before: u64, after: u64, total: u64) -> Option<u64> {
    let tenths = |done: u64| (done.min(total) * 10).checked_div(total).unwrap_or(10);
    (tenths(after) > tenths(before)).then(|| tenths(after))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_ten_percent_step_is_reported_once() {
        let said: Vec<u64> = (0..168)
            .filter_map(|step| tenth_passed(step, step + 1, 168))
            .collect();
        assert_eq!(said, [1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
        assert_eq!(tenth_passed(0, 1, 1), Some(10));
        assert_eq!(tenth_passed(1, 9, 100), None);
        assert_eq!(tenth_passed(0, 0, 0), None);
    }
}
