//! The nodes that `up` runs, and the requests of `gridseal member` to start or stop one.

use std::ffi::OsString;
use std::fs;
use std::io;
use std::net::TcpListener;
use std::path::{Path, PathBuf};

use admin::cluster_file::copy::{self, Draft};
use admin::cluster_file::running_up::Announcement;
use admin::local_nodes;
use causes::{Failure, at};
use config::{Cluster, Member, identity};
use ledger::NodeId;
use local_cluster::control::{Joining, Line, Listener, Request, Running};
use local_cluster::{Children, FaultController, free_address, recipes};
use serde::Serialize;
use server::fault_injection::AddedNode;
use terminal::errln;

use crate::cli::printed_commands::{Printed as _, printed};

/// The ports of the built-in cluster file are these plus the node's id.
const API_PORT_BASE: u64 = 2_999;
const PEER_PORT_BASE: u64 = 3_999;

/// The running nodes, and what it takes to start another.
pub(super) struct Nodes<'a> {
    pub(super) data: &'a Path,
    /// The cluster file that lists them; `None` for the built-in one.
    pub(super) file: Option<PathBuf>,
    /// What each node's command line has besides its paths.
    pub(super) options: &'a [OsString],
    pub(super) children: &'a mut Children,
    pub(super) faults: &'a FaultController,
    pub(super) announcement: Option<&'a mut Announcement>,
}

/// The socket for the requests. A file system without sockets costs only those.
pub(super) fn listen(data: &Path) -> Option<Listener> {
    match Listener::bind(data) {
        Ok(listener) => Some(listener),
        Err(error) => {
            errln!(
                "warning: `{}` can't start or stop nodes, because no socket can be made in {}: {error}",
                printed("member"),
                data.display()
            );
            None
        }
    }
}

