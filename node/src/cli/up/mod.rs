//! `gridseal up`: the whole cluster on this machine, with the demonstration.

mod console;
mod detach;
mod narration;
mod nodes;
mod shape;
mod stop;

use std::ffi::OsString;
use std::io::IsTerminal as _;
use std::net::{TcpListener, ToSocketAddrs as _};
use std::path::Path;
use std::time::Duration;

use admin::cluster_file::{self, Found, copy, openness};
use admin::founding::NewCluster;
use admin::{adoption, local_nodes, plain_text};
use causes::{Command, Failure};
use clap::Args;
use config::{Cluster, api_url, identity};
use demo::live::{self, Live};
use demo::market::{self, StreetMarket};
use futures::FutureExt as _;
use futures::future::LocalBoxFuture;
use gridseal_client::Connector;
use host::log_filter;
use local_cluster::up_lock::UpLock;
use local_cluster::{Children, FaultController, readiness, recipes};
use reporter::{Event, Reporter};
use session::Session;
use session::poll::Poll;
use session::wait_notice::with_notices;
use terminal::{errln, outln, output};

use self::console::Console;
use self::detach::Starter;
use self::narration::Narrator;
use self::nodes::Nodes;
use self::shape::Shape;
use self::stop::Stop;
use super::support::cluster_paths;
use super::support::first_rules::FirstRules;
use super::support::founding_permit::Founding;
use super::support::founding_zone::FoundingZone;
use super::support::seal_check;
use super::{ClusterPaths, help, printed_commands};
use crate::cli::printed_commands::{Printed as _, printed};
use crate::cli::support::client::keyless;

/// How long to wait for exiting nodes to release their ports. A leader may spend five seconds on its
/// handover.
const PORTS: Duration = Duration::from_secs(7);
/// The polling interval.
const PAUSE: Duration = Duration::from_millis(50);
/// How long the demonstration retries a call, which is longer than any election.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Start every node of the cluster file on this machine, run the demonstration, and keep running.
///
/// The demonstration is the worked example of the EAF's balancing tutorial, and a week of a SimBench-derived
/// street: 170 meters, 672 quarter-hours and PPAs between neighbours, all settled, sealed and certified by
/// the nodes. Ctrl-C or `gridseal down` shuts the nodes down cleanly. A restart keeps the data, and adds to
/// the demonstration only with --demo, --demo-epochs or --live.
///
/// After the demonstration, it reports seals, auctions, elections, faults and alarms on standard error. Each node logs
/// to DATA/node-<id>/log, with the filter in GRIDSEAL_LOG or else RUST_LOG; the previous run's log is kept as
/// log.old.
#[derive(Debug, Args)]
#[command(mut_arg("data", |data| data.default_value_if("market", "true", "data-market")))]
pub(super) struct Up {
    #[command(flatten)]
    pub(super) place: ClusterPaths,
    #[command(flatten)]
    shape: Shape,
    /// Keep running in the background, and log to DATA/up.log. The command returns once all nodes are ready and
    /// the demonstration is over; otherwise it stops them, and fails.
    #[arg(long, conflicts_with_all = ["once", "print_cluster"])]
    detach: bool,
    /// This is the process that --detach has started.
    #[arg(long, hide = true)]
    detached: bool,
    /// Start the nodes without the demonstration.
    #[arg(long)]
    no_demo: bool,
    /// Add the demonstration even to a ledger that has other data, or complete a shortened one. This can't be
    /// undone.
    #[arg(long, conflicts_with_all = ["no_demo", "market"])]
    demo: bool,
    /// After the demonstration, keep trading the street's data: an epoch about every two seconds, up to 1 344
    /// epochs. The web page has a switch for the same.
    #[arg(long)]
    live: bool,
    /// Demonstrate a market instead: twenty houses trade an epoch every five seconds, up to 1 344 epochs,
    /// each through its own node. The default of --data becomes data-market. A cluster file's epoch length is
    /// kept if it is at most a minute.
    #[arg(long, conflicts_with_all = ["live", "no_demo"])]
    market: bool,
    /// Leave the orders of this house, such as House_07, to your own agent; may be given several times.
    #[arg(long, value_name = "HOUSE", requires = "market", value_parser = market::house)]
    agent: Vec<usize>,
    /// Exit when the demonstration is done; with --live or --market, when trading has reached its limit.
    #[arg(long)]
    pub(super) once: bool,
    #[command(flatten)]
    rules: FirstRules,
    #[command(flatten)]
    zone: FoundingZone,
    #[command(flatten)]
    founding: Founding,
    /// Found a cluster that doesn't keep its whole action log. That saves disk space, but the log
    /// can't be read or audited.
    #[arg(long)]
    no_log: bool,
    /// Don't report seals, auctions, elections, faults and alarms.
    #[arg(long)]
    quiet: bool,
    /// Print the built-in cluster file and exit. To edit it: gridseal up --print-cluster > cluster.toml
    #[arg(long)]
    print_cluster: bool,
    /// Demonstrate only the first N quarter-hours of the week; 96 are one day.
    #[arg(long, value_name = "N")]
    demo_epochs: Option<usize>,
    /// Lower the limit of --live or --market to N epochs.
    #[arg(long, value_name = "N", hide = true, default_value_t = live::LIMIT)]
    live_epochs: u16,
}

