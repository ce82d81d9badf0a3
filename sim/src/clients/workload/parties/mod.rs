//! The workload of a jointly founded cluster: three parties sign their own actions and read with their own
//! tokens.
//!
//! The admins grant the roles, and the parties create their assets. Then clients meter, trade, cosign and
//! read, mostly with the right key, while grants are revoked and keys replaced. One meter keeps its key and
//! reports steadily, which shows whether the cluster makes progress. Nodes seal the epochs. The clients only
//! record the responses; `checkers::clients::rights` and the oracle check them.

mod client;
mod directory;
mod final_checks;
mod reads;
mod writes;

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;

use checkers::history::History;
use checkers::history::services::Services;
use futures::TryFutureExt as _;
use futures::future::{join_all, try_join_all};
use parking_lot::Mutex;

use self::client::Client;
pub(crate) use self::directory::WATCHED;
use self::directory::{Directory, Holder, PARTIES};
use crate::clients::workload::admin::Admin;
use crate::clients::workload::http::Http;
use crate::clients::workload::rest::Rest;
use crate::clients::workload::{Options, Trader};
use crate::env::clock::Time;
use crate::env::host::{Machine, Program};
use crate::scenario::mix::Service;
use crate::support::rng::Rng;

/// The program of the clients' machine, which runs all clients in one process and records the responses of the
/// services. The harness ends the final waits through `rest`.
pub(crate) fn program(
    options: Options,
    history: Arc<Mutex<History>>,
    services: Arc<Mutex<Services>>,
    rest: Rest,
) -> Program {
    let load = Arc::new(options);
    Rc::new(move |machine: Machine| {
        let parties = Parties {
            load: Arc::clone(&load),
            history: Arc::clone(&history),
            services: Arc::clone(&services),
            rest: rest.clone(),
            directory: Rc::new(RefCell::new(Directory::new(load.seed))),
            time: machine.time,
            network: Arc::new(machine.network),
        };
        Box::pin(parties.run().err_into())
    })
}

/// The state that all clients of a run share.
struct Parties {
    load: Arc<Options>,
    history: Arc<Mutex<History>>,
    services: Arc<Mutex<Services>>,
    rest: Rest,
    directory: Rc<RefCell<Directory>>,
    time: Time,
    network: Arc<dyn raft::Network>,
}

impl Parties {
    async fn run(self) -> Result<(), String> {
        // The admin lives until the end, because dropping it would close its connections.
        let mut admin = self.admin();
        let administration = Box::pin(admin.work_with_early_mistakes());
        let (traded, (), auctioned) =
            futures::join!(self.trade(), administration, Box::pin(self.run_market()));
        traded?;
        auctioned?;

        self.client("judge").final_checks(&self.rest).await
    }

    fn http(&self, name: &str) -> Http {
        Http::named(Arc::clone(&self.network), name)
    }

    fn client(&self, name: &str) -> Client {
        Client {
            name: name.to_owned(),
            rng: Rng::fork(self.load.seed, &format!("client {name}")),
            http: self.http(name),
            time: self.time.clone(),
            load: Arc::clone(&self.load),
            history: Arc::clone(&self.history),
            directory: Rc::clone(&self.directory),
            operation_count: 0,
        }
    }

    fn admin(&self) -> Admin {
        let directory = self.directory.borrow();
        Admin {
            rng: Rng::fork(self.load.seed, "admin"),
            http: self.http("admin"),
            time: self.time.clone(),
            key: directory.key(Holder::Admin(0)),
            cosigner: Some(directory.key(Holder::Admin(1))),
            orders: self.load.orders.clone().unwrap_or_default(),
            load: Arc::clone(&self.load),
            history: Arc::clone(&self.history),
        }
    }

    /// Sets the parties up, and runs their clients until the faults end.
    async fn trade(&self) -> Result<(), String> {
        self.history.lock().phase = "grant the roles and create the assets".to_owned();
        let founders = (0..PARTIES.len()).map(|party| self.client(PARTIES[party]).set_up_party(party));
        futures::try_join!(try_join_all(founders), self.client("founder").set_up_grid())?;

        self.history.lock().phase = "work".to_owned();
        let working = (1..=self.load.clients).map(|n| self.client(&format!("c{n}")).work());
        let (_, metered) = futures::join!(join_all(working), self.client("grid").meter_steadily());
        metered
    }

    /// Runs the trader, if the mix has a market.
    async fn run_market(&self) -> Result<(), String> {
        if !self.load.mix.has(Service::Market) {
            return Ok(());
        }

        self.client("fair").appoint_trader().await?;
        let mut trader = Trader::new(
            Arc::clone(&self.load),
            self.http("trader"),
            self.time.clone(),
            Arc::clone(&self.history),
            Arc::clone(&self.services),
        )
        .with_key(self.directory.borrow().key(Holder::Trader));

        // Its work never ends by itself.
        let remaining = self.time.until(self.load.busy_until_ms());
        let _ = tokio::time::timeout(remaining, trader.work()).await;
        tokio::time::sleep(self.time.until(self.load.until_ms)).await;
        trader.finish().await;
        Ok(())
    }
}
