//! A node's self-signed HTTPS certificate, and the file `https.key`, which holds it together with its private
//! key. That of a card is in the data directory, and that of `gridseal keys init` in the node's directory.

use std::path::{Path, PathBuf};

pub use gridseal_client::address::host_of;
use gridseal_client::certificate::Scope;
use gridseal_client::https::certificates;
use ledger::crypto::digest::digest;
use ledger::{NodeId, Timestamp};
use rcgen::{CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, KeyPair};
use rustls::pki_types::{CertificateDer, ServerName};

use super::key_file::replace;
use super::{IdentityError, node_dir};
use crate::cluster::{HttpsFiles, split_scheme};
use crate::{https, to_pem};

/// How long a certificate lasts. Apple's systems refuse more than 825 days.
const LIFETIME_DAYS: u64 = 730;
const DAY_MS: u64 = 86_400_000;

/// A certificate that vouches for one host and nothing else.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostCertificate(CertificateDer<'static>);

/// A new certificate with its private key, not yet stored.
pub struct NewCertificate {
    /// The public part.
    pub certificate: HostCertificate,
    key: KeyPair,
}

/// The files of the generated certificate in a directory. One file holds both parts, so that a renewal is
/// atomic.
#[must_use]
pub fn https_files(data: &Path) -> HttpsFiles {
    HttpsFiles {
        cert: path(data),
        key: path(data),
    }
}

/// The files of a node's generated certificate: those in its own directory if they exist, and else those of a
/// card.
#[must_use]
pub fn generated_files(data: &Path, node: NodeId) -> HttpsFiles {
    let own = https_files(&node_dir(data, node));
    if own.key.exists() { own } else { https_files(data) }
}

fn path(data: &Path) -> PathBuf {
    data.join("https.key")
}

impl HostCertificate {
    /// Accepts a certificate in DER for the node with this API address.
    ///
    /// # Errors
    /// It is malformed, or vouches for more or less than that host.
    pub fn new(der: Vec<u8>, api: &str) -> Result<Self, String> {
        let der = CertificateDer::from(der);
        let host = host_of(api);
        let is_usable = rustls::server::ParsedCertificate::try_from(&der).is_ok();
        let scope = Scope::of(&der).filter(|_| is_usable);
        let scope = scope.ok_or("the certificate is malformed")?;
        let is_for_host = ServerName::try_from(host).is_ok_and(|name| scope.hosts == [Some(name.to_owned())]);
        if split_scheme(api).0 && is_for_host && !scope.is_issuer {
            Ok(HostCertificate(der))
        } else {
            Err(format!(
                "the certificate must have CA:FALSE and name only the host of the https:// address {api:?}"
            ))
        }
    }

    /// Makes a P-256 key and a certificate for the host of an API address. Chromium refuses Ed25519
    /// certificates.
    ///
    /// # Errors
    /// The host is neither a DNS name nor an IP address, or there is no randomness.
    pub fn generate(api: &str, now: Timestamp) -> Result<NewCertificate, String> {
        let host = host_of(api);
        ServerName::try_from(host)
            .map_err(|_| format!("{host:?} is neither a DNS name nor an IP address"))?;
        let sign = || {
            let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
            let mut params = CertificateParams::new([host.to_owned()])?;
            // OpenSSL finds a trusted certificate by its subject, which must therefore be unique.
            let unique = hex::encode(&digest("https-key", key.public_key_raw()).0[..8]);
            params.distinguished_name = DistinguishedName::new();
            params
                .distinguished_name
                .push(DnType::CommonName, format!("GridSeal node {unique}"));
            params.is_ca = IsCa::ExplicitNoCa;
            params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
            let at = |ms| rcgen::date_time_ymd(1970, 1, 1) + std::time::Duration::from_secs(ms / 1000);
            // Other hosts' clocks may be behind.
            params.not_before = at(now.get().saturating_sub(DAY_MS));
            params.not_after = at(now.get() + LIFETIME_DAYS * DAY_MS);
            let certificate = HostCertificate(params.self_signed(&key)?.into());
            Ok(NewCertificate { certificate, key })
        };
        sign().map_err(|error: rcgen::Error| format!("can't make a certificate: {error}"))
    }

    /// The certificate in a data directory, if there is one for this API address.
    ///
    /// # Errors
    /// The file exists and can't be read.
    pub fn load(data: &Path, api: &str) -> Result<Option<Self>, String> {
        if !path(data).exists() {
            return Ok(None);
        }
        let first = certificates(&path(data))?.into_iter().next();
        Ok(first.and_then(|der| HostCertificate::new(der.to_vec(), api).ok()))
    }

    /// The certificate in DER.
    #[must_use]
    pub fn der(&self) -> &CertificateDer<'static> {
        &self.0
    }

    /// The certificate in PEM format.
    #[must_use]
    pub fn pem(&self) -> String {
        to_pem("CERTIFICATE", &self.0)
    }

    /// When it expires.
    #[must_use]
    pub fn expires(&self) -> Timestamp {
        https::expiry(&self.0).unwrap_or(Timestamp::ZERO)
    }
}

impl NewCertificate {
    /// Replaces the data directory's certificate and key, atomically and durably.
    ///
    /// # Errors
    /// The file can't be written.
    pub fn store(&self, data: &Path) -> Result<(), IdentityError> {
        let text = self.key.serialize_pem() + &self.certificate.pem();
        replace(&path(data), &data.join("https.next"), text.as_bytes(), 0o600)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::https::HttpsIdentity;

    #[test]
    fn a_generated_certificate_is_served_for_its_host_for_two_years() {
        let (data, now) = (
            tempfile::tempdir().expect("a directory"),
            Timestamp::ZERO.plus(20_000 * DAY_MS),
        );
        for api in [
            "https://Coop.example:3000",
            "https://10.0.0.1:1",
            "https://[::1]:1",
        ] {
            let new = HostCertificate::generate(api, now).expect("a certificate");
            new.store(data.path()).expect("stored");
            let served = HttpsIdentity::load(&https_files(data.path())).expect("a key and its certificate");
            assert_eq!(served.expires(), Some(now.plus(730 * DAY_MS)));
            assert_eq!(HostCertificate::load(data.path(), api), Ok(Some(new.certificate)));
            assert_eq!(HostCertificate::load(data.path(), "https://other:3000"), Ok(None));
        }
    }

    #[test]
    fn a_certificate_that_vouches_for_more_than_its_host_is_refused() {
        let accepts = |hosts: &[&str], is_ca, api| {
            let mut params =
                CertificateParams::new(Vec::from_iter(hosts.iter().map(|host| (*host).to_owned())))
                    .expect("hosts");
            params.is_ca = is_ca;
            let made = params.self_signed(&KeyPair::generate().expect("a key"));
            HostCertificate::new(made.expect("a certificate").der().to_vec(), api).is_ok()
        };
        let (leaf, api) = (IsCa::ExplicitNoCa, "https://a.example:1");
        assert!(accepts(&["a.example"], leaf, api));
        assert!(!accepts(&["a.example"], leaf, "a.example:1"));
        assert!(!accepts(
            &["a.example"],
            IsCa::Ca(rcgen::BasicConstraints::Unconstrained),
            api
        ));
        for hosts in [
            &[][..],
            &["b.example"],
            &["*.example"],
            &["a.example", "b.example"],
            &["a.example", "10.0.0.1"],
        ] {
            assert!(!accepts(hosts, leaf, api), "{hosts:?}");
        }
    }
}
