//! Reports the machine's state and members' new addresses to the node, and reloads its certificates.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tokio::signal::unix::Signal;
use tokio::time::timeout;

use super::file_monitor::{MemberMonitor, Watched};
use super::log_queue::LogQueue;
use super::resources;
use server::base::config::HttpsFiles;
use server::base::seams::{Clock as _, SystemClock};
use server::gateway::Gateway;
use server::keys::https::HttpsIdentity;

const EVERY: Duration = Duration::from_secs(1);

pub(super) struct HostMonitor {
    pub(super) directory: PathBuf,
    pub(super) members: MemberMonitor,
    /// The node's generated certificate. An operator's own is in two files, so only SIGHUP says when both
    /// are complete.
    pub(super) generated: Watched,
    pub(super) https: Option<(HttpsIdentity, HttpsFiles)>,
    /// The address at which clients reach the node.
    pub(super) api: Option<String>,
    pub(super) log: Arc<LogQueue>,
    pub(super) hangup: Signal,
}

impl HostMonitor {
    pub(super) async fn run(mut self, gateway: &Gateway) -> ! {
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
            gateway.report_host(host, SystemClock.now());
            self.members.update(gateway).await;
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
            .map(|(https, files)| https.reload(files, self.api.as_deref()))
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
