//! Records a program's writes in the history and the timeline, whichever encoding they use.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use checkers::clients::exactly_once;
use checkers::history::market::OrderRequest;
use checkers::history::services::Services;
use checkers::history::{History, Outcome, ProgramWrite, Reported};
use hyper::{Request, Response};
use ledger::base::canonical::Canonical as _;
use ledger::crypto::jws::base64url_decode;
use ledger::{Action, Envelope, Genesis};
use parking_lot::Mutex;
use serde_json::Value;
use server::api;

use crate::support::history_file;
use crate::workload::http::{self, NoResponse, outcome_of};
use crate::workload::record_attempt;

const FORM: &str = "application/x-www-form-urlencoded";

#[derive(Clone)]
pub(super) struct Recorder {
    /// The program's name.
    pub(super) program: String,
    genesis: Genesis,
    history: Arc<Mutex<History>>,
    services: Arc<Mutex<Services>>,
    write_count: u64,
}

/// A write that awaits its response.
pub(super) struct OpenWrite {
    /// Its position in [`Services::program_writes`].
    position: usize,
    /// The positions of its lists of orders in the history.
    orders: Range<usize>,
    node: u64,
    line: Option<history_file::Request>,
}

impl Recorder {
    pub(super) fn new(
        program: String,
        genesis: Genesis,
        history: Arc<Mutex<History>>,
        services: Arc<Mutex<Services>>,
    ) -> Self {
        Recorder {
            program,
            genesis,
            history,
            services,
            write_count: 0,
        }
    }

    /// Records a request with an unknown outcome, if it is a write.
    pub(super) fn begin(&mut self, node: u64, request: &Request<Bytes>, now_ms: u64) -> Option<OpenWrite> {
        let action = request.uri().path().strip_prefix("/api/")?.replace('/', ".");
        if !api::writes(&action) {
            return None;
        }
        let header = |name: &str| {
            request
                .headers()
                .get(name)
                .map(|value| String::from_utf8_lossy(value.as_bytes()))
        };
        let (key, content_type) = (header("idempotency-key"), header("content-type"));
        let (content_type, body) = match request.uri().query() {
            Some(query) if request.body().is_empty() => (FORM, Bytes::from(query.to_owned())),
            _ => (
                content_type.as_deref().unwrap_or_default(),
                request.body().clone(),
            ),
        };
        let (id, requested) = match action.as_str() {
            "envelope.submit" => envelope(&body)
                .map(|envelope| ((envelope.signer.0, envelope.nonce), envelope.action))
                .unzip(),
            _ => {
                let gateway = self.genesis.gateways.first();
                let id = gateway
                    .zip(key.as_deref())
                    .map(|(gateway, key)| (gateway.0, exactly_once::nonce(key)));
                (
                    id,
                    api::requested_action(&action, content_type, body.clone(), self.genesis.epoch_ms),
                )
            }
        };
        let parameters: Value =
            serde_json::from_slice(&body).unwrap_or_else(|_| match str::from_utf8(&body) {
                Ok(text) => text.into(),
                Err(_) => hex::encode(&body).into(),
            });
        let line = history_file::Request::begin(node, &action, key.as_deref(), &parameters);
        let mut services = self.services.lock();
        self.history.lock().count(checkers::clients::programs::WRITES);
        services.program_writes.push(ProgramWrite {
            program: self.program.clone(),
            action,
            id,
            settles: requested.as_ref().map(settlements).unwrap_or_default(),
            asked_ms: now_ms,
            outcome: Outcome::Unknown,
            index: None,
        });
        let orders = &mut services.orders;
        let first = orders.len();
        orders.extend(
            requested
                .iter()
                .flat_map(|action| OrderRequest::of(&action.to_bytes(), now_ms)),
        );
        let orders = first..orders.len();
        self.write_count += 1;
        Some(OpenWrite {
            position: services.program_writes.len() - 1,
            orders,
            node,
            line,
        })
    }

    /// Records the outcome of a write.
    pub(super) fn end(&self, open: OpenWrite, response: Option<&Response<Bytes>>) {
        let response = response
            .ok_or(NoResponse::Deadline)
            .map(|response| http::Response {
                status: response.status().as_u16(),
                body: serde_json::from_slice(response.body()).unwrap_or_default(),
                bytes: response.body().clone(),
                now: None,
                lacks: None,
            });
        let mut services = self.services.lock();
        let write = &mut services.program_writes[open.position];
        if let Ok(response) = &response {
            write.outcome = outcome_of(response);
            write.index = response.body["index"].as_u64();
            // A write that waits for further signatures books nothing yet.
            if response.body["pending"].is_string() {
                write.settles.clear();
            }
        }
        let (outcome, index) = (write.outcome.clone(), write.index);
        let name = format!("{} #{}", self.program, self.write_count);
        record_attempt(&name, open.node, &write.action, write.asked_ms, &response);
        for order in &mut services.orders[open.orders] {
            (order.outcome, order.index) = (outcome.clone(), index);
        }
        if let Some(line) = open.line {
            http::end_history_line(line, &response);
        }
    }
}

/// Decodes the body of `envelope.submit`: canonical bytes, or JSON with them in base64url.
fn envelope(body: &[u8]) -> Option<Envelope> {
    Envelope::from_bytes(body).ok().or_else(|| {
        let json: Value = serde_json::from_slice(body).ok()?;
        Envelope::from_bytes(&base64url_decode(json["envelope"].as_str()?)?).ok()
    })
}

fn settlements(action: &Action) -> Vec<Reported> {
    let Action::Settle { settlements } = action else {
        return Vec::new();
    };
    let reported = settlements.iter().map(|settlement| Reported {
        meter: settlement.meter.to_string(),
        epoch: settlement.epoch.get(),
        consumption: settlement.consumption.get(),
        label: settlement.label.to_string(),
    });
    reported.collect()
}
