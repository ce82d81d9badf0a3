//! Injected-fault state for `gridseal up`; each child's supervisor reads it, and nodes forward fault requests
//! to it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use ledger::NodeId;
use parking_lot::Mutex;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::UnixStream;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::live_switch::LiveSwitch;
use server::fault_injection::{
    AddedNode, Delays, FaultCommand, FaultKind, FaultState, ParentMessage, ParentRequest, Roster, json_line,
};

const DEFAULT_DELAY_MS: u64 = 50;
const MAX_DELAY_MS: u64 = 60_000;
/// How long a fault waits for the observer.
const OBSERVATION: Duration = Duration::from_millis(500);

/// Announces a fault command, which waits briefly until this is dropped.
#[derive(Debug)]
pub struct Imminent {
    /// What the command asks for.
    pub kind: FaultKind,
    _release: oneshot::Sender<()>,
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
            () if has(FaultKind::Stop) => Process::Stopped,
            () if has(FaultKind::Wrong) => Process::RunsWrongly,
            () => Process::Runs,
        }
    }

    fn is_down(self) -> bool {
        matches!(self, Process::Stopped | Process::Killed)
    }
}

/// The injected faults of all nodes. Clones share the state.
#[derive(Clone, Debug)]
pub struct FaultController {
    /// Changed before `broken` notifies its receivers.
    roster: Arc<Mutex<Roster>>,
    broken: watch::Sender<FaultState>,
    /// Changed before `broken` notifies its receivers.
    delays: Arc<Mutex<Delays>>,
    /// The nodes that have a process.
    alive: Arc<Mutex<BTreeSet<NodeId>>>,
    observer: Arc<Mutex<Option<mpsc::Sender<Imminent>>>>,
    /// Requests about live trading arrive on the same channel.
    pub live: LiveSwitch,
}

impl FaultController {
    /// Starts without faults.
    pub fn new(nodes: impl Iterator<Item = NodeId>) -> FaultController {
        let roster = Roster {
            ids: nodes.collect(),
            added: Vec::new(),
        };
        FaultController {
            roster: Arc::new(Mutex::new(roster)),
            broken: watch::Sender::default(),
            delays: Arc::default(),
            alive: Arc::default(),
            observer: Arc::default(),
            live: LiveSwitch::default(),
        }
    }

    /// The nodes that take faults.
    pub fn roster(&self) -> Roster {
        self.roster.lock().clone()
    }

    fn nodes(&self) -> Vec<NodeId> {
        self.roster.lock().ids.clone()
    }

    /// Lets a further node take faults, and tells the running ones its addresses.
    pub fn admit(&self, node: AddedNode) {
        let mut roster = self.roster.lock();
        roster.ids.push(node.id);
        roster.ids.sort_unstable();
        roster.added.push(node);
        drop(roster);

        self.broken.send_modify(|_| {});
    }

    /// Forgets a node that has left, with its faults and those of its links.
    pub fn dismiss(&self, node: NodeId) {
        self.set_delay(node, None, None);
        self.exited(node);

        let mut roster = self.roster.lock();
        roster.ids.retain(|id| *id != node);
        roster.added.retain(|added| added.id != node);
        drop(roster);

        self.broken
            .send_modify(|broken| harm_node(broken, node, FaultKind::Mend));
    }

    /// The faults in force, except delays.
    pub fn state(&self) -> FaultState {
        self.broken.borrow().clone()
    }

    /// The delays in force.
    pub fn delays(&self) -> Delays {
        self.delays.lock().clone()
    }

    /// Records that a node's process has exited. [`FaultController::attend`] records its start.
    pub(crate) fn exited(&self, node: NodeId) {
        self.alive.lock().remove(&node);
    }

    /// The nodes that should be down, but still have a process.
    fn stopping(&self) -> Vec<NodeId> {
        let mut nodes = Vec::from_iter(self.alive.lock().iter().copied());
        nodes.retain(|node| Process::of(*node, &self.broken.borrow()).is_down());
        nodes
    }

    /// Lets the caller look at the cluster before each fault command.
    pub fn observe(&self) -> mpsc::Receiver<Imminent> {
        let (sender, receiver) = mpsc::channel(1);
        *self.observer.lock() = Some(sender);
        receiver
    }

