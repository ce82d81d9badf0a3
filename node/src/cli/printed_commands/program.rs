//! How a printed command calls this program, whether it is on the PATH or was just built by cargo.

use std::ffi::OsStr;
use std::path::Path;
use std::sync::LazyLock;

use super::{NAME, quoted};

/// The name or path that runs this program, quoted for the shell.
pub(super) static PATH: LazyLock<String> = LazyLock::new(|| {
    let typed = std::env::args_os().next().unwrap_or_default();
    let path = std::env::var_os("PATH").unwrap_or_default();
    match std::env::current_exe() {
        Ok(program) => called(&program, &typed, &path),
        Err(_) => NAME.to_owned(),
    }
});

/// The bare name if the PATH resolves it to this program, else the path that the user typed, else the
/// program's full path.
fn called(program: &Path, typed: &OsStr, path: &OsStr) -> String {
    let found = std::env::split_paths(path)
        .map(|dir| dir.join(NAME))
        .find(|file| file.is_file());
    let same = |file: &Path| file.canonicalize().ok() == program.canonicalize().ok();
    if found.is_some_and(|file| same(&file)) {
        return NAME.to_owned();
    }
    let typed = Path::new(typed);
    let way = if typed.components().count() > 1 && same(typed) {
        typed
    } else {
        program
    };
    quoted(&way.display().to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_are_printed_as_they_can_be_typed() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let program = dir.path().join(NAME);
        std::fs::write(&program, "").expect("write");
        let elsewhere = OsStr::new("/no/such/directory");
        let way = program.display().to_string();
        assert_eq!(called(&program, OsStr::new(NAME), dir.path().as_os_str()), NAME);
        assert_eq!(called(&program, program.as_os_str(), elsewhere), way);
        assert_eq!(called(&program, OsStr::new(NAME), elsewhere), way);
        // If the PATH has a different build, the path is printed.
        let other = tempfile::tempdir().expect("a temporary directory");
        std::fs::write(other.path().join(NAME), "").expect("write");
        assert_eq!(
            called(&program, program.as_os_str(), other.path().as_os_str()),
            way
        );
    }

    #[test]
    fn a_word_stays_one_word_in_a_shell() {
        assert_eq!(quoted("data/proof.json"), "data/proof.json");
        assert_eq!(quoted("my data/it's"), r"'my data/it'\''s'");
        assert_eq!(quoted(""), "''");
    }
}
