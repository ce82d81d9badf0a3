//! Each client has its own trust, acceptance of plain text, and listening addresses.

use std::io::ErrorKind;

use tempfile::NamedTempFile;

use super::*;
use crate::Connector;
use crate::stream::StreamClient;

/// A mock node with a self-signed certificate.
struct HttpsNode {
    authority: String,
    certificate: NamedTempFile,
}

impl HttpsNode {
    async fn start() -> Self {
        let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).expect("a certificate");
        let certificate = NamedTempFile::new().expect("a file");
        std::fs::write(&certificate, made.cert.pem()).expect("written");

        let key = made.signing_key.serialize_der().try_into().expect("a key");
        let config = rustls::ServerConfig::builder_with_provider(crate::https::provider())
            .with_safe_default_protocol_versions()
            .expect("versions")
            .with_no_client_auth()
            .with_single_cert(vec![made.cert.der().clone()], key);
        let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(config.expect("a configuration")));

        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let authority = listener.local_addr().expect("bound").to_string();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let handshake = acceptor.accept(stream);
                tokio::spawn(async move {
                    let mut stream = handshake.await.ok()?;
                    read_request(&mut stream).await?;
                    stream.write_all(reply("200 OK", "{}").as_bytes()).await.ok()?;
                    stream.shutdown().await.ok()
                });
            }
        });
        HttpsNode {
            authority,
            certificate,
        }
    }

    fn url(&self) -> String {
        format!("https://{}", self.authority)
    }

    fn connector(&self) -> Connector {
        Connector::default()
            .with_ca_file(self.certificate.path())
            .expect("a certificate")
    }
}

async fn reaches(client: &Client, node: usize) -> bool {
    let sent = client.send(node, &ApiRequest::get("/healthz")).await;
    sent.expect("a valid request").is_ok()
}

#[tokio::test]
async fn each_client_trusts_only_its_own_cluster() {
    let nodes = [HttpsNode::start().await, HttpsNode::start().await];
    let connectors = nodes.each_ref().map(HttpsNode::connector);

    for (own, other) in [(0, 1), (1, 0)] {
        let client = connectors[own].client(nodes.iter().map(HttpsNode::url), TIMEOUT);
        assert!(reaches(&client, own).await);
        assert!(!reaches(&client, other).await);

        let stream = StreamClient::connect_with(&connectors[own], &nodes[other].url()).await;
        assert_eq!(stream.expect_err("untrusted").kind(), ErrorKind::InvalidData);
    }
}

#[tokio::test]
async fn only_the_client_that_accepts_plain_text_sends_its_token() {
    let (node, mut requests) = serving(reply("200 OK", "{}")).await;
    // As a client's address, 0.0.0.0 leads to this host, but counts as another.
    let address = node.replace("127.0.0.1", "0.0.0.0");
    let strict = Connector::default();
    let lenient = strict.with_plain_text();

    let client = strict.client([address.clone()], TIMEOUT).with_token("withheld");
    let refused = client.send(0, &write()).await;
    assert!(matches!(refused, Err(Error::Impossible(_))), "{refused:?}");

    let client = lenient.client([address], TIMEOUT).with_token("sent");
    client.call(0, &write()).await.expect("an answer");
    let first = requests.recv().await.expect("a request");
    assert_eq!(header(&first, "authorization"), "Bearer sent");
}

#[tokio::test]
async fn only_the_client_that_knows_a_listening_address_tries_it() {
    let node = HttpsNode::start().await;
    let (public, _socket) = closed_port();
    let outside = node.connector();
    let inside = outside.with_listening_addresses(&public, vec![node.authority.clone()]);

    let url = format!("https://{public}");
    assert!(reaches(&inside.client([url.clone()], TIMEOUT), 0).await);
    assert!(!reaches(&outside.client([url], TIMEOUT), 0).await);
}

#[tokio::test]
async fn a_client_follows_its_ca_file_and_the_updates_of_its_connector() {
    let old = HttpsNode::start().await;
    let renewed = HttpsNode::start().await;
    let connector = old.connector();
    let client = connector.client([old.url(), renewed.url()], TIMEOUT);

    std::fs::copy(&renewed.certificate, &old.certificate).expect("copied");
    assert!(reaches(&client, 1).await);
    assert!(!reaches(&client, 0).await);

    connector.update_from(&Connector::default());
    assert!(!reaches(&client, 1).await);
}

#[tokio::test]
async fn the_default_applies_only_to_later_clients_without_a_connector() {
    let node = HttpsNode::start().await;
    let earlier = Client::new([node.url()], TIMEOUT);

    crate::trust_ca_file(node.certificate.path()).expect("a certificate");
    crate::accept_plain_text();

    let later = Client::new([node.url()], TIMEOUT);
    let explicit = Connector::default().client([node.url()], TIMEOUT);
    for (client, expected) in [(earlier, false), (later, true), (explicit, false)] {
        assert_eq!(reaches(&client, 0).await, expected);
        assert_eq!(client.connector().accepts_plain_text(), expected);
    }
}
