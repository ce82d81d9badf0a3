//! The changes of `gridseal keys certificates` to the files of a cluster that one operator founded.

use config::identity::host_certificate::HostCertificate;
use config::{Member, Tls};
use gridseal_client::address::split_scheme;
use ledger::{NodeId, Timestamp};
use toml::Value;

use super::{EARLIER, MemberFiles, certificate_blocks, host_certificate, is_node_label, whole_lines};
use crate::error::Error;

/// The `https://` form of a node's API address.
pub fn https_api(node: &Member) -> String {
    let (_, authority) = split_scheme(&node.api);
    format!("https://{authority}")
}

/// Whether the certificate is for the host of this node's API.
pub fn is_for(certificate: &HostCertificate, node: &Member) -> bool {
    HostCertificate::new(certificate.der().to_vec(), &https_api(node)).is_ok()
}

fn earlier_entry(id: NodeId, certificate: &HostCertificate) -> String {
    format!("# node {id}{EARLIER}\n{}", certificate.pem())
}

impl MemberFiles {
    /// The settings for encryption, with the changes so far and with paths as the file has them.
    pub fn tls(&self) -> Result<Tls, Error> {
        Ok(Tls::parse(&self.path.display().to_string(), &self.text)?)
    }

    /// The path of the bundle.
    pub fn bundle_path(&self) -> Result<std::path::PathBuf, Error> {
        Ok(self.read_bundle()?.0)
    }

    /// Whether the bundle has changes that are yet to be written.
    pub fn has_changed_bundle(&self) -> bool {
        self.bundle.is_some()
    }

    /// Whether the bundle has a certificate that was generated for any node.
    pub fn has_node_certificates(&self) -> Result<bool, Error> {
        let (_, bundle) = self.read_bundle()?;
        Ok(certificate_blocks(&bundle).any(|(label, _)| is_node_label(label)))
    }

    /// The node's current certificate. A bundle that the cluster file doesn't name yet has none, because an
    /// interrupted command may have left it behind.
    pub fn trusted_certificate(&self, id: NodeId) -> Option<HostCertificate> {
        let (_, bundle) = self.read_bundle().ok()?;
        let stored = self.stored_certificate(id)?;
        bundle.contains(&stored.pem()).then_some(stored)
    }

    /// Gives the node an `https://` address, and makes clients trust this certificate for it. They go on
    /// trusting the one before, so that they can get the bundle before the node gets its new key.
    pub fn serve_https(
        &mut self,
        node: &Member,
        certificate: &HostCertificate,
        now: Timestamp,
    ) -> Result<(), Error> {
        self.set_option(node.id, "api", &https_api(node))?;
        let previous = self.trusted_certificate(node.id);
        if previous.as_ref() == Some(certificate) {
            return Ok(());
        }

        self.set_certificate(node.id, Some(&certificate.pem()))?;
        if let Some(previous) = previous
            && is_for(&previous, node)
            && previous.expires() > now
        {
            self.edit_bundle(None, &earlier_entry(node.id, &previous))?;
        }
        Ok(())
    }

    /// Drops the certificates of nodes that have left or moved, and earlier ones that have expired.
    pub fn drop_unused_certificates(&mut self, now: Timestamp) -> Result<(), Error> {
        if !self.has_node_certificates()? {
            return Ok(());
        }
        let cluster = self.cluster()?;
        let (path, bundle) = self.read_bundle()?;
        // A bundle that is yet to be written has only current certificates.
        let stored = gridseal_client::https::certificates(&path).unwrap_or_default();

        for certificate in stored.iter().filter_map(|der| host_certificate(der)) {
            let pem = certificate.pem();
            let mut blocks = certificate_blocks(&bundle);
            let Some((label, _)) =
                blocks.find(|(label, found)| is_node_label(label) && *found == pem.trim_end())
            else {
                continue;
            };

            let is_in_use = cluster.nodes.iter().any(|node| {
                let is_current = label == format!("# node {}", node.id);
                let is_earlier = label == format!("# node {}{EARLIER}", node.id);
                is_for(&certificate, node) && (is_current || (is_earlier && certificate.expires() > now))
            });
            if !is_in_use {
                self.drop_entry(&format!("{label}\n{pem}"))?;
            }
        }
        Ok(())
    }

    fn drop_entry(&mut self, entry: &str) -> Result<(), Error> {
        let (_, bundle) = self.read_bundle()?;
        match bundle.find(entry) {
            Some(start) => self.edit_bundle(Some(start..start + entry.len()), ""),
            None => Ok(()),
        }
    }

    /// Sets `tls.peers` to `preferred`.
    pub fn prefer_peer_tls(&mut self) -> Result<(), Error> {
        const LINE: &str = "peers = \"preferred\"\n";

        self.append("");
        match self.layout()?.tls {
            Some(table) => match table.get_ref().get("peers") {
                Some(old) => self
                    .text
                    .replace_range(old.span(), &Value::from("preferred").to_string()),
                None => {
                    let header = whole_lines(&self.text, table.span().start..table.span().start);
                    self.text.insert_str(header.end, LINE);
                }
            },
            None => self.append(&format!("\n[tls]\n{LINE}")),
        }
        Ok(())
    }

    /// Fails if the changes have missed their places, as in a file that has `[tls]` as an inline table.
    pub fn check_changes(&self) -> Result<(), Error> {
        let unusable = |_| Error::UneditableLayout {
            path: self.path.clone(),
            why: None,
        };
        self.cluster().map(drop).map_err(unusable)
    }
}
