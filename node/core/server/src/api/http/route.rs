//! An entry of the route table, which drives routing, parameter checking and the OpenAPI document.
//!
//! A handler can read only the parameters that its route declares (checked in debug builds and tests). A request with other
//! parameters is refused, unless the route keeps them.

use axum::http::Method;
use futures::future::BoxFuture;
use schemars::{Schema, SchemaGenerator};

use super::error::ApiError;
use super::request::{ApiRequest, ToAction};
use super::response::ApiResponse;
use super::spec::{Access, Body, Methods, Param, ReadScope, schema};

/// One action. Declare it on top of a template such as [`Route::READ`].
#[derive(Debug)]
pub(crate) struct Route {
    /// The route's name, as `service.action`.
    pub(crate) name: &'static str,
    pub(crate) methods: Methods,
    pub(crate) access: Access,
    pub(crate) scope: ReadScope,
    pub(crate) body: Body,
    /// The summary in the OpenAPI document.
    pub(crate) about: &'static str,
    pub(crate) params: &'static [Param],
    /// The schema of a successful response: [`schema::of`] its type.
    pub(crate) response: fn(&mut SchemaGenerator) -> Schema,
    /// Error codes that it may return besides those of every route.
    pub(crate) refusals: &'static [&'static str],
    /// For a write that is one action: how its handler builds it. Clients that sign use the same function.
    pub(crate) to_action: Option<ToAction>,
    pub(crate) handler: Handler,
}

pub(crate) type Handler = fn(ApiRequest) -> BoxFuture<'static, Result<ApiResponse, ApiError>>;

impl Route {
    pub(crate) const READ: Route = Route::template(Methods::GetPost, Access::Read);
    pub(crate) const READ_SEALED: Route = Route::template(Methods::GetPost, Access::ReadSealed);
    pub(crate) const LOCAL: Route = Route::template(Methods::GetPost, Access::Local);
    pub(crate) const WRITE: Route = Route::template(Methods::Post, Access::Write);

    /// A route without parameters that returns `null`.
    const fn template(methods: Methods, access: Access) -> Route {
        Route {
            name: "",
            methods,
            access,
            scope: ReadScope::Closed,
            body: Body::Fields,
            about: "",
            params: &[],
            response: schema::of::<()>,
            refusals: &[],
            to_action: None,
            handler: |_| Box::pin(async { Ok(ApiResponse::json(())) }),
        }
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

    pub(crate) fn declares(&self, name: &str) -> bool {
        self.params.iter().any(|param| param.name == name)
    }
}
