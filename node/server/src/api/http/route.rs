//! The table of actions: what the router routes, what parameters it lets through, and what the OpenAPI document
//! says are one and the same list.
//!
//! What always holds: a handler can read only parameters that its route declares (checked in debug builds and
//! tests), and a request can't carry others, except where a route says that it keeps them.

use axum::http::Method;
use futures::future::BoxFuture;

use super::error::ApiError;
use super::request::ApiRequest;
use super::response::ApiResponse;
use super::spec::{Access, Body, Methods, Param};

/// One action.
#[derive(Debug)]
pub(crate) struct Route {
    /// `service.action`.
    pub(crate) name: &'static str,
    /// How it may be asked.
    pub(crate) methods: Methods,
    /// What it does with the ledger.
    pub(crate) access: Access,
    /// What comes in the body.
    pub(crate) body: Body,
    /// One sentence.
    pub(crate) about: &'static str,
    /// What it takes.
    pub(crate) params: &'static [Param],
    /// The answer, as a JSON schema (see `schemas.json` for the named ones).
    pub(crate) answer: &'static str,
    /// Codes of refusals that it may answer besides those of every route.
    pub(crate) refusals: &'static [&'static str],
    /// Does it.
    pub(crate) handler: fn(ApiRequest) -> BoxFuture<'static, Result<ApiResponse, ApiError>>,
}

impl Route {
    /// The part before the dot.
    pub(crate) fn service(&self) -> &'static str {
        self.name
            .split_once('.')
            .map_or(self.name, |(service, _)| service)
    }

    /// The part after it.
    pub(crate) fn action(&self) -> &'static str {
        self.name.split_once('.').map_or(self.name, |(_, action)| action)
    }

    /// Whether it may be asked with this method. `HEAD` is a `GET` whose body nobody sends, and so nobody who means to write.
    pub(crate) fn allows(&self, method: &Method) -> bool {
        let list = self.methods.list();
        match *method {
            Method::HEAD => self.access != Access::Write && list.contains(&Method::GET),
            _ => list.contains(method),
        }
    }

    /// Whether it declares this parameter.
    pub(crate) fn declares(&self, name: &str) -> bool {
        self.params.iter().any(|param| param.name == name)
    }
}
