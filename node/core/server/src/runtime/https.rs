//! The TLS handshake on a connection to the API.

use std::io;
use std::time::Duration;

use config::https::HttpsIdentity;
use raft::{BoxStream, Stream};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio_rustls::TlsAcceptor;

/// How long a client may take for the handshake.
pub(super) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// The first byte of a TLS connection.
const HANDSHAKE_RECORD: u8 = 0x16;
/// The read buffer's size in bytes, which fits one TLS record.
const READ_BYTES: usize = 17 << 10;

/// The body of the response to plain HTTP, in the form of the API's errors.
const NOT_HTTPS: &str = r#"{"error":{"code":"https_required","message":"this port serves HTTPS: use an address that starts with https://"}}"#;

/// Completes the handshake, or tells a client that sends plain text what is wrong.
pub(super) async fn accept(identity: &HttpsIdentity, connection: impl Stream) -> io::Result<BoxStream> {
    let mut connection = BufReader::with_capacity(READ_BYTES, connection);
    let accepting = async {
        if connection.fill_buf().await?.first() == Some(&HANDSHAKE_RECORD) {
            let stream = TlsAcceptor::from(identity.config()).accept(connection).await?;
            return Ok(Box::new(stream) as BoxStream);
        }
        let response = format!(
            "HTTP/1.1 400 Bad Request\r\ncontent-type: application/json\r\ncontent-length: {}\r\nconnection: close\r\n\r\n{NOT_HTTPS}",
            NOT_HTTPS.len()
        );
        connection.write_all(response.as_bytes()).await?;
        connection.shutdown().await?;
        // Closing with an unread request would reset the connection, and the response with it.
        tokio::io::copy_buf(&mut connection, &mut tokio::io::sink()).await?;
        Err(io::Error::other("plain text on the HTTPS port"))
    };
    tokio::time::timeout(HANDSHAKE_TIMEOUT, accepting).await?
}
