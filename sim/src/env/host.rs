//! A simulated machine: a persistent disk and clock, and at most one process, which can crash at any time.
//!
//! Each process has its own tokio runtime with paused time and a seeded scheduler, on the simulation's only thread. [`Host::run`]
//! advances it by one millisecond. A crash invalidates the mount and the sockets first and then drops the runtime, so the destructors
//! that run have no effect. A process that livelocks is terminated ([`SPINS`]).

use std::net::{IpAddr, Ipv4Addr};
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Poll, Waker};
use std::time::Duration;

use futures::future::LocalBoxFuture;
use parking_lot::Mutex;
use tokio::runtime::{Builder, RngSeed, Runtime};
use tokio::sync::watch;
use tokio::task::{JoinHandle, LocalSet};
use tokio::time::Instant;

use crate::env::clock::{Time, WallClock};
use crate::env::disk::{Loss, Mount, SimDisk};
use crate::env::entropy::SimEntropy;
use crate::env::network::{NetHandle, SimNet};
use crate::faults::timeline::{self, EventKind};
use crate::support::rng::Rng;
use crate::support::trace::{self, Origin};
use crate::support::watchdog;

/// The resolution of virtual time.
pub const TICK: Duration = Duration::from_millis(1);

/// The environment that a process receives when it starts: simulated implementations of its I/O interfaces.
pub struct Machine {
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
pub type Program = Rc<dyn Fn(Machine) -> LocalBoxFuture<'static, Result<(), String>>>;

/// A simulated machine.
pub struct Host {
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
    state: State,
}

enum State {
    Off,
    Running(Box<Process>),
    Exited(Result<(), String>),
}

struct Process {
    // Fields are dropped in this order: first the `!Send` tasks, then the rest.
    local: LocalSet,
    main: JoinHandle<Result<(), String>>,
    runtime: Runtime,
    /// The virtual time at which the process started, and its runtime's clock at that time.
    started_ms: u64,
    started: Instant,
    /// The virtual time up to which the process has run.
    ran_to_ms: u64,
    paused_until_ms: u64,
    stop: watch::Sender<bool>,
    poll_counter: Arc<PollCounter>,
}

/// The limit on task polls per millisecond; a few hundred are typical. Above it, tasks are assumed to wake each other endlessly, which
/// would stop virtual time.
const MAX_POLLS_PER_TICK: u64 = 1_000_000;
/// Prefix of the exit reason of a livelocked process.
pub const SPINS: &str = "livelocked";

/// Counts task polls to detect a livelock.
#[derive(Default)]
struct PollCounter {
    polls: AtomicU64,
    /// Wakes the future that waits for the process to become idle.
    waker: Mutex<Option<Waker>>,
}

impl PollCounter {
    fn count(&self) {
        // Only one thread counts, so the increment needn't be atomic.
        let polls = self.polls.load(Ordering::Relaxed);
        self.polls.store(polls + 1, Ordering::Relaxed);
        if polls >= MAX_POLLS_PER_TICK
            && let Some(waker) = self.waker.lock().take()
        {
            waker.wake();
        }
    }

    /// Whether the poll limit is exceeded. Registers `waker` to be woken when it is.
    fn is_over_limit(&self, waker: &Waker) -> bool {
        let mut registered = self.waker.lock();
        if !registered
            .as_ref()
            .is_some_and(|registered| registered.will_wake(waker))
        {
            *registered = Some(waker.clone());
        }
        drop(registered);
        self.polls.load(Ordering::Relaxed) >= MAX_POLLS_PER_TICK
    }
}

/// Returns the IP address of a node's machine.
pub fn ip(id: u64) -> IpAddr {
    let id = u32::try_from(id).unwrap_or(0) & 0xff_ffff;
    IpAddr::V4(Ipv4Addr::from(0x0a00_0000 | id))
}

impl Host {
    /// Creates a machine with an empty disk and no running process.
    pub fn new(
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
            state: State::Off,
        }
    }

    /// The node id.
    pub fn id(&self) -> u64 {
        self.id
    }

    /// The machine's IP address.
    pub fn ip(&self) -> IpAddr {
        self.ip
    }

    /// The machine's disk.
    pub fn disk(&self) -> &SimDisk {
        &self.disk
    }

    /// The machine's wall clock.
    pub fn clock(&self) -> &WallClock {
        &self.clock
    }

    /// Whether a process is running.
    pub fn is_running(&self) -> bool {
        matches!(self.state, State::Running(_))
    }

    /// Whether a process is running and not paused.
    pub fn is_awake(&self, now_ms: u64) -> bool {
        matches!(&self.state, State::Running(process) if process.paused_until_ms <= now_ms)
    }

    /// Whether the process's last turn polled a task of its runtime, such as Raft's. Tasks of its `LocalSet` don't count.
    pub(crate) fn has_polled(&self) -> bool {
        matches!(&self.state, State::Running(process) if process.poll_counter.polls.load(Ordering::Relaxed) > 0)
    }

    /// The result of the process, if it exited on its own.
    pub fn exited(&self) -> Option<&Result<(), String>> {
        match &self.state {
            State::Exited(reason) => Some(reason),
            State::Off | State::Running(_) => None,
        }
    }

