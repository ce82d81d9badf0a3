//! Reports the machine's state and members' new addresses to the node, and reloads its certificates.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use config::HttpsFiles;
use config::https::HttpsIdentity;
use server::base::seams::{Clock as _, SystemClock};
use server::node_backend::NodeBackend;
use tokio::signal::unix::Signal;
use tokio::time::timeout;

use crate::file_monitor::{MemberMonitor, Watched};
use crate::log_queue::LogQueue;
use crate::resources;

const EVERY: Duration = Duration::from_secs(1);

/// What is watched while the node runs.
pub struct HostMonitor {
    /// The directory whose free space counts.
    pub directory: PathBuf,
    /// Follows the cluster file.
    pub members: MemberMonitor,
    /// The node's generated certificate. An operator's own is in two files, so only SIGHUP says when both
    /// are complete.
    pub generated: Watched,
    /// The certificate that is served, and the files from which it is reloaded.
    pub https: Option<(HttpsIdentity, HttpsFiles)>,
    /// The address at which clients reach the node.
    pub api: Option<String>,
    /// The node's log, which counts the lines that it drops.
    pub log: Arc<LogQueue>,
    /// SIGHUP, which reloads the certificate.
    pub hangup: Signal,
}

impl HostMonitor {
    /// Keeps the node informed until this future is dropped.
    pub async fn run(mut self, backend: &NodeBackend) -> ! {
        let mut low_on = None;
        loop {
            let directory = self.directory.clone();
            let measured = tokio::task::spawn_blocking(move || resources::measure(&directory, low_on)).await;
            let mut host = measured.unwrap_or_default();
            low_on = host.low_on;
            host.certificate_expires = self
                .https
                .as_ref()
                .and_then(|(https, _)| Some(https.expires()?.get()));
            host.dropped_log_lines = self.log.dropped();
            backend.health().report_host(host, SystemClock.now());
            self.members.update(backend).await;
            if timeout(EVERY, self.hangup.recv()).await.is_ok() {
                self.reload();
                self.members.read().await;
            } else if self.generated.has_changed().await {
                self.reload();
            }
        }
    }

    fn reload(&self) {
        match self
            .https
            .as_ref()
            .map(|(https, files)| https.reload(files, self.api.as_deref(), SystemClock.now()))
        {
            Some(Ok(())) => tracing::info!("reloaded the HTTPS certificate"),
            Some(Err(why)) => tracing::error!(
                why,
                "can't reload the HTTPS certificate; the previous one stays in use"
            ),
            None => tracing::info!("got SIGHUP; this node has no HTTPS certificate to reload"),
        }
    }
}
