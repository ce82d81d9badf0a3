//! Runs the built simulator in a temporary folder.

use std::path::PathBuf;
use std::process::Command;

use phrases::Says as _;
use serde_json::Value;

/// The start of a scenario with a trade of one epoch, whose meters are at node 1.
pub(crate) const SMALL_TRADE: &str = "title = 't'\nnodes = 3
    meter = [{ name = 'pv', node = 1, wh = [-900] }, { name = 'ann', node = 1, wh = 500 }]
    ppa = [{ id = 'sun', seller = 'pv', buyer = 'ann', energy = '1kWh', price = '20ct' }]\n";

/// The default workload without its services.
pub(crate) const OPERATIONS_ONLY: &str = "workload = { settle = 50, seal = 10, seal_epoch = 15, correct = 7, trade = 8, read = 12, approve = 4, crowd = 3, blunder = 2 }\n";

pub(crate) struct Folder(tempfile::TempDir);

impl Folder {
    /// A folder with these files, each given as its path and its text.
    pub(crate) fn with(files: &[(&str, &str)]) -> Self {
        let folder = Folder(tempfile::tempdir().expect("a temporary directory"));
        files.iter().for_each(|(path, text)| folder.write(path, text));
        folder
    }

    pub(crate) fn path(&self, path: &str) -> PathBuf {
        self.0.path().join(path)
    }

    pub(crate) fn write(&self, path: &str, text: &str) {
        let path = self.path(path);
        std::fs::create_dir_all(path.parent().expect("a folder")).expect("a folder");
        std::fs::write(path, text).expect("a file");
    }

    pub(crate) fn read(&self, path: &str) -> String {
        std::fs::read_to_string(self.path(path)).expect(path)
    }

    /// Asserts the exit code, and returns the output followed by the errors.
    #[track_caller]
    pub(crate) fn run(&self, args: &str, code: i32) -> String {
        let mut command = Command::new(env!("CARGO_BIN_EXE_sim"));
        let output = command.args(args.split(' ')).current_dir(self.0.path()).output();
        let output = output.expect("the simulator runs");
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert_eq!(output.status.code(), Some(code), "{text}");
        text
    }

    /// Like [`Folder::run`], with `--json`.
    #[track_caller]
    pub(crate) fn json(&self, args: &str, code: i32) -> Value {
        let text = self.run(&format!("{args} --json"), code);
        serde_json::from_str(text.lines().next().unwrap_or_default()).expect("one JSON object")
    }
}

#[track_caller]
pub(crate) fn assert_contains(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.says(part), "`{part}` is missing in:\n{text}");
    }
}