    async fn announce(&self, kind: FaultKind) {
        let Some(observer) = self.observer.lock().clone() else {
            return;
        };

        // An observer that is busy or gone must not hold the fault up.
        let (_release, released) = oneshot::channel();
        if observer.try_send(Imminent { kind, _release }).is_ok() {
            let _ = timeout(OBSERVATION, released).await;
        }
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

    /// Applies the fault command, if there is one, and returns the resulting faults.
    fn answer(&self, order: Option<FaultCommand>, ms: Option<u64>) -> Result<FaultState, String> {
        let mut broken = self.broken.borrow().clone();
        let Some(FaultCommand { node, harm, other }) = order else {
            return Ok(broken);
        };
        for node in [Some(node), other].into_iter().flatten() {
            if !self.nodes().contains(&node) {
                let nodes: Vec<String> = self.nodes().iter().map(ToString::to_string).collect();
                return Err(format!("there is no node {node}, only {}", nodes.join(", ")));
            }
        }
        if ms.is_some_and(|ms| harm != FaultKind::Delay || !(1..=MAX_DELAY_MS).contains(&ms)) {
            return Err(format!(
                "only a delay takes milliseconds, from 1 to {MAX_DELAY_MS}"
            ));
        }
        if harm == FaultKind::Delay && self.nodes().len() == 1 {
            return Err(format!("node {node} is the only one, so it has no link to delay"));
        }
        match other {
            None => harm_node(&mut broken, node, harm),
            Some(other) => harm_link(&mut broken, node, harm, other)?,
        }
        // Fault commands arrive through a node's API, so one node must keep running.
        if self
            .nodes()
            .iter()
            .all(|node| Process::of(*node, &broken).is_down())
        {
            return Err(format!(
                "node {node} is the last one running: start another one first"
            ));
        }
        match harm {
            FaultKind::Delay => self.set_delay(node, other, ms.or(Some(DEFAULT_DELAY_MS))),
            FaultKind::Mend => self.set_delay(node, other, None),
            _ => {}
        }
        self.broken.send_replace(broken.clone());
        Ok(broken)
    }

    /// Sets or removes the delay between a node and another one, or all others.
    fn set_delay(&self, node: NodeId, other: Option<NodeId>, ms: Option<u64>) {
        let mut delays = self.delays.lock();
        for peer in self.nodes() {
            if peer != node && other.is_none_or(|other| other == peer) {
                let low = node.min(peer);
                let high = node.max(peer);
                delays.retain(|(a, b, _)| (*a, *b) != (low, high));
                delays.extend(ms.map(|ms| (low, high, ms)));
            }
        }
        delays.sort_unstable();
    }

    /// Sends fault updates to a node and serves its requests, until it exits or the returned set is dropped.
    pub(crate) fn attend(&self, node: NodeId, process: Process, line: Option<UnixStream>) -> JoinSet<()> {
        self.alive.lock().insert(node);

        let mut attending = JoinSet::new();
        if let Some(line) = line {
            attending.spawn(self.clone().converse(node, process, line));
        }
        attending
    }

    /// Serves a request of a node that was started as `process`.
    async fn serve(&self, node: NodeId, process: Process, request: ParentRequest) -> ParentMessage {
        let (command, ms) = match request {
            ParentRequest::Fault(command) => (command, None),
            ParentRequest::Delay(command, ms) => (Some(command), Some(ms)),
            ParentRequest::Live(command) => return ParentMessage::Live(self.live.answer(command)),
        };

        // `gridseal break` takes a node's answer as proof that it has restarted, so an outgoing process gets
        // none.
        if Process::of(node, &self.broken.borrow()) != process {
            return ParentMessage::Answer(Err(format!("node {node} is stopping; ask another one")));
        }
        if let Some(command) = command {
            self.announce(command.harm).await;
        }
        ParentMessage::Answer(self.answer(command, ms))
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
            let delays = ParentMessage::Delays(self.delays.lock().clone());
            let stopping = ParentMessage::Stopping(self.stopping());
            let roster = ParentMessage::Roster(self.roster());
            let lines = [roster, delays, stopping, reply].map(|message| json_line(&message));
            if out.write_all(&lines.concat()).await.is_err() {
                return;
            }
        }
    }
}

fn harm_node(broken: &mut FaultState, node: NodeId, harm: FaultKind) {
    let faults = broken.nodes.entry(node).or_default();
    match harm {
        FaultKind::Mend => faults.clear(),
        FaultKind::Heal => {
            faults.retain(|kind| !matches!(kind, FaultKind::Cut | FaultKind::Deaf | FaultKind::Mute))
        }
        FaultKind::Delay => {}
        _ => faults.extend([harm]),
    }
    broken.nodes.retain(|_, faults| !faults.is_empty());

    if matches!(harm, FaultKind::Mend | FaultKind::Heal) {
        broken.links.retain(|(from, to)| *from != node && *to != node);
    }
}