    /// Sets whether processes started from now on simulate a build that speaks the next version of the peer protocol. Returns whether
    /// the setting changed.
    pub fn set_newer(&mut self, newer: bool) -> bool {
        std::mem::replace(&mut self.newer, newer) != newer
    }

    /// The value last set by [`Host::set_newer`].
    pub fn is_newer(&self) -> bool {
        self.newer
    }

    /// Asks the process to shut down gracefully, as an operator would.
    pub fn ask_to_end(&self) {
        if let State::Running(process) = &self.state {
            trace::enter(self.time.now_ms(), self.origin);
            process.stop.send_replace(true);
        }
    }

    /// Starts a process, unless one is running.
    pub fn start(&mut self) -> std::io::Result<()> {
        if self.is_running() {
            return Ok(());
        }
        trace::enter(self.time.now_ms(), self.origin);
        let label = |what: &str| format!("{what} of {} start {}", self.origin, self.boots);
        let poll_counter = Arc::new(PollCounter::default());
        let hook_counter = Arc::clone(&poll_counter);
        let runtime = Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .on_before_task_poll(move |_| hook_counter.count())
            .rng_seed(RngSeed::from_bytes(
                &Rng::fork(self.seed, &label("scheduler")).next().to_le_bytes(),
            ))
            .build()?;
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
        let local = LocalSet::new();
        let (main, started) = {
            let _entered = runtime.enter();
            (local.spawn_local((self.program)(machine)), Instant::now())
        };
        self.state = State::Running(Box::new(Process {
            local,
            main,
            runtime,
            started_ms: self.time.now_ms(),
            started,
            ran_to_ms: self.time.now_ms(),
            paused_until_ms: 0,
            stop,
            poll_counter,
        }));
        Ok(())
    }

    /// Runs the process up to the current virtual time.
    pub fn run(&mut self) {
        let now_ms = self.time.now_ms();
        let State::Running(process) = &mut self.state else {
            return;
        };
        if process.paused_until_ms > now_ms {
            return;
        }
        trace::enter(now_ms, self.origin);
        watchdog::turn(now_ms, self.origin);
        let deadline = process.started + Duration::from_millis(now_ms - process.started_ms);
        let missed_ms = (now_ms - std::mem::replace(&mut process.ran_to_ms, now_ms)).saturating_sub(1);
        let Process {
            local,
            main,
            runtime,
            poll_counter,
            ..
        } = &mut **process;
        poll_counter.polls.store(0, Ordering::Relaxed);
        let exited = runtime.block_on(local.run_until(run_process(deadline, missed_ms, main, poll_counter)));
        let stop_requested = *process.stop.borrow();
        if let Some(exit) = exited {
            self.livelocked = matches!(exit, Exit::Livelocked);
            let result = match exit {
                Exit::Returned(result) => result,
                Exit::Livelocked => Err(format!("{SPINS}: {MAX_POLLS_PER_TICK} task polls in {TICK:?}")),
            };
            trace::record(format_args!("process exits: {result:?}"));
            timeline::note(match &result {
                Ok(()) if stop_requested => EventKind::Down,
                _ => EventKind::Stopped(result.as_ref().err().cloned().unwrap_or_default()),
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

    /// Kills the process. `loss` decides what happens to its unsynced writes; with `None`, the machine and its page cache survive. A
    /// `silent` machine sends nothing more, not even connection resets.
    pub fn crash(&mut self, silent: bool, loss: Option<Loss>) {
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
            let Process {
                local, main, runtime, ..
            } = *process;
            {
                // Destructors may need the runtime context.
                let _entered = runtime.enter();
                drop(main);
                drop(local);
            }
            drop(runtime);
        }
    }

    /// Suspends the process for `ms` milliseconds. Its clock keeps running.
    pub fn pause(&mut self, ms: u64) {
        if let State::Running(process) = &mut self.state {
            process.paused_until_ms = self.time.now_ms() + ms;
            trace::enter(self.time.now_ms(), self.origin);
            timeline::note(EventKind::Paused(process.paused_until_ms));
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

/// How a process ended.
enum Exit {
    Returned(Result<(), String>),
    Livelocked,
}

/// Runs the process until its clock reaches `deadline`, it exits, or it livelocks.
async fn run_process(
    deadline: Instant,
    missed_ms: u64,
    main: &mut JoinHandle<Result<(), String>>,
    poll_counter: &PollCounter,
) -> Option<Exit> {
    if missed_ms > 0 {
        // The process was paused. All timers that expired in the meantime fire now.
        tokio::time::advance(Duration::from_millis(missed_ms)).await;
    }
    let mut sleep = std::pin::pin!(tokio::time::sleep_until(deadline));
    std::future::poll_fn(|cx| {
        if let Poll::Ready(joined) = Pin::new(&mut *main).poll(cx) {
            return Poll::Ready(Some(Exit::Returned(
                joined.unwrap_or_else(|e| Err(e.to_string())),
            )));
        }
        if poll_counter.is_over_limit(cx.waker()) {
            return Poll::Ready(Some(Exit::Livelocked));
        }
        sleep.as_mut().poll(cx).map(|()| None)
    })
    .await
}