impl Up {
    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        if self.print_cluster {
            return output::print_text(self.shape.built_in()?)
                .map_err(|error| Failure::broken(format!("standard output: {error}")));
        }
        let starter = self.detached.then(Starter::connect).transpose()?;
        let found = self.find_cluster(connector)?;
        self.check(&found)?;
        if self.detach {
            return detach::start(&self.place.data).await;
        }

        let _lock = UpLock::take(&self.place.data).await?;
        self.run_nodes(found, starter.as_ref()).await
    }

    /// A named file gives way to the data directory's copy, if only that has followed the changes of members.
    fn find_cluster(&self, connector: &Connector) -> Result<Found, Failure> {
        let data = &self.place.data;
        let found = cluster_paths::of(&self.place, connector)?;
        if self.place.cluster.is_none() || !copy::has_newer_nodes(data, &found.cluster) {
            return Ok(found);
        }
        Ok(cluster_file::find_with_data(
            Some(&copy::path(data)),
            data,
            connector,
        )?)
    }

    /// Refuses a cluster that doesn't suit the options, before anything is written.
    fn check(&self, found: &Found) -> Result<(), Failure> {
        self.shape.check_founded(&self.place.data)?;

        let cluster = &found.cluster;
        if self.market && self.shape.epoch_ms > Some(market::LONGEST_EPOCH_MS) {
            return Err(Failure::usage(format!(
                "--market needs an --epoch of at most {}s",
                market::LONGEST_EPOCH_MS / 1_000
            )));
        }
        if !cluster.development && self.live {
            let message = "--live continues the demonstration, which only a development cluster can run";
            return Err(Failure::usage(format!("{}: {message}", cluster.source)));
        }
        if self.market && (!cluster.development || self.rules.number() < 4) {
            let message = "--market needs a development cluster with rules 4 or later";
            return Err(Failure::usage(format!("{}: {message}", cluster.source)));
        }
        if !cluster.development && !self.no_demo {
            let message = "the demonstration makes unsigned calls, which only a development cluster accepts: use --no-demo";
            return Err(Failure::usage(format!("{}: {message}", cluster.source)));
        }
        let in_plain_text = plain_text::of_all_nodes(cluster, found.file.as_deref(), &self.place.data)?;
        Ok(openness::check(cluster, in_plain_text, "nothing was started")?)
    }

    /// Founds the cluster if it is new, and runs its nodes until the work ends or a stop is asked for.
    async fn run_nodes(&self, found: Found, starter: Option<&Starter>) -> Result<(), Failure> {
        let data = &self.place.data;
        let Found {
            cluster,
            file,
            connector,
        } = self.shape.apply(found, data)?;
        if file == Some(copy::path(data)) {
            let original = self.place.cluster.as_deref();
            shape::warn_of_unused_options(original.unwrap_or(Path::new(cluster_file::HERE)), data);
        }
        let (cluster, file) = if self.market {
            market::with_short_epochs(cluster, file, data)?
        } else {
            (cluster, file)
        };
        outln!("Cluster file: {}. Data: {}.", cluster.source, data.display());
        let zone = self.zone.of_new_cluster(data)?;
        let genesis = self.rules.init(data, &cluster, !self.no_log, zone.as_deref())?;
        self.zone.apply(data)?;
        if self.no_log && genesis.keeps_log() {
            errln!(
                "--no-log is for a new cluster; this one keeps its log. To start over, choose a new directory with --data DIR."
            );
        }
        outln!("Cluster {}.", genesis.cluster());
        let nodes = Vec::from_iter(cluster.nodes.iter().map(|node| node.id));
        self.founding.check(data, &cluster, &genesis, &nodes).await?;
        wait_for_ports(&cluster, PORTS).await?;

        if cfg!(debug_assertions) {
            errln!("{}", output::UNOPTIMISED);
        }
        let mut stop = Stop::new()?;
        let mut announcement = cluster_file::announce(file.as_deref(), data).await;
        if cluster_file::running_up().is_none_or(|up| up.data != *data) {
            // Another cluster is the default in this directory.
            printed_commands::remember_cluster(file.as_deref(), data);
        }
        let mut recipes = recipes(&cluster, file.as_deref(), data)?;
        // A node that was ever started has left a log; a recovered one has only its disk.
        let is_new = recipes.iter().all(|recipe| !recipe.log.exists()) && local_nodes::disks(data).is_empty();
        if is_new && let Some(first) = genesis.rules() {
            self.rules.check(data, first)?;
        }
        let adopts = is_new && genesis.rules().is_none();
        let options = self.node_options(&cluster);
        for recipe in &mut recipes {
            recipe.arguments.extend_from_slice(&options);
        }

        let logs = Vec::from_iter(recipes.iter().map(|recipe| recipe.log.display().to_string()));
        outln!("The nodes log to {}.", logs.join(", "));
        let env = Vec::from_iter(inherited_log_filter());

        let console = Console::new()?;
        let faults = FaultController::new(cluster.nodes.iter().map(|node| node.id));
        let (mut children, crash_loops) = Children::start(recipes, &env, &faults)?;
        let listener = cluster.development.then(|| nodes::listen(data)).flatten();
        let nodes = Nodes {
            data,
            file,
            options: &options,
            children: &mut children,
            faults: &faults,
            announcement: announcement.as_mut(),
        };
        let abandoned = async {
            match starter {
                Some(starter) => starter.gave_up().await,
                None => std::future::pending().await,
            }
        };

        let outcome = tokio::select! {
            outcome = self.work(&cluster, adopts, &faults, &console, starter, &connector) => outcome,
            failure = crash_loops.none_starts() => Err(failure),
            never = nodes.serve(listener.as_ref()) => match never {},
            () = abandoned => Ok(()),
            () = stop.asked() => Ok(()),
        };
        outln!("Stopping the nodes.");
        children.stop().await;
        outcome
    }

    /// What each node's command line has besides its paths.
    fn node_options(&self, cluster: &Cluster) -> Vec<OsString> {
        let mut options = Vec::new();
        if cluster.development {
            options.push("--breakable".into());
        }
        if self.founding.is_accepted() {
            options.extend(["--accept".into(), NewCluster::NAME.into()]);
        }
        options
    }

    /// Runs the demonstration and trading on the started nodes. `adopts` means that the cluster is new and
    /// its genesis names no rules.
    async fn work(
        &self,
        cluster: &Cluster,
        adopts: bool,
        faults: &FaultController,
        console: &Console,
        starter: Option<&Starter>,
        connector: &Connector,
    ) -> Result<(), Failure> {
        let apis: Vec<String> = cluster.nodes.iter().map(|node| node.api.clone()).collect();
        let client = keyless(connector.client(apis, TIMEOUT));
        let ids: Vec<u64> = cluster.nodes.iter().map(|node| node.id).collect();
        let ready = if self.detached {
            readiness::members(&client, &ids).await?
        } else {
            readiness::majority(&client, &ids, self.once).await?
        };
        let ready: Vec<String> = ready
            .iter()
            .map(|node| client.address(*node).to_owned())
            .collect();
        let urls: Vec<String> = ready.iter().map(|address| api_url(address)).collect();
        outln!("{} nodes are ready: {}", ready.len(), urls.join(" "));
        if !self.once
            && let Some(url) = urls.first()
        {
            outln!(
                "Open {url}/ in a browser. Every node also serves the API, described in /api/openapi.json."
            );
        }
        if adopts {
            let kept = adoption::begin_with(&client, &self.place.data, self.rules.number()).await?;
            if let Some(kept) = kept {
                errln!(
                    "Rules {} are in force.{}",
                    kept.in_force,
                    session::rules::hint(&kept).printed()
                );
            }
        } else {
            self.rules
                .compare(&keyless(connector.client(ready.clone(), TIMEOUT)))
                .await?;
        }

        let extends_demo = self.demo || self.demo_epochs.is_some() || self.live;
        let mut kept_epochs = Ok(None);
        if cluster.development && !extends_demo {
            kept_epochs = demo::booked_epochs(&client).await;
        }
        let demo_epochs = self.demo_epochs.or(kept_epochs.clone().unwrap_or_default());
        let live = Live::new(
            &client,
            &faults.live,
            demo_epochs,
            self.live_epochs.min(live::LIMIT),
        );
        if self.live {
            live.check_before_demo(self.demo).await?;
        }
        let street = if self.market {
            Some(StreetMarket::open(&client, cluster).await?)
        } else {
            None
        };

        let shown = match self.demonstrate(ready, kept_epochs, connector).await {
            // Keep the cluster running: the demonstration may have failed only because users have added their
            // own data.
            Err(failure) if !self.once && !self.detached => {
                errln!("The demonstration ended early: {}", failure.message.printed());
                false
            }
            outcome => outcome?,
        };
        if self.once {
            let trading = match street {
                Some(street) => async move { street.run(self.live_epochs, &self.agent).await }.boxed_local(),
                None if self.live => live.run(live.prepare().await?, true).boxed_local(),
                None => return Ok(()),
            };
            return narrated(self.narrator(cluster, faults, connector).await, console, trading).await;
        }

        // Without --live, an error matters only once a user turns trading on in the web page.
        let next = match self.live {
            true => Some(live.prepare().await?),
            false if cluster.development => live.prepare().await.ok(),
            false => None,
        };
        // Scripts begin when they see the next lines, so the narrator must be watching by then.
        let narrator = self.narrator(cluster, faults, connector).await;
        outln!("\n{}", self.next_steps(cluster, shown));
        if let Some(starter) = starter {
            starter.release();
        }

        let trading = async {
            if let Some(next) = next
                && let Err(failure) = live.run(next, self.live).await
            {
                errln!("{}", failure.message.printed());
            }
            if let Some(street) = street
                && let Err(failure) = street.run(self.live_epochs, &self.agent).await
            {
                errln!("The street has stopped trading: {}", failure.message.printed());
            }
            std::future::pending().await
        };
        narrated(narrator, console, trading.boxed_local()).await
    }

    /// Runs the demonstration on the `ready` nodes, unless an earlier one is kept as it is. Returns whether
    /// it has run.
    async fn demonstrate(
        &self,
        ready: Vec<String>,
        kept_epochs: Result<Option<usize>, Failure>,
        connector: &Connector,
    ) -> Result<bool, Failure> {
        if self.no_demo || self.market {
            return Ok(false);
        }
        if let Some(epochs) = kept_epochs? {
            outln!(
                "The ledger has {epochs} of the demonstration's quarter-hours, and nothing was added. --demo shows the whole week, and books what is missing."
            );
            return Ok(false);
        }

        let client = with_notices(Session::new(connector.client(ready, TIMEOUT), demo_reporter()));
        let Some(proof) = demo::run(&client, &self.place.data, self.demo_epochs, self.demo).await? else {
            return Ok(false);
        };
        verify_example(&proof, &self.place.data)?;
        Ok(true)
    }

    async fn narrator(
        &self,
        cluster: &Cluster,
        faults: &FaultController,
        connector: &Connector,
    ) -> Option<Narrator> {
        if self.quiet {
            return None;
        }
        let mut narrator = Narrator::new(cluster, &self.place.data, faults, connector).await;
        if self.market {
            // The street reports its own auctions.
            narrator.skip_market(market::MARKET);
        }
        Some(narrator)
    }

    /// The end of the first screen. Scripts wait for the Ctrl-C in its last line.
    fn next_steps(&self, cluster: &Cluster, shown: bool) -> String {
        let hints = self.hints(cluster, shown);
        if self.detached {
            let data = &self.place.data;
            let named_data = (data != Path::new(cluster_file::DATA)).then(|| data.display());
            return format!(
                "Try, from this directory:\n{hints}The nodes run in the background, and what they do is logged to {}. `{}` stops them.",
                detach::log_path(data).display(),
                Command::new("down").optional("data", named_data).printed()
            );
        }

        let narration = if self.quiet {
            ""
        } else {
            " Until then, what they do is shown here, with times in UTC."
        };
        format!("Try, in another terminal, from this directory:\n{hints}Ctrl-C stops the nodes.{narration}")
    }

    /// Example commands to copy. `shown` means that the demonstration has run, so its data exists.
    fn hints(&self, cluster: &Cluster, shown: bool) -> String {
        let mut hints = vec![Command::new("status")];
        if shown {
            let proof = self.place.data.join("proof.json");
            let genesis = identity::genesis_path(&self.place.data);
            hints.push(
                Command::new("verify")
                    .operand(proof.display())
                    .option("genesis", genesis.display()),
            );
        }

        // Only a development cluster takes unsigned calls and faults.
        if cluster.development && !self.market {
            hints.extend(help::TRADE.map(Command::new));
        }
        if cluster.development
            && let [_, _, .., last] = &cluster.nodes[..]
        {
            hints.push(Command::new("break partition").operand(last.id));
            hints.push(Command::new("break heal"));
        }
        if cluster.development {
            hints.push(Command::new("member add"));
        }

        let lines = hints.iter().map(|hint| format!("  {}\n", hint.printed()));
        lines.collect()
    }
}

