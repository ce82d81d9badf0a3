//! Records a program's API calls in the history and the timeline, whichever encoding they use.

use std::cell::Cell;
use std::ops::Range;
use std::rc::Rc;
use std::sync::Arc;

use bytes::Bytes;
use checkers::clients::exactly_once;
use checkers::history::market::OrderRequest;
use checkers::history::services::{ProgramRead, Services};
use checkers::history::{History, Moment, Outcome, ProgramWrite, RefusedRead, Reported};
use hyper::{Request, Response};
use ledger::base::canonical::Canonical as _;
use ledger::crypto::jws::base64url_decode;
use ledger::{Action, Envelope, Genesis};
use parking_lot::Mutex;
use protocol::input::query::FORM;
use serde_json::Value;
use server::api;

use super::{Backends, reads, seals};
use crate::clients::history_file;
use crate::clients::workload::http::{self, NoResponse, outcome_of};
use crate::clients::workload::{attempt_of, check_response, lacks_leader, record_attempt};
use crate::faults::timeline::{self, EventKind};

#[derive(Clone)]
pub(super) struct Recorder {
    /// The program's name.
    pub(super) program: String,
    genesis: Genesis,
    history: Arc<Mutex<History>>,
    services: Arc<Mutex<Services>>,
    backends: Backends,
    /// Shared by all clones.
    write_count: Rc<Cell<u64>>,
}

/// A call that awaits its response. Some calls, such as `cluster.status`, neither write nor read the ledger.
pub(super) struct OpenCall {
    node: u64,
    action: String,
    asked_ms: u64,
    line: Option<history_file::Request>,
    write: Option<OpenWrite>,
    read: Option<ProgramRead>,
}

struct OpenWrite {
    /// Its number among the program's writes.
    number: u64,
    /// Its position in [`Services::program_writes`].
    position: usize,
    /// The positions of its lists of orders in the history.
    orders: Range<usize>,
}

impl Recorder {
    pub(super) fn new(
        program: String,
        genesis: Genesis,
        history: Arc<Mutex<History>>,
        services: Arc<Mutex<Services>>,
        backends: Backends,
    ) -> Self {
        Recorder {
            program,
            genesis,
            history,
            services,
            backends,
            write_count: Rc::default(),
        }
    }

    /// Begins to record a request, if it is an API call.
    pub(super) fn begin(&mut self, node: u64, request: &Request<Bytes>, now_ms: u64) -> Option<OpenCall> {
        let action = request.uri().path().strip_prefix("/api/")?.replace('/', ".");
        let header = |name: &str| {
            request
                .headers()
                .get(name)
                .map(|value| String::from_utf8_lossy(value.as_bytes()))
        };
        let key = header("idempotency-key");
        let content_type = header("content-type");
        let (content_type, body) = match request.uri().query() {
            Some(query) if request.body().is_empty() => (FORM, Bytes::from(query.to_owned())),
            _ => (
                content_type.as_deref().unwrap_or_default(),
                request.body().clone(),
            ),
        };
        let parameters: Value =
            serde_json::from_slice(&body).unwrap_or_else(|_| match str::from_utf8(&body) {
                Ok(text) => text.into(),
                Err(_) => hex::encode(&body).into(),
            });
        let local = reads::is_local(request);
        let shown = format!("{action}{}", if local { "?consistency=local" } else { "" });
        let line = history_file::Request::begin(&self.program, node, &shown, key.as_deref(), &parameters);
        let read = reads::is_read(&action).then(|| ProgramRead {
            program: self.program.clone(),
            action: action.clone(),
            node,
            local,
            asked_ms: now_ms,
            answered_ms: now_ms,
            known_index: self.services.lock().programs_known_index,
            journal: reads::journal_page(&action, request, self.genesis.epoch_ms),
        });
        let write = api::writes(&action)
            .then(|| self.begin_write(action, key.as_deref(), content_type, body, now_ms));
        Some(OpenCall {
            node,
            action: shown,
            asked_ms: now_ms,
            line,
            write,
            read,
        })
    }

