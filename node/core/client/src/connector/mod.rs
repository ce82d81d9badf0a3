//! Opens connections to a node's API, with TLS for `https://` addresses.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::future::BoxFuture;
use hyper::Uri;
use hyper_util::client::legacy::connect::{Connected, Connection, HttpConnector};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{CertificateError, ClientConfig, RootCertStore};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use crate::address::split_scheme;
use crate::https::certificates;
use crate::verifier::client_config;

/// The timeout for opening a connection, and separately for its TLS handshake.
pub(crate) const CONNECT: Duration = Duration::from_secs(5);

/// Certificates by the file that they come from.
type Trusted = BTreeMap<PathBuf, Vec<CertificateDer<'static>>>;

/// The certificates that this process trusts besides the system's, and the TLS configuration, which is built on first use.
static TRUST: Mutex<(Trusted, Option<Arc<ClientConfig>>)> = Mutex::new((BTreeMap::new(), None));

/// Makes all clients of this process trust the certificates of a PEM file, in addition to the system's. They replace those of an
/// earlier call with the same path. A certificate that is not a CA's vouches only for itself.
///
/// # Errors
/// The file can't be read, or holds no valid certificate.
pub fn trust_ca_file(path: &Path) -> Result<(), String> {
    trust(path, certificates(path)?)
}

/// Like [`trust_ca_file`], for certificates that were read from a file of another format.
///
/// # Errors
/// A certificate is invalid.
pub fn trust(path: &Path, certificates: Vec<CertificateDer<'static>>) -> Result<(), String> {
    for certificate in &certificates {
        let added = RootCertStore::empty().add(certificate.clone());
        added.map_err(|error| format!("{}: {error}", path.display()))?;
    }
    let (trusted, config) = &mut *TRUST.lock();
    if trusted.get(path) != Some(&certificates) {
        trusted.insert(path.to_owned(), certificates);
        *config = None;
    }
    Ok(())
}

fn config() -> io::Result<Arc<ClientConfig>> {
    let (named, config) = &mut *TRUST.lock();
    if let Some(config) = config {
        return Ok(Arc::clone(config));
    }
    let mut trusted = rustls_native_certs::load_native_certs().certs;
    trusted.extend(named.values().flatten().cloned());
    let made = client_config(trusted).map_err(io::Error::other)?;
    Ok(Arc::clone(config.insert(Arc::new(made))))
}

/// Connects to `host:port` or `https://host:port`.
///
/// # Errors
/// The network's error; `InvalidData` if the certificate is refused or the port doesn't serve HTTPS.
pub async fn connect(address: &str) -> io::Result<Box<dyn Socket>> {
    let (https, authority) = split_scheme(address);
    let stream = TcpStream::connect(authority).await?;
    stream.set_nodelay(true)?;
    let host = authority.rsplit_once(':').map_or(authority, |(host, _)| host);
    Ok(match https {
        true => Box::new(secure(stream, host).await?),
        false => Box::new(stream),
    })
}

async fn secure(stream: TcpStream, host: &str) -> io::Result<TlsStream<TcpStream>> {
    let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned());
    let name = name.map_err(|error| io::Error::new(io::ErrorKind::InvalidInput, error))?;
    let handshake = timeout(CONNECT, TlsConnector::from(config()?).connect(name, stream)).await;
    let silent = |_| io::Error::new(io::ErrorKind::TimedOut, "the TLS handshake timed out");
    handshake.map_err(silent)?.map_err(explain)
}

/// Adds a hint to the errors that common misconfigurations cause.
fn explain(error: io::Error) -> io::Error {
    use rustls::Error::{InvalidCertificate, InvalidMessage};
    let why = match error.get_ref().and_then(|inner| inner.downcast_ref()) {
        Some(InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::BadSignature)) => {
            "the certificate's issuer is not trusted; name its certificate with --ca FILE, or as tls.ca in the cluster file. \
             If the node has a new card, run `gridseal member add` with it"
        }
        Some(InvalidCertificate(CertificateError::Other(other)))
            if matches!(other.0.downcast_ref(), Some(webpki::Error::CaUsedAsEndEntity)) =>
        {
            "the node presents a CA's certificate; it needs one with basicConstraints CA:FALSE"
        }
        Some(InvalidMessage(_)) => "this port doesn't serve HTTPS; try the address without https://",
        _ => return error,
    };
    io::Error::new(error.kind(), why)
}

/// A connection to a node, with or without TLS.
pub trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Socket for T {}

impl Connection for Box<dyn Socket> {
    fn connected(&self) -> Connected {
        Connected::new()
    }
}

/// Opens the connections of a pool.
#[derive(Clone, Debug)]
pub(crate) struct Connector(HttpConnector);

impl Connector {
    pub(crate) fn new() -> Self {
        let mut tcp = HttpConnector::new();
        tcp.set_nodelay(true);
        tcp.set_connect_timeout(Some(CONNECT));
        tcp.enforce_http(false);
        Connector(tcp)
    }
}

impl tower::Service<Uri> for Connector {
    type Response = TokioIo<Box<dyn Socket>>;
    type Error = Box<dyn std::error::Error + Send + Sync>;
    type Future = BoxFuture<'static, Result<Self::Response, Self::Error>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        self.0.poll_ready(cx).map_err(Into::into)
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let connecting = self.0.call(uri.clone());
        Box::pin(async move {
            let stream = connecting.await?.into_inner();
            let stream: Box<dyn Socket> = match uri.scheme_str() {
                Some("https") => Box::new(secure(stream, uri.host().unwrap_or_default()).await?),
                _ => Box::new(stream),
            };
            Ok(TokioIo::new(stream))
        })
    }
}
