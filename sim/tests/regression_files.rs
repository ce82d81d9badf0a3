//! A shrunk failure is a regression test, which can be moved together with its program.

use crate::folder::{Folder, assert_contains};

#[test]
fn a_shrunk_file_runs_the_program_beside_it_and_fails_until_that_is_mended() {
    let scenario =
        "title = 't'\nnodes = 1\nclients = 0\nduration = '3s'\n[[program]]\ncommand = ['sh', 'meter.sh']";
    let folder = Folder::with(&[
        ("desk/s.toml", scenario),
        ("desk/meter.sh", "exit 3"),
        ("desk/tests/README", ""),
    ]);
    folder.run("shrink desk/s.toml --tries 3 --out desk/tests/small.toml", 1);
    assert_contains(&folder.read("desk/tests/small.toml"), &["duration = \"3s\""]);
    std::fs::rename(folder.path("desk"), folder.path("server")).expect("a move");
    for (script, code) in [("exit 3", 1), ("exit 0", 0)] {
        folder.write("server/meter.sh", script);
        for command in ["scenario", "replay"] {
            let text = folder.run(&format!("{command} server/tests/small.toml"), code);
            assert_contains(&text, &[&script.replace("exit", "exit code")]);
        }
    }
}

#[test]
fn shrinking_a_shrunk_file_keeps_it_and_the_files_beside_it() {
    let scenario =
        "title = 't'\nseed = 7\nnodes = 1\nclients = 0\nduration = '1s'\n[[program]]\ncommand = ['false']";
    let files = [
        ("failed-7.toml", scenario),
        ("failed-7.draft", "notes"),
        ("failed-7-shrunk.draft", "notes"),
    ];
    let folder = Folder::with(&files);

    let text = folder.run("shrink failed-7.toml --tries 0", 1);
    assert_contains(&text, &["failed-7-shrunk.toml"]);
    assert_contains(&folder.read("failed-7-shrunk.toml"), &["[[program]]"]);
    for (name, text) in files {
        assert_eq!(folder.read(name), text);
    }
}
