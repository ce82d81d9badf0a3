//! Injected-fault state for `gridseal up`; each child's supervisor reads it, and nodes forward fault requests
//! to it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ledger::NodeId;
use parking_lot::Mutex;
use server::fault_injection::wire::Injection;
use server::fault_injection::{
    AddedNode, FaultKind, FaultState, ParentMessage, ParentRequest, Roster, json_line,
};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::UnixStream;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::faults::in_force::InForce;
use crate::live_switch::LiveSwitch;

/// How long a fault waits for the observer.
const OBSERVATION: Duration = Duration::from_millis(500);

/// What [`FaultController::observe`] lets its caller see.
#[derive(Debug)]
pub struct Observer {
    /// Announces each fault command, which waits briefly until the announcement is dropped.
    pub imminent: mpsc::Receiver<oneshot::Sender<()>>,
    /// The faults after each change, however briefly they last.
    pub states: mpsc::UnboundedReceiver<FaultState>,
}

/// The desired state of a node's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Process {
    Runs,
    RunsWrongly,
    Stopped,
    Killed,
}

impl Process {
    fn of(node: NodeId, broken: &FaultState) -> Process {
        let has = |harm| broken.has(node, harm);
        match () {
            () if has(FaultKind::Kill) => Process::Killed,
            () if has(FaultKind::Stop) || has(FaultKind::Restart) => Process::Stopped,
            () if has(FaultKind::Wrong) => Process::RunsWrongly,
            () => Process::Runs,
        }
    }

    fn is_down(self) -> bool {
        matches!(self, Process::Stopped | Process::Killed)
    }
}

#[derive(Debug, Default)]
struct Shared {
    in_force: InForce,
    added: Vec<AddedNode>,
    /// The nodes that have a process, and what it was started as.
    alive: BTreeMap<NodeId, Process>,
    imminent: Option<mpsc::Sender<oneshot::Sender<()>>>,
    states: Option<mpsc::UnboundedSender<FaultState>>,
}

/// The injected faults of all nodes. Clones share the state.
#[derive(Clone, Debug)]
pub struct FaultController {
    shared: Arc<Mutex<Shared>>,
    /// What the faults in force amount to. Only [`FaultController::change`] sets it.
    broken: watch::Sender<FaultState>,
    /// Requests about live trading arrive on the same channel.
    pub live: LiveSwitch,
}

impl FaultController {
    /// Starts without faults.
    pub fn new(nodes: impl Iterator<Item = NodeId>) -> FaultController {
        let mut shared = Shared::default();
        for node in nodes {
            shared.in_force.add_node(node);
        }
        FaultController {
            shared: Arc::new(Mutex::new(shared)),
            broken: watch::Sender::default(),
            live: LiveSwitch::default(),
        }
    }

    /// Makes a change, and tells the nodes, their supervisors and the observer.
    fn change<T>(&self, change: impl FnOnce(&mut Shared) -> T) -> T {
        let mut shared = self.shared.lock();
        let result = change(&mut shared);

        let state = shared.in_force.state();
        if let Some(states) = &shared.states {
            // The observer may have gone.
            let _ = states.send(state.clone());
        }
        self.broken.send_replace(state);
        result
    }

    /// The nodes that take faults.
    pub fn roster(&self) -> Roster {
        let shared = self.shared.lock();
        Roster {
            ids: shared.in_force.nodes().to_vec(),
            added: shared.added.clone(),
        }
    }

    /// Lets a further node take faults, and tells the running ones its addresses.
    pub fn admit(&self, node: AddedNode) {
        self.change(|shared| {
            shared.in_force.add_node(node.id);
            shared.added.push(node);
        });
    }

    /// Forgets a node that has left, with its faults and those of its links.
    pub fn dismiss(&self, node: NodeId) {
        self.change(|shared| {
            shared.in_force.remove_node(node);
            shared.added.retain(|added| added.id != node);
            shared.alive.remove(&node);
        });
    }

