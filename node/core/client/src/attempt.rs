//! The result of one attempt, and the state that the attempts of a call share.

use ledger::{Nonce, Timestamp};

use crate::{Error, RawResponse};

/// The result of one attempt. The inner error is a network failure or a timeout.
pub(crate) type Attempt = Result<Result<RawResponse, String>, Error>;

/// The state that the attempts of one write share, so that it takes effect once.
#[derive(Debug, Default)]
pub(crate) struct CallState {
    pub(crate) nonce: Option<Nonce>,
    pub(crate) not_after: Option<Timestamp>,
    pub(crate) uncertain: bool,
}
