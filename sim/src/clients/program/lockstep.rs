//! One running program: resumes it when its response or its time has come, and waits in real time for its
//! next request.

use std::collections::BTreeSet;
use std::fmt;
use std::io;
use std::process::ExitStatus;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use checkers::Checker;

use super::Cluster;
use super::exchange::Exchange;
use super::loopback::{Call, Loopback, Responder};
use super::output::{MAX_BYTES, MAX_LINES, Output};
use super::process::Process;
use super::recorder::Recorder;
use super::relay::Relay;
use super::service::{Decision, Service};
use crate::env::host::Host;
use crate::env::world::World;
use crate::faults::duration::duration;
use crate::faults::timeline::program_report::ProgramReport;
use crate::scenario::program_spec::ProgramSpec;
use crate::support::rng::Rng;
use crate::support::watchdog;

/// How often the exit status and the output of a computing program are polled.
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// Why a program takes no further part.
pub(super) enum Ending {
    Exited(ExitStatus),
    /// It let no virtual time pass for its stall timeout, in which it made `calls` requests that take none.
    Stalled {
        stall_timeout_ms: u64,
        calls: u64,
    },
    TooMuchOutput,
    Overlapped,
    HungUp,
    Overran,
}

impl Ending {
    /// Its name in JSON, unless it is a success.
    fn failure(&self) -> Option<&'static str> {
        match self {
            Ending::Exited(status) => (!status.success()).then_some("exit"),
            Ending::Stalled { .. } => Some("stalled"),
            Ending::TooMuchOutput => Some("output"),
            Ending::Overlapped => Some("overlapped"),
            Ending::HungUp => Some("hung up"),
            Ending::Overran => Some("overran"),
        }
    }

    /// The checker that reports this ending, unless it is a success.
    pub(super) fn checker(&self) -> Option<Checker> {
        match self {
            Ending::Exited(status) => (!status.success()).then_some(Checker::Program),
            _ => Some(Checker::Lockstep),
        }
    }
}

impl fmt::Display for Ending {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Ending::Exited(status) => match status.code() {
                Some(code) => write!(f, "exited with code {code}"),
                None => write!(f, "was ended by {status}"),
            },
            Ending::Stalled { stall_timeout_ms, calls } => {
                let did = match calls {
                    0 => "neither sent a request nor ended",
                    _ => "sent only requests that take no virtual time",
                };
                let stall_timeout = duration(*stall_timeout_ms);
                write!(
                    f,
                    "{did} for {stall_timeout} of real time; wait with POST /sim/sleep, or raise its `patience`"
                )
            }
            Ending::TooMuchOutput => {
                write!(f, "wrote more than {MAX_LINES} lines or {} MiB of output", MAX_BYTES >> 20)
            }
            Ending::Overlapped => f.write_str(
                "sent a request while another was open, which isn't reproducible; send one at a time, or use several programs",
            ),
            Ending::HungUp => f.write_str(
                "closed a connection before its response; replace timeouts in real time with the header GridSeal-Sim-Timeout",
            ),
            Ending::Overran => f.write_str(
                "was still running at the scenario's end; make it stop earlier, or raise `duration` (with a community, `hours`)",
            ),
        }
    }
}

/// What a program waits for.
enum Awaited {
    /// It has just been started.
    Nothing,
    Time(u64, Responder),
    Node(Responder),
    /// A result of the exchange, or else this time.
    Exchange(u64, Responder),
}

pub(super) struct Running {
    // Dropped first, so that the program is dead before its connections close.
    process: Process,
    spec: ProgramSpec,
    output: Output,
    loopback: Loopback,
    service: Service,
    relay: Rc<Relay>,
    host: Host,
    awaited: Awaited,
    requests: u64,
}

impl Running {
    /// Starts the program at this position in the scenario.
    pub(super) fn start(
        spec: &ProgramSpec,
        position: usize,
        cluster: &Cluster,
        world: &World,
    ) -> io::Result<Self> {
        let members = spec
            .community
            .iter()
            .flat_map(|role| role.members.iter().copied());
        let (members, member_nodes): (Vec<usize>, Vec<u64>) = members.unzip();
        // Without a `site`, faults affect an agent as they affect a member without one.
        let reachable: Vec<u64> = if members.is_empty() || spec.site.is_some() {
            world.nodes().iter().map(Host::id).collect()
        } else {
            BTreeSet::from_iter(member_nodes.iter().copied())
                .into_iter()
                .collect()
        };
        let loopback = Loopback::bind(&reachable)?;
        let addresses = loopback.addresses()?;
        let nodes = Vec::from_iter(addresses[1..].iter().map(|(_, address)| address.as_str()));
        let mut process = Process::prepare(cluster.seed, &cluster.genesis)?;
        let mut variables = vec![
            ("GRIDSEAL_SIM", addresses[0].1.clone()),
            ("GRIDSEAL_NODES", nodes.join(" ")),
            ("GRIDSEAL_SEED", cluster.seed.to_string()),
            ("no_proxy", "127.0.0.1".to_owned()),
            ("NO_PROXY", "127.0.0.1".to_owned()),
            // Otherwise Python's output would get later times, and its sets another order in each run.
            ("PYTHONUNBUFFERED", "1".to_owned()),
            ("PYTHONHASHSEED", "0".to_owned()),
        ];
        variables.extend(spec.community.iter().flat_map(|role| role.variables.clone()));
        let pipe = process.start(spec, &variables)?;

        let name_of = |node: Option<u64>| node.map_or("$GRIDSEAL_SIM".to_owned(), |node| format!("n{node}"));
        let mut replacements = Vec::from_iter(
            addresses
                .into_iter()
                .map(|(node, address)| (address, name_of(node))),
        );
        replacements.push((process.data().display().to_string(), "$GRIDSEAL_DATA".to_owned()));

        let relay = Rc::new(Relay::default());
        let recorder = Recorder::new(
            spec.name.clone(),
            cluster.genesis.clone(),
            Arc::clone(&cluster.history),
            Arc::clone(&cluster.services),
            Rc::clone(&cluster.backends),
        );
        let exchange = Exchange::new(&member_nodes, spec.timeout_ms);
        let relays = Vec::from_iter(exchange.relays().chain([&relay]).cloned());
        let mut host = world.client_machine(
            cluster.seed,
            position as u64,
            spec.site,
            Relay::program(relays, recorder),
        );
        host.start()?;
        Ok(Running {
            process,
            spec: spec.clone(),
            output: Output::new(pipe, replacements),
            loopback,
            service: Service {
                nonces: Rng::fork(cluster.seed, &format!("nonces of program {position}")),
                epoch_ms: cluster.genesis.epoch_ms,
                origin_ms: cluster.origin_ms,
                end_ms: cluster.end_ms,
                default_timeout_ms: spec.timeout_ms,
                caps_timeouts: spec.community.is_some(),
                exchange,
                sites: cluster.sites.clone(),
                members,
            },
            relay,
            host,
            awaited: Awaited::Nothing,
            requests: 0,
        })
    }

