//! Turns a request into the actions that a client signs, with the routes' own parsers and without a node.

use std::collections::{BTreeMap, BTreeSet};

use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, HeaderValue};
use bytes::Bytes;
use ledger::{Action, Nonce, Timestamp};
use serde_json::json;

use super::http::ids::{self, Kind};
use super::http::request::{IDEMPOTENCY_KEY, part_nonce};
use super::http::spec::{Access, Body};
use super::http::state::Limits;
use super::http::{ApiError, Input, Route, parse};
use super::routes;

/// An id as it was sent, and the action and parameter that look it up.
pub(crate) type SentId = (&'static str, &'static str, String);

/// The signable form of a write.
#[derive(Debug)]
pub(crate) struct Signable {
    /// The actions with their nonces. Only `balancing.sealEpochs` has more than one.
    pub(crate) actions: Vec<(Nonce, Action)>,
    /// The query with which `envelope.submit` responds as the route does.
    pub(crate) query: &'static str,
    /// The ids that were normalized.
    pub(crate) normalized: BTreeSet<SentId>,
}

/// A request that a node would refuse too, with the status and body that it would get.
#[derive(Debug)]
pub(crate) struct Invalid(ApiError);

impl Invalid {
    pub(crate) fn response(&self, now: Timestamp) -> (u16, Bytes) {
        (
            self.0.status().0.as_u16(),
            json!(self.0.body(now)).to_string().into(),
        )
    }
}

/// A route that writes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Write(&'static Route);

impl Write {
    /// The write of this name, unless it takes an envelope that is signed already.
    pub(crate) fn find(name: &str) -> Option<Write> {
        let route = routes::all().find(|route| route.name == name)?;
        (route.access == Access::Write && route.body != Body::Bytes).then_some(Write(route))
    }

    /// Whether the write is one action for each of several epochs.
    pub(crate) fn seals_epochs(self) -> bool {
        self.0.name == "balancing.sealEpochs"
    }

    /// False if the node chooses the action's content.
    pub(crate) fn can_be_signed(self) -> bool {
        self.0.to_action.is_some() || self.seals_epochs()
    }

    /// Parses a body. The ids in `keep` are used as sent, because the ledger has them in that form.
    pub(crate) fn parse(
        self,
        content_type: &str,
        body: Bytes,
        idempotency_key: &str,
        epoch_ms: u64,
        keep: &BTreeSet<SentId>,
    ) -> Result<Signable, Invalid> {
        let mut headers = HeaderMap::new();
        if !content_type.is_empty() {
            headers.extend(HeaderValue::from_str(content_type).map(|value| (CONTENT_TYPE, value)));
        }
        // What is no header value is refused like an empty key.
        let key = HeaderValue::from_bytes(idempotency_key.as_bytes()).unwrap_or(HeaderValue::from_static(""));
        headers.insert(IDEMPOTENCY_KEY, key);
        // The node applies its own limits to the envelope.
        let limits = Limits {
            body_bytes: usize::MAX,
            batch: usize::MAX,
            epoch_ms: epoch_ms.cast_signed().max(1),
        };
        let input = Input::parse(
            &headers,
            BTreeMap::new(),
            body,
            self.0.params,
            self.0.body,
            limits,
        );
        input.and_then(|input| self.actions(input, keep)).map_err(Invalid)
    }

    fn actions(self, mut input: Input, keep: &BTreeSet<SentId>) -> Result<Signable, ApiError> {
        let mut normalized = BTreeSet::new();
        ids::each_id(&mut input.params, &mut input.batch, &mut |kind, id| {
            let Some(form) = ids::normalized(id) else { return };
            let sent = match kind {
                Kind::Contract => ("contract.get", "contractId", id.clone()),
                Kind::Asset | Kind::Search => ("asset.get", "assetId", id.clone()),
            };
            if !keep.contains(&sent) {
                normalized.insert(sent);
                *id = form;
            }
        });
        let nonce = input.nonce.unwrap_or_default();
        let actions = match self.0.to_action {
            Some(to_action) => vec![(nonce, to_action(&input)?)],
            None => routes::requested_epochs(&input)?
                .into_iter()
                .map(|epoch| {
                    (
                        part_nonce(nonce, epoch.get()),
                        Action::SealEpoch { epoch, under: None },
                    )
                })
                .collect(),
        };
        let brief = self.0.declares("brief") && input.params.optional("brief", parse::flag)? == Some(true);
        let query = match &actions[..] {
            _ if brief || self.seals_epochs() => "?brief=true",
            [(_, Action::Settle { settlements } | Action::SetTotals { totals: settlements })]
                if settlements.len() == 1 && self.0.body == Body::Batch =>
            {
                "?batch=true"
            }
            _ => "",
        };
        Ok(Signable {
            actions,
            query,
            normalized,
        })
    }
}
