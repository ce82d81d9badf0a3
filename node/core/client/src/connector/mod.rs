//! Opens connections to a node's API, with TLS for `https://` addresses.

mod trust_store;

use std::io;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::future::BoxFuture;
use hyper::Uri;
use hyper_util::client::legacy::connect::{Connected, Connection, HttpConnector};
use hyper_util::rt::TokioIo;
use rustls::pki_types::ServerName;
use rustls::{CertificateError, ClientConfig};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

pub use self::trust_store::{trust, trust_ca_file};
use crate::address::{DIAL_OUT_API_DOMAIN, on_loopback, split_scheme};

/// The timeout for opening a connection, and separately for its TLS handshake.
pub(crate) const CONNECT: Duration = Duration::from_secs(5);

/// Connects to `host:port` or `https://host:port`.
///
/// # Errors
/// The network's error; `InvalidData` if the certificate is refused or the port doesn't serve HTTPS.
pub async fn connect(address: &str) -> io::Result<Box<dyn Socket>> {
    let (https, authority) = split_scheme(address);
    let local = local_address(authority);
    let stream = TcpStream::connect(local.as_deref().unwrap_or(authority)).await?;
    stream.set_nodelay(true)?;
    let host = authority.rsplit_once(':').map_or(authority, |(host, _)| host);
    Ok(if https {
        Box::new(secure(stream, host).await?)
    } else {
        Box::new(stream)
    })
}

/// Where a node that only dials out listens, if `host:port` is its API. Not every resolver knows the names under `localhost`.
fn local_address(authority: &str) -> Option<String> {
    let (host, _) = authority.rsplit_once(':')?;
    host.ends_with(DIAL_OUT_API_DOMAIN)
        .then(|| on_loopback(authority))
}

/// Starts TLS. A refused certificate may have been renewed, so this reconnects once if the trusted files have changed.
async fn secure(stream: TcpStream, host: &str) -> io::Result<TlsStream<TcpStream>> {
    let address = stream.peer_addr()?;
    let config = trust_store::config()?;
    let refusal = match handshake(stream, host, Arc::clone(&config)).await {
        Err(error) if is_refused_certificate(&error) => error,
        outcome => return outcome.map_err(explain),
    };

    tokio::task::spawn_blocking(trust_store::reload).await?;
    let reloaded = trust_store::config()?;
    if Arc::ptr_eq(&config, &reloaded) {
        return Err(explain(refusal));
    }

    let stream = timeout(CONNECT, TcpStream::connect(address)).await??;
    stream.set_nodelay(true)?;
    handshake(stream, host, reloaded).await.map_err(explain)
}

async fn handshake(
    stream: TcpStream,
    host: &str,
    config: Arc<ClientConfig>,
) -> io::Result<TlsStream<TcpStream>> {
    let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned());
    let name = name.map_err(|error| io::Error::new(io::ErrorKind::InvalidInput, error))?;
    let handshake = timeout(CONNECT, TlsConnector::from(config).connect(name, stream)).await;
    handshake.map_err(|_| io::Error::new(io::ErrorKind::TimedOut, "the TLS handshake timed out"))?
}

fn is_refused_certificate(error: &io::Error) -> bool {
    let cause = error.get_ref().and_then(|inner| inner.downcast_ref());
    matches!(cause, Some(rustls::Error::InvalidCertificate(_)))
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
        let local = uri
            .authority()
            .and_then(|authority| local_address(authority.as_str()))
            .and_then(|address| format!("http://{address}").parse().ok());
        let connecting = self.0.call(local.unwrap_or_else(|| uri.clone()));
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
