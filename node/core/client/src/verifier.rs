//! Verifies a server's certificate against trusted ones, of which only those of CAs may vouch for others.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};

use crate::certificate::Scope;
use crate::https::provider;

/// The configuration of a TLS client that trusts these certificates. Malformed ones are ignored.
///
/// # Errors
/// The cryptography supports no version of TLS.
pub fn client_config(trusted: Vec<CertificateDer<'static>>) -> Result<ClientConfig, Error> {
    let builder = ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions()?;
    let verifier = Arc::new(Verifier::new(trusted));
    Ok(builder
        .dangerous()
        .with_custom_certificate_verifier(verifier)
        .with_no_client_auth())
}

#[derive(Debug)]
pub(crate) struct Verifier {
    /// The trusted certificates, each with its subject.
    trusted: Vec<(Vec<u8>, CertificateDer<'static>)>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Verifier {
    pub(crate) fn new(trusted: Vec<CertificateDer<'static>>) -> Self {
        let with_subject = |certificate: CertificateDer<'static>| {
            let subject = webpki::anchor_from_trusted_cert(&certificate)
                .ok()?
                .subject
                .to_vec();
            Some((subject, certificate))
        };
        Verifier {
            trusted: trusted.into_iter().filter_map(with_subject).collect(),
            algorithms: provider().signature_verification_algorithms,
        }
    }

    /// The trusted certificates that may vouch for a chain: the CAs that it names as issuers, and its own
    /// first certificate. As its own issuer, that one still undergoes the checks of its dates and its
    /// purpose.
    fn roots(&self, presented: &CertificateDer<'_>, intermediates: &[CertificateDer<'_>]) -> RootCertStore {
        let chain = [presented].into_iter().chain(intermediates);
        let chain: Vec<_> = chain
            .filter_map(|link| webpki::EndEntityCert::try_from(link).ok())
            .collect();
        let mut roots = RootCertStore::empty();
        for (subject, certificate) in &self.trusted {
            let is_named = chain.iter().any(|link| link.issuer() == subject);
            if certificate[..] == presented[..]
                || (is_named && Scope::of(certificate).is_some_and(|scope| scope.is_issuer))
            {
                roots.add_parsable_certificates([certificate.clone()]);
            }
        }
        roots
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        presented: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let parsed = ParsedCertificate::try_from(presented)?;
        let roots = self.roots(presented, intermediates);
        verify_server_cert_signed_by_trust_anchor(&parsed, &roots, intermediates, now, self.algorithms.all)?;
        verify_server_name(&parsed, name)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
