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
use std::time::Duration;

use checkers::history::History;
use checkers::history::services::Services;
use futures::future::{join_all, try_join_all};
use parking_lot::Mutex;

use self::client::Client;
pub(crate) use self::directory::WATCHED;
use self::directory::{Directory, Holder, PARTIES};
use crate::clients::workload::admin::Admin;
use crate::clients::workload::http::Http;
use crate::clients::workload::rest::Rest;
use crate::clients::workload::{Options, Trader};
use crate::env::host::{Machine, Program};
use crate::scenario::mix::Service;
use crate::support::rng::Rng;

/// The program of the clients' machine, which runs all clients in one process.
pub fn program(options: Options, history: Arc<Mutex<History>>) -> Program {
    program_with(options, history, Arc::default(), Rest::default())
}

/// Like [`program`], and records the responses of the services. The harness ends the final waits through
/// `rest`.
pub(crate) fn program_with(
    options: Options,
    history: Arc<Mutex<History>>,
    services: Arc<Mutex<Services>>,
    rest: Rest,
) -> Program {
    let load = Arc::new(options);
    Rc::new(move |machine| {
        Box::pin(run(
            Arc::clone(&load),
            machine,
            Arc::clone(&history),
            Arc::clone(&services),
            rest.clone(),
        ))
    })
}

async fn run(
    load: Arc<Options>,
    machine: Machine,
    history: Arc<Mutex<History>>,
    services: Arc<Mutex<Services>>,
    rest: Rest,
) -> Result<(), String> {
    let network: Arc<dyn raft::Network> = Arc::new(machine.network);
    let time = machine.time;
    let directory = Rc::new(RefCell::new(Directory::new(load.seed)));
    let client = |name: &str| Client {
        name: name.to_owned(),
        rng: Rng::fork(load.seed, &format!("client {name}")),
        http: Http::named(Arc::clone(&network), name),
        time: time.clone(),
        load: Arc::clone(&load),
        history: Arc::clone(&history),
        directory: Rc::clone(&directory),
        operation_count: 0,
    };
    let mut admin = Admin {
        rng: Rng::fork(load.seed, "admin"),
        http: Http::named(Arc::clone(&network), "admin"),
        time: time.clone(),
        key: directory.borrow().key(Holder::Admin(0)),
        cosigner: Some(directory.borrow().key(Holder::Admin(1))),
        orders: load.orders.clone().unwrap_or_default(),
        load: Arc::clone(&load),
        history: Arc::clone(&history),
    };
    let trading = async {
        history.lock().phase = "grant the roles and create the assets".to_owned();
        let founders = (0..PARTIES.len()).map(|party| client(PARTIES[party]).set_up_party(party));
        futures::try_join!(try_join_all(founders), client("founder").set_up_grid())?;
        history.lock().phase = "work".to_owned();
        let working = (1..=load.clients).map(|n| client(&format!("c{n}")).work());
        let (_, metered) = futures::join!(join_all(working), client("grid").meter_steadily());
        metered
    };
    let market = async {
        if load.mix.has(Service::Market) {
            client("fair").appoint_trader().await?;
            let http = Http::named(Arc::clone(&network), "trader");
            let key = directory.borrow().key(Holder::Trader);
            let mut trader = Trader::new(
                Arc::clone(&load),
                http,
                time.clone(),
                Arc::clone(&history),
                services,
            )
            .with_key(key);
            let until = |at_ms: u64| Duration::from_millis(at_ms.saturating_sub(time.now_ms()));
            // Its work never ends by itself.
            let _ = tokio::time::timeout(until(load.busy_until_ms()), trader.work()).await;
            tokio::time::sleep(until(load.until_ms)).await;
            trader.finish().await;
        }
        Ok::<(), String>(())
    };
    let administration = Box::pin(admin.work_with_early_mistakes());
    let (traded, (), auctioned) = futures::join!(trading, administration, Box::pin(market));
    traded.and(auctioned)?;
    client("judge").final_checks(&rest).await
}
