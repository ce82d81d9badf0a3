//! How a client identifies itself: not at all, with a reader token, or with a key.

use std::time::Duration;

use causes::Command;
use ed25519_dalek::SigningKey;
use hyper::header::HeaderValue;
use ledger::base::canonical::Canonical as _;
use ledger::{Action, Genesis, PublicKey};

use crate::signing::{BUILT_ACTION, KeySigner};
use crate::{ApiRequest, ApiResponse, Client, Error};

pub(crate) enum Credentials {
    None,
    Token(String),
    Key(Box<KeySigner>),
}

// Written by hand, so that no token or secret key reaches a log.
impl std::fmt::Debug for Credentials {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Credentials::None => f.write_str("None"),
            Credentials::Token(_) => f.write_str("Token"),
            Credentials::Key(signer) => write!(f, "Key({})", signer.public()),
        }
    }
}

impl Client {
    /// Signs every write with this key, and sends a reader token with every request. A node of another
    /// cluster than that of `genesis` is refused; without a genesis, the first node that responds says which
    /// cluster it is.
    ///
    /// Writes must be named `service.action`, not by a path.
    #[must_use]
    pub fn with_key(self, key: SigningKey, genesis: Option<&Genesis>) -> Self {
        let credentials = Credentials::Key(Box::new(KeySigner::new(key, genesis)));
        Self { credentials, ..self }
    }

    /// The public key of the client's signing key, if it has one.
    #[must_use]
    pub fn signer(&self) -> Option<PublicKey> {
        match &self.credentials {
            Credentials::Key(signer) => Some(signer.public()),
            _ => None,
        }
    }

    /// A reader token for other programs, such as a browser, valid for this long from the ledger's time.
    ///
    /// # Errors
    /// If the client has no key, or no node of its cluster responds.
    pub async fn token(&self, lifetime: Duration) -> Result<String, Error> {
        let Credentials::Key(signer) = &self.credentials else {
            return Err(Error::Impossible("a token needs a key to sign it".to_owned()));
        };
        let lifetime_ms = u64::try_from(lifetime.as_millis()).unwrap_or(u64::MAX);
        signer.token(self, lifetime_ms).await
    }

    /// Signs and submits an action, with the retries of [`Client::call`].
    ///
    /// # Errors
    /// As [`Client::call`]; [`Error::Impossible`] if the client has no key.
    pub async fn submit(&self, action: &Action) -> Result<ApiResponse, Error> {
        self.call(0, &self.submission(action)?).await
    }

    /// The request that [`Client::submit`] sends.
    #[doc(hidden)]
    pub fn submission(&self, action: &Action) -> Result<ApiRequest, Error> {
        if self.signer().is_none() {
            return Err(Error::Impossible("an action needs a key to sign it".to_owned()));
        }
        Ok(ApiRequest::bytes(BUILT_ACTION, "", action.to_bytes().into()))
    }
}

pub(crate) fn bearer(token: &str) -> Result<HeaderValue, Error> {
    let mut value = HeaderValue::try_from(format!("Bearer {token}")).map_err(|_| {
        Error::Impossible(format!(
            "the token has characters that no token has; `{}` prints one",
            Command::new("token")
        ))
    })?;
    value.set_sensitive(true);
    Ok(value)
}
