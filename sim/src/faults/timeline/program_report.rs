//! What a report says about a program.

use std::fmt;

use serde::{Deserialize, Serialize};

/// How many of a program's last lines the text shows, and how many characters of each.
const SHOWN_LINES: usize = 30;
const SHOWN_CHARACTERS: usize = 300;

/// A program's part in a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct ProgramReport {
    /// Its name in the scenario; by default its command.
    pub name: String,
    /// The executable and its arguments.
    pub command: Vec<String>,
    /// `None` if a signal or the simulator ended it.
    pub exit_code: Option<i32>,
    /// How it failed the run, if it did: `exit`, `stalled`, `output`, `overlapped`, `hung up` or `overran`.
    pub failure: Option<&'static str>,
    /// The virtual time at which it ended, in milliseconds.
    pub ended_ms: u64,
    /// The number of requests that it sent to nodes.
    pub requests: u64,
    /// Its standard output and standard error.
    pub output: Vec<OutputLine>,
}

/// A line of a program's output.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OutputLine {
    /// The virtual time at which it was written, in milliseconds.
    pub at_ms: u64,
    /// The line, without its end.
    pub text: String,
}

/// Formats virtual milliseconds as seconds.
fn seconds(ms: u64) -> String {
    format!("{}.{:03} s", ms / 1_000, ms % 1_000)
}

impl fmt::Display for ProgramReport {
    /// Shows a summary and the end of the output.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ending = match self.exit_code {
            Some(code) => format!("exit code {code}"),
            None => "killed".to_owned(),
        };
        let name = &self.name;
        let requests = formatting::counted(self.requests, "request");
        let ended = seconds(self.ended_ms);
        write!(f, "Program `{name}`: {requests}, {ending} at {ended}")?;
        let omitted = self.output.len().saturating_sub(SHOWN_LINES);
        if omitted > 0 {
            write!(f, "\n  ({omitted} earlier lines are only in --json)")?;
        }
        for OutputLine { at_ms, text } in &self.output[omitted..] {
            let mut characters = text.chars().map(|c| if c.is_control() { ' ' } else { c });
            let shown: String = characters.by_ref().take(SHOWN_CHARACTERS).collect();
            let more = if characters.next().is_some() { "…" } else { "" };
            write!(f, "\n{:>12}  {shown}{more}", seconds(*at_ms))?;
        }
        Ok(())
    }
}
