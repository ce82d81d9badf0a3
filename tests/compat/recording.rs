//! A recorded client: its requests and the responses.
//!
//! ```text
//! # A comment.
//! [name] POST /api/balancing/seal      a request over HTTP: method and target
//!   content-type: application/json     a header; this one is the default where there is a body
//!   > {"assetId":"roof","epoch":1}     a line of the body
//!   = 200 application/json             status and type of the response, or status and code of an error
//!   < {"version":0}                    the response's body
//! [other] $ status --json              a command line, and `= exit 0`; `>` is standard input
//! [third] STREAM                       the binary stream: each `>` is a frame in hexadecimal digits
//! [fourth] WRITE day.csv               makes a file of the `>` lines, in the directory in which commands run
//! [fifth] READ results/members.csv     what a command wrote there: a folder's names, a table's cells, lines of JSON
//! [sixth] EVENTS /api/events           the first event of a stream
//! ```
//!
//! `{api}`, `{data}` and `{cluster}` in a command line stand for the node's address, the data directory and
//! the cluster file, `{closed}` for an address that refuses connections. `{epoch}` in a request's body is the
//! third epoch from now. A body `hex …` is sent as those bytes. Bodies are normalized by [`super::shape`].
//! If a request has an `x-request-id`, its `=` line ends with that of the response.

use std::fmt::Write as _;
use std::path::Path;

use serde_json::Value;

/// One thing that the client did.
#[derive(Debug, Default)]
pub(crate) struct Step {
    /// Comments and empty lines before it.
    before: String,
    /// What a report of differences calls it.
    pub(crate) name: String,
    /// `$`, `STREAM`, `WRITE`, `READ`, `EVENTS` or an HTTP method.
    pub(crate) method: String,
    /// The rest of the line.
    pub(crate) target: String,
    pub(crate) headers: Vec<(String, String)>,
    pub(crate) body: Option<String>,
    pub(crate) answer: Answer,
}

/// What came back.
#[derive(Debug, Default, Clone, PartialEq)]
pub(crate) struct Answer {
    pub(crate) head: String,
    pub(crate) body: Value,
}

/// All that a client did, in order.
#[derive(Debug)]
pub(crate) struct Recording {
    pub(crate) steps: Vec<Step>,
}

impl Recording {
    pub(crate) fn read(path: &Path) -> Self {
        let text =
            std::fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        let mut steps: Vec<Step> = Vec::new();
        let mut before = String::new();
        for (number, line) in text.lines().enumerate() {
            let wrong = || -> ! { panic!("{}:{}: not understood: {line}", path.display(), number + 1) };
            if let Some(rest) = line.strip_prefix('[') {
                let Some((name, call)) = rest.split_once("] ") else {
                    wrong()
                };
                assert!(
                    steps.iter().all(|step| step.name != name),
                    "two steps are called {name}"
                );
                let (method, target) = call.split_once(' ').unwrap_or((call, ""));
                steps.push(Step {
                    before: std::mem::take(&mut before),
                    name: name.to_owned(),
                    method: method.to_owned(),
                    target: target.to_owned(),
                    ..Step::default()
                });
            } else if let Some(detail) = line.strip_prefix("  ") {
                let Some(step) = steps.last_mut() else { wrong() };
                if let Some(sent) = detail.strip_prefix('>') {
                    let sent = sent.strip_prefix(' ').unwrap_or(sent);
                    match &mut step.body {
                        Some(body) => write!(body, "\n{sent}").expect("writing to a string"),
                        none => *none = Some(sent.to_owned()),
                    }
                } else if let Some(head) = detail.strip_prefix("= ") {
                    step.answer.head = head.to_owned();
                } else if let Some(body) = detail.strip_prefix("< ") {
                    step.answer.body = serde_json::from_str(body).unwrap_or_else(|_| wrong());
                } else if let Some((header, value)) = detail.split_once(": ") {
                    step.headers.push((header.to_owned(), value.to_owned()));
                } else {
                    wrong()
                }
            } else if line.is_empty() || line.starts_with('#') {
                writeln!(before, "{line}").expect("writing to a string");
            } else {
                wrong()
            }
        }
        Self { steps }
    }

    pub(crate) fn write(&self, path: &Path) {
        let mut text = String::new();
        for step in &self.steps {
            let Step {
                before,
                name,
                method,
                target,
                ..
            } = step;
            text += format!("{before}[{name}] {method} {target}").trim_end();
            text.push('\n');
            for (header, value) in &step.headers {
                text += &format!("  {header}: {value}\n");
            }
            for line in step.body.iter().flat_map(|body| body.split('\n')) {
                text += &format!("  > {line}\n");
            }
            text += &format!("  = {}\n", step.answer.head);
            if !step.answer.body.is_null() {
                text += &format!("  < {}\n", step.answer.body);
            }
        }
        std::fs::write(path, text).expect("the recording is written");
    }
}