/// Verifies the demonstration's proof offline, as a third party would.
fn verify_example(proof: &demo::SavedProof, data: &Path) -> Result<(), Failure> {
    let trusted = seal_check::trust_genesis(&identity::genesis_path(data))?;
    let verdict = seal_check::check_seal(&proof.text, &trusted)?;

    let headline = verdict.lines().next().unwrap_or_default();
    outln!("One was checked offline. {headline}");
    Ok(())
}

/// Shows progress only as a bar on a terminal. As lines, it would be longer than the demonstration's summary.
fn demo_reporter() -> Reporter {
    let printer = printed_commands::reporter();
    let has_bar = std::io::stderr().is_terminal();
    Reporter::new(move |event| {
        if has_bar || !matches!(event, Event::Advanced { .. }) {
            printer.report(event);
        }
    })
}

/// Reports what the cluster does until `trading` ends.
async fn narrated(
    narrator: Option<Narrator>,
    console: &Console,
    trading: LocalBoxFuture<'_, Result<(), Failure>>,
) -> Result<(), Failure> {
    console.queue_output();
    let Some(narrator) = narrator else {
        return trading.await;
    };

    tokio::select! {
        outcome = trading => outcome,
        never = narrator.run() => match never {},
    }
}

/// The variable that passes `RUST_LOG` on to the nodes. They ignore that one themselves, because it may be
/// meant for other programs.
fn inherited_log_filter() -> Option<(String, OsString)> {
    let variable = |name| std::env::var(name).ok().filter(|value| !value.trim().is_empty());
    if variable("GRIDSEAL_LOG").is_some() {
        return None;
    }
    let directives = variable("RUST_LOG")?;

    if let Err(error) = log_filter::parse(&directives) {
        errln!("warning: RUST_LOG={directives:?} is ignored: {error}");
        return None;
    }
    errln!("The nodes' logs use the filter RUST_LOG={directives:?}, because GRIDSEAL_LOG isn't set.");
    Some(("GRIDSEAL_LOG".to_owned(), directives.into()))
}

