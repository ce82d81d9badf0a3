//! How a library tells its caller what happens during a long operation. Results are returned instead.
//!
//! A [`Reporter`] is a callback, so that a program can show an [`Event`] while the library is still waiting.
//!
//! This crate is internal to GridSeal, and its interface may change in any release.

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, mpsc};

use causes::Message;

/// What happens while an operation runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// The operation is still waiting, for this reason.
    Waiting(Message),
    /// The nodes that respond have no leader, so they hold the request.
    WaitingForLeader,
    /// A task has begun.
    Began(Task),
    /// More of a task is done.
    Advanced {
        /// The task.
        task: Task,
        /// How much was done before.
        before: u64,
        /// How much is done now.
        done: u64,
    },
    /// A task is over.
    Ended(Task),
    /// A step has taken effect. The user must learn of it even if a later step fails.
    Done(Message),
    /// A remark or a warning, which stops nothing.
    Note(Message),
}

/// Work of a known size.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Task {
    /// What is counted, as a plural noun such as "settlements".
    pub unit: &'static str,
    /// How many there are.
    pub total: u64,
}

/// Receives [`Event`]s. Its clones share the callback.
#[derive(Clone)]
pub struct Reporter(Arc<dyn Fn(Event) + Send + Sync>);

impl Reporter {
    /// A reporter that passes each event to this function.
    pub fn new(receive: impl Fn(Event) + Send + Sync + 'static) -> Reporter {
        Reporter(Arc::new(receive))
    }

    /// A reporter that drops all events.
    pub fn silent() -> Reporter {
        Reporter::new(drop)
    }

    /// A reporter, and the channel that collects its events.
    pub fn collecting() -> (Reporter, mpsc::Receiver<Event>) {
        let (sender, receiver) = mpsc::channel();
        (Reporter::new(move |event| drop(sender.send(event))), receiver)
    }

    /// Passes on an event.
    pub fn report(&self, event: Event) {
        (self.0)(event);
    }

    /// Reports [`Event::Done`].
    pub fn done(&self, step: impl Into<Message>) {
        self.report(Event::Done(step.into()));
    }

    /// Reports [`Event::Note`].
    pub fn note(&self, remark: impl Into<Message>) {
        self.report(Event::Note(remark.into()));
    }

    /// Begins a task of `total` units.
    pub fn progress(&self, unit: &'static str, total: u64) -> Progress {
        let task = Task { unit, total };
        self.report(Event::Began(task));
        Progress {
            task,
            done: AtomicU64::new(0),
            reporter: self.clone(),
        }
    }
}

impl fmt::Debug for Reporter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Reporter")
    }
}

/// Counts the work of one [`Task`]. Concurrent workers may share it.
#[derive(Debug)]
pub struct Progress {
    task: Task,
    done: AtomicU64,
    reporter: Reporter,
}

impl Progress {
    /// Counts `more` as done.
    pub fn add(&self, more: u64) {
        let before = self.done.fetch_add(more, Ordering::Relaxed);
        self.reporter.report(Event::Advanced {
            task: self.task,
            before,
            done: before + more,
        });
    }

    /// Ends the task. Ending it again does no harm.
    pub fn finish(&self) {
        self.reporter.report(Event::Ended(self.task));
    }
}

/// A task that an error cuts short must not leave its bar on the terminal.
impl Drop for Progress {
    fn drop(&mut self) {
        self.finish();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_task_adds_up_its_steps_and_ends_when_it_is_dropped() {
        let (reporter, events) = Reporter::collecting();
        let progress = reporter.progress("values", 10);
        progress.add(3);
        progress.add(4);
        drop(progress);

        let task = Task {
            unit: "values",
            total: 10,
        };
        let advanced = |before, done| Event::Advanced { task, before, done };
        assert_eq!(
            Vec::from_iter(events.try_iter()),
            [
                Event::Began(task),
                advanced(0, 3),
                advanced(3, 7),
                Event::Ended(task)
            ]
        );
    }
}
