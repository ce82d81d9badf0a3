//! What a command has printed, and how it ended.

use serde_json::Value;

/// The result of a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Output {
    /// The exit code, or -1 if a signal ended the process.
    pub code: i32,
    pub stdout: String,
    pub stderr: String,
}

impl Output {
    /// Standard output, followed by standard error.
    pub fn text(&self) -> String {
        format!("{}{}", self.stdout, self.stderr)
    }

    /// Parses standard output, which must be JSON.
    #[track_caller]
    pub fn parse(self) -> JsonOutput {
        JsonOutput {
            code: self.code,
            json: serde_json::from_str(&self.stdout).expect("JSON"),
            stderr: self.stderr,
        }
    }
}

impl From<std::process::Output> for Output {
    fn from(output: std::process::Output) -> Self {
        Output {
            code: output.status.code().unwrap_or(-1),
            stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
            stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
        }
    }
}

/// The result of a command that prints JSON.
pub struct JsonOutput {
    pub code: i32,
    pub json: Value,
    pub stderr: String,
}

impl JsonOutput {
    /// Asserts that the command has stopped, and that these are among its causes, each with exactly its name and
    /// facts.
    #[track_caller]
    pub fn assert_stopped_by(&self, expected: &[Value]) {
        assert_eq!(self.code, 1, "{}", self.stderr);

        let mut causes = self.json["causes"].as_array().expect(&self.stderr).clone();
        for cause in causes.iter_mut().filter_map(Value::as_object_mut) {
            cause.remove("message");
            cause.remove("remedies");
        }
        for cause in expected {
            assert!(
                causes.contains(cause),
                "{cause} is not in {}",
                Value::from(&causes[..])
            );
        }
    }
}
