//! TLS connections to the broker.

use std::io;
use std::sync::Arc;

use gridseal_client::{https, verifier};
use rustls::CertificateError;
use rustls::pki_types::ServerName;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use crate::config::Broker;
use crate::error::Error;

/// Why the broker's certificate is not accepted. Mosquitto's own tools accept more, so the message says what
/// is needed.
#[derive(Debug, thiserror::Error)]
#[error(
    "its certificate is refused, because {why}. It must be of version 3, have the host in its subjectAltName and \
     basicConstraints=CA:FALSE, and be in the file `ca` or be signed by a CA that is. This makes such a certificate: \
     `openssl req -x509 -newkey rsa:2048 -nodes -days 3650 -subj /CN=broker -addext subjectAltName={name} \
     -addext basicConstraints=CA:FALSE -keyout broker.key -out broker.crt`"
)]
struct Refused {
    why: String,
    /// The host, as OpenSSL writes an alternative name.
    name: String,
}

pub(crate) fn connector(broker: &Broker) -> Result<TlsConnector, Error> {
    let trusted = match &broker.ca {
        Some(path) => https::certificates(path).map_err(Error::Config)?,
        None => rustls_native_certs::load_native_certs().certs,
    };
    let config = verifier::client_config(trusted).map_err(|error| Error::Config(format!("TLS: {error}")))?;
    Ok(Arc::new(config).into())
}

pub(crate) async fn connect(
    tls: TlsConnector,
    host: String,
    stream: TcpStream,
) -> io::Result<TlsStream<TcpStream>> {
    let name = ServerName::try_from(host.clone()).map_err(io::Error::other)?;
    let kind = if matches!(name, ServerName::IpAddress(_)) {
        "IP"
    } else {
        "DNS"
    };
    tls.connect(name, stream).await.map_err(|error| {
        match error.get_ref().and_then(|cause| cause.downcast_ref()) {
            Some(rustls::Error::InvalidCertificate(why)) => io::Error::other(Refused {
                why: describe(why),
                name: format!("{kind}:{host}"),
            }),
            _ => error,
        }
    })
}

fn describe(why: &CertificateError) -> String {
    match why {
        CertificateError::UnknownIssuer => "no trusted certificate has signed it".to_owned(),
        CertificateError::Other(other) => format!("its form doesn't suit a server ({other})"),
        _ => format!("of this error: {why}"),
    }
}