    /// The faults in force.
    pub fn state(&self) -> FaultState {
        self.broken.borrow().clone()
    }

    /// Records that a node's process has exited. [`FaultController::attend`] records its start.
    pub(crate) fn exited(&self, node: NodeId) {
        self.change(|shared| {
            shared.alive.remove(&node);
            shared.in_force.end_restart(node);
        });
    }

    /// The nodes that still have a process which should end.
    fn stopping(&self) -> Vec<NodeId> {
        let shared = self.shared.lock();
        let broken = self.state();
        let alive = shared.alive.iter();
        let outgoing = alive.filter(|(node, process)| Process::of(**node, &broken) != **process);
        outgoing.map(|(node, _)| *node).collect()
    }

    /// Lets the caller look at the cluster before each fault command, and follow the faults from now on.
    pub fn observe(&self) -> Observer {
        let (announce, imminent) = mpsc::channel(1);
        let (publish, states) = mpsc::unbounded_channel();
        self.change(|shared| {
            shared.imminent = Some(announce);
            shared.states = Some(publish);
        });
        Observer { imminent, states }
    }

    async fn announce(&self) {
        let Some(observer) = self.shared.lock().imminent.clone() else {
            return;
        };

        // An observer that is busy or gone must not hold the fault up.
        let (release, released) = oneshot::channel();
        if observer.try_send(release).is_ok() {
            let _ = timeout(OBSERVATION, released).await;
        }
    }

    /// Waits until a node that `is_paused` should continue, or one that isn't should pause.
    pub(crate) async fn pause_changes(&self, node: NodeId, is_paused: bool) {
        let has_changed = |broken: &FaultState| broken.has(node, FaultKind::Pause) != is_paused;
        // The channel can't be closed, because `self` holds the sender.
        let _ = self.broken.subscribe().wait_for(has_changed).await;
    }

    /// Waits until the desired state of a node's process differs from `process`, and returns it.
    pub(crate) async fn other_than(&self, node: NodeId, process: Process) -> Process {
        self.until(node, |wanted| wanted != process).await
    }

    /// Waits until a node should be running, and returns its desired state.
    pub(crate) async fn to_run(&self, node: NodeId) -> Process {
        self.until(node, |wanted| !wanted.is_down()).await
    }

    async fn until(&self, node: NodeId, is_it: impl Fn(Process) -> bool) -> Process {
        let mut broken = self.broken.subscribe();
        let is_it = |broken: &FaultState| is_it(Process::of(node, broken));
        match broken.wait_for(is_it).await {
            Ok(broken) => Process::of(node, &broken),
            // The channel can't be closed, because `self` holds the sender.
            Err(_) => Process::Runs,
        }
    }

    /// Carries out a request, and returns the resulting faults.
    fn inject(&self, injection: &Injection) -> Result<FaultState, String> {
        let id = self.change(|shared| {
            let id = shared.in_force.apply(injection);
            // A node without a process is about to start anyway, and no exit would end its restart.
            for node in injection.named() {
                if !shared.alive.contains_key(&node) {
                    shared.in_force.end_restart(node);
                }
            }
            id
        })?;
        let state = self.state();

        if let Some(ms) = injection.for_ms {
            let faults = self.clone();
            tokio::spawn(async move {
                sleep(Duration::from_millis(ms)).await;
                faults.change(|shared| shared.in_force.end(id));
            });
        }
        Ok(state)
    }

    /// Sends fault updates to a node and serves its requests, until it exits or the returned set is dropped.
    pub(crate) fn attend(&self, node: NodeId, process: Process, line: Option<UnixStream>) -> JoinSet<()> {
        self.shared.lock().alive.insert(node, process);

        let mut attending = JoinSet::new();
        if let Some(line) = line {
            attending.spawn(self.clone().converse(node, process, line));
        }
        attending
    }

