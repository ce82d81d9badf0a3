//! Opens connections to a node's API, with TLS for `https://` addresses.

mod listening;
mod process_default;
mod trust_store;

use std::collections::BTreeMap;
use std::error::Error as _;
use std::io;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use causes::Command;
use futures::future::BoxFuture;
use hyper::Uri;
use hyper_util::client::legacy::connect::{Connected, Connection, HttpConnector};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use rustls::pki_types::ServerName;
use rustls::{CertificateError, ClientConfig};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tower::Service;

pub(crate) use self::process_default::process_default;
pub use self::process_default::{accept_plain_text, trust_ca_file};
use self::trust_store::TrustStore;
use crate::address::{DIAL_OUT_API_DOMAIN, on_loopback, split_scheme};

/// The timeout for opening a connection, and separately for its TLS handshake.
const CONNECT: Duration = Duration::from_secs(5);

/// How a client reaches nodes: which certificates it trusts, and whether it sends tokens in plain text. The
/// default trusts only the system's certificates, and sends tokens in plain text only to this host.
///
/// Clones are cheap. Each `with_` method returns a new connector, and changes no existing client.
#[derive(Clone, Default)]
pub struct Connector {
    /// Clones share these, so that certificates are loaded and renewed once for all of them.
    settings: Arc<Mutex<Settings>>,
}

#[derive(Clone, Default)]
struct Settings {
    trust: TrustStore,
    accepts_plain_text: bool,
    /// The listening addresses of this host's nodes, by their public `host:port`.
    listening: BTreeMap<String, Vec<String>>,
}

impl std::fmt::Debug for Connector {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Connector")
    }
}

impl Connector {
    fn of(settings: Settings) -> Self {
        Self {
            settings: Arc::new(Mutex::new(settings)),
        }
    }

    fn copy_settings(&self) -> Settings {
        self.settings.lock().clone()
    }

    /// A connector that also sends tokens in plain HTTP to other hosts. Use it only if something else encrypts
    /// those connections, such as a VPN.
    #[must_use]
    pub fn with_plain_text(&self) -> Self {
        Self::of(Settings {
            accepts_plain_text: true,
            ..self.copy_settings()
        })
    }

    pub(crate) fn accepts_plain_text(&self) -> bool {
        self.settings.lock().accepts_plain_text
    }

    /// A connector that also tries these addresses for `https://{public}`. Plain HTTP never uses them, because
    /// only the certificate shows that the right node has answered.
    #[doc(hidden)]
    #[must_use]
    pub fn with_listening_addresses(&self, public: &str, addresses: Vec<String>) -> Self {
        let mut settings = self.copy_settings();
        settings.listening.insert(public.to_owned(), addresses);
        Self::of(settings)
    }

    /// Gives this connector and its clones the settings of another, so that the clients of a running node
    /// follow its files.
    #[doc(hidden)]
    pub fn update_from(&self, other: &Connector) {
        let settings = other.copy_settings();
        *self.settings.lock() = settings;
    }

    /// Connects to `host:port` or `https://host:port`.
    ///
    /// # Errors
    /// The network's error; `InvalidData` if the certificate is refused or the port doesn't serve HTTPS.
    #[doc(hidden)]
    pub async fn connect(&self, address: &str) -> io::Result<Box<dyn Socket>> {
        let (https, authority) = split_scheme(address);
        let local = local_address(authority);
        let target = local.as_deref().unwrap_or(authority);
        if !https {
            return Ok(Box::new(connect_tcp(target).await?));
        }

        // Wherever the connection leads, the certificate must be for the node's own name.
        let host = authority.rsplit_once(':').map_or(authority, |(host, _)| host);
        let attempt = |target: String| async move { secure(self, connect_tcp(&target).await?, host).await };
        let listening = self.settings.lock().listening.get(target).cloned();
        Ok(Box::new(
            listening::race(target, listening.unwrap_or_default(), attempt).await?,
        ))
    }

    fn tls_config(&self) -> io::Result<Arc<ClientConfig>> {
        self.settings.lock().trust.config()
    }
}

