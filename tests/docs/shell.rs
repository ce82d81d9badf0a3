//! Runs a page's examples in a shell, in a folder with a cluster.

use std::process::{Command, Stdio};

use super::command::programs;
use super::expected;
use super::page::Page;
use crate::common::{Cluster, python};

/// Between the outputs of two blocks.
const MARK: &str = "--- the next block ---";

/// `settled` waits until what was sealed is certified, for which someone who types is slow enough.
/// `cargo run` means what the tests have built. No job and no detached `up` outlives the script.
const BEFORE: &str = r#"
set -euo pipefail
trap 'kill $(jobs -p) 2>/dev/null || true; for log in */up.log; do gridseal down --data "${log%/*}" &>/dev/null || true; done' EXIT
metrics() {
    { printf 'GET /metrics HTTP/1.0\r\nHost: %s\r\n\r\n' "$API" >&3; cat <&3; } 3<>"/dev/tcp/${API/://}"
}
settled() {
    for try in $(seq 600); do
        [[ $(metrics) == *$'\ngridseal_uncertified_blocks 0'* ]] && return
        sleep 0.1
    done
    echo "there are seals without a certificate after a minute" >&2
    return 1
}
cargo() {
    [[ "$1 $2 $3 $4 $5" == "run --release -p sim --" ]] || { echo "only the simulator is run: cargo $*" >&2; return 1; }
    gridseal-sim "${@:6}"
}
"#;

/// A folder, a cluster, and the programs on the PATH.
pub(crate) struct Shell<'a> {
    cluster: &'a Cluster,
}

impl<'a> Shell<'a> {
    pub(crate) fn new(cluster: &'a Cluster) -> Self {
        Self { cluster }
    }

    /// Runs a page's examples in one shell, and compares what they print.
    #[track_caller]
    pub(crate) fn run(&self, page: &Page) {
        self.run_marked(page, "", "", "settled");
    }

    /// The same for examples that need no node.
    #[track_caller]
    pub(crate) fn run_offline(&self, page: &Page) {
        self.run_marked(page, "", "", "true");
    }

    /// The same in a cluster that `gridseal up` founds and starts, with a short demonstration.
    #[track_caller]
    pub(crate) fn run_beside_up(&self, page: &Page) {
        // The prepared cluster keeps no log, unlike the reader's.
        std::fs::remove_dir_all(self.cluster.data()).expect("the prepared keys");
        let up = "gridseal up --demo-epochs 4 >up.log & until grep -qs Ctrl-C up.log; do kill -0 $!; sleep 0.1; done\n";
        self.run_marked(page, "", up, "true");
    }

    /// The same for the blocks marked `sh drill`, which start and stop the nodes themselves.
    #[track_caller]
    pub(crate) fn run_drill(&self, page: &Page) {
        self.run_marked(page, "drill", "", "true");
    }

    /// Runs `before`, the blocks with this note, and the command `after` after each.
    #[track_caller]
    fn run_marked(&self, page: &Page, note: &str, before: &str, after: &str) {
        let blocks = page.blocks();
        let mut script = format!("{BEFORE}{before}");
        let mut examples = Vec::new();
        for (position, block) in blocks.iter().enumerate() {
            match (block.language, block.note) {
                ("sh", marked) if marked == note => script.push_str(block.body),
                ("python", marked) if marked == note => {
                    script.push_str(&format!(
                        "\"$PYTHON\" - <<'END OF BLOCK'\n{}END OF BLOCK\n",
                        block.body
                    ));
                }
                ("toml", name) if !name.is_empty() => {
                    std::fs::write(self.cluster.path(name), block.body).expect("the file");
                    continue;
                }
                _ => continue,
            }
            script.push_str(&format!("{after}\necho '{MARK}'\n"));
            let shown = blocks.get(position + 1).filter(|next| next.language == "text");
            examples.push((block, shown));
        }

        assert!(
            note.is_empty() || !examples.is_empty(),
            "{} has no {note}",
            page.name
        );
        let (output, error) = self.bash(&script);
        let mut rest = output.as_str();
        for (block, shown) in examples {
            let place = format!("{}, the example on line {}", page.name, block.line);
            let Some((printed, next)) = rest.split_once(MARK) else {
                panic!("{place} fails:\n{rest}\n{error}");
            };
            if let Some(shown) = shown {
                let shown = shown.body;
                assert!(
                    expected::matches(shown, printed),
                    "{place} prints\n{printed}\nbut the page shows\n{shown}"
                );
            }
            // The spaces of a table's first line count.
            rest = next.trim_start_matches('\n');
        }
    }

    /// What a script prints, and what it says of errors.
    fn bash(&self, script: &str) -> (String, String) {
        let ports = self.cluster.ids().into_iter().zip(3000..);
        let script = ports.fold(script.to_owned(), |script, (id, port)| {
            let script = script.replace(&format!("localhost:{}", port + 1000), &self.cluster.peer(id));
            script.replace(&format!("localhost:{port}"), &self.cluster.api(id))
        });
        let path = std::env::var_os("PATH").unwrap_or_default();
        let path = std::env::join_paths(
            [programs().to_owned()]
                .into_iter()
                .chain(std::env::split_paths(&path)),
        )
        .expect("a PATH");
        let mut bash = Command::new("timeout");
        bash.args(["600", "bash", "-c", &script])
            .current_dir(self.cluster.path(""))
            .stdin(Stdio::null());
        bash.env("PATH", path)
            .envs([crate::common::time_zone()])
            .env("API", self.cluster.api(1))
            .env("PYTHON", python());
        let output = bash.output().expect("bash runs");
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        (text(&output.stdout), text(&output.stderr))
    }
}