/// Waits until the ports are free, because the nodes of a killed `up` take a moment to exit. On timeout, the
/// error names the port that is in use.
async fn wait_for_ports(cluster: &Cluster, timeout: Duration) -> Result<(), Failure> {
    let poll = Poll::new(PAUSE, timeout);
    while let Err(failure) = free_ports(cluster) {
        if !poll.again().await {
            return Err(failure);
        }
    }
    Ok(())
}

fn free_ports(cluster: &Cluster) -> Result<(), Failure> {
    for node in &cluster.nodes {
        for (what, field, address) in [
            ("API", "api", &node.bind_api),
            ("peer port", "peer", &node.bind_peer),
        ] {
            let taken = |error: std::io::Error| {
                let id = node.id;
                let mend = if cluster.is_shipped() {
                    format!(
                        "Otherwise write a cluster file, `{} > cluster.toml`, and change node {id}'s {field} there",
                        printed("up --print-cluster")
                    )
                } else {
                    format!("Otherwise change node {id}'s {field} in {}", cluster.source)
                };
                Failure::usage(format!(
                    "{address}, the {what} of node {id}: {error}; is another cluster up? {mend}"
                ))
            };
            let addresses: Vec<_> = address.to_socket_addrs().map_err(taken)?.collect();
            TcpListener::bind(&addresses[..]).map_err(taken)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use phrases::{Says as _, phrase};

    use super::*;

    #[test]
    fn a_taken_port_is_named_with_its_node() {
        let held = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let address = held.local_addr().expect("bound");
        let text = format!(
            "[[node]]\nid = 7\napi = \"127.0.0.1:1\"\nbind_api = \"127.0.0.1:0\"\npeer = \"{address}\"\n"
        );
        // A cluster file can't contain port 0 (any free port), so it is set after parsing.
        let mut cluster = Cluster::parse("c", &text.replace("127.0.0.1:0", "127.0.0.1:2")).expect("valid");
        cluster.nodes[0].bind_api = "127.0.0.1:0".to_owned();
        let failure = free_ports(&cluster).expect_err("it is taken").message;
        assert!(
            failure.says(phrase!("peer port of node 7")) && failure.contains(&address.to_string()),
            "{failure}"
        );
    }

    #[tokio::test]
    async fn ports_that_are_being_freed_are_waited_for() {
        let held = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let address = held.local_addr().expect("bound");
        let text = format!("[[node]]\nid = 1\napi = \"{address}\"\npeer = \"127.0.0.1:2\"\n");
        let mut cluster = Cluster::parse("c", &text).expect("valid");
        cluster.nodes[0].bind_peer = "127.0.0.1:0".to_owned();
        assert!(wait_for_ports(&cluster, Duration::ZERO).await.is_err());
        let waiting = tokio::spawn(async move { wait_for_ports(&cluster, Duration::from_secs(60)).await });
        tokio::task::yield_now().await;
        drop(held);
        waiting.await.expect("no panic").expect("free again");
    }
}