/// Opens a TCP connection to `host:port`. An address of the host that drops packets doesn't keep its others
/// from being tried.
///
/// # Errors
/// The network's error, or `InvalidInput` if the address is malformed.
pub async fn connect_tcp(authority: &str) -> io::Result<TcpStream> {
    let uri = format!("tcp://{authority}").parse::<Uri>().ok();
    let Some(uri) = uri.filter(|uri| uri.port().is_some()) else {
        return Err(io::Error::new(
            io::ErrorKind::InvalidInput,
            "invalid address: expected HOST:PORT",
        ));
    };

    let mut tcp = HttpConnector::new();
    tcp.set_nodelay(true);
    tcp.set_connect_timeout(Some(CONNECT));
    tcp.enforce_http(false);
    let error = match tcp.call(uri).await {
        Ok(stream) => return Ok(stream.into_inner()),
        Err(error) => error,
    };

    // Callers decide by the kind of the error, which the connector has wrapped.
    Err(
        match error.source().and_then(|cause| cause.downcast_ref::<io::Error>()) {
            Some(cause) if cause.kind() == io::ErrorKind::TimedOut => io::Error::new(
                cause.kind(),
                format!("no connection within {} s", CONNECT.as_secs()),
            ),
            Some(cause) => io::Error::new(cause.kind(), cause.to_string()),
            None => io::Error::other(error),
        },
    )
}

/// Where a node that only dials out listens, if `host:port` is its API. Not every resolver knows the names
/// under `localhost`.
fn local_address(authority: &str) -> Option<String> {
    let (host, _) = authority.rsplit_once(':')?;
    host.ends_with(DIAL_OUT_API_DOMAIN)
        .then(|| on_loopback(authority))
}

/// Starts TLS. A refused certificate may have been renewed, so this reconnects once if the trusted files have
/// changed.
async fn secure(connector: &Connector, stream: TcpStream, host: &str) -> io::Result<TlsStream<TcpStream>> {
    let address = stream.peer_addr()?;
    let config = connector.tls_config()?;
    let refusal = match handshake(stream, host, Arc::clone(&config)).await {
        Err(error) if is_refused_certificate(&error) => error,
        outcome => return outcome.map_err(explain),
    };

    let shared = connector.clone();
    tokio::task::spawn_blocking(move || shared.reload()).await?;
    let reloaded = connector.tls_config()?;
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
            &format!(
                "the certificate's issuer is not trusted; name its certificate with --ca FILE, or as tls.ca in the cluster file. \
                 If the node has a new certificate, get the current certificates.pem, or run `{}` with its new card",
                Command::new("member add")
            )
        }
        Some(InvalidCertificate(CertificateError::Other(other)))
            if matches!(other.0.downcast_ref(), Some(webpki::Error::CaUsedAsEndEntity)) =>
        {
            "the node presents a CA's certificate; it needs one with basicConstraints CA:FALSE"
        }
        Some(InvalidMessage(_)) => "this port doesn't serve HTTPS; try the address without https://",
        _ => return error,
    };
    io::Error::new(error.kind(), why.to_owned())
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
pub(crate) struct PoolConnector(pub(crate) Connector);

impl Service<Uri> for PoolConnector {
    type Response = TokioIo<Box<dyn Socket>>;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<Self::Response>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Self::Future {
        let connector = self.0.clone();
        Box::pin(async move { connector.connect(&address_of(&uri)).await.map(TokioIo::new) })
    }
}

/// A URL's `host:port` or `https://host:port`. That of a reverse proxy often leaves the port to its scheme.
fn address_of(uri: &Uri) -> String {
    let host = uri.host().unwrap_or_default();
    match uri.scheme_str() {
        Some("https") => format!("https://{host}:{}", uri.port_u16().unwrap_or(443)),
        _ => format!("{host}:{}", uri.port_u16().unwrap_or(80)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_without_a_port_gets_that_of_its_scheme() {
        for (url, expected) in [
            ("https://a.example/", "https://a.example:443"),
            ("http://a.example/", "a.example:80"),
            ("https://[::1]/", "https://[::1]:443"),
            ("https://[::1]:7/", "https://[::1]:7"),
            ("http://user:secret@a.example:7/", "a.example:7"),
        ] {
            assert_eq!(address_of(&Uri::from_static(url)), expected);
        }
    }
}
