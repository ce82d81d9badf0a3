//! A simulated machine: a persistent disk and clock, and at most one process, which can crash at any time.
//!
//! Each process has its own [`Executor`] on the simulation's only thread. A crash invalidates the mount and
//! the sockets first and then drops the tasks, so the destructors that run have no effect. A process that
//! livelocks is terminated ([`SPINS`]).

use std::net::{IpAddr, Ipv4Addr};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use causes::Message;
use futures::future::LocalBoxFuture;
use tokio::sync::watch;

use super::disk::WrittenView;
use crate::action_logs::{self, NodeDisk};
use crate::env::clock::{Time, WallClock};
use crate::env::disk::{Loss, Mount, SimDisk};
use crate::env::entropy::SimEntropy;
use crate::env::executor::{Executor, MAX_POLLS_PER_TURN, Turn};
use crate::env::network::{NetHandle, SimNet};
use crate::faults::timeline::{self, EventKind};
use crate::support::rng::Rng;
use crate::support::trace::{self, Origin};
use crate::support::warnings::without_commands;
use crate::support::watchdog;

/// The resolution of virtual time.
pub(crate) const TICK: Duration = Duration::from_millis(1);

/// The environment that a process receives when it starts: simulated implementations of its I/O interfaces.
pub(crate) struct Machine {
    /// The node id.
    pub id: u64,
    /// The number of processes that this machine started before this one.
    pub boot: u64,
    /// This process's handle to the disk.
    pub disk: Mount,
    /// This process's handle to the network.
    pub network: NetHandle,
    /// The machine's clock.
    pub clock: WallClock,
    /// Randomness for this start.
    pub entropy: Arc<SimEntropy>,
    /// The true virtual time, for recording histories only. Node code must not read it.
    pub time: Time,
    /// Becomes true when the process is asked to shut down.
    pub stop: watch::Receiver<bool>,
}

/// The program that a machine runs. An error gives the reason why it exited on its own.
pub(crate) type Program = Rc<dyn Fn(Machine) -> LocalBoxFuture<'static, Result<(), Message>>>;

/// A simulated machine.
pub(crate) struct Host {
    id: u64,
    origin: Origin,
    seed: u64,
    ip: IpAddr,
    disk: SimDisk,
    net: SimNet,
    clock: WallClock,
    time: Time,
    program: Program,
    boots: u64,
    newer: bool,
    /// Whether the last process that exited was terminated because of a livelock.
    pub(super) livelocked: bool,
    /// When a process last ran a task.
    worked_ms: Option<u64>,
    /// The number of syncs that the disk had begun by then.
    syncs: u64,
    /// When the last pause ends. It outlives the process, so that a crash during a pause doesn't shorten it.
    paused_until_ms: u64,
    state: State,
}

enum State {
    Off,
    Running(Box<Process>),
    Exited(Result<(), Message>),
}

struct Process {
    executor: Executor,
    /// The virtual time up to which the process has run.
    ran_to_ms: u64,
    stop: watch::Sender<bool>,
}

/// Prefix of the exit reason of a livelocked process.
pub(crate) const SPINS: &str = "livelocked";

/// Returns the IP address of a node's machine.
pub(crate) fn ip(id: u64) -> IpAddr {
    let id = u32::try_from(id).unwrap_or(0) & 0xff_ffff;
    IpAddr::V4(Ipv4Addr::from(0x0a00_0000 | id))
}

impl Host {
    /// Creates a machine with an empty disk and no running process.
    pub(crate) fn new(
        seed: u64,
        origin: Origin,
        id: u64,
        net: SimNet,
        time: Time,
        clock: WallClock,
        program: Program,
    ) -> Self {
        Host {
            id,
            origin,
            seed,
            ip: ip(id),
            disk: SimDisk::new(Rng::fork(seed, &format!("disk of {origin}"))),
            net,
            clock,
            time,
            program,
            boots: 0,
            newer: false,
            livelocked: false,
            worked_ms: None,
            syncs: 0,
            paused_until_ms: 0,
            state: State::Off,
        }
    }

    /// The node id.
    pub(crate) fn id(&self) -> u64 {
        self.id
    }

    /// The machine's IP address.
    pub(crate) fn ip(&self) -> IpAddr {
        self.ip
    }

    /// The machine's disk.
    pub(crate) fn disk(&self) -> &SimDisk {
        &self.disk
    }

    /// The machine's wall clock.
    pub(crate) fn clock(&self) -> &WallClock {
        &self.clock
    }

    /// Whether a process is running.
    pub(crate) fn is_running(&self) -> bool {
        matches!(self.state, State::Running(_))
    }

    /// Whether a process is running and not paused.
    pub(crate) fn is_awake(&self, now_ms: u64) -> bool {
        self.is_running() && self.paused_until_ms <= now_ms
    }

    /// When the last pause ends, or has ended.
    pub(super) fn paused_until_ms(&self) -> u64 {
        self.paused_until_ms
    }

    /// Whether the machine has ever had a process.
    pub(super) fn has_started(&self) -> bool {
        self.boots > 0
    }

    /// Lets the recording of the action logs look at this machine's disk.
    pub(super) fn record_log(&self) {
        #[cfg(test)]
        action_logs::tests::DISKS.with_borrow_mut(|disks| disks.insert(self.id, self.disk.clone()));

        let mut disk = NodeDisk {
            node: self.id,
            process: self.is_running().then_some(self.boots),
            version: self.disk.durable_version(),
            contents: &self.disk,
        };

        // Nothing on a lying disk is durable, so its log would look empty.
        let written = WrittenView(&self.disk);
        if self.disk.faults().lies {
            disk.version += self.worked_ms.unwrap_or(0);
            disk.contents = &written;
        }
        action_logs::look_at_disk(self.time.now_ms(), &disk);
    }

