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
