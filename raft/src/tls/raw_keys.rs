//! rustls configurations for TLS 1.3 with raw Ed25519 public keys (RFC 7250) on both sides.
//!
//! The handshake proves only that the peer holds the key it presents. Whether that key is accepted is checked
//! right after it, before anything is sent, so that the refusal can give a reason. Sessions are never
//! resumed, and all messages have fixed sizes.

use std::io;
use std::sync::{Arc, OnceLock};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{ResolvesClientCert, Resumption};
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms, ring, verify_tls13_signature_with_raw_key};
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer, ServerName, SubjectPublicKeyInfoDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{AlwaysResolvesServerRawPublicKeys, NoServerSessionStorage};
use rustls::sign::CertifiedKey;
use rustls::version::TLS13;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, DistinguishedName, Error, ServerConfig,
    SignatureScheme,
};

use super::trust::NodeKey;
use crate::config::Secret;

/// The DER encodings of Ed25519 keys (RFC 8410), up to the key's 32 bytes.
const PRIVATE_PREFIX: &[u8] = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";
const PUBLIC_PREFIX: &[u8] = b"\x30\x2a\x30\x05\x06\x03\x2b\x65\x70\x03\x21\x00";

/// A key that this node can authenticate with.
#[derive(Clone)]
pub(super) struct OwnKey {
    pub(super) public: NodeKey,
    signer: Arc<CertifiedKey>,
}

impl OwnKey {
    pub(super) fn new(seed: &Secret) -> io::Result<OwnKey> {
        let der = PrivatePkcs8KeyDer::from([PRIVATE_PREFIX, &seed.0].concat());
        let key = ring::sign::any_eddsa_type(&der).map_err(io::Error::other)?;
        let spki = key.public_key().map(|spki| spki.to_vec()).unwrap_or_default();
        Ok(OwnKey {
            public: public_key(&spki).map_err(io::Error::other)?,
            signer: Arc::new(CertifiedKey::new(vec![spki.into()], key)),
        })
    }
}

/// The Ed25519 key in a SubjectPublicKeyInfo.
pub(super) fn public_key(spki: &[u8]) -> Result<NodeKey, Error> {
    let key = spki
        .strip_prefix(PUBLIC_PREFIX)
        .and_then(|key| key.try_into().ok());
    key.ok_or(Error::InvalidCertificate(CertificateError::BadEncoding))
}

#[expect(
    deprecated,
    reason = "ring has no post-quantum key exchange, but builds with only a C compiler"
)]
fn provider() -> Arc<CryptoProvider> {
    Arc::new(CryptoProvider {
        cipher_suites: vec![
            ring::cipher_suite::TLS13_AES_128_GCM_SHA256,
            ring::cipher_suite::TLS13_CHACHA20_POLY1305_SHA256,
        ],
        kx_groups: vec![ring::kx_group::X25519],
        ..ring::default_provider()
    })
}

/// The configuration of one outgoing connection.
pub(super) fn client(key: Arc<ClientKey>) -> Result<Arc<ClientConfig>, Error> {
    let provider = provider();
    let verifier = AnyKey(provider.signature_verification_algorithms);
    let mut config = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
        .with_client_cert_resolver(key);
    config.resumption = Resumption::disabled();
    config.enable_sni = false;
    Ok(Arc::new(config))
}

/// The configuration of one incoming connection.
pub(super) fn server(key: OwnKey) -> Result<Arc<ServerConfig>, Error> {
    let provider = provider();
    let verifier = AnyKey(provider.signature_verification_algorithms);
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&TLS13])?
        .with_client_cert_verifier(Arc::new(verifier))
        .with_cert_resolver(Arc::new(AlwaysResolvesServerRawPublicKeys::new(key.signer)));
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Ok(Arc::new(config))
}

/// The client's key, which is chosen once the server has said which it accepts.
#[derive(Debug, Default)]
pub(super) struct ClientKey(OnceLock<Arc<CertifiedKey>>);

impl ClientKey {
    pub(super) fn choose(&self, key: OwnKey) {
        self.0.get_or_init(|| key.signer);
    }
}

impl ResolvesClientCert for ClientKey {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.0.get().cloned()
    }

    fn only_raw_public_keys(&self) -> bool {
        true
    }

    fn has_certs(&self) -> bool {
        true
    }
}

/// Accepts any Ed25519 key whose holder has signed the handshake.
#[derive(Debug)]
struct AnyKey(WebPkiSupportedAlgorithms);

/// The methods that the verifiers of both sides have in common.
macro_rules! verify_signatures {
    () => {
        fn verify_tls12_signature(
            &self,
            _: &[u8],
            _: &CertificateDer<'_>,
            _: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            Err(Error::General("peers use TLS 1.3 only".into()))
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            key: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            let key = SubjectPublicKeyInfoDer::from(key.as_ref());
            verify_tls13_signature_with_raw_key(message, &key, signature, &self.0)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            vec![SignatureScheme::ED25519]
        }

        fn requires_raw_public_keys(&self) -> bool {
            true
        }
    };
}

impl ServerCertVerifier for AnyKey {
    fn verify_server_cert(
        &self,
        key: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        public_key(key).map(|_| ServerCertVerified::assertion())
    }

    verify_signatures!();
}

impl ClientCertVerifier for AnyKey {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        key: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        public_key(key).map(|_| ClientCertVerified::assertion())
    }

    verify_signatures!();
}

#[cfg(test)]
impl OwnKey {
    /// Presents another's public key without holding its secret.
    pub(super) fn posing_as(&self, other: &OwnKey) -> OwnKey {
        let signer = CertifiedKey::new(other.signer.cert.clone(), Arc::clone(&self.signer.key));
        OwnKey {
            public: other.public,
            signer: Arc::new(signer),
        }
    }
}
