//! A node's response to a session's call.

use std::ops::Deref;

use causes::Message;
use gridseal_client::ApiResponse;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::error::Error;
use crate::refusals::User;

/// An [`ApiResponse`] whose errors know the session's user.
#[derive(Clone, Debug)]
pub struct Response {
    response: ApiResponse,
    user: Option<User>,
}

impl Response {
    pub(crate) fn new(response: ApiResponse, user: Option<User>) -> Response {
        Response { response, user }
    }

    /// [`ApiResponse::ok`].
    pub fn ok(self, what: &str) -> Result<Value, Error> {
        Ok(self.require_ok(what)?.body)
    }

    /// [`ApiResponse::done`].
    pub fn done(self, what: &str) -> Result<Value, Error> {
        Ok(self.require_done(what)?.body)
    }

    /// [`ApiResponse::parse`].
    pub fn parse<T: DeserializeOwned>(self, what: &str) -> Result<T, Error> {
        Ok(self.require_ok(what)?.parse(what)?)
    }

    /// [`ApiResponse::parse_done`].
    pub fn parse_done<T: DeserializeOwned>(self, what: &str) -> Result<T, Error> {
        Ok(self.require_done(what)?.parse_done(what)?)
    }

    /// [`ApiResponse::pending`], with its command as a value.
    pub fn pending(&self) -> Option<Message> {
        self.response.awaited_signatures()
    }

    /// The body, whatever the status.
    pub fn into_body(self) -> Value {
        self.response.body
    }

    fn require_ok(self, what: &str) -> Result<ApiResponse, Error> {
        let checked = self.response.require_ok(what);
        checked.map_err(|error| Error::call(error, self.user.as_ref()))
    }

    fn require_done(self, what: &str) -> Result<ApiResponse, Error> {
        let checked = self.response.require_done(what);
        checked.map_err(|error| Error::call(error, self.user.as_ref()))
    }
}

impl Deref for Response {
    type Target = ApiResponse;

    fn deref(&self) -> &ApiResponse {
        &self.response
    }
}
