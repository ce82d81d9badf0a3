//! The kinds of events, and which of them a client has asked for (docs/reference/api.md, "Events").

use axum::extract::Request;
use ledger::{AssetId, Epoch};

use crate::api::http::params::Params;
use crate::api::http::parse::{self, ParseError};
use crate::api::http::{ApiError, AppState, Json, Route, body, query};

#[derive(Debug)]
pub(super) struct EventFilter {
    kinds: Vec<Kind>,
    pub(super) asset: Option<AssetId>,
    epoch: Option<Epoch>,
    /// Whether an id without an event is sent as a `position` event.
    pub(super) sends_positions: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Statement,
    Seal,
    Certificate,
    Leader,
    Alarm,
    Epochs,
    Cleared,
    Gap,
    Denied,
    Unavailable,
}

impl Kind {
    /// The kinds that the parameter `kinds` can select. The others are always sent.
    pub(super) const SELECTABLE: [Kind; 7] = [
        Kind::Statement,
        Kind::Seal,
        Kind::Certificate,
        Kind::Leader,
        Kind::Alarm,
        Kind::Epochs,
        Kind::Cleared,
    ];
    /// The selection without that parameter.
    const DEFAULT: [Kind; 5] = [
        Kind::Statement,
        Kind::Seal,
        Kind::Certificate,
        Kind::Leader,
        Kind::Alarm,
    ];

    pub(super) fn name(self) -> &'static str {
        match self {
            Kind::Statement => "statement",
            Kind::Seal => "seal",
            Kind::Certificate => "certificate",
            Kind::Leader => "leader",
            Kind::Alarm => "alarm",
            Kind::Epochs => "epochs",
            Kind::Cleared => "cleared",
            Kind::Gap => "gap",
            Kind::Denied => "denied",
            Kind::Unavailable => "unavailable",
        }
    }
}

fn kinds(given: &Json) -> Result<Vec<Kind>, ParseError> {
    let text = parse::string(given)?;
    let kind = |name: &str| {
        Kind::SELECTABLE
            .into_iter()
            .find(|kind| kind.name() == name.trim())
    };
    let kinds: Option<Vec<Kind>> = text.split(',').map(kind).collect();
    kinds.ok_or_else(|| {
        let names = Kind::SELECTABLE.map(Kind::name).join(", ");
        ParseError::Expected(format!("a comma-separated list of {names}"))
    })
}

impl EventFilter {
    pub(super) fn read(route: &Route, state: &AppState, request: &Request) -> Result<EventFilter, ApiError> {
        let fields = query::parse(request.uri().query().unwrap_or_default())?;
        let epoch_ms = state.limits.epoch_ms;
        let params = Params::new(route.params, route.body, String::new(), fields, epoch_ms)?;

        Ok(EventFilter {
            kinds: params
                .optional("kinds", kinds)?
                .unwrap_or_else(|| Kind::DEFAULT.to_vec()),
            asset: params.optional("assetId", parse::asset)?,
            epoch: params.optional("epoch", parse::epoch)?,
            sends_positions: body::accepts(request.headers(), "text/event-stream"),
        })
    }

    pub(super) fn wants(&self, kind: Kind) -> bool {
        self.kinds.contains(&kind)
    }

    pub(super) fn has_epoch(&self, epoch: Epoch) -> bool {
        self.epoch.is_none_or(|filter| filter == epoch)
    }

    pub(super) fn has_asset(&self, asset: &AssetId) -> bool {
        self.asset.as_ref().is_none_or(|filter| filter == asset)
    }
}
