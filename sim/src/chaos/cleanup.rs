//! Runs cleanup commands and removes directories on drop, in reverse order of registration.

use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Command, Stdio};

/// Runs its steps when it is dropped.
#[derive(Debug, Default)]
pub(super) struct Cleanup {
    steps: Vec<Step>,
}

#[derive(Debug)]
enum Step {
    Run(Vec<String>),
    Remove(PathBuf),
}

impl Cleanup {
    /// Registers a command to run on drop. Call this before creating the resource, because Ctrl-C can come at
    /// any moment.
    pub(super) fn run(&mut self, command: &[&str]) {
        self.steps
            .push(Step::Run(command.iter().map(|&word| word.to_owned()).collect()));
    }

    /// Registers a directory to remove recursively on drop.
    pub(super) fn remove(&mut self, directory: PathBuf) {
        self.steps.push(Step::Remove(directory));
    }

    /// Cancels the removal of all registered directories. The commands still run.
    pub(super) fn keep(&mut self) {
        self.steps.retain(|step| matches!(step, Step::Run(_)));
    }
}

impl Drop for Cleanup {
    fn drop(&mut self) {
        for step in self.steps.drain(..).rev() {
            match step {
                // Failures are ignored because the resource may already be gone: deleting a namespace also
                // deletes its interfaces.
                Step::Run(words) => {
                    let [program, arguments @ ..] = words.as_slice() else {
                        continue;
                    };
                    let status = Command::new(program)
                        .args(arguments)
                        .stdin(Stdio::null())
                        .stdout(Stdio::null())
                        .stderr(Stdio::null())
                        // A second Ctrl-C must not reach it.
                        .process_group(0)
                        .status();
                    drop(status);
                }
                Step::Remove(directory) => {
                    if let Err(e) = std::fs::remove_dir_all(&directory) {
                        terminal::errln!("sim: can't remove {}: {e}", directory.display());
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_run_in_reverse_order_even_after_a_panic() {
        let dir = std::env::temp_dir().join(format!("gridseal-undo-{}", std::process::id()));
        std::fs::create_dir_all(dir.join("inner")).expect("a directory");
        let (inner, outer) = (dir.join("inner"), dir.clone());
        let result = std::panic::catch_unwind(move || {
            let mut cleanup = Cleanup::default();
            cleanup.remove(outer);
            // This only succeeds if it runs before the outer directory is removed.
            cleanup.run(&["rmdir", &inner.display().to_string()]);
            panic!("a bug");
        });
        assert!(result.is_err());
        assert!(!dir.exists());
    }

    #[test]
    fn kept_directories_remain_and_commands_still_run() {
        let dir = std::env::temp_dir().join(format!("gridseal-kept-{}", std::process::id()));
        std::fs::create_dir_all(dir.join("inner")).expect("a directory");
        let mut cleanup = Cleanup::default();
        cleanup.remove(dir.clone());
        cleanup.run(&["rmdir", &dir.join("inner").display().to_string()]);
        cleanup.keep();
        drop(cleanup);
        assert!(dir.exists() && !dir.join("inner").exists());
        std::fs::remove_dir(&dir).expect("the directory is empty");
    }
}
