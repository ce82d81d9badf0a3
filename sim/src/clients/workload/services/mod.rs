//! Clients of the services that build on the ledger: bills, the event stream, meter readings, a forwarder,
//! audits, a community's billing and a market.
//!
//! Each service that the mix enables has one client. They only record the responses; [`checkers::services`]
//! checks them.

mod audit;
mod billing;
mod bills;
mod events;
mod forward;
mod isolation;
mod market;
mod readings;

use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;

use self::billing::Biller;
use self::forward::Forwarder;
pub(crate) use self::market::Trader;
use super::Workload;
use super::client::Client;
use super::http::Response;
use crate::scenario::mix::Service;
use crate::support::trace;

/// The timeout of a request. A node may wait several seconds for other voters to confirm a bill.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The clients that continue in the final checks.
pub(super) struct Unfinished {
    biller: Option<Biller>,
    trader: Option<Trader>,
    forwarder: Option<Forwarder>,
}

impl Workload {
    /// Runs the clients of the enabled services until the faults end.
    pub(super) async fn use_services(&self) -> Unfinished {
        let is_enabled = |service: Service| self.load.mix.has(service);
        let client = |service: Service| is_enabled(service).then(|| self.client(service.name()));
        let mut biller = client(Service::Billing).map(|client| Biller::new(client, self.gateway.clone()));
        let mut trader = is_enabled(Service::Market).then(|| {
            Trader::new(
                Arc::clone(&self.load),
                self.http("trader"),
                self.time.clone(),
                Arc::clone(&self.history),
                Arc::clone(&self.services),
            )
        });
        let mut forwarder = client(Service::Forward).map(Forwarder::new);

        let all = async {
            futures::join!(
                run(client(Service::Bills).map(Client::request_bills)),
                run(client(Service::Events).map(Client::follow_events)),
                run(client(Service::Readings).map(Client::send_readings)),
                run(client(Service::Audit).map(Client::audit_amid_faults)),
                run(is_enabled(Service::Isolation).then(|| self.read_from_cut_off_nodes())),
                run(biller.as_mut().map(Biller::work)),
                run(trader.as_mut().map(Trader::work)),
                run(forwarder.as_mut().map(Forwarder::work)),
            )
        };
        let remaining = self.time.until(self.load.busy_until_ms());
        // Most of the clients never end by themselves. An interrupted request has an unknown outcome.
        let _ = tokio::time::timeout(remaining, all).await;

        Unfinished {
            biller,
            trader,
            forwarder,
        }
    }

    /// Uses the services once more, after everything has been sealed and certified.
    pub(super) async fn check_services(
        &self,
        verifier: &mut Client,
        clients: Unfinished,
    ) -> Result<(), String> {
        let Unfinished {
            biller,
            trader,
            forwarder,
        } = clients;
        if self.load.mix.has(Service::Bills) {
            self.begin_phase("bills are issued");
            verifier.request_final_bills().await?;
        }
        if let Some(biller) = biller {
            self.begin_phase("the community's months are billed");
            biller.finish().await?;
        }
        if let Some(forwarder) = forwarder {
            self.begin_phase("the forwarder delivers its backlog");
            Box::pin(forwarder.finish()).await?;
        }
        if let Some(trader) = trader {
            self.begin_phase("the market trades");
            Box::pin(trader.finish()).await;
        }
        if self.load.mix.has(Service::Audit) {
            self.begin_phase("a node gives its log to an auditor");
            verifier.audit_finally().await?;
        }
        Ok(())
    }
}

async fn run(client: Option<impl Future<Output = ()>>) {
    if let Some(client) = client {
        Box::pin(client).await;
    }
}

impl Client {
    /// Picks any node while there are faults, and a healthy one afterwards.
    fn service_node(&mut self) -> u64 {
        let healthy = self.healthy_nodes();
        if self.time.now_ms() < self.load.until_ms || healthy.is_empty() {
            self.any_node()
        } else {
            *self.rng.pick(&healthy)
        }
    }

    /// Gives up on a service after the faults. That fails the run only if the cluster is intact, because with
    /// fewer sound voters or disks the service may lack a quorum or a file.
    fn give_up(&self, why: String) -> Result<(), String> {
        let is_intact = self.load.unmoved && self.load.excused_now().is_empty();
        if is_intact { Err(why) } else { Ok(()) }
    }

    /// Sends a request once, and returns the response if it is a success.
    async fn ask(&mut self, node: u64, action: &str, body: &Value) -> Option<Response> {
        let answer = self.http.call(node, action, None, body, TIMEOUT).await.ok()?;
        trace::record(format_args!(
            "{} receives from n{node} for {action}: {answer}",
            self.name
        ));
        self.check_response(action, node, &answer);
        (answer.status == 200).then_some(answer)
    }
}
