//! The certificates that all clients of this process trust besides the system's.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use rustls::pki_types::CertificateDer;
use rustls::{ClientConfig, RootCertStore};

use crate::https::certificates;
use crate::verifier::client_config;

#[derive(Clone, PartialEq)]
struct Source {
    certificates: Vec<CertificateDer<'static>>,
    /// The absolute path of their PEM file, if they come from one.
    file: Option<PathBuf>,
}

struct TrustStore {
    /// The sources by the paths that the caller gave.
    sources: BTreeMap<PathBuf, Source>,
    /// It is built on first use, and again after a change.
    config: Option<Arc<ClientConfig>>,
}

static STORE: Mutex<TrustStore> = Mutex::new(TrustStore {
    sources: BTreeMap::new(),
    config: None,
});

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
}

/// Makes all clients of this process trust the certificates of a PEM file, in addition to the system's. They
/// replace those of an earlier call with the same path. A certificate that is not a CA's vouches only for
/// itself. The file is read again whenever a server's certificate is refused.
///
/// # Errors
/// The file can't be read, or holds no valid certificate.
pub fn trust_ca_file(path: &Path) -> Result<(), String> {
    let source = Source {
        certificates: certificates(path)?,
        file: std::path::absolute(path).ok(),
    };
    STORE.lock().set(path, source)
}

/// Like [`trust_ca_file`], for certificates that were read from a file of another format, which is not read
/// again.
///
/// # Errors
/// A certificate is invalid.
pub fn trust(path: &Path, certificates: Vec<CertificateDer<'static>>) -> Result<(), String> {
    STORE.lock().set(
        path,
        Source {
            certificates,
            file: None,
        },
    )
}

/// Reads the PEM files again. One that is unusable, perhaps because it is being copied, keeps its earlier
/// certificates.
pub(super) fn reload() {
    let sources = STORE.lock().sources.clone();
    for (path, old) in sources {
        if let Err(why) = reload_source(&path, &old) {
            tracing::debug!(why, "can't reload trusted certificates");
        }
    }
}

fn reload_source(path: &Path, old: &Source) -> Result<(), String> {
    // Reading a pipe a second time could block for ever.
    let Some(file) = old.file.as_ref().filter(|file| file.is_file()) else {
        return Ok(());
    };
    let new = Source {
        certificates: certificates(file)?,
        file: old.file.clone(),
    };

    let mut store = STORE.lock();
    // Another thread may have read a newer version meanwhile.
    if store.sources.get(path) != Some(old) {
        return Ok(());
    }
    store.set(path, new)
}

/// The TLS configuration. It is the same `Arc` as long as the certificates don't change.
pub(super) fn config() -> io::Result<Arc<ClientConfig>> {
    let mut store = STORE.lock();
    if let Some(config) = &store.config {
        return Ok(Arc::clone(config));
    }
    let mut trusted = rustls_native_certs::load_native_certs().certs;
    for source in store.sources.values() {
        trusted.extend_from_slice(&source.certificates);
    }
    let made = client_config(trusted).map_err(io::Error::other)?;
    Ok(Arc::clone(store.config.insert(Arc::new(made))))
}
