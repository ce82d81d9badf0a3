//! The certificate and private key with which a node serves HTTPS.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, fs};

use ledger::Timestamp;
use parking_lot::Mutex;
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::pki_types::pem::{self, PemObject as _};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::{CertificateError, Error, RootCertStore, ServerConfig};

use crate::base::config::HttpsFiles;
use crate::base::https::{certificates, provider};

/// A certificate with its key, checked to belong together. Clones share it.
#[derive(Clone)]
pub struct HttpsIdentity(Arc<Mutex<(Arc<ServerConfig>, Option<Timestamp>)>>);

impl fmt::Debug for HttpsIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("HttpsIdentity(…)")
    }
}

impl HttpsIdentity {
    pub(crate) fn new(config: ServerConfig, expires: Option<Timestamp>) -> Self {
        HttpsIdentity(Arc::new(Mutex::new((Arc::new(config), expires))))
    }

    pub(crate) fn config(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.0.lock().0)
    }

    /// When the certificate expires, if that can be read.
    #[must_use]
    pub fn expires(&self) -> Option<Timestamp> {
        self.0.lock().1
    }

    /// Reads both files again, for new connections.
    ///
    /// # Errors
    /// As [`HttpsIdentity::load`]; the previous certificate then stays in use.
    pub fn reload(&self, files: &HttpsFiles) -> Result<(), String> {
        let new = Self::load(files)?;
        *self.0.lock() = (new.config(), new.expires());
        Ok(())
    }

    /// Reads both files.
    ///
    /// # Errors
    /// A file is missing or not PEM, the key is readable by all users, or it is not the certificate's.
    pub fn load(files: &HttpsFiles) -> Result<Self, String> {
        let (chain, private) = (certificates(&files.cert)?, private_key(&files.key)?);
        let (cert, key) = (files.cert.display(), files.key.display());
        let expires = chain.first().and_then(expiry);
        let config = ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .and_then(|builder| builder.with_no_client_auth().with_single_cert(chain, private));
        match config {
            Ok(mut config) => {
                config.alpn_protocols = vec![b"http/1.1".to_vec()];
                Ok(HttpsIdentity::new(config, expires))
            }
            Err(Error::InconsistentKeys(_)) => Err(format!(
                "{key}: this is not the key of the first certificate in {cert}"
            )),
            Err(Error::InvalidCertificate(why)) => Err(format!("{cert}: invalid certificate: {why}")),
            Err(error) => Err(format!(
                "{key}: unusable key ({error}); expected RSA of 2048 to 4096 bits, ECDSA P-256 or P-384, or Ed25519"
            )),
        }
    }
}

/// The certificate's expiry time. rustls reveals it only in the error from verifying the certificate at a later time.
fn expiry(certificate: &CertificateDer<'_>) -> Option<Timestamp> {
    let (parsed, never) = (
        certificate.try_into().ok()?,
        UnixTime::since_unix_epoch(Duration::MAX),
    );
    match verify_server_cert_signed_by_trust_anchor(&parsed, &RootCertStore::empty(), &[], never, &[]) {
        Err(Error::InvalidCertificate(CertificateError::ExpiredContext { not_after, .. })) => {
            Some(Timestamp::ZERO.plus(not_after.as_secs().saturating_mul(1000)))
        }
        _ => None,
    }
}

/// Reads the private key. The file's group may read it, as certificate tools often arrange.
fn private_key(path: &Path) -> Result<PrivateKeyDer<'static>, String> {
    let name = path.display();
    let metadata = fs::metadata(path).map_err(|error| format!("{name}: {error}"))?;
    let mode = metadata.permissions().mode() & 0o777;
    if metadata.is_file() && mode & 0o007 != 0 {
        return Err(format!(
            "{name}: all users can access this key (mode {mode:o}); run: chmod 600 {name}"
        ));
    }
    PrivateKeyDer::from_pem_file(path).map_err(|error| match error {
        pem::Error::Io(error) => format!("{name}: {error}"),
        // The parser's message may quote the key.
        _ => format!("{name}: expected an unencrypted private key in PEM format (BEGIN PRIVATE KEY)"),
    })
}
