//! Reports the machine's state and new members' addresses to the node, and reloads its certificates on SIGHUP.

use std::convert::Infallible;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tokio::signal::unix::Signal;
use tokio::time::timeout;

use super::log_queue::LogQueue;
use super::{new_members, resources};
use crate::cli::support::cluster_file;
use server::base::config::HttpsFiles;
use server::base::seams::{Clock as _, SystemClock};
use server::gateway::Gateway;
use server::keys::https::HttpsIdentity;

const EVERY: Duration = Duration::from_secs(1);

pub(super) struct HostMonitor {
    pub(super) directory: PathBuf,
    pub(super) cluster_file: Option<PathBuf>,
    /// The nodes whose addresses have been read from the cluster file.
    pub(super) listed: Vec<ledger::NodeId>,
    pub(super) https: Option<(HttpsIdentity, HttpsFiles)>,
    /// The address at which clients reach the node.
    pub(super) api: Option<String>,
    pub(super) log: Arc<LogQueue>,
    pub(super) hangup: Signal,
}

impl HostMonitor {
    pub(super) async fn run(mut self, gateway: &Gateway) -> Infallible {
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
            new_members::look_up(gateway, self.cluster_file.clone(), &mut self.listed).await;
            if timeout(EVERY, self.hangup.recv()).await.is_ok() {
                self.reload();
            }
        }
    }

    fn reload(&self) {
        match self
            .https
            .as_ref()
            .map(|(https, files)| https.reload_for(files, self.api.as_deref()))
        {
            Some(Ok(())) => tracing::info!("reloaded the HTTPS certificate"),
            Some(Err(why)) => tracing::error!(
                why,
                "can't reload the HTTPS certificate; the previous one stays in use"
            ),
            None => tracing::info!("got SIGHUP; this node has no HTTPS certificate to reload"),
        }
        if let Some(file) = &self.cluster_file
            && let Err(why) = cluster_file::find(Some(file))
        {
            tracing::error!(%why, "can't reload tls.ca");
        }
    }
}
