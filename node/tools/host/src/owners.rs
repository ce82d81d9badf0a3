//! The users of this host whom a development cluster serves.

use std::net::SocketAddr;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use server::base::seams::LocalUsers;

const ROOT: u32 = 0;

/// Root, the node's user and the data folder's owner, who can all read the node's files anyway.
pub struct Owners {
    users: Vec<u32>,
}

impl Owners {
    /// The owners of the cluster in this data directory.
    pub fn of(data: &Path) -> Owners {
        let mut users = vec![ROOT, rustix::process::geteuid().as_raw()];
        users.extend(data.metadata().ok().map(|folder| folder.uid()));
        Owners { users }
    }
}

impl LocalUsers for Owners {
    fn is_stranger(&self, client: SocketAddr, server: SocketAddr) -> bool {
        match platform::client_user(client, server) {
            Ok(user) => user.is_some_and(|user| !self.users.contains(&user)),
            // Otherwise a stranger could send a write, and hang up before being identified.
            Err(_) => true,
        }
    }
}
