//! Turns a request into the actions that a client signs, with the parsers that a node uses.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use ledger::{Action, Nonce, Timestamp};
use serde_json::json;

use crate::error::{ErrorBody, ErrorDetail};
use crate::input::ids::{self, Kind};
use crate::input::nonce::part_nonce;
use crate::input::{Input, InputError, Limits, parse};
use crate::spec::{Access, Body, Call as _, Spec};
use crate::{actions, request};

/// An id as it was sent, and the action and parameter that look it up.
pub type SentId = (&'static str, &'static str, String);

/// The signable form of a write.
#[derive(Debug)]
pub struct Signable {
    /// The actions with their nonces. Only `balancing.sealEpochs` has more than one.
    pub actions: Vec<(Nonce, Action)>,
    /// The query with which `envelope.submit` responds as the route does.
    pub query: &'static str,
    /// The ids that were normalized.
    pub normalized: BTreeSet<SentId>,
}

/// A request that a node would refuse too, with the status and body that it would get.
#[derive(Debug)]
pub struct Invalid(InputError);

impl Invalid {
    /// The status and body of a node's response at this ledger time.
    pub fn response(&self, now: Timestamp) -> (u16, Bytes) {
        let (status, code) = self.0.status();
        let body = ErrorBody {
            error: ErrorDetail::new(code, self.0.to_string(), self.0.data()),
            err: None,
            now: now.get(),
        };
        (status, json!(body).to_string().into())
    }
}

/// A route that writes.
#[derive(Clone, Copy, Debug)]
pub struct Write(&'static Spec);

impl Write {
    /// The write of this name, unless it takes an envelope that is signed already.
    pub fn find(name: &str) -> Option<Write> {
        let route = request::find(name)?;
        (route.access == Access::Write && route.body != Body::Bytes).then_some(Write(route))
    }

    /// Whether the write is one action for each of several epochs.
    pub fn seals_epochs(self) -> bool {
        self.0.name == request::balancing::SealEpochs::NAME
    }

    /// False if the node chooses the action's content.
    pub fn can_be_signed(self) -> bool {
        actions::find(self.0.name).is_some() || self.seals_epochs()
    }

    /// Parses a body. The ids in `keep` are used as sent, because the ledger has them in that form.
    pub fn parse(
        self,
        content_type: &str,
        body: Bytes,
        idempotency_key: &str,
        epoch_ms: u64,
        keep: &BTreeSet<SentId>,
    ) -> Result<Signable, Invalid> {
        // A key that can't be sent in a header is refused like an empty one.
        let is_sendable = !idempotency_key.contains(|c: char| c.is_ascii_control() && c != '\t');
        let key = if is_sendable { idempotency_key } else { "" };
        // The node applies its own limits to the envelope.
        let limits = Limits {
            body_bytes: usize::MAX,
            batch: usize::MAX,
            epoch_ms: epoch_ms.cast_signed().max(1),
        };
        let input = Input::parse(
            Some(content_type).filter(|text| !text.is_empty()),
            Some(key.as_bytes()),
            BTreeMap::new(),
            body,
            self.0.params,
            self.0.body,
            limits,
        );
        input.and_then(|input| self.actions(input, keep)).map_err(Invalid)
    }

    fn actions(self, mut input: Input, keep: &BTreeSet<SentId>) -> Result<Signable, InputError> {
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
        let actions = match actions::find(self.0.name) {
            Some(to_action) => vec![(nonce, to_action(&input)?)],
            None => actions::seal::requested_epochs(&input)?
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
            [
                (
                    _,
                    Action::Settle { settlements }
                    | Action::SetTotals { totals: settlements }
                    | Action::SetMarkedTotals {
                        totals: settlements, ..
                    },
                ),
            ] if settlements.len() == 1 && self.0.body == Body::Batch => "?batch=true",
            _ => "",
        };
        Ok(Signable {
            actions,
            query,
            normalized,
        })
    }
}
