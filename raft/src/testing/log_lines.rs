//! The log lines that a replica emits.

use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use phrases::{Says as _, phrase};
use tokio::time::sleep;
use tracing::level_filters::LevelFilter;
use tracing::subscriber::DefaultGuard;
use tracing::{Dispatch, Level};
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::SubscriberExt as _;

use super::replica_faults::{founded, write};
use super::{Journal, Links};
use crate::Replica;

/// The captured log output.
#[derive(Clone, Default)]
pub(super) struct Lines(Arc<Mutex<Vec<u8>>>);

impl io::Write for Lines {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Lines {
    /// Collects this thread's lines until the guard is dropped.
    pub(super) fn capture() -> (Lines, DefaultGuard) {
        Lines::capture_with(Targets::new().with_default(Level::INFO))
    }

    fn capture_with(filter: Targets) -> (Lines, DefaultGuard) {
        // With only one subscriber in the process, `tracing` lets the first thread that reaches a log
        // statement decide for all threads whether it is enabled. That thread may belong to a test that
        // captures nothing.
        static SECOND: OnceLock<Dispatch> = OnceLock::new();
        SECOND.get_or_init(|| tracing_subscriber::fmt().with_max_level(LevelFilter::OFF).into());
        let lines = Lines::default();
        let writer = lines.clone();
        let subscriber = tracing_subscriber::fmt()
            .with_ansi(false)
            .with_max_level(Level::TRACE)
            .with_writer(move || writer.clone())
            .finish()
            .with(filter);
        (lines, tracing::subscriber::set_default(subscriber))
    }

    /// Returns this crate's log lines since the last call.
    pub(super) fn take(&self) -> Vec<String> {
        let text = String::from_utf8(std::mem::take(&mut *self.0.lock())).expect("UTF-8");
        let own = text.lines().filter(|line| line.says(phrase!(" raft::")));
        own.map(str::to_owned).collect()
    }
}

#[test]
fn a_line_is_captured_although_another_thread_logged_it_first() {
    let (lines, _guard) = Lines::capture();
    let log = || tracing::warn!("on two threads");
    std::thread::spawn(log).join().expect("no panic");
    log();
    assert_eq!(lines.take().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_leader_without_a_majority_logs_one_warning() {
    let (lines, _guard) = Lines::capture();
    let links = Links::default();
    let replicas = founded(&links, 3, &Journal::default()).await;
    let (leader, _) = write(&replicas.iter().collect::<Vec<_>>(), "all are well").await;
    lines.take();
    let others: Vec<&Replica> = replicas
        .iter()
        .filter(|replica| replica.status().id != leader)
        .collect();
    for other in &others {
        other.shutdown().await.expect("no fault");
    }
    sleep(Duration::from_secs(60)).await;
    let told = lines.take();
    let told: Vec<&String> = told
        .iter()
        .filter(|line| line.says(phrase!("no majority")))
        .collect();
    assert_eq!(told.len(), 1, "{told:#?}");
}

#[tokio::test(start_paused = true)]
async fn messages_are_logged_on_request_and_without_their_content() {
    let (lines, _guard) = Lines::capture_with(Targets::new().with_target(crate::tap::MESSAGES, Level::TRACE));
    let replicas = founded(&Links::default(), 3, &Journal::default()).await;
    let (leader, _) = write(&replicas.iter().collect::<Vec<_>>(), "confidential").await;

    let lines = lines.take();
    for step in ["sent", "read"] {
        for kind in ["vote", "granted", "append", "accepted"] {
            let fields = [format!("step=\"{step}\""), format!("kind=\"{kind}\"")];
            let has_fields = |line: &String| fields.iter().all(|field| line.contains(field));
            assert!(lines.iter().any(has_fields), "{fields:?}");
        }
    }

    let from_leader = format!("step=\"sent\" node={leader} ");
    let is_append = |line: &&String| line.contains(&from_leader) && line.contains("kind=\"append\"");
    let append = lines.iter().rfind(is_append).expect("the write's append");
    assert!(
        append.contains(" term=") && append.contains(" first=") && append.contains(" last="),
        "{append}"
    );
    assert!(!lines.concat().contains("confidential") && !lines.concat().contains("malformed"));
}
