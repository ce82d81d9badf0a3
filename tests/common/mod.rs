//! Shared by the end-to-end tests: a cluster of real processes on free ports, an HTTP client, and polling.
//!
//! The tests use only the command line, the files it writes, and HTTP. They wait for conditions, never for a
//! fixed time. Every process they start is killed when they end, also on failure.
//!
//! Several tests share each core, so a node may stall and lose its leadership at any time. Calls are
//! therefore [retried](http::Request::outcome), and whatever depends on a timeout in the product is asked for
//! until it holds.

mod calls;
pub mod cluster;
pub mod http;
mod output;
pub mod parties;
pub mod quiet;
pub mod wait;

use phrases::{Says as _, phrase};

pub use cluster::{Cluster, Plan};
pub use http::Response;
pub use output::{JsonOutput, Output};
pub use wait::{StopOnDrop, Stopwatch, eventually};

/// The binary that is tested: the one built with the tests, or the one that GRIDSEAL_BINARY names, to see how
/// another build behaves.
pub fn binary() -> std::ffi::OsString {
    std::env::var_os("GRIDSEAL_BINARY").unwrap_or_else(|| env!("CARGO_BIN_EXE_gridseal").into())
}

/// The variable PATH as if [`binary`] were installed, so that its advice says `gridseal` whatever the clone's
/// path is.
pub fn installed() -> (String, std::ffi::OsString) {
    let folder = std::path::absolute(binary()).expect("a path").with_file_name("");
    let inherited = std::env::var_os("PATH").unwrap_or_default();
    let folders = std::iter::once(folder).chain(std::env::split_paths(&inherited));
    ("PATH".to_owned(), std::env::join_paths(folders).expect("a PATH"))
}

/// The variable TZ, because a new cluster gets the machine's zone. It is UTC, unless GRIDSEAL_TEST_ZONE names
/// another zone, in which the tutorials must work too.
pub fn time_zone() -> (String, std::ffi::OsString) {
    (
        "TZ".to_owned(),
        std::env::var_os("GRIDSEAL_TEST_ZONE").unwrap_or_else(|| "UTC".into()),
    )
}

/// A command that runs [`binary`] outside the clone's root, where it would find the cluster and the keys of
/// the README's first command.
pub fn program() -> std::process::Command {
    let mut command = std::process::Command::new(std::path::absolute(binary()).expect("a path"));
    command.envs([installed(), time_zone()]).current_dir(ELSEWHERE);
    command
}

const ELSEWHERE: &str = env!("CARGO_TARGET_TMPDIR");

/// The Python that GRIDSEAL_PYTHON names, which `.ci/run` installs with the packages that tests import, or
/// else the one on the PATH.
pub fn python() -> String {
    std::env::var("GRIDSEAL_PYTHON").unwrap_or_else(|_| "python3".to_owned())
}

/// Runs the binary with these arguments.
pub fn gridseal(arguments: &[&str]) -> Output {
    gridseal_in(std::path::Path::new(ELSEWHERE), arguments)
}

/// Like [`gridseal`], in another working directory.
pub fn gridseal_in(directory: &std::path::Path, arguments: &[&str]) -> Output {
    let output = program()
        .current_dir(directory)
        .args(arguments)
        .stdin(std::process::Stdio::null())
        .output()
        .expect("the binary runs");
    let mut output = Output::from(output);

    // Whether a command reports its progress depends on the machine's load.
    let progress = phrase!("Still waiting: ");
    let lines = output.stderr.split_inclusive('\n');
    output.stderr = lines.filter(|line| !line.says_first(progress)).collect();
    output
}

/// `cp -a`.
pub fn copy(from: &std::path::Path, to: &std::path::Path) {
    let status = std::process::Command::new("cp")
        .arg("-a")
        .args([from, to])
        .status();
    assert!(
        status.expect("cp runs").success(),
        "{} to {}",
        from.display(),
        to.display()
    );
}
