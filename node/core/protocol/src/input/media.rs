//! The media types of request bodies. The type is taken from `Content-Type`, never guessed from the content.

use super::error::InputError;
use super::query::FORM;
use crate::spec::Body;

/// The media type of a packed batch: the canonical bytes of a [`ledger::RosterBatch`].
pub const PACKED: &str = "application/vnd.gridseal.batch";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Media {
    Json,
    Lines,
    Form,
    Bytes,
    Packed,
    Other,
}

impl Media {
    pub(crate) fn of(content_type: Option<&str>) -> Media {
        let Some(text) = content_type else {
            return Media::Json;
        };
        let essence = text
            .split(';')
            .next()
            .unwrap_or_default()
            .trim()
            .to_ascii_lowercase();
        match essence.as_str() {
            "application/json" | "text/json" | "text/plain" => Media::Json,
            "application/x-ndjson"
            | "application/ndjson"
            | "application/jsonl"
            | "application/x-jsonlines" => Media::Lines,
            FORM => Media::Form,
            "application/octet-stream" => Media::Bytes,
            PACKED => Media::Packed,
            other if other.ends_with("+json") => Media::Json,
            _ => Media::Other,
        }
    }

    pub(crate) fn refused_by(body: Body, content_type: Option<&str>) -> InputError {
        let got = content_type.unwrap_or("of no type");
        InputError::MediaType {
            got: got.chars().take(80).collect(),
            expected: match body {
                Body::Fields | Body::OpenFields => "application/json",
                Body::Batch => "application/json, application/x-ndjson or application/vnd.gridseal.batch",
                Body::Items | Body::OpenItems => "application/json or application/x-ndjson",
                Body::Bytes => "application/octet-stream or application/json",
            },
        }
    }
}