fn harm_link(broken: &mut FaultState, node: NodeId, harm: FaultKind, other: NodeId) -> Result<(), String> {
    if node == other {
        return Err(format!("node {node} has no link to itself"));
    }
    let comes = (other, node);
    let goes = (node, other);
    match harm {
        FaultKind::Cut => broken.links.extend([comes, goes]),
        FaultKind::Deaf => broken.links.extend([comes]),
        FaultKind::Mute => broken.links.extend([goes]),
        FaultKind::Mend | FaultKind::Heal => broken.links.retain(|link| *link != comes && *link != goes),
        FaultKind::Delay => {}
        FaultKind::Lose | FaultKind::Slow | FaultKind::Wrong | FaultKind::Stop | FaultKind::Kill => {
            return Err(
                "a link between two nodes supports only cut, deaf, mute, delay, heal and mend".to_owned(),
            );
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(
        faults: &FaultController,
        node: NodeId,
        harm: FaultKind,
        other: Option<NodeId>,
    ) -> Result<FaultState, String> {
        faults.answer(Some(FaultCommand { node, harm, other }), None)
    }

    #[test]
    fn the_last_running_node_cannot_be_stopped_and_mend_clears_a_nodes_faults() {
        let faults = FaultController::new([1, 2].into_iter());
        let harm = |node, harm| answer(&faults, node, harm, None);
        harm(1, FaultKind::Cut).expect("it is there");
        let broken = harm(1, FaultKind::Kill).expect("node 2 runs");
        assert_eq!(broken.nodes[&1], [FaultKind::Cut, FaultKind::Kill].into());
        for refused in [harm(2, FaultKind::Stop), harm(3, FaultKind::Cut)] {
            assert!(refused.is_err(), "{refused:?}");
        }
        assert_eq!(
            faults.answer(None, None),
            Ok(broken),
            "what is refused changes nothing"
        );
        assert_eq!(harm(1, FaultKind::Mend), Ok(FaultState::default()));
        harm(2, FaultKind::Stop).expect("node 1 runs again");
    }

    #[test]
    fn an_added_node_takes_faults_and_they_leave_with_it() {
        let faults = FaultController::new([1, 2].into_iter());
        faults.admit(AddedNode {
            id: 3,
            api: "a:1".to_owned(),
            peer: "a:2".to_owned(),
        });
        answer(&faults, 3, FaultKind::Stop, None).expect("it is known");
        answer(&faults, 1, FaultKind::Cut, Some(3)).expect("it is known");
        answer(&faults, 1, FaultKind::Delay, None).expect("it has links");

        faults.dismiss(3);
        assert_eq!(faults.state(), FaultState::default());
        assert_eq!(faults.delays(), [(1, 2, DEFAULT_DELAY_MS)]);
        assert_eq!(faults.roster().ids, [1, 2]);
    }

    #[test]
    fn a_node_is_stopping_until_its_process_has_exited() {
        let faults = FaultController::new([1, 2].into_iter());
        for node in [1, 2] {
            faults.attend(node, Process::Runs, None);
        }

        answer(&faults, 1, FaultKind::Stop, None).expect("node 2 runs");
        assert_eq!(faults.stopping(), [1]);
        faults.exited(1);
        assert!(faults.stopping().is_empty());
    }

    #[test]
    fn a_link_is_cut_in_either_direction_and_restored_alone_or_with_all_links_of_its_node() {
        let faults = FaultController::new([1, 2, 3].into_iter());
        let links = |node, harm, other| {
            let broken = answer(&faults, node, harm, other)?;
            Ok::<_, String>(broken.links.into_iter().collect::<Vec<_>>())
        };
        assert_eq!(links(3, FaultKind::Deaf, Some(1)), Ok(vec![(1, 3)]));
        assert_eq!(links(3, FaultKind::Mute, Some(2)), Ok(vec![(1, 3), (3, 2)]));
        assert_eq!(links(1, FaultKind::Mend, Some(3)), Ok(vec![(3, 2)]));
        assert_eq!(
            links(1, FaultKind::Cut, Some(2)),
            Ok(vec![(1, 2), (2, 1), (3, 2)])
        );
        for (harm, other) in [(FaultKind::Stop, 2), (FaultKind::Cut, 1), (FaultKind::Cut, 4)] {
            assert!(links(1, harm, Some(other)).is_err(), "{harm:?} {other}");
        }
        assert_eq!(links(2, FaultKind::Mend, None), Ok(vec![]));
    }
}
