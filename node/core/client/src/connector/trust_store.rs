//! The certificates that a connector trusts besides the system's.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::pki_types::CertificateDer;
use rustls::{ClientConfig, RootCertStore};

use super::Connector;
use crate::https::certificates;
use crate::verifier::client_config;

#[derive(Clone, PartialEq)]
struct Source {
    certificates: Vec<CertificateDer<'static>>,
    /// The absolute path of their PEM file, if they come from one.
    file: Option<PathBuf>,
}

#[derive(Clone, Default)]
pub(super) struct TrustStore {
    /// The sources by the paths that the caller gave.
    sources: BTreeMap<PathBuf, Source>,
    /// It is built on first use, and again after a change.
    config: Option<Arc<ClientConfig>>,
}

impl TrustStore {
    fn set(&mut self, path: &Path, source: Source) -> Result<(), String> {
        for certificate in &source.certificates {
            let added = RootCertStore::empty().add(certificate.clone());
            added.map_err(|error| format!("{}: {error}", path.display()))?;
        }
        if self.sources.get(path) != Some(&source) {
            self.sources.insert(path.to_owned(), source);
            self.config = None;
        }
        Ok(())
    }

    /// The TLS configuration. It is the same `Arc` as long as the certificates don't change.
    pub(super) fn config(&mut self) -> io::Result<Arc<ClientConfig>> {
        if let Some(config) = &self.config {
            return Ok(Arc::clone(config));
        }
        let mut trusted = rustls_native_certs::load_native_certs().certs;
        for source in self.sources.values() {
            trusted.extend_from_slice(&source.certificates);
        }
        let made = client_config(trusted).map_err(io::Error::other)?;
        Ok(Arc::clone(self.config.insert(Arc::new(made))))
    }
}

impl Connector {
    /// A connector that also trusts the certificates of a PEM file. They replace those of an earlier call with
    /// the same path. A certificate that is not a CA's vouches only for itself. The file is read again
    /// whenever a server's certificate is refused.
    ///
    /// # Errors
    /// The file can't be read, or holds no valid certificate.
    pub fn with_ca_file(&self, path: &Path) -> Result<Self, String> {
        let source = Source {
            certificates: certificates(path)?,
            file: std::path::absolute(path).ok(),
        };
        self.with_source(path, source)
    }

    /// Like [`Connector::with_ca_file`], for certificates that were read from a file of another format, which
    /// is not read again.
    ///
    /// # Errors
    /// A certificate is invalid.
    #[doc(hidden)]
    pub fn with_certificates(
        &self,
        path: &Path,
        certificates: Vec<CertificateDer<'static>>,
    ) -> Result<Self, String> {
        self.with_source(
            path,
            Source {
                certificates,
                file: None,
            },
        )
    }

    fn with_source(&self, path: &Path, source: Source) -> Result<Self, String> {
        let mut settings = self.copy_settings();
        settings.trust.set(path, source)?;
        Ok(Self::of(settings))
    }

    /// Reads the PEM files again. One that is unusable, perhaps because it is being copied, keeps its earlier
    /// certificates.
    pub(super) fn reload(&self) {
        let sources = self.settings.lock().trust.sources.clone();
        for (path, old) in sources {
            if let Err(why) = self.reload_source(&path, &old) {
                tracing::debug!(why, "can't reload trusted certificates");
            }
        }
    }

    fn reload_source(&self, path: &Path, old: &Source) -> Result<(), String> {
        // Reading a pipe a second time could block for ever.
        let Some(file) = old.file.as_ref().filter(|file| file.is_file()) else {
            return Ok(());
        };
        let new = Source {
            certificates: certificates(file)?,
            file: old.file.clone(),
        };

        let store = &mut self.settings.lock().trust;
        // Another thread may have read a newer version meanwhile.
        if store.sources.get(path) != Some(old) {
            return Ok(());
        }
        store.set(path, new)
    }
}
