//! An entry of the route table, which drives routing, parameter checking and the OpenAPI document.
//!
//! A handler can read only the parameters that its route declares (checked in debug builds and tests). A
//! request with other parameters is refused, unless the route keeps them.

use axum::http::Method;
use futures::future::BoxFuture;
use protocol::spec::{Call, Spec};
use schemars::JsonSchema;

use super::error::ApiError;
use super::request::ApiRequest;
use super::response::ApiResponse;
use super::spec::{Access, Body, Methods, Param, ReadScope};

/// One action: its declaration from [`protocol::request`], and how this node serves it.
#[derive(Debug)]
pub(crate) struct Route {
    /// The route's name, as `service.action`.
    pub(crate) name: &'static str,
    pub(crate) methods: Methods,
    pub(crate) access: Access,
    pub(crate) scope: ReadScope,
    pub(crate) body: Body,
    /// The summary in the OpenAPI document.
    #[cfg(test)]
    pub(crate) about: &'static str,
    pub(crate) params: &'static [Param],
    /// The schema of a successful response.
    #[cfg(test)]
    pub(crate) response: fn(&mut schemars::SchemaGenerator) -> schemars::Schema,
    /// Error codes that it may return besides those of every route.
    #[cfg_attr(
        not(test),
        expect(dead_code, reason = "a test writes them into the OpenAPI document")
    )]
    pub(crate) refusals: &'static [&'static str],
    pub(crate) handler: Handler,
}

pub(crate) type Handler = fn(ApiRequest) -> BoxFuture<'static, Result<ApiResponse, ApiError>>;

impl Route {
    /// The route of the request `R`. A write accepts `POST`, and any other action also `GET`.
    pub(crate) const fn new<R: Call<Response: JsonSchema>>(handler: Handler) -> Route {
        Route {
            handler,
            #[cfg(test)]
            response: schemars::SchemaGenerator::subschema_for::<R::Response>,
            ..Route::from_spec(R::SPEC)
        }
    }

    /// A route that returns `null`. It describes a path that the router serves outside the table.
    pub(crate) const fn from_spec(spec: Spec) -> Route {
        Route {
            name: spec.name,
            methods: match spec.access {
                Access::Write => Methods::Post,
                _ => Methods::GetPost,
            },
            access: spec.access,
            scope: ReadScope::Closed,
            body: spec.body,
            #[cfg(test)]
            about: spec.about,
            params: spec.params,
            #[cfg(test)]
            response: schemars::SchemaGenerator::subschema_for::<()>,
            refusals: &[],
            handler: |_| Box::pin(async { Ok(ApiResponse::json(())) }),
        }
    }

    pub(crate) const fn methods(self, methods: Methods) -> Route {
        Route { methods, ..self }
    }

    pub(crate) const fn scope(self, scope: ReadScope) -> Route {
        Route { scope, ..self }
    }

    pub(crate) const fn refusals(self, refusals: &'static [&'static str]) -> Route {
        Route { refusals, ..self }
    }

    pub(crate) fn service(&self) -> &'static str {
        self.name.split('.').next().unwrap_or_default()
    }

    pub(crate) fn action(&self) -> &'static str {
        self.name.split_once('.').map_or(self.name, |(_, action)| action)
    }

    /// Whether the route accepts this method. `HEAD` counts as `GET`, but never for a write.
    pub(crate) fn allows(&self, method: &Method) -> bool {
        let list = self.methods.list();
        match *method {
            Method::HEAD => self.access != Access::Write && list.contains(&Method::GET),
            _ => list.contains(method),
        }
    }

    #[cfg(test)]
    pub(crate) fn declares(&self, name: &str) -> bool {
        self.params.iter().any(|param| param.name == name)
    }
}
