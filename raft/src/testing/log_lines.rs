//! The log lines that a replica emits.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::sleep;
use tracing::Level;
use tracing::subscriber::DefaultGuard;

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
        let lines = Lines::default();
        let writer = lines.clone();
        let subscriber = tracing_subscriber::fmt()
            .with_ansi(false)
            .with_max_level(Level::INFO)
            .with_writer(move || writer.clone())
            .finish();
        (lines, tracing::subscriber::set_default(subscriber))
    }

    /// Returns this crate's log lines since the last call.
    pub(super) fn take(&self) -> Vec<String> {
        let text = String::from_utf8(std::mem::take(&mut *self.0.lock())).expect("UTF-8");
        let own = text.lines().filter(|line| line.contains(" raft::"));
        own.map(str::to_owned).collect()
    }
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
    let told: Vec<&String> = told.iter().filter(|line| line.contains("no majority")).collect();
    assert_eq!(told.len(), 1, "{told:#?}");
}
