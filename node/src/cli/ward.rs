//! Injected-fault state for `gridseal up`; each child's supervisor reads it, and nodes forward fault requests to it.

use std::sync::Arc;

use ledger::NodeId;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::UnixStream;
use tokio::sync::watch;
use tokio::task::JoinSet;

use server::fault_injection::{Broken, Harm, Order, Reply, written};
use server::note;

/// How a node's process is to be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::cli) enum Process {
    Runs,
    RunsWrongly,
    Stopped,
    Killed,
}

impl Process {
    fn of(node: NodeId, broken: &Broken) -> Process {
        let has = |harm| broken.has(node, harm);
        match () {
            () if has(Harm::Kill) => Process::Killed,
            () if has(Harm::Stop) => Process::Stopped,
            () if has(Harm::Wrong) => Process::RunsWrongly,
            () => Process::Runs,
        }
    }

    fn is_down(self) -> bool {
        matches!(self, Process::Stopped | Process::Killed)
    }
}

/// All of it. Clones are the same.
#[derive(Clone, Debug)]
pub(in crate::cli) struct Ward {
    nodes: Arc<[NodeId]>,
    broken: watch::Sender<Broken>,
}

impl Ward {
    pub(in crate::cli) fn new(nodes: impl Iterator<Item = NodeId>) -> Ward {
        Ward {
            nodes: nodes.collect(),
            broken: watch::Sender::default(),
        }
    }

    /// Waits until a node's process is to be another than this.
    pub(in crate::cli) async fn other_than(&self, node: NodeId, process: Process) -> Process {
        self.until(node, |wanted| wanted != process).await
    }

    /// Waits until a node is to run, and says how.
    pub(in crate::cli) async fn to_run(&self, node: NodeId) -> Process {
        self.until(node, |wanted| !wanted.is_down()).await
    }

    async fn until(&self, node: NodeId, is_it: impl Fn(Process) -> bool) -> Process {
        let mut broken = self.broken.subscribe();
        let is_it = |broken: &Broken| is_it(Process::of(node, broken));
        match broken.wait_for(is_it).await {
            Ok(broken) => Process::of(node, &broken),
            // This very ward has the sender.
            Err(_) => Process::Runs,
        }
    }

    /// Does what is asked, and says what is broken then.
    fn answer(&self, order: Option<Order>) -> Result<Broken, String> {
        let mut broken = self.broken.borrow().clone();
        let Some(Order { node, harm, other }) = order else {
            return Ok(broken);
        };
        for node in [Some(node), other].into_iter().flatten() {
            if !self.nodes.contains(&node) {
                let nodes: Vec<String> = self.nodes.iter().map(ToString::to_string).collect();
                return Err(format!("there is no node {node}, only {}", nodes.join(", ")));
            }
        }
        match other {
            None => harm_node(&mut broken, node, harm),
            Some(other) => harm_link(&mut broken, node, harm, other)?,
        }
        // Somebody must be there to be asked to start the others again.
        if self
            .nodes
            .iter()
            .all(|node| Process::of(*node, &broken).is_down())
        {
            return Err(format!(
                "node {node} is the last one running: start another one first"
            ));
        }
        let link = other.map_or(String::new(), |other| {
            format!(", only between it and node {other}")
        });
        note!("Fault injection on node {node}: {harm:?}{link}.");
        self.broken.send_replace(broken.clone());
        Ok(broken)
    }

    /// Tells a node what is broken, and answers it, until it ends or this is dropped.
    pub(in crate::cli) fn attend(&self, line: Option<UnixStream>) -> JoinSet<()> {
        let mut attending = JoinSet::new();
        if let Some(line) = line {
            attending.spawn(self.clone().converse(line));
        }
        attending
    }

    async fn converse(self, line: UnixStream) {
        let (read, mut out) = line.into_split();
        let mut orders = BufReader::new(read).lines();
        let mut broken = self.broken.subscribe();
        broken.mark_changed();
        loop {
            let reply = tokio::select! {
                _ = broken.changed() => {
                    Reply::Suffer(broken.borrow_and_update().clone())
                }
                order = orders.next_line() => match order {
                    Ok(Some(order)) => Reply::Answer(match serde_json::from_str(&order) {
                        Ok(order) => self.answer(order),
                        Err(error) => Err(error.to_string()),
                    }),
                    // It has ended. Whoever keeps it running sees to that.
                    Ok(None) | Err(_) => return,
                }
            };
            if out.write_all(&written(&reply)).await.is_err() {
                return;
            }
        }
    }
}

fn harm_node(broken: &mut Broken, node: NodeId, harm: Harm) {
    if harm == Harm::Mend {
        broken.nodes.remove(&node);
        broken.links.retain(|(from, to)| *from != node && *to != node);
    } else {
        broken.nodes.entry(node).or_default().insert(harm);
    }
}

fn harm_link(broken: &mut Broken, node: NodeId, harm: Harm, other: NodeId) -> Result<(), String> {
    if node == other {
        return Err(format!("node {node} has no link to itself"));
    }
    let (comes, goes) = ((other, node), (node, other));
    match harm {
        Harm::Cut => broken.links.extend([comes, goes]),
        Harm::Deaf => broken.links.extend([comes]),
        Harm::Mute => broken.links.extend([goes]),
        Harm::Mend => broken.links.retain(|link| *link != comes && *link != goes),
        Harm::Slow | Harm::Wrong | Harm::Stop | Harm::Kill => {
            return Err("a link between two nodes supports only cut, deaf, mute and mend".to_owned());
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(ward: &Ward, node: NodeId, harm: Harm, other: Option<NodeId>) -> Result<Broken, String> {
        ward.answer(Some(Order { node, harm, other }))
    }

    #[test]
    fn one_node_is_always_left_and_mending_undoes_all() {
        let ward = Ward::new([1, 2].into_iter());
        let harm = |node, harm| answer(&ward, node, harm, None);
        harm(1, Harm::Cut).expect("it is there");
        let broken = harm(1, Harm::Kill).expect("node 2 runs");
        assert_eq!(broken.nodes[&1], [Harm::Cut, Harm::Kill].into());
        for refused in [harm(2, Harm::Stop), harm(3, Harm::Cut)] {
            assert!(refused.is_err(), "{refused:?}");
        }
        assert_eq!(ward.answer(None), Ok(broken), "what is refused changes nothing");
        assert_eq!(harm(1, Harm::Mend), Ok(Broken::default()));
        harm(2, Harm::Stop).expect("node 1 runs again");
    }

    #[test]
    fn a_link_is_cut_one_way_or_both_and_mended_alone_or_with_its_node() {
        let ward = Ward::new([1, 2, 3].into_iter());
        let links = |node, harm, other| {
            let broken = answer(&ward, node, harm, other)?;
            Ok::<_, String>(broken.links.into_iter().collect::<Vec<_>>())
        };
        assert_eq!(links(3, Harm::Deaf, Some(1)), Ok(vec![(1, 3)]));
        assert_eq!(links(3, Harm::Mute, Some(2)), Ok(vec![(1, 3), (3, 2)]));
        assert_eq!(links(1, Harm::Mend, Some(3)), Ok(vec![(3, 2)]));
        assert_eq!(links(1, Harm::Cut, Some(2)), Ok(vec![(1, 2), (2, 1), (3, 2)]));
        for (harm, other) in [(Harm::Stop, 2), (Harm::Cut, 1), (Harm::Cut, 4)] {
            assert!(links(1, harm, Some(other)).is_err(), "{harm:?} {other}");
        }
        assert_eq!(links(2, Harm::Mend, None), Ok(vec![]));
    }
}