    /// Whether a process has run a task in the current millisecond.
    pub(crate) fn has_worked(&self) -> bool {
        self.worked_ms == Some(self.time.now_ms())
    }

    /// The number of syncs that this machine's processes have begun.
    pub(crate) fn syncs(&self) -> u64 {
        self.syncs
    }

    /// Whether the process has a task that is ready without a timer.
    pub(crate) fn is_busy(&self) -> bool {
        matches!(&self.state, State::Running(process) if process.executor.is_woken())
    }

    /// The result of the process, if it exited on its own.
    pub(crate) fn exited(&self) -> Option<&Result<(), Message>> {
        match &self.state {
            State::Exited(reason) => Some(reason),
            State::Off | State::Running(_) => None,
        }
    }

    /// Sets whether processes started from now on simulate a build that speaks the next version of the peer
    /// protocol. Returns whether the setting changed.
    pub(crate) fn set_newer(&mut self, newer: bool) -> bool {
        std::mem::replace(&mut self.newer, newer) != newer
    }

    /// The value last set by [`Host::set_newer`].
    pub(crate) fn is_newer(&self) -> bool {
        self.newer
    }

    /// Asks the process to shut down gracefully, as an operator would.
    pub(crate) fn ask_to_end(&self) {
        if let State::Running(process) = &self.state {
            trace::enter(self.time.now_ms(), self.origin);
            process.stop.send_replace(true);
        }
    }

    /// Starts a process, unless one is running.
    pub(crate) fn start(&mut self) -> std::io::Result<()> {
        if self.is_running() {
            return Ok(());
        }
        trace::enter(self.time.now_ms(), self.origin);
        let label = |what: &str| format!("{what} of {} start {}", self.origin, self.boots);
        let scheduler_seed = Rng::fork(self.seed, &label("scheduler")).next();
        let (stop, stopping) = watch::channel(false);
        let machine = Machine {
            id: self.id,
            boot: self.boots,
            disk: self.disk.mount(),
            network: self.net.attach(self.ip, self.newer),
            clock: self.clock.clone(),
            entropy: Arc::new(SimEntropy::new(Rng::fork(self.seed, &label("entropy")))),
            time: self.time.clone(),
            stop: stopping,
        };
        self.boots += 1;
        timeline::note(EventKind::Up);
        self.state = State::Running(Box::new(Process {
            executor: Executor::new(scheduler_seed, || (self.program)(machine))?,
            ran_to_ms: self.time.now_ms(),
            stop,
        }));
        Ok(())
    }

    /// Fires the process's expired timers, and runs the tasks that are ready.
    pub(crate) fn run(&mut self) {
        let now_ms = self.time.now_ms();
        let State::Running(process) = &mut self.state else {
            return;
        };
        if self.paused_until_ms > now_ms {
            return;
        }
        trace::enter(now_ms, self.origin);
        watchdog::turn(now_ms, self.origin);
        let elapsed_ms = now_ms - std::mem::replace(&mut process.ran_to_ms, now_ms);
        let turn = process.executor.turn(Duration::from_millis(elapsed_ms));
        let livelocked = matches!(turn, Turn::Livelocked);
        let exit = match turn {
            Turn::Idle => return,
            Turn::Worked => None,
            Turn::Exited(result) => Some(result),
            Turn::Livelocked => Some(Err(format!(
                "{SPINS}: {MAX_POLLS_PER_TURN} task polls in {TICK:?}"
            )
            .into())),
        };
        self.worked_ms = Some(now_ms);
        (self.syncs, _) = self.disk.work();
        if let Some(result) = exit {
            let stop_requested = *process.stop.borrow();
            self.livelocked = livelocked;
            let outcome = result.as_ref().map_err(|reason| &reason.text);
            trace::record(format_args!("process exits: {outcome:?}"));
            timeline::note(match &result {
                Ok(()) if stop_requested => EventKind::Down,
                Ok(()) => EventKind::Stopped(String::new()),
                Err(reason) => EventKind::Stopped(without_commands(reason).to_owned()),
            });
            self.disk.unmount();
            self.net.crash(self.ip, false);
            self.end(if stop_requested && result.is_ok() {
                State::Off
            } else {
                State::Exited(result)
            });
        }
    }

    /// Kills the process. `loss` decides what happens to its unsynced writes; with `None`, the machine and
    /// its page cache survive. A `silent` machine sends nothing more, not even connection resets.
    pub(crate) fn crash(&mut self, silent: bool, loss: Option<Loss>) {
        trace::enter(self.time.now_ms(), self.origin);
        match loss {
            Some(loss) => self.disk.crash(loss),
            None => self.disk.unmount(),
        }
        self.net.crash(self.ip, silent);
        timeline::note(EventKind::Down);
        self.end(State::Off);
    }

    fn end(&mut self, next: State) {
        if let State::Running(process) = std::mem::replace(&mut self.state, next) {
            process.executor.shut_down();
        }
    }

    /// Suspends the process for `ms` milliseconds, or until a longer pause ends. Its clock keeps running.
    pub(crate) fn pause(&mut self, ms: u64) {
        if self.has_started() {
            let until_ms = self.time.now_ms().saturating_add(ms);
            self.paused_until_ms = self.paused_until_ms.max(until_ms);
            trace::enter(self.time.now_ms(), self.origin);
            timeline::note(EventKind::Paused(until_ms));
        }
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        self.disk.unmount();
        self.net.crash(self.ip, true);
        self.end(State::Off);
    }
}