    /// Serves a request of a node that was started as `process`.
    async fn serve(&self, node: NodeId, process: Process, request: ParentRequest) -> ParentMessage {
        let injection = match request {
            ParentRequest::Fault(injection) => injection,
            ParentRequest::Live(command) => return ParentMessage::Live(self.live.answer(command)),
        };

        // `gridseal break` takes a node's answer as proof that it has restarted, so an outgoing process gets
        // none.
        if Process::of(node, &self.broken.borrow()) != process {
            return ParentMessage::Answer(Err(format!("node {node} is stopping; ask another one")));
        }
        let Some(injection) = injection else {
            return ParentMessage::Answer(Ok(self.state()));
        };

        self.announce().await;
        ParentMessage::Answer(self.inject(&injection))
    }

    async fn converse(self, node: NodeId, process: Process, line: UnixStream) {
        let (read, mut out) = line.into_split();
        let mut orders = BufReader::new(read).lines();
        let mut broken = self.broken.subscribe();
        broken.mark_changed();
        loop {
            let reply = tokio::select! {
                _ = broken.changed() => {
                    ParentMessage::Suffer(broken.borrow_and_update().clone())
                }
                order = orders.next_line() => match order {
                    Ok(Some(order)) => match serde_json::from_str(&order) {
                        Ok(request) => self.serve(node, process, request).await,
                        Err(error) => ParentMessage::Answer(Err(error.to_string())),
                    },
                    // The node has exited. Its supervisor in `children` restarts it.
                    Ok(None) | Err(_) => return,
                }
            };
            let stopping = ParentMessage::Stopping(self.stopping());
            let roster = ParentMessage::Roster(self.roster());
            let lines = [roster, stopping, reply].map(|message| json_line(&message));
            if out.write_all(&lines.concat()).await.is_err() {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn inject(faults: &FaultController, harm: FaultKind, named: &[NodeId], for_ms: Option<u64>) {
        let injection = Injection {
            for_ms,
            ..Injection::new(harm, named)
        };
        faults.inject(&injection).expect("it is accepted");
    }

    #[test]
    fn an_added_node_takes_faults_and_they_leave_with_it() {
        let faults = FaultController::new([1, 2].into_iter());
        faults.admit(AddedNode {
            id: 3,
            api: "a:1".to_owned(),
            peer: "a:2".to_owned(),
        });
        inject(&faults, FaultKind::Stop, &[3], None);
        inject(&faults, FaultKind::Cut, &[1, 3], None);
        inject(&faults, FaultKind::Bridge, &[3], None);
        inject(&faults, FaultKind::Partition, &[1, 2], None);
        inject(&faults, FaultKind::Delay, &[1], None);

        faults.dismiss(3);
        let delays = vec![(1, 2, 50)];
        assert_eq!(
            faults.state(),
            FaultState {
                delays,
                ..FaultState::default()
            }
        );
        assert_eq!(faults.roster().ids, [1, 2]);
    }

    #[test]
    fn a_node_is_stopping_until_its_process_has_exited_and_that_ends_only_a_restart() {
        let faults = FaultController::new([1, 2, 3].into_iter());
        for node in [1, 2] {
            faults.attend(node, Process::Runs, None);
        }

        inject(&faults, FaultKind::Stop, &[1], None);
        inject(&faults, FaultKind::Restart, &[2, 3], None);
        assert_eq!(faults.stopping(), [1, 2]);
        for node in [1, 2] {
            faults.exited(node);
        }
        assert!(faults.stopping().is_empty());
        assert_eq!(faults.state().nodes, [(1, [FaultKind::Stop].into())].into());
    }

    #[tokio::test]
    async fn the_observer_sees_the_briefest_fault_begin_and_end() {
        let faults = FaultController::new([1, 2].into_iter());
        let mut observer = faults.observe();
        inject(&faults, FaultKind::Pause, &[2], Some(1));

        for is_paused in [false, true, false] {
            let state = observer.states.recv().await.expect("a state");
            assert_eq!(state.has(2, FaultKind::Pause), is_paused);
        }
    }
}