impl Nodes<'_> {
    /// Serves one command after the other. A request is completed even if its command goes meanwhile.
    pub(super) async fn serve(mut self, listener: Option<&Listener>) -> ! {
        loop {
            let mut line = match listener {
                Some(listener) => listener.accept().await,
                None => std::future::pending().await,
            };
            while self.answer(&mut line).await.is_ok() {}
        }
    }

    async fn answer(&mut self, line: &mut Line) -> io::Result<()> {
        match line.receive().await? {
            Request::Describe => reply(line, self.describe()).await,
            Request::Start {
                members,
                former_members,
            } => reply(line, self.start(&members, &former_members)).await,
            Request::Joined(node) => reply(line, self.end_joining(node)).await,
            Request::Stop(node) => reply(line, self.stop(node).await).await,
        }
    }

    fn describe(&self) -> Result<Running, Failure> {
        let absolute = |file| std::path::absolute(file).map_err(at(file));
        Ok(Running {
            cluster_file: self.file.as_deref().map(absolute).transpose()?,
            nodes: self.faults.roster().ids,
        })
    }

    /// The cluster file as it is now. The user may have listed further nodes, which the copy must keep.
    fn cluster(&self) -> Result<Cluster, Failure> {
        match &self.file {
            Some(file) => Ok(Cluster::read(file)?),
            None => Ok(Cluster::shipped()),
        }
    }

    fn start(&mut self, members: &[NodeId], former_members: &[NodeId]) -> Result<Joining, Failure> {
        let cluster = self.cluster()?;
        let is_unfinished = |node: &&Member| {
            copy::joining_mark(self.data, node.id).exists() && !former_members.contains(&node.id)
        };
        let unfinished = cluster.nodes.iter().find(is_unfinished);
        let node = match unfinished {
            Some(node) => AddedNode {
                id: node.id,
                api: node.api.clone(),
                peer: node.peer.clone(),
            },
            None => self.create(&cluster, &[members, former_members].concat())?,
        };

        let key = identity::read_key(&identity::node_key_path(self.data, node.id))?;
        if !self.faults.roster().ids.contains(&node.id) {
            self.spawn(&node)?;
        }
        Ok(Joining {
            node,
            key: identity::key_x(&identity::public(&key)),
            is_resumed: unfinished.is_some(),
        })
    }

    /// Gives a new node its id, ports and key, and lists it.
    fn create(&mut self, cluster: &Cluster, used_ids: &[NodeId]) -> Result<AddedNode, Failure> {
        let mut used_ids = [used_ids, &local_nodes::ids(self.data)].concat();
        used_ids.extend(cluster.nodes.iter().map(|node| node.id));
        let highest = used_ids.into_iter().max().unwrap_or(0);
        let id = highest
            .checked_add(1)
            .ok_or_else(|| Failure::refused("no id is left for a further node"))?;

        let no_port = |error| Failure::broken(format!("node {id} gets no port: {error}"));
        let node = AddedNode {
            id,
            api: unused_address(cluster, API_PORT_BASE, id).map_err(no_port)?,
            peer: unused_address(cluster, PEER_PORT_BASE, id).map_err(no_port)?,
        };

        // The list comes last, so that the next `up` can start whatever it finds there.
        identity::ensure_key(&identity::node_key_path(self.data, id), &mut identity::os_entropy)?;
        let mark = copy::joining_mark(self.data, id);
        fs::write(&mark, "").map_err(at(&mark))?;
        self.edit_copy(|draft| draft.add_node(id, &node.api, &node.peer, false))?;
        Ok(node)
    }

    fn spawn(&mut self, node: &AddedNode) -> Result<(), Failure> {
        let mut specs = recipes(&self.cluster()?, self.file.as_deref(), self.data)?;
        specs.retain(|spec| spec.id == node.id);
        for mut spec in specs {
            spec.arguments.extend_from_slice(self.options);
            self.children.add(spec)?;
        }

        self.faults.admit(node.clone());
        Ok(())
    }

    fn end_joining(&self, node: NodeId) -> Result<(), Failure> {
        let mark = copy::joining_mark(self.data, node);
        match fs::remove_file(&mark) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(at(&mark)(error)),
            _ => Ok(()),
        }
    }

    async fn stop(&mut self, id: NodeId) -> Result<(), Failure> {
        // A node that was added by hand is removed by hand from the user's file, which must then stay in use.
        let has_copy = self.file == Some(copy::path(self.data));
        if let Some(node) = self.cluster()?.node(id)
            && (has_copy || self.faults.roster().ids.contains(&id))
        {
            copy::mark_removed(self.data, node)?;
            self.edit_copy(|draft| draft.remove_node(id))?;
        }
        self.end_joining(id)?;

        self.children.remove(id).await;
        self.faults.dismiss(id);
        Ok(())
    }

    /// Changes the list of nodes in the data directory's copy, which is the cluster's file from then on.
    fn edit_copy(&mut self, edit: impl FnOnce(&mut Draft)) -> Result<(), Failure> {
        let mut draft = Draft::of(self.file.as_deref())?;
        edit(&mut draft);
        let file = draft.save(self.data)?;

        if let Some(announcement) = &mut self.announcement {
            announcement.set_cluster(&file).map_err(at(&file))?;
        }
        self.file = Some(file);
        Ok(())
    }
}

async fn reply<T: Serialize>(line: &mut Line, outcome: Result<T, Failure>) -> io::Result<()> {
    line.send(&outcome.map_err(|failure| failure.message.printed()))
        .await
}

/// A loopback address that is free, and that no stopped node has either. It continues the ports of the built-in
/// file if the cluster has those.
fn unused_address(cluster: &Cluster, port_base: u64, id: NodeId) -> io::Result<String> {
    let is_listed = |address: &String| {
        let mut nodes = cluster.nodes.iter();
        nodes.any(|node| [&node.api, &node.bind_api, &node.peer, &node.bind_peer].contains(&address))
    };
    let usual = |id: NodeId| format!("127.0.0.1:{}", port_base.saturating_add(id));

    let has_usual_ports = cluster.nodes.iter().any(|node| is_listed(&usual(node.id)));
    if has_usual_ports && !is_listed(&usual(id)) && TcpListener::bind(usual(id)).is_ok() {
        return Ok(usual(id));
    }
    loop {
        let address = free_address()?;
        if !is_listed(&address) {
            return Ok(address);
        }
    }
}
