//! The session, and its single calls.

use std::time::Duration;

use gridseal_client::{ApiRequest, ApiResponse, CallError, Client, Connector, RawResponse};
use jiff::tz::TimeZone;
use ledger::{Action, PublicKey, Role};
use protocol::Call;
use reporter::Reporter;

use crate::error::Error;
use crate::refusals::{Need, User};
use crate::response::Response;

/// One result for each node, in the nodes' order.
type PerNode<T> = Vec<Result<T, Error>>;

/// One user's work with a cluster. Its calls are those of [`Client`], with errors that know that user.
#[derive(Debug)]
pub struct Session {
    client: Client,
    /// `None` if the work takes no `--key`, so that advice on keys wouldn't fit.
    user: Option<User>,
    zone: Option<TimeZone>,
    reporter: Reporter,
}

impl Session {
    /// A session whose refusals keep the nodes' words.
    pub fn new(client: Client, reporter: Reporter) -> Session {
        Session {
            client,
            user: None,
            zone: None,
            reporter,
        }
    }

    /// The session of a user who chooses the key, and has chosen that of `client`, or none.
    pub fn of_user(client: Client, reporter: Reporter) -> Session {
        let user = User {
            key: client.signer(),
            need: None,
        };
        Session {
            user: Some(user),
            ..Session::new(client, reporter)
        }
    }

    /// Declares the role that the user's work needs. Most commands read before they write, so a node would
    /// name only `reader`, and to an unknown key it names no role at all.
    #[must_use]
    pub fn needing(mut self, role: Role, scope: Option<&str>) -> Session {
        if let Some(user) = &mut self.user {
            let scope = scope.map(str::to_owned);
            user.need = Some(Need { role, scope });
        }
        self
    }

    /// Sets the zone that the user has chosen instead of the cluster's.
    #[must_use]
    pub fn with_zone(mut self, zone: Option<TimeZone>) -> Session {
        self.zone = zone;
        self
    }

    /// The same session with a changed client, which must keep its key.
    #[must_use]
    pub fn map_client(mut self, change: impl FnOnce(Client) -> Client) -> Session {
        self.client = change(self.client);
        self
    }

    /// [`Client::connector`].
    pub fn connector(&self) -> &Connector {
        self.client.connector()
    }

    /// Where progress and waits are reported.
    pub fn reporter(&self) -> &Reporter {
        &self.reporter
    }

    pub(crate) fn chosen_zone(&self) -> Option<&TimeZone> {
        self.zone.as_ref()
    }

    /// The public key that signs, if there is one.
    pub fn signer(&self) -> Option<PublicKey> {
        self.client.signer()
    }

    /// The number of known nodes.
    pub fn len(&self) -> usize {
        self.client.len()
    }

    /// Whether there are no nodes to contact.
    pub fn is_empty(&self) -> bool {
        self.client.is_empty()
    }

    /// [`Client::address`].
    pub fn address(&self, node: usize) -> &str {
        self.client.address(node)
    }

    /// [`Client::fetch`].
    pub async fn fetch<R: Call>(&self, first: usize, request: &R) -> Result<R::Response, Error> {
        self.checked(self.client.call_typed::<R>(first, &ApiRequest::of(request)).await)
    }

    /// [`Client::find`].
    pub async fn find<R: Call>(&self, first: usize, request: &R) -> Result<Option<R::Response>, Error> {
        match self.client.call_typed::<R>(first, &ApiRequest::of(request)).await {
            Err(error) if error.is_not_found() => Ok(None),
            result => self.checked(result.map(Some)),
        }
    }

    /// [`Client::write`].
    pub async fn write<R: Call>(
        &self,
        first: usize,
        request: &R,
        key: impl Into<String>,
    ) -> Result<R::Response, Error> {
        let request = ApiRequest::of(request).with_key(key);
        self.checked(self.client.call_typed::<R>(first, &request).await)
    }

    /// [`Client::fetch_from`].
    pub async fn fetch_from<R: Call>(&self, node: usize, request: &R) -> Result<R::Response, Error> {
        self.checked(self.client.send_typed::<R>(node, &ApiRequest::of(request)).await)
    }

    /// [`Client::fetch_local_from`].
    pub async fn fetch_local_from<R: Call>(&self, node: usize, request: &R) -> Result<R::Response, Error> {
        self.checked(
            self.client
                .send_typed::<R>(node, &ApiRequest::of(request).local())
                .await,
        )
    }

    /// [`Client::fetch_all`].
    pub async fn fetch_all<R: Call>(&self, request: &R) -> Result<PerNode<R::Response>, Error> {
        self.parse_all::<R>(&ApiRequest::of(request)).await
    }

    /// [`Client::fetch_local_all`].
    pub async fn fetch_local_all<R: Call>(&self, request: &R) -> Result<PerNode<R::Response>, Error> {
        self.parse_all::<R>(&ApiRequest::of(request).local()).await
    }

    /// [`Client::call`].
    pub async fn call(&self, first: usize, request: &ApiRequest) -> Result<Response, Error> {
        let (node, response) = self.call_raw(first, request).await?;
        Ok(self.response(ApiResponse::of(response, self.address(node))))
    }

    /// Like [`Session::call`], without parsing the body. It also returns the position of the node that answered.
    pub async fn call_raw(&self, first: usize, request: &ApiRequest) -> Result<(usize, RawResponse), Error> {
        self.checked(self.client.call_raw(first, request).await)
    }

    /// [`Client::submit`].
    pub async fn submit(&self, action: &Action) -> Result<Response, Error> {
        self.call(0, &self.client.submission(action)?).await
    }

    /// [`Client::send`].
    pub async fn send(
        &self,
        node: usize,
        request: &ApiRequest,
    ) -> Result<Result<RawResponse, String>, Error> {
        Ok(self.client.send(node, request).await?)
    }

    /// [`Client::leader`].
    pub async fn leader(&self) -> Option<usize> {
        self.client.leader().await
    }

    /// [`Client::request`].
    pub async fn request(
        &self,
        node: usize,
        request: &ApiRequest,
    ) -> Result<Result<Response, String>, Error> {
        let response = self.client.request(node, request).await?;
        Ok(response.map(|response| self.response(response)))
    }

    /// [`Client::request_all`].
    pub async fn request_all(&self, request: &ApiRequest) -> Result<Vec<Result<Response, String>>, Error> {
        let responses = self.client.request_all(request).await?.into_iter();
        Ok(responses
            .map(|response| response.map(|response| self.response(response)))
            .collect())
    }

    /// [`Client::token`].
    pub async fn token(&self, lifetime: Duration) -> Result<String, Error> {
        Ok(self.client.token(lifetime).await?)
    }

    /// A response of one of this session's nodes.
    pub fn response(&self, response: ApiResponse) -> Response {
        Response::new(response, self.user.clone())
    }

    async fn parse_all<R: Call>(&self, request: &ApiRequest) -> Result<PerNode<R::Response>, Error> {
        let responses = self.request_all(request).await?.into_iter();
        Ok(responses
            .map(|response| response.map_err(Error::silence)?.parse(R::NAME))
            .collect())
    }

    fn checked<T>(&self, result: Result<T, CallError>) -> Result<T, Error> {
        result.map_err(|error| Error::call(error, self.user.as_ref()))
    }
}