    /// Records a write with an unknown outcome.
    fn begin_write(
        &mut self,
        action: String,
        key: Option<&str>,
        content_type: &str,
        body: Bytes,
        now_ms: u64,
    ) -> OpenWrite {
        let (id, requested) = match action.as_str() {
            "envelope.submit" => envelope(&body)
                .map(|envelope| ((envelope.signer.0, envelope.nonce), envelope.action))
                .unzip(),
            _ => {
                let gateway = self.genesis.gateways.first();
                let id = gateway
                    .zip(key)
                    .map(|(gateway, key)| (gateway.0, exactly_once::nonce(key)));
                (
                    id,
                    api::requested_action(&action, content_type, body, self.genesis.epoch_ms),
                )
            }
        };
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
        self.write_count.set(self.write_count.get() + 1);
        OpenWrite {
            number: self.write_count.get(),
            position: services.program_writes.len() - 1,
            orders,
        }
    }

    /// Records the outcome of a call.
    pub(super) fn end(&self, call: OpenCall, response: Option<&Response<Bytes>>, now_ms: u64) {
        let response = response
            .ok_or(NoResponse::Deadline)
            .map(|response| http::Response {
                status: response.status().as_u16(),
                body: serde_json::from_slice(response.body()).unwrap_or_default(),
                bytes: response.body().clone(),
                now: None,
                lacks: None,
            });
        let attempt = attempt_of(&self.program, call.node, &call.action, call.asked_ms, &response);
        timeline::note(EventKind::ProgramCall(attempt));
        if let Some(write) = call.write {
            self.end_write(write, call.node, &response);
            if let (Ok(response), Some(backend)) = (&response, (self.backends)(call.node)) {
                seals::record(&self.history, now_ms, call.node, &response.body, &backend);
            }
        }
        if let (Some(read), Ok(response)) = (call.read, &response) {
            self.end_read(read, response, now_ms);
        }
        if let Some(line) = call.line {
            http::end_history_line(line, &response);
        }
    }

    fn end_read(&self, mut read: ProgramRead, response: &http::Response, now_ms: u64) {
        // A status below 500 may be the program's own mistake, and the response to HEAD has no body.
        if response.status >= 500 && !response.bytes.is_empty() {
            check_response(&self.history, now_ms, &read.action, read.node, response);
        }
        if !read.local && lacks_leader(response) {
            self.history.lock().refused_reads.push(RefusedRead {
                node: read.node,
                asked: Moment::at(read.asked_ms),
                answered: Moment::at(now_ms),
            });
        }
        if response.status != 200 {
            return;
        }
        let mut services = self.services.lock();
        read.answered_ms = now_ms;
        if let (Some(mut page), Some(statements)) =
            (read.journal.take(), response.body["statements"].as_array())
        {
            page.statements.clone_from(statements);
            services.programs_known_index = services.programs_known_index.max(page.last_index().unwrap_or(0));
            read.journal = Some(page);
        }
        services.program_reads.push(read);
    }

    fn end_write(&self, open: OpenWrite, node: u64, response: &Result<http::Response, NoResponse>) {
        let mut services = self.services.lock();
        let write = &mut services.program_writes[open.position];
        if let Ok(response) = response {
            write.outcome = outcome_of(response);
            write.index = response.body["index"].as_u64();
            // A write that waits for further signatures books nothing yet.
            if response.body["pending"].is_string() {
                write.settles.clear();
            }
        }
        let outcome = write.outcome.clone();
        let index = write.index;
        let name = format!("{} #{}", self.program, open.number);
        record_attempt(&name, node, &write.action, write.asked_ms, response);
        for order in &mut services.orders[open.orders] {
            order.outcome = outcome.clone();
            order.index = index;
        }
        services.programs_known_index = services.programs_known_index.max(index.unwrap_or(0));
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
