//! The two promises: the data of every release opens, and programs that follow the user docs keep working.
//!
//! # Stored data
//!
//! Each directory in `recordings` is a fixture, named after a release, a build, or after the feature that its
//! format added:
//!
//! - `data.tar.gz`: the data directory of a cluster that used every feature, and in `said.jsonl` its nodes'
//!   responses for every journal, seal and proof. Made by [`generate`].
//! - `parties.tar.gz`: a jointly founded cluster with grants, a pending action, grouped archives, a kept log
//!   and a recovery; its backup; a cluster with the defaults of `keys init`; and one that went from rules 2
//!   to rules 3. Since 0.6.0, also a node's keys after two renewals, and since 0.7.0 a PPA with signed and
//!   pending versions. Since 0.8.0, also the backup's log as JSON, and a host with a certificate and its
//!   backup. Made by `parties.sh`.
//! - `documents.tar.gz`: their cards, genesis, proofs, bills and certified study results. Since 0.7.0, also
//!   bills with versions, their invoices, and cards with certificates. Since 0.8.0, also a customer's cluster
//!   file with its last accepted card. Made by the same run.
//! - `community.tar.gz`: a node with two billing runs, their invoices, and the community file. Made by
//!   `community.sh`.
//! - `market.tar.gz`: a node with settled, cleared and open books, limits, suspended members and a certified
//!   snapshot; its backup and bills. Made by `market.sh`.
//! - `forward.tar.gz`: a forwarder's configuration and undelivered backlog, and its node with marked totals
//!   and empty blocks. Since 0.6.0, also a backup with its cluster file, and a proof with endorsements. Made
//!   by `forward.sh`.
//! - `resend.tar.gz`: a recovered node, and its forwarder's folder before and after it has found the lost
//!   totals. Made by `resend.sh`.
//! - `unfinished.tar.gz`: two nodes with contracts that protected orders deferred and with half-booked
//!   readings, and a forwarder that awaits consent, with its metrics. Made by `unfinished.sh`.
//! - `cleared.tar.gz`: a node that `gridseal up` founded, with its log and with values that `import --clear`
//!   has marked. Made by `cleared.sh`.
//! - `compact.tar.gz`: a node with compact archive tables, shared blocks and corrections, which have late
//!   files up to 0.12.0. Made by `compact.sh`.
//! - `invoice.tar.gz`: a seller's invoices with their proofs, and the buyer's packed proofs. Made by
//!   `invoice.sh`.
//! - `accepted.tar.gz`: a node with a time zone, its bills, invoices and study results with accepted causes,
//!   and the keys of a cluster that has never run. Made by `accepted.sh`.
//! - `recovery.tar.gz`: two parties, a backup, and a request to recover from it, before and after the second
//!   admin has signed. Made by `recovery.sh`.
//! - `https.tar.gz`: the keys, the `https.key` and the certificate of one operator's node. Made by `https.sh`.
//! - `simulator.tar.gz`: a scenario whose program calls `/sim/site` and `/sim/exchange`, and the responses.
//!   Made by `simulator.sh`.
//! - `backing.tar.gz`: a node and bills with imbalance that only rules 4 charge. Made once, by `backing.sh`.
//!
//! Before changing the stored format, extend [`generate`] to cover what no fixture has yet, and add a fixture
//! of the current format:
//!
//! ```sh
//! tests/compat/record.sh NAME
//! ```
//!
//! GRIDSEAL_BINARY selects the binary of another build. `.ci/upgrade` tests what this can't: two builds in
//! one cluster.
//!
//! # Programs
//!
//! There is one baseline of what the user docs show, which is recorded again at each release:
//!
//! - [`clients`] replays the requests and commands in `baseline`. `record.sh X.Y.Z` records their responses.
//! - [`rust_client`] is a program that uses the documented Rust items.
//! - `sim/tests/compat` has the simulator's flags and scenario words.
//! - `node/clients/python/tests/test_compat.py` has the Python calls.

mod accepted;
mod adopted;
mod cleared;
mod clients;
mod community;
mod differences;
mod documents;
mod forward;
mod generate;
mod https;
mod imported;
mod market;
mod parties;
mod recording;
mod recovery;
mod resend;
mod rust_client;
mod send;
mod shape;
mod simulator;
mod stored;
mod unfinished;
mod versions;

use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

const RECORDINGS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/compat/recordings");

/// The file of this name in the newest release that has one, or with the gate's full numbers in each fixture.
fn fixtures(file: &str) -> Vec<PathBuf> {
    let files = all_fixtures(file);
    let newest = Vec::from_iter(files.iter().max_by_key(|file| release(file)).cloned());
    test_size::quick_or_full(newest, files)
}

/// The version of the release that a fixture's file is from. `None` for other builds.
fn release(file: &Path) -> Option<Vec<u32>> {
    let name = file.parent()?.file_name()?.to_str()?;
    name.split('.').map(|part| part.parse().ok()).collect()
}

/// Like [`fixtures`], from release `first` on. It goes by the name, so that a fixture that lacks a check's
/// input fails it.
fn fixtures_since(first: [u32; 3], file: &str) -> Vec<PathBuf> {
    let mut files = fixtures(file);
    files.retain(|file| release(file) >= Some(first.to_vec()));
    assert!(!files.is_empty(), "no release since {first:?} has {file}");
    files
}

fn all_fixtures(file: &str) -> Vec<PathBuf> {
    let mut files: Vec<PathBuf> = std::fs::read_dir(RECORDINGS)
        .expect(RECORDINGS)
        .map(|entry| entry.expect("an entry").path().join(file))
        .filter(|path| path.exists())
        .collect();
    files.sort();
    assert!(!files.is_empty(), "no fixture has {file}");
    files
}

fn extract(archive: &Path, into: &Path) {
    let status = Command::new("tar")
        .arg("-xpzf")
        .arg(archive)
        .arg("-C")
        .arg(into)
        .status();
    assert!(status.expect("tar runs").success(), "{}", archive.display());
}

/// A recorded call. In a file it is a JSON array of these fields, in this order.
#[derive(serde::Deserialize)]
struct Call {
    action: String,
    body: Value,
    response: Value,
}

/// The call in each line of a file such as `said.jsonl`.
fn recorded(file: &Path) -> Vec<Call> {
    let text = std::fs::read_to_string(file).expect("the recorded responses");
    assert!(!text.is_empty(), "{} is empty", file.display());
    text.lines()
        .map(|line| serde_json::from_str(line).expect("JSON"))
        .collect()
}

#[test]
fn what_was_stored_opens_whole_and_goes_on() {
    // On one thread this test would outlast all others.
    let archives = fixtures("data.tar.gz");
    std::thread::scope(|scope| {
        for half in archives.chunks(archives.len().div_ceil(2)) {
            scope.spawn(move || {
                for archive in half {
                    stored::opens(archive);
                }
            });
        }
    });
}

/// Creates and returns the directory of the fixture that KEEP names.
fn new_fixture() -> PathBuf {
    let name = std::env::var("KEEP").expect("KEEP=NAME names the directory in tests/compat/recordings");
    let directory = Path::new(RECORDINGS).join(name);
    std::fs::create_dir_all(&directory).expect("the directory");
    directory
}

#[test]
#[ignore = "writes a fixture; see this file's header"]
fn keep_data() {
    generate::fixture(&new_fixture().join("data.tar.gz"));
}

#[test]
#[ignore = "writes the baseline; see this file's header"]
fn keep_clients() {
    clients::record();
}