    /// Whether the program only waits for a time, and isn't using the network.
    fn is_asleep(&self) -> bool {
        matches!(self.awaited, Awaited::Time(..) | Awaited::Exchange(..))
            && self.service.exchange.is_idle()
            && !self.host.is_busy()
    }

    /// Runs the program's machine for one tick, and the program itself if its wait is over.
    pub(super) fn step(&mut self, now_ms: u64) -> io::Result<Option<Ending>> {
        // The machine has timers only while a request is open.
        if !self.is_asleep() {
            self.host.run();
            watchdog::rest();
        }
        // A program whose every wait lasts one tick would never be found waiting below.
        if now_ms > self.service.end_ms {
            return Ok(Some(Ending::Overran));
        }
        let response = match &self.awaited {
            Awaited::Nothing => Some(None),
            Awaited::Time(until_ms, _) => (*until_ms <= now_ms).then(|| Some(self.service.time(now_ms))),
            Awaited::Node(_) => self.relay.take_result(),
            Awaited::Exchange(until_ms, _) => self.service.poll_exchange(now_ms, *until_ms).map(Some),
        };
        let Some(response) = response else {
            return Ok((now_ms >= self.service.end_ms).then_some(Ending::Overran));
        };
        if let Awaited::Time(_, responder) | Awaited::Node(responder) | Awaited::Exchange(_, responder) =
            std::mem::replace(&mut self.awaited, Awaited::Nothing)
        {
            if self.loopback.arrived().is_some() {
                return Ok(Some(Ending::Overlapped));
            }
            if responder.is_closed() {
                let crash = self.process.exit_status()?.filter(|status| !status.success());
                return Ok(Some(crash.map_or(Ending::HungUp, Ending::Exited)));
            }
            if let Some(response) = response {
                // The connection was open a moment ago, and nothing has polled it since.
                let _ = responder.send(response);
            }
        }
        self.run_until_blocked(now_ms)
    }

    /// Serves the program until it waits for virtual time to pass, or ends.
    fn run_until_blocked(&mut self, now_ms: u64) -> io::Result<Option<Ending>> {
        // Outside a simulated runtime this is real time.
        let resumed = tokio::time::Instant::now();
        let stall_timeout_ms = self.spec.stall_timeout_ms;
        let mut calls = 0;
        loop {
            let call = self.loopback.wait(POLL_INTERVAL);
            let exit_status = self.process.exit_status()?;
            // Whatever the program wrote before this request or its exit is in the pipe by now.
            if self.output.drain(now_ms).is_err() {
                return Ok(Some(Ending::TooMuchOutput));
            }
            if let Some(status) = exit_status {
                return Ok(Some(Ending::Exited(status)));
            }
            if let Some(call) = call {
                calls += 1;
                if let Some(awaited) = self.serve(call, now_ms) {
                    self.awaited = awaited;
                    return Ok(None);
                }
            }
            if resumed.elapsed() > Duration::from_millis(stall_timeout_ms) {
                return Ok(Some(Ending::Stalled {
                    stall_timeout_ms,
                    calls,
                }));
            }
        }
    }

    /// Returns what the program now waits for, unless the request was answered at once.
    fn serve(&mut self, call: Call, now_ms: u64) -> Option<Awaited> {
        match self.service.decide(call.node, call.request, now_ms) {
            Decision::Respond(response) => {
                // A program that hangs up here has missed nothing that affects the run.
                let _ = call.responder.send(response);
                None
            }
            Decision::Sleep(ms) => Some(Awaited::Time(now_ms + ms, call.responder)),
            Decision::Exchange { calls, until_ms } => {
                self.requests += calls;
                Some(Awaited::Exchange(until_ms, call.responder))
            }
            Decision::Forward(outgoing) => {
                self.requests += 1;
                self.relay.submit(outgoing);
                Some(Awaited::Node(call.responder))
            }
        }
    }

    /// Kills what is left of the program's processes.
    pub(super) fn finish(self, ending: Option<&Ending>, now_ms: u64) -> ProgramReport {
        drop(self.process);
        ProgramReport {
            name: self.spec.name,
            command: self.spec.command,
            exit_code: match ending {
                Some(Ending::Exited(status)) => status.code(),
                _ => None,
            },
            failure: ending.and_then(Ending::failure),
            ended_ms: now_ms,
            requests: self.requests,
            output: self.output.into_lines(now_ms),
        }
    }
}
