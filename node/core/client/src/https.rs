//! Code shared by the HTTPS server and client: the cryptography, and certificates in PEM files.

use std::path::Path;
use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::{self, PemObject as _};

/// The cryptography for TLS.
#[expect(
    deprecated,
    reason = "ring has no post-quantum key exchange, but builds with only a C compiler"
)]
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// The certificates of a file; at least one.
///
/// # Errors
/// Returns a message that starts with the file's name.
pub fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let read = CertificateDer::pem_file_iter(path).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    match read {
        Ok(certificates) if !certificates.is_empty() => Ok(certificates),
        Err(pem::Error::Io(error)) => Err(format!("{}: {error}", path.display())),
        // The parser's message may quote the file, which may be a key.
        _ => Err(format!(
            "{}: expected certificates in PEM format (BEGIN CERTIFICATE)",
            path.display()
        )),
    }
}
