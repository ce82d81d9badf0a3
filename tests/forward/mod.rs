//! `gridseal forward` between three parties: `coop` sells its roofs' power to `factory`, and `grid` meters
//! both.

mod broker;
mod held;
mod outage;
mod restore;
mod session;

use std::fs::{self, File};
use std::net::Ipv4Addr;
use std::ops::Range;
use std::process::{Child, Command, Stdio};

use ledger::Role;
use local_cluster::{Proxy, free_address};
use serde_json::Value;
use tokio::runtime::Runtime;

use crate::common::cluster::SOON;
use crate::common::eventually;
use crate::common::http::Request;
use crate::common::parties::{Parties, Party};

/// A process that is killed with -9 when it is dropped.
pub(crate) struct Process(pub(crate) Child);

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// The links between the parties' nodes.
struct Network {
    proxy: Proxy,
    runtime: Runtime,
}

impl Network {
    /// Cuts the site of `coop` off. Its node keeps running, without a majority.
    fn cut_off_coop(&self) {
        self.proxy.disconnect(1, 2);
        self.proxy.disconnect(1, 3);
    }
}

/// Starts the parties, with a contract from `coop/NAME` to `factory/NAME` for each name. Each party has a
/// `work.key`.
fn trading(epoch_seconds: u64, names: &[&str]) -> (Parties, Network) {
    let network = Network {
        proxy: Proxy::default(),
        runtime: Runtime::new().expect("a runtime"),
    };
    let mut parties = Parties::found_behind(
        "",
        &["--epoch-seconds", &epoch_seconds.to_string()],
        |id, address| {
            let listening = network
                .proxy
                .serve(id, Ipv4Addr::LOCALHOST.into(), address.to_owned());
            network.runtime.block_on(listening).expect("the proxy listens")
        },
    );
    parties.all.iter_mut().for_each(Party::spawn);
    parties.all.iter_mut().for_each(Party::wait_ready);
    let [coop, factory, grid] = &parties.all;
    for (party, scope) in [(coop, "coop/"), (factory, "factory/")] {
        parties.grant(&party.key("work.key"), Role::Operator, scope);
        parties.grant(&grid.key("work.key"), Role::Metering, scope);
    }
    for name in names {
        work(coop, &format!("call asset.upsert assetId=coop/{name}"));
        work(factory, &format!("call asset.upsert assetId=factory/{name}"));
        let terms = "direction=to delivery=matched energy=2000 price=400000 valid_from=1";
        work(
            coop,
            &format!(
                "call contract.propose contractId={name} assetId=coop/{name} partnerId=factory/{name} {terms}"
            ),
        );
        work(factory, &format!("approve {name}"));
    }
    (parties, network)
}

/// Runs a command with the party's `work.key`.
#[track_caller]
fn work(party: &Party, command: &str) -> String {
    party.ok(&command
        .split(' ')
        .chain(["--key", "work.key"])
        .collect::<Vec<_>>())
}

/// The period of a final bill, which has been verified.
#[track_caller]
fn bill(party: &Party, asset: &str, epochs: Range<u64>) -> Value {
    bill_with(party, asset, epochs, "")
}

/// Likewise, if the other side of the asset's PPA has no values in these epochs.
#[track_caller]
fn one_sided_bill(party: &Party, asset: &str, epochs: Range<u64>) -> Value {
    bill_with(party, asset, epochs, " --accept missing-values")
}

#[track_caller]
fn bill_with(party: &Party, asset: &str, epochs: Range<u64>, options: &str) -> Value {
    let command = format!(
        "bill {asset} --from {} --to {} --wait --timeout 90 --format json --out bill --force{options}",
        epochs.start,
        epochs.end - 1
    );
    let mut bill: Value = serde_json::from_str(&work(party, &command)).expect("JSON");
    party.ok(&[
        "verify",
        "bill.proof.json",
        "--strict",
        "--genesis",
        "data/genesis.json",
    ]);
    bill["period"].take()
}

fn has_estimates(bill: &Value) -> bool {
    bill["remarks"].to_string().contains("\"estimated\"")
}

/// A meter whose topic is its id. Those of `coop` feed in.
fn meter(id: &str, has_time: bool) -> String {
    let direction = if id.starts_with("coop/") {
        "fed-in"
    } else {
        "drawn"
    };
    let (time, path) = if has_time {
        ("time = 't'", ", path = 'wh'")
    } else {
        ("", "")
    };
    format!(
        "[[meter]]\nid = '{id}'\ntopic = '{id}'\nunit = 'Wh'\nmax_kw = 100\n{time}\nregisters = [{{ direction = '{direction}'{path} }}]\n"
    )
}

/// The command for a forwarder at a party's site, which knows only that party's node.
fn command(party: &Party, config: &str) -> Command {
    fs::write(party.dir.join("forward.toml"), config).expect("the file");
    let mut command = crate::common::program();
    command
        .args(["forward", "--key", "../grid/work.key", "--node", &party.api])
        .current_dir(&party.dir);
    command
}

/// A running forwarder.
struct Forwarder {
    process: Process,
    metrics: String,
    log: std::path::PathBuf,
}

impl Forwarder {
    /// Starts it, and waits until it has subscribed.
    fn start(party: &Party, config: &str) -> Forwarder {
        let forwarder = Forwarder::spawn(party, config);
        forwarder.wait_for("broker_connected", 1);
        forwarder
    }

    fn spawn(party: &Party, config: &str) -> Forwarder {
        let (metrics, log) = (
            free_address().expect("a free port"),
            party.dir.join("forward.log"),
        );
        let mut command = command(party, &format!("metrics = '{metrics}'\n{config}"));
        command
            .args(["--timeout", "3"])
            .stdin(Stdio::piped())
            .stderr(File::create(&log).expect("a log"));
        Forwarder {
            process: Process(command.spawn().expect("it starts")),
            metrics,
            log,
        }
    }

    fn metric(&self, name: &str) -> Option<u64> {
        let prefix = format!("gridseal_forward_{name} ");
        let page = Request::get(&self.metrics, "/metrics").send()?.body;
        page.as_str()?
            .lines()
            .find_map(|line| line.strip_prefix(&prefix))?
            .parse()
            .ok()
    }

    /// Waits until a metric has at least this value.
    #[track_caller]
    fn wait_for(&self, metric: &str, least: u64) {
        eventually(&format!("{metric} is {least}"), SOON, || {
            (self.metric(metric)? >= least).then_some(())
        });
    }
}

impl Drop for Forwarder {
    fn drop(&mut self) {
        eprintln!("{}", local_cluster::read_log(&self.log));
    }
}
