//! HTTP plumbing shared by all routes: parsing requests, writing responses, errors and limits.

mod action_name;
mod admission;
pub(crate) mod batch_errors;
pub(crate) mod body;
pub(crate) mod cluster_nodes;
pub(crate) mod csrf;
pub(crate) mod error;
pub(crate) mod ids;
pub(crate) mod json_writer;
pub(crate) mod memory_budget;
pub(crate) mod owner;
pub(crate) mod paging;
mod refusal;
pub(crate) mod request;
pub(crate) mod request_log;
pub(crate) mod response;
pub(crate) mod route;
pub(crate) mod spec;
pub(crate) mod state;

pub(crate) use error::ApiError;
pub(crate) use paging::Page;
pub(crate) use protocol::input::{Input, InputError, Json, epochs, json, params, parse, query, suggest};
pub(crate) use request::ApiRequest;
pub(crate) use response::ApiResponse;
pub(crate) use route::Route;
pub(crate) use state::AppState;
