//! How a client identifies itself. Signing needs the API's parsers, so it is implemented above both, in `crate::signing`.

use futures::future::BoxFuture;
use hyper::header::HeaderValue;
use ledger::{Nonce, PublicKey, Timestamp};

use super::{ApiRequest, Client, Error, RawResponse};

pub(crate) enum Credentials {
    None,
    Token(String),
    Key(Box<dyn Signer>),
}

// A token is a secret.
impl std::fmt::Debug for Credentials {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Credentials::None => f.write_str("None"),
            Credentials::Token(_) => f.write_str("Token"),
            Credentials::Key(signer) => write!(f, "Key({})", signer.public()),
        }
    }
}

/// The result of one attempt. The inner error is a network failure or a timeout.
pub(crate) type Attempt = Result<Result<RawResponse, String>, Error>;

/// Signs writes and reader tokens.
pub(crate) trait Signer: Send + Sync {
    fn public(&self) -> PublicKey;

    /// Makes one attempt of a call at one node.
    fn attempt<'a>(
        &'a self,
        client: &'a Client,
        node: usize,
        request: &'a ApiRequest,
        state: &'a mut CallState,
    ) -> BoxFuture<'a, Attempt>;

    /// A reader token that is valid for `lifetime_ms`.
    fn token<'a>(&'a self, client: &'a Client, lifetime_ms: u64) -> BoxFuture<'a, Result<String, Error>>;
}

/// The state that the attempts of one signed write share, so that it takes effect once.
#[derive(Debug, Default)]
pub(crate) struct CallState {
    /// Random bits, for a request without an Idempotency-Key.
    pub(crate) nonce: Option<Nonce>,
    pub(crate) not_after: Option<Timestamp>,
    /// Whether an attempt may have taken effect without saying so.
    pub(crate) uncertain: bool,
}

pub(super) fn bearer(token: &str) -> Result<HeaderValue, Error> {
    let mut value = HeaderValue::try_from(format!("Bearer {token}")).map_err(|_| {
        Error::Impossible(
            "the token has characters that no token has; `gridseal token` prints one".to_owned(),
        )
    })?;
    value.set_sensitive(true);
    Ok(value)
}
