//! The certificate and private key with which a node serves HTTPS.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, fs};

use gridseal_client::https::{certificates, provider};
use ledger::Timestamp;
use parking_lot::Mutex;
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::pki_types::pem::{self, PemObject as _};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::{CertificateError, Error, RootCertStore, ServerConfig};

use crate::cluster::{HttpsFiles, split_scheme};

/// A certificate with its key, checked to belong together. Clones share it.
#[derive(Clone)]
pub struct HttpsIdentity(Arc<Mutex<(Arc<ServerConfig>, Vec<CertificateDer<'static>>)>>);

impl fmt::Debug for HttpsIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("HttpsIdentity(…)")
    }
}

impl HttpsIdentity {
    /// Serves with `config`, whose certificates are `chain`.
    pub fn new(config: ServerConfig, chain: Vec<CertificateDer<'static>>) -> Self {
        HttpsIdentity(Arc::new(Mutex::new((Arc::new(config), chain))))
    }

    /// The settings for the next connection.
    pub fn config(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.0.lock().0)
    }

    /// When the certificate expires, if that can be read.
    #[must_use]
    pub fn expires(&self) -> Option<Timestamp> {
        self.0.lock().1.first().and_then(expiry)
    }

    /// Reads both files again, for new connections to a node that clients reach at `address`.
    ///
    /// # Errors
    /// As [`HttpsIdentity::load`], the new certificate is not valid at `now`, or the previous one names that host
    /// and the new one doesn't. The previous one then stays in use.
    pub fn reload(&self, files: &HttpsFiles, address: Option<&str>, now: Timestamp) -> Result<(), String> {
        let (config, chain) = Self::load(files)?.0.lock().clone();
        let file = files.cert.display();
        let now = Duration::from_millis(now.get());
        // Clients may not need the rest of the chain, such as an expired cross-signature.
        for (certificate, which) in chain.iter().zip(["the certificate", "its issuer's certificate"]) {
            let (problem, at) = match error_at(certificate, now) {
                Some(CertificateError::ExpiredContext { not_after, .. }) => ("expired at", not_after),
                Some(CertificateError::NotValidYetContext { not_before, .. }) => {
                    ("is not valid before", not_before)
                }
                Some(CertificateError::Expired) => {
                    return Err(format!("{file}: {which} expires before it becomes valid"));
                }
                _ => continue,
            };
            let at = jiff::Timestamp::from_second(at.as_secs().cast_signed()).unwrap_or(jiff::Timestamp::MAX);
            return Err(format!("{file}: {which} {problem} {at}"));
        }
        let mut current = self.0.lock();
        if let Some(address) = address
            && names_host(&current.1, address)
            && !names_host(&chain, address)
        {
            return Err(format!(
                "{file}: the certificate doesn't name the host of {address}"
            ));
        }
        *current = (config, chain);
        Ok(())
    }

    /// Reads both files.
    ///
    /// # Errors
    /// A file is missing or not PEM, the key is readable by all users, or it is not the certificate's.
    pub fn load(files: &HttpsFiles) -> Result<Self, String> {
        let chain = certificates(&files.cert)?;
        let private = private_key(&files.key)?;
        let cert = files.cert.display();
        let key = files.key.display();
        let config = ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .and_then(|builder| {
                builder
                    .with_no_client_auth()
                    .with_single_cert(chain.clone(), private)
            });
        match config {
            Ok(mut config) => {
                config.alpn_protocols = vec![b"http/1.1".to_vec()];
                Ok(HttpsIdentity::new(config, chain))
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

/// The first error from verifying a certificate at a Unix time without any trusted root. rustls reveals its
/// validity period only there.
fn error_at(certificate: &CertificateDer<'_>, time: Duration) -> Option<CertificateError> {
    let parsed = certificate.try_into().ok()?;
    let time = UnixTime::since_unix_epoch(time);
    match verify_server_cert_signed_by_trust_anchor(&parsed, &RootCertStore::empty(), &[], time, &[]) {
        Err(Error::InvalidCertificate(error)) => Some(error),
        _ => None,
    }
}

pub(crate) fn expiry(certificate: &CertificateDer<'_>) -> Option<Timestamp> {
    match error_at(certificate, Duration::MAX)? {
        CertificateError::ExpiredContext { not_after, .. } => {
            Some(Timestamp::ZERO.plus(not_after.as_secs().saturating_mul(1000)))
        }
        _ => None,
    }
}

/// Whether a chain's first certificate is for the host of an API address.
fn names_host(chain: &[CertificateDer<'_>], address: &str) -> bool {
    let (_, authority) = split_scheme(address);
    let host = authority.rsplit_once(':').map_or(authority, |(host, _)| host);
    let name = ServerName::try_from(host.trim_matches(['[', ']'])).ok();
    let parsed = chain.first().and_then(|certificate| certificate.try_into().ok());
    parsed
        .zip(name)
        .is_some_and(|(parsed, name)| verify_server_name(&parsed, &name).is_ok())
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
