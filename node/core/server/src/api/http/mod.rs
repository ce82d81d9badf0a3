//! HTTP plumbing shared by all routes: parsing requests, writing responses, errors and limits.

pub(crate) mod batch_errors;
pub(crate) mod body;
pub(crate) mod csrf;
pub(crate) mod epochs;
pub(crate) mod error;
pub(crate) mod ids;
pub(crate) mod json;
pub(crate) mod json_writer;
pub(crate) mod memory_budget;
pub(crate) mod paging;
pub(crate) mod params;
pub(crate) mod parse;
mod plain_batch;
pub(crate) mod query;
pub(crate) mod request;
pub(crate) mod response;
pub(crate) mod route;
pub(crate) mod spec;
pub(crate) mod state;
pub(crate) mod suggest;

pub(crate) use error::ApiError;
pub(crate) use json::Json;
pub(crate) use paging::Page;
pub(crate) use request::{ApiRequest, Input};
pub(crate) use response::ApiResponse;
pub(crate) use route::Route;
pub(crate) use state::AppState;
